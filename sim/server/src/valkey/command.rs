//! The commands that the model knows.

use super::address::{Addr, NodeId};
use super::command_table::CommandKind;
use super::epoch::Epoch;
use super::error::ErrorKind;
use super::hash_slot::{HashSlot, SlotRange};
use super::message::WriteId;
use super::replication::{Offset, ReplId};
use super::script::Script;
use super::setting::Setting;
use super::sync_slots::SyncSlots;
use crate::sentinel::{HelloId, Query};
use rebound_engine::hashed;

/// A command with its arguments.
///
/// Keys and channels are numbers; a key's kind (string, counter, list,
/// stream) is what was last written.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum Command {
    /// `GET key`
    Get(u32),
    /// `MGET key …`: this key and this many more after it.
    MGet(u32, u8),
    /// `SET key value`
    Set(u32, WriteId),
    /// `INCR key`
    Incr(u32, WriteId),
    /// `DEL key`
    Del(u32, WriteId),
    /// `LPUSH key element`
    LPush(u32, WriteId),
    /// `BLPOP key timeout`; zero milliseconds means no limit.
    BlPop {
        /// The list.
        key: u32,
        /// How long to wait.
        timeout_ms: u32,
        /// Marks the element's removal.
        write: WriteId,
    },
    /// `MULTI`
    Multi,
    /// `EXEC`
    Exec,
    /// `DISCARD`
    Discard,
    /// `SUBSCRIBE channel`
    Subscribe(u32),
    /// `PUBLISH channel message`
    Publish(u32),
    /// `PING`
    Ping,
    /// `INFO replication`
    Info,
    /// `ROLE`
    Role,
    /// `WAIT replicas timeout`; zero milliseconds means no limit.
    Wait {
        /// Acknowledgements wanted.
        replicas: u8,
        /// How long to wait.
        timeout_ms: u32,
    },
    /// `CLIENT CAPA redirect`
    ClientCapa,
    /// `CLIENT PAUSE milliseconds WRITE|ALL`
    ClientPause(PauseKind, u32),
    /// `CLIENT UNPAUSE`
    ClientUnpause,
    /// `CLIENT KILL TYPE type`, which spares the connection that says it (`SKIPME yes`).
    ClientKill(ClientType),
    /// `CONFIG REWRITE`
    ConfigRewrite,
    /// `READONLY`
    ReadOnly,
    /// `READWRITE`
    ReadWrite,
    /// `FAILOVER [TO host port [FORCE]] [TIMEOUT milliseconds]`
    Failover {
        /// `TO`
        to: Option<Addr>,
        /// `FORCE`
        force: bool,
        /// `TIMEOUT`
        timeout_ms: Option<u32>,
    },
    /// `FAILOVER ABORT`
    FailoverAbort,
    /// A `FAILOVER` whose arguments cannot be parsed, with the error it is answered by.
    FailoverMalformed(ErrorKind),
    /// `REPLICAOF host port`, or `REPLICAOF NO ONE`.
    ReplicaOf(Option<Addr>),
    /// `REPLCONF listening-port` (and `ip-address`): the address that the replica announces.
    ReplConfAddress(Addr),
    /// `REPLCONF capa eof capa psync2`
    ReplConfCapa,
    /// `REPLCONF version` (8.0 and later)
    ReplConfVersion,
    /// `REPLCONF ACK offset`; never answered.
    ReplConfAck(Offset),
    /// `PSYNC replid offset [FAILOVER]`; without a replid it is `PSYNC ? -1`.
    Psync {
        /// The history that the sender knows.
        replid: Option<ReplId>,
        /// The first byte that it lacks.
        offset: Offset,
        /// Whether the receiver is to promote itself.
        failover: bool,
        /// The sender's epoch, with the remedy `epoch-redirect`.
        epoch: Option<Epoch>,
    },
    /// `ASKING`: the next command may be about a slot that is being imported.
    Asking,
    /// `CLUSTER SLOTS`
    ClusterSlots,
    /// `CLUSTER FAILOVER [FORCE|TAKEOVER]`
    ClusterFailover(ClusterFailover),
    /// `CLUSTER SETSLOT slot …`
    ClusterSetSlot(HashSlot, SetSlot),
    /// `EVAL script 1 key` and its like, on one key.
    Script(Script, u32),
    /// `RPUSH key element`
    RPush(u32, WriteId),
    /// `XADD key * field value`
    XAdd(u32, WriteId),
    /// `XREAD STREAMS key 0`
    XRead(u32),
    /// `XREAD BLOCK milliseconds STREAMS key $`: entries that are added from now on; zero
    /// milliseconds means no limit.
    XReadBlock {
        /// The stream.
        key: u32,
        /// How long to wait.
        timeout_ms: u32,
    },
    /// `PFCOUNT key`; keys of its kind are never written.
    PfCount(u32),
    /// `OBJECT ENCODING key`
    ObjectEncoding(u32),
    /// `PEXPIRE key milliseconds`
    PExpire(u32, u32),
    /// `DBSIZE`
    DbSize,
    /// `SCAN 0`, in one step however many keys there are.
    Scan,
    /// `KEYS *`
    Keys,
    /// `FLUSHALL`
    FlushAll(WriteId),
    /// `WATCH key`
    Watch(u32),
    /// `UNWATCH`
    Unwatch,
    /// `RESET`
    Reset,
    /// `CLIENT UNBLOCK id reason`; a connection's id is its number with the server.
    ClientUnblock(u32, UnblockReason),
    /// `CLIENT CAPA` with names that no server knows.
    ClientCapaUnknown,
    /// `CLIENT CAPA` without a name.
    ClientCapaBare,
    /// `AUTH password`, with the right one.
    Auth,
    /// `REPLCONF capa eof capa psync2 capa dual-channel`
    ReplConfCapaDualChannel,
    /// `CLUSTER NODES`
    ClusterNodes,
    /// `CLUSTER SHARDS`
    ClusterShards,
    /// `SHUTDOWN [NOSAVE] [NOW] [FAILOVER]`
    Shutdown(Shutdown),
    /// `SHUTDOWN ABORT`
    ShutdownAbort,
    /// `CONFIG SET parameter value`
    ConfigSet(Setting),
    /// `CLUSTER MIGRATESLOTS SLOTSRANGE first last NODE node` (9.0)
    ClusterMigrateSlots(SlotRange, NodeId),
    /// `CLUSTER CANCELSLOTMIGRATIONS` (9.0)
    ClusterCancelSlotMigrations,
    /// `CLUSTER SYNCSLOTS …`, between the nodes of a migration (9.0)
    ClusterSyncSlots(SyncSlots),
    /// `CLUSTER BUMPEPOCH`
    ClusterBumpEpoch,
    /// `CLUSTER MEET`, `CLUSTER FORGET` or `CLUSTER REPLICATE`
    ClusterPeer(Relation, NodeId),
    /// `PUBLISH __sentinel__:hello …`, from a Sentinel.
    Hello(HelloId),
    /// `SENTINEL …`, to a Sentinel.
    Sentinel(Query),
    /// A real client's command. A [`Module`](super::Module) has its words and carries it out.
    Module(CommandKind, CallId),
}

hashed!(enum Command {
    Get(key),
    MGet(key, more),
    Set(key, write),
    Incr(key, write),
    Del(key, write),
    LPush(key, write),
    BlPop { key, timeout_ms, write },
    Multi,
    Exec,
    Discard,
    Subscribe(channel),
    Publish(channel),
    Ping,
    Info,
    Role,
    Wait { replicas, timeout_ms },
    ClientCapa,
    ClientPause(kind, ms),
    ClientUnpause,
    ClientKill(kind),
    ConfigRewrite,
    ReadOnly,
    ReadWrite,
    Failover { force, to, timeout_ms },
    FailoverAbort,
    FailoverMalformed(error),
    ReplicaOf(primary),
    ReplConfAddress(own),
    ReplConfCapa,
    ReplConfVersion,
    ReplConfAck(offset),
    Psync { offset, failover, replid, epoch },
    Asking,
    ClusterSlots,
    ClusterFailover(how),
    ClusterSetSlot(slot, what),
    Script(script, key),
    RPush(key, write),
    XAdd(key, write),
    XRead(key),
    XReadBlock { key, timeout_ms },
    PfCount(key),
    ObjectEncoding(key),
    PExpire(key, ms),
    DbSize,
    Scan,
    Keys,
    FlushAll(write),
    Watch(key),
    Unwatch,
    Reset,
    ClientUnblock(id, reason),
    ClientCapaUnknown,
    ClientCapaBare,
    Auth,
    ReplConfCapaDualChannel,
    ClusterNodes,
    ClusterShards,
    Shutdown(how),
    ShutdownAbort,
    ConfigSet(setting),
    ClusterMigrateSlots(slots, target),
    ClusterCancelSlotMigrations,
    ClusterSyncSlots(said),
    ClusterBumpEpoch,
    ClusterPeer(relation, node),
    Hello(hello),
    Sentinel(query),
    Module(kind, call),
});

/// A request of a real client, numbered over the whole run.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CallId(pub u32);

hashed!(struct CallId(number));

/// How a server is to shut down.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Shutdown {
    /// `NOSAVE`: the data are not saved.
    pub nosave: bool,
    /// `NOW`: replicas are not waited for.
    pub now: bool,
    /// `FAILOVER`: a replica takes over, in a cluster (9.0).
    pub failover: bool,
}

hashed!(struct Shutdown { nosave, now, failover });

/// How `CLIENT UNBLOCK` ends a blocking command.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum UnblockReason {
    /// `TIMEOUT`, or nothing: as if its time were up.
    Timeout,
    /// `ERROR`
    Error,
}

hashed!(
    enum UnblockReason {
        Timeout,
        Error,
    }
);

/// How a replica of a cluster takes over.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum ClusterFailover {
    /// Together with its primary, by a vote.
    Agreed,
    /// `FORCE`: without its primary, by a vote.
    Force,
    /// `TAKEOVER`: without its primary and without a vote.
    Takeover,
}

hashed!(
    enum ClusterFailover {
        Agreed,
        Force,
        Takeover,
    }
);

/// What `CLUSTER SETSLOT` says of a slot.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum SetSlot {
    /// `MIGRATING node`: on its owner.
    Migrating(NodeId),
    /// `IMPORTING node`: on the node that it goes to.
    Importing(NodeId),
    /// `NODE node`: whose it is from now on.
    Node(NodeId),
    /// `STABLE`: neither.
    Stable,
}

hashed!(
    enum SetSlot {
        Migrating(node),
        Importing(node),
        Node(node),
        Stable,
    }
);

/// What another node is to be to one of a cluster.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum Relation {
    /// One of the cluster: `MEET`, with its address.
    Meet,
    /// None any more: `FORGET`.
    Forget,
    /// Its primary: `REPLICATE`.
    Replicate,
}

hashed!(
    enum Relation {
        Meet,
        Forget,
        Replicate,
    }
);

/// `CLIENT PAUSE`'s two kinds.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum PauseKind {
    /// Commands that write or may replicate.
    Write,
    /// Every command.
    All,
}

impl PauseKind {
    /// What `CLIENT PAUSE` calls it.
    pub const fn name(self) -> &'static str {
        match self {
            PauseKind::Write => "WRITE",
            PauseKind::All => "ALL",
        }
    }
}

hashed!(
    enum PauseKind {
        Write,
        All,
    }
);

/// What an accepted connection is to `CLIENT KILL` (8.0.1, networking.c `getClientType`). The
/// connection that a node has opened to its primary is none of these.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum ClientType {
    /// None of the others.
    Normal,
    /// A subscriber's.
    PubSub,
    /// A replica's.
    Replica,
}

impl ClientType {
    /// What `CLIENT KILL TYPE` calls it.
    pub const fn name(self) -> &'static str {
        match self {
            ClientType::Normal => "normal",
            ClientType::PubSub => "pubsub",
            ClientType::Replica => "replica",
        }
    }
}

hashed!(
    enum ClientType {
        Normal,
        PubSub,
        Replica,
    }
);
