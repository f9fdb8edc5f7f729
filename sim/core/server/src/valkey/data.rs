//! A server's dataset: its keys and values, and the IDs of the client writes that it has applied.

use std::collections::BTreeMap;

use crate::valkey::expires::KeyExpiryTable;
use crate::valkey::hash_slot::NAMED_KEYS;
use crate::valkey::key_writes::KeyWriteIndex;
use crate::valkey::slot_set::SlotSet;
use crate::valkey::{HashSlot, ReplOp, ReplyValuesRef, SlotRange, WriteId};
use rebound_engine::memory;

/// The value of a key.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
pub enum StoredValue {
    /// No such key.
    #[default]
    Absent,
    /// A string, identified by the write that set it.
    Text(WriteId),
    /// A counter.
    Number(u32),
    /// A list, as an index into the dataset's lists.
    List(u32),
    /// A stream with this many entries.
    Stream(u32),
}

/// The result of applying a write.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum WriteDuplicateStatus {
    /// The dataset did not contain the write, or the write is not a client's.
    First,
    /// The dataset already contained the write, because a client resent it.
    Again {
        /// The repetition changed the data.
        changed: bool,
    },
}

/// The values of a run's `MGET` replies, indexed by [`ReplyValuesRef`]. They do not fit into a message.
#[derive(Clone, Debug, Default)]
pub struct MgetValueTable(Vec<StoredValue>);

impl MgetValueTable {
    /// Removes all values and keeps the allocation.
    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }

    /// Stores the values of a reply.
    pub fn store(&mut self, values: impl Iterator<Item = StoredValue>) -> ReplyValuesRef {
        let first = self.0.len();
        self.0.extend(values);
        ReplyValuesRef {
            first: first as u32,
            count: (self.0.len() - first) as u16,
        }
    }

    /// Returns the memory in use, in bytes.
    pub fn memory(&self) -> u64 {
        memory::of_list::<StoredValue>(self.0.len())
    }

    /// Returns the values of a reply.
    pub fn values(&self, elements: ReplyValuesRef) -> &[StoredValue] {
        &self.0[elements.first as usize..][..usize::from(elements.count)]
    }
}

/// The keys and values of a server, with the set of writes that produced them.
#[derive(Clone, Debug, Default, Hash)]
pub struct Dataset {
    values: Vec<StoredValue>,
    /// The keys of real clients, whose numbers are sparse.
    external_keys: BTreeMap<u32, StoredValue>,
    lists: Vec<Vec<WriteId>>,
    free_lists: Vec<u32>,
    /// One bit per write of the run.
    applied_writes: Vec<u64>,
    expires: KeyExpiryTable,
    /// Slots that are being imported. Their source still serves clients (`kvstoreSetIsImporting`,
    /// 9.0).
    importing_slots: Vec<SlotRange>,
    /// The key of each write. Tracked only if slots can migrate, so that writes move with their
    /// keys.
    by_key: Option<Box<KeyWriteIndex>>,
}

/// A serialized key (`createDumpPayload`), with the writes that produced it.
#[derive(Clone, Debug, Hash)]
pub(super) struct KeyDump {
    /// The index of a list means nothing here.
    value: StoredValue,
    list: Vec<WriteId>,
    expires_at: Option<u32>,
    writes: Vec<WriteId>,
}

impl KeyDump {
    /// Returns the memory in use, in bytes.
    pub(super) fn memory(&self) -> u64 {
        memory::of_list::<KeyDump>(1)
            + memory::of_list::<WriteId>(self.list.len() + self.writes.len())
    }
}

/// The key holds another kind of value (`-WRONGTYPE`).
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct WrongType;

impl Dataset {
    /// Removes all data and keeps the allocations.
    pub(crate) fn clear(&mut self) {
        self.values.clear();
        self.external_keys.clear();
        self.applied_writes.clear();
        self.expires = KeyExpiryTable::default();
        self.importing_slots.clear();
        if let Some(writes) = &mut self.by_key {
            writes.clear();
        }
        self.free_lists.clear();
        // Reversed, so that lists are reused in the order in which a new dataset allocates them.
        for (index, list) in self.lists.iter_mut().enumerate().rev() {
            list.clear();
            self.free_lists.push(index as u32);
        }
    }

    /// Returns the memory in use, in bytes. Each list element is a write, so the number of writes
    /// bounds their count.
    pub(crate) fn memory(&self) -> u64 {
        let elements = if self.lists.is_empty() {
            0
        } else {
            self.applied_writes.len() * 64
        };
        memory::of_list::<StoredValue>(self.values.len())
            + memory::of_list::<(u32, StoredValue)>(self.external_keys.len())
            + memory::of_list::<Vec<WriteId>>(self.lists.len())
            + memory::of_list::<WriteId>(elements)
            + memory::of_list::<u64>(self.applied_writes.len())
            + self.expires.memory()
            + self.by_key.as_ref().map_or(0, |index| index.memory())
    }

    /// Makes this a copy of `other`, reusing its allocations.
    pub(crate) fn copy_from(&mut self, other: &Dataset) {
        self.values.clone_from(&other.values);
        self.external_keys.clone_from(&other.external_keys);
        self.lists.clone_from(&other.lists);
        self.free_lists.clone_from(&other.free_lists);
        self.applied_writes.clone_from(&other.applied_writes);
        self.expires.clone_from(&other.expires);
        self.importing_slots.clone_from(&other.importing_slots);
        self.by_key.clone_from(&other.by_key);
    }

    /// Starts tracking the key of each write.
    pub(super) fn track_writes_by_key(&mut self, keys_per_tag: u32) {
        self.by_key = Some(Box::new(KeyWriteIndex::new(keys_per_tag)));
    }

    /// Returns the slots that are being imported.
    pub(super) fn importing(&self) -> &[SlotRange] {
        &self.importing_slots
    }

    /// Returns the keys of some slots in ascending order, including expired ones.
    pub(super) fn keys_in_slots(&self, slots: &SlotSet, keys_per_tag: u32) -> Vec<u32> {
        if self.by_key.is_none() {
            let is_inside = |key: &u32| slots.contains(HashSlot::of_key(*key, keys_per_tag));
            return self.keys().filter(is_inside).collect();
        }
        let written = slots.ranges().flat_map(|range| self.tracked_keys(range));
        let mut keys: Vec<u32> = written.map(|(key, _)| key).collect();
        keys.retain(|key| self.get(*key) != StoredValue::Absent);
        keys.sort_unstable();
        keys
    }

    /// Like [`keys_in_slots`](Self::keys_in_slots), for one slot.
    pub(super) fn keys_in_slot(&self, slot: HashSlot, keys_per_tag: u32) -> Vec<u32> {
        let Some(index) = &self.by_key else {
            let is_in_slot = |key: &u32| HashSlot::of_key(*key, keys_per_tag) == slot;
            return self.keys().filter(is_in_slot).collect();
        };
        let written = index.within(slot.into()).map(|(key, _)| key);
        written
            .filter(|key| self.get(*key) != StoredValue::Absent)
            .collect()
    }

    /// Returns the tracked keys of these slots with their writes. Some may have been deleted.
    fn tracked_keys(&self, slots: SlotRange) -> impl Iterator<Item = (u32, &[WriteId])> {
        self.by_key
            .iter()
            .flat_map(move |index| index.within(slots))
    }

    /// Returns the writes to those keys of a slot that have since been deleted or have expired.
    pub(super) fn writes_of_absent_keys(&self, slot: HashSlot) -> impl Iterator<Item = WriteId> {
        self.tracked_keys(slot.into())
            .filter(|(key, _)| self.get(*key) == StoredValue::Absent)
            .flat_map(|(_, writes)| writes.iter().copied())
    }

    /// Serializes a key.
    pub(super) fn dump(&self, key: u32) -> KeyDump {
        let value = self.get(key);
        let list = if let StoredValue::List(list) = value {
            self.lists[list as usize].clone()
        } else {
            Vec::new()
        };
        let writes = self.by_key.as_ref().map(|index| index.writes_of(key));
        KeyDump {
            value,
            list,
            expires_at: self.expires.get(key),
            writes: writes.unwrap_or_default().to_vec(),
        }
    }

    /// Creates or replaces a key, and takes over the writes that produced it.
    pub(super) fn restore(&mut self, key: u32, dump: &KeyDump) {
        self.remove(key);
        if let StoredValue::List(_) = dump.value {
            match self.list(key) {
                Ok(own) => own.extend_from_slice(&dump.list),
                Err(WrongType) => unreachable!("the key was removed"),
            }
        } else {
            *self.value_mut(key) = dump.value;
        }
        if let Some(at) = dump.expires_at {
            self.expires.set(key, at);
        }
        self.adopt_writes(key, &dump.writes);
    }

    fn adopt_writes(&mut self, key: u32, writes: &[WriteId]) {
        for write in writes {
            self.mark_applied(*write);
        }
        if let Some(index) = &mut self.by_key {
            index.add(key, writes);
        }
    }

    /// Copies the selected keys from `from`, with the writes that produced or deleted them.
    pub(super) fn import(&mut self, from: &Dataset, is_selected: impl Fn(u32) -> bool) {
        for key in from.keys().filter(|key| is_selected(*key)) {
            self.restore(key, &from.dump(key));
        }
        for (key, writes) in from.tracked_keys(SlotRange::ALL) {
            if is_selected(key) && from.get(key) == StoredValue::Absent {
                self.adopt_writes(key, writes);
            }
        }
    }

    /// Returns the writes to the selected keys, as a bitmap.
    pub(super) fn writes_on(&self, is_selected: impl Fn(u32) -> bool) -> Vec<u64> {
        let mut bitmap = vec![0; self.applied_writes.len()];
        let keys = self.tracked_keys(SlotRange::ALL);
        for (_, writes) in keys.filter(|(key, _)| is_selected(*key)) {
            for write in writes {
                bitmap[(write.0 / 64) as usize] |= 1 << (write.0 % 64);
            }
        }
        bitmap
    }

    /// Removes the writes to a key that has moved to another shard.
    fn forget_writes(&mut self, key: u32) {
        let Some(index) = &mut self.by_key else {
            return;
        };
        for write in index.remove(key) {
            self.applied_writes[(write.0 / 64) as usize] &= !(1 << (write.0 % 64));
        }
    }

    /// Returns the value of `key`, even if it has expired.
    #[inline]
    pub fn get(&self, key: u32) -> StoredValue {
        match self.values.get(key as usize) {
            Some(value) => *value,
            None => self.external_keys.get(&key).copied().unwrap_or_default(),
        }
    }

    /// Returns all keys, including expired ones.
    pub fn keys(&self) -> impl Iterator<Item = u32> + '_ {
        let named = self.external_keys.iter().map(|(key, value)| (*key, value));
        let all = (0..).zip(&self.values).chain(named);
        all.filter_map(|(key, value)| (*value != StoredValue::Absent).then_some(key))
    }

    /// Returns the key that expired first. `now` is in milliseconds since the start of the run.
    pub(crate) fn first_expired(&self, now: u32) -> Option<u32> {
        self.expires.first_due(now)
    }

    /// `keyIsExpired`
    #[inline]
    pub(crate) fn is_expired(&self, key: u32, now: u32) -> bool {
        self.expires.get(key).is_some_and(|at| at <= now)
    }

    /// Returns the length of the list at `key`, or zero if it is not a list.
    pub fn list_len(&self, key: u32) -> usize {
        match self.get(key) {
            StoredValue::List(list) => self.lists[list as usize].len(),
            StoredValue::Absent
            | StoredValue::Text(_)
            | StoredValue::Number(_)
            | StoredValue::Stream(_) => 0,
        }
    }

    /// Returns whether `write` has been applied.
    #[inline]
    pub fn has(&self, write: WriteId) -> bool {
        let word = self.applied_writes.get((write.0 / 64) as usize);
        word.is_some_and(|word| word & (1 << (write.0 % 64)) != 0)
    }

    /// Returns the writes that this dataset has and `other` lacks, as a bitmap.
    pub(super) fn writes_missing_from(&self, other: &Dataset) -> Vec<u64> {
        let theirs = other
            .applied_writes
            .iter()
            .copied()
            .chain(std::iter::repeat(0));
        let pairs = self.applied_writes.iter().zip(theirs);
        pairs.map(|(own, theirs)| own & !theirs).collect()
    }

    #[inline(always)]
    fn record_execution(&mut self, write: WriteId, changed: bool) -> WriteDuplicateStatus {
        if self.mark_applied(write) {
            WriteDuplicateStatus::Again { changed }
        } else {
            WriteDuplicateStatus::First
        }
    }

    /// Marks `write` as applied, and returns whether it already was.
    #[inline(always)]
    fn mark_applied(&mut self, write: WriteId) -> bool {
        if write == WriteId::NONE {
            return false;
        }

        let word = (write.0 / 64) as usize;
        let bit = 1 << (write.0 % 64);
        if word >= self.applied_writes.len() {
            self.applied_writes.resize(word + 1, 0);
        }

        let was_applied = self.applied_writes[word] & bit != 0;
        self.applied_writes[word] |= bit;
        was_applied
    }

    #[inline]
    fn value_mut(&mut self, key: u32) -> &mut StoredValue {
        if key as usize >= self.values.len() {
            return self.grow_for_key(key);
        }
        &mut self.values[key as usize]
    }

    #[cold]
    fn grow_for_key(&mut self, key: u32) -> &mut StoredValue {
        if key >= NAMED_KEYS {
            return self.external_keys.entry(key).or_default();
        }
        self.values.resize(key as usize + 1, StoredValue::Absent);
        &mut self.values[key as usize]
    }

    /// Returns the list at `key`, creating it if the key is absent.
    fn list(&mut self, key: u32) -> Result<&mut Vec<WriteId>, WrongType> {
        let list = match *self.value_mut(key) {
            StoredValue::List(list) => list,
            StoredValue::Absent => {
                let list = self.free_lists.pop().unwrap_or_else(|| {
                    self.lists.push(Vec::new());
                    (self.lists.len() - 1) as u32
                });
                *self.value_mut(key) = StoredValue::List(list);
                list
            }
            StoredValue::Text(_) | StoredValue::Number(_) | StoredValue::Stream(_) => {
                return Err(WrongType);
            }
        };
        Ok(&mut self.lists[list as usize])
    }

    #[inline(always)]
    fn drop_list(&mut self, value: StoredValue) {
        if let StoredValue::List(list) = value {
            self.lists[list as usize].clear();
            self.free_lists.push(list);
        }
    }

    /// Applies an operation of the replication stream. Primaries execute commands through this too.
    ///
    /// # Errors
    /// Fails without a change if the key holds another type of value.
    #[inline(always)]
    pub fn apply(&mut self, op: ReplOp) -> Result<WriteDuplicateStatus, WrongType> {
        let execution = self.apply_to_keys(op)?;
        if self.by_key.is_some() {
            self.track_write_key(op);
        }
        Ok(execution)
    }

    #[cold]
    fn track_write_key(&mut self, op: ReplOp) {
        match (op, op.key(), op.write(), &mut self.by_key) {
            // A DEL without a client's write: the slot has moved to another shard.
            (ReplOp::Del(key, WriteId::NONE), ..) => self.forget_writes(key),
            (_, Some(key), Some(write), Some(index)) => index.add(key, &[write]),
            _ => {}
        }
    }

    /// Applies `op`, and returns whether its write ID had been applied before.
    ///
    /// A write's ID stands for its value. A list is stored in reverse, with its head at the end.
    #[inline(always)]
    fn apply_to_keys(&mut self, op: ReplOp) -> Result<WriteDuplicateStatus, WrongType> {
        match op {
            ReplOp::Set(key, write) => {
                let old = std::mem::replace(self.value_mut(key), StoredValue::Text(write));
                self.drop_list(old);
                self.expires.remove(key);
                Ok(self.record_execution(write, old != StoredValue::Text(write)))
            }
            ReplOp::Incr(key, write) => {
                let value = self.value_mut(key);
                *value = match *value {
                    StoredValue::Absent => StoredValue::Number(1),
                    StoredValue::Number(n) => StoredValue::Number(n.wrapping_add(1)),
                    // The scenario's mix fixes the type of each key, so this is an application
                    // error.
                    StoredValue::Text(_) | StoredValue::List(_) | StoredValue::Stream(_) => {
                        return Err(WrongType);
                    }
                };
                Ok(self.record_execution(write, true))
            }
            ReplOp::Del(key, write) => {
                let changed = self.get(key) != StoredValue::Absent;
                self.remove(key);
                Ok(self.record_execution(write, changed))
            }
            ReplOp::LPush(key, write) => {
                self.list(key)?.push(write);
                Ok(self.record_execution(write, true))
            }
            ReplOp::LPop(key, write) => {
                let changed = self.get(key) != StoredValue::Absent;
                if let StoredValue::List(list) = self.get(key) {
                    self.lists[list as usize].pop();
                    if self.lists[list as usize].is_empty() {
                        *self.value_mut(key) = StoredValue::Absent;
                        self.free_lists.push(list);
                        self.expires.remove(key);
                    }
                }
                Ok(self.record_execution(write, changed))
            }
            ReplOp::RPush(key, write) => {
                self.list(key)?.insert(0, write);
                Ok(self.record_execution(write, true))
            }
            ReplOp::XAdd(key, write) => {
                let value = self.value_mut(key);
                *value = match *value {
                    StoredValue::Absent => StoredValue::Stream(1),
                    StoredValue::Stream(entries) => StoredValue::Stream(entries.saturating_add(1)),
                    StoredValue::Text(_) | StoredValue::Number(_) | StoredValue::List(_) => {
                        return Err(WrongType);
                    }
                };
                Ok(self.record_execution(write, true))
            }
            ReplOp::FlushAll(write) => {
                let changed = self.keys().next().is_some();
                for key in 0..self.values.len() as u32 {
                    self.remove(key);
                }
                self.external_keys.clear();
                self.expires = KeyExpiryTable::default();
                Ok(self.record_execution(write, changed))
            }
            ReplOp::ExpireAt(key, at) => {
                if self.get(key) != StoredValue::Absent {
                    self.expires.set(key, at);
                }
                Ok(WriteDuplicateStatus::First)
            }
            ReplOp::Expired(key) => {
                self.remove(key);
                Ok(WriteDuplicateStatus::First)
            }
            ReplOp::ImportBegins(slots) => {
                self.importing_slots.push(slots);
                Ok(WriteDuplicateStatus::First)
            }
            ReplOp::ImportEnds(slots) => {
                self.importing_slots.retain(|importing| *importing != slots);
                Ok(WriteDuplicateStatus::First)
            }
            // The driver stores the keys of these two, and `import` and `restore` copy them.
            ReplOp::Import(..)
            | ReplOp::Restore(..)
            | ReplOp::Ping
            | ReplOp::GetAck
            | ReplOp::Publish(..)
            | ReplOp::HandOver(_)
            | ReplOp::HandOverOff
            | ReplOp::TakeOver(_)
            | ReplOp::SetSlot(..) => Ok(WriteDuplicateStatus::First),
        }
    }

    fn remove(&mut self, key: u32) {
        let old = std::mem::take(self.value_mut(key));
        self.drop_list(old);
        self.expires.remove(key);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn applied_and_duplicate_writes_are_detected() {
        let mut data = Dataset::default();
        assert_eq!(
            data.apply(ReplOp::Set(3, WriteId(70))),
            Ok(WriteDuplicateStatus::First)
        );
        assert!(data.has(WriteId(70)) && !data.has(WriteId(71)) && !data.has(WriteId(6)));
        assert_eq!(
            data.apply(ReplOp::Set(3, WriteId(70))),
            Ok(WriteDuplicateStatus::Again { changed: false })
        );
        assert_eq!(data.get(3), StoredValue::Text(WriteId(70)));
        assert_eq!(
            data.apply(ReplOp::Set(3, WriteId(71))),
            Ok(WriteDuplicateStatus::First)
        );
        let again = WriteDuplicateStatus::Again { changed: true };
        assert_eq!(data.apply(ReplOp::Set(3, WriteId(70))), Ok(again));
        assert_eq!(
            data.apply(ReplOp::Set(3, WriteId::NONE)),
            Ok(WriteDuplicateStatus::First)
        );
    }

    #[test]
    fn a_list_exists_only_while_it_has_elements() {
        let mut data = Dataset::default();
        for write in 0..3 {
            assert_eq!(
                data.apply(ReplOp::LPush(1, WriteId(write))),
                Ok(WriteDuplicateStatus::First)
            );
        }
        assert_eq!(data.list_len(1), 3);
        for write in 3..6 {
            assert_eq!(
                data.apply(ReplOp::LPop(1, WriteId(write))),
                Ok(WriteDuplicateStatus::First)
            );
        }
        assert_eq!(data.get(1), StoredValue::Absent);
        assert_eq!(
            data.apply(ReplOp::Set(1, WriteId(9))),
            Ok(WriteDuplicateStatus::First)
        );
        assert_eq!(data.apply(ReplOp::LPush(1, WriteId(10))), Err(WrongType));
        assert_eq!(data.apply(ReplOp::Incr(1, WriteId(11))), Err(WrongType));
        assert!(!data.has(WriteId(10)));
    }

    #[test]
    fn lpush_and_rpush_use_opposite_ends() {
        let mut data = Dataset::default();
        for (end, write) in [(ReplOp::LPush as fn(_, _) -> _, 1), (ReplOp::RPush, 2)] {
            data.apply(end(1, WriteId(write))).expect("a list");
        }
        // BLPOP pops the element that was pushed on the left first.
        assert_eq!(data.list(1), Ok(&mut vec![WriteId(2), WriteId(1)]));
        data.apply(ReplOp::FlushAll(WriteId(3))).expect("no key");
        assert_eq!((data.list_len(1), data.keys().count()), (0, 0));
        assert!(data.has(WriteId(2)) && data.has(WriteId(3)));
    }

    #[test]
    fn a_key_expires_at_its_time_and_a_new_value_does_not() {
        let mut data = Dataset::default();
        data.apply(ReplOp::ExpireAt(4, 10)).expect("no key");
        assert_eq!(data.first_expired(10), None, "there is no such key");
        data.apply(ReplOp::Set(4, WriteId(1))).expect("a key");
        data.apply(ReplOp::ExpireAt(4, 10)).expect("a key");
        assert!(!data.is_expired(4, 9) && data.is_expired(4, 10) && !data.is_expired(5, 10));
        assert_eq!(
            data.get(4),
            StoredValue::Text(WriteId(1)),
            "nobody has removed it"
        );
        data.apply(ReplOp::Set(4, WriteId(2))).expect("a key");
        assert!(!data.is_expired(4, 10));
        data.apply(ReplOp::ExpireAt(4, 10)).expect("a key");
        data.apply(ReplOp::Expired(4)).expect("a key");
        assert_eq!(
            (data.get(4), data.first_expired(10)),
            (StoredValue::Absent, None)
        );
    }

    #[test]
    fn copy_from_replaces_all_data() {
        let mut data = Dataset::default();
        data.apply(ReplOp::Incr(2, WriteId(1))).expect("a counter");
        let mut copy = Dataset::default();
        copy.apply(ReplOp::LPush(9, WriteId(5))).expect("a list");
        copy.copy_from(&data);
        assert_eq!(
            (copy.get(2), copy.get(9)),
            (StoredValue::Number(1), StoredValue::Absent)
        );
        assert!(copy.has(WriteId(1)) && !copy.has(WriteId(5)));
    }
}
