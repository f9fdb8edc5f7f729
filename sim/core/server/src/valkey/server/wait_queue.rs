//! FIFO queues of postponed and blocked clients.
//!
//! Thousands of clients can wait, so no operation on one of them scans a queue.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Unbounded};

use super::ConnSlot;
use super::client::BlockingOperation;
use rebound_engine::Time;

/// A position in a wait queue. Later arrivals have higher tickets.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct WaitQueueTicket(u64);

impl WaitQueueTicket {
    const FIRST: WaitQueueTicket = WaitQueueTicket(0);
    const LAST: WaitQueueTicket = WaitQueueTicket(u64::MAX);
}

/// A FIFO queue of clients that supports removal by ticket.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct WaitQueue {
    tickets: BTreeMap<WaitQueueTicket, ConnSlot>,
    next: u64,
}

impl WaitQueue {
    pub(super) fn clear(&mut self) {
        self.tickets.clear();
        self.next = 0;
    }

    /// Restarts the ticket numbers if the queue is empty.
    pub(super) fn reset_tickets(&mut self) {
        if self.tickets.is_empty() {
            self.next = 0;
        }
    }

    pub(super) fn push(&mut self, slot: ConnSlot) -> WaitQueueTicket {
        let ticket = WaitQueueTicket(self.next);
        self.next += 1;
        self.tickets.insert(ticket, slot);
        ticket
    }

    pub(super) fn remove(&mut self, ticket: WaitQueueTicket) {
        self.tickets.remove(&ticket);
    }

    #[inline]
    pub(super) fn pop(&mut self) -> Option<ConnSlot> {
        self.tickets.pop_first().map(|(_, slot)| slot)
    }

    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        self.tickets.is_empty()
    }

    pub(super) fn len(&self) -> usize {
        self.tickets.len()
    }
}

/// The clients in a blocking command, indexed by what they wait for.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct BlockedClientQueue {
    queue: WaitQueue,
    /// The commands that have a timeout, by deadline.
    deadlines: BTreeSet<(Time, WaitQueueTicket)>,
    /// The clients that wait for a list or a stream, by key.
    keys: BTreeSet<(u32, WaitQueueTicket)>,
    /// The clients in `WAIT`, by required number of replicas and offset.
    acknowledgements: BTreeSet<(u8, u64, WaitQueueTicket)>,
}

impl BlockedClientQueue {
    pub(super) fn clear(&mut self) {
        self.queue.clear();
        self.deadlines.clear();
        self.keys.clear();
        self.acknowledgements.clear();
    }

    pub(super) fn push(&mut self, slot: ConnSlot, blocked: BlockingOperation) -> WaitQueueTicket {
        let ticket = self.queue.push(slot);
        let (condition, until) = wait_condition(blocked);
        if until != Time::NEVER {
            self.deadlines.insert((until, ticket));
        }
        match condition {
            WaitCondition::Key(key) => self.keys.insert((key, ticket)),
            WaitCondition::Replicas(count, offset) => {
                self.acknowledgements.insert((count, offset, ticket))
            }
        };
        ticket
    }

    /// Removes a client. `blocked` must be the value with which it was added.
    pub(super) fn remove(&mut self, ticket: WaitQueueTicket, blocked: BlockingOperation) {
        self.queue.remove(ticket);
        let (condition, until) = wait_condition(blocked);
        self.deadlines.remove(&(until, ticket));
        match condition {
            WaitCondition::Key(key) => self.keys.remove(&(key, ticket)),
            WaitCondition::Replicas(count, offset) => {
                self.acknowledgements.remove(&(count, offset, ticket))
            }
        };
    }

    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    pub(super) fn len(&self) -> usize {
        self.queue.len()
    }

    /// Returns the clients that have timed out, and those in `WAIT` that have enough replicas,
    /// newest first. `acknowledged` counts the replicas at an offset, and must not increase with
    /// the offset.
    pub(super) fn due_clients(
        &self,
        now: Time,
        acknowledged: impl Fn(u64) -> u32,
    ) -> Vec<ConnSlot> {
        let over = self.deadlines.range(..=(now, WaitQueueTicket::LAST));
        let mut due: Vec<WaitQueueTicket> = over.map(|(_, ticket)| *ticket).collect();
        let mut next = self.acknowledgements.first();
        while let Some(&(replicas, offset, ticket)) = next {
            let passed = if acknowledged(offset) >= u32::from(replicas) {
                due.push(ticket);
                (replicas, offset, ticket)
            } else {
                (replicas, u64::MAX, WaitQueueTicket::LAST)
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
            .filter_map(|ticket| self.queue.tickets.get(ticket));
        slots.copied().collect()
    }

    /// Returns the clients that wait for `key`, oldest first.
    pub(super) fn on_key(&self, key: u32) -> impl Iterator<Item = ConnSlot> {
        let waiting = self
            .keys
            .range((key, WaitQueueTicket::FIRST)..=(key, WaitQueueTicket::LAST));
        waiting.filter_map(|(_, ticket)| self.queue.tickets.get(ticket).copied())
    }

    /// Returns all clients, newest first.
    pub(super) fn newest_first(&self) -> Vec<ConnSlot> {
        self.queue.tickets.values().rev().copied().collect()
    }
}

/// The condition that a blocking command waits for.
enum WaitCondition {
    Key(u32),
    /// This many replicas must acknowledge this offset.
    Replicas(u8, u64),
}

/// Returns the condition and the deadline of a blocking command.
fn wait_condition(blocked: BlockingOperation) -> (WaitCondition, Time) {
    match blocked {
        BlockingOperation::List { key, until, .. }
        | BlockingOperation::Stream { key, until, .. } => (WaitCondition::Key(key), until),
        BlockingOperation::Wait {
            replicas,
            offset,
            until,
            ..
        } => (WaitCondition::Replicas(replicas, offset), until),
        BlockingOperation::No
        | BlockingOperation::Postponed(_)
        | BlockingOperation::Released(_)
        | BlockingOperation::Forwarded => {
            unreachable!("only a blocking command is in the line of the blocked")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::valkey::{RequestTag, WriteId};
    use proptest::prelude::*;

    #[test]
    fn a_wait_queue_is_fifo_and_supports_removal() {
        let mut queue = WaitQueue::default();
        let tickets: Vec<_> = [5, 3, 9].map(|slot| queue.push(ConnSlot(slot))).into();
        queue.remove(tickets[1]);
        queue.remove(tickets[1]);
        assert_eq!(queue.len(), 2);
        assert_eq!(
            [queue.pop(), queue.pop(), queue.pop()],
            [Some(ConnSlot(5)), Some(ConnSlot(9)), None]
        );
    }

    #[test]
    fn blocked_clients_are_found_by_key_and_by_deadline() {
        let list = |key, until| BlockingOperation::List {
            tag: RequestTag::own(0),
            key,
            write: WriteId::NONE,
            until,
        };
        let wait = BlockingOperation::Wait {
            tag: RequestTag::own(0),
            replicas: 1,
            offset: 5,
            until: Time(70),
            setslot: None,
        };
        let mut queue = BlockedClientQueue::default();
        let first = queue.push(ConnSlot(1), list(4, Time(50)));
        queue.push(ConnSlot(2), list(4, Time::NEVER));
        queue.push(ConnSlot(3), wait);
        queue.push(ConnSlot(4), list(7, Time(90)));

        let on_key: Vec<_> = queue.on_key(4).collect();
        assert_eq!(on_key, [ConnSlot(1), ConnSlot(2)]);
        assert_eq!(queue.due_clients(Time(49), |_| 0), []);
        assert_eq!(
            queue.due_clients(Time(90), |_| 0),
            [ConnSlot(4), ConnSlot(3), ConnSlot(1)]
        );
        queue.remove(first, list(4, Time(50)));
        assert_eq!(queue.due_clients(Time(69), |_| 0), []);
        assert_eq!(queue.on_key(4).next(), Some(ConnSlot(2)));
        assert_eq!(
            queue.newest_first(),
            [ConnSlot(4), ConnSlot(3), ConnSlot(2)]
        );
    }

    proptest! {
        #[test]
        fn wait_is_due_with_enough_replicas_or_at_its_timeout(
            waits in prop::collection::vec((0_u8..5, 0_u64..8, 1_u64..20), 0..40),
            replicas_at in prop::collection::vec(0_u64..8, 0..4),
            now in 0_u64..6,
        ) {
            let acknowledged = |offset| replicas_at.iter().filter(|at| **at >= offset).count() as u32;
            let (mut queue, mut due) = (BlockedClientQueue::default(), Vec::new());
            for (slot, (replicas, offset, until)) in (0..).map(ConnSlot).zip(waits) {
                if acknowledged(offset) >= u32::from(replicas) || until <= now {
                    due.insert(0, slot);
                }
                let (tag, until) = (RequestTag::own(0), Time(until));
                queue.push(slot, BlockingOperation::Wait { tag, replicas, offset, until, setslot: None });
            }
            prop_assert_eq!(queue.due_clients(Time(now), acknowledged), due);
        }
    }
}
