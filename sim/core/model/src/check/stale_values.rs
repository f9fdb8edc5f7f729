//! Detection of stale reads, which `stale-read` reports.
//!
//! Two writes are ordered only if one ended before the other was issued. A read is stale if a write
//! to its key was acknowledged before the read was issued, and that write is ordered after the
//! write whose value was returned. So a read that two overlapping writes could explain is never
//! stale.

use super::history::{CommandRef, CompletedRead, HistoryCheckScope, HistoryEvent};
use crate::trace::Event;
use rebound_client::{WriteRange, WrittenKeys};
use rebound_engine::{Time, memory};
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{Addr, StoredValue, WriteEffect, WriteId};

/// One write of the run. Its [`WriteId`] is its index.
#[derive(Copy, Clone, Debug)]
pub(crate) struct WriteRecord {
    /// The time at which its command was issued.
    pub(crate) issued_at: Time,
    /// The time of its acknowledgement. [`Time::NEVER`] means that it has none, so it may take
    /// effect at any time or not at all.
    pub(crate) acknowledged_at: Time,
    pub(crate) command: CommandRef,
    key: u32,
    /// The write to its key that was acknowledged just before this one, or [`WriteId::NONE`].
    previous: WriteId,
    /// The last-issued write among this one and those of its key that were acknowledged earlier.
    newest: WriteId,
}

/// The write history of one key.
#[derive(Copy, Clone, Debug)]
struct KeyVersions {
    /// The latest acknowledged write, or [`WriteId::NONE`].
    latest: WriteId,
    /// The number of unacknowledged deletions. Any of them can explain a missing value.
    removals_open: u32,
    /// The time at which the latest deletion was acknowledged.
    removed_at: Option<Time>,
}

const UNTOUCHED: KeyVersions = KeyVersions {
    latest: WriteId::NONE,
    removals_open: 0,
    removed_at: None,
};

/// A read that returned an overwritten value.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct DetectedStaleRead {
    /// The client, the command's number and its kind.
    pub command: CommandRef,
    /// The address of the node that replied.
    pub from: Addr,
    /// The key that was read.
    pub key: u32,
    /// The value that was returned.
    pub value: StoredValue,
    /// The time at which the read was issued.
    pub issued: Time,
    /// The first acknowledged write that overwrote the value.
    pub overwritten_by: WriteId,
}

/// Finds stale reads in a stream of trace events.
#[derive(Debug, Default)]
pub struct StaleReadDetector {
    scope: HistoryCheckScope,
    writes: Vec<WriteRecord>,
    keys: Vec<KeyVersions>,
}

impl StaleReadDetector {
    /// Creates a detector for runs of `plan`.
    pub fn new(plan: &Plan) -> StaleReadDetector {
        StaleReadDetector {
            scope: HistoryCheckScope::new(plan, |group| plan.accepts_stale_reads(group)),
            ..StaleReadDetector::default()
        }
    }

    /// Prepares for a new run and keeps the allocations.
    pub(crate) fn reset(&mut self) {
        self.writes.clear();
        self.keys.clear();
    }

    pub(crate) fn memory(&self) -> u64 {
        memory::of_list::<WriteRecord>(self.writes.len())
            + memory::of_list::<KeyVersions>(self.keys.len())
    }

    pub(crate) fn write_record(&self, write: WriteId) -> Option<&WriteRecord> {
        self.writes.get(write.0 as usize)
    }

    /// Processes an event, and returns the stale read that it completes, if any.
    #[inline(always)]
    pub fn observe(&mut self, now: Time, event: &Event) -> Option<DetectedStaleRead> {
        match HistoryEvent::of(now, event)? {
            HistoryEvent::Issued {
                command,
                writes,
                keys,
            } => {
                self.on_issued(now, command, writes, keys);
                None
            }
            HistoryEvent::Read(read) => self.read(read),
            HistoryEvent::Served { writes, .. } => {
                for write in writes.first.0..writes.first.0 + u32::from(writes.count) {
                    self.on_acknowledged(now, WriteId(write));
                }
                None
            }
        }
    }

    #[inline(always)]
    fn key_versions_mut(&mut self, key: u32) -> &mut KeyVersions {
        let index = key as usize;
        if index >= self.keys.len() {
            self.keys.resize(index + 1, UNTOUCHED);
        }
        &mut self.keys[index]
    }

    #[inline(always)]
    fn on_issued(&mut self, now: Time, command: CommandRef, writes: WriteRange, keys: WrittenKeys) {
        for index in 0..writes.count {
            let key = keys.key(index);
            self.writes.push(WriteRecord {
                issued_at: now,
                acknowledged_at: Time::NEVER,
                command,
                key,
                previous: WriteId::NONE,
                newest: WriteId::NONE,
            });
            if command.2.writes() == WriteEffect::Removes {
                self.key_versions_mut(key).removals_open += 1;
            }
        }
    }

    /// Puts a write at the head of its key's list of acknowledged writes.
    #[inline(always)]
    fn on_acknowledged(&mut self, now: Time, write: WriteId) {
        let Some(&record) = self.write_record(write) else {
            return;
        };

        let state = self.key_versions_mut(record.key);
        let previous = std::mem::replace(&mut state.latest, write);
        if record.command.2.writes() == WriteEffect::Removes {
            state.removals_open -= 1;
            state.removed_at = Some(now);
        }

        // If the write that was issued last is not ordered after a value, no other is.
        let newest = self
            .write_record(previous)
            .map(|previous| previous.newest)
            .filter(|newest| self.writes[newest.0 as usize].issued_at > record.issued_at);
        let record = &mut self.writes[write.0 as usize];
        record.acknowledged_at = now;
        record.previous = previous;
        record.newest = newest.unwrap_or(write);
    }

    /// Returns the evidence if `read` is stale. Most reads return the newest value.
    #[inline(always)]
    fn read(&self, read: CompletedRead) -> Option<DetectedStaleRead> {
        let state = self.keys.get(read.key as usize)?;
        let latest = self.write_record(state.latest)?;
        if read.value == StoredValue::Text(latest.newest) {
            return None;
        }
        self.read_of_other_value(read, state)
    }

    #[inline(never)]
    fn read_of_other_value(
        &self,
        read: CompletedRead,
        state: &KeyVersions,
    ) -> Option<DetectedStaleRead> {
        let key = read.key;
        let value = read.value;
        let issued = read.issued_at;

        // Only writes that were acknowledged before the read was issued count.
        let mut latest = state.latest;
        while self.write_record(latest)?.acknowledged_at >= issued {
            latest = self.write_record(latest)?.previous;
        }
        let newest = self.write_record(latest)?.newest;

        let written = match value {
            // A deletion that is not acknowledged yet may explain the missing value.
            StoredValue::Absent if state.removals_open > 0 => return None,
            StoredValue::Absent => state.removed_at,
            StoredValue::Text(write) => Some(self.write_record(write)?.acknowledged_at),
            StoredValue::Number(_) | StoredValue::List(_) | StoredValue::Stream(_) => return None,
        };
        // `written` is `None` for a key that never had a value. Any write overwrites that.
        let overwrites = |write: WriteId| {
            let issued = self.writes[write.0 as usize].issued_at;
            written.is_none_or(|written| issued > written)
        };
        if !overwrites(newest) || !self.scope.covers_read(&read) {
            return None;
        }

        // The earliest overwriting write determines how long the value had been stale.
        let mut first = newest;
        let mut older = latest;
        while let Some(record) = self.write_record(older)
            && overwrites(record.newest)
        {
            if overwrites(older) {
                first = older;
            }
            older = record.previous;
        }

        Some(DetectedStaleRead {
            command: read.command,
            from: read.from,
            key,
            value,
            issued,
            overwritten_by: first,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::testing::{plan, read, write};
    use rebound_engine::Duration;
    use rebound_server::valkey::CommandKind;

    fn freshness() -> StaleReadDetector {
        StaleReadDetector::new(&plan("{}"))
    }

    fn at(millis: u64) -> Time {
        Time::ZERO + Duration::millis(millis)
    }

    /// SET of key 5, by its number, from then till then.
    fn set(freshness: &mut StaleReadDetector, number: u32, from: u64, until: Option<u64>) {
        for (at, event) in write(CommandKind::Set, number, 5, at(from), until.map(at)) {
            assert_eq!(freshness.observe(at, &event), None);
        }
    }

    /// The write that is said to have overwritten what a GET of key 5 was told.
    fn told(
        freshness: &mut StaleReadDetector,
        value: StoredValue,
        from: u64,
        until: u64,
    ) -> Option<u32> {
        let event = read(5, value, at(from), at(until));
        let stale = freshness.observe(at(until), &event)?;
        assert_eq!((stale.key, stale.issued), (5, at(from)));
        Some(stale.overwritten_by.0)
    }

    fn text(write: u32) -> StoredValue {
        StoredValue::Text(WriteId(write))
    }

    #[test]
    fn what_was_overwritten_before_the_read_is_stale() {
        let mut freshness = freshness();
        set(&mut freshness, 0, 0, Some(10));
        set(&mut freshness, 1, 20, Some(30));
        set(&mut freshness, 2, 40, Some(50));
        assert_eq!(told(&mut freshness, text(2), 60, 61), None);
        // Write 1 was the first to overwrite it.
        assert_eq!(told(&mut freshness, text(0), 60, 61), Some(1));
        assert_eq!(told(&mut freshness, text(1), 60, 61), Some(2));
        assert_eq!(told(&mut freshness, StoredValue::Absent, 60, 61), Some(0));
    }

    #[test]
    fn a_read_that_overlaps_a_write_may_return_either_value() {
        let mut freshness = freshness();
        set(&mut freshness, 0, 0, Some(10));
        set(&mut freshness, 1, 20, Some(30));
        assert_eq!(told(&mut freshness, text(0), 30, 60), None);
        assert_eq!(told(&mut freshness, text(0), 31, 60), Some(1));
    }

    #[test]
    fn overlapping_writes_are_unordered() {
        let mut freshness = freshness();
        for number in [0, 1] {
            let begin = &write(CommandKind::Set, number, 5, at(10), Some(at(20)))[0];
            freshness.observe(at(10), &begin.1);
        }
        for number in [0, 1] {
            let end = &write(CommandKind::Set, number, 5, at(10), Some(at(20)))[1];
            freshness.observe(at(20), &end.1);
        }
        assert_eq!(told(&mut freshness, text(0), 30, 31), None);
        assert_eq!(told(&mut freshness, text(1), 30, 31), None);
    }

    #[test]
    fn a_write_without_an_end_may_come_at_any_time() {
        let mut freshness = freshness();
        set(&mut freshness, 0, 0, None);
        set(&mut freshness, 1, 20, Some(30));
        assert_eq!(told(&mut freshness, text(0), 60, 61), None);
    }

    #[test]
    fn a_removal_explains_that_there_is_no_value() {
        let mut freshness = freshness();
        set(&mut freshness, 0, 0, Some(10));
        assert_eq!(told(&mut freshness, StoredValue::Absent, 11, 12), Some(0));
        let removal = write(CommandKind::Del, 1, 5, at(20), Some(at(30)));
        let [begin, end] = &removal[..] else {
            panic!("a begin and an end");
        };
        freshness.observe(begin.0, &begin.1);
        // It is under way.
        assert_eq!(told(&mut freshness, StoredValue::Absent, 21, 22), None);
        freshness.observe(end.0, &end.1);
        assert_eq!(told(&mut freshness, StoredValue::Absent, 31, 32), None);
        assert_eq!(told(&mut freshness, text(0), 31, 32), Some(1));
        set(&mut freshness, 2, 40, Some(50));
        assert_eq!(told(&mut freshness, StoredValue::Absent, 51, 52), Some(2));
    }

    #[test]
    fn a_new_run_knows_nothing_of_the_last() {
        let mut freshness = freshness();
        set(&mut freshness, 0, 0, Some(10));
        freshness.reset();
        assert_eq!(told(&mut freshness, StoredValue::Absent, 60, 61), None);
    }

    #[test]
    fn what_the_operator_writes_and_readers_of_replicas_are_left_out() {
        let plan = |readonly: bool, checks: &str| {
            let text = format!(
                r#"{{
                    "name": "test",
                    "nodes": [{{"name": "old"}}, {{"name": "new", "replica_of": "old"}}],
                    "clients": [{{"name": "app", "readonly": {readonly}}}],
                    "timeline": [
                        {{"at": "1s", "do": {{"command": {{"node": "old", "run": ["DEL 6"]}}}}}}
                    ],
                    "checks": {checks}
                }}"#
            );
            rebound_scenario::scenario::parse(&text, "test.json").expect("right")
        };
        let stale = |plan: Plan, key| {
            let mut freshness = StaleReadDetector::new(&plan);
            for (at, event) in write(CommandKind::Set, 0, key, at(0), Some(at(10))) {
                freshness.observe(at, &event);
            }
            let event = read(key, StoredValue::Absent, at(20), at(21));
            freshness.observe(at(21), &event).is_some()
        };
        assert!(stale(plan(false, "{}"), 5));
        assert!(!stale(plan(false, "{}"), 6));
        assert!(!stale(plan(true, "{}"), 5));
        let counted = r#"{"stale-read": {"readonly_clients": true}}"#;
        assert!(stale(plan(true, counted), 5));
    }
}
