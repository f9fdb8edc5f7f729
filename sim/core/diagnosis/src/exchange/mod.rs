//! The exchange at which a client stopped making progress: an excerpt of its traffic, and the sequel.
//!
//! It quotes and counts, and concludes nothing. `episode` finds the period, `selection` chooses the
//! entries that stand for it, `operator` adds the commands that bear on them, and `unserved` finds
//! what the client never got done again.

mod episode;
mod operator;
mod selection;
#[cfg(test)]
mod tests;
mod unserved;

use std::collections::BTreeSet;

use rebound_client::ClientId;
use rebound_engine::Time;
use rebound_scenario::results::{CheckId, Finding};
use rebound_scenario::scenario::Plan;
use rebound_scenario::scenario::wire_log::{
    ConnectionEvent, DialOutcome, OperatorRequest, RecoveryKind, WireEntry, WireLog, WireRequest,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use episode::Episode;
pub use unserved::UnservedCommand;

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
    /// The operator's last commands that changed a role, a slot or a pause on the servers of `entries`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub operator_requests: Vec<OperatorRequest>,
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
    /// The commands of the failed connections that were never served again.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unserved: Vec<UnservedCommand>,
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
        let unserved = unserved::find(&episode);

        // The dials and queries of a modelled client are Rebound's own, and so explain nothing.
        let is_modelled = focus.client.is_some_and(|id| !plan.is_external(id));
        let abandoned = abandoned_connection(&episode, &unserved);
        let (entries, omitted) = selection::select(&episode, is_modelled, abandoned);

        // The client's contact with a recovered node would be that of another connection.
        let mut recovery = find_recovery(plan, &episode);
        if abandoned.is_some() {
            recovery = recovery.filter(|recovery| recovery.contacted_at_ns.is_none());
        }

        let (last, later) = log.entries[episode.last..].split_first()?;
        let mut sequel = ExchangeSequel {
            since_ns: last.at_ns,
            until_ns: log.ends_at.0,
            requests: 0,
            served: 0,
            servers: Vec::new(),
            recovery,
            unserved,
        };
        for entry in later.iter().filter(|entry| entry.at_ns > last.at_ns) {
            for request in entry.requests().iter().filter(|request| request.has_key) {
                sequel.count(request, &entry.server);
            }
        }

        Some(WireExchange {
            client: focus.client.map(|client| plan.client_name(client)),
            operator_requests: operator::select(log, &entries),
            entries,
            omitted,
            sequel,
        })
    }

    /// Returns whether both quote the same kinds of error, whatever their times and servers are.
    pub fn shows_same_failure(&self, other: &WireExchange) -> bool {
        self.error_codes() == other.error_codes()
    }

    fn error_codes(&self) -> BTreeSet<&str> {
        let requests = self.entries.iter().flat_map(WireEntry::requests);
        let errors = requests.filter_map(WireRequest::error);
        errors.filter_map(|error| error.split(' ').next()).collect()
    }
}

/// Returns the connection whose work has ended with its failure, while the client went on with other
/// work.
fn abandoned_connection(episode: &Episode<'_>, unserved: &[UnservedCommand]) -> Option<u32> {
    let dropped = unserved.iter().find(|command| command.is_dropped_at_once)?;
    let later = episode.log.entries[episode.last + 1..].iter();
    let mut requests = later.flat_map(WireEntry::requests);
    let goes_on = requests.any(|request| request.has_key && request.is_served());
    (goes_on && !episode.is_closed).then_some(dropped.connection)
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
