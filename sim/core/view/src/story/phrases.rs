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
    /// The words for one subject, with `{}` for the object.
    singular: &'static str,
    /// The same words for several subjects.
    plural: &'static str,
    /// Follows a colon, unless it is empty.
    reason: &'static str,
}

/// Returns a phrase without a reason.
const fn phrase(singular: &'static str, plural: &'static str) -> SummaryPhrase {
    SummaryPhrase {
        singular,
        plural,
        reason: "",
    }
}

impl SummaryPhrase {
    const fn with_reason(self, reason: &'static str) -> SummaryPhrase {
        SummaryPhrase { reason, ..self }
    }

    /// Returns the phrase for an event that `run` has just observed, or `None` if it is not worth
    /// a summary.
    pub(super) fn of(run: &RunState, event: &Event) -> Option<SummaryPhrase> {
        match *event {
            Event::Net(ref event) => SummaryPhrase::of_connection(event),
            Event::Node(node, event) => SummaryPhrase::of_node(run, node, event),
            Event::Fault { kind, of, from, to } => Some(fault_phrase(kind, of, from != to)),
            Event::Client(..) | Event::Sentinel { .. } => None,
        }
    }

    fn of_connection<M>(event: &TcpEvent<M>) -> Option<SummaryPhrase> {
        match *event {
            TcpEvent::Dialled { .. } | TcpEvent::Delivered { .. } => None,
            TcpEvent::Connected { .. } => Some(phrase("connects to {}", "connect to {}")),
            TcpEvent::ConnectFailed { why, .. } => Some(
                phrase("cannot connect to {}", "cannot connect to {}")
                    .with_reason(format::connect_failure(why)),
            ),
            TcpEvent::Closed { how, .. } => {
                let reason = match how {
                    CloseReason::Fin | CloseReason::Reset => format::describe_close(how),
                    CloseReason::TimedOut => "no answer",
                };
                Some(
                    phrase(
                        "loses its connection with {}",
                        "lose their connection with {}",
                    )
                    .with_reason(reason),
                )
            }
        }
    }

    fn of_node(run: &RunState, node: NodeId, event: ServerEvent) -> Option<SummaryPhrase> {
        Some(match event {
            ServerEvent::Gate {
                verdict: GateVerdict::Passed,
                ..
            }
            | ServerEvent::Published { .. } => return None,
            ServerEvent::Gate { command, .. } => phrase(
                "does not execute a command of {}",
                "do not execute a command of {}",
            )
            .with_reason(command.name()),
            ServerEvent::Repeated { .. } => phrase(
                "executes a write of {} again",
                "execute a write of {} again",
            ),
            ServerEvent::Released { .. } => {
                phrase("retries postponed commands", "retry postponed commands")
            }
            ServerEvent::Role { role, link, .. } => {
                let before = run.node(node).previous_report.map(|status| status.role);
                role_phrase(before, role, link)
            }
            ServerEvent::Failover { state, .. } => {
                phrase("changes its failover state", "change their failover state")
                    .with_reason(state.name())
            }
            ServerEvent::Resync { how, .. } => match how.why_full() {
                None => phrase(
                    "accepts a partial resync from {}",
                    "accept a partial resync from {}",
                ),
                Some(why) => phrase("starts a full resync of {}", "start a full resync of {}")
                    .with_reason(why),
            },
            ServerEvent::Cluster(event) => SummaryPhrase::of_cluster(node, event),
            ServerEvent::Process(event) => process_phrase(event),
            ServerEvent::Operator { command, reply, .. } => {
                let answer = if matches!(reply, Reply::Error(_)) {
                    phrase(
                        "refuses the operator's command",
                        "refuse the operator's command",
                    )
                } else {
                    phrase(
                        "answers the operator's command",
                        "answer the operator's command",
                    )
                };
                answer.with_reason(command.name())
            }
        })
    }

    fn of_cluster(node: NodeId, event: ClusterEvent) -> SummaryPhrase {
        match event {
            ClusterEvent::PossiblyFailing { .. } => phrase(
                "has not heard from {} within the node timeout (PFAIL)",
                "have not heard from {} within the node timeout (PFAIL)",
            ),
            ClusterEvent::Failed { .. } => {
                phrase("marks {} as failed (FAIL)", "mark {} as failed (FAIL)")
            }
            ClusterEvent::Reachable { .. } => {
                phrase("marks {} as reachable again", "mark {} as reachable again")
            }
            ClusterEvent::State { state } => health_phrase(state),
            ClusterEvent::CannotFailOver { why } => {
                phrase("does not stand for election", "do not stand for election")
                    .with_reason(why.describe())
            }
            ClusterEvent::ElectionPlanned { .. } | ClusterEvent::ElectionMoved { .. } => {
                phrase("plans an election", "plan an election")
            }
            ClusterEvent::ElectionReset { why, .. } => {
                phrase("abandons its election", "abandon their election")
                    .with_reason(why.describe())
            }
            ClusterEvent::ElectionStarted { .. } => phrase("asks for votes", "ask for votes"),
            ClusterEvent::ElectionWon { .. } => {
                phrase("has won an election", "have won an election")
            }
            ClusterEvent::Voted { .. } => phrase("votes for {}", "vote for {}"),
            ClusterEvent::VoteRefused { why, .. } => {
                phrase("refuses to vote for {}", "refuse to vote for {}")
                    .with_reason(why.describe())
            }
            ClusterEvent::ManualFailoverStarted { .. } => {
                phrase("begins a manual failover", "begin a manual failover")
            }
            ClusterEvent::ManualFailoverEnded { .. } => {
                phrase("ends a manual failover", "end a manual failover")
            }
            ClusterEvent::EpochTaken { .. } => phrase(
                "bumps its epoch without a vote",
                "bump their epoch without a vote",
            ),
            ClusterEvent::SlotsMoved { to, .. } if to == node => {
                phrase("takes slots", "take slots")
            }
            ClusterEvent::SlotsMoved { .. } => phrase(
                "learns that slots now belong to {}",
                "learn that slots now belong to {}",
            ),
            ClusterEvent::NodeMet { .. } => {
                phrase("adds {} to its node table", "add {} to their node table")
            }
            ClusterEvent::NodeForgotten { .. } => phrase("forgets {}", "forget {}"),
            ClusterEvent::ShardJoined { .. } => phrase("joins another shard", "join another shard"),
            ClusterEvent::SlotMigration { .. } => phrase(
                "takes a step in a slot migration",
                "take a step in a slot migration",
            ),
        }
    }

    /// Returns the sentence for one subject or for several.
    pub(super) fn sentence(self, is_plural: bool, object: &str) -> String {
        let words = if is_plural {
            self.plural
        } else {
            self.singular
        };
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

/// `before` is the role of the node's previous report, if there is one.
fn role_phrase(before: Option<Role>, role: Role, link: LinkState) -> SummaryPhrase {
    match (before, role) {
        (None, _) => phrase("starts", "start"),
        (Some(Role::Replica), Role::Primary) => phrase("promotes itself", "promote themselves"),
        (Some(Role::Primary), Role::Replica) => phrase("demotes itself", "demote themselves"),
        (Some(Role::Primary), Role::Primary) => phrase("keeps its role", "keep their role"),
        (Some(Role::Replica), Role::Replica) => match link {
            LinkState::Up => phrase("has its link up", "have their link up"),
            LinkState::Sync => phrase("begins to synchronize", "begin to synchronize"),
            LinkState::Down | LinkState::None => {
                phrase("has its link down", "have their link down")
            }
        },
    }
}

fn health_phrase(health: ClusterHealth) -> SummaryPhrase {
    match health {
        ClusterHealth::Ok => phrase(
            "considers the cluster healthy",
            "consider the cluster healthy",
        ),
        ClusterHealth::Starting => phrase(
            "considers the cluster down while starting up",
            "consider the cluster down while starting up",
        ),
        ClusterHealth::NotCovered => phrase(
            "considers the cluster down: not every slot is served",
            "consider the cluster down: not every slot is served",
        ),
        ClusterHealth::InMinority => phrase(
            "considers the cluster down: no majority of the primaries is reachable",
            "consider the cluster down: no majority of the primaries is reachable",
        ),
    }
}

fn process_phrase(event: ProcessEvent) -> SummaryPhrase {
    match event {
        ProcessEvent::Loads { .. } | ProcessEvent::LoadsFromSocket { .. } => {
            phrase("loads data", "load data")
        }
        ProcessEvent::WaitsToShutDown { .. } => phrase("starts to shut down", "start to shut down"),
        ProcessEvent::ShutsDown { .. } => phrase("shuts down", "shut down"),
        ProcessEvent::Terminated { .. } => phrase("receives SIGTERM", "receive SIGTERM"),
        ProcessEvent::Moves { .. } => phrase("moves to a new address", "move to a new address"),
        ProcessEvent::ChangesVersion { .. } => phrase(
            "restarts with another version",
            "restart with another version",
        ),
        ProcessEvent::ReachedBy { .. } => phrase(
            "becomes the target of a name",
            "become the target of a name",
        ),
        ProcessEvent::OutputBufferFull { .. } => phrase(
            "enforces client-output-buffer-limit",
            "enforce client-output-buffer-limit",
        ),
        ProcessEvent::SnapshotRejected { .. } => {
            phrase("cannot load a snapshot", "cannot load a snapshot")
        }
    }
}

fn fault_phrase(kind: FaultKind, of: FaultKind, is_of_path: bool) -> SummaryPhrase {
    match kind {
        // An orderly exit is traced as a `Crash` whose `of` is `Shutdown`, but is no fault.
        _ if of == FaultKind::Shutdown => phrase("exits cleanly", "exit cleanly"),
        FaultKind::Cut => phrase(
            "has its paths to {} cut (FAULT)",
            "have their paths to {} cut (FAULT)",
        ),
        FaultKind::Clog => phrase(
            "has its paths to {} clogged (FAULT)",
            "have their paths to {} clogged (FAULT)",
        ),
        FaultKind::Spike => phrase(
            "has its paths to {} slowed (FAULT)",
            "have their paths to {} slowed (FAULT)",
        ),
        FaultKind::Loss => phrase(
            "loses more segments on its paths to {} (FAULT)",
            "lose more segments on their paths to {} (FAULT)",
        ),
        FaultKind::Reset => phrase(
            "has its connections to {} reset (FAULT)",
            "have their connections to {} reset (FAULT)",
        ),
        FaultKind::Refuse => phrase("refuses connections (FAULT)", "refuse connections (FAULT)"),
        FaultKind::Pause => phrase("is stopped (FAULT)", "are stopped (FAULT)"),
        FaultKind::Slow => phrase("becomes slow (FAULT)", "become slow (FAULT)"),
        FaultKind::Crash | FaultKind::Shutdown => phrase("crashes (FAULT)", "crash (FAULT)"),
        FaultKind::Restart => phrase("is up again", "are up again"),
        FaultKind::HostDown => phrase("loses its host (FAULT)", "lose their host (FAULT)"),
        FaultKind::HostUp => phrase("has its host back", "have their host back"),
        FaultKind::Healed if is_of_path => phrase(
            "has its paths to {} healed",
            "have their paths to {} healed",
        ),
        FaultKind::Healed => phrase("is back to normal", "are back to normal"),
    }
}
