//! The facts about each managed service, with their sources. No service was measured.
//!
//! Where a source gives a range, the profile has its upper end.

use rebound_engine::Duration;
use rebound_scenario::scenario::ManagedService;

use super::PlatformFactBasis;
use super::commands::CommandSetVersion;

/// A value with its origin.
pub(crate) struct Sourced<T> {
    pub value: T,
    pub basis: PlatformFactBasis,
    /// The vendor's page, the users' reports, or the reason for an assumption.
    pub source: &'static str,
}

const fn documented<T>(value: T, source: &'static str) -> Sourced<T> {
    Sourced {
        value,
        basis: PlatformFactBasis::Documented,
        source,
    }
}

const fn reported<T>(value: T, source: &'static str) -> Sourced<T> {
    Sourced {
        value,
        basis: PlatformFactBasis::Reported,
        source,
    }
}

pub(super) const fn assumed<T>(value: T, source: &'static str) -> Sourced<T> {
    Sourced {
        value,
        basis: PlatformFactBasis::Assumed,
        source,
    }
}

/// The behaviour of a service, as its clients see it.
pub struct PlatformProfile {
    /// The vendor's name for it.
    pub title: &'static str,
    /// The `os` of `INFO`, if only this service reports it.
    pub(crate) os: Option<&'static str>,
    pub(crate) host_suffix: Option<&'static str>,
    /// The input from which `init` learns its settings.
    pub settings_input: &'static str,
    /// The server settings that can affect a failover, and that a customer can change.
    pub customer_settings: &'static [&'static str],
    /// The newest version that it offers, or `None` if customers can choose a current one.
    pub(crate) server_version: Option<Sourced<CommandSetVersion>>,

    /// The TTL of the endpoint's DNS record if that moves, or `None` if the address stays.
    pub(crate) record_ttl: Sourced<Option<Duration>>,
    /// The time without a primary in a planned failover.
    pub(crate) maintenance_time: Sourced<Duration>,
    /// Any evidence that a maintenance can also go on serving writes.
    pub(crate) serves_in_maintenance: Option<Sourced<()>>,
    /// The time from the failure of a primary until its replica is promoted.
    pub(crate) repair_time: Sourced<Duration>,
    /// The evidence that a planned failover closes the old primary's connections.
    pub(crate) closes_connections: Sourced<()>,
    /// Any evidence that it can also leave them open, so that writes get `READONLY`.
    pub(crate) leaves_connections: Option<Sourced<()>>,
    /// Whether the promotion closes the connections to a host that has gone silent.
    pub(crate) closes_silent_connections: Sourced<bool>,

    /// The `cluster-node-timeout` of a cluster.
    pub(crate) node_timeout: Sourced<Duration>,
    /// The `cluster-require-full-coverage` of a cluster.
    pub(crate) requires_full_coverage: Sourced<bool>,
}

impl PlatformProfile {
    pub fn of(service: ManagedService) -> &'static PlatformProfile {
        match service {
            ManagedService::ElastiCache => &ELASTICACHE,
            ManagedService::Azure => &AZURE,
            ManagedService::Memorystore => &MEMORYSTORE,
        }
    }
}

const ELASTICACHE: PlatformProfile = PlatformProfile {
    title: "Amazon ElastiCache",
    os: Some("Amazon ElastiCache"),
    host_suffix: Some(".cache.amazonaws.com"),
    settings_input: "the output of `aws elasticache describe-cache-parameters`",
    customer_settings: &[
        "cluster-allow-reads-when-down",
        "cluster-require-full-coverage",
        "maxmemory-policy",
        "min-replicas-max-lag",
        "min-replicas-to-write",
        "repl-backlog-size",
        "tcp-keepalive",
        "timeout",
    ],
    server_version: None,

    record_ttl: reported(Some(Duration::secs(15)), "Redisson issue 2316"),
    maintenance_time: assumed(
        Duration::secs(5),
        "AWS says \"a few seconds\" of a promotion, and of node replacements up to 4.0.10",
    ),
    serves_in_maintenance: Some(documented((), "the page on Multi-AZ, for 5.0.6 and later")),
    repair_time: assumed(Duration::secs(15), "no detection time is known"),
    closes_connections: documented((), "the parameter close-on-replica-write"),
    leaves_connections: Some(reported((), "go-redis issue 2229, redis-py issue 1764")),
    closes_silent_connections: assumed(false, "clients connect to the node itself"),

    node_timeout: assumed(Duration::secs(15), "Valkey's default"),
    requires_full_coverage: documented(false, "the parameter's default"),
};

/// <https://learn.microsoft.com/en-us/azure/azure-cache-for-redis/cache-failover>
const AZURE_FAILOVER: &str = "\"Failover and patching\"";

const AZURE: PlatformProfile = PlatformProfile {
    title: "Azure Cache for Redis",
    os: None,
    host_suffix: Some(".redis.cache.windows.net"),
    settings_input: "--set NAME=VALUE",
    customer_settings: &["maxmemory-policy"],
    server_version: Some(reported(
        CommandSetVersion(6, 0),
        "Foundatio.Redis PR 176 and chirpstack issue 680, for the Basic, Standard and Premium tiers",
    )),

    record_ttl: documented(None, AZURE_FAILOVER),
    maintenance_time: documented(Duration::secs(1), AZURE_FAILOVER),
    serves_in_maintenance: None,
    repair_time: documented(Duration::secs(15), AZURE_FAILOVER),
    closes_connections: documented((), AZURE_FAILOVER),
    leaves_connections: None,
    closes_silent_connections: documented(false, "\"Connection resilience\""),

    node_timeout: assumed(
        Duration::secs(15),
        "as long as a failover without a cluster",
    ),
    requires_full_coverage: documented(false, AZURE_FAILOVER),
};

/// <https://cloud.google.com/memorystore/docs/redis/high-availability>
const MEMORYSTORE_AVAILABILITY: &str = "\"High availability for Memorystore for Redis\"";

const MEMORYSTORE: PlatformProfile = PlatformProfile {
    title: "Google Cloud Memorystore",
    os: None,
    host_suffix: None,
    settings_input: "--set NAME=VALUE",
    customer_settings: &["maxmemory-policy", "timeout"],
    server_version: None,

    record_ttl: documented(None, MEMORYSTORE_AVAILABILITY),
    // Both times are averages.
    maintenance_time: documented(Duration::secs(15), MEMORYSTORE_AVAILABILITY),
    serves_in_maintenance: None,
    repair_time: documented(Duration::secs(30), MEMORYSTORE_AVAILABILITY),
    closes_connections: documented((), MEMORYSTORE_AVAILABILITY),
    leaves_connections: Some(documented(
        (),
        "\"Best practices\" of Memorystore for Valkey",
    )),
    closes_silent_connections: documented(true, MEMORYSTORE_AVAILABILITY),

    node_timeout: assumed(Duration::secs(30), "Google says \"tens of seconds\""),
    requires_full_coverage: documented(false, "\"High availability and replicas\""),
};

/// The services that fail over in other ways, each with a label and the suffix of its host names.
pub(super) const OTHER_SERVICES: [(&str, &str, &str); 4] = [
    (
        "ElastiCache Serverless",
        ".serverless.",
        ".cache.amazonaws.com",
    ),
    ("MemoryDB", ".memorydb.", ".amazonaws.com"),
    ("Azure Managed Redis", ".redis.", ".azure.net"),
    (
        "Azure Cache for Redis Enterprise",
        ".redisenterprise.",
        ".azure.net",
    ),
];
