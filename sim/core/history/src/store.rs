//! The sequential specification of a key-value store for linearizability checking: reads, writes,
//! compare-and-swap and appends, with values that may repeat.
//!
//! An operation of unknown outcome never completes, so such operations accumulate. Identical ones
//! are interchangeable, so a state only counts how many of each kind have taken effect. A state
//! that has used fewer of them dominates one that has used more, which is dropped.

use std::collections::{BTreeMap, BTreeSet};

use clojure_reader::edn::Edn;
use rebound_engine::Time;

use crate::call::{KeyEffect, KeyEffects, KeyedOperation, text};
use crate::contents::{StoreContentsId, StoreContentsInterner};
use crate::interner::ListInterner;
use crate::observations::PendingReadsByKey;
use crate::search::{InFlightOperations, LinearizationState, SearchState, SequentialSpecification};
use crate::values::{EdnValueInterner, ValueId};

/// The memory limit of a search, for values and states.
const MAX_BYTES: usize = 256 << 20;

/// The growth of the tables, beyond doubling, after which they are compacted.
const COMPACTION_SLACK_BYTES: usize = 4 << 10;

/// An interned list of how many operations of unknown outcome have taken effect, by kind.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct IndeterminateCountsId(u32);

/// The specification of a set of keys.
pub(crate) struct KeyValueStoreSpec<'a> {
    calls: &'a [KeyedOperation],
    values: &'a mut EdnValueInterner,
    holds: StoreContentsInterner,
    spent: ListInterner<(u32, u32)>,
    /// The memory of `holds` and `spent` after the last compaction.
    compacted_bytes: usize,
    /// Each kind of invoked operation of unknown outcome, with its count.
    indeterminate: Vec<(&'a KeyEffects, u32)>,
    /// If present, values that will not be observed are merged.
    observations: Option<PendingReadsByKey>,
}

impl<'a> KeyValueStoreSpec<'a> {
    /// Creates the specification with these initial values. Values that will not be observed are
    /// merged, unless `exact` is true.
    pub(crate) fn new(
        calls: &'a [KeyedOperation],
        first: Vec<ValueId>,
        values: &'a mut EdnValueInterner,
        exact: bool,
    ) -> KeyValueStoreSpec<'a> {
        let observations = (!exact).then(|| PendingReadsByKey::new(first.len(), calls, values));
        KeyValueStoreSpec {
            observations,
            calls,
            values,
            holds: StoreContentsInterner::new(first),
            spent: ListInterner::new(),
            compacted_bytes: 0,
            indeterminate: Vec::new(),
        }
    }

    /// Returns the values of `keys`.
    pub(crate) fn values_of(&self, id: StoreContentsId, keys: &[u32]) -> Vec<Edn<'static>> {
        let value = |key: &u32| self.values.get(self.holds.get(id, *key)).clone();
        keys.iter().map(value).collect()
    }

    /// Returns the values after an action, or `None` if it is impossible.
    fn contents_after(
        &mut self,
        holds: StoreContentsId,
        action: &KeyEffects,
    ) -> Option<StoreContentsId> {
        let mut changes = BTreeMap::new();
        for (key, effect) in action {
            let changed = changes.get(key).copied();
            let now = changed.unwrap_or_else(|| self.holds.get(holds, *key));
            let next = apply_effect(self.values, self.observations.as_ref(), *key, now, *effect)?;
            if next != now {
                changes.insert(*key, next);
            }
        }
        Some(self.holds.with_changes(holds, changes))
    }

    fn table_bytes(&self) -> usize {
        self.holds.memory_bytes() + self.spent.bytes()
    }

    /// Returns true if an identical open operation completes earlier. That one can be linearized
    /// first without loss of generality.
    fn has_earlier_equivalent(
        &self,
        open: &InFlightOperations,
        done: u128,
        action: &KeyEffects,
        returned: (Time, usize),
    ) -> bool {
        open.pending(done).any(|(_, other)| {
            let earlier = &self.calls[other];
            (earlier.returned_at, other) < returned && earlier.action == *action
        })
    }

    /// Returns true if `less` uses at most as many operations of each kind as `more`.
    fn is_less(&self, less: IndeterminateCountsId, more: IndeterminateCountsId) -> bool {
        let more = self.spent.get(more.0);
        let less = self.spent.get(less.0);
        less.iter().all(|(kind, count)| {
            let found = more.binary_search_by_key(kind, |(kind, _)| *kind);
            found.is_ok_and(|at| more[at].1 >= *count)
        })
    }
}

/// Returns a key's value after an effect, or `None` if the effect is impossible.
fn apply_effect(
    values: &mut EdnValueInterner,
    observations: Option<&PendingReadsByKey>,
    key: u32,
    current: ValueId,
    effect: KeyEffect,
) -> Option<ValueId> {
    // Values that no read will observe are merged into one, which keeps the states few.
    let set = |value| match observations {
        Some(observations) if !observations.will_observe(key, value, values) => ValueId::UNSEEN,
        Some(_) | None => value,
    };

    match effect {
        KeyEffect::Read(observed) => (observed == current).then_some(current),
        KeyEffect::Write(value) => Some(set(value)),
        KeyEffect::Swap(from, to) => (from == current).then(|| set(to)),
        // No observed string starts with the current value, so none starts with an extension of it.
        KeyEffect::Append(_) if current == ValueId::UNSEEN => Some(current),
        KeyEffect::Append(end) => {
            let whole = [text(values.get(current))?, text(values.get(end))?].concat();
            let seen = observations.is_none_or(|observations| observations.has_text(key, &whole));
            Some(if seen {
                values.id(Edn::string(whole))
            } else {
                ValueId::UNSEEN
            })
        }
        KeyEffect::Increment(observed) => {
            let number = incremented(values, current)?;
            observed
                .is_none_or(|observed| observed == number)
                .then_some(number)
        }
    }
}

/// Returns the value plus one. `nil` counts as zero.
fn incremented(values: &mut EdnValueInterner, now: ValueId) -> Option<ValueId> {
    let number = if let Edn::Int(number) = values.get(now) {
        *number
    } else if now == ValueId::NIL {
        0
    } else {
        return None;
    };
    Some(values.id(Edn::Int(number.checked_add(1)?)))
}

impl SequentialSpecification for KeyValueStoreSpec<'_> {
    type Contents = StoreContentsId;
    type Spent = IndeterminateCountsId;

    fn initial(&self) -> StoreContentsId {
        StoreContentsId::default()
    }

    fn on_invoke(&mut self, index: usize) -> bool {
        let call = &self.calls[index];
        if call.returned_at < Time::NEVER {
            return true;
        }
        let mut alike = self.indeterminate.iter_mut();
        match alike.find(|(kind, _)| **kind == call.action) {
            Some((_, count)) => *count += 1,
            None => self.indeterminate.push((&call.action, 1)),
        }
        false
    }

    fn on_complete(&mut self, index: usize) {
        if let Some(observations) = &mut self.observations {
            observations.on_complete(&self.calls[index], self.values);
        }
    }

    /// Applies the read-only operations that match the current values.
    fn settle(&self, open: &InFlightOperations, mut state: SearchState<Self>) -> SearchState<Self> {
        let holds = state.holds;
        let held = |key: &u32| self.holds.get(holds, *key);
        for (bit, index) in open.pending(state.done) {
            let sees = |(key, effect): &(u32, KeyEffect)| match effect {
                KeyEffect::Read(value) => held(key) == *value,
                KeyEffect::Swap(from, to) => from == to && held(key) == *from,
                KeyEffect::Write(_) | KeyEffect::Append(_) | KeyEffect::Increment(_) => false,
            };
            if self.calls[index].action.iter().all(sees) {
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
    ) -> Option<StoreContentsId> {
        let call = &self.calls[index];
        if call.action.iter().all(|(_, effect)| effect.is_read_only()) {
            // `settle` applies read-only operations as soon as they match.
            return None;
        }
        if self.has_earlier_equivalent(open, state.done, &call.action, (call.returned_at, index)) {
            return None;
        }
        self.contents_after(state.holds, &call.action)
    }

    fn apply_indeterminate(
        &mut self,
        open: &InFlightOperations,
        state: SearchState<Self>,
        to: &mut Vec<SearchState<Self>>,
    ) {
        for kind in 0..self.indeterminate.len() {
            let (action, invoked_count) = self.indeterminate[kind];
            // Use up one more operation of this kind, unless all that were invoked are spent.
            let mut spent = self.spent.get(state.spent.0).to_vec();
            let place = spent.binary_search_by_key(&(kind as u32), |(kind, _)| *kind);
            match place {
                Ok(at) if spent[at].1 == invoked_count => continue,
                Ok(at) => spent[at].1 += 1,
                Err(at) => spent.insert(at, (kind as u32, 1)),
            }

            // An identical operation that will complete must take effect anyway, so it goes first.
            if self.has_earlier_equivalent(open, state.done, action, (Time::NEVER, usize::MAX)) {
                continue;
            }

            // Do not use up an operation that changes nothing.
            let after = self.contents_after(state.holds, action);
            let Some(holds) = after.filter(|after| *after != state.holds) else {
                continue;
            };
            to.push(LinearizationState {
                holds,
                spent: IndeterminateCountsId(self.spent.id(&spent)),
                ..state
            });
        }
    }

    fn is_dominated(&self, state: SearchState<Self>, others: &BTreeSet<SearchState<Self>>) -> bool {
        let with = |spent| LinearizationState { spent, ..state };
        let mut alike =
            others.range(with(IndeterminateCountsId(0))..=with(IndeterminateCountsId(u32::MAX)));
        alike.any(|other| other.spent != state.spent && self.is_less(other.spent, state.spent))
    }

    fn compact(&mut self, states: &mut [SearchState<Self>]) {
        // Waiting for the tables to double keeps the total cost linear.
        if self.table_bytes() < 2 * self.compacted_bytes + COMPACTION_SLACK_BYTES {
            return;
        }
        let spent = std::mem::replace(&mut self.spent, ListInterner::new());
        for state in &mut *states {
            state.spent = IndeterminateCountsId(self.spent.id(spent.get(state.spent.0)));
        }
        let mut live: Vec<_> = states.iter_mut().map(|state| &mut state.holds).collect();
        self.holds.retain(&mut live);
        self.compacted_bytes = self.table_bytes();
    }

    fn is_full(&self) -> bool {
        self.values.bytes() + self.table_bytes() > MAX_BYTES
    }
}
