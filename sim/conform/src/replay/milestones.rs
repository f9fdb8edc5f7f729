//! The milestones of a standalone failover, from server logs and from the model's trace.
//!
//! | in the log | in the model |
//! |---|---|
//! | `FAILOVER requested to …` | a failover event, `waiting-for-sync` |
//! | `… is synced, failing over.`, `… time out exceeded, failing over.` | a failover event, `failover-in-progress` |
//! | `Successful partial resynchronization with …` or `Full resync from …` during a failover | a failover event, `no-failover` by success |
//! | `FAILOVER to … aborted: …` | a failover event, `no-failover` for the logged reason |
//! | `… MODE enabled (…)` | a role change from replica to primary |
//! | `REPLICAOF … enabled (…)` | a role change to replica outside a failover |

use std::fmt;

use rebound_engine::{Duration, Time};
use rebound_sim::valkey::{FailoverEnd, FailoverState, NodeId, Note, Role};

use crate::recording::node_table::Members;
use crate::recording::{Event as Recorded, Line, instant};

/// The kinds of milestone in a standalone failover.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Mark {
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

impl fmt::Display for Mark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Mark::Requested => "failover requested",
            Mark::InProgress => "failing over",
            Mark::Over(FailoverEnd::Success) => "failover done",
            Mark::Over(FailoverEnd::Aborted) => "failover aborted by the operator",
            Mark::Over(FailoverEnd::TimedOut) => "failover aborted, never caught up",
            Mark::Over(FailoverEnd::Rejected) => "failover aborted, target rejected PSYNC",
            Mark::Over(FailoverEnd::Underway | FailoverEnd::Forced) => "failover under way",
            Mark::Promoted => "primary now",
            Mark::Demoted => "replica now, by the operator",
        })
    }
}

#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Milestone {
    pub at: Time,
    pub node: NodeId,
    pub what: Mark,
}

/// The mean error of a log timestamp, which is truncated to milliseconds.
const ROUNDING: Duration = Duration::micros(500);

/// Returns the milestones in a recording's logs.
pub fn recorded(recording: &[Line], members: &Members) -> Vec<Milestone> {
    let mut in_progress = vec![false; members.nodes().count()];
    let mut found = Vec::new();
    for line in recording {
        let (Some(node), Recorded::Log { line: text }) = (members.node(&line.who), &line.event)
        else {
            continue;
        };
        let progress = &mut in_progress[usize::from(node.0)];
        let Some(what) = of_log(text, *progress) else {
            continue;
        };
        match what {
            Mark::InProgress => *progress = true,
            Mark::Over(_) => *progress = false,
            Mark::Requested | Mark::Promoted | Mark::Demoted => {}
        }
        found.push(Milestone {
            at: instant(line.t) + ROUNDING,
            node,
            what,
        });
    }
    found
}

fn of_log(text: &str, in_progress: bool) -> Option<Mark> {
    let begins = |with| text.starts_with(with);
    Some(if begins("FAILOVER requested") {
        Mark::Requested
    } else if text.ends_with(", failing over.") {
        Mark::InProgress
    } else if begins("FAILOVER") && text.contains(" aborted: ") {
        let (_, why) = text.split_once(" aborted: ")?;
        Mark::Over(match why {
            "Failover manually aborted" => FailoverEnd::Aborted,
            "Replica never caught up before timeout" => FailoverEnd::TimedOut,
            _ => FailoverEnd::Rejected,
        })
    } else if in_progress
        && (begins("Successful partial resynchronization with") || begins("Full resync from"))
    {
        Mark::Over(FailoverEnd::Success)
    } else if text.contains(" MODE enabled (") {
        Mark::Promoted
    } else if begins("REPLICAOF") && text.contains(" enabled (") {
        Mark::Demoted
    } else {
        return None;
    })
}

/// Collects milestones from the model's trace events.
#[derive(Clone, Debug, Default)]
pub(crate) struct Passing {
    states: Vec<(Option<Role>, FailoverState)>,
    pub passed: Vec<Milestone>,
}

impl Passing {
    pub fn note(&mut self, at: Time, node: NodeId, note: &Note) {
        match *note {
            Note::Failover { state, how, .. } => {
                self.of(node).1 = state;
                let what = match state {
                    FailoverState::NoFailover => Mark::Over(how),
                    FailoverState::WaitForSync => Mark::Requested,
                    FailoverState::InProgress => Mark::InProgress,
                };
                self.passed.push(Milestone { at, node, what });
            }
            Note::Role { role, .. } => {
                let state = self.of(node);
                let before = state.0.replace(role);
                let outside = state.1 == FailoverState::NoFailover;
                let what = match (before, role) {
                    (Some(Role::Replica), Role::Primary) if outside => Mark::Promoted,
                    (Some(Role::Primary), Role::Replica) if outside => Mark::Demoted,
                    (_, Role::Primary | Role::Replica) => return,
                };
                self.passed.push(Milestone { at, node, what });
            }
            Note::Gate { .. }
            | Note::Released { .. }
            | Note::Operator { .. }
            | Note::Cluster(_)
            | Note::Process(_)
            | Note::Repeated { .. }
            | Note::Published { .. }
            | Note::Resync { .. } => {}
        }
    }

    fn of(&mut self, node: NodeId) -> &mut (Option<Role>, FailoverState) {
        let place = usize::from(node.0);
        if place >= self.states.len() {
            self.states
                .resize(place + 1, (None, FailoverState::NoFailover));
        }
        &mut self.states[place]
    }

    /// Forgets a dead node's state, so that its role after a restart does not count as a change.
    pub fn forget(&mut self, node: NodeId) {
        *self.of(node) = (None, FailoverState::NoFailover);
    }
}

/// Pairs each recorded milestone with the model's of the same server, kind and ordinal.
pub fn pairs(recorded: &[Milestone], modelled: &[Milestone]) -> Vec<(Milestone, Milestone)> {
    let mut used = vec![false; modelled.len()];
    let mut pairs = Vec::new();
    for milestone in recorded {
        let same = |other: &Milestone| other.node == milestone.node && other.what == milestone.what;
        let found = (0..modelled.len()).find(|place| !used[*place] && same(&modelled[*place]));
        if let Some(place) = found {
            used[place] = true;
            pairs.push((*milestone, modelled[place]));
        }
    }
    pairs
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logs_of_every_version_tell_milestones() {
        let all = [
            ("FAILOVER requested to any replica.", Some(Mark::Requested)),
            (
                "Failover target 127.0.0.1:7012 is synced, failing over.",
                Some(Mark::InProgress),
            ),
            (
                "FAILOVER to 127.0.0.1:7012 time out exceeded, failing over.",
                Some(Mark::InProgress),
            ),
            (
                "FAILOVER to 127.0.0.1:7012 aborted: Failover target rejected psync request",
                Some(Mark::Over(FailoverEnd::Rejected)),
            ),
            (
                "MASTER MODE enabled (failover request from 'id=4')",
                Some(Mark::Promoted),
            ),
            ("Full resync from primary: 0:0", None),
        ];
        for (text, mark) in all {
            assert_eq!(of_log(text, false), mark, "{text}");
        }
        assert_eq!(
            of_log("Full resync from primary: 0:0", true),
            Some(Mark::Over(FailoverEnd::Success))
        );
    }
}
