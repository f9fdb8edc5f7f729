//! The facts about real servers that their logs show and the trace's events do not.

use rebound_engine::Time;
use rebound_net::HostId;
use rebound_sim::scenario::{HostRole, Plan};
use rebound_sim::sentinel::SentinelId;
use rebound_sim::valkey::{Addr, NodeId};

/// A fact with its time.
pub(super) type TimedLogFact = (Time, LogFact);

/// The meaning of a line of a log, or of a note that Rebound has added to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum LogFact {
    /// The process on this host has answered a Sentinel with this error.
    RefusedSentinel(HostId, String),
    /// A Sentinel has logged `+monitor`, at its start or for `SENTINEL MONITOR`.
    Monitors(SentinelId, NodeId),
    UnansweredLookup(SentinelId),
    WaitsToShutDown(NodeId),
}

impl LogFact {
    pub(super) fn parse(plan: &Plan, host: HostId, line: &str) -> Option<LogFact> {
        if let Some(note) = line.strip_prefix("(refuses ") {
            let (_, error) = note.strip_suffix(')')?.split_once(": ")?;
            return Some(LogFact::RefusedSentinel(host, error.to_owned()));
        }
        match plan.names().role(host) {
            HostRole::Sentinel(by)
                if line.starts_with("(DNS: ") && line.contains("gets no answer") =>
            {
                Some(LogFact::UnansweredLookup(by))
            }
            HostRole::Sentinel(by) if line.starts_with("+monitor ") => Some(LogFact::Monitors(
                by,
                node_called(plan, line.split(' ').nth(3)?)?,
            )),
            HostRole::Node(node)
                if line.starts_with("Waiting for replicas before shutting down") =>
            {
                Some(LogFact::WaitsToShutDown(node))
            }
            HostRole::Sentinel(_)
            | HostRole::Node(_)
            | HostRole::Client(_)
            | HostRole::Operator => None,
        }
    }
}

/// Returns the node that has this name, host name or address.
fn node_called(plan: &Plan, host: &str) -> Option<NodeId> {
    let book = &plan.addresses;
    let addresses = (0..)
        .map(Addr)
        .take_while(|address| book.contains(*address));
    addresses
        .filter(|address| {
            book.entry(*address).host == host || plan.names().host_at(*address) == host
        })
        .find_map(|address| book.node(address))
}
