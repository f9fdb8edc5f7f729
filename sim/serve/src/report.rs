//! What the wire showed of each client. A run's report says what that meant for its commands.

use std::collections::BTreeMap;

use rebound_engine::Time;
use rebound_sim::client::{CommandOutcome, Note};
use rebound_sim::guests::Guest;
use schemars::JsonSchema;
use serde::Serialize;

use crate::commands::Side;
use crate::hindsight::Hindsight;
use crate::setting::Setting;
use crate::transcript::Transcript;

/// What a session shows beside a run's report.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct WireReport {
    /// The clients, in the order of their first connections with a command.
    pub clients: Vec<ClientReport>,
    /// Commands that were answered as unknown, and how often.
    pub unknown_commands: BTreeMap<String, u64>,
    /// If `stale-read` or `linearizability` is on: how many keys they cannot judge.
    pub keys_not_judged: usize,
}

/// A real client.
#[derive(Clone, Debug, Default, Serialize, JsonSchema)]
pub struct ClientReport {
    /// By `CLIENT SETNAME`, by its library, or by the port of its first connection.
    pub name: String,
    /// What it said by `CLIENT SETINFO`: name and version.
    pub library: Option<String>,
    /// Connections that nodes accepted from it.
    pub connections: u64,
    /// Connections that Sentinels accepted from it.
    pub sentinel_connections: u64,
    /// Requests of any kind.
    pub requests: u64,
    /// Replies `REDIRECT`, `MOVED` and `ASK`.
    pub redirects: u64,
    /// Those that it followed.
    pub hops: u64,
    /// The most that it followed for one command.
    pub longest_chain: u32,
    /// Other error replies by their first word, whether its application saw them or not.
    pub error_replies: BTreeMap<String, u64>,
    /// The longest time between two commands that were served, or from the last one until it left, in
    /// nanoseconds. Unlike an outage, it includes the time in which it sent nothing.
    pub longest_gap_ns: u64,
}

impl WireReport {
    pub(crate) fn of(
        setting: &Setting,
        transcript: &Transcript,
        hindsight: &Hindsight,
    ) -> WireReport {
        let named = |guest: &Guest| ClientReport {
            name: guest.name.clone(),
            ..ClientReport::default()
        };
        let mut clients: Vec<ClientReport> = hindsight.guests.iter().map(named).collect();
        for (on, connection) in (0..).zip(&transcript.connections) {
            let client = &mut clients[hindsight.owner(on).0 as usize];
            match connection.side {
                Side::Node => client.connections += 1,
                Side::Sentinel => client.sentinel_connections += 1,
            }
            if let Some(library) = &connection.client.library {
                let version = connection.client.version.as_ref();
                let version = version.map_or(String::new(), |version| format!(" {version}"));
                client.library.get_or_insert(format!("{library}{version}"));
            }
        }
        for exchange in &transcript.exchanges {
            let client = &mut clients[hindsight.owner(exchange.connection).0 as usize];
            client.requests += 1;
            if exchange
                .answer
                .is_some_and(|(_, reply)| reply.is_redirect())
            {
                client.redirects += 1;
            } else if let Some(code) = exchange.error_code() {
                *client.error_replies.entry(code.to_owned()).or_default() += 1;
            }
        }
        let mut served: Vec<Vec<Time>> = vec![Vec::new(); clients.len()];
        for (moment, id, note) in &hindsight.notes {
            let client = &mut clients[id.0 as usize];
            if let Note::Hop { hops, .. } = note {
                client.hops += 1;
                client.longest_chain = client.longest_chain.max(*hops);
            } else if let Note::Ended {
                outcome: CommandOutcome::Served,
                ..
            } = note
            {
                served[id.0 as usize].push(moment.at);
            }
        }
        for ((client, mut times), left) in clients.iter_mut().zip(served).zip(&hindsight.departures)
        {
            times.push(left.at);
            let gaps = times
                .windows(2)
                .map(|pair| pair[1].since(pair[0]).as_nanos());
            client.longest_gap_ns = gaps.max().unwrap_or(0);
        }
        let checks = &setting.plan.checks;
        let is_on = checks.stale_read.enabled || checks.linearizability.enabled;
        WireReport {
            clients,
            unknown_commands: transcript.unknown.clone(),
            keys_not_judged: if is_on { hindsight.history.left_out } else { 0 },
        }
    }
}
