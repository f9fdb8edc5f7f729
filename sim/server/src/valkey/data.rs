//! What a server holds: the keys, and which of the run's writes have reached it.

use std::collections::BTreeMap;

use super::expires::Expires;
use super::hash_slot::{NAMED_KEYS, SlotRange};
use super::message::{Elements, WriteId};
use super::replication::ReplOp;
use rebound_engine::memory;

/// The value of a key.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
pub enum Value {
    /// No such key.
    #[default]
    Absent,
    /// A string, known by the write that set it.
    Text(WriteId),
    /// A counter.
    Number(u32),
    /// A list, by its place in the data's lists.
    List(u32),
    /// A stream with this many entries.
    Stream(u32),
}

/// What carrying out a write came to.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Execution {
    /// These data did not have it yet, or it is no client's.
    First,
    /// They had: a client has sent it again.
    Again {
        /// Whether it changed anything this time.
        changed: bool,
    },
}

/// The values in a run's replies to `MGET`, by [`Elements`]. Messages are too small to carry them.
#[derive(Clone, Debug, Default)]
pub struct ElementLog(Vec<Value>);

impl ElementLog {
    /// Forgets everything but the memory it holds.
    pub fn clear(&mut self) {
        self.0.clear();
    }

    /// Keeps the values of a reply.
    pub fn keep(&mut self, values: impl Iterator<Item = Value>) -> Elements {
        let first = self.0.len();
        self.0.extend(values);
        Elements {
            first: first as u32,
            count: (self.0.len() - first) as u16,
        }
    }

    /// Bytes that they take.
    pub fn memory(&self) -> u64 {
        memory::of_list::<Value>(self.0.len())
    }

    /// The values of a reply.
    pub fn values(&self, elements: Elements) -> &[Value] {
        &self.0[elements.first as usize..][..usize::from(elements.count)]
    }
}

/// The keys and values of a server, with the set of writes that made them.
#[derive(Clone, Debug, Default, Hash)]
pub struct Data {
    values: Vec<Value>,
    /// The keys of real clients, whose numbers lie far apart.
    named: BTreeMap<u32, Value>,
    lists: Vec<Vec<WriteId>>,
    free_lists: Vec<u32>,
    /// One bit per write of the run.
    applied: Vec<u64>,
    expires: Expires,
    /// Slots whose keys are coming from another shard: clients are sent there for them
    /// (`kvstoreSetIsImporting`, 9.0).
    importing: Vec<SlotRange>,
    /// Each write's key, if keys can go to another shard, and their writes with them.
    by_key: Option<Vec<(u32, WriteId)>>,
}

/// The key holds another kind of value (`-WRONGTYPE`).
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct WrongType;

impl Data {
    /// Forgets everything but the memory it holds.
    pub fn clear(&mut self) {
        self.values.clear();
        self.named.clear();
        self.applied.clear();
        self.expires = Expires::default();
        self.importing.clear();
        if let Some(writes) = &mut self.by_key {
            writes.clear();
        }
        self.free_lists.clear();
        // The first is taken first, as if there were none yet.
        for (index, list) in self.lists.iter_mut().enumerate().rev() {
            list.clear();
            self.free_lists.push(index as u32);
        }
    }

    /// Bytes that it takes. An element of a list is one of the writes, of which the run has so many.
    pub(crate) fn memory(&self) -> u64 {
        let elements = if self.lists.is_empty() {
            0
        } else {
            self.applied.len() * 64
        };
        memory::of_list::<Value>(self.values.len())
            + memory::of_list::<(u32, Value)>(self.named.len())
            + memory::of_list::<Vec<WriteId>>(self.lists.len())
            + memory::of_list::<WriteId>(elements)
            + memory::of_list::<u64>(self.applied.len())
            + self.expires.memory()
            + memory::of_list::<(u32, WriteId)>(self.by_key.as_ref().map_or(0, Vec::len))
    }

    /// Makes this a copy of `other`, reusing the memory it holds.
    pub(crate) fn copy_from(&mut self, other: &Data) {
        self.values.clone_from(&other.values);
        self.named.clone_from(&other.named);
        self.lists.clone_from(&other.lists);
        self.free_lists.clone_from(&other.free_lists);
        self.applied.clone_from(&other.applied);
        self.expires.clone_from(&other.expires);
        self.importing.clone_from(&other.importing);
        self.by_key.clone_from(&other.by_key);
    }

    /// Notes from now on which key each write is to.
    pub(super) fn keep_writes_by_key(&mut self) {
        self.by_key.get_or_insert_default();
    }

    /// Slots whose keys are coming from another shard.
    pub(super) fn importing(&self) -> &[SlotRange] {
        &self.importing
    }

    /// Takes over keys as `from` has them, with all the writes that made them.
    pub(super) fn import(&mut self, from: &Data, is_one: impl Fn(u32) -> bool) {
        for key in from.keys().filter(|key| is_one(*key)) {
            self.remove(key);
            let value = match from.get(key) {
                Value::List(list) => {
                    let elements = &from.lists[list as usize];
                    match self.list(key) {
                        Ok(own) => own.extend_from_slice(elements),
                        Err(WrongType) => unreachable!("the key was removed"),
                    }
                    self.get(key)
                }
                value @ (Value::Absent | Value::Text(_) | Value::Number(_) | Value::Stream(_)) => {
                    value
                }
            };
            *self.slot(key) = value;
            if let Some(at) = from.expires.get(key) {
                self.expires.set(key, at);
            }
        }
        let writes = from.by_key.iter().flatten();
        for (key, write) in writes.filter(|(key, _)| is_one(*key)) {
            self.mark(*write);
            self.by_key.get_or_insert_default().push((*key, *write));
        }
    }

    /// The writes that made some keys, one bit each.
    pub(super) fn writes_on(&self, is_one: impl Fn(u32) -> bool) -> Vec<u64> {
        let mut writes = vec![0; self.applied.len()];
        let all = self.by_key.iter().flatten();
        for (_, write) in all.filter(|(key, _)| is_one(*key)) {
            writes[(write.0 / 64) as usize] |= 1 << (write.0 % 64);
        }
        writes
    }

    /// A key was given up, and the writes that made it are gone.
    fn forget_writes(&mut self, key: u32) {
        let Some(writes) = &mut self.by_key else {
            return;
        };
        let applied = &mut self.applied;
        writes.retain(|(of, write)| {
            if *of == key {
                applied[(write.0 / 64) as usize] &= !(1 << (write.0 % 64));
            }
            *of != key
        });
    }

    /// The value of `key`, whether its time is up or not.
    #[inline]
    pub fn get(&self, key: u32) -> Value {
        let value = self.values.get(key as usize);
        let value = value.or_else(|| self.named.get(&key));
        value.copied().unwrap_or_default()
    }

    /// The keys that there are.
    pub fn keys(&self) -> impl Iterator<Item = u32> + '_ {
        let named = self.named.iter().map(|(key, value)| (*key, value));
        let all = (0..).zip(&self.values).chain(named);
        all.filter_map(|(key, value)| (*value != Value::Absent).then_some(key))
    }

    /// A key whose time is up at `now`, in milliseconds since the run's start; the earliest.
    pub(crate) fn first_expired(&self, now: u32) -> Option<u32> {
        self.expires.first_due(now)
    }

    /// Whether the time of `key` is up (`keyIsExpired`).
    #[inline]
    pub(crate) fn is_expired(&self, key: u32, now: u32) -> bool {
        self.expires.get(key).is_some_and(|at| at <= now)
    }

    /// Elements of the list at `key`; zero if there is none.
    pub fn list_len(&self, key: u32) -> usize {
        match self.get(key) {
            Value::List(list) => self.lists[list as usize].len(),
            Value::Absent | Value::Text(_) | Value::Number(_) | Value::Stream(_) => 0,
        }
    }

    /// Whether `write` has reached this server.
    #[inline]
    pub fn has(&self, write: WriteId) -> bool {
        let word = self.applied.get((write.0 / 64) as usize);
        word.is_some_and(|word| word & (1 << (write.0 % 64)) != 0)
    }

    /// The writes that these have and `other` data have not, one bit each.
    pub(super) fn without(&self, other: &Data) -> Vec<u64> {
        let theirs = other.applied.iter().copied().chain(std::iter::repeat(0));
        let pairs = self.applied.iter().zip(theirs);
        pairs.map(|(own, theirs)| own & !theirs).collect()
    }

    fn execution(&mut self, write: WriteId, changed: bool) -> Execution {
        if self.mark(write) {
            Execution::Again { changed }
        } else {
            Execution::First
        }
    }

    /// Notes that `write` has reached this server. Returns whether it had before.
    #[inline]
    fn mark(&mut self, write: WriteId) -> bool {
        if write == WriteId::NONE {
            return false;
        }
        let (word, bit) = ((write.0 / 64) as usize, 1 << (write.0 % 64));
        if word >= self.applied.len() {
            self.applied.resize(word + 1, 0);
        }
        let before = self.applied[word] & bit != 0;
        self.applied[word] |= bit;
        before
    }

    #[inline(always)]
    fn slot(&mut self, key: u32) -> &mut Value {
        if key as usize >= self.values.len() {
            return self.slot_beyond(key);
        }
        &mut self.values[key as usize]
    }

    #[cold]
    fn slot_beyond(&mut self, key: u32) -> &mut Value {
        if key >= NAMED_KEYS {
            return self.named.entry(key).or_default();
        }
        self.values.resize(key as usize + 1, Value::Absent);
        &mut self.values[key as usize]
    }

    /// The list at `key`, which is created if it does not exist.
    fn list(&mut self, key: u32) -> Result<&mut Vec<WriteId>, WrongType> {
        let list = match *self.slot(key) {
            Value::List(list) => list,
            Value::Absent => {
                let list = self.free_lists.pop().unwrap_or_else(|| {
                    self.lists.push(Vec::new());
                    (self.lists.len() - 1) as u32
                });
                *self.slot(key) = Value::List(list);
                list
            }
            Value::Text(_) | Value::Number(_) | Value::Stream(_) => return Err(WrongType),
        };
        Ok(&mut self.lists[list as usize])
    }

    fn drop_list(&mut self, value: Value) {
        if let Value::List(list) = value {
            self.lists[list as usize].clear();
            self.free_lists.push(list);
        }
    }

    /// Carries out one operation of the replication stream. On a primary this is how a command
    /// is executed, on a replica how it follows.
    ///
    /// # Errors
    /// If the key holds another kind of value; nothing is changed then.
    #[inline]
    pub fn apply(&mut self, op: ReplOp) -> Result<Execution, WrongType> {
        let execution = self.carry_out(op)?;
        if self.by_key.is_some() {
            self.note_key(op);
        }
        Ok(execution)
    }

    #[cold]
    fn note_key(&mut self, op: ReplOp) {
        match (op, op.key(), op.write(), &mut self.by_key) {
            // Nobody asked for it: the slot is another shard's.
            (ReplOp::Del(key, WriteId::NONE), ..) => self.forget_writes(key),
            (_, Some(key), Some(write), Some(writes)) if write != WriteId::NONE => {
                writes.push((key, write));
            }
            _ => {}
        }
    }

    #[inline]
    fn carry_out(&mut self, op: ReplOp) -> Result<Execution, WrongType> {
        match op {
            ReplOp::Set(key, write) => {
                let old = std::mem::replace(self.slot(key), Value::Text(write));
                self.drop_list(old);
                self.expires.remove(key);
                Ok(self.execution(write, old != Value::Text(write)))
            }
            ReplOp::Incr(key, write) => {
                let value = self.slot(key);
                *value = match *value {
                    Value::Absent => Value::Number(1),
                    Value::Number(n) => Value::Number(n.wrapping_add(1)),
                    // A string that is no number: the mix of a scenario decides keys' kinds, so
                    // this is an application's error.
                    Value::Text(_) | Value::List(_) | Value::Stream(_) => return Err(WrongType),
                };
                Ok(self.execution(write, true))
            }
            ReplOp::Del(key, write) => {
                let changed = self.get(key) != Value::Absent;
                self.remove(key);
                Ok(self.execution(write, changed))
            }
            ReplOp::LPush(key, write) => {
                self.list(key)?.push(write);
                Ok(self.execution(write, true))
            }
            ReplOp::LPop(key, write) => {
                let changed = self.get(key) != Value::Absent;
                if let Value::List(list) = self.get(key) {
                    self.lists[list as usize].pop();
                    if self.lists[list as usize].is_empty() {
                        *self.slot(key) = Value::Absent;
                        self.free_lists.push(list);
                        self.expires.remove(key);
                    }
                }
                Ok(self.execution(write, changed))
            }
            ReplOp::RPush(key, write) => {
                self.list(key)?.insert(0, write);
                Ok(self.execution(write, true))
            }
            ReplOp::XAdd(key, write) => {
                let value = self.slot(key);
                *value = match *value {
                    Value::Absent => Value::Stream(1),
                    Value::Stream(entries) => Value::Stream(entries.saturating_add(1)),
                    Value::Text(_) | Value::Number(_) | Value::List(_) => return Err(WrongType),
                };
                Ok(self.execution(write, true))
            }
            ReplOp::FlushAll(write) => {
                let changed = self.keys().next().is_some();
                for key in 0..self.values.len() as u32 {
                    self.remove(key);
                }
                self.named.clear();
                self.expires = Expires::default();
                Ok(self.execution(write, changed))
            }
            ReplOp::ExpireAt(key, at) => {
                if self.get(key) != Value::Absent {
                    self.expires.set(key, at);
                }
                Ok(Execution::First)
            }
            ReplOp::Expired(key) => {
                self.remove(key);
                Ok(Execution::First)
            }
            ReplOp::ImportBegins(slots) => {
                self.importing.push(slots);
                Ok(Execution::First)
            }
            ReplOp::ImportEnds(slots) => {
                self.importing.retain(|importing| *importing != slots);
                Ok(Execution::First)
            }
            // The keys are in a snapshot: `import`.
            ReplOp::Import(..)
            | ReplOp::Ping
            | ReplOp::GetAck
            | ReplOp::Publish(..)
            | ReplOp::HandOver(_)
            | ReplOp::HandOverOff
            | ReplOp::TakeOver(_) => Ok(Execution::First),
        }
    }

    fn remove(&mut self, key: u32) {
        let old = std::mem::take(self.slot(key));
        self.drop_list(old);
        self.expires.remove(key);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writes_are_found_again_and_repetitions_seen() {
        let mut data = Data::default();
        assert_eq!(
            data.apply(ReplOp::Set(3, WriteId(70))),
            Ok(Execution::First)
        );
        assert!(data.has(WriteId(70)) && !data.has(WriteId(71)) && !data.has(WriteId(6)));
        assert_eq!(
            data.apply(ReplOp::Set(3, WriteId(70))),
            Ok(Execution::Again { changed: false })
        );
        assert_eq!(data.get(3), Value::Text(WriteId(70)));
        assert_eq!(
            data.apply(ReplOp::Set(3, WriteId(71))),
            Ok(Execution::First)
        );
        let again = Execution::Again { changed: true };
        assert_eq!(data.apply(ReplOp::Set(3, WriteId(70))), Ok(again));
        assert_eq!(
            data.apply(ReplOp::Set(3, WriteId::NONE)),
            Ok(Execution::First)
        );
    }

    #[test]
    fn lists_come_and_go() {
        let mut data = Data::default();
        for write in 0..3 {
            assert_eq!(
                data.apply(ReplOp::LPush(1, WriteId(write))),
                Ok(Execution::First)
            );
        }
        assert_eq!(data.list_len(1), 3);
        for write in 3..6 {
            assert_eq!(
                data.apply(ReplOp::LPop(1, WriteId(write))),
                Ok(Execution::First)
            );
        }
        assert_eq!(data.get(1), Value::Absent);
        assert_eq!(data.apply(ReplOp::Set(1, WriteId(9))), Ok(Execution::First));
        assert_eq!(data.apply(ReplOp::LPush(1, WriteId(10))), Err(WrongType));
        assert_eq!(data.apply(ReplOp::Incr(1, WriteId(11))), Err(WrongType));
        assert!(!data.has(WriteId(10)));
    }

    #[test]
    fn both_ends_of_a_list_are_kept_apart() {
        let mut data = Data::default();
        for (end, write) in [(ReplOp::LPush as fn(_, _) -> _, 1), (ReplOp::RPush, 2)] {
            data.apply(end(1, WriteId(write))).expect("a list");
        }
        // What came in on the left goes first, as for BLPOP.
        assert_eq!(data.list(1), Ok(&mut vec![WriteId(2), WriteId(1)]));
        data.apply(ReplOp::FlushAll(WriteId(3))).expect("no key");
        assert_eq!((data.list_len(1), data.keys().count()), (0, 0));
        assert!(data.has(WriteId(2)) && data.has(WriteId(3)));
    }

    #[test]
    fn a_key_expires_at_its_time_and_a_new_value_does_not() {
        let mut data = Data::default();
        data.apply(ReplOp::ExpireAt(4, 10)).expect("no key");
        assert_eq!(data.first_expired(10), None, "there is no such key");
        data.apply(ReplOp::Set(4, WriteId(1))).expect("a key");
        data.apply(ReplOp::ExpireAt(4, 10)).expect("a key");
        assert!(!data.is_expired(4, 9) && data.is_expired(4, 10) && !data.is_expired(5, 10));
        assert_eq!(
            data.get(4),
            Value::Text(WriteId(1)),
            "nobody has removed it"
        );
        data.apply(ReplOp::Set(4, WriteId(2))).expect("a key");
        assert!(!data.is_expired(4, 10));
        data.apply(ReplOp::ExpireAt(4, 10)).expect("a key");
        data.apply(ReplOp::Expired(4)).expect("a key");
        assert_eq!((data.get(4), data.first_expired(10)), (Value::Absent, None));
    }

    #[test]
    fn a_copy_is_a_copy() {
        let mut data = Data::default();
        data.apply(ReplOp::Incr(2, WriteId(1))).expect("a counter");
        let mut copy = Data::default();
        copy.apply(ReplOp::LPush(9, WriteId(5))).expect("a list");
        copy.copy_from(&data);
        assert_eq!(
            (copy.get(2), copy.get(9)),
            (Value::Number(1), Value::Absent)
        );
        assert!(copy.has(WriteId(1)) && !copy.has(WriteId(5)));
    }
}
