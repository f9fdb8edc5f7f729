//! Whether a history is linearizable, and if not, up to where it is.

use clojure_reader::edn::Edn;

use crate::history::{History, Told};
use crate::object::ObjectKind;
use crate::parts::{Part, parts};
use crate::plain;
use crate::record::shortened;
use crate::search::{MOST_OPEN, Search, Undecided, moments};
use crate::store::{Call, Effect, Store};
use crate::values::{ValueId, Values};

/// Steps that are taken to place one operation, where values repeat.
const MOST_STEPS: u32 = 1_000_000;

/// The same where it is known already which one has no place, and only the states before it are
/// asked for.
const MOST_STEPS_TO_TELL: u32 = 10_000;

/// The most states that an explanation names.
const MOST_TOLD: usize = 8;

/// What is found of a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Judgement {
    /// There is an order that explains everything.
    Linearizable,
    /// There is none. For each object without an order: the first operation that has no place in it.
    /// They are sorted by when they ended.
    NotLinearizable(Vec<Misfit>),
    /// It was given up. Says why.
    Undecided(String),
}

/// An operation that has no place in any order of what came before it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Misfit {
    /// The keys of the object; none where there is only one object.
    pub keys: Vec<String>,
    /// The operation.
    pub operation: Told,
    /// How many operations on the object had ended before it did. They have an order.
    pub before: usize,
    /// What the object could hold then, the first few.
    pub possible: Vec<String>,
    /// How many more states there were.
    pub more: usize,
    /// A value that it was told and that no operation had written.
    pub unwritten: Option<String>,
}

/// An operation without a place, by number, and what each key could hold then.
pub(crate) struct Found {
    pub(crate) last: usize,
    pub(crate) possible: Vec<Vec<Edn<'static>>>,
}

impl History {
    /// Whether there is an order of all operations that explains what each was told.
    pub fn judge(&self) -> Judgement {
        let mut values = self.values.clone();
        let mut misfits = Vec::new();
        let mut undecided = None;
        for part in parts(self.keys.len(), &self.calls) {
            let calls: Vec<Call> = part.calls.iter().map(|at| self.local(&part, *at)).collect();
            let decided = match plain::operations(&calls, self.initial, &values) {
                Some(operations) => plain::decide(&operations, &values),
                None => self.search(&calls, part.keys.len(), &mut values),
            };
            match decided {
                Ok(None) => {}
                Ok(Some(found)) => misfits.push(self.misfit(&part, &calls, found)),
                Err(why) => undecided = undecided.or(Some(self.given_up(&part, why))),
            }
        }
        misfits.sort_by_key(|misfit| misfit.operation.ends);
        match undecided {
            _ if !misfits.is_empty() => Judgement::NotLinearizable(misfits),
            Some(why) => Judgement::Undecided(why),
            None => Judgement::Linearizable,
        }
    }

    /// A call with its keys numbered as in its part.
    fn local(&self, part: &Part, at: usize) -> Call {
        let call = &self.calls[at];
        let place = |key: &u32| part.keys.binary_search(key).map_or(0, |at| at as u32);
        let action = call.action.iter();
        Call {
            action: action.map(|(key, effect)| (place(key), *effect)).collect(),
            ..*call
        }
    }

    /// The first of the calls that has no place, if there is one.
    ///
    /// # Errors
    /// If it is not decided.
    fn search(
        &self,
        calls: &[Call],
        keys: usize,
        values: &mut Values,
    ) -> Result<Option<Found>, Undecided> {
        let before = values.len();
        let mut go = |told: bool, most_steps| {
            let first = vec![self.initial; keys];
            let store = Store::new(calls, first, values, told);
            let spans = calls.iter().map(|call| (call.invoked, call.returned));
            let mut search = Search::new(store, most_steps);
            let decided = search.go(&moments(spans)).map(|last| {
                let held = search.holds().into_iter();
                let possible = held.map(|holds| search.object.held(holds));
                last.map(|last| Found {
                    last,
                    possible: possible.collect(),
                })
            });
            drop(search);
            values.truncate(before);
            decided
        };
        let Some(found) = go(false, MOST_STEPS)? else {
            return Ok(None);
        };
        // Once more, now to tell apart what could be held then.
        let told = go(true, MOST_STEPS_TO_TELL).ok().flatten();
        Ok(Some(told.unwrap_or(Found {
            possible: Vec::new(),
            ..found
        })))
    }

    fn misfit(&self, part: &Part, calls: &[Call], found: Found) -> Misfit {
        let last = &calls[found.last];
        let names = part.keys.iter().map(|key| &self.keys[*key as usize]);
        let names: Vec<String> = match &self.keys[..] {
            [Edn::Nil] => Vec::new(),
            _ => names.map(shortened).collect(),
        };
        let written = |told: ValueId| {
            let mut begun = calls.iter().filter(|call| call.invoked < last.returned);
            begun.any(|call| {
                call.action.iter().any(|(_, effect)| match effect {
                    Effect::Write(value) | Effect::Swap(_, value) => *value == told,
                    Effect::Append(_) | Effect::Increment(_) => true,
                    Effect::Read(_) => false,
                })
            })
        };
        let unwritten = last.action.iter().find_map(|(_, effect)| {
            let Effect::Read(told) = effect else {
                return None;
            };
            (*told != self.initial && !written(*told)).then_some(*told)
        });
        let mut possible: Vec<String> = found
            .possible
            .iter()
            .map(|held| self.state_in_words(held, &names))
            .collect();
        possible.sort_unstable();
        possible.dedup();
        let more = possible.len().saturating_sub(MOST_TOLD);
        possible.truncate(MOST_TOLD);
        Misfit {
            keys: names,
            operation: self.told[part.calls[found.last]].clone(),
            before: calls
                .iter()
                .filter(|call| call.returned < last.returned)
                .count(),
            possible,
            more,
            unwritten: unwritten.map(|value| shortened(self.values.get(value))),
        }
    }

    fn state_in_words(&self, held: &[Edn<'static>], names: &[String]) -> String {
        let value = |value: &Edn<'static>| match (self.object, value) {
            (ObjectKind::Mutex, Edn::Nil) => "free".to_owned(),
            (ObjectKind::Mutex, _) => "held".to_owned(),
            (_, Edn::Nil) => "nothing".to_owned(),
            (_, value) => shortened(value),
        };
        match held {
            [one] => value(one),
            several => {
                let named = names.iter().zip(several);
                let each: Vec<String> = named
                    .map(|(key, held)| format!("{key} {}", value(held)))
                    .collect();
                each.join(", ")
            }
        }
    }

    /// Why a part is not decided.
    fn given_up(&self, part: &Part, why: Undecided) -> String {
        let on = match (&self.keys[..], &part.keys[..]) {
            ([Edn::Nil], _) => String::new(),
            (_, [key]) => format!(" on key {}", shortened(&self.keys[*key as usize])),
            (_, keys) => format!(" on {} keys", keys.len()),
        };
        match why {
            Undecided::TooManyOpen(open) => {
                format!("{open} operations{on} were open at once, and the limit is {MOST_OPEN}")
            }
            Undecided::TooLong(open) => format!(
                "the search ran out of steps or memory while placing one \
                 operation{on}, with {open} open at once"
            ),
        }
    }
}
