//! Bitmaps of hash slots, as the cluster bus carries them.

use crate::valkey::{HASH_SLOTS, HashSlot, SlotRange};

const WORDS: usize = HASH_SLOTS as usize / 64;

/// A set of hash slots (`myslots` of a `clusterMsg`).
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct SlotSet([u64; WORDS]);

impl Default for SlotSet {
    fn default() -> Self {
        SlotSet([0; WORDS])
    }
}

impl std::fmt::Debug for SlotSet {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "{} slots",
            self.ranges().map(SlotRange::count).sum::<u32>()
        )
    }
}

impl FromIterator<SlotRange> for SlotSet {
    fn from_iter<T: IntoIterator<Item = SlotRange>>(ranges: T) -> SlotSet {
        let mut set = SlotSet::default();
        for slots in ranges {
            set.insert_all(slots);
        }
        set
    }
}

impl SlotSet {
    #[inline]
    pub fn contains(&self, slot: HashSlot) -> bool {
        self.0[usize::from(slot.0 / 64)] & (1 << (slot.0 % 64)) != 0
    }

    pub(super) fn insert_all(&mut self, slots: SlotRange) {
        let first = slots.first.0;
        let last = slots.last.0;
        let first_word = usize::from(first / 64);
        let last_word = usize::from(last / 64);

        for index in first_word..=last_word {
            let from = if index == first_word { first % 64 } else { 0 };
            let until = if index == last_word { last % 64 } else { 63 };
            self.0[index] |= (u64::MAX << from) & (u64::MAX >> (63 - until));
        }
    }

    /// Returns the last slot of the run that starts at `slot` and is wholly inside or wholly
    /// outside the set.
    pub(super) fn end_of_run(&self, slot: HashSlot) -> HashSlot {
        let fill = if self.contains(slot) { u64::MAX } else { 0 };
        let first = usize::from(slot.0 / 64);
        let mut others = (self.0[first] ^ fill) & u64::MAX << (slot.0 % 64);
        for index in first..WORDS {
            if others != 0 {
                return HashSlot(index as u16 * 64 + others.trailing_zeros() as u16 - 1);
            }
            others = self.0.get(index + 1).map_or(0, |word| word ^ fill);
        }
        HashSlot(HASH_SLOTS - 1)
    }

    pub(crate) fn clear(&mut self) {
        self.0.fill(0);
    }

    pub fn is_empty(&self) -> bool {
        self.0.iter().all(|word| *word == 0)
    }

    /// Returns the set as maximal ranges, in ascending order.
    pub(super) fn ranges(&self) -> impl Iterator<Item = SlotRange> {
        let mut next = Some(HashSlot(0));
        let rows = std::iter::from_fn(move || {
            let first = next?;
            let last = self.end_of_run(first);
            next = (last.0 + 1 < HASH_SLOTS).then_some(HashSlot(last.0 + 1));
            Some(SlotRange { first, last })
        });
        rows.filter(|slots| self.contains(slots.first))
    }

    pub(super) fn checksum(&self) -> u64 {
        self.0.iter().fold(0xcbf2_9ce4_8422_2325, |sum, word| {
            (sum ^ word)
                .wrapping_mul(0x9e37_79b9_7f4a_7c15)
                .rotate_left(29)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn inserted_slots_are_listed_in_order() {
        let range = |first, last| SlotRange {
            first: HashSlot(first),
            last: HashSlot(last),
        };
        let mut set = SlotSet::default();
        assert!(set.is_empty() && set.ranges().next().is_none());
        for slot in [16_383, 0, 63, 64, 5_000] {
            set.insert_all(HashSlot(slot).into());
        }
        let listed: Vec<_> = set
            .ranges()
            .flat_map(SlotRange::iter)
            .map(|slot| slot.0)
            .collect();
        assert_eq!(listed, [0, 63, 64, 5_000, 16_383]);
        let ranges = [
            range(0, 0),
            range(63, 64),
            range(5_000, 5_000),
            range(16_383, 16_383),
        ];
        assert!(set.ranges().eq(ranges));
        assert_eq!(SlotSet::from_iter(ranges), set);
        let all = SlotSet::from_iter([SlotRange::ALL]);
        assert!(all.ranges().eq([SlotRange::ALL]));
        let some = SlotSet::from_iter([range(10, 12), range(100, 300)]);
        assert!(
            some.ranges()
                .flat_map(SlotRange::iter)
                .map(|slot| slot.0)
                .eq((10..=12).chain(100..=300))
        );
    }
}
