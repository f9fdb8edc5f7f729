//! What the data looks like to commands: expiry, `WATCH`, and commands about what there is.

use super::{ConnSlot, Server, Turn};
use crate::valkey::data::{Data, Value};
use crate::valkey::dropped::Dropped;
use crate::valkey::error::ErrorKind;
use crate::valkey::message::{Encoding, Reply, WriteId};
use crate::valkey::replication::ReplOp;
use rebound_engine::Time;

/// The present in milliseconds, as deadlines of keys are kept; past 49 days nothing expires.
pub(super) fn milliseconds(now: Time) -> u32 {
    u32::try_from(now.0 / 1_000_000).unwrap_or(u32::MAX)
}

impl Server {
    /// The node's data.
    pub fn data(&self) -> &Data {
        &self.data
    }

    /// Each time that its data were replaced by others that lack some of its writes.
    pub fn dropped(&self) -> &[Dropped] {
        self.dropped.all()
    }

    /// `delGenericCommand`: what was not there is no change, and replicas hear nothing.
    pub(super) fn del(
        &mut self,
        slot: ConnSlot,
        key: u32,
        write: WriteId,
        turn: &mut Turn<'_>,
    ) -> Reply {
        if self.read(key, turn) == Value::Absent {
            return Reply::Int(0);
        }
        self.write(slot, ReplOp::Del(key, write), turn)
    }

    /// `expireIfNeeded` (8.0.1, db.c): a primary removes a key whose time is up when it meets it,
    /// and tells its replicas; not while a pause lasts (`PAUSE_ACTION_EXPIRE`, which every pause
    /// has). A replica waits for its primary to delete it.
    #[inline]
    pub(super) fn expire_if_needed(&mut self, key: u32, turn: &mut Turn<'_>) {
        if self.data.is_expired(key, milliseconds(turn.now)) {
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

    /// `activeExpireCycle` (8.0.1, expire.c), in each `serverCron`: all that are due, where
    /// Valkey takes samples.
    pub(super) fn active_expire(&mut self, turn: &mut Turn<'_>) {
        if self.primary.is_some() || !self.pause.is_empty() {
            return;
        }
        while let Some(key) = self.data.first_expired(milliseconds(turn.now)) {
            self.expire(key);
        }
    }

    /// The value of a key to a command (`lookupKey`): one whose time is up reads as absent,
    /// whether it has been removed or not.
    #[inline]
    pub(super) fn read(&mut self, key: u32, turn: &mut Turn<'_>) -> Value {
        if self.data.is_expired(key, milliseconds(turn.now)) {
            self.expire(key);
            return Value::Absent;
        }
        self.data.get(key)
    }

    /// `GET`
    #[inline]
    pub(super) fn get(&mut self, key: u32, turn: &mut Turn<'_>) -> Reply {
        match self.read(key, turn) {
            Value::Absent => Reply::Nil,
            Value::Text(write) => Reply::Value(write),
            Value::Number(number) => Reply::Int(number),
            Value::List(_) | Value::Stream(_) => Reply::Error(ErrorKind::WrongType),
        }
    }

    /// `MGET` of a key and this many after it.
    pub(super) fn mget(&mut self, key: u32, more: u8, turn: &mut Turn<'_>) -> Reply {
        let keys = key..=key.saturating_add(u32::from(more));
        for key in keys.clone() {
            self.expire_if_needed(key, turn);
        }
        let now = milliseconds(turn.now);
        let data = &self.data;
        let values = keys.map(|key| {
            if data.is_expired(key, now) {
                Value::Absent
            } else {
                data.get(key)
            }
        });
        Reply::Elements(turn.elements.keep(values))
    }

    /// `XREAD STREAMS key 0`: the stream with its entries, or nothing.
    pub(super) fn xread(&mut self, key: u32, turn: &mut Turn<'_>) -> Reply {
        match self.read(key, turn) {
            Value::Absent => Reply::Nil,
            Value::Stream(_) => Reply::Array(1),
            Value::Text(_) | Value::Number(_) | Value::List(_) => {
                Reply::Error(ErrorKind::WrongType)
            }
        }
    }

    /// `PFCOUNT`: nothing makes a key of its kind, and a string that is not one is told from other
    /// types (`isHLLObjectOrReply`, hyperloglog.c).
    pub(super) fn pfcount(&mut self, key: u32, turn: &mut Turn<'_>) -> Reply {
        match self.read(key, turn) {
            Value::Absent => Reply::Int(0),
            Value::Text(_) | Value::Number(_) => Reply::Error(ErrorKind::NotHyperLogLog),
            Value::List(_) | Value::Stream(_) => Reply::Error(ErrorKind::WrongType),
        }
    }

    /// `OBJECT ENCODING`
    pub(super) fn object_encoding(&mut self, key: u32, turn: &mut Turn<'_>) -> Reply {
        match self.read(key, turn) {
            Value::Absent => Reply::Nil,
            Value::Text(_) | Value::Number(_) => Reply::Encoding(Encoding::Int),
            Value::List(_) => Reply::Encoding(Encoding::ListPack),
            Value::Stream(_) => Reply::Encoding(Encoding::Stream),
        }
    }

    /// `KEYS *`: keys whose time is up are passed over, which `DBSIZE` does not do.
    pub(super) fn keys_there(&self, turn: &Turn<'_>) -> u16 {
        let now = milliseconds(turn.now);
        let there = |key: &u32| !self.data.is_expired(*key, now);
        self.data.keys().filter(there).count() as u16
    }

    /// `WATCH`
    pub(super) fn watch(&mut self, slot: ConnSlot, key: u32) -> Reply {
        let client = &mut self.clients[slot.0 as usize];
        if client.in_multi {
            // Up to 7.2; later versions reject it before.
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
            self.watched.forget(slot);
        }
    }

    /// Drops a transaction (`discardTransaction`, 8.0.1, multi.c).
    pub(super) fn discard_transaction(&mut self, slot: ConnSlot) {
        self.clients[slot.0 as usize].discard();
        self.unwatch(slot);
    }

    /// `touchWatchedKey`: a transaction of a client that watches what has changed will not run.
    #[inline]
    pub(super) fn touch_watched(&mut self, op: ReplOp) {
        if !self.watched.is_empty() {
            self.touch(op);
        }
    }

    #[cold]
    fn touch(&mut self, op: ReplOp) {
        if matches!(op, ReplOp::FlushAll(_)) {
            return self.touch_all_watched();
        }
        // Who is marked need not watch anything any more, and costs the next write nothing.
        while let Some(by) = op.key().and_then(|key| self.watched.of(key).next()) {
            self.clients[by.0 as usize].dirty_cas = true;
            self.watched.forget(by);
        }
    }

    /// The data is replaced by a snapshot (`touchAllWatchedKeysInDb`).
    pub(super) fn touch_all_watched(&mut self) {
        for by in self.watched.all() {
            self.clients[by.0 as usize].dirty_cas = true;
        }
    }

    /// `RESET` (8.0.1, networking.c:1583 `clearClientConnectionState`): what was said on the
    /// connection is forgotten, but not `CLIENT CAPA`.
    pub(super) fn reset_connection(&mut self, slot: ConnSlot) -> Reply {
        self.discard_transaction(slot);
        let client = &mut self.clients[slot.0 as usize];
        client.readonly = false;
        client.asking = false;
        if std::mem::take(&mut client.subscriptions) > 0 {
            self.subscribers.forget(slot);
        }
        Reply::Reset
    }
}
