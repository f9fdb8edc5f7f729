//! Key access for commands: expiry, `WATCH`, and read commands.

use std::collections::BTreeSet;

use super::{ConnSlot, EventLoopTurn, Server};
use crate::valkey::{
    Dataset, DroppedWrites, Encoding, ErrorKind, ReplOp, Reply, StoredValue, WriteId,
};
use rebound_engine::Time;

/// Converts a time to the milliseconds in which expiry times are stored. Saturates after 49 days.
pub(super) fn to_expiry_millis(now: Time) -> u32 {
    u32::try_from(now.0 / 1_000_000).unwrap_or(u32::MAX)
}

impl Server {
    /// Returns the node's dataset.
    pub fn data(&self) -> &Dataset {
        &self.data
    }

    /// Returns the writes that the node has dropped, with one entry for each replacement of its
    /// data.
    pub fn dropped(&self) -> &[DroppedWrites] {
        &self.dropped
    }

    /// Returns the writes to keys that no longer existed when the node migrated their slots. No
    /// `MIGRATE` carries such a write, and the node's data no longer matter for it.
    pub fn settled_writes(&self) -> &BTreeSet<WriteId> {
        &self.settled_writes
    }

    /// `delGenericCommand`: deleting an absent key is not a change, and is not replicated.
    pub(super) fn del(
        &mut self,
        slot: ConnSlot,
        key: u32,
        write: WriteId,
        turn: &mut EventLoopTurn<'_>,
    ) -> Reply {
        if self.read(key, turn) == StoredValue::Absent {
            return Reply::Int(0);
        }

        // A `Del` without a write means that the key has left the shard with its writes. An
        // operator's `DEL` only supersedes them, as an expiry does.
        if write == WriteId::NONE {
            return self.write(slot, ReplOp::Expired(key), turn);
        }
        self.write(slot, ReplOp::Del(key, write), turn)
    }

    /// `expireIfNeeded` (8.0.1, db.c): a primary deletes an expired key on access and propagates
    /// the deletion. Every pause suspends this (`PAUSE_ACTION_EXPIRE`). A replica waits for its
    /// primary's deletion.
    #[inline(always)]
    pub(super) fn expire_if_needed(&mut self, key: u32, turn: &mut EventLoopTurn<'_>) {
        if self.data.is_expired(key, to_expiry_millis(turn.now)) {
            self.expire(key);
        }
    }

    #[cold]
    fn expire(&mut self, key: u32) {
        if self.primary.is_some() || !self.pause.is_empty() {
            return;
        }
        let op = ReplOp::Expired(key);
        let removed = self.data.apply(op);
        debug_assert!(removed.is_ok(), "any key can be removed");
        self.touch_watched(op);
        self.propagate(op);
    }

    /// `activeExpireCycle` (8.0.1, expire.c), in each `serverCron`. Valkey samples keys; the model
    /// deletes all expired ones.
    pub(super) fn active_expire(&mut self, turn: &mut EventLoopTurn<'_>) {
        if self.primary.is_some() || !self.pause.is_empty() {
            return;
        }
        while let Some(key) = self.data.first_expired(to_expiry_millis(turn.now)) {
            self.expire(key);
        }
    }

    /// `lookupKey`: an expired key reads as absent, even if it cannot be deleted yet.
    #[inline(always)]
    pub(super) fn read(&mut self, key: u32, turn: &mut EventLoopTurn<'_>) -> StoredValue {
        if self.data.is_expired(key, to_expiry_millis(turn.now)) {
            self.expire(key);
            return StoredValue::Absent;
        }
        self.data.get(key)
    }

    /// `GET`
    #[inline(always)]
    pub(super) fn get(&mut self, key: u32, turn: &mut EventLoopTurn<'_>) -> Reply {
        match self.read(key, turn) {
            StoredValue::Absent => Reply::Nil,
            StoredValue::Text(write) => Reply::Value(write),
            StoredValue::Number(number) => Reply::Int(number),
            StoredValue::List(_) | StoredValue::Stream(_) => Reply::Error(ErrorKind::WrongType),
        }
    }

    /// `MGET` of `key` and the `more` keys after it.
    pub(super) fn mget(&mut self, key: u32, more: u8, turn: &mut EventLoopTurn<'_>) -> Reply {
        let keys = key..=key.saturating_add(u32::from(more));
        for key in keys.clone() {
            self.expire_if_needed(key, turn);
        }
        let now = to_expiry_millis(turn.now);
        let data = &self.data;
        let values = keys.map(|key| {
            if data.is_expired(key, now) {
                StoredValue::Absent
            } else {
                data.get(key)
            }
        });
        Reply::Elements(turn.elements.store(values))
    }

    /// `BLPOP` on an existing key, or inside a transaction, where it cannot block
    /// (`blockingPopGenericCommand`, 8.0.1, t_list.c).
    pub(super) fn pop_at_once(
        &mut self,
        slot: ConnSlot,
        key: u32,
        write: WriteId,
        turn: &mut EventLoopTurn<'_>,
    ) -> Reply {
        match self.read(key, turn) {
            StoredValue::Absent => Reply::Nil,
            StoredValue::List(_) => {
                self.write(slot, ReplOp::LPop(key, write), turn);
                Reply::Array(2)
            }
            StoredValue::Text(_) | StoredValue::Number(_) | StoredValue::Stream(_) => {
                Reply::Error(ErrorKind::WrongType)
            }
        }
    }

    /// `XREAD STREAMS key 0`
    pub(super) fn xread(&mut self, key: u32, turn: &mut EventLoopTurn<'_>) -> Reply {
        match self.read(key, turn) {
            StoredValue::Absent => Reply::Nil,
            StoredValue::Stream(_) => Reply::Array(1),
            StoredValue::Text(_) | StoredValue::Number(_) | StoredValue::List(_) => {
                Reply::Error(ErrorKind::WrongType)
            }
        }
    }

    /// `PFCOUNT`. No modelled command creates a HyperLogLog. A string gets a different error than
    /// other types (`isHLLObjectOrReply`, hyperloglog.c).
    pub(super) fn pfcount(&mut self, key: u32, turn: &mut EventLoopTurn<'_>) -> Reply {
        match self.read(key, turn) {
            StoredValue::Absent => Reply::Int(0),
            StoredValue::Text(_) | StoredValue::Number(_) => {
                Reply::Error(ErrorKind::NotHyperLogLog)
            }
            StoredValue::List(_) | StoredValue::Stream(_) => Reply::Error(ErrorKind::WrongType),
        }
    }

    /// `OBJECT ENCODING`
    pub(super) fn object_encoding(&mut self, key: u32, turn: &mut EventLoopTurn<'_>) -> Reply {
        match self.read(key, turn) {
            StoredValue::Absent => Reply::Nil,
            StoredValue::Text(_) | StoredValue::Number(_) => Reply::Encoding(Encoding::Int),
            StoredValue::List(_) => Reply::Encoding(Encoding::ListPack),
            StoredValue::Stream(_) => Reply::Encoding(Encoding::Stream),
        }
    }

    /// Returns the number of keys that `KEYS *` lists. Unlike `DBSIZE`, it skips expired keys.
    pub(super) fn count_live_keys(&self, turn: &EventLoopTurn<'_>) -> u16 {
        let now = to_expiry_millis(turn.now);
        let there = |key: &u32| !self.data.is_expired(*key, now);
        self.data.keys().filter(there).count() as u16
    }

    /// `WATCH`
    pub(super) fn watch(&mut self, slot: ConnSlot, key: u32) -> Reply {
        let client = &mut self.clients[slot.0 as usize];
        if client.in_multi {
            // Reachable up to 7.2. Later versions reject this at the `NoMulti` gate.
            return Reply::Error(ErrorKind::WatchInsideMulti);
        }
        client.watches = true;
        self.watched.add(slot, key);
        Reply::Ok
    }

    /// `unwatchAllKeys`
    pub(super) fn unwatch(&mut self, slot: ConnSlot) {
        let client = &mut self.clients[slot.0 as usize];
        client.dirty_cas = false;
        if std::mem::take(&mut client.watches) {
            self.watched.remove(slot);
        }
    }

    /// Drops a transaction (`discardTransaction`, 8.0.1, multi.c).
    pub(super) fn discard_transaction(&mut self, slot: ConnSlot) {
        self.clients[slot.0 as usize].discard();
        self.unwatch(slot);
    }

    /// `touchWatchedKey`: fails the transactions of clients that watch a key which `op` changes.
    #[inline]
    pub(super) fn touch_watched(&mut self, op: ReplOp) {
        if !self.watched.is_empty() {
            self.touch_watched_keys(op);
        }
    }

    #[cold]
    fn touch_watched_keys(&mut self, op: ReplOp) {
        if matches!(op, ReplOp::FlushAll(_)) {
            return self.touch_all_watched();
        }
        // A dirty client needs no further watching, and removing it keeps later writes cheap.
        while let Some(by) = op.key().and_then(|key| self.watched.clients_of(key).next()) {
            self.clients[by.0 as usize].dirty_cas = true;
            self.watched.remove(by);
        }
    }

    /// `touchAllWatchedKeysInDb`, for when the dataset is flushed or replaced.
    pub(super) fn touch_all_watched(&mut self) {
        for by in self.watched.all() {
            self.clients[by.0 as usize].dirty_cas = true;
        }
    }

    /// `RESET` (8.0.1, networking.c:1583 `clearClientConnectionState`) clears the connection's
    /// state, except for `CLIENT CAPA`.
    pub(super) fn reset_connection(&mut self, slot: ConnSlot) -> Reply {
        self.discard_transaction(slot);
        let client = &mut self.clients[slot.0 as usize];
        client.readonly = false;
        client.asking = false;
        if std::mem::take(&mut client.subscriptions) > 0 {
            self.subscribers.remove(slot);
        }
        Reply::Reset
    }
}
