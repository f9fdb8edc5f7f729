//! Wire-level statistics of each real client. The run's report covers the outcomes of their
//! commands.

use std::collections::BTreeMap;

use rebound_engine::Time;
use rebound_sim::client::{ClientEvent, CommandOutcome};
use rebound_sim::scenario::external_clients::ExternalClientIdentity;
use schemars::JsonSchema;
use serde::Serialize;

use crate::commands::ServerKind;
use crate::config::SessionConfig;
use crate::reconstruct::ReconstructedCommands;
use crate::transcript::ClientTrafficTranscript;

/// The wire-level statistics of a session.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[serde(rename = "WireReport")]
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
#[serde(rename = "ClientReport")]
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
    pub(crate) fn of(
        config: &SessionConfig,
        transcript: &ClientTrafficTranscript,
        reconstruction: &ReconstructedCommands,
    ) -> WireTrafficReport {
        let named = |identity: &ExternalClientIdentity| RealClientStats {
            name: identity.name.clone(),
            ..RealClientStats::default()
        };
        let mut clients: Vec<RealClientStats> =
            reconstruction.identities.iter().map(named).collect();
        for (conn, connection) in (0..).zip(&transcript.connections) {
            let client = &mut clients[reconstruction.owner(conn).0 as usize];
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
        for exchange in &transcript.exchanges {
            let client = &mut clients[reconstruction.owner(exchange.connection).0 as usize];
            client.requests += 1;
            if matches!(exchange.answer, Some((_, reply)) if reply.is_redirect()) {
                client.redirects += 1;
            } else if let Some(code) = exchange.error_code() {
                *client.error_replies.entry(code.to_owned()).or_default() += 1;
            }
        }
        let mut served: Vec<Vec<Time>> = vec![Vec::new(); clients.len()];
        for (moment, id, event) in &reconstruction.events {
            let client = &mut clients[id.0 as usize];
            if let ClientEvent::Hop { hops, .. } = event {
                client.hops += 1;
                client.longest_chain = client.longest_chain.max(*hops);
            } else if let ClientEvent::Ended {
                outcome: CommandOutcome::Served,
                ..
            } = event
            {
                served[id.0 as usize].push(moment.at);
            }
        }
        let histories = served.into_iter().zip(&reconstruction.departures);
        for (client, (mut times, left)) in clients.iter_mut().zip(histories) {
            times.push(left.at);
            let gaps = times
                .windows(2)
                .map(|pair| pair[1].since(pair[0]).as_nanos());
            client.longest_gap_ns = gaps.max().unwrap_or(0);
        }
        let checks = &config.plan.checks;
        let is_on = checks.stale_read.enabled || checks.linearizability.enabled;
        WireTrafficReport {
            clients,
            unknown_commands: transcript.unknown.clone(),
            keys_not_judged: if is_on {
                reconstruction.history.left_out
            } else {
                0
            },
        }
    }
}
