//! The linearizability check of a [`History`], and the explanation of violations.

use std::collections::BTreeSet;

use clojure_reader::edn::Edn;

use crate::call::{KeyEffect, KeyedOperation, UnlinearizableOperation};
use crate::distinct_writes;
use crate::history::{History, OperationSourceText};
use crate::object::HistoryDataType;
use crate::partition::{HistoryPartition, partition};
use crate::record::abbreviate;
use crate::search::{LinearizationSearch, MAX_OPEN, SearchLimitReached, boundary_events};
use crate::store::KeyValueStoreSpec;
use crate::values::{EdnValueInterner, ValueId};

/// The step limit for linearizing one operation in the general search.
const MAX_STEPS: u32 = 1_000_000;

/// The step limit in the second search, which only lists the states before a known violation.
const MAX_STEPS_TO_EXPLAIN: u32 = 10_000;

/// The limit on states that a violation lists.
const MAX_LISTED_STATES: usize = 8;

/// The limit on an object's keys that a violation lists in full.
const MAX_LISTED_KEYS: usize = 16;

/// The result of a linearizability check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LinearizabilityResult {
    /// Some sequential order explains every result.
    Linearizable,
    /// No sequential order does. Holds the first violation of each affected object, sorted by
    /// completion.
    NotLinearizable(Vec<LinearizabilityViolation>),
    /// The search reached a limit, which the message names.
    Undecided(String),
}

/// The first operation on an object that cannot be linearized.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LinearizabilityViolation {
    /// The object's keys, or the operation's if the object has more than 16. Empty if the history
    /// has no keys.
    pub keys: Vec<String>,
    /// The operation.
    pub operation: OperationSourceText,
    /// The number of operations on the object that completed earlier. Those are linearizable.
    pub before: usize,
    /// The first few states that the object could have had at that point.
    pub possible: Vec<String>,
    /// The number of further states that `possible` omits.
    pub more: usize,
    /// A value that the operation read although no operation had written it.
    pub unwritten: Option<String>,
}

impl History {
    /// Checks whether some sequential order of the operations explains all their results.
    pub fn judge(&self) -> LinearizabilityResult {
        let mut values = self.values.clone();
        let mut violations = Vec::new();
        let mut undecided = None;
        for part in partition(self.keys.len(), &self.calls) {
            let local = |at: &usize| self.call_with_local_keys(&part, *at);
            let calls: Vec<KeyedOperation> = part.calls.iter().map(local).collect();
            let decided = match distinct_writes::to_operations(&calls, self.initial, &values) {
                Some(operations) => distinct_writes::check(&operations, &values),
                None => self.search(&calls, part.keys.len(), &mut values),
            };
            match decided {
                Ok(None) => {}
                Ok(Some(found)) => violations.push(self.build_violation(&part, &calls, found)),
                Err(why) => undecided = undecided.or(Some(self.describe_limit(&part, why))),
            }
        }
        violations.sort_by_key(|violation| violation.operation.ends);
        match undecided {
            _ if !violations.is_empty() => LinearizabilityResult::NotLinearizable(violations),
            Some(why) => LinearizabilityResult::Undecided(why),
            None => LinearizabilityResult::Linearizable,
        }
    }

    /// Returns a call with its keys renumbered within its partition.
    fn call_with_local_keys(&self, part: &HistoryPartition, at: usize) -> KeyedOperation {
        let call = &self.calls[at];
        let place = |key: &u32| part.keys.binary_search(key).map_or(0, |at| at as u32);
        let action = call.action.iter();
        KeyedOperation {
            action: action.map(|(key, effect)| (place(key), *effect)).collect(),
            ..*call
        }
    }

    /// Returns the first call that cannot be linearized, if any.
    ///
    /// # Errors
    /// If the search reaches a limit.
    fn search(
        &self,
        calls: &[KeyedOperation],
        keys: usize,
        values: &mut EdnValueInterner,
    ) -> Result<Option<UnlinearizableOperation>, SearchLimitReached> {
        let interned_before = values.len();
        let mut run_search = |exact: bool, max_steps| {
            let initial = vec![self.initial; keys];
            let store = KeyValueStoreSpec::new(calls, initial, values, exact);
            let spans = calls.iter().map(|call| (call.invoked_at, call.returned_at));
            let mut search = LinearizationSearch::new(store, max_steps);
            let outcome = search.run(&boundary_events(spans)).map(|last| {
                last.map(|last| {
                    let reported = reported_keys(keys, &calls[last]);
                    let held = search.holds().into_iter();
                    let possible = held.map(|holds| search.object.values_of(holds, &reported));
                    UnlinearizableOperation {
                        last,
                        possible: possible.collect(),
                    }
                })
            });

            // The values that the search has interned are not needed after it.
            drop(search);
            values.truncate(interned_before);
            outcome
        };

        let Some(found) = run_search(false, MAX_STEPS)? else {
            return Ok(None);
        };

        // Search again without merging unobserved values, so that the report can list them.
        let exact = run_search(true, MAX_STEPS_TO_EXPLAIN).ok().flatten();
        Ok(Some(exact.unwrap_or(UnlinearizableOperation {
            possible: Vec::new(),
            ..found
        })))
    }

    /// Describes the operation that cannot be linearized, and the states that it could have seen.
    fn build_violation(
        &self,
        part: &HistoryPartition,
        calls: &[KeyedOperation],
        found: UnlinearizableOperation,
    ) -> LinearizabilityViolation {
        let last = &calls[found.last];
        let reported = reported_keys(part.keys.len(), last).into_iter();
        let names = reported.map(|key| &self.keys[part.keys[key as usize] as usize]);
        let names: Vec<String> = match &self.keys[..] {
            // A history without keys is stored under the one key nil.
            [Edn::Nil] => Vec::new(),
            _ => names.map(abbreviate).collect(),
        };

        // A read of a value that nothing can have written is the plainest explanation.
        let may_be_written = |observed: ValueId| {
            let begun = calls
                .iter()
                .filter(|call| call.invoked_at < last.returned_at);
            let mut effects = begun.flat_map(|call| &call.action);
            effects.any(|(_, effect)| match effect {
                KeyEffect::Write(value) | KeyEffect::Swap(_, value) => *value == observed,
                // Their results depend on the earlier value, so they may have written anything.
                KeyEffect::Append(_) | KeyEffect::Increment(_) => true,
                KeyEffect::Read(_) => false,
            })
        };
        let unwritten = last.action.iter().find_map(|(_, effect)| {
            let KeyEffect::Read(observed) = effect else {
                return None;
            };
            (*observed != self.initial && !may_be_written(*observed)).then_some(*observed)
        });

        let describe = |held: &Vec<Edn<'static>>| self.describe_state(held, &names);
        let possible: BTreeSet<String> = found.possible.iter().map(describe).collect();
        let more = possible.len().saturating_sub(MAX_LISTED_STATES);
        let possible = possible.into_iter().take(MAX_LISTED_STATES).collect();
        LinearizabilityViolation {
            keys: names,
            operation: self.summaries[part.calls[found.last]].clone(),
            before: calls
                .iter()
                .filter(|call| call.returned_at < last.returned_at)
                .count(),
            possible,
            more,
            unwritten: unwritten.map(|value| abbreviate(self.values.get(value))),
        }
    }

    fn describe_state(&self, held: &[Edn<'static>], names: &[String]) -> String {
        let value = |value: &Edn<'static>| match (self.object, value) {
            (HistoryDataType::Mutex, Edn::Nil) => "free".to_owned(),
            (HistoryDataType::Mutex, _) => "held".to_owned(),
            (_, Edn::Nil) => "nothing".to_owned(),
            (_, value) => abbreviate(value),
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

    /// Describes the limit that the search of a partition reached.
    fn describe_limit(&self, part: &HistoryPartition, why: SearchLimitReached) -> String {
        let on = match (&self.keys[..], &part.keys[..]) {
            ([Edn::Nil], _) => String::new(),
            (_, [key]) => format!(" on key {}", abbreviate(&self.keys[*key as usize])),
            (_, keys) => format!(" on {} keys", keys.len()),
        };
        match why {
            SearchLimitReached::TooManyOpen(open) => {
                format!("{open} operations{on} were open at once, and the limit is {MAX_OPEN}")
            }
            SearchLimitReached::TooLong(open) => format!(
                "the search ran out of steps or memory while linearizing one \
                 operation{on}, with {open} open at once"
            ),
        }
    }
}

/// Returns the keys to report if `call` cannot be linearized on an object with this many keys.
fn reported_keys(keys: usize, call: &KeyedOperation) -> Vec<u32> {
    if keys <= MAX_LISTED_KEYS {
        return (0..keys as u32).collect();
    }
    let own: BTreeSet<u32> = call.action.iter().map(|(key, _)| *key).collect();
    own.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::HistoryParseOptions;

    fn transaction(steps: &str) -> String {
        format!("0 :invoke :txn [{steps}]\n0 :ok :txn [{steps}]\n")
    }

    /// A copy of all keys for each of these transactions would exceed the memory limit.
    #[test]
    fn a_chain_of_transactions_over_many_keys_is_decided() {
        let link = |key: u32| {
            let [next, a, b] = [key + 1, key + 10_000, key + 20_000];
            transaction(&format!("[:r {key} 1] [:w {next} 1] [:w {a} 1] [:w {b} 1]"))
        };
        let chain: String = (0..4_000).map(link).collect();
        let stale = transaction("[:r 7 1] [:r 10007 nil]");
        let text = [transaction("[:w 0 1]"), chain, stale].concat();
        let result = History::read(&text, &HistoryParseOptions::default())
            .unwrap()
            .judge();
        let LinearizabilityResult::NotLinearizable(violations) = result else {
            panic!("{result:?}");
        };
        assert_eq!(violations[0].before, 4_001);
        assert_eq!(violations[0].keys, ["7", "10007"]);
        assert_eq!(violations[0].possible, ["7 1, 10007 1"]);
    }
}
