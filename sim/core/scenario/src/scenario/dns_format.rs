//! The syntax of a scenario's `dns` section. The doc comments become the schema's descriptions.

use rebound_engine::Duration;
use schemars::JsonSchema;
use serde::Deserialize;

use super::string_or_object::NameList;

/// Name resolution. Each node resolves by its name, and each Sentinel as `sentinel-N`.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(
    deny_unknown_fields,
    default,
    expecting = "the DNS settings, which are an object"
)]
pub struct DnsSection {
    /// Configures real servers and Sentinels to announce and use host names. Default false.
    pub hostnames: bool,
    /// A suffix for the names of nodes and Sentinels, such as `valkey.default.svc.cluster.local`.
    pub domain: Option<String>,
    /// The time for which the resolver caches an answer, also a negative one. Default 0.
    pub ttl: Option<Duration>,
    /// The time that a record takes to follow a change. Default 0.
    pub delay: Option<Duration>,
    /// Removes a process from its records while it is not running. Default false.
    pub vanish: bool,
    /// The time that a lookup takes if the name does not resolve. Default 0.
    pub failure_latency: Option<Duration>,
    /// Further names, and other settings for existing ones. At most 1,000.
    pub records: Vec<DnsRecordSpec>,
}

/// A DNS record.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "a DNS record, which is an object")]
pub struct DnsRecordSpec {
    /// The name. An entry of `names` that is listed here resolves to the addresses of its nodes,
    /// and no longer acts as a load balancer.
    pub name: String,
    /// For a new name: a node, a Sentinel, `nodes`, `sentinel`, or a list of these.
    pub leads_to: Option<NameList>,
    /// Overrides `dns.ttl`.
    pub ttl: Option<Duration>,
    /// Overrides `dns.delay`.
    pub delay: Option<Duration>,
    /// Overrides `dns.vanish`.
    pub vanish: Option<bool>,
    /// Keeps all addresses while `vanish` would leave none, as for a ClusterIP Service. Default false.
    #[serde(default)]
    pub always_resolves: bool,
}

/// The health check of a proxy. The defaults of its timing are those of HAProxy.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Deserialize, serde::Serialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ProxyHealthCheck {
    /// The time from the end of one check to the next.
    pub every: Duration,
    /// The time after which a check without the expected reply fails. The default is `every`.
    pub timeout: Option<Duration>,
    /// The successes in a row after which a node is used.
    pub rise: u8,
    /// The failures in a row after which it is no longer used.
    pub fall: u8,
    /// If false, a replica passes too.
    pub only_primary: bool,
    /// If true, only the first healthy node gets connections.
    pub only_first: bool,
    /// Closes a node's connections when it is marked down.
    pub closes_connections: bool,
    /// Closes them when the node has been silent for this long.
    pub idle_timeout: Option<Duration>,
}

impl Default for ProxyHealthCheck {
    fn default() -> ProxyHealthCheck {
        ProxyHealthCheck {
            every: Duration::secs(2),
            timeout: None,
            rise: 2,
            fall: 3,
            only_primary: true,
            only_first: false,
            closes_connections: false,
            idle_timeout: None,
        }
    }
}
