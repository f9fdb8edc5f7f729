//! A tournament tree, which finds the minimum among a client's thousands of batches or connections
//! without a scan.

/// A lower bound on each entrant's key. Node `n` holds the minimum of nodes `2n` and `2n + 1`, and
/// the second half of the nodes are the entrants.
///
/// Updates are lazy: the tree need not be told when a key rises, as when a deadline is cancelled.
#[derive(Clone, Debug, Default)]
pub(super) struct TournamentTree(Vec<u64>);

const ROOT: usize = 1;

impl TournamentTree {
    /// The key of an absent entrant.
    pub(super) const ABSENT: u64 = u64::MAX;

    pub(super) fn clear(&mut self) {
        self.0.fill(Self::ABSENT);
    }

    #[inline]
    pub(super) fn prefetch(&self) {
        rebound_engine::prefetch::element(&self.0, ROOT);
    }

    fn leaf_count(&self) -> usize {
        self.0.len() / 2
    }

    #[cold]
    fn widen(&mut self, entrants: usize) {
        let wider = TournamentTree(vec![Self::ABSENT; 2 * entrants.next_power_of_two()]);
        let old = std::mem::replace(self, wider);
        for (entrant, key) in old.0[old.leaf_count()..].iter().enumerate() {
            self.lower_bound_to(entrant, *key);
        }
    }

    /// Lowers an entrant's bound to `key`, if it is higher.
    #[inline]
    pub(super) fn lower_bound_to(&mut self, entrant: usize, key: u64) {
        if entrant >= self.leaf_count() {
            self.widen(entrant + 1);
        }
        let mut node = self.leaf_count() + entrant;
        while node >= ROOT && key < self.0[node] {
            self.0[node] = key;
            node /= 2;
        }
    }

    /// Sets the bound of an entrant that is already in the tree.
    pub(super) fn set_bound(&mut self, entrant: usize, key: u64) {
        let mut node = self.leaf_count() + entrant;
        self.0[node] = key;
        while node > ROOT {
            node /= 2;
            self.0[node] = self.0[2 * node].min(self.0[2 * node + 1]);
        }
    }

    /// Returns the first entrant at or after `from` whose bound is at most `most`.
    pub(super) fn first_at_most(&self, from: usize, most: u64) -> Option<usize> {
        let mut node = self.leaf_count() + from;
        while *self.0.get(node)? > most {
            // Skip to the subtree that begins where this one ends.
            node = (node + 1) >> node.trailing_ones();
            if node == ROOT {
                return None;
            }
        }
        while node < self.leaf_count() {
            node = 2 * node + usize::from(self.0[2 * node] > most);
        }
        Some(node - self.leaf_count())
    }

    /// Returns the first entrant with the smallest true key, correcting stale bounds on the way.
    pub(super) fn winner(&mut self, key_of: impl Fn(usize) -> u64) -> Option<usize> {
        loop {
            let least = *self.0.get(ROOT).filter(|key| **key != Self::ABSENT)?;
            let entrant = self.first_at_most(0, least)?;
            match key_of(entrant) {
                key if key > least => self.set_bound(entrant, key),
                _ => return Some(entrant),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn the_tree_matches_a_linear_scan(
            steps in prop::collection::vec((0_usize..20, prop::option::of(0_u64..50), 0_u64..50), 0..100)
        ) {
            let mut tree = TournamentTree::default();
            let mut keys = [TournamentTree::ABSENT; 20];
            for (entrant, key, most) in steps {
                keys[entrant] = key.unwrap_or(TournamentTree::ABSENT);
                tree.lower_bound_to(entrant, keys[entrant]);
                let next = |one: &usize| tree.first_at_most(one + 1, most);
                let found = std::iter::successors(tree.first_at_most(0, most), next);
                let is_low = |one: &usize| keys[*one] <= most;
                prop_assert!(found.filter(is_low).eq((0..keys.len()).filter(is_low)));
                let all = (0..keys.len()).filter(|one| keys[*one] != TournamentTree::ABSENT);
                prop_assert_eq!(tree.winner(|one| keys[one]), all.min_by_key(|one| keys[*one]));
            }
        }
    }
}
