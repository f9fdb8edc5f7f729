//! The queue of pending events, a hierarchical timing wheel (Varghese and Lauck, 1987).
//!
//! Time is counted in ticks, and a tick's number is split into digits. An event lies in the bucket
//! of the highest digit in which its tick differs from the current one, so buckets are wider the
//! further ahead they are. When a bucket is due, its events cascade into narrower ones. Most
//! buckets hold one event, which is then next without any comparison. Only events of the same tick
//! are sorted, by a heap.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};
use std::hint::select_unpredictable;

use crate::arena::{ListArena, ListIndex};
use crate::memory;
use crate::time::Time;

/// A tick is 2⁹ ns, which is less than a server takes for a command.
const TICK_BITS: u32 = 9;

/// The lowest digit spans half a millisecond, which is more than most network delays.
const DIGIT_BITS: u32 = 10;

/// Four digits span six days. Anything later shares the last tick.
const DIGITS: u32 = 4;
const LAST_TICK: u64 = (1 << (DIGITS * DIGIT_BITS)) - 1;

/// One bucket for each value of each digit. A two-level bitmap marks the occupied ones.
const BUCKETS: usize = (DIGITS as usize) << DIGIT_BITS;
const _: () = assert!(BUCKETS == 64 * 64);

/// A tick with this many events is part of a burst, which is likely to continue in the next tick.
const BURST: usize = 6;

/// The number of events that [`EventQueue::fill_lookahead`] pops early.
pub(crate) const AHEAD: usize = 12;

/// The memory of an event is likely to stay in the cache for this many pushes after its own.
pub(crate) const CACHED_PUSHES: u32 = 2_048;

/// A pending event.
#[derive(Copy, Clone)]
struct QueueEntry<E> {
    at: Time,
    /// The tie in the upper half and the insertion number in the lower, so no two are equal.
    order: u64,
    event: E,
}

/// The time, order and index of an entry in the heap.
type TimerHeapEntry = Reverse<(Time, u64, ListIndex)>;

/// A priority queue ordered by (time, tie, insertion number).
///
/// If every tie is zero, events at the same time come out in the order in which they were pushed.
/// Events cannot be cancelled, so the receiver must ignore a stale timer when it fires.
pub struct EventQueue<E> {
    entries: ListArena<QueueEntry<E>>,
    /// The earliest entries in order, [popped early](Self::fill_lookahead) for prefetching.
    ahead: VecDeque<QueueEntry<E>>,
    /// A time after all of `ahead`. An event at or after it cannot precede them.
    horizon: Time,
    /// The other entries up to the end of the current tick.
    due: BinaryHeap<TimerHeapEntry>,
    /// All later entries. Each bucket is unordered, and entirely earlier than the next.
    buckets: Box<[ListIndex; BUCKETS]>,
    /// One bit per occupied bucket.
    occupied: [u64; 64],
    /// One bit per nonzero word of `occupied`.
    occupied_words: u64,
    /// The current tick. Its lowest digit may lag behind the latest event, which moves no entry.
    present: u64,
    /// Prefetch cursors that walk the next single-tick bucket and the next wider one, while the
    /// events of the current bucket run.
    cursors: [ListIndex; 2],
    pushed: u32,
    popped: u32,
}

impl<E: Copy> Default for EventQueue<E> {
    fn default() -> Self {
        EventQueue {
            entries: ListArena::default(),
            ahead: VecDeque::new(),
            horizon: Time::ZERO,
            due: BinaryHeap::new(),
            buckets: Box::new([ListIndex::END; BUCKETS]),
            occupied: [0; 64],
            occupied_words: 0,
            present: 0,
            cursors: [ListIndex::END; 2],
            pushed: 0,
            popped: 0,
        }
    }
}

#[inline]
fn tick(at: Time) -> u64 {
    (at.0 >> TICK_BITS).min(LAST_TICK)
}

impl<E: Copy> EventQueue<E> {
    /// Adds `event` at time `at`. Of events at equal times the one with the smaller `tie`
    /// comes first, and with equal ties the one pushed first.
    ///
    /// # Panics
    /// After 2³² pushes since the last `clear`: a run's event budget is far below
    /// that.
    #[inline(always)]
    pub fn push(&mut self, at: Time, tie: u32, event: E) {
        self.pushed = (self.pushed.checked_add(1)).expect("fewer than 2^32 events in one run");
        let order = u64::from(tie) << 32 | u64::from(self.pushed);
        if at >= self.horizon
            && !self.entries.is_full()
            && let Some(bucket) = self.bucket_of(at)
        {
            let first = &mut self.buckets[bucket];
            *first = self
                .entries
                .insert(*first, || QueueEntry { at, order, event });
            return self.mark_occupied(bucket);
        }
        self.push_slow(at, order, event);
    }

    #[inline]
    fn push_to_wheel(&mut self, entry: QueueEntry<E>) {
        let id = self.entries.insert(ListIndex::END, || entry);
        self.insert_into_bucket(id, entry.at);
    }

    /// The slow path of `push`, which can also insert into `ahead`. To keep that short, it moves
    /// the last entry back to the wheel.
    #[inline(never)]
    fn push_slow(&mut self, at: Time, order: u64, event: E) {
        let entry = QueueEntry { at, order, event };
        let mut lookahead = self.ahead.iter();
        let Some(place) = lookahead.position(|other| (other.at, other.order) > (at, order)) else {
            return self.push_to_wheel(entry);
        };
        self.ahead.insert(place, entry);
        if self.ahead.len() > 2 * AHEAD
            && let Some(last) = self.ahead.pop_back()
        {
            self.push_to_wheel(last);
        }
    }

    #[inline]
    fn insert_into_bucket(&mut self, id: ListIndex, at: Time) {
        let Some(bucket) = self.bucket_of(at) else {
            return self.make_due(id);
        };
        self.entries[id].next = std::mem::replace(&mut self.buckets[bucket], id);
        self.mark_occupied(bucket);
    }

    /// Returns the bucket for `at`, or `None` up to the end of the current tick.
    #[inline]
    fn bucket_of(&self, at: Time) -> Option<usize> {
        let by_digit = |tick: u64, digit: u32| {
            let value = (tick >> (digit * DIGIT_BITS)) as usize % (1 << DIGIT_BITS);
            (digit as usize) << DIGIT_BITS | value
        };

        let ticks = at.0 >> TICK_BITS;
        if ticks <= self.present {
            return None;
        }

        let higher = (ticks ^ self.present) >> DIGIT_BITS;
        if higher >> DIGIT_BITS == 0 {
            // Random delays decide between the two digits, so a branch would often be mispredicted.
            let lowest = by_digit(ticks, 0);
            let second = by_digit(ticks, 1);
            return Some(select_unpredictable(higher == 0, lowest, second));
        }

        let digit = (tick(at) ^ self.present).checked_ilog2()? / DIGIT_BITS;
        Some(by_digit(tick(at), digit) % BUCKETS)
    }

    #[inline]
    fn mark_occupied(&mut self, bucket: usize) {
        self.occupied[bucket / 64] |= 1 << (bucket % 64);
        self.occupied_words |= 1 << (bucket / 64);
    }

    #[inline(never)]
    fn make_due(&mut self, id: ListIndex) {
        let QueueEntry { at, order, .. } = self.entries[id].value;
        self.due.push(Reverse((at, order, id)));
    }

    /// Pops the earliest event if it is before `end`.
    #[inline]
    pub(crate) fn pop_before(&mut self, end: Time) -> Option<(Time, E)> {
        if let Some(&QueueEntry { at, event, .. }) = self.ahead.front() {
            return (at < end).then(|| {
                self.ahead.pop_front();
                self.popped += 1;
                (at, event)
            });
        }
        let id = self.unlink_earliest()?;
        let QueueEntry { at, event, .. } = self.entries[id].value;
        if at >= end {
            self.insert_into_bucket(id, at);
            return None;
        }
        self.entries.remove(id);
        self.popped += 1;
        Some((at, event))
    }

    /// Returns the time of the earliest event, or [`Time::NEVER`] if there is none.
    pub(crate) fn earliest_time(&mut self) -> Time {
        if let Some(first) = self.ahead.front() {
            return first.at;
        }
        self.unlink_earliest().map_or(Time::NEVER, |id| {
            let at = self.entries[id].value.at;
            self.insert_into_bucket(id, at);
            at
        })
    }

    /// Pops the earliest event. Events at [`Time::NEVER`] are never popped.
    #[inline]
    pub fn pop(&mut self) -> Option<(Time, E)> {
        self.pop_before(Time::NEVER)
    }

    /// Unlinks the earliest entry from the heap or from its bucket.
    #[inline(always)]
    fn unlink_earliest(&mut self) -> Option<ListIndex> {
        while self.due.is_empty() {
            let (bucket, first) = self.empty_first_bucket()?;
            let link = &self.entries[first];
            let is_one_tick = bucket >> DIGIT_BITS == 0;
            // The only entry of the first bucket is the earliest, and need not cascade.
            if link.next == ListIndex::END {
                if !is_one_tick {
                    self.present = tick(link.value.at);
                }
                return Some(first);
            }
            self.cascade(bucket, first);
        }
        self.due.pop().map(|Reverse((.., id))| id)
    }

    /// Empties the first occupied bucket, and returns its index and its list.
    #[inline]
    fn empty_first_bucket(&mut self) -> Option<(usize, ListIndex)> {
        let word = self.occupied_words.trailing_zeros() as usize;
        let bits = self.occupied.get_mut(word)?;
        let bucket = word * 64 + bits.trailing_zeros() as usize % 64;
        *bits &= *bits - 1;
        self.occupied_words &= self.occupied_words - u64::from(*bits == 0);
        let first = std::mem::replace(&mut self.buckets[bucket], ListIndex::END);
        Some((bucket, first))
    }

    /// Advances the current tick to the start of `bucket`, and redistributes its entries.
    #[inline(never)]
    fn cascade(&mut self, bucket: usize, first: ListIndex) {
        let lower_bits = (bucket as u32 >> DIGIT_BITS) * DIGIT_BITS;
        self.present = tick(self.entries[first].value.at) >> lower_bits << lower_bits;
        let mut id = first;
        while let Some(link) = self.entries.get(id) {
            let next = link.next;
            self.insert_into_bucket(id, link.value.at);
            id = next;
        }
        let replay = self.buckets[(bucket + 1) % BUCKETS];
        if lower_bits > 0 {
            self.cursors = [ListIndex::END, replay];
        } else if self.due.len() >= BURST {
            self.cursors[0] = replay;
        }
    }

    /// Moves the next events into `ahead`, as long as they are near. Advancing to a distant one
    /// would send everything that is pushed before it through the heap.
    #[inline]
    pub(crate) fn fill_lookahead(&mut self) {
        while self.ahead.len() < AHEAD
            && self.is_next_near()
            && let Some(id) = self.unlink_earliest()
        {
            let entry = self.entries[id].value;
            self.entries.remove(id);
            self.ahead.push_back(entry);
            self.horizon = Time(entry.at.0.saturating_add(1));
        }
        for cursor in &mut self.cursors {
            self.entries.advance(cursor);
        }
    }

    /// Returns whether the next entry differs from the current tick only in the lowest digit, or
    /// lies in the following wider bucket.
    #[inline]
    fn is_next_near(&self) -> bool {
        const WORDS: u32 = (1 << DIGIT_BITS) / 64;
        let replay = ((self.present >> DIGIT_BITS) + 1) as usize % (1 << DIGIT_BITS);
        self.occupied_words.trailing_zeros() < WORDS
            || !self.due.is_empty()
            || self.buckets[1 << DIGIT_BITS | replay] != ListIndex::END
    }

    /// Returns the event that follows `others` others, if it is in `ahead`.
    #[inline]
    pub(crate) fn lookahead(&self, others: usize) -> Option<E> {
        self.ahead.get(others).map(|entry| entry.event)
    }

    /// Guesses an event that is due soon, and whose memory may have left the cache. It skips some,
    /// and may return one that has already run.
    #[inline]
    pub(crate) fn guess_upcoming_event(&mut self) -> Option<E> {
        let mut cursors = self.cursors.iter_mut();
        let entry = cursors.find_map(|cursor| self.entries.advance(cursor))?;
        let later_pushes = self.pushed - entry.order as u32;
        (later_pushes >= CACHED_PUSHES).then_some(entry.event)
    }

    /// Returns the bytes that `pending` events take if all are due at once.
    pub(crate) fn memory(pending: usize) -> u64 {
        ListArena::<QueueEntry<E>>::memory(pending) + memory::of_list::<TimerHeapEntry>(pending)
    }

    /// Returns the number of pending events.
    pub fn len(&self) -> usize {
        (self.pushed - self.popped) as usize
    }

    /// Returns whether no event is pending.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Removes all events and keeps the allocations.
    pub(crate) fn clear(&mut self) {
        self.entries.clear();
        self.ahead.clear();
        self.horizon = Time::ZERO;
        self.due.clear();
        while self.empty_first_bucket().is_some() {}
        self.present = 0;
        self.cursors = [ListIndex::END; 2];
        self.pushed = 0;
        self.popped = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        /// Whatever is pushed and popped in whatever interleaving, the queue agrees with a
        /// sorted list.
        #[test]
        fn pops_in_order_of_time_tie_and_insertion(
            // Times within a tick, and of more and more digits.
            range in prop::sample::select(vec![50, 5_000, 40_000_000, 30_000_000_000, u64::MAX]),
            steps in prop::collection::vec((any::<u64>(), 0u32..3, any::<bool>()), 0..400),
            lines_up_every in prop::sample::select(vec![1, 7, 60, usize::MAX]),
        ) {
            let mut queue = EventQueue::default();
            let mut sorted: Vec<(u64, u32, usize)> = Vec::new();
            for (number, (at, tie, pop)) in steps.into_iter().enumerate() {
                let at = at % range;
                queue.push(Time(at), tie, number);
                sorted.push((at, tie, number));
                if (number + 1) % lines_up_every == 0 {
                    queue.fill_lookahead();
                }
                if pop {
                    sorted.sort_unstable();
                    let (at, _, event) = sorted.remove(0);
                    prop_assert_eq!(queue.pop(), Some((Time(at), event)));
                }
            }
            sorted.sort_unstable();
            for (at, _, event) in sorted {
                prop_assert_eq!(queue.pop(), Some((Time(at), event)));
            }
            prop_assert_eq!(queue.pop(), None);
        }

        /// As a run uses it: events lie ahead of the present by spans of all sizes, it is asked for
        /// events that are not due yet, and it was used before.
        #[test]
        fn looking_ahead_changes_no_order(
            runs in prop::collection::vec(
                prop::collection::vec((any::<u64>(), 16_u32..64, any::<bool>()), 0..300), 2)
        ) {
            let mut queue = EventQueue::default();
            for steps in runs {
                queue.clear();
                let mut sorted = std::collections::BTreeSet::new();
                let mut now = Time::ZERO;
                for (number, (span, shift, push)) in steps.into_iter().enumerate() {
                    let ahead = Time(now.0 + (span >> shift));
                    if push {
                        queue.push(ahead, 0, number);
                        sorted.insert((ahead, number));
                        continue;
                    }
                    if span % 3 == 0 {
                        queue.fill_lookahead();
                    }
                    let lookahead = (0..).map_while(|others| queue.lookahead(others));
                    prop_assert!(lookahead.zip(&sorted).all(|(event, (_, next))| event == *next));
                    let earliest = sorted.first().map_or(Time::NEVER, |(at, _)| *at);
                    if span % 2 == 0 {
                        prop_assert_eq!(queue.earliest_time(), earliest);
                    }
                    let due = if earliest < ahead { sorted.pop_first() } else { None };
                    prop_assert_eq!(queue.pop_before(ahead), due);
                    prop_assert_eq!(queue.len(), sorted.len());
                    now = earliest.min(ahead);
                }
            }
        }
    }

    /// Events that are spread thinly, and a burst.
    #[test]
    fn most_old_events_are_foreseen_shortly_before_they_come() {
        for apart in [20_000, 20] {
            let mut queue = EventQueue::default();
            for event in 0..10_000 + u64::from(CACHED_PUSHES) {
                queue.push(Time(event * apart), 0, event);
            }
            let mut foreseen = std::collections::BTreeSet::new();
            while let Some((_, now)) = queue.pop() {
                foreseen.extend(
                    queue
                        .guess_upcoming_event()
                        .filter(|soon| (now + 1..now + 60).contains(soon)),
                );
            }
            assert!(foreseen.len() > 9_000, "{}", foreseen.len());
            assert!(foreseen.last() < Some(&10_000), "the latest are cached");
        }
    }

    /// Each would be put at the head of an ever longer line.
    #[test]
    fn ever_earlier_events_do_not_grow_the_lookahead() {
        let mut queue = EventQueue::default();
        for event in (0..1_000).rev() {
            queue.push(Time(event), 0, event);
            queue.fill_lookahead();
        }
        assert_eq!(queue.ahead.len(), 2 * AHEAD);
        let popped = std::iter::from_fn(|| queue.pop());
        assert!(popped.map(|(_, event)| event).eq(0..1_000));
    }

    #[test]
    fn equal_times_come_out_first_in_first_out() {
        let mut queue = EventQueue::default();
        for event in 0..100 {
            queue.push(Time(7), 0, event);
        }
        for event in 0..100 {
            assert_eq!(queue.pop(), Some((Time(7), event)));
        }
    }
}
