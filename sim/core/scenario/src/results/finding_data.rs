//! Structured data of a check violation: its cause, subjects and preceding failover events.

use super::Harm;
use rebound_engine::Time;

use crate::results::{Cause, FindingDetail};
use rebound_client::ClientId;
use rebound_server::sentinel::{SentinelEvent, SentinelId};
use rebound_server::valkey::{Addr, CommandKind, NodeId};

/// The cause and subjects of a finding, as identifiers within the run's plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FindingCauseAndSubjects {
    /// The cause.
    pub cause: Cause,
    /// The node that the finding is about.
    pub node: Option<NodeId>,
    /// The client that the finding is about.
    pub client: Option<ClientId>,
    /// The number and kind of that client's command.
    pub command: Option<(u32, CommandKind)>,
    /// The start and the end of the state that the finding reports, if it reports one.
    pub period: Option<(Time, Time)>,
    /// The failover events around the finding, in order of time. Its text does not repeat them.
    pub events: Vec<FailoverEvent>,
    /// The facts that are more specific than the cause.
    pub details: Vec<FindingDetail>,
    /// The end of the command, if the finding is about one that may or may not have been served.
    pub fate: Option<CommandFate>,
    /// The worst harm of the run that the finding is behind, once the findings have been ranked.
    pub harm: Option<Harm>,
}

/// The way in which a command ended for its application.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum CommandFate {
    Served,
    /// It ended with this error code.
    Failed(&'static str),
    Unfinished,
}

/// An event that decides which node is a primary.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct FailoverEvent {
    /// The time of the event.
    pub at: Time,
    /// The node that the event is about.
    pub node: NodeId,
    /// The kind of event.
    pub kind: FailoverEventKind,
}

/// The kind of a [`FailoverEvent`].
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum FailoverEventKind {
    /// The node accepted this command from the operator.
    Command(CommandKind),
    /// The node obeyed `FAILOVER ABORT`.
    FailoverAborted,
    /// The node was a primary, and its process ended.
    Died,
    /// The node was a replica and became a primary.
    Promoted,
    /// The node was a primary and became a replica of this address.
    Demoted(Option<Addr>),
    /// A Sentinel logged this event about the node.
    Sentinel(SentinelId, SentinelEvent),
    /// This cluster node was the first to mark the node `FAIL`.
    MarkedFailed(NodeId),
    /// The node started a manual failover of its shard.
    ManualFailover,
    /// The node's manual failover timed out.
    ManualFailoverTimedOut,
    /// The node won the election of this epoch.
    ElectionWon(u64),
    /// The node took this epoch without an election (`CLUSTER FAILOVER TAKEOVER`).
    Takeover(u64),
}

impl FailoverEvent {
    /// Creates an event.
    pub fn new(at: Time, node: NodeId, kind: FailoverEventKind) -> FailoverEvent {
        FailoverEvent { at, node, kind }
    }
}
