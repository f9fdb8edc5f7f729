//! Extracts the steps of a `FAILOVER`, such as promotion, from server logs and the model's trace.
//!
//! | in the log | in the model |
//! |---|---|
//! | `FAILOVER requested to …` | a failover event, `waiting-for-sync` |
//! | `… is synced, failing over.`, `… time out exceeded, failing over.` | a failover event, `failover-in-progress` |
//! | `Successful partial resynchronization with …` or `Full resync from …` during a failover | a failover event, `no-failover` by success |
//! | `FAILOVER to … aborted: …` | a failover event, `no-failover` for the logged reason |
//! | `… MODE enabled (…)` | a role change from replica to primary |
//! | `REPLICAOF … enabled (…)` | a role change to replica outside a failover |

use std::collections::BTreeMap;
use std::fmt;

use rebound_engine::{Duration, Time};
use rebound_host::server_log::ReplicationLogEvent;
use rebound_sim::valkey::{FailoverEnd, FailoverState, NodeId, Role, ServerEvent};

use crate::recording::node_table::NodeTable;
use crate::recording::{RecordedEvent, RecordingFileLine, time_from_millis};

/// The kinds of milestone in a standalone failover.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum FailoverMilestoneKind {
    /// `FAILOVER` is accepted.
    Requested,
    /// The old primary demotes itself and connects to the target.
    InProgress,
    /// The failover ends.
    Over(FailoverEnd),
    /// The server becomes a primary, other than by aborting its own failover.
    Promoted,
    /// `REPLICAOF` makes the server a replica.
    Demoted,
}

impl fmt::Display for FailoverMilestoneKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            FailoverMilestoneKind::Requested => "failover requested",
            FailoverMilestoneKind::InProgress => "failing over",
            FailoverMilestoneKind::Over(FailoverEnd::Success) => "failover done",
            FailoverMilestoneKind::Over(FailoverEnd::Aborted) => "failover aborted by the operator",
            FailoverMilestoneKind::Over(FailoverEnd::TimedOut) => {
                "failover aborted, never caught up"
            }
            FailoverMilestoneKind::Over(FailoverEnd::Rejected) => {
                "failover aborted, target rejected PSYNC"
            }
            FailoverMilestoneKind::Over(FailoverEnd::Underway | FailoverEnd::Forced) => {
                "failover under way"
            }
            FailoverMilestoneKind::Promoted => "primary now",
            FailoverMilestoneKind::Demoted => "replica now, by the operator",
        })
    }
}

#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct FailoverMilestone {
    pub at: Time,
    pub node: NodeId,
    pub what: FailoverMilestoneKind,
}

/// The mean error of a log timestamp, which is truncated to milliseconds.
const ROUNDING: Duration = Duration::micros(500);

/// Returns the milestones in a recording's logs.
pub fn recorded(recording: &[RecordingFileLine], servers: &NodeTable) -> Vec<FailoverMilestone> {
    let mut in_progress = vec![false; servers.nodes().count()];
    let mut found = Vec::new();
    for line in recording {
        let RecordedEvent::Log { line: text } = &line.event else {
            continue;
        };
        let Some(node) = servers.node(&line.who) else {
            continue;
        };

        let progress = &mut in_progress[usize::from(node.0)];
        let Some(what) = logged_milestone(text, *progress) else {
            continue;
        };
        match what {
            FailoverMilestoneKind::InProgress => *progress = true,
            FailoverMilestoneKind::Over(_) => *progress = false,
            FailoverMilestoneKind::Requested
            | FailoverMilestoneKind::Promoted
            | FailoverMilestoneKind::Demoted => {}
        }
        found.push(FailoverMilestone {
            at: time_from_millis(line.t) + ROUNDING,
            node,
            what,
        });
    }
    found
}

fn logged_milestone(text: &str, in_progress: bool) -> Option<FailoverMilestoneKind> {
    use ReplicationLogEvent as Logged;
    Some(match ReplicationLogEvent::parse(text)? {
        Logged::FailoverRequested(_) => FailoverMilestoneKind::Requested,
        Logged::FailoverBegins { .. } => FailoverMilestoneKind::InProgress,
        Logged::FailoverAborted(why) => FailoverMilestoneKind::Over(why),
        Logged::PartialResyncSucceeded | Logged::FullResyncBegins => {
            in_progress.then_some(FailoverMilestoneKind::Over(FailoverEnd::Success))?
        }
        Logged::PrimaryModeEnabled => FailoverMilestoneKind::Promoted,
        Logged::ReplicaOfEnabled => FailoverMilestoneKind::Demoted,
        Logged::ReplicationIdShifted(_)
        | Logged::Demoted
        | Logged::Connecting { .. }
        | Logged::PartialResyncRequested(_)
        | Logged::SnapshotDownloaded
        | Logged::FullResyncFinished
        | Logged::SyncRequested(_)
        | Logged::ResyncDecided(_)
        | Logged::SnapshotOffsetSent(_)
        | Logged::LaggingReplica
        | Logged::SnapshotRejected(_) => return None,
    })
}

/// Collects milestones from the model's trace events.
#[derive(Clone, Debug, Default)]
pub(crate) struct FailoverMilestoneTracker {
    states: BTreeMap<NodeId, (Option<Role>, FailoverState)>,
    pub passed_milestones: Vec<FailoverMilestone>,
}

impl FailoverMilestoneTracker {
    /// Adds the milestone that a server's trace event stands for, if any.
    pub fn observe(&mut self, at: Time, node: NodeId, event: &ServerEvent) {
        let (known_role, failover) = self.states.entry(node).or_default();
        let what = match *event {
            ServerEvent::Failover { state, how, .. } => {
                *failover = state;
                match state {
                    FailoverState::NoFailover => FailoverMilestoneKind::Over(how),
                    FailoverState::WaitForSync => FailoverMilestoneKind::Requested,
                    FailoverState::InProgress => FailoverMilestoneKind::InProgress,
                }
            }
            ServerEvent::Role { role, .. } => {
                let before = known_role.replace(role);
                // During a failover, its own events are the milestones.
                if *failover != FailoverState::NoFailover {
                    return;
                }
                match (before, role) {
                    (Some(Role::Replica), Role::Primary) => FailoverMilestoneKind::Promoted,
                    (Some(Role::Primary), Role::Replica) => FailoverMilestoneKind::Demoted,
                    (_, Role::Primary | Role::Replica) => return,
                }
            }
            ServerEvent::Gate { .. }
            | ServerEvent::Released { .. }
            | ServerEvent::Operator { .. }
            | ServerEvent::Cluster(_)
            | ServerEvent::Process(_)
            | ServerEvent::Repeated { .. }
            | ServerEvent::Published { .. }
            | ServerEvent::Resync { .. } => return,
        };
        self.passed_milestones
            .push(FailoverMilestone { at, node, what });
    }

    /// Forgets a dead node's state, so that its role after a restart does not count as a change.
    pub fn forget(&mut self, node: NodeId) {
        self.states.remove(&node);
    }
}

/// Pairs each recorded milestone's time with that of the model's milestone of the same server, kind
/// and ordinal.
pub fn paired_times(
    recorded: &[FailoverMilestone],
    modelled: &[FailoverMilestone],
) -> Vec<(Time, Time)> {
    let mut unpaired = modelled.to_vec();
    let mut pairs = Vec::new();
    for milestone in recorded {
        let same = |other: &FailoverMilestone| {
            other.node == milestone.node && other.what == milestone.what
        };
        if let Some(index) = unpaired.iter().position(same) {
            pairs.push((milestone.at, unpaired.remove(index).at));
        }
    }
    pairs
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn milestones_are_parsed_from_logs_of_every_version() {
        let all = [
            (
                "FAILOVER requested to any replica.",
                Some(FailoverMilestoneKind::Requested),
            ),
            (
                "Failover target 127.0.0.1:7012 is synced, failing over.",
                Some(FailoverMilestoneKind::InProgress),
            ),
            (
                "FAILOVER to 127.0.0.1:7012 time out exceeded, failing over.",
                Some(FailoverMilestoneKind::InProgress),
            ),
            (
                "FAILOVER to 127.0.0.1:7012 aborted: Failover target rejected psync request",
                Some(FailoverMilestoneKind::Over(FailoverEnd::Rejected)),
            ),
            (
                "MASTER MODE enabled (failover request from 'id=4')",
                Some(FailoverMilestoneKind::Promoted),
            ),
            ("Full resync from primary: 0:0", None),
        ];
        for (text, mark) in all {
            assert_eq!(logged_milestone(text, false), mark, "{text}");
        }
        assert_eq!(
            logged_milestone("Full resync from primary: 0:0", true),
            Some(FailoverMilestoneKind::Over(FailoverEnd::Success))
        );
    }
}
