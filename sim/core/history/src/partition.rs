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
            let left = root(&mut parents, pair[0].0 as usize);
            let right = root(&mut parents, pair[1].0 as usize);
            parents[left.max(right)] = left.min(right);
        }
    }

    // A root is the lowest key of its set, so its part exists before the other keys come.
    let mut parts: Vec<HistoryPartition> = Vec::new();
    let mut part_of_key = vec![usize::MAX; keys];
    for key in 0..keys {
        let root_key = root(&mut parents, key);
        if root_key == key {
            part_of_key[key] = parts.len();
            parts.push(HistoryPartition::default());
        }
        part_of_key[key] = part_of_key[root_key];
        parts[part_of_key[key]].keys.push(key as u32);
    }

    for (index, call) in calls.iter().enumerate() {
        if let Some((key, _)) = call.action.first() {
            parts[part_of_key[*key as usize]].calls.push(index);
        }
    }
    parts
}
