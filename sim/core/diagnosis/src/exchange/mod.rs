//! The exchange at which a client stopped making progress: an excerpt of its traffic, and the sequel.
//!
//! It quotes and counts, and concludes nothing. `episode` finds the period, and `selection` chooses
//! the entries that stand for it.

mod episode;
mod selection;

use rebound_client::ClientId;
use rebound_engine::Time;
use rebound_scenario::results::{CheckId, Finding};
use rebound_scenario::scenario::Plan;
use rebound_scenario::scenario::wire_log::{
    ConnectionEvent, DialOutcome, RecoveryKind, WireEntry, WireLog, WireRequest,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use episode::Episode;

/// The requests, replies and connection attempts around a client's failure.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WireExchange {
    /// The client whose process is quoted. Missing if the whole program is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client: Option<String>,
    /// In the order of their first occurrences.
    pub entries: Vec<WireEntry>,
    /// The events of the same period that `entries` neither quotes nor counts.
    pub omitted: u64,
    pub sequel: ExchangeSequel,
}

/// The traffic after the last failure of an exchange.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ExchangeSequel {
    /// The virtual time at which the last failed request or dial began, in nanoseconds.
    pub since_ns: u64,
    /// The end of the observation.
    pub until_ns: u64,
    /// The requests for keys that the client sent after it.
    pub requests: u64,
    /// Those of them whose reply was no error.
    pub served: u64,
    /// The nodes that served them.
    pub servers: Vec<String>,
    /// A promotion in the shard of the failures, or else a restart of their node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovery: Option<ServerRecovery>,
}

/// A node that could serve a client again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ServerRecovery {
    pub server: String,
    pub kind: RecoveryKind,
    /// The virtual time, in nanoseconds.
    pub at_ns: u64,
    /// The client's first dial or request from then on that the node answered. Missing if there was none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub contacted_at_ns: Option<u64>,
}

/// The failure that an exchange is to show.
#[derive(Copy, Clone, Debug)]
pub struct ExchangeFocus {
    /// `None` stands for all real clients.
    pub client: Option<ClientId>,
    /// The number of the client's command that has failed.
    pub command: Option<u32>,
    /// Without a command, the failures that began last before this time count, or else the next.
    pub at: Time,
    /// True if the attempts of the command are the whole story.
    pub is_of_command: bool,
}

impl ExchangeFocus {
    pub fn at(time: Time) -> ExchangeFocus {
        ExchangeFocus {
            client: None,
            command: None,
            at: time,
            is_of_command: false,
        }
    }

    pub fn of_finding(finding: &Finding) -> ExchangeFocus {
        let command = finding.data.as_ref().and_then(|data| data.command);
        ExchangeFocus {
            client: finding.client_id(),
            command: command.map(|(number, _)| number),
            at: Time(finding.at_ns),
            is_of_command: matches!(finding.check, CheckId::Bounce | CheckId::DuplicateWrite),
        }
    }
}

impl WireExchange {
    /// Returns the exchange of a real client, unless it had no traffic.
    pub fn of_real_client(plan: &Plan, focus: ExchangeFocus) -> Option<WireExchange> {
        let log = plan.visit.as_ref()?.wire_log(focus.client, focus.command);
        WireExchange::of(plan, &log, focus)
    }

    /// Returns `None` if the log is empty.
    pub fn of(plan: &Plan, log: &WireLog, focus: ExchangeFocus) -> Option<WireExchange> {
        let episode = Episode::find(log, focus)?;
        // The handshakes of a modelled client are Rebound's own, and so explain nothing.
        let is_modelled = focus.client.is_some_and(|id| !plan.is_external(id));
        let (entries, omitted) = selection::select(&episode, is_modelled);

        let (last, later) = log.entries[episode.last..].split_first()?;
        let mut sequel = ExchangeSequel {
            since_ns: last.at_ns,
            until_ns: log.ends_at.0,
            requests: 0,
            served: 0,
            servers: Vec::new(),
            recovery: find_recovery(plan, &episode),
        };
        for entry in later.iter().filter(|entry| entry.at_ns > last.at_ns) {
            for request in entry.requests().iter().filter(|request| request.has_key) {
                sequel.count(request, &entry.server);
            }
        }

        Some(WireExchange {
            client: focus.client.map(|client| plan.client_name(client)),
            entries,
            omitted,
            sequel,
        })
    }
}

impl ExchangeSequel {
    fn count(&mut self, request: &WireRequest, server: &String) {
        self.requests += 1;
        if request.is_served() {
            self.served += 1;
            if !self.servers.contains(server) {
                self.servers.push(server.clone());
            }
        }
    }
}

fn find_recovery(plan: &Plan, episode: &Episode<'_>) -> Option<ServerRecovery> {
    let log = episode.log;
    let entries = &log.entries[episode.first..=episode.last];
    let failures = entries.iter().filter(|entry| episode.is_failure(entry));
    let (first, failing) = failures
        .chain(entries)
        .find_map(|entry| Some((entry, plan.names().node_named(&entry.server).ok()?)))?;

    let relevant = log.recoveries.iter().filter(|(at, node, kind)| {
        let is_related = match kind {
            RecoveryKind::Promoted => plan.shard_of(*node) == plan.shard_of(failing),
            RecoveryKind::Restarted => *node == failing,
        };
        is_related && *at <= log.ends_at && (*at + episode::QUIET_TIME).0 >= first.at_ns
    });
    let &(at, node, kind) = relevant.min_by_key(|(.., kind)| *kind == RecoveryKind::Restarted)?;

    let server = plan.node_name(node);
    let contact = log.entries.iter().find(|entry| {
        // An unanswered dial may have gone to an address that the node has left.
        let mut requests = entry.requests().iter();
        let is_answered = entry.event == ConnectionEvent::Dial(DialOutcome::Connected)
            || requests.any(|request| request.reply.is_some());
        is_answered && entry.at_ns >= at.0 && entry.server == server
    });
    Some(ServerRecovery {
        server: server.to_owned(),
        kind,
        at_ns: at.0,
        contacted_at_ns: contact.map(|entry| entry.at_ns),
    })
}
