//! Which of a client's units are due, found without a look at each: a client may have thousands.

use std::hash::{Hash, Hasher};

use rebound_engine::Time;

/// For each unit a time before which it is not due, as a tournament tree: node `n` has the earlier
/// of nodes `2n` and `2n + 1`, and the second half of the nodes are the units.
///
/// Most deadlines are called off long before their time. The tree need not be told of that.
#[derive(Clone, Debug)]
pub(super) struct Deadlines(Vec<Time>);

const ROOT: usize = 1;

impl Default for Deadlines {
    fn default() -> Self {
        Deadlines(vec![Time::NEVER; 2])
    }
}

/// It is an index: clients that differ only in it do the same.
impl Hash for Deadlines {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl Deadlines {
    pub(super) fn clear(&mut self) {
        self.0.fill(Time::NEVER);
    }

    fn leaves(&self) -> usize {
        self.0.len() / 2
    }

    /// Makes room for `units` units.
    pub(super) fn reserve(&mut self, units: usize) {
        if units > self.leaves() {
            let wider = Deadlines(vec![Time::NEVER; 2 * units.next_power_of_two()]);
            let old = std::mem::replace(self, wider);
            for (unit, at) in old.0[old.leaves()..].iter().enumerate() {
                self.lower(unit, *at);
            }
        }
    }

    /// A unit may be due at `at`.
    #[inline]
    pub(super) fn lower(&mut self, unit: usize, at: Time) {
        let mut node = self.leaves() + unit;
        while node >= ROOT && at < self.0[node] {
            self.0[node] = at;
            node /= 2;
        }
    }

    /// The first unit from `from` on that may be due by a time.
    pub(super) fn first(&self, from: usize, by: Time) -> Option<usize> {
        let mut node = self.leaves() + from;
        while *self.0.get(node)? > by {
            // On to the subtree that begins where this one ends.
            node = (node + 1) >> node.trailing_ones();
            if node == ROOT {
                return None;
            }
        }
        while node < self.leaves() {
            node = 2 * node + usize::from(self.0[2 * node] > by);
        }
        Some(node - self.leaves())
    }

    /// The earliest of the units' true deadlines. What was called off before it is forgotten.
    pub(super) fn earliest(&mut self, deadline_of: impl Fn(usize) -> Time) -> Time {
        while self.0[ROOT] < Time::NEVER
            && let Some(unit) = self.first(0, self.0[ROOT])
            && deadline_of(unit) > self.0[ROOT]
        {
            let mut node = self.leaves() + unit;
            self.0[node] = deadline_of(unit);
            while node > ROOT {
                node /= 2;
                self.0[node] = self.0[2 * node].min(self.0[2 * node + 1]);
            }
        }
        self.0[ROOT]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn it_finds_what_a_look_at_each_unit_finds(
            steps in prop::collection::vec((0_usize..20, prop::option::of(0_u64..50), 0_u64..50), 0..100)
        ) {
            let mut tree = Deadlines::default();
            let mut all = [Time::NEVER; 20];
            for (unit, at, by) in steps {
                all[unit] = at.map_or(Time::NEVER, Time);
                tree.reserve(unit + 1);
                tree.lower(unit, all[unit]);
                let by = Time(by);
                let found = std::iter::successors(tree.first(0, by), |unit| tree.first(unit + 1, by));
                let is_due = |unit: &usize| all[*unit] <= by;
                prop_assert!(found.filter(is_due).eq((0..all.len()).filter(is_due)));
                prop_assert_eq!(Some(tree.earliest(|unit| all[unit])), all.into_iter().min());
            }
        }
    }
}
