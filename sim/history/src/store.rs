//! Keys with values that operations read, write, swap and append to. Values may repeat.
//!
//! An operation without a known outcome has no end, and histories pile such operations up. Those that
//! do the same are interchangeable, so a state counts how many of each kind have taken effect. A
//! state with which fewer of them were spent can do all that one with more can, which is then left
//! out.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use clojure_reader::edn::Edn;
use rebound_engine::Time;

use crate::search::{Configuration, Object, Open, State};
use crate::values::{ValueId, Values};
use crate::wanted::Wanted;

/// What an operation does to a key.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Effect {
    /// Returns this value.
    Read(ValueId),
    /// Sets this value.
    Write(ValueId),
    /// Finds the first value and sets the second.
    Swap(ValueId, ValueId),
    /// Adds to the end of a text.
    Append(ValueId),
    /// Adds one, and returns this number, if that is known.
    Increment(Option<ValueId>),
}

impl Effect {
    /// Whether it leaves everything as it is.
    pub(crate) fn only_looks(self) -> bool {
        match self {
            Effect::Read(_) => true,
            Effect::Swap(from, to) => from == to,
            Effect::Write(_) | Effect::Append(_) | Effect::Increment(_) => false,
        }
    }
}

/// What an operation does, effect after effect at one instant, each to the key of this number.
pub(crate) type Action = Vec<(u32, Effect)>;

/// An operation from its beginning to its end.
#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub(crate) invoked: Time,
    /// Never, if its outcome is unknown.
    pub(crate) returned: Time,
    pub(crate) action: Action,
}

/// Bytes of values and states that a search may keep.
const MOST_BYTES: usize = 256 << 20;

/// What the keys hold, by number.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct HoldsId(u32);

/// How many operations without an end have taken effect, of each kind that has, by number.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SpentId(u32);

/// Things by number.
#[derive(Debug)]
struct Numbered<T> {
    list: Vec<Vec<T>>,
    ids: BTreeMap<Vec<T>, u32>,
}

impl<T: Ord + Clone> Numbered<T> {
    fn of(first: Vec<T>) -> Numbered<T> {
        Numbered {
            list: vec![first.clone()],
            ids: BTreeMap::from([(first, 0)]),
        }
    }

    fn id(&mut self, thing: Vec<T>) -> u32 {
        if let Some(id) = self.ids.get(&thing) {
            return *id;
        }
        let id = self.list.len() as u32;
        self.list.push(thing.clone());
        self.ids.insert(thing, id);
        id
    }

    fn bytes(&self) -> usize {
        let each = self.list.first().map_or(0, Vec::len).max(1) * size_of::<T>();
        self.list.len() * 2 * (each + size_of::<Vec<T>>())
    }
}

/// The keys, as a search sees them.
pub(crate) struct Store<'a> {
    calls: &'a [Call],
    values: &'a mut Values,
    holds: Numbered<ValueId>,
    spent: Numbered<(u32, u32)>,
    /// Kinds of operations without an end that have begun, and how many there are of each.
    lingering: Vec<(&'a Action, u32)>,
    /// What is still to be seen; without it, values that nobody sees are told apart.
    wanted: Option<Wanted>,
}

impl<'a> Store<'a> {
    /// Keys with these values at first. Values that nobody is still to see are taken for one, unless
    /// they are to be told.
    pub(crate) fn new(
        calls: &'a [Call],
        first: Vec<ValueId>,
        values: &'a mut Values,
        told: bool,
    ) -> Store<'a> {
        let wanted = (!told).then(|| Wanted::new(first.len(), calls, values));
        Store {
            wanted,
            calls,
            values,
            holds: Numbered::of(first),
            spent: Numbered::of(Vec::new()),
            lingering: Vec::new(),
        }
    }

    /// The value of each key.
    pub(crate) fn held(&self, id: HoldsId) -> Vec<Edn<'static>> {
        let values = self.holds.list[id.0 as usize].iter();
        values
            .map(|value| self.values.get(*value).clone())
            .collect()
    }

    /// What is held after an action, if it can be carried out.
    fn after(&mut self, holds: HoldsId, action: &Action) -> Option<HoldsId> {
        let mut held = Cow::Borrowed(&self.holds.list[holds.0 as usize]);
        for (key, effect) in action {
            let now = held[*key as usize];
            let next = changed(self.values, self.wanted.as_ref(), *key, now, *effect)?;
            if next != now {
                held.to_mut()[*key as usize] = next;
            }
        }
        Some(match held {
            Cow::Borrowed(_) => holds,
            Cow::Owned(held) => HoldsId(self.holds.id(held)),
        })
    }

    /// Whether the same is in progress, and ends before this one or at all: wherever the two take
    /// effect, they may as well do so in that order.
    fn has_elder(&self, open: &Open, done: u128, action: &Action, returned: (Time, usize)) -> bool {
        open.pending(done).any(|(_, other)| {
            let elder = &self.calls[other];
            (elder.returned, other) < returned && elder.action == *action
        })
    }

    /// Whether no more was spent of anything.
    fn is_less(&self, less: SpentId, more: SpentId) -> bool {
        let more = &self.spent.list[more.0 as usize];
        let less = &self.spent.list[less.0 as usize];
        less.iter().all(|(kind, count)| {
            let found = more.binary_search_by_key(kind, |(kind, _)| *kind);
            found.is_ok_and(|at| more[at].1 >= *count)
        })
    }
}

/// What a key holds after an effect, if that can be.
fn changed(
    values: &mut Values,
    wanted: Option<&Wanted>,
    key: u32,
    now: ValueId,
    effect: Effect,
) -> Option<ValueId> {
    let set = |value| match wanted {
        Some(wanted) if !wanted.has(key, value, values) => ValueId::UNSEEN,
        Some(_) | None => value,
    };
    match effect {
        Effect::Read(told) => (told == now).then_some(now),
        Effect::Write(value) => Some(set(value)),
        Effect::Swap(from, to) => (from == now).then(|| set(to)),
        // Whoever does not see it does not see what it begins, either.
        Effect::Append(_) if now == ValueId::UNSEEN => Some(now),
        Effect::Append(end) => {
            let whole = [text(values.get(now))?, text(values.get(end))?].concat();
            let seen = wanted.is_none_or(|wanted| wanted.has_text(key, &whole));
            Some(if seen {
                values.id(Edn::string(whole))
            } else {
                ValueId::UNSEEN
            })
        }
        Effect::Increment(told) => {
            let number = incremented(values, now)?;
            told.is_none_or(|told| told == number).then_some(number)
        }
    }
}

/// What can be appended to. Nothing counts as an empty text.
pub(crate) fn text<'a>(value: &'a Edn<'static>) -> Option<&'a str> {
    if let Edn::Str(text) = value {
        return Some(text);
    }
    (*value == Edn::Nil).then_some("")
}

/// A number and one more. Nothing counts as zero.
fn incremented(values: &mut Values, now: ValueId) -> Option<ValueId> {
    let number = if let Edn::Int(number) = values.get(now) {
        *number
    } else if now == ValueId::NIL {
        0
    } else {
        return None;
    };
    Some(values.id(Edn::Int(number.checked_add(1)?)))
}

impl Object for Store<'_> {
    type Holds = HoldsId;
    type Spent = SpentId;

    fn first(&self) -> HoldsId {
        HoldsId(0)
    }

    fn begins(&mut self, index: usize) -> bool {
        let call = &self.calls[index];
        if call.returned < Time::NEVER {
            return true;
        }
        let alike = self.lingering.iter_mut();
        match alike.into_iter().find(|(kind, _)| **kind == call.action) {
            Some((_, count)) => *count += 1,
            None => self.lingering.push((&call.action, 1)),
        }
        false
    }

    fn ended(&mut self, index: usize) {
        if let Some(wanted) = &mut self.wanted {
            wanted.ended(&self.calls[index], self.values);
        }
    }

    /// What only looks, and sees what there is, takes effect.
    fn settled(&self, open: &Open, mut state: State<Self>) -> State<Self> {
        let held = &self.holds.list[state.holds.0 as usize];
        for (bit, index) in open.pending(state.done) {
            let sees = |(key, effect): &(u32, Effect)| match effect {
                Effect::Read(value) => held[*key as usize] == *value,
                Effect::Swap(from, to) => from == to && held[*key as usize] == *from,
                Effect::Write(_) | Effect::Append(_) | Effect::Increment(_) => false,
            };
            if self.calls[index].action.iter().all(sees) {
                state.done |= bit;
            }
        }
        state
    }

    fn effect(&mut self, open: &Open, state: State<Self>, index: usize) -> Option<HoldsId> {
        let call = &self.calls[index];
        if call.action.iter().all(|(_, effect)| effect.only_looks()) {
            // It takes effect at once where it can.
            return None;
        }
        if self.has_elder(open, state.done, &call.action, (call.returned, index)) {
            return None;
        }
        self.after(state.holds, &call.action)
    }

    fn lingering(&mut self, open: &Open, state: State<Self>, to: &mut Vec<State<Self>>) {
        for kind in 0..self.lingering.len() {
            let (action, begun) = self.lingering[kind];
            let mut spent = self.spent.list[state.spent.0 as usize].clone();
            let place = spent.binary_search_by_key(&(kind as u32), |(kind, _)| *kind);
            match place {
                Ok(at) if spent[at].1 == begun => continue,
                Ok(at) => spent[at].1 += 1,
                Err(at) => spent.insert(at, (kind as u32, 1)),
            }
            if self.has_elder(open, state.done, action, (Time::NEVER, usize::MAX)) {
                continue;
            }
            // What changes nothing is better kept for later.
            let after = self.after(state.holds, action);
            let Some(holds) = after.filter(|after| *after != state.holds) else {
                continue;
            };
            to.push(Configuration {
                holds,
                spent: SpentId(self.spent.id(spent)),
                ..state
            });
        }
    }

    fn is_covered(&self, state: State<Self>, others: &BTreeSet<State<Self>>) -> bool {
        let with = |spent| Configuration { spent, ..state };
        let alike = others.range(with(SpentId(0))..=with(SpentId(u32::MAX)));
        alike
            .into_iter()
            .any(|other| other.spent != state.spent && self.is_less(other.spent, state.spent))
    }

    fn is_full(&self) -> bool {
        self.values.bytes() + self.holds.bytes() + self.spent.bytes() > MOST_BYTES
    }
}
