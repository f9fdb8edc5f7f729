//! The replication backlog.

use std::collections::VecDeque;

use crate::valkey::{KeyDumpId, MessageId, ReplOp, ReplStreamEntry, WriteId};
use rebound_engine::{PackedRows, Time, memory};

/// The number of entries that are kept unpacked. A backlog of 64 MB has millions.
const RECENT_ENTRIES: usize = 1 << 17;
/// The number of entries that are packed at a time.
const PACKED_AT_ONCE: usize = 1 << 12;

/// `repl_backlog`: the latest part of the stream.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Backlog {
    /// The entries before `recent`. `None` if there are none.
    older: Option<Box<PackedReplStream>>,
    recent: VecDeque<ReplStreamEntry>,
    /// The offset before the first entry.
    start: u64,
    /// The offset after the last one.
    end: u64,
    /// The offset from which `repl_backlog == NULL`, so that no partial resync is possible. A
    /// restarted replica has no backlog until it connects.
    missing_from: Option<u64>,
    /// The offset at which the replicas' output buffers were last checked.
    pub(super) checked_offset: u64,
    /// `repl_no_replicas_since`, as `replicationCron` has noticed it.
    pub(super) unused_since: Option<Time>,
}

impl Backlog {
    /// Creates an empty backlog at `offset`.
    pub(super) fn start_at(&mut self, offset: u64) {
        self.older = None;
        self.recent.clear();
        self.start = offset;
        self.end = offset;
        self.missing_from = None;
        self.checked_offset = offset;
        self.unused_since = None;
    }

    pub(super) fn starts_at(&self, offset: u64) -> bool {
        self.start == offset
    }

    /// Frees the backlog. It is missing until the next `start_at`.
    pub(super) fn forget(&mut self) {
        self.older = None;
        self.recent.clear();
        self.missing_from.get_or_insert(self.end);
        self.end = self.start;
    }

    pub(super) fn is_missing(&self) -> bool {
        self.missing_from.is_some()
    }

    /// Returns the offset at which the backlog was freed, if it is missing.
    pub(super) fn missing_from(&self) -> Option<u64> {
        self.missing_from
    }

    #[inline]
    pub(super) fn push(&mut self, end: u64, op: ReplOp) {
        if self.recent.len() == RECENT_ENTRIES {
            self.pack();
        }
        self.end = end;
        self.recent.push_back(ReplStreamEntry {
            end: end.into(),
            op,
        });
    }

    #[cold]
    fn pack(&mut self) {
        let older = self.older.get_or_insert_default();
        for entry in self.recent.drain(..PACKED_AT_ONCE) {
            older.push(entry);
        }
    }

    /// Returns the memory in use, in bytes.
    pub(super) fn memory(&self) -> u64 {
        let older = self.older.as_ref().map_or(0, |older| older.rows.memory());
        older + memory::of_list::<ReplStreamEntry>(self.recent.len())
    }

    /// Drops the oldest entries beyond `size` bytes, but none after the offset `sent`.
    #[inline]
    pub(super) fn trim(&mut self, size: u64, sent: u64) {
        while self.end - self.start > size
            && let Some(end) = self.remove_first(sent)
        {
            self.start = end;
        }
    }

    /// Removes the oldest entry unless it ends after `sent`, and returns its end.
    #[inline]
    fn remove_first(&mut self, sent: u64) -> Option<u64> {
        let Some(older) = &mut self.older else {
            let end = self.recent.front()?.end.bytes();
            return (end <= sent).then(|| {
                self.recent.pop_front();
                end
            });
        };
        let end = older.end_of(0).filter(|end| *end <= sent)?;
        older.rows.remove_first();
        if older.rows.is_empty() {
            self.older = None;
        }
        Some(end)
    }

    /// Returns whether a partial resync can start at the byte after `offset`.
    pub(super) fn covers(&self, offset: u64) -> bool {
        !self.is_missing() && offset >= self.start && offset <= self.end
    }

    /// Visits the entries after `offset`. It searches from the end, which is usually near.
    #[inline]
    pub(super) fn for_each_after(&self, offset: u64, mut visit: impl FnMut(ReplStreamEntry)) {
        let mut first = self.recent.len();
        while first > 0 && self.recent[first - 1].end.bytes() > offset {
            first -= 1;
        }
        if first == 0
            && let Some(older) = &self.older
        {
            older.for_each_after(offset, &mut visit);
        }
        (first..self.recent.len()).for_each(|index| visit(self.recent[index]));
    }
}

/// Stream entries in about four bytes each.
#[derive(Clone, Debug, Default, Hash)]
struct PackedReplStream {
    /// The end offset, the index in `templates`, and the two [`variable_fields_mut`].
    rows: PackedRows<4>,
    /// The distinct operations, with their operands set to zero.
    templates: Vec<ReplOp>,
}

impl PackedReplStream {
    fn push(&mut self, ReplStreamEntry { end, mut op }: ReplStreamEntry) {
        let [first, second] =
            variable_fields_mut(&mut op).map(|operand| operand.map_or(0, std::mem::take));
        let known = self.templates.iter().position(|template| *template == op);
        let template = known.unwrap_or_else(|| {
            self.templates.push(op);
            self.templates.len() - 1
        });
        (self.rows).push([end.bytes(), template as u64, first.into(), second.into()]);
    }

    fn end_of(&self, index: usize) -> Option<u64> {
        self.rows.get(index).map(|[end, ..]| end)
    }

    #[cold]
    fn for_each_after(&self, offset: u64, visit: &mut dyn FnMut(ReplStreamEntry)) {
        let is_after = |index: &usize| self.end_of(*index) > Some(offset);
        let after = (0..self.rows.len()).rev().take_while(is_after).count();
        for [end, template, first, second] in self.rows.iter_from(self.rows.len() - after) {
            let mut op = self.templates[template as usize];
            for (operand, value) in variable_fields_mut(&mut op)
                .into_iter()
                .zip([first, second])
            {
                if let Some(operand) = operand {
                    *operand = value as u32;
                }
            }
            let end = end.into();
            visit(ReplStreamEntry { end, op });
        }
    }
}

/// Returns the fields of an operation that have many different values in a run.
fn variable_fields_mut(op: &mut ReplOp) -> [Option<&mut u32>; 2] {
    match op {
        ReplOp::Set(key, WriteId(value))
        | ReplOp::Incr(key, WriteId(value))
        | ReplOp::Del(key, WriteId(value))
        | ReplOp::LPush(key, WriteId(value))
        | ReplOp::LPop(key, WriteId(value))
        | ReplOp::RPush(key, WriteId(value))
        | ReplOp::XAdd(key, WriteId(value))
        | ReplOp::Publish(key, MessageId(value))
        | ReplOp::Restore(key, KeyDumpId(value))
        | ReplOp::ExpireAt(key, value) => [Some(key), Some(value)],
        ReplOp::Expired(key) => [Some(key), None],
        ReplOp::FlushAll(WriteId(write)) => [None, Some(write)],
        ReplOp::Ping
        | ReplOp::GetAck
        | ReplOp::HandOver(_)
        | ReplOp::HandOverOff
        | ReplOp::TakeOver(_)
        | ReplOp::ImportBegins(_)
        | ReplOp::Import(..)
        | ReplOp::ImportEnds(_)
        | ReplOp::SetSlot(..) => [None, None],
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::valkey::Addr;
    use crate::valkey::server::execute::stream_bytes;

    /// Bytes that a PING adds to the stream, as recorded.
    const PING_BYTES: u64 = 14;

    fn after(backlog: &Backlog, offset: u64) -> Vec<(u64, ReplOp)> {
        let mut entries = Vec::new();
        backlog.for_each_after(offset, |entry| entries.push((entry.end.bytes(), entry.op)));
        entries
    }

    #[test]
    fn the_backlog_covers_what_it_holds() {
        let mut backlog = Backlog::default();
        backlog.start_at(100);
        for n in 1..=10 {
            backlog.push(100 + n * PING_BYTES, ReplOp::Ping);
        }
        assert_eq!(stream_bytes(ReplOp::Ping), PING_BYTES);
        assert!(backlog.covers(100) && backlog.covers(240) && !backlog.covers(99));
        assert!(!backlog.covers(241));
        assert_eq!(after(&backlog, 212).len(), 2);
        backlog.trim(50, u64::MAX);
        assert!(!backlog.covers(100) && backlog.covers(240));
        assert!(after(&backlog, 0).len() <= 4);
    }

    #[test]
    fn packed_entries_are_sent_and_trimmed_like_recent_ones() {
        let op = |n: u32| match n % 4 {
            0 => ReplOp::Set(n % 100, WriteId(n)),
            1 => ReplOp::Expired(n),
            2 => ReplOp::HandOver(Addr(n as u16 % 3)),
            _ => ReplOp::Del(7, WriteId::NONE),
        };
        let count = (RECENT_ENTRIES + 2 * PACKED_AT_ONCE) as u32;
        let all: Vec<_> = (1..=count).map(|n| (10 * u64::from(n), op(n))).collect();
        let mut backlog = Backlog::default();
        all.iter().for_each(|(end, op)| backlog.push(*end, *op));
        assert!(backlog.older.is_some());
        assert!(after(&backlog, 50) == all[5..]);
        backlog.trim(0, 1_005);
        assert!(backlog.starts_at(1_000), "unsent entries stay");
        backlog.trim(30, u64::MAX);
        assert_eq!(after(&backlog, 0), all[all.len() - 3..]);
    }
}
