//! The servers' addresses as real clients see them, and the environment variables that hold them.

use std::net::SocketAddr;

use rebound_engine::Time;
use rebound_sim::scenario::Plan;
use rebound_sim::sentinel::InstanceId;
use rebound_sim::valkey::{Addr, NodeId};
use schemars::JsonSchema;
use serde::Serialize;

use crate::config::SessionConfig;

/// The way in which the model's replies on one connection name the servers.
#[derive(Copy, Clone)]
pub(crate) struct AnnouncedAddresses<'a> {
    pub config: &'a SessionConfig,
    /// True for the servers' own addresses, and false for loopback ports.
    pub is_direct: bool,
}

impl AnnouncedAddresses<'_> {
    pub(crate) fn socket(self, address: Addr) -> SocketAddr {
        if self.is_direct {
            self.config.simulated_socket(address).into()
        } else {
            self.config.socket(address)
        }
    }

    /// Returns an IP address, or the DNS name for which `address` stands.
    pub(crate) fn host(self, address: Addr) -> String {
        let dns = &self.config.plan.dns;
        if self.is_direct
            && let Some(record) = dns.record_at(address)
        {
            dns.records[record].name.clone()
        } else {
            self.socket(address).ip().to_string()
        }
    }

    pub(crate) fn port(self, address: Addr) -> u16 {
        self.socket(address).port()
    }

    pub(crate) fn host_and_port(self, address: Addr) -> String {
        format!("{}:{}", self.host(address), self.port(address))
    }
}

/// The addresses at which clients reach the servers.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ServerAddresses {
    /// `standalone`, `cluster` or `sentinel`.
    pub mode: &'static str,
    /// The address of the node or host name at which clients start.
    pub start: SocketAddr,
    /// The nodes.
    pub nodes: Vec<NamedListenAddress>,
    /// The scenario's host names, which resolve to nodes.
    pub names: Vec<NamedListenAddress>,
    /// The Sentinels.
    pub sentinels: Vec<NamedListenAddress>,
    /// The duration of the scenario's load in real seconds, from the first connection.
    pub seconds: f64,
}

/// A node, host name or Sentinel with its address.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct NamedListenAddress {
    /// The name in the scenario.
    pub name: String,
    /// The loopback address and port.
    pub address: SocketAddr,
}

impl ServerAddresses {
    /// Returns the addresses for clients that start at `now`, with `pace` virtual seconds in each of
    /// their own. Programs in virtual time get the servers' own addresses.
    pub(crate) fn of(config: &SessionConfig, now: Time, pace: f64) -> ServerAddresses {
        let plan = &config.plan;
        let announced = AnnouncedAddresses {
            config,
            is_direct: plan.programs().is_some(),
        };
        let mut all = config
            .listeners()
            .map(|(address, name)| NamedListenAddress {
                name: name.to_owned(),
                address: announced.socket(address),
            });
        let load = plan.limits.load_until.since(now);
        ServerAddresses {
            mode: match (&plan.cluster, &plan.sentinel) {
                (Some(_), _) => "cluster",
                (None, Some(_)) => "sentinel",
                (None, None) => "standalone",
            },
            start: announced.socket(config.start()),
            nodes: all.by_ref().take(plan.nodes.len()).collect(),
            names: all.by_ref().take(plan.names.len()).collect(),
            sentinels: all.take(plan.sentinels().count()).collect(),
            seconds: load.as_nanos() as f64 / 1e9 / pace,
        }
    }

    /// Returns the `REBOUND_*` environment variables of a client program.
    pub fn variables(&self, plan: &Plan) -> Vec<(String, String)> {
        let join = |servers: &[NamedListenAddress]| {
            let addresses: Vec<String> = servers
                .iter()
                .map(|server| server.address.to_string())
                .collect();
            addresses.join(",")
        };

        let always = [
            ("REBOUND_MODE", self.mode.to_owned()),
            ("REBOUND_HOST", self.start.ip().to_string()),
            ("REBOUND_PORT", self.start.port().to_string()),
            ("REBOUND_NODES", join(&self.nodes)),
            ("REBOUND_SENTINELS", join(&self.sentinels)),
            ("REBOUND_SERVICE", plan.sentinel_service().to_owned()),
            ("REBOUND_SECONDS", format!("{:.3}", self.seconds)),
        ];

        let password = plan
            .password
            .clone()
            .or_else(|| {
                plan.access_of(InstanceId::Node(NodeId(0)))
                    .required_password
            })
            .map(|password| ("REBOUND_PASSWORD", password));

        let all = always.into_iter().chain(password);
        all.map(|(name, value)| (name.to_owned(), value)).collect()
    }
}

/// Returns the variables that give a program the scenario's host names in place of IP addresses.
pub(crate) fn host_name_variables(config: &SessionConfig) -> [(String, String); 4] {
    let plan = &config.plan;
    let host = |address| plan.host_name_of(address).unwrap_or_default().to_owned();
    let port = |address| plan.addresses.entry(address).port;
    let join = |is_listed: &dyn Fn(Addr) -> bool| {
        let listed = config
            .listeners()
            .filter(|(address, _)| is_listed(*address));
        let texts: Vec<String> = listed
            .map(|(address, _)| format!("{}:{}", host(address), port(address)))
            .collect();
        texts.join(",")
    };

    [
        ("REBOUND_HOST", host(config.start())),
        ("REBOUND_PORT", port(config.start()).to_string()),
        (
            "REBOUND_NODES",
            // The nodes have the first addresses, before the names and the Sentinels.
            join(&|address| usize::from(address.0) < plan.nodes.len()),
        ),
        (
            "REBOUND_SENTINELS",
            join(&|address| {
                plan.sentinels()
                    .any(|id| plan.sentinel_address(id) == address)
            }),
        ),
    ]
    .map(|(name, value)| (name.to_owned(), value))
}
