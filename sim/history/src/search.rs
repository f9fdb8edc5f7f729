//! The search for an order: just-in-time linearization with memory of what was seen (Wing and
//! Gong, "Testing and Verifying Concurrent Objects", 1993; Lowe, "Testing for Linearizability",
//! 2017).
//!
//! The history is gone through in the order of time, with the set of all states that the object can
//! be in. An operation that ends must have taken effect in each of them, possibly after others in
//! progress; states in which it cannot have are dropped. If none is left, there is no order. Where
//! no operation is in progress, a state is a value and nothing more, so what the search needs does
//! not grow with the history.
//!
//! What operations do, and which states need not be told apart, is for the [`Object`] to say.

use std::collections::{BTreeSet, VecDeque};

use rebound_engine::Time;

/// How many operations on an object may be in progress at the same time.
pub const MOST_OPEN: usize = 128;

/// Why a search was given up.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Undecided {
    /// More operations were in progress than it can hold: this many.
    TooManyOpen(usize),
    /// It took too many steps or too much memory to place one operation, with this many in progress.
    TooLong(usize),
}

/// A state that an object can be in: its value, which of the operations in progress have taken
/// effect, one bit each, and what operations without an end have done.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Configuration<V, S> {
    pub(crate) holds: V,
    pub(crate) done: u128,
    pub(crate) spent: S,
}

/// A configuration of an object.
pub(crate) type State<O> = Configuration<<O as Object>::Holds, <O as Object>::Spent>;

type States<O> = BTreeSet<State<O>>;

/// An object on which operations are carried out.
pub(crate) trait Object {
    /// What it can hold.
    type Holds: Copy + Ord;
    /// What operations without an end have done to it, if they have no bits.
    type Spent: Copy + Ord + Default;

    /// What it holds at first.
    fn first(&self) -> Self::Holds;

    /// An operation begins. Says whether it is one with a bit.
    fn begins(&mut self, index: usize) -> bool;

    /// An operation has ended.
    fn ended(&mut self, index: usize);

    /// A state with everything that may as well take effect at once.
    fn settled(&self, open: &Open, state: State<Self>) -> State<Self>;

    /// What it holds after an operation in progress has taken effect, if that can be.
    fn effect(&mut self, open: &Open, state: State<Self>, index: usize) -> Option<Self::Holds>;

    /// Adds the states to which operations without bits can bring it.
    fn lingering(&mut self, _open: &Open, _state: State<Self>, _to: &mut Vec<State<Self>>) {}

    /// Whether everything that can come of a state can come of another one of these, too.
    fn is_covered(&self, _state: State<Self>, _others: &States<Self>) -> bool {
        false
    }

    /// Whether it takes too much memory to go on.
    fn is_full(&self) -> bool {
        false
    }
}

/// Operations in progress, by bit.
#[derive(Debug, Default)]
pub(crate) struct Open(Vec<Option<usize>>);

impl Open {
    fn count(&self) -> usize {
        self.0.iter().flatten().count()
    }

    /// Those that have not taken effect in a state, with their bits.
    pub(crate) fn pending(&self, done: u128) -> impl Iterator<Item = (u128, usize)> {
        let open = self.0.iter().enumerate();
        open.filter_map(move |(bit, index)| Some((1 << bit, (*index)?)))
            .filter(move |(bit, _)| done & bit == 0)
    }

    fn add(&mut self, index: usize) -> Result<(), Undecided> {
        let slot = match self.0.iter().position(Option::is_none) {
            Some(slot) => slot,
            None if self.0.len() < MOST_OPEN => {
                self.0.push(None);
                self.0.len() - 1
            }
            None => return Err(Undecided::TooManyOpen(self.count() + 1)),
        };
        self.0[slot] = Some(index);
        Ok(())
    }
}

/// When something begins or ends: the time, whether it ends, and which operation it is. At one
/// time, what begins comes before what ends: then they may overlap.
pub(crate) type Moment = (Time, bool, usize);

/// The beginnings and the ends of operations, in order of time.
pub(crate) fn moments(spans: impl Iterator<Item = (Time, Time)>) -> Vec<Moment> {
    let mut moments: Vec<Moment> = Vec::with_capacity(spans.size_hint().0 * 2);
    for (index, (invoked, returned)) in spans.enumerate() {
        moments.push((invoked, false, index));
        if returned < Time::NEVER {
            moments.push((returned, true, index));
        }
    }
    moments.sort_unstable();
    moments
}

/// A search in progress.
pub(crate) struct Search<O: Object> {
    pub(crate) object: O,
    open: Open,
    /// In order and each once, while the search goes on. Mostly there is one.
    states: Vec<State<O>>,
    /// Steps that are taken to end one operation: others that take effect before it in some state.
    most_steps: u32,
}

impl<O: Object> Search<O> {
    pub(crate) fn new(object: O, most_steps: u32) -> Search<O> {
        let open = Open::default();
        let first = object.settled(
            &open,
            Configuration {
                holds: object.first(),
                done: 0,
                spent: O::Spent::default(),
            },
        );
        Search {
            object,
            open,
            states: vec![first],
            most_steps,
        }
    }

    /// Goes through a history, up to the first operation that cannot have taken effect by its end,
    /// if there is one.
    ///
    /// # Errors
    /// If it is not decided.
    pub(crate) fn go(&mut self, moments: &[Moment]) -> Result<Option<usize>, Undecided> {
        for (_, ends, index) in moments {
            match ends {
                true if !self.end(*index)? => return Ok(Some(*index)),
                true => {}
                false => self.begin(*index)?,
            }
        }
        Ok(None)
    }

    fn begin(&mut self, index: usize) -> Result<(), Undecided> {
        if self.object.begins(index) {
            self.open.add(index)?;
        }
        self.settle_all();
        Ok(())
    }

    /// An operation ends. Says whether it can have taken effect; if not, the states are those without
    /// it.
    fn end(&mut self, index: usize) -> Result<bool, Undecided> {
        let Some(slot) = self.open.0.iter().position(|open| *open == Some(index)) else {
            return Ok(true);
        };
        let bit = 1 << slot;
        if matches!(self.states[..], [only] if only.done & bit != 0) {
            self.object.ended(index);
        } else {
            let (kept, seen) = self.ended(bit)?;
            if kept.is_empty() {
                self.states.extend(seen);
                return Ok(false);
            }
            self.object.ended(index);
            let needed = kept
                .iter()
                .filter(|state| !self.object.is_covered(**state, &kept));
            self.states.clear();
            self.states.extend(needed);
        }
        self.open.0[slot] = None;
        for state in &mut self.states {
            state.done &= !bit;
        }
        self.settle_all();
        Ok(true)
    }

    /// The states in which the operation with this bit has taken effect, and those in which others
    /// have, but not yet this one.
    fn ended(&mut self, bit: u128) -> Result<(States<O>, States<O>), Undecided> {
        let (done, ahead): (Vec<State<O>>, Vec<State<O>>) =
            self.states.iter().partition(|state| state.done & bit != 0);
        let mut kept = BTreeSet::from_iter(done);
        let mut ahead = VecDeque::from(ahead);
        let mut seen = BTreeSet::new();
        let mut steps = 0;
        let mut after = Vec::new();
        while let Some(state) = ahead.pop_front() {
            self.object.lingering(&self.open, state, &mut after);
            for (other, next) in self.open.pending(state.done) {
                if let Some(holds) = self.object.effect(&self.open, state, next) {
                    after.push(Configuration {
                        holds,
                        done: state.done | other,
                        ..state
                    });
                }
            }
            for after in after.drain(..) {
                steps += 1;
                if steps > self.most_steps || self.object.is_full() {
                    return Err(Undecided::TooLong(self.open.count()));
                }
                let after = self.object.settled(&self.open, after);
                if after.done & bit != 0 {
                    kept.insert(after);
                } else if !self.object.is_covered(after, &seen) && seen.insert(after) {
                    ahead.push_back(after);
                }
            }
        }
        Ok((kept, seen))
    }

    fn settle_all(&mut self) {
        for state in &mut self.states {
            *state = self.object.settled(&self.open, *state);
        }
        self.states.sort_unstable();
        self.states.dedup();
    }

    /// What the object can hold now.
    pub(crate) fn holds(&self) -> BTreeSet<O::Holds> {
        self.states.iter().map(|state| state.holds).collect()
    }
}
