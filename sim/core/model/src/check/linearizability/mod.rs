//! `linearizability`: no order of the operations on a key explains what was read.
//!
//! Each key is checked separately, which is enough: a history is linearizable if each object's is
//! (Herlihy and Wing, "Linearizability: A Correctness Condition for Concurrent Objects", 1990).

mod counters;
mod explain;
mod operation;
mod operations;

#[cfg(test)]
mod tests;

use self::operation::ClientOperation;
use self::operations::CheckedOperations;
pub use self::operations::OperationHistorySink;
use super::event_kind::{EventKind, EventKinds};
use super::{Cause, Check, CheckState, Findings, RawFinding, RunEnd};
use crate::trace::Event;
use rebound_engine::Time;
use rebound_history::single::{MAX_STEPS, is_linearizable, prepare};
use rebound_history::{MAX_OPEN, SearchLimitReached};
use rebound_scenario::scenario::Plan;

#[derive(Default)]
pub(super) struct LinearizabilityCheck {
    operations: CheckedOperations,
}

impl Check for LinearizabilityCheck {
    const SUBSCRIPTIONS: EventKinds =
        EventKinds::of(&[EventKind::IssuedWrite, EventKind::Element, EventKind::Ended]);

    fn new(plan: &Plan) -> LinearizabilityCheck {
        LinearizabilityCheck {
            operations: CheckedOperations::new(plan),
        }
    }

    fn memory(&self) -> u64 {
        self.operations.memory()
    }

    fn reset(&mut self, _plan: &Plan) {
        self.operations.reset();
    }

    #[inline]
    fn observe(&mut self, now: Time, event: &Event, _state: &CheckState, _findings: &mut Findings) {
        self.operations.observe(now, event);
    }

    fn end(&mut self, ending: &RunEnd<'_>, state: &CheckState, findings: &mut Findings) {
        let key = |position: &u32| self.operations.operations[*position as usize].key;
        let mut positions: Vec<u32> = (0..self.operations.operations.len() as u32).collect();
        positions.sort_by_key(key);
        for positions in positions.chunk_by(|one, other| key(one) == key(other)) {
            self.judge_key(&state.plan, positions, ending.at, findings);
        }
    }
}

impl LinearizabilityCheck {
    /// Checks the operations at `positions`, which are all those on one key.
    fn judge_key(&self, plan: &Plan, positions: &[u32], end: Time, findings: &mut Findings) {
        let all: Vec<ClientOperation> = positions
            .iter()
            .map(|position| self.operations.operations[*position as usize])
            .collect();
        let plain: Vec<_> = all
            .iter()
            .copied()
            .map(ClientOperation::to_history)
            .collect();
        let history: Vec<_> = prepare(&plain)
            .into_iter()
            .map(|(_, operation)| operation)
            .collect();

        let key = &plan.names().key(all[0].key);
        match is_linearizable(&history) {
            Ok(true) => {}
            Ok(false) => findings.add(Cause::NoOrder, || {
                let origin =
                    |position: usize| &self.operations.origin[positions[position] as usize];
                let (last, why) = explain::describe(plan, &all, origin);
                let at = all[last].returned_at;
                let command = origin(last).command;
                RawFinding::of_command(Cause::NoOrder, at, command, why)
            }),
            Err(SearchLimitReached::TooManyOpen(open)) => {
                report_undecided(key, end, findings, || {
                    format!(
                        "{open} operations on it were open at once, and the limit is {MAX_OPEN}"
                    )
                })
            }
            Err(SearchLimitReached::TooLong(open)) => report_undecided(key, end, findings, || {
                format!(
                    "{MAX_STEPS} steps were not enough to place one operation on it, with {open} \
                     open at once"
                )
            }),
        }
    }
}

/// Reports that a key could not be checked. The run is then inconclusive, unless it has a finding.
fn report_undecided(key: &str, at: Time, findings: &mut Findings, why: impl Fn() -> String) {
    findings.add(Cause::Undecided, || {
        let why = format!("linearizability is not decided for key {key}: {}.", why());
        RawFinding::of_nodes(Cause::Undecided, at, why)
    });
}
