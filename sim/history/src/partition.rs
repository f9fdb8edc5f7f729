//! Partitioning of a history into independent objects.
//!
//! A history is linearizable if each object's subhistory is (Herlihy and Wing, "Linearizability: A
//! Correctness Condition for Concurrent Objects", 1990). Keys that one operation touches together
//! belong to one object.

use crate::call::KeyedOperation;

/// The indexes of one object's keys and calls.
#[derive(Debug, Default)]
pub(crate) struct HistoryPartition {
    pub(crate) keys: Vec<u32>,
    pub(crate) calls: Vec<usize>,
}

/// Partitions a history with `keys` keys. The result is ordered by first key.
pub(crate) fn partition(keys: usize, calls: &[KeyedOperation]) -> Vec<HistoryPartition> {
    // Union-find, with the lowest key of each set as its root.
    let mut parents: Vec<usize> = (0..keys).collect();
    let root = |parents: &mut [usize], mut key: usize| {
        while parents[key] != key {
            // Path halving keeps long chains of transactions from taking quadratic time.
            parents[key] = parents[parents[key]];
            key = parents[key];
        }
        key
    };
    for call in calls {
        for pair in call.action.windows(2) {
            let one = root(&mut parents, pair[0].0 as usize);
            let other = root(&mut parents, pair[1].0 as usize);
            parents[one.max(other)] = one.min(other);
        }
    }
    let mut parts: Vec<HistoryPartition> = Vec::new();
    let mut places = vec![usize::MAX; keys];
    for key in 0..keys {
        let root_key = root(&mut parents, key);
        if root_key == key {
            places[key] = parts.len();
            parts.push(HistoryPartition::default());
        }
        places[key] = places[root_key];
        parts[places[key]].keys.push(key as u32);
    }
    for (index, call) in calls.iter().enumerate() {
        if let Some((key, _)) = call.action.first() {
            parts[places[*key as usize]].calls.push(index);
        }
    }
    parts
}
