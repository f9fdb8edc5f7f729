//! Replication primitives: replication IDs, offsets, stream entries and snapshot IDs.

use std::fmt;
use std::num::NonZeroU32;

use crate::valkey::sentinel_messages::SentinelHelloId;
use crate::valkey::{Addr, HashSlot, KeyDumpId, NodeId, SetSlot, SlotRange, WriteId};
use rebound_engine::{HashedBytes, HashedDraw, TraceHashable, hashed};

/// A replication ID. Real ones are 40 random hex digits. These are numbered per node, which makes
/// them unique without randomness.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ReplId(NonZeroU32);

impl TraceHashable for ReplId {
    #[inline(always)]
    fn put(&self, bytes: &mut HashedBytes, at: usize) -> usize {
        self.word().put(bytes, at)
    }

    fn any(draw: HashedDraw<'_>) -> ReplId {
        ReplId::new(NodeId(draw(3) as u16), draw(3) as u32)
    }
}

impl Default for ReplId {
    fn default() -> Self {
        ReplId(NonZeroU32::MIN)
    }
}

impl ReplId {
    /// Returns the `number`th ID that `node` generates. A node starts with number zero.
    pub fn new(node: NodeId, number: u32) -> ReplId {
        assert!(
            number < 1 << 20 && node.0 < 0xfff,
            "replication ids run out"
        );
        ReplId(NonZeroU32::MIN.saturating_add(u32::from(node.0) << 20 | number))
    }

    /// Returns the node that generated the ID.
    pub fn node(self) -> NodeId {
        NodeId(((self.0.get() - 1) >> 20) as u16)
    }

    /// Returns the ID's sequence number on that node.
    pub fn number(self) -> u32 {
        (self.0.get() - 1) & 0xf_ffff
    }

    /// Returns the ID as a non-zero integer.
    pub fn word(self) -> u32 {
        self.0.get()
    }
}

/// A replication offset in a message. It is 4-byte aligned to keep messages small, since every
/// event moves one.
#[derive(Copy, Clone, PartialEq, Eq, Hash)]
#[repr(Rust, packed(4))]
pub struct ReplOffset(u64);

impl TraceHashable for ReplOffset {
    #[inline(always)]
    fn put(&self, bytes: &mut HashedBytes, at: usize) -> usize {
        self.bytes().put(bytes, at)
    }

    fn any(draw: HashedDraw<'_>) -> ReplOffset {
        ReplOffset(u64::any(draw))
    }
}

impl From<u64> for ReplOffset {
    #[inline]
    fn from(offset: u64) -> ReplOffset {
        ReplOffset(offset)
    }
}

impl ReplOffset {
    /// Returns the offset in bytes.
    #[inline]
    pub const fn bytes(self) -> u64 {
        self.0
    }
}

impl fmt::Display for ReplOffset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.bytes().fmt(f)
    }
}

impl fmt::Debug for ReplOffset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.bytes().fmt(f)
    }
}

/// An entry of the replication stream.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub struct ReplStreamEntry {
    /// The replication offset after this entry.
    pub end: ReplOffset,
    /// The replicated operation.
    pub op: ReplOp,
}

hashed!(struct ReplStreamEntry { end, op });

/// The ID of a published message, unique within a run.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MessageId(pub u32);

hashed!(struct MessageId(number));

impl MessageId {
    /// The top byte of hello messages. For other messages it is the node's index.
    const HELLO: u32 = 0xff << 24;

    /// Returns the ID under which nodes relay a hello message. `hello` must be below 2^24.
    pub(crate) const fn of_hello(hello: SentinelHelloId) -> MessageId {
        MessageId(hello.0 | MessageId::HELLO)
    }

    /// Returns the hello message that this ID stands for, if any.
    pub(crate) const fn hello_id(self) -> Option<SentinelHelloId> {
        if self.0 >= MessageId::HELLO {
            Some(SentinelHelloId(self.0 & !MessageId::HELLO))
        } else {
            None
        }
    }
}

/// An operation in the replication stream.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum ReplOp {
    /// `PING`, which keeps the link alive.
    Ping,
    /// `REPLCONF GETACK`, which asks for an acknowledgement.
    GetAck,
    /// `SET key value`.
    Set(u32, WriteId),
    /// `INCR key`.
    Incr(u32, WriteId),
    /// `DEL key`.
    Del(u32, WriteId),
    /// `LPUSH key element`.
    LPush(u32, WriteId),
    /// `LPOP key`, which is how `BLPOP` is replicated when it is served.
    LPop(u32, WriteId),
    /// `PUBLISH channel message`.
    Publish(u32, MessageId),
    /// `REPLCONF HANDOVER host port`: a failover to this address is in progress (the remedy
    /// `target-holds`).
    HandOver(Addr),
    /// `REPLCONF HANDOVER NO ONE`: the announced failover is cancelled.
    HandOverOff,
    /// `RPUSH key element`.
    RPush(u32, WriteId),
    /// `XADD key id field value`.
    XAdd(u32, WriteId),
    /// `FLUSHALL`.
    FlushAll(WriteId),
    /// `PEXPIREAT key time`, in milliseconds since the run's start.
    ExpireAt(u32, u32),
    /// `DEL key` for an expired key, or for one that an operator deletes.
    Expired(u32),
    /// `CLUSTER FAILOVER FORCE REPLICAID id`: this replica is to take over from a primary that
    /// shuts down (9.0).
    TakeOver(NodeId),
    /// `CLUSTER SYNCSLOTS ESTABLISH …`: an import of these slots starts (9.0).
    ImportBegins(SlotRange),
    /// The imported keys: the snapshot's contents for these slots.
    Import(SnapshotId, SlotRange),
    /// `CLUSTER SYNCSLOTS FINISH …`: the import has completed, or its keys have been deleted.
    ImportEnds(SlotRange),
    /// `CLUSTER SETSLOT slot …` (8.0).
    SetSlot(HashSlot, SetSlot),
    /// `RESTORE key ttl payload`, for a key that `MIGRATE` has brought.
    Restore(u32, KeyDumpId),
}

hashed!(
    enum ReplOp {
        Ping,
        GetAck,
        Set(key, write),
        Incr(key, write),
        Del(key, write),
        LPush(key, write),
        LPop(key, write),
        Publish(channel, message),
        HandOver(target),
        HandOverOff,
        RPush(key, write),
        XAdd(key, write),
        FlushAll(write),
        ExpireAt(key, at),
        Expired(key),
        TakeOver(replica),
        ImportBegins(slots),
        Import(snapshot, slots),
        ImportEnds(slots),
        SetSlot(slot, subcommand),
        Restore(key, dump),
    }
);

impl ReplOp {
    /// Returns the client write that the operation replicates, if any.
    pub const fn write(self) -> Option<WriteId> {
        self.key_and_write().1
    }

    /// Returns the key that the operation changes.
    #[inline]
    pub const fn key(self) -> Option<u32> {
        self.key_and_write().0
    }

    #[inline(always)]
    const fn key_and_write(self) -> (Option<u32>, Option<WriteId>) {
        match self {
            ReplOp::Set(key, write)
            | ReplOp::Incr(key, write)
            | ReplOp::Del(key, write)
            | ReplOp::LPush(key, write)
            | ReplOp::LPop(key, write)
            | ReplOp::RPush(key, write)
            | ReplOp::XAdd(key, write) => (Some(key), Some(write)),
            ReplOp::FlushAll(write) => (None, Some(write)),
            ReplOp::ExpireAt(key, _) | ReplOp::Expired(key) | ReplOp::Restore(key, _) => {
                (Some(key), None)
            }
            ReplOp::Ping
            | ReplOp::GetAck
            | ReplOp::Publish(..)
            | ReplOp::HandOver(_)
            | ReplOp::HandOverOff
            | ReplOp::TakeOver(_)
            | ReplOp::ImportBegins(_)
            | ReplOp::Import(..)
            | ReplOp::ImportEnds(_)
            | ReplOp::SetSlot(..) => (None, None),
        }
    }
}

/// The ID of a snapshot in transit in a full resync. The driver stores the data.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub struct SnapshotId(pub u32);

hashed!(struct SnapshotId(number));

impl SnapshotId {
    const PART: u32 = 1 << 31;

    /// Returns the ID that stands for some of this snapshot's bytes, after which more follow.
    pub(crate) const fn partial_id(self) -> SnapshotId {
        SnapshotId(self.0 | SnapshotId::PART)
    }

    /// Returns `true` if more bytes of the snapshot follow the message with this ID.
    pub const fn is_part(self) -> bool {
        self.0 >= SnapshotId::PART
    }

    pub(crate) const fn index(self) -> usize {
        (self.0 & !SnapshotId::PART) as usize
    }
}
