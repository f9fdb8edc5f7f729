//! Tracks the values that the remaining operations read, to prune the linearizability search.
//!
//! All other values are equivalent, so the search merges them. This matters for concurrent appends,
//! most of whose orders are never read.

use std::collections::BTreeMap;
use std::ops::Bound;

use clojure_reader::edn::Edn;

use crate::call::{KeyEffect, KeyedOperation, text};
use crate::values::{EdnValueInterner, ValueId};

/// The remaining observations of one key.
#[derive(Debug, Default)]
struct PendingKeyReads {
    /// The number of observations of each value.
    values: BTreeMap<ValueId, u32>,
    /// The same counts by string. A string matters while it is a prefix of an observed one.
    texts: BTreeMap<String, u32>,
    /// True if the key is incremented, so that every number matters.
    is_incremented: bool,
    /// True if the key is appended to, which works only on strings.
    appended: bool,
}

/// The remaining observations of each key.
#[derive(Debug)]
pub(crate) struct PendingReadsByKey(Vec<PendingKeyReads>);

impl PendingReadsByKey {
    /// Counts the observations of all `calls`.
    pub(crate) fn new(
        keys: usize,
        calls: &[KeyedOperation],
        values: &EdnValueInterner,
    ) -> PendingReadsByKey {
        let mut observations = PendingReadsByKey(Vec::new());
        observations.0.resize_with(keys, PendingKeyReads::default);
        for (key, effect) in calls.iter().flat_map(|call| &call.action) {
            let of = &mut observations.0[*key as usize];
            of.is_incremented |= matches!(effect, KeyEffect::Increment(_));
            of.appended |= matches!(effect, KeyEffect::Append(_));
            if let Some(value) = observed_value(*effect) {
                *of.values.entry(value).or_default() += 1;
                if let Edn::Str(text) = values.get(value) {
                    *of.texts.entry(text.to_string()).or_default() += 1;
                }
            }
        }
        observations
    }

    /// Removes the observations of a completed call.
    pub(crate) fn on_complete(&mut self, call: &KeyedOperation, values: &EdnValueInterner) {
        for (key, effect) in &call.action {
            let of = &mut self.0[*key as usize];
            let Some(value) = observed_value(*effect) else {
                continue;
            };
            decrement(&mut of.values, &value);
            if let Edn::Str(text) = values.get(value) {
                decrement(&mut of.texts, &**text);
            }
        }
    }

    /// Returns true if the value, or a string that starts with it, will be observed.
    pub(crate) fn will_observe(&self, key: u32, value: ValueId, values: &EdnValueInterner) -> bool {
        let of = &self.0[key as usize];
        of.is_incremented
            || of.values.contains_key(&value)
            || text(values.get(value)).map_or(of.appended, |text| self.has_text(key, text))
    }

    /// Returns true if a string that starts with `text` will be observed.
    pub(crate) fn has_text(&self, key: u32, text: &str) -> bool {
        let of = &self.0[key as usize];
        let longer = (Bound::Included(text), Bound::Unbounded);
        let next = of.texts.range::<str, _>(longer).next();
        of.is_incremented || next.is_some_and(|(next, _)| next.starts_with(text))
    }
}

/// Returns the value that an effect requires the key to have.
fn observed_value(effect: KeyEffect) -> Option<ValueId> {
    match effect {
        KeyEffect::Read(value) | KeyEffect::Swap(value, _) => Some(value),
        KeyEffect::Write(_) | KeyEffect::Append(_) | KeyEffect::Increment(_) => None,
    }
}

fn decrement<K: Ord + std::borrow::Borrow<Q>, Q: Ord + ?Sized>(
    counts: &mut BTreeMap<K, u32>,
    of: &Q,
) {
    if let Some(count) = counts.get_mut(of) {
        *count -= 1;
        if *count == 0 {
            counts.remove(of);
        }
    }
}
