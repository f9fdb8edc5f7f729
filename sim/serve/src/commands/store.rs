//! The bytes behind the servers' numbers: keys, values, messages and scripts.
//!
//! A value never changes. Each write makes a new one, and a server knows only which write a key has.
//! So replicas that lag, snapshots and lost writes need nothing here.

use std::collections::{BTreeMap, BTreeSet};

use rebound_sim::valkey::{ConnSlot, ErrorKind, HashSlot, MessageId, NodeId, ReplOp, WriteId};
use rpds::RedBlackTreeMap;

use super::{Call, Halt, Mode, Node};
use crate::resp::Word;

/// The default of `databases`.
pub(super) const DATABASES: u8 = 16;

/// Elements by their places, which go on from the first without a gap. Versions of a list share what
/// they have in common.
pub(super) type List = RedBlackTreeMap<i64, Word>;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Object {
    String(Word),
    List(List),
}

/// What a key holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Entry {
    pub object: Object,
    /// In milliseconds since 1970.
    pub expires: Option<i64>,
}

/// A key in its database.
type Name = (u8, Word);

/// Everything that real clients have given to any server.
#[derive(Debug, Default)]
pub(crate) struct Store {
    keys: BTreeMap<Name, u32>,
    names: BTreeMap<u32, Name>,
    keys_in_slot: BTreeMap<HashSlot, u32>,
    /// The key of each write, and what it has left there.
    writes: Vec<(u32, Option<Entry>)>,
    /// Nodes of trees that versions of lists do not share, roughly: a path from the root for each.
    copied: usize,
    /// How many writes differ from what was there.
    pub changes: u64,
    channels: BTreeMap<Word, u32>,
    /// The channel and the text of each message.
    pub messages: BTreeMap<MessageId, (Word, Word)>,
    /// What each connection of a node has subscribed to, if the node takes it for a subscriber.
    pub subscribers: BTreeMap<(NodeId, ConnSlot), Mode>,
    /// Scripts by their SHA1, and the processes that have them.
    pub(super) scripts: BTreeMap<String, (Word, BTreeSet<(NodeId, u32)>)>,
}

impl Store {
    /// The servers' number of a key, unless its slot is full.
    pub(crate) fn key(&mut self, database: u8, key: &Word) -> Option<u32> {
        let name = (database, key.clone());
        if let Some(number) = self.keys.get(&name) {
            return Some(*number);
        }
        let slot = HashSlot::of(key);
        let others = self.keys_in_slot.entry(slot).or_default();
        let number = slot.named_key(*others)?;
        *others += 1;
        self.keys.insert(name.clone(), number);
        self.names.insert(number, name);
        Some(number)
    }

    /// The servers' number of a channel. An operator's channels, which count from zero, are others.
    pub(crate) fn channel(&mut self, channel: &Word) -> u32 {
        let next = (1 << 31) + self.channels.len() as u32;
        *self.channels.entry(channel.clone()).or_insert(next)
    }

    /// The channels, by their numbers.
    pub(crate) fn channels(&self) -> impl Iterator<Item = (u32, &Word)> {
        self.channels.iter().map(|(name, number)| (*number, name))
    }

    pub(crate) fn next_write(&self) -> WriteId {
        WriteId(self.writes.len() as u32)
    }

    /// Each write, and its key.
    pub(crate) fn writes(&self) -> impl Iterator<Item = (WriteId, u32)> {
        (0..)
            .map(WriteId)
            .zip(self.writes.iter().map(|(key, _)| *key))
    }

    /// The number that a write has left, if it is one.
    pub(crate) fn counted(&self, write: WriteId) -> Option<u32> {
        match &self.writes[write.0 as usize].1.as_ref()?.object {
            Object::String(value) => value.integer()?.try_into().ok(),
            Object::List(_) => None,
        }
    }

    fn keep(&mut self, key: u32, entry: Option<Entry>) -> WriteId {
        let write = self.next_write();
        self.writes.push((key, entry));
        write
    }

    /// Bytes that it takes beside the words themselves, here and in the servers, roughly.
    pub(crate) fn size(&self) -> usize {
        300 * (self.keys.len() + self.writes.len()) + 64 * self.copied
    }
}

impl Call<'_> {
    pub(super) fn key(&mut self, key: &Word) -> Result<u32, Halt> {
        let number = self.store.key(self.client.database, key);
        number.ok_or_else(Halt::out_of_memory)
    }

    /// The node's clock, in milliseconds since 1970.
    pub(super) fn unix_ms(&self, node: &Node) -> i64 {
        self.setting.unix_ms + i64::from(node.now_ms())
    }

    /// The key of a plain `GET`, `SET`, `DEL` or `INCR`, and the write whose value it has now.
    pub(crate) fn subject(&mut self, node: &mut Node) -> Option<(u32, Option<WriteId>)> {
        let (("get" | "del" | "incr", [_, key]) | ("set", [_, key, _])) =
            (&*self.words[0].keyword(), self.words)
        else {
            return None;
        };
        let number = self.key(key).ok()?;
        Some((number, node.read(number)))
    }

    /// `lookupKey`
    pub(super) fn get(&self, node: &mut Node, key: &Word) -> Option<Entry> {
        let number = self.store.keys.get(&(self.client.database, key.clone()))?;
        self.store.writes[node.read(*number)?.0 as usize].1.clone()
    }

    pub(super) fn string(&self, node: &mut Node, key: &Word) -> Result<Option<Word>, Halt> {
        match self.get(node, key).map(|entry| entry.object) {
            None => Ok(None),
            Some(Object::String(value)) => Ok(Some(value)),
            Some(Object::List(_)) => Err(ErrorKind::WrongType.into()),
        }
    }

    /// An absent key is an empty list.
    pub(super) fn list(&self, node: &mut Node, key: &Word) -> Result<List, Halt> {
        match self.get(node, key).map(|entry| entry.object) {
            None => Ok(List::new()),
            Some(Object::List(list)) => Ok(list),
            Some(Object::String(_)) => Err(ErrorKind::WrongType.into()),
        }
    }

    /// Gives a key another value, and keeps its time to live.
    pub(super) fn update(
        &mut self,
        node: &mut Node,
        key: &Word,
        object: Object,
    ) -> Result<(), Halt> {
        let expires = self.get(node, key).and_then(|entry| entry.expires);
        self.put(node, key, Entry { object, expires })
    }

    /// `setKey`. An empty list, or a time that has passed, removes the key.
    pub(super) fn put(&mut self, node: &mut Node, key: &Word, entry: Entry) -> Result<(), Halt> {
        let is_empty = matches!(&entry.object, Object::List(list) if list.is_empty());
        if is_empty || entry.expires.is_some_and(|at| at <= self.unix_ms(node)) {
            return self.remove(node, key).map(drop);
        }
        let number = self.key(key)?;
        self.store.changes += u64::from(self.get(node, key).as_ref() != Some(&entry));
        if let Object::List(list) = &entry.object {
            self.store.copied += 2 * list.size().ilog2() as usize;
            node.signal_ready(number);
        }
        // The server need not know of a time that no run reaches.
        let last = self.setting.plan.limits.deadline.nanos() / 1_000_000;
        let expires = entry.expires.map(|at| at.abs_diff(self.setting.unix_ms));
        node.write(ReplOp::Set(number, self.store.keep(number, Some(entry))));
        if let Some(at) = expires.filter(|at| *at <= last) {
            node.write(ReplOp::ExpireAt(number, at as u32));
        }
        Ok(())
    }

    /// `dbDelete`: whether the key was there.
    pub(super) fn remove(&mut self, node: &mut Node, key: &Word) -> Result<bool, Halt> {
        if self.get(node, key).is_none() {
            return Ok(false);
        }
        self.store.changes += 1;
        let number = self.key(key)?;
        node.write(ReplOp::Del(number, self.store.keep(number, None)));
        Ok(true)
    }

    /// The node's keys in the connection's database, whether their time is up or not.
    pub(super) fn all_keys(&self, node: &Node) -> Vec<Word> {
        let numbers = node.server().data().keys();
        let names = numbers.filter_map(|number| self.store.names.get(&number));
        let own = names.filter(|(database, _)| *database == self.client.database);
        own.map(|(_, key)| key.clone()).collect()
    }
}
