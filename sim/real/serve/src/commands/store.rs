//! Stores real clients' keys, values, messages and scripts, which the model knows only by ID.
//!
//! Values are immutable. Each write creates a new one, and a server knows only the ID of each key's
//! latest write. Replication lag, snapshots and lost writes therefore need no code here.

use std::collections::{BTreeMap, BTreeSet};

use rebound_sim::valkey::{ConnSlot, ErrorKind, HashSlot, MessageId, NodeId, ReplOp, WriteId};
use rpds::RedBlackTreeMap;

use super::{CommandCall, CommandError, Node, ProtocolAndSubscriptions};
use crate::resp::Arg;

/// The default of `databases`.
pub(super) const DATABASES: u8 = 16;

/// A list, keyed by consecutive positions. It is persistent, so that versions share structure.
pub(super) type List = RedBlackTreeMap<i64, Arg>;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ValueObject {
    String(Arg),
    List(List),
}

/// A key's value and expiry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct KeyEntry {
    pub object: ValueObject,
    /// In Unix milliseconds.
    pub expires: Option<i64>,
}

/// A database number and a key.
type DbKey = (u8, Arg);

/// All data that real clients have sent to any server.
#[derive(Debug, Default)]
pub(crate) struct KeyspaceForRealClients {
    keys: BTreeMap<DbKey, u32>,
    names: BTreeMap<u32, DbKey>,
    keys_in_slot: BTreeMap<HashSlot, u32>,
    /// For each write, its key and the resulting entry.
    writes: BTreeMap<u32, (u32, Option<KeyEntry>)>,
    /// The next write's ID. Modelled clients take theirs from the same sequence.
    next_write: u32,
    /// An estimate of the tree nodes that list versions do not share: one path from the root for
    /// each.
    copied_nodes: usize,
    channels: BTreeMap<Arg, u32>,
    /// The channel and the text of each message.
    pub messages: BTreeMap<MessageId, (Arg, Arg)>,
    /// The subscriptions of each connection, as its node currently sees them.
    pub subscribers: BTreeMap<(NodeId, ConnSlot), ProtocolAndSubscriptions>,
    /// The commands with which the last script has written, until the bridge takes them.
    pub script_writes: Vec<Vec<Arg>>,
    /// Scripts by SHA1, with the processes that have cached them.
    pub scripts: BTreeMap<String, (Arg, BTreeSet<(NodeId, u32)>)>,
}

impl KeyspaceForRealClients {
    /// Returns the model's ID of a key, or `None` if its slot has no IDs left.
    pub(crate) fn key(&mut self, database: u8, key: &Arg) -> Option<u32> {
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

    /// Returns the model's ID of a channel. IDs start at 2^31, because operators' channels count
    /// from zero.
    pub(crate) fn intern_channel(&mut self, channel: &Arg) -> u32 {
        let next = (1 << 31) + self.channels.len() as u32;
        *self.channels.entry(channel.clone()).or_insert(next)
    }

    /// Returns each channel with its ID.
    pub(crate) fn channels(&self) -> impl Iterator<Item = (u32, &Arg)> {
        self.channels.iter().map(|(name, number)| (*number, name))
    }

    pub(crate) fn next_write(&self) -> WriteId {
        WriteId(self.next_write)
    }

    /// Leaves the IDs below `next` to others, and returns the next free one.
    pub(crate) fn skip_write_ids(&mut self, next: WriteId) -> WriteId {
        self.next_write = self.next_write.max(next.0);
        self.next_write()
    }

    /// Returns each write with its key.
    pub(crate) fn writes(&self) -> impl Iterator<Item = (WriteId, u32)> {
        self.writes
            .iter()
            .map(|(id, (key, _))| (WriteId(*id), *key))
    }

    /// Returns the value of a write, if it is a number.
    pub(crate) fn counter_value(&self, write: WriteId) -> Option<u32> {
        match &self.writes[&write.0].1.as_ref()?.object {
            ValueObject::String(value) => value.to_integer()?.try_into().ok(),
            ValueObject::List(_) => None,
        }
    }

    fn add_write(&mut self, key: u32, entry: Option<KeyEntry>) -> WriteId {
        let write = self.next_write();
        self.writes.insert(write.0, (key, entry));
        self.next_write += 1;
        write
    }

    /// Estimates the memory used here and in the servers, in bytes, excluding the arguments
    /// themselves.
    pub(crate) fn size(&self) -> usize {
        300 * (self.keys.len() + self.writes.len()) + 64 * self.copied_nodes
    }
}

impl CommandCall<'_> {
    pub(super) fn key(&mut self, key: &Arg) -> Result<u32, CommandError> {
        let number = self.store.key(self.client.database, key);
        number.ok_or_else(CommandError::out_of_memory)
    }

    /// Returns the node's clock in Unix milliseconds.
    pub(super) fn unix_ms(&self, node: &Node) -> i64 {
        self.config.unix_ms + i64::from(node.now_ms())
    }

    /// For a `GET`, `SET`, `DEL` or `INCR` without options, returns the key and its current write.
    pub(crate) fn subject(&mut self, node: &mut Node) -> Option<(u32, Option<WriteId>)> {
        let (("get" | "del" | "incr", [_, key]) | ("set", [_, key, _])) =
            (&*self.args[0].to_keyword(), self.args)
        else {
            return None;
        };
        let number = self.key(key).ok()?;
        Some((number, node.read(number)))
    }

    /// `lookupKey`
    pub(super) fn get(&self, node: &mut Node, key: &Arg) -> Option<KeyEntry> {
        let number = self.store.keys.get(&(self.client.database, key.clone()))?;
        self.store.writes[&node.read(*number)?.0].1.clone()
    }

    pub(super) fn string(&self, node: &mut Node, key: &Arg) -> Result<Option<Arg>, CommandError> {
        match self.get(node, key).map(|entry| entry.object) {
            None => Ok(None),
            Some(ValueObject::String(value)) => Ok(Some(value)),
            Some(ValueObject::List(_)) => Err(ErrorKind::WrongType.into()),
        }
    }

    /// Returns a key's list. An absent key is an empty list.
    pub(super) fn list(&self, node: &mut Node, key: &Arg) -> Result<List, CommandError> {
        match self.get(node, key).map(|entry| entry.object) {
            None => Ok(List::new()),
            Some(ValueObject::List(list)) => Ok(list),
            Some(ValueObject::String(_)) => Err(ErrorKind::WrongType.into()),
        }
    }

    /// Replaces a key's value and keeps its expiry.
    pub(super) fn update(
        &mut self,
        node: &mut Node,
        key: &Arg,
        object: ValueObject,
    ) -> Result<(), CommandError> {
        let expires = self.get(node, key).and_then(|entry| entry.expires);
        self.put(node, key, KeyEntry { object, expires })
    }

    /// `setKey`. An empty list or an expiry in the past deletes the key.
    pub(super) fn put(
        &mut self,
        node: &mut Node,
        key: &Arg,
        entry: KeyEntry,
    ) -> Result<(), CommandError> {
        let is_empty = matches!(&entry.object, ValueObject::List(list) if list.is_empty());
        if is_empty || entry.expires.is_some_and(|at| at <= self.unix_ms(node)) {
            return self.remove(node, key).map(drop);
        }
        let number = self.key(key)?;
        if let ValueObject::List(list) = &entry.object {
            self.store.copied_nodes += 2 * list.size().ilog2() as usize;
            node.signal_ready(number);
        }
        // The model need not track an expiry beyond the end of the run.
        let last = self.config.plan.limits.deadline.nanos() / 1_000_000;
        let expires = entry.expires.map(|at| at.abs_diff(self.config.unix_ms));
        let write = self.store.add_write(number, Some(entry));
        node.write(ReplOp::Set(number, write));
        if let Some(at) = expires.filter(|at| *at <= last) {
            node.write(ReplOp::ExpireAt(number, at as u32));
        }
        Ok(())
    }

    /// `dbDelete`. Returns true if the key existed.
    pub(super) fn remove(&mut self, node: &mut Node, key: &Arg) -> Result<bool, CommandError> {
        if self.get(node, key).is_none() {
            return Ok(false);
        }
        let number = self.key(key)?;
        node.write(ReplOp::Del(number, self.store.add_write(number, None)));
        Ok(true)
    }

    /// Returns the node's keys in the selected database, including expired ones.
    pub(super) fn all_keys(&self, node: &Node) -> Vec<Arg> {
        self.names_of(node.server().data().keys())
    }

    /// Returns the names of those keys that real clients have written to the selected database.
    pub(super) fn names_of(&self, numbers: impl IntoIterator<Item = u32>) -> Vec<Arg> {
        let names = numbers
            .into_iter()
            .filter_map(|number| self.store.names.get(&number));
        let selected = names.filter(|(database, _)| *database == self.client.database);
        selected.map(|(_, key)| key.clone()).collect()
    }
}
