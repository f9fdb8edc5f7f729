//! Just-in-time linearization with memoization (Wing and Gong, "Testing and Verifying Concurrent
//! Objects", 1993; Lowe, "Testing for Linearizability", 2017).
//!
//! The search walks the history in time order and keeps the set of states that the object can be
//! in. When an operation completes, it must have taken effect in each state, possibly after other
//! open operations. States in which it cannot are dropped, and if none is left the history is not
//! linearizable. With no operation open, a state is only a value, so memory does not grow with the
//! length of the history.
//!
//! A [`SequentialSpecification`] defines the operations, and the states that may be merged.

use std::collections::{BTreeSet, VecDeque};

use rebound_engine::Time;

/// The limit on concurrent operations on one object.
pub const MAX_OPEN: usize = 128;

/// The limit that a search reached.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum SearchLimitReached {
    /// This many operations were open at once, which exceeds [`MAX_OPEN`].
    TooManyOpen(usize),
    /// Linearizing one operation took too many steps or too much memory, with this many open.
    TooLong(usize),
}

/// A state of the search: the object's value, a bit for each open operation that has taken effect,
/// and the operations of unknown outcome that have been used up.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LinearizationState<V, S> {
    pub(crate) holds: V,
    pub(crate) done: u128,
    pub(crate) spent: S,
}

/// The [`LinearizationState`] of a specification.
pub(crate) type SearchState<O> = LinearizationState<
    <O as SequentialSpecification>::Contents,
    <O as SequentialSpecification>::Spent,
>;

type SearchStateSet<O> = BTreeSet<SearchState<O>>;

/// The sequential specification of an object, with its reductions of the state space.
pub(crate) trait SequentialSpecification {
    /// The object's value.
    type Contents: Copy + Ord;
    /// The usage of operations of unknown outcome, for specifications that give them no bits.
    type Spent: Copy + Ord + Default;

    /// Returns the initial value.
    fn initial(&self) -> Self::Contents;

    /// Registers an invocation. Returns true if the operation needs a bit.
    fn on_invoke(&mut self, index: usize) -> bool;

    /// Registers a completion.
    fn on_complete(&mut self, index: usize);

    /// Applies every open operation that can take effect immediately without loss of generality.
    fn settle(&self, open: &InFlightOperations, state: SearchState<Self>) -> SearchState<Self>;

    /// Returns the value after an open operation takes effect, or `None` if it cannot.
    fn apply(
        &mut self,
        open: &InFlightOperations,
        state: SearchState<Self>,
        index: usize,
    ) -> Option<Self::Contents>;

    /// Appends the states that operations without bits can reach from `state`.
    fn apply_indeterminate(
        &mut self,
        _open: &InFlightOperations,
        _state: SearchState<Self>,
        _to: &mut Vec<SearchState<Self>>,
    ) {
    }

    /// Returns true if one of `others` can reach everything that `state` can.
    fn is_dominated(&self, _state: SearchState<Self>, _others: &SearchStateSet<Self>) -> bool {
        false
    }

    /// Frees memory that `states` do not need. It may renumber their values.
    fn compact(&mut self, _states: &mut [SearchState<Self>]) {}

    /// Returns true if the memory limit has been reached.
    fn is_full(&self) -> bool {
        false
    }
}

/// The open operations, indexed by bit.
#[derive(Debug, Default)]
pub(crate) struct InFlightOperations(Vec<Option<usize>>);

impl InFlightOperations {
    fn count(&self) -> usize {
        self.0.iter().flatten().count()
    }

    /// Returns the bit and index of each operation that is not in `done`.
    pub(crate) fn pending(&self, done: u128) -> impl Iterator<Item = (u128, usize)> {
        let open = self.0.iter().enumerate();
        open.filter_map(move |(bit, index)| Some((1 << bit, (*index)?)))
            .filter(move |(bit, _)| done & bit == 0)
    }

    fn add(&mut self, index: usize) -> Result<(), SearchLimitReached> {
        let slot = match self.0.iter().position(Option::is_none) {
            Some(slot) => slot,
            None if self.0.len() < MAX_OPEN => {
                self.0.push(None);
                self.0.len() - 1
            }
            None => return Err(SearchLimitReached::TooManyOpen(self.count() + 1)),
        };
        self.0[slot] = Some(index);
        Ok(())
    }
}

/// An invocation or a completion. At equal times invocations sort first, so that the operations
/// count as overlapping.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct InvokeOrReturnEvent {
    pub(crate) at: Time,
    pub(crate) is_return: bool,
    pub(crate) index: usize,
}

/// Returns the invocations and completions of the given intervals, in time order.
pub(crate) fn boundary_events(
    spans: impl Iterator<Item = (Time, Time)>,
) -> Vec<InvokeOrReturnEvent> {
    let mut boundaries: Vec<InvokeOrReturnEvent> = Vec::with_capacity(spans.size_hint().0 * 2);
    for (index, (invoked, returned)) in spans.enumerate() {
        let boundary = |at, ends| InvokeOrReturnEvent {
            at,
            is_return: ends,
            index,
        };
        boundaries.push(boundary(invoked, false));
        if returned < Time::NEVER {
            boundaries.push(boundary(returned, true));
        }
    }
    boundaries.sort_unstable();
    boundaries
}

/// The state of a running search.
pub(crate) struct LinearizationSearch<O: SequentialSpecification> {
    pub(crate) object: O,
    open: InFlightOperations,
    /// Sorted and deduplicated during the search. There is usually only one.
    states: Vec<SearchState<O>>,
    /// The limit on successor states that one completion may generate.
    max_steps: u32,
}

impl<O: SequentialSpecification> LinearizationSearch<O> {
    pub(crate) fn new(object: O, max_steps: u32) -> LinearizationSearch<O> {
        let open = InFlightOperations::default();
        let initial = LinearizationState {
            holds: object.initial(),
            done: 0,
            spent: O::Spent::default(),
        };
        let first = object.settle(&open, initial);
        LinearizationSearch {
            object,
            open,
            states: vec![first],
            max_steps,
        }
    }

    /// Runs the search. Returns the first operation that cannot be linearized, if any.
    ///
    /// # Errors
    /// If the search reaches a limit.
    pub(crate) fn run(
        &mut self,
        boundaries: &[InvokeOrReturnEvent],
    ) -> Result<Option<usize>, SearchLimitReached> {
        for boundary in boundaries {
            if !boundary.is_return {
                self.begin(boundary.index)?;
            } else if !self.end(boundary.index)? {
                return Ok(Some(boundary.index));
            }
        }
        Ok(None)
    }

    fn begin(&mut self, index: usize) -> Result<(), SearchLimitReached> {
        if self.object.on_invoke(index) {
            self.open.add(index)?;
        }
        self.settle_all();
        Ok(())
    }

    /// Handles a completion. Returns false if the operation cannot have taken effect; the states
    /// are then all those reachable without it.
    fn end(&mut self, index: usize) -> Result<bool, SearchLimitReached> {
        let Some(slot) = self.open.0.iter().position(|open| *open == Some(index)) else {
            return Ok(true);
        };
        let bit = 1 << slot;
        if matches!(self.states[..], [only] if only.done & bit != 0) {
            self.object.on_complete(index);
        } else {
            let (kept, seen) = self.linearize(bit)?;
            if kept.is_empty() {
                self.states.extend(seen);
                return Ok(false);
            }
            self.object.on_complete(index);
            let needed = kept
                .iter()
                .filter(|state| !self.object.is_dominated(**state, &kept));
            self.states.clear();
            self.states.extend(needed);
        }
        self.open.0[slot] = None;
        for state in &mut self.states {
            state.done &= !bit;
        }
        self.object.compact(&mut self.states);
        self.settle_all();
        Ok(true)
    }

    /// Explores breadth-first. Returns the states in which the operation with this bit has taken
    /// effect, and the states visited in which it has not.
    fn linearize(
        &mut self,
        bit: u128,
    ) -> Result<(SearchStateSet<O>, SearchStateSet<O>), SearchLimitReached> {
        let (done, pending): (Vec<SearchState<O>>, Vec<SearchState<O>>) =
            self.states.iter().partition(|state| state.done & bit != 0);
        let mut linearized: BTreeSet<_> = done.into_iter().collect();
        let mut frontier = VecDeque::from(pending);
        let mut seen = BTreeSet::new();
        let mut steps = 0;
        let mut successors = Vec::new();

        while let Some(state) = frontier.pop_front() {
            // Any open operation may take effect next, including those of unknown outcome.
            self.object
                .apply_indeterminate(&self.open, state, &mut successors);
            for (other_bit, next) in self.open.pending(state.done) {
                if let Some(holds) = self.object.apply(&self.open, state, next) {
                    successors.push(LinearizationState {
                        holds,
                        done: state.done | other_bit,
                        ..state
                    });
                }
            }

            for successor in successors.drain(..) {
                steps += 1;
                if steps > self.max_steps || self.object.is_full() {
                    return Err(SearchLimitReached::TooLong(self.open.count()));
                }
                let successor = self.object.settle(&self.open, successor);
                if successor.done & bit != 0 {
                    linearized.insert(successor);
                } else if !self.object.is_dominated(successor, &seen) && seen.insert(successor) {
                    frontier.push_back(successor);
                }
            }
        }
        Ok((linearized, seen))
    }

    fn settle_all(&mut self) {
        for state in &mut self.states {
            *state = self.object.settle(&self.open, *state);
        }
        self.states.sort_unstable();
        self.states.dedup();
    }

    /// Returns the values that the object can currently have.
    pub(crate) fn holds(&self) -> BTreeSet<O::Contents> {
        self.states.iter().map(|state| state.holds).collect()
    }
}
