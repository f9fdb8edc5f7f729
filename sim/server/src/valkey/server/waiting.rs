//! Clients that wait, in the order in which they came. Thousands may, so none of what is done
//! with one of them takes longer the more there are.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Unbounded};

use super::ConnSlot;
use super::client::Blocked;
use rebound_engine::Time;

/// Where a client stands in a line. Those that came later stand further behind.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Place(u64);

impl Place {
    const FIRST: Place = Place(0);
    const LAST: Place = Place(u64::MAX);
}

/// Clients in the order in which they came.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Line {
    places: BTreeMap<Place, ConnSlot>,
    next: u64,
}

impl Line {
    pub(super) fn clear(&mut self) {
        self.places.clear();
        self.next = 0;
    }

    /// Counts from the first again if nobody waits.
    pub(super) fn begin_anew(&mut self) {
        if self.places.is_empty() {
            self.next = 0;
        }
    }

    /// A client comes: behind all others.
    pub(super) fn join(&mut self, slot: ConnSlot) -> Place {
        let place = Place(self.next);
        self.next += 1;
        self.places.insert(place, slot);
        place
    }

    /// A client goes.
    pub(super) fn leave(&mut self, place: Place) {
        self.places.remove(&place);
    }

    /// The first of them, who goes.
    #[inline]
    pub(super) fn pop(&mut self) -> Option<ConnSlot> {
        self.places.pop_first().map(|(_, slot)| slot)
    }

    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        self.places.is_empty()
    }

    pub(super) fn len(&self) -> usize {
        self.places.len()
    }
}

/// Clients in a blocking command, and what each waits for.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct BlockedLine {
    line: Line,
    /// When commands give up that do so at all.
    deadlines: BTreeSet<(Time, Place)>,
    /// Those that wait for a list or a stream, by key.
    keys: BTreeSet<(u32, Place)>,
    /// Those in `WAIT`, by how many replicas must acknowledge which offset.
    acknowledgements: BTreeSet<(u8, u64, Place)>,
}

impl BlockedLine {
    pub(super) fn clear(&mut self) {
        self.line.clear();
        self.deadlines.clear();
        self.keys.clear();
        self.acknowledgements.clear();
    }

    /// A client blocks in this.
    pub(super) fn join(&mut self, slot: ConnSlot, blocked: Blocked) -> Place {
        let place = self.line.join(slot);
        let (wanted, until) = wants(blocked);
        if until != Time::NEVER {
            self.deadlines.insert((until, place));
        }
        match wanted {
            Wanted::Key(key) => self.keys.insert((key, place)),
            Wanted::Replicas(count, offset) => self.acknowledgements.insert((count, offset, place)),
        };
        place
    }

    /// A client that blocked in this does no longer.
    pub(super) fn leave(&mut self, place: Place, blocked: Blocked) {
        self.line.leave(place);
        let (wanted, until) = wants(blocked);
        self.deadlines.remove(&(until, place));
        match wanted {
            Wanted::Key(key) => self.keys.remove(&(key, place)),
            Wanted::Replicas(count, offset) => {
                self.acknowledgements.remove(&(count, offset, place))
            }
        };
    }

    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        self.line.is_empty()
    }

    pub(super) fn len(&self) -> usize {
        self.line.len()
    }

    /// When the first of their commands gives up.
    pub(super) fn next_deadline(&self) -> Time {
        self.deadlines.first().map_or(Time::NEVER, |(at, _)| *at)
    }

    /// Those whose command has given up by now, and those in `WAIT` that have enough replicas: the last
    /// that came first. `acknowledged` says how many have an offset, which are no more for a later one.
    pub(super) fn due(&self, now: Time, acknowledged: impl Fn(u64) -> u32) -> Vec<ConnSlot> {
        let over = self.deadlines.range(..=(now, Place::LAST));
        let mut due: Vec<Place> = over.map(|(_, place)| *place).collect();
        let mut next = self.acknowledgements.first();
        while let Some(&(replicas, offset, place)) = next {
            let passed = if acknowledged(offset) >= u32::from(replicas) {
                due.push(place);
                (replicas, offset, place)
            } else {
                (replicas, u64::MAX, Place::LAST)
            };
            next = self
                .acknowledgements
                .range((Excluded(passed), Unbounded))
                .next();
        }
        due.sort_unstable();
        due.dedup();
        let slots = due
            .iter()
            .rev()
            .filter_map(|place| self.line.places.get(place));
        slots.copied().collect()
    }

    /// Those that wait for a key, the first that came first.
    pub(super) fn on_key(&self, key: u32) -> impl Iterator<Item = ConnSlot> {
        let waiting = self.keys.range((key, Place::FIRST)..=(key, Place::LAST));
        waiting.filter_map(|(_, place)| self.line.places.get(place).copied())
    }

    /// All of them, the last that came first.
    pub(super) fn backward(&self) -> Vec<ConnSlot> {
        self.line.places.values().rev().copied().collect()
    }
}

/// What a blocking command waits for.
enum Wanted {
    Key(u32),
    /// That this many replicas acknowledge this offset.
    Replicas(u8, u64),
}

/// What a blocking command waits for, and when it gives up.
fn wants(blocked: Blocked) -> (Wanted, Time) {
    match blocked {
        Blocked::List { key, until, .. } | Blocked::Stream { key, until, .. } => {
            (Wanted::Key(key), until)
        }
        Blocked::Wait {
            replicas,
            offset,
            until,
            ..
        } => (Wanted::Replicas(replicas, offset), until),
        Blocked::No | Blocked::Postponed(_) | Blocked::Released(_) => {
            unreachable!("only a blocking command is in the line of the blocked")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::valkey::message::{Tag, WriteId};
    use proptest::prelude::*;

    #[test]
    fn a_line_is_first_in_first_out_and_anybody_may_leave() {
        let mut line = Line::default();
        let places: Vec<_> = [5, 3, 9].map(|slot| line.join(ConnSlot(slot))).into();
        line.leave(places[1]);
        line.leave(places[1]);
        assert_eq!(line.len(), 2);
        assert_eq!(
            [line.pop(), line.pop(), line.pop()],
            [Some(ConnSlot(5)), Some(ConnSlot(9)), None]
        );
    }

    #[test]
    fn the_blocked_are_found_by_key_and_by_deadline() {
        let list = |key, until| Blocked::List {
            tag: Tag::own(0),
            key,
            write: WriteId::NONE,
            until,
        };
        let wait = Blocked::Wait {
            tag: Tag::own(0),
            replicas: 1,
            offset: 5,
            until: Time(70),
        };
        let mut line = BlockedLine::default();
        let first = line.join(ConnSlot(1), list(4, Time(50)));
        line.join(ConnSlot(2), list(4, Time::NEVER));
        line.join(ConnSlot(3), wait);
        line.join(ConnSlot(4), list(7, Time(90)));
        assert_eq!(line.next_deadline(), Time(50));
        let on_key: Vec<_> = line.on_key(4).collect();
        assert_eq!(on_key, [ConnSlot(1), ConnSlot(2)]);
        assert_eq!(line.due(Time(49), |_| 0), []);
        assert_eq!(
            line.due(Time(90), |_| 0),
            [ConnSlot(4), ConnSlot(3), ConnSlot(1)]
        );
        line.leave(first, list(4, Time(50)));
        assert_eq!(line.next_deadline(), Time(70));
        assert_eq!(line.on_key(4).next(), Some(ConnSlot(2)));
        assert_eq!(line.backward(), [ConnSlot(4), ConnSlot(3), ConnSlot(2)]);
    }

    proptest! {
        #[test]
        fn those_in_wait_are_due_when_they_have_enough_replicas_or_give_up(
            waits in prop::collection::vec((0_u8..5, 0_u64..8, 1_u64..20), 0..40),
            replicas_at in prop::collection::vec(0_u64..8, 0..4),
            now in 0_u64..6,
        ) {
            let acknowledged = |offset| replicas_at.iter().filter(|at| **at >= offset).count() as u32;
            let (mut line, mut due) = (BlockedLine::default(), Vec::new());
            for (slot, (replicas, offset, until)) in (0..).map(ConnSlot).zip(waits) {
                if acknowledged(offset) >= u32::from(replicas) || until <= now {
                    due.insert(0, slot);
                }
                let (tag, until) = (Tag::own(0), Time(until));
                line.join(slot, Blocked::Wait { tag, replicas, offset, until });
            }
            prop_assert_eq!(line.due(Time(now), acknowledged), due);
        }
    }
}
