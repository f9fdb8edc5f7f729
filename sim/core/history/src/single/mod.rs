//! Linearizability of one register or counter whose writes all have distinct values, such as a key
//! in a simulated run.
//!
//! Distinct values keep the state space small at any concurrency:
//!
//! - A value with reads still to come cannot be overwritten yet.
//! - Values without remaining reads are all equivalent, so an open write of one can take effect
//!   immediately, together with its open reads.
//! - Of two identical operations, the one that completes first can be linearized first.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use rebound_engine::Time;

use crate::search::{
    InFlightOperations, LinearizationSearch, SearchLimitReached, SearchState,
    SequentialSpecification, boundary_events,
};

/// The limit on successor states that the completion of one operation may generate.
pub const MAX_STEPS: u32 = 10_000;

/// The result of a read.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Value {
    /// No value.
    Absent,
    /// The value set by the write with this number.
    Text(u32),
    /// The value of a counter.
    Number(u32),
    /// A value that no operation in the history produces.
    Foreign,
}

/// The effect of an operation.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Returns this value.
    Read(Value),
    /// Sets the value identified by this number.
    Write(u32),
    /// Deletes the value.
    Remove,
    /// Adds one and returns this number, or `None` if the outcome is unknown.
    Increment(Option<u32>),
}

/// An operation with its interval.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Operation {
    /// The time of the invocation.
    pub invoked: Time,
    /// The time of the completion, or `Time::NEVER` if the outcome is unknown. Such an operation
    /// may take effect at any time after its invocation, or never.
    pub returned: Time,
    /// The effect.
    pub action: Action,
}

/// Resolves the writes of unknown outcome. Returns the remaining operations with their indexes in
/// `all`.
///
/// Such a write is dropped if it was never read: values are distinct, so any linearization remains
/// valid without it. If it was read, it took effect before that read completed, which becomes its
/// completion time.
pub fn prepare(all: &[Operation]) -> Vec<(usize, Operation)> {
    let mut read: BTreeMap<u32, Time> = BTreeMap::new();
    for operation in all {
        if let Action::Read(Value::Text(write)) = operation.action {
            let earliest = read.entry(write).or_insert(operation.returned);
            *earliest = operation.returned.min(*earliest);
        }
    }
    let known = all.iter().enumerate().filter_map(|(index, operation)| {
        let Action::Write(write) = operation.action else {
            return Some((index, *operation));
        };
        let returned = match (operation.returned, read.get(&write)) {
            (Time::NEVER, None) => return None,
            (Time::NEVER, Some(read)) => *read,
            (returned, _) => returned,
        };
        let operation = Operation {
            returned,
            ..*operation
        };
        Some((index, operation))
    });
    known.collect()
}

/// Returns the history as it was known at `end`, [prepared](prepare), with indexes in `all`.
/// Operations that were still open have an unknown outcome.
pub fn prefix_until(all: &[Operation], end: Time) -> Vec<(usize, Operation)> {
    let begun = all.iter().enumerate().filter(|(_, one)| one.invoked <= end);
    let known = begun.filter_map(|(index, one)| {
        let under_way = one.returned > end;
        let reads = matches!(one.action, Action::Read(_));
        let returned = if under_way { Time::NEVER } else { one.returned };
        (!under_way || !reads).then_some((index, Operation { returned, ..*one }))
    });
    let (indices, known): (Vec<usize>, Vec<Operation>) = known.unzip();
    prepare(&known)
        .into_iter()
        .map(|(index, one)| (indices[index], one))
        .collect()
}

/// Returns the index of the first operation whose completion makes a non-linearizable history so.
/// Later operations cannot restore linearizability, which allows a binary search.
///
/// # Panics
/// If no operation completes. Such a history is linearizable.
pub fn first_violation(all: &[Operation]) -> usize {
    let mut ends: Vec<usize> = (0..all.len())
        .filter(|index| all[*index].returned < Time::NEVER)
        .collect();
    ends.sort_by_key(|index| (all[*index].returned, *index));
    let fine = |index: &usize| {
        let known = prefix_until(all, all[*index].returned);
        let history: Vec<Operation> = known.into_iter().map(|(_, one)| one).collect();
        is_linearizable(&history) != Ok(false)
    };
    ends[ends.partition_point(fine).min(ends.len() - 1)]
}

/// Returns true if a [prepared](prepare) history of an initially absent key is linearizable.
///
/// # Errors
/// If more than [`MAX_OPEN`](crate::MAX_OPEN) operations are open at once, or one takes more than
/// [`MAX_STEPS`] to linearize.
pub fn is_linearizable(history: &[Operation]) -> Result<bool, SearchLimitReached> {
    is_linearizable_within(history, MAX_STEPS)
}

/// Like [`is_linearizable`], with a given step limit.
fn is_linearizable_within(
    history: &[Operation],
    max_steps: u32,
) -> Result<bool, SearchLimitReached> {
    let spans = history.iter().map(|one| (one.invoked, one.returned));
    let violation = LinearizationSearch::new(RegisterSpec::new(history), max_steps)
        .run(&boundary_events(spans))?;
    Ok(violation.is_none())
}

/// The register's value, with equivalent values merged.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum RegisterValue {
    /// Any value that has no remaining reads.
    Unread,
    Nothing,
    Text(u32),
    Number(u32),
}

impl RegisterValue {
    fn of(value: Value) -> Option<RegisterValue> {
        match value {
            Value::Absent => Some(RegisterValue::Nothing),
            Value::Text(write) => Some(RegisterValue::Text(write)),
            Value::Number(number) => Some(RegisterValue::Number(number)),
            Value::Foreign => None,
        }
    }
}

struct RegisterSpec<'a> {
    history: &'a [Operation],
    /// For each value, the number of reads that have not been invoked yet.
    future_reads: BTreeMap<RegisterValue, u32>,
    /// The number of uncompleted reads of an absent key. A removal matters while there are any.
    absent_reads: u32,
    /// True for a counter, whose every value matters to the next increment.
    counter: bool,
}

impl<'a> RegisterSpec<'a> {
    fn new(history: &'a [Operation]) -> RegisterSpec<'a> {
        let mut future_reads = BTreeMap::new();
        let mut absent_reads = 0;
        for operation in history {
            if let Action::Read(value) = operation.action
                && let Some(holds) = RegisterValue::of(value)
            {
                *future_reads.entry(holds).or_insert(0) += 1;
                absent_reads += u32::from(holds == RegisterValue::Nothing);
            }
        }
        let counter = |operation: &Operation| matches!(operation.action, Action::Increment(_));
        RegisterSpec {
            history,
            future_reads,
            absent_reads,
            counter: history.iter().any(counter),
        }
    }

    /// Returns true if no further read of the value will be invoked.
    fn is_unread(&self, holds: RegisterValue) -> bool {
        !self.counter && self.future_reads.get(&holds).is_none_or(|left| *left == 0)
    }

    /// Returns true if an identical open operation completes earlier. That one can be linearized
    /// first without loss of generality.
    fn has_earlier_equivalent(&self, open: &InFlightOperations, done: u128, index: usize) -> bool {
        let one = &self.history[index];
        open.pending(done).any(|(_, other)| {
            let earlier = &self.history[other];
            earlier.action == one.action && (earlier.returned, other) < (one.returned, index)
        })
    }

    /// Returns true if the write is open and has not taken effect.
    fn is_pending(&self, open: &InFlightOperations, done: u128, write: u32) -> bool {
        open.pending(done)
            .any(|(_, index)| self.history[index].action == Action::Write(write))
    }
}

impl SequentialSpecification for RegisterSpec<'_> {
    type Contents = RegisterValue;
    type Spent = ();

    fn initial(&self) -> RegisterValue {
        RegisterValue::Nothing
    }

    fn on_invoke(&mut self, index: usize) -> bool {
        if let Action::Read(value) = self.history[index].action
            && let Some(left) =
                RegisterValue::of(value).and_then(|holds| self.future_reads.get_mut(&holds))
        {
            *left -= 1;
        }
        true
    }

    fn on_complete(&mut self, index: usize) {
        if self.history[index].action == Action::Read(Value::Absent) {
            self.absent_reads -= 1;
        }
    }

    /// Applies the reads of the current value. If it has no further reads, also applies the writes
    /// that have none.
    fn settle(&self, open: &InFlightOperations, mut state: SearchState<Self>) -> SearchState<Self> {
        for (bit, index) in open.pending(state.done) {
            if let Action::Read(value) = self.history[index].action
                && RegisterValue::of(value) == Some(state.holds)
            {
                state.done |= bit;
            }
        }

        if !self.is_unread(state.holds) {
            return state;
        }
        state.holds = RegisterValue::Unread;
        let before = state.done;
        for (bit, index) in open.pending(before) {
            let Operation {
                action, returned, ..
            } = self.history[index];
            let applies_now = match action {
                Action::Write(write) => self.is_unread(RegisterValue::Text(write)),
                // All reads of this value are open, so they can directly follow its write.
                Action::Read(Value::Text(write)) => {
                    self.is_unread(RegisterValue::Text(write))
                        && self.is_pending(open, before, write)
                }
                // A removal has no reads left once all reads of an absent key have completed.
                Action::Remove => self.absent_reads == 0 && returned < Time::NEVER,
                Action::Read(_) | Action::Increment(_) => false,
            };
            if applies_now {
                state.done |= bit;
            }
        }
        state
    }

    fn apply(
        &mut self,
        open: &InFlightOperations,
        state: SearchState<Self>,
        index: usize,
    ) -> Option<RegisterValue> {
        let Operation {
            action, returned, ..
        } = self.history[index];

        // Overwriting a value that has reads to come would make those reads impossible.
        // A counter is exempt, because `settle` does not mark its values as `Unread`.
        let replaceable =
            self.counter || matches!(state.holds, RegisterValue::Unread | RegisterValue::Nothing);
        match action {
            // `settle` applies the reads.
            Action::Read(_) => None,
            Action::Write(write) => replaceable.then_some(RegisterValue::Text(write)),
            Action::Remove => {
                let is_useless = returned == Time::NEVER && self.absent_reads == 0;
                // Of identical open operations, it is enough to try the one that completes first.
                let is_first = !self.has_earlier_equivalent(open, state.done, index);
                (replaceable && is_first && !is_useless).then_some(RegisterValue::Nothing)
            }
            Action::Increment(observed) => {
                let number = match state.holds {
                    RegisterValue::Nothing => 1,
                    RegisterValue::Number(number) => number.wrapping_add(1),
                    RegisterValue::Text(_) | RegisterValue::Unread => return None,
                };
                let fits = match observed {
                    Some(observed) => observed == number,
                    None => !self.has_earlier_equivalent(open, state.done, index),
                };
                fits.then_some(RegisterValue::Number(number))
            }
        }
    }
}
