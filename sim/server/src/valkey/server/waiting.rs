//! FIFO queues of postponed and blocked clients.
//!
//! Thousands of clients can wait, so no operation on one of them scans a queue.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Unbounded};

use super::ConnSlot;
use super::client::Blocked;
use rebound_engine::Time;

/// A position in a wait queue. Later arrivals have higher tickets.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Place(u64);

impl Place {
    const FIRST: Place = Place(0);
    const LAST: Place = Place(u64::MAX);
}

/// A FIFO queue of clients that supports removal by ticket.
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

    /// Restarts the ticket numbers if the queue is empty.
    pub(super) fn begin_anew(&mut self) {
        if self.places.is_empty() {
            self.next = 0;
        }
    }

    pub(super) fn join(&mut self, slot: ConnSlot) -> Place {
        let place = Place(self.next);
        self.next += 1;
        self.places.insert(place, slot);
        place
    }

    pub(super) fn leave(&mut self, place: Place) {
        self.places.remove(&place);
    }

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

/// The clients in a blocking command, indexed by what they wait for.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct BlockedLine {
    line: Line,
    /// The commands that have a timeout, by deadline.
    deadlines: BTreeSet<(Time, Place)>,
    /// The clients that wait for a list or a stream, by key.
    keys: BTreeSet<(u32, Place)>,
    /// The clients in `WAIT`, by required number of replicas and offset.
    acknowledgements: BTreeSet<(u8, u64, Place)>,
}

impl BlockedLine {
    pub(super) fn clear(&mut self) {
        self.line.clear();
        self.deadlines.clear();
        self.keys.clear();
        self.acknowledgements.clear();
    }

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

    /// Removes a client. `blocked` must be the value with which it was added.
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

    /// Returns the earliest deadline, or [`Time::NEVER`].
    pub(super) fn next_deadline(&self) -> Time {
        self.deadlines.first().map_or(Time::NEVER, |(at, _)| *at)
    }

    /// Returns the clients that have timed out, and those in `WAIT` that have enough replicas,
    /// newest first. `acknowledged` counts the replicas at an offset, and must not increase with
    /// the offset.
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

    /// Returns the clients that wait for `key`, oldest first.
    pub(super) fn on_key(&self, key: u32) -> impl Iterator<Item = ConnSlot> {
        let waiting = self.keys.range((key, Place::FIRST)..=(key, Place::LAST));
        waiting.filter_map(|(_, place)| self.line.places.get(place).copied())
    }

    /// Returns all clients, newest first.
    pub(super) fn backward(&self) -> Vec<ConnSlot> {
        self.line.places.values().rev().copied().collect()
    }
}

/// The condition that a blocking command waits for.
enum Wanted {
    Key(u32),
    /// This many replicas must acknowledge this offset.
    Replicas(u8, u64),
}

/// Returns the condition and the deadline of a blocking command.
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
