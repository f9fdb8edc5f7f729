//! Wire-level statistics of each real client. The run's report covers the outcomes of their
//! commands.

use std::collections::BTreeMap;

use rebound_engine::Time;
use rebound_sim::scenario::external_clients::ExternalClientIdentity;
use schemars::JsonSchema;
use serde::Serialize;

use crate::commands::ServerKind;
use crate::config::SessionConfig;
use crate::traffic::ClientCommands;

/// The wire-level statistics of a session.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct WireTrafficReport {
    /// The clients, in the order of their first connections with a command.
    pub clients: Vec<RealClientStats>,
    /// The number of requests for each command that was rejected as unknown.
    pub unknown_commands: BTreeMap<String, u64>,
    /// The number of keys that `stale-read` and `linearizability` cannot check; zero if both are
    /// off.
    pub keys_not_judged: usize,
}

/// The statistics of one real client.
#[derive(Clone, Debug, Default, Serialize, JsonSchema)]
pub struct RealClientStats {
    /// The name from `CLIENT SETNAME`, or else the library's name, or else `program`. A number tells
    /// concurrent processes apart. If the process is unknown too, it is the first connection's port.
    pub name: String,
    /// The library's name and version from `CLIENT SETINFO`.
    pub library: Option<String>,
    /// Connections that nodes accepted from it.
    pub connections: u64,
    /// Connections that Sentinels accepted from it.
    pub sentinel_connections: u64,
    /// Requests of any kind.
    pub requests: u64,
    /// `REDIRECT`, `MOVED` and `ASK` replies.
    pub redirects: u64,
    /// Redirects that it followed.
    pub hops: u64,
    /// The most redirects that it followed for one command.
    pub longest_chain: u32,
    /// Other error replies by error code, whether or not they reached the application.
    pub error_replies: BTreeMap<String, u64>,
    /// The longest time between two successful commands, or from the last one until the client
    /// left, in nanoseconds. Unlike an outage, it includes time in which the client sent nothing.
    pub longest_gap_ns: u64,
}

impl WireTrafficReport {
    /// Sums up each client's connections, error replies and commands.
    pub(crate) fn of(
        config: &SessionConfig,
        all: &ClientCommands,
        unknown_commands: BTreeMap<String, u64>,
    ) -> WireTrafficReport {
        let named = |identity: &ExternalClientIdentity| RealClientStats {
            name: identity.name.clone(),
            ..RealClientStats::default()
        };
        let mut clients: Vec<RealClientStats> =
            all.clients.by_program.iter().flatten().map(named).collect();

        for (connection, owner) in all.facts.connections.iter().zip(&all.clients.owners) {
            let client = &mut clients[*owner];
            client.requests += u64::from(connection.requests);
            client.redirects += u64::from(connection.redirects);
            match connection.server_kind {
                ServerKind::Node => client.connections += 1,
                ServerKind::Sentinel => client.sentinel_connections += 1,
            }
            if let Some(library) = &connection.identity.library {
                let version = connection.identity.version.as_ref();
                let version = version.map_or(String::new(), |version| format!(" {version}"));
                client.library.get_or_insert(format!("{library}{version}"));
            }
        }

        for ((connection, code), count) in &all.facts.error_replies {
            let client = &mut clients[all.clients.owners[*connection as usize]];
            *client.error_replies.entry(code.clone()).or_default() += count;
        }

        let mut served: Vec<Vec<Time>> = vec![Vec::new(); clients.len()];
        for command in &all.commands {
            let last = all.facts.attempt(command.last);
            let client = &mut clients[all.owner_of(last)];
            let hops = all.hop_count(command);
            client.hops += u64::from(hops);
            client.longest_chain = client.longest_chain.max(hops);
            if last.is_served() {
                served[all.owner_of(last)].push(last.ended);
            }
        }

        // A client's last gap lasts until it leaves.
        let histories = served.into_iter().zip(&all.departures);
        for (client, (mut times, departure)) in clients.iter_mut().zip(histories) {
            times.push(departure.at);
            times.sort_unstable();
            let gaps = times
                .windows(2)
                .map(|pair| pair[1].since(pair[0]).as_nanos());
            client.longest_gap_ns = gaps.max().unwrap_or(0);
        }

        let checks = &config.plan.checks;
        let checks_history =
            checks.stale_read.enabled == Some(true) || checks.linearizability.enabled;
        WireTrafficReport {
            clients,
            unknown_commands,
            keys_not_judged: if checks_history {
                all.history.left_out
            } else {
                0
            },
        }
    }
}
