//! Which of a client's units or connections come first, found without a look at each: a client may
//! have thousands.

/// For each entrant a lower bound of its key, as a tournament tree: node `n` has the lesser of nodes
/// `2n` and `2n + 1`, and the second half of the nodes are the entrants.
///
/// The tree need not be told when a key rises, as when a deadline is called off.
#[derive(Clone, Debug, Default)]
pub(super) struct Tournament(Vec<u64>);

const ROOT: usize = 1;

impl Tournament {
    /// The key of who does not take part.
    pub(super) const OUT: u64 = u64::MAX;

    pub(super) fn clear(&mut self) {
        self.0.fill(Self::OUT);
    }

    #[inline(always)]
    pub(super) fn prefetch(&self) {
        rebound_engine::prefetch::element(&self.0, ROOT);
    }

    fn leaves(&self) -> usize {
        self.0.len() / 2
    }

    #[cold]
    fn widen(&mut self, entrants: usize) {
        let wider = Tournament(vec![Self::OUT; 2 * entrants.next_power_of_two()]);
        let old = std::mem::replace(self, wider);
        for (entrant, key) in old.0[old.leaves()..].iter().enumerate() {
            self.lower(entrant, *key);
        }
    }

    /// An entrant's key may be as low as this.
    #[inline]
    pub(super) fn lower(&mut self, entrant: usize, key: u64) {
        if entrant >= self.leaves() {
            self.widen(entrant + 1);
        }
        let mut node = self.leaves() + entrant;
        while node >= ROOT && key < self.0[node] {
            self.0[node] = key;
            node /= 2;
        }
    }

    /// The key of an entrant that was found is this high.
    pub(super) fn raise(&mut self, entrant: usize, key: u64) {
        let mut node = self.leaves() + entrant;
        self.0[node] = key;
        while node > ROOT {
            node /= 2;
            self.0[node] = self.0[2 * node].min(self.0[2 * node + 1]);
        }
    }

    /// The first entrant from `from` on whose key may be `most` or less.
    pub(super) fn first(&self, from: usize, most: u64) -> Option<usize> {
        let mut node = self.leaves() + from;
        while *self.0.get(node)? > most {
            // On to the subtree that begins where this one ends.
            node = (node + 1) >> node.trailing_ones();
            if node == ROOT {
                return None;
            }
        }
        while node < self.leaves() {
            node = 2 * node + usize::from(self.0[2 * node] > most);
        }
        Some(node - self.leaves())
    }

    /// The first entrant with the least of the true keys.
    pub(super) fn winner(&mut self, key_of: impl Fn(usize) -> u64) -> Option<usize> {
        loop {
            let least = *self.0.get(ROOT).filter(|key| **key != Self::OUT)?;
            let entrant = self.first(0, least)?;
            match key_of(entrant) {
                key if key > least => self.raise(entrant, key),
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
        fn it_finds_what_a_look_at_each_entrant_finds(
            steps in prop::collection::vec((0_usize..20, prop::option::of(0_u64..50), 0_u64..50), 0..100)
        ) {
            let mut tree = Tournament::default();
            let mut keys = [Tournament::OUT; 20];
            for (entrant, key, most) in steps {
                keys[entrant] = key.unwrap_or(Tournament::OUT);
                tree.lower(entrant, keys[entrant]);
                let found = std::iter::successors(tree.first(0, most), |one| tree.first(one + 1, most));
                let is_low = |one: &usize| keys[*one] <= most;
                prop_assert!(found.filter(is_low).eq((0..keys.len()).filter(is_low)));
                let all = (0..keys.len()).filter(|one| keys[*one] != Tournament::OUT);
                prop_assert_eq!(tree.winner(|one| keys[one]), all.min_by_key(|one| keys[*one]));
            }
        }
    }
}
