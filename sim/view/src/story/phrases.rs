//! The phrases that summarize similar events of many nodes.

use crate::format;
use crate::run::RunState;
use rebound_net::{CloseReason, TcpEvent};
use rebound_sim::trace::{Event, FaultKind};
use rebound_sim::valkey::{
    ClusterEvent, ClusterHealth, GateVerdict, LinkState, NodeId, ProcessEvent, Reply, Role,
    ServerEvent,
};

/// A sentence without its subject. Events with equal phrases can share a line.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SummaryPhrase {
    /// In the third person singular, with `{}` for the object.
    words: &'static str,
    /// Follows a colon, unless it is empty.
    reason: &'static str,
}

impl SummaryPhrase {
    const fn new(words: &'static str) -> SummaryPhrase {
        SummaryPhrase { words, reason: "" }
    }

    const fn with_reason(words: &'static str, reason: &'static str) -> SummaryPhrase {
        SummaryPhrase { words, reason }
    }

    /// Returns the phrase for an event that `run` has just observed, or `None` if it is not worth
    /// a summary.
    pub(super) fn of(run: &RunState, event: &Event) -> Option<SummaryPhrase> {
        match *event {
            Event::Net(ref event) => SummaryPhrase::of_connection(event),
            Event::Node(node, event) => SummaryPhrase::of_node(run, node, event),
            Event::Fault { kind, of, from, to } => {
                Some(SummaryPhrase::new(fault_phrase(kind, of, from != to)))
            }
            Event::Client(..) | Event::Sentinel { .. } => None,
        }
    }

    fn of_connection<M>(event: &TcpEvent<M>) -> Option<SummaryPhrase> {
        match *event {
            TcpEvent::Dialled { .. } | TcpEvent::Delivered { .. } => None,
            TcpEvent::Connected { .. } => Some(SummaryPhrase::new("connects to {}")),
            TcpEvent::ConnectFailed { why, .. } => Some(SummaryPhrase::with_reason(
                "cannot connect to {}",
                format::connect_failure(why),
            )),
            TcpEvent::Closed { how, .. } => Some(SummaryPhrase::with_reason(
                "loses its connection with {}",
                match how {
                    CloseReason::Fin | CloseReason::Reset => format::describe_close(how),
                    CloseReason::TimedOut => "no answer",
                },
            )),
        }
    }

    fn of_node(run: &RunState, node: NodeId, event: ServerEvent) -> Option<SummaryPhrase> {
        Some(match event {
            ServerEvent::Gate {
                verdict: GateVerdict::Passed,
                ..
            }
            | ServerEvent::Published { .. } => return None,
            ServerEvent::Gate { command, .. } => {
                SummaryPhrase::with_reason("does not execute a command of {}", command.name())
            }
            ServerEvent::Repeated { .. } => SummaryPhrase::new("executes a write of {} again"),
            ServerEvent::Released { .. } => SummaryPhrase::new("retries postponed commands"),
            ServerEvent::Role { role, link, .. } => {
                let before = run.node(node).previous_report.map(|status| status.role);
                SummaryPhrase::new(match (before, role, link) {
                    (None, ..) => "starts",
                    (Some(Role::Replica), Role::Primary, _) => "promotes itself",
                    (Some(Role::Primary), Role::Replica, _) => "demotes itself",
                    (Some(Role::Primary), Role::Primary, _) => "keeps its role",
                    (Some(Role::Replica), Role::Replica, LinkState::Up) => "has its link up",
                    (Some(Role::Replica), Role::Replica, LinkState::Sync) => {
                        "begins to synchronize"
                    }
                    (Some(Role::Replica), Role::Replica, LinkState::Down | LinkState::None) => {
                        "has its link down"
                    }
                })
            }
            ServerEvent::Failover { state, .. } => {
                SummaryPhrase::with_reason("changes its failover state", state.name())
            }
            ServerEvent::Resync { how, .. } => match how.why_full() {
                None => SummaryPhrase::new("accepts a partial resync from {}"),
                Some(why) => SummaryPhrase::with_reason("starts a full resync of {}", why),
            },
            ServerEvent::Cluster(event) => SummaryPhrase::of_cluster(node, event),
            ServerEvent::Process(event) => SummaryPhrase::new(process_phrase(event)),
            ServerEvent::Operator { command, reply, .. } => SummaryPhrase::with_reason(
                if matches!(reply, Reply::Error(_)) {
                    "refuses the operator's command"
                } else {
                    "answers the operator's command"
                },
                command.name(),
            ),
        })
    }

    fn of_cluster(node: NodeId, event: ClusterEvent) -> SummaryPhrase {
        SummaryPhrase::new(match event {
            ClusterEvent::PossiblyFailing { .. } => {
                "has not heard from {} within the node timeout (PFAIL)"
            }
            ClusterEvent::Failed { .. } => "marks {} as failed (FAIL)",
            ClusterEvent::Reachable { .. } => "marks {} as reachable again",
            ClusterEvent::State { state } => match state {
                ClusterHealth::Ok => "considers the cluster healthy",
                ClusterHealth::Starting => "considers the cluster down while starting up",
                ClusterHealth::NotCovered => "considers the cluster down: not every slot is served",
                ClusterHealth::InMinority => {
                    "considers the cluster down: no majority of the primaries is reachable"
                }
            },
            ClusterEvent::CannotFailOver { why } => {
                return SummaryPhrase::with_reason("does not stand for election", why.describe());
            }
            ClusterEvent::ElectionPlanned { .. } | ClusterEvent::ElectionMoved { .. } => {
                "plans an election"
            }
            ClusterEvent::ElectionReset { why, .. } => {
                return SummaryPhrase::with_reason("abandons its election", why.describe());
            }
            ClusterEvent::ElectionStarted { .. } => "asks for votes",
            ClusterEvent::ElectionWon { .. } => "has won an election",
            ClusterEvent::Voted { .. } => "votes for {}",
            ClusterEvent::VoteRefused { why, .. } => {
                return SummaryPhrase::with_reason("refuses to vote for {}", why.describe());
            }
            ClusterEvent::ManualFailoverStarted { .. } => "begins a manual failover",
            ClusterEvent::ManualFailoverEnded { .. } => "ends a manual failover",
            ClusterEvent::EpochTaken { .. } => "bumps its epoch without a vote",
            ClusterEvent::SlotsMoved { to, .. } if to == node => "takes slots",
            ClusterEvent::SlotsMoved { .. } => "learns that slots now belong to {}",
            ClusterEvent::NodeMet { .. } => "adds {} to its node table",
            ClusterEvent::NodeForgotten { .. } => "forgets {}",
            ClusterEvent::ShardJoined { .. } => "joins another shard",
            ClusterEvent::SlotMigration { .. } => "takes a step in a slot migration",
        })
    }

    /// Returns the sentence for one subject or for several.
    pub(super) fn sentence(self, is_plural: bool, object: &str) -> String {
        let mut words = self.words.to_owned();
        if is_plural {
            let (verb, rest) = self.words.split_at(words.find(' ').unwrap_or(words.len()));
            let verb = match verb {
                "has" => "have",
                "is" => "are",
                "does" => "do",
                "crashes" => "crash",
                "retries" => "retry",
                regular => regular.strip_suffix('s').unwrap_or(regular),
            };
            let rest = rest.replace(" itself", " themselves");
            words = format!("{verb}{}", rest.replace(" its ", " their "));
        }
        let colon = if self.reason.is_empty() { "" } else { ": " };
        format!("{}{colon}{}", words.replace("{}", object), self.reason)
    }
}

/// Returns the other node that a cluster event of `node` is about.
pub(super) fn peer_of_event(node: NodeId, event: ClusterEvent) -> Option<NodeId> {
    if let ClusterEvent::PossiblyFailing { peer }
    | ClusterEvent::Failed { peer }
    | ClusterEvent::Reachable { peer }
    | ClusterEvent::NodeMet { peer }
    | ClusterEvent::NodeForgotten { peer }
    | ClusterEvent::Voted { to: peer, .. }
    | ClusterEvent::VoteRefused { to: peer, .. }
    | ClusterEvent::SlotsMoved { to: peer, .. } = event
    {
        (peer != node).then_some(peer)
    } else {
        None
    }
}

fn process_phrase(event: ProcessEvent) -> &'static str {
    match event {
        ProcessEvent::Loads { .. } | ProcessEvent::LoadsFromSocket { .. } => "loads data",
        ProcessEvent::WaitsToShutDown { .. } => "starts to shut down",
        ProcessEvent::ShutsDown { .. } => "shuts down",
        ProcessEvent::Terminated { .. } => "receives SIGTERM",
        ProcessEvent::Moves { .. } => "moves to a new address",
        ProcessEvent::ChangesVersion { .. } => "restarts with another version",
        ProcessEvent::ReachedBy { .. } => "becomes the target of a name",
        ProcessEvent::OutputBufferFull { .. } => "enforces client-output-buffer-limit",
        ProcessEvent::SnapshotRejected { .. } => "cannot load a snapshot",
    }
}

fn fault_phrase(kind: FaultKind, of: FaultKind, is_of_path: bool) -> &'static str {
    match kind {
        _ if of == FaultKind::Shutdown => "exits cleanly",
        FaultKind::Cut => "has its paths to {} cut (FAULT)",
        FaultKind::Clog => "has its paths to {} clogged (FAULT)",
        FaultKind::Spike => "has its paths to {} slowed (FAULT)",
        FaultKind::Loss => "loses more segments on its paths to {} (FAULT)",
        FaultKind::Reset => "has its connections to {} reset (FAULT)",
        FaultKind::Refuse => "refuses connections (FAULT)",
        FaultKind::Pause => "is stopped (FAULT)",
        FaultKind::Slow => "becomes slow (FAULT)",
        FaultKind::Crash | FaultKind::Shutdown => "crashes (FAULT)",
        FaultKind::Restart => "is up again",
        FaultKind::HostDown => "loses its host (FAULT)",
        FaultKind::HostUp => "has its host back",
        FaultKind::Healed if is_of_path => "has its paths to {} healed",
        FaultKind::Healed => "is back to normal",
    }
}
