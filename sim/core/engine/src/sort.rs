//! Stable sorting that adds little code to its caller.
//!
//! The standard library compiles about 8 KB of code for each closure that is passed to a sort.
//! Reports sort short lists in dozens of ways, so they share one sort of indices instead. It
//! allocates, so the event loop uses the standard library's.

use std::cmp::Ordering;

/// Stable sorts of a slice that are compiled once for all element types and orders.
pub trait CompactSort<T> {
    /// Sorts as [`slice::sort_by`] does.
    fn compact_sort_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    /// Sorts as [`slice::sort_by_key`] does.
    fn compact_sort_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.compact_sort_by(|a, b| key(a).cmp(&key(b)));
    }
}

impl<T> CompactSort<T> for [T] {
    fn compact_sort_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        let order = sorted_indices(self.len(), &mut |a, b| compare(&self[a], &self[b]));
        permute(order, &mut |a, b| self.swap(a, b));
    }
}

fn sorted_indices(len: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<usize> {
    let mut indices: Vec<usize> = (0..len).collect();
    indices.sort_by(|a, b| compare(*a, *b));
    indices
}

/// Moves the element at `sources[i]` to `i`, one cycle of the permutation after another.
fn permute(mut sources: Vec<usize>, swap: &mut dyn FnMut(usize, usize)) {
    for start in 0..sources.len() {
        let mut at = start;
        loop {
            // An index that names itself is in its final place.
            let source = std::mem::replace(&mut sources[at], at);
            if source == start {
                break;
            }
            swap(at, source);
            at = source;
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn equals_the_standard_stable_sort(mut pairs in prop::collection::vec((0..5, 0..99), 0..60)) {
            let mut expected = pairs.clone();
            expected.sort_by_key(|(key, _)| *key);
            pairs.compact_sort_by_key(|(key, _)| *key);
            prop_assert_eq!(pairs, expected);
        }
    }
}
