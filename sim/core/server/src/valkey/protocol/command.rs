//! Commands and the command table.

use rebound_engine::hashed;
use rebound_net::HostId;
use strum::VariantArray;

use super::config::ConfigSetting;
use super::error::ErrorKind;
use super::message::WriteId;
use crate::valkey::sentinel_messages::{SentinelHelloId, SentinelQuery};
use crate::valkey::{
    Addr, Epoch, HashSlot, KeyDumpId, MigrateArguments, NodeId, ReplId, ReplOffset, Script,
    SlotRange, SyncSlotsSubcommand, shard_channel_key,
};

/// A command with its arguments.
///
/// Keys and channels are numbers. A key's type (string, counter, list or stream) is that of its
/// last write.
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
        /// The timeout in milliseconds.
        timeout_ms: u32,
        /// The ID of the element's removal.
        write: WriteId,
    },
    /// `MULTI`
    Multi,
    /// `EXEC`
    Exec,
    /// `DISCARD`
    Discard,
    /// `SUBSCRIBE channel`, or `SSUBSCRIBE` for a [`shard_channel`](crate::valkey::shard_channel).
    Subscribe(u32),
    /// `PUBLISH channel message`, or `SPUBLISH` for a shard channel.
    Publish(u32),
    /// `PING`
    Ping,
    /// `INFO replication`
    Info,
    /// `ROLE`
    Role,
    /// `WAIT replicas timeout`; zero milliseconds means no limit.
    Wait {
        /// The number of acknowledgements to wait for.
        replicas: u8,
        /// The timeout in milliseconds.
        timeout_ms: u32,
    },
    /// `CLIENT CAPA redirect`
    ClientCapa,
    /// `CLIENT PAUSE milliseconds WRITE|ALL`
    ClientPause(PauseKind, u32),
    /// `CLIENT UNPAUSE`
    ClientUnpause,
    /// `CLIENT KILL TYPE type`, which spares the sender's connection (`SKIPME yes`).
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
    /// A `FAILOVER` whose arguments cannot be parsed, with the resulting error.
    FailoverMalformed(ErrorKind),
    /// `REPLICAOF host port`, or `REPLICAOF NO ONE`.
    ReplicaOf(Option<Addr>),
    /// `REPLCONF listening-port` (and `ip-address`): the address that the replica announces.
    ReplConfAddress(Addr),
    /// `REPLCONF capa eof capa psync2`
    ReplConfCapa,
    /// `REPLCONF version` with a version that the primary does not recognize. Replicas send
    /// [`Command::ReplConfRdbVersion`].
    ReplConfVersion,
    /// `REPLCONF ACK offset`; never answered.
    ReplConfAck(ReplOffset),
    /// `PSYNC replid offset [FAILOVER]`; without a replid it is `PSYNC ? -1`.
    Psync {
        /// The sender's replication ID.
        replid: Option<ReplId>,
        /// The offset of the first byte that the sender lacks.
        offset: ReplOffset,
        /// `FAILOVER`: the receiver must promote itself.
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
    /// `EVAL script 1 key`, `EVAL_RO`, `FCALL` or `FCALL_RO`, on one key.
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
        /// The timeout in milliseconds.
        timeout_ms: u32,
    },
    /// `PFCOUNT key`. No command of the model writes a HyperLogLog.
    PfCount(u32),
    /// `OBJECT ENCODING key`
    ObjectEncoding(u32),
    /// `PEXPIRE key milliseconds`
    PExpire(u32, u32),
    /// `DBSIZE`
    DbSize,
    /// `SCAN 0`, which returns every key in one step.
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
    /// `CLIENT UNBLOCK id reason`. The ID is the server's number for the connection.
    ClientUnblock(u32, ClientUnblockMode),
    /// `CLIENT CAPA` with names that no server knows.
    ClientCapaUnknown,
    /// `CLIENT CAPA` without a name.
    ClientCapaBare,
    /// `AUTH password`, with the correct password.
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
    ConfigSet(ConfigSetting),
    /// `CLUSTER MIGRATESLOTS SLOTSRANGE first last NODE node` (9.0)
    ClusterMigrateSlots(SlotRange, NodeId),
    /// `CLUSTER CANCELSLOTMIGRATIONS` (9.0)
    ClusterCancelSlotMigrations,
    /// `CLUSTER SYNCSLOTS …`, between the nodes of a migration (9.0)
    ClusterSyncSlots(SyncSlotsSubcommand),
    /// `CLUSTER BUMPEPOCH`
    ClusterBumpEpoch,
    /// `CLUSTER MEET`, `CLUSTER FORGET` or `CLUSTER REPLICATE`
    ClusterPeer(MembershipSubcommand, NodeId),
    /// `PUBLISH __sentinel__:hello …`, from a Sentinel.
    Hello(SentinelHelloId),
    /// `SENTINEL …`, to a Sentinel.
    Sentinel(SentinelQuery),
    /// An external client's command, whose arguments an [`ExternalCommandHandler`](crate::valkey::ExternalCommandHandler) stores and
    /// executes.
    Module(CommandKind, ExternalRequestId),
    /// The empty line with which a loading replica keeps its link alive.
    ReplNewline,
    /// `REPLCONF version x.y.z` (8.0 and later). The argument is the RDB version of the sender's
    /// release, which is all that a primary derives from it.
    ReplConfRdbVersion(u8),
    /// `MIGRATE host port "" 0 timeout [COPY] [REPLACE] KEYS key …`, in a cluster. The reply is nil
    /// for `+NOKEY`.
    Migrate(MigrateArguments),
    /// `RESTORE-ASKING key ttl payload [REPLACE]`, which `MIGRATE` sends to its target.
    RestoreAsking {
        /// The key.
        key: u32,
        /// The payload.
        dump: KeyDumpId,
        /// `REPLACE`
        replace: bool,
    },
    /// `CLUSTER GETKEYSINSLOT slot count`. The reply's elements are the numbers of the keys.
    ClusterGetKeysInSlot(HashSlot, u16),
    /// `CLUSTER COUNTKEYSINSLOT slot`
    ClusterCountKeysInSlot(HashSlot),
    /// The origin of the commands that follow, from a node that forwards them under a stated rule.
    /// It is never answered, and no release has it.
    ForwardedFor {
        /// The client's host.
        client: HostId,
        /// The client has the redirect capability.
        capa: bool,
        /// The number of forwards so far, including this one.
        hops: u16,
    },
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
    ReplNewline,
    ReplConfRdbVersion(version),
    Migrate(arguments),
    RestoreAsking { key, dump, replace },
    ClusterGetKeysInSlot(slot, count),
    ClusterCountKeysInSlot(slot),
    ForwardedFor { client, capa, hops },
});

/// The kind, keys and write of a command, in a form common to all variants.
#[derive(Copy, Clone, Debug)]
struct CommandParts {
    kind: CommandKind,
    /// The first key, and the number of consecutive keys after it.
    keys: Option<(u32, u8)>,
    write: Option<WriteId>,
}

impl CommandParts {
    const fn of(kind: CommandKind) -> CommandParts {
        CommandParts {
            kind,
            keys: None,
            write: None,
        }
    }

    const fn on(kind: CommandKind, key: u32) -> CommandParts {
        CommandParts {
            keys: Some((key, 0)),
            ..CommandParts::of(kind)
        }
    }

    const fn writing(self, write: WriteId) -> CommandParts {
        CommandParts {
            write: Some(write),
            ..self
        }
    }
}

impl Command {
    #[inline(always)]
    const fn parts(self) -> CommandParts {
        use CommandKind as Kind;
        use MembershipSubcommand::{Forget, Meet, Replicate};
        match self {
            Command::Get(key) => CommandParts::on(Kind::Get, key),
            Command::MGet(key, more) => CommandParts {
                keys: Some((key, more)),
                ..CommandParts::of(Kind::MGet)
            },
            Command::Set(key, write) => CommandParts::on(Kind::Set, key).writing(write),
            Command::Incr(key, write) => CommandParts::on(Kind::Incr, key).writing(write),
            Command::Del(key, write) => CommandParts::on(Kind::Del, key).writing(write),
            Command::LPush(key, write) => CommandParts::on(Kind::LPush, key).writing(write),
            Command::BlPop { key, write, .. } => CommandParts::on(Kind::BlPop, key).writing(write),
            Command::Multi => CommandParts::of(Kind::Multi),
            Command::Exec => CommandParts::of(Kind::Exec),
            Command::Discard => CommandParts::of(Kind::Discard),
            // A shard channel is routed like a key.
            Command::Subscribe(channel) => match shard_channel_key(channel) {
                Some(key) => CommandParts::on(Kind::SSubscribe, key),
                None => CommandParts::of(Kind::Subscribe),
            },
            Command::Publish(channel) => match shard_channel_key(channel) {
                Some(key) => CommandParts::on(Kind::SPublish, key),
                None => CommandParts::of(Kind::Publish),
            },
            Command::Hello(_) => CommandParts::of(Kind::Publish),
            Command::Sentinel(_) => CommandParts::of(Kind::Sentinel),
            Command::Ping => CommandParts::of(Kind::Ping),
            Command::Info => CommandParts::of(Kind::Info),
            Command::Role => CommandParts::of(Kind::Role),
            Command::Wait { .. } => CommandParts::of(Kind::Wait),
            Command::ClientCapa | Command::ClientCapaUnknown | Command::ClientCapaBare => {
                CommandParts::of(Kind::ClientCapa)
            }
            Command::ClientPause(..) => CommandParts::of(Kind::ClientPause),
            Command::ClientUnpause => CommandParts::of(Kind::ClientUnpause),
            Command::ClientKill(_) => CommandParts::of(Kind::ClientKill),
            Command::ConfigRewrite => CommandParts::of(Kind::ConfigRewrite),
            Command::ConfigSet(_) => CommandParts::of(Kind::ConfigSet),
            Command::ReadOnly => CommandParts::of(Kind::ReadOnly),
            Command::ReadWrite => CommandParts::of(Kind::ReadWrite),
            Command::Failover { .. } | Command::FailoverAbort | Command::FailoverMalformed(_) => {
                CommandParts::of(Kind::Failover)
            }
            Command::ReplicaOf(_) => CommandParts::of(Kind::ReplicaOf),
            Command::ReplConfAddress(_)
            | Command::ReplConfCapa
            | Command::ReplConfCapaDualChannel
            | Command::ReplConfVersion
            | Command::ReplConfRdbVersion(_)
            | Command::ReplNewline
            | Command::ReplConfAck(_) => CommandParts::of(Kind::ReplConf),
            Command::Psync { .. } => CommandParts::of(Kind::Psync),
            Command::Asking => CommandParts::of(Kind::Asking),
            Command::ForwardedFor { .. } => CommandParts::of(Kind::Client),
            Command::ClusterSlots => CommandParts::of(Kind::ClusterSlots),
            Command::Shutdown(_) | Command::ShutdownAbort => CommandParts::of(Kind::Shutdown),
            Command::ClusterNodes => CommandParts::of(Kind::ClusterNodes),
            Command::ClusterShards => CommandParts::of(Kind::ClusterShards),
            Command::ClusterFailover(_) => CommandParts::of(Kind::ClusterFailover),
            Command::ClusterSetSlot(..) => CommandParts::of(Kind::ClusterSetSlot),
            Command::ClusterMigrateSlots(..) => CommandParts::of(Kind::ClusterMigrateSlots),
            Command::ClusterCancelSlotMigrations => {
                CommandParts::of(Kind::ClusterCancelSlotMigrations)
            }
            Command::ClusterBumpEpoch => CommandParts::of(Kind::ClusterBumpEpoch),
            Command::ClusterPeer(Meet, _) => CommandParts::of(Kind::ClusterMeet),
            Command::ClusterPeer(Forget, _) => CommandParts::of(Kind::ClusterForget),
            Command::ClusterPeer(Replicate, _) => CommandParts::of(Kind::ClusterReplicate),
            Command::ClusterSyncSlots(_) => CommandParts::of(Kind::ClusterSyncSlots),
            Command::Script(script, key) => CommandParts {
                write: script.write(),
                ..CommandParts::on(script.command(), key)
            },
            Command::RPush(key, write) => CommandParts::on(Kind::RPush, key).writing(write),
            Command::XAdd(key, write) => CommandParts::on(Kind::XAdd, key).writing(write),
            Command::XRead(key) | Command::XReadBlock { key, .. } => {
                CommandParts::on(Kind::XRead, key)
            }
            Command::PfCount(key) => CommandParts::on(Kind::PfCount, key),
            Command::ObjectEncoding(key) => CommandParts::on(Kind::ObjectEncoding, key),
            // No check tracks an expiry, so it has no write ID.
            Command::PExpire(key, _) => CommandParts::on(Kind::PExpire, key),
            Command::DbSize => CommandParts::of(Kind::DbSize),
            Command::Scan => CommandParts::of(Kind::Scan),
            Command::Keys => CommandParts::of(Kind::Keys),
            Command::FlushAll(write) => CommandParts::of(Kind::FlushAll).writing(write),
            Command::Watch(key) => CommandParts::on(Kind::Watch, key),
            Command::Unwatch => CommandParts::of(Kind::Unwatch),
            Command::Reset => CommandParts::of(Kind::Reset),
            Command::ClientUnblock(..) => CommandParts::of(Kind::ClientUnblock),
            Command::Auth => CommandParts::of(Kind::Auth),
            // Its keys may be in a table of the driver, and it changes none of their values.
            Command::Migrate(_) => CommandParts::of(Kind::Migrate),
            Command::RestoreAsking { key, .. } => CommandParts::on(Kind::RestoreAsking, key),
            Command::ClusterGetKeysInSlot(..) => CommandParts::of(Kind::ClusterGetKeysInSlot),
            Command::ClusterCountKeysInSlot(_) => CommandParts::of(Kind::ClusterCountKeysInSlot),
            // The module knows its keys.
            Command::Module(kind, _) => CommandParts::of(kind),
        }
    }

    /// Returns the command's row in the command table.
    #[inline(always)]
    pub const fn kind(self) -> CommandKind {
        self.parts().kind
    }

    /// Returns the keys that the command accesses, if there are any.
    #[inline]
    pub fn keys(self) -> Option<std::ops::RangeInclusive<u32>> {
        let (first, more) = self.parts().keys?;
        Some(first..=first.saturating_add(u32::from(more)))
    }

    /// Returns the first key that the command accesses.
    #[inline]
    pub const fn key(self) -> Option<u32> {
        match self.parts().keys {
            Some((first, _)) => Some(first),
            None => None,
        }
    }

    /// Returns the request's ID, if the command comes from an external client.
    pub const fn call(self) -> Option<ExternalRequestId> {
        if let Command::Module(_, call) = self {
            Some(call)
        } else {
            None
        }
    }

    /// Returns the ID of the command's write, if it has one.
    pub const fn write(self) -> Option<WriteId> {
        self.parts().write
    }
}

/// The flags of a command in Valkey's command table (8.0.1, src/commands/*.json).
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub struct Flags(u8);

impl Flags {
    /// `WRITE`
    pub const WRITE: Flags = Flags(1);
    /// `READONLY`
    pub const READ: Flags = Flags(2);
    /// `MAY_REPLICATE`
    pub const MAY_REPLICATE: Flags = Flags(4);
    /// `BLOCKING`
    pub const BLOCKING: Flags = Flags(8);
    /// `STALE`: allowed on a replica whose link is down and that may not serve stale data.
    pub const STALE: Flags = Flags(16);
    /// `LOADING`: allowed while a snapshot is being loaded.
    pub const LOADING: Flags = Flags(32);
    /// `NO_MULTI`: not allowed inside MULTI.
    pub const NO_MULTI: Flags = Flags(64);
    /// Allowed to a RESP2 subscriber.
    pub(crate) const PUBSUB: Flags = Flags(128);
    /// No flags.
    pub const NONE: Flags = Flags(0);

    /// Returns the union.
    pub const fn with(self, other: Flags) -> Flags {
        Flags(self.0 | other.0)
    }

    /// Returns the intersection.
    pub const fn and(self, other: Flags) -> Flags {
        Flags(self.0 & other.0)
    }

    /// Returns the difference.
    pub const fn without(self, other: Flags) -> Flags {
        Flags(self.0 & !other.0)
    }

    /// Returns `true` if any flag of `other` is set.
    #[inline]
    pub const fn any(self, other: Flags) -> bool {
        self.0 & other.0 != 0
    }
}

/// The effect of a command on its key.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum WriteEffect {
    /// It writes no value.
    Nothing,
    /// It sets the value.
    Sets,
    /// It adds one to the value.
    Increments,
    /// It removes the key.
    Removes,
    /// It changes a list or a stream, a key's time to live, or every key.
    Otherwise,
}

/// A row of the command table.
#[derive(Copy, Clone, Debug)]
struct CommandSpec {
    name: &'static str,
    flags: Flags,
    writes: WriteEffect,
}

/// Defines [`CommandKind`] together with its table, so that every command has a row.
macro_rules! command_table {
    ($($(#[$doc:meta])* $kind:ident $name:literal [$($flag:ident)*] $writes:ident;)*) => {
        /// A command without its arguments.
        ///
        /// The trace hash contains the discriminant, so append new commands.
        #[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[repr(u8)]
        pub enum CommandKind {
            $($(#[$doc])* $kind,)*
        }

        impl CommandKind {
            /// Every command, in the order of the discriminants.
            pub const ALL: &[CommandKind] = &[$(CommandKind::$kind,)*];
        }

        /// Indexed by discriminant.
        const TABLE: [CommandSpec; CommandKind::ALL.len()] = [
            $(CommandSpec {
                name: $name,
                flags: Flags::NONE$(.with(Flags::$flag))*,
                writes: WriteEffect::$writes,
            },)*
        ];
    };
}

command_table! {
    // Command      Name as an operator types it       Flags                        Effect on the key
    Get             "GET"                              [READ]                       Nothing;
    MGet            "MGET"                             [READ]                       Nothing;
    Set             "SET"                              [WRITE]                      Sets;
    Incr            "INCR"                             [WRITE]                      Increments;
    Del             "DEL"                              [WRITE]                      Removes;
    LPush           "LPUSH"                            [WRITE]                      Otherwise;
    BlPop           "BLPOP"                            [WRITE BLOCKING]             Otherwise;
    Multi           "MULTI"                            [STALE LOADING NO_MULTI]     Nothing;
    /// It also takes on the flags of the queued commands. A workload's transactions write only with
    /// `SET`.
    Exec            "EXEC"                             [STALE LOADING]              Sets;
    Discard         "DISCARD"                          [STALE LOADING]              Nothing;
    Subscribe       "SUBSCRIBE"                        [STALE LOADING PUBSUB]       Nothing;
    Publish         "PUBLISH"                          [MAY_REPLICATE STALE LOADING] Nothing;
    Ping            "PING"                             [PUBSUB]                     Nothing;
    Info            "INFO replication"                 [STALE LOADING]              Nothing;
    Role            "ROLE"                             [STALE LOADING]              Nothing;
    Wait            "WAIT"                             [BLOCKING]                   Nothing;
    ClientCapa      "CLIENT CAPA redirect"             [STALE LOADING]              Nothing;
    ClientPause     "CLIENT PAUSE"                     [STALE LOADING]              Nothing;
    ClientUnpause   "CLIENT UNPAUSE"                   [STALE LOADING]              Nothing;
    ReadOnly        "READONLY"                         [STALE LOADING]              Nothing;
    ReadWrite       "READWRITE"                        [STALE LOADING]              Nothing;
    Failover        "FAILOVER"                         [STALE]                      Nothing;
    ReplicaOf       "REPLICAOF"                        [STALE]                      Nothing;
    ReplConf        "REPLCONF"                         [STALE LOADING]              Nothing;
    Psync           "PSYNC"                            [NO_MULTI]                   Nothing;
    ClientKill      "CLIENT KILL"                      [STALE LOADING]              Nothing;
    ConfigRewrite   "CONFIG REWRITE"                   [STALE LOADING]              Nothing;
    Asking          "ASKING"                           []                           Nothing;
    ClusterSlots    "CLUSTER SLOTS"                    [STALE LOADING]              Nothing;
    ClusterFailover "CLUSTER FAILOVER"                 [STALE]                      Nothing;
    ClusterSetSlot  "CLUSTER SETSLOT"                  [STALE]                      Nothing;
    // A script without a shebang may do anything, so its command's own flags stand; one with a
    // shebang writes unless it says `no-writes` (8.0.1, script.c `scriptFlagsToCmdFlags`).
    // `EVAL_RO` and `FCALL_RO` are read-only commands.
    /// `EVAL` of a script without a shebang.
    Eval            "EVAL"                             [MAY_REPLICATE]              Sets;
    /// `EVAL` of a script that begins with `#!lua`.
    EvalShebang     "EVAL #!lua"                       [WRITE MAY_REPLICATE]        Sets;
    /// `EVAL` of a script that begins with `#!lua flags=no-writes`.
    EvalNoWrites    "EVAL #!lua flags=no-writes"       []                           Nothing;
    EvalRo          "EVAL_RO"                          [READ]                       Nothing;
    /// `FCALL` of a function that may write.
    FCall           "FCALL"                            [WRITE MAY_REPLICATE]        Sets;
    /// `FCALL` of a function with the flag `no-writes`.
    FCallNoWrites   "FCALL no-writes"                  []                           Nothing;
    FCallRo         "FCALL_RO"                         [READ]                       Nothing;
    RPush           "RPUSH"                            [WRITE]                      Otherwise;
    XAdd            "XADD"                             [WRITE]                      Otherwise;
    XRead           "XREAD"                            [READ BLOCKING]              Nothing;
    PfCount         "PFCOUNT"                          [READ MAY_REPLICATE]         Nothing;
    ObjectEncoding  "OBJECT ENCODING"                  [READ]                       Nothing;
    PExpire         "PEXPIRE"                          [WRITE]                      Otherwise;
    DbSize          "DBSIZE"                           [READ]                       Nothing;
    Scan            "SCAN"                             [READ]                       Nothing;
    Keys            "KEYS"                             [READ]                       Nothing;
    FlushAll        "FLUSHALL"                         [WRITE]                      Otherwise;
    Watch           "WATCH"                            [STALE LOADING NO_MULTI]     Nothing;
    Unwatch         "UNWATCH"                          [STALE LOADING]              Nothing;
    Reset           "RESET"                            [STALE LOADING PUBSUB]       Nothing;
    ClientUnblock   "CLIENT UNBLOCK"                   [STALE LOADING]              Nothing;
    Auth            "AUTH"                             [STALE LOADING]              Nothing;
    ClusterNodes    "CLUSTER NODES"                    [STALE LOADING]              Nothing;
    ClusterShards   "CLUSTER SHARDS"                   [STALE LOADING]              Nothing;
    Shutdown        "SHUTDOWN"                         [STALE LOADING NO_MULTI]     Nothing;
    ConfigSet       "CONFIG SET"                       [STALE LOADING]              Nothing;
    ClusterMigrateSlots "CLUSTER MIGRATESLOTS"         [STALE]                      Nothing;
    ClusterCancelSlotMigrations "CLUSTER CANCELSLOTMIGRATIONS" [STALE]              Nothing;
    ClusterSyncSlots "CLUSTER SYNCSLOTS"               [STALE]                      Nothing;
    ClusterBumpEpoch "CLUSTER BUMPEPOCH"               [STALE]                      Nothing;
    ClusterMeet     "CLUSTER MEET"                     [STALE]                      Nothing;
    ClusterForget   "CLUSTER FORGET"                   [STALE]                      Nothing;
    ClusterReplicate "CLUSTER REPLICATE"               [STALE]                      Nothing;
    /// Only Sentinels know it.
    Sentinel        "SENTINEL"                         []                           Nothing;
    // Only external clients send the following, apart from `Command::ForwardedFor`.
    Unknown         "an unknown command"               []                           Nothing;
    Hello           "HELLO"                            [STALE LOADING]              Nothing;
    Client          "CLIENT"                           [STALE LOADING]              Nothing;
    Select          "SELECT"                           [STALE LOADING]              Nothing;
    Command         "COMMAND"                          [STALE LOADING]              Nothing;
    Echo            "ECHO"                             [STALE LOADING]              Nothing;
    Time            "TIME"                             [STALE LOADING]              Nothing;
    Quit            "QUIT"                             [STALE LOADING PUBSUB]       Nothing;
    Cluster         "CLUSTER"                          [STALE LOADING]              Nothing;
    Script          "SCRIPT"                           [STALE]                      Nothing;
    Unsubscribe     "UNSUBSCRIBE"                      [STALE LOADING PUBSUB]       Nothing;
    PSubscribe      "PSUBSCRIBE"                       [STALE LOADING PUBSUB]       Nothing;
    PUnsubscribe    "PUNSUBSCRIBE"                     [STALE LOADING PUBSUB]       Nothing;
    MSet            "MSET"                             [WRITE]                      Sets;
    GetDel          "GETDEL"                           [WRITE]                      Removes;
    IncrBy          "INCRBY"                           [WRITE]                      Otherwise;
    DecrBy          "DECRBY"                           [WRITE]                      Otherwise;
    StrLen          "STRLEN"                           [READ]                       Nothing;
    Exists          "EXISTS"                           [READ]                       Nothing;
    Type            "TYPE"                             [READ]                       Nothing;
    Ttl             "TTL"                              [READ]                       Nothing;
    Persist         "PERSIST"                          [WRITE]                      Otherwise;
    LPop            "LPOP"                             [WRITE]                      Otherwise;
    RPop            "RPOP"                             [WRITE]                      Otherwise;
    BrPop           "BRPOP"                            [WRITE BLOCKING]             Otherwise;
    LMove           "LMOVE"                            [WRITE]                      Otherwise;
    BlMove          "BLMOVE"                           [WRITE BLOCKING]             Otherwise;
    LLen            "LLEN"                             [READ]                       Nothing;
    LRange          "LRANGE"                           [READ]                       Nothing;
    LIndex          "LINDEX"                           [READ]                       Nothing;
    LTrim           "LTRIM"                            [WRITE]                      Otherwise;
    // Sharded pub/sub, which workloads send too.
    SSubscribe      "SSUBSCRIBE"                       [STALE LOADING PUBSUB]       Nothing;
    SPublish        "SPUBLISH"                         [MAY_REPLICATE STALE LOADING] Nothing;
    // External clients send these to real servers. The model does not execute them.
    /// A read-only data command without a row of its own.
    OtherRead       "read"                             [READ]                       Nothing;
    /// Any other data command without a row of its own.
    OtherWrite      "write"                            [WRITE]                      Otherwise;
    BlMPop          "BLMPOP"                           [WRITE BLOCKING]             Otherwise;
    BzMPop          "BZMPOP"                           [WRITE BLOCKING]             Otherwise;
    BzPopMax        "BZPOPMAX"                         [WRITE BLOCKING]             Otherwise;
    BzPopMin        "BZPOPMIN"                         [WRITE BLOCKING]             Otherwise;
    XReadBlock      "XREAD BLOCK"                      [READ BLOCKING]              Nothing;
    XReadGroupBlock "XREADGROUP BLOCK"                 [WRITE BLOCKING]             Otherwise;
    // The commands that move a slot's keys, which the model executes.
    Migrate         "MIGRATE"                          [WRITE]                      Otherwise;
    RestoreAsking   "RESTORE-ASKING"                   [WRITE]                      Otherwise;
    ClusterGetKeysInSlot "CLUSTER GETKEYSINSLOT"       [STALE]                      Nothing;
    ClusterCountKeysInSlot "CLUSTER COUNTKEYSINSLOT"   [STALE]                      Nothing;
    /// Only a resharding sends it.
    ConfigGet       "CONFIG GET"                       [STALE LOADING]              Nothing;
}

hashed!(list CommandKind);

impl CommandKind {
    const fn spec(self) -> &'static CommandSpec {
        &TABLE[self as usize]
    }

    /// Returns the name as an operator types it.
    pub const fn name(self) -> &'static str {
        self.spec().name
    }

    /// Returns the flags in Valkey's command table.
    #[inline]
    pub const fn flags(self) -> Flags {
        self.spec().flags
    }

    /// Returns `true` if the command blocks until a list, sorted set or stream has an element.
    #[inline]
    pub const fn is_blocking_pop(self) -> bool {
        self.flags().any(Flags::BLOCKING)
            && (self.flags().any(Flags::WRITE) || matches!(self, CommandKind::XReadBlock))
    }

    /// Returns `true` if the command can change the dataset.
    pub const fn may_change_data(self) -> bool {
        !matches!(self.writes(), WriteEffect::Nothing)
    }

    /// Returns `true` for `SUBSCRIBE` and `SSUBSCRIBE`.
    #[inline]
    pub const fn subscribes(self) -> bool {
        matches!(self, CommandKind::Subscribe | CommandKind::SSubscribe)
    }

    /// Returns `true` for the commands of shard channels.
    pub const fn is_sharded_pubsub(self) -> bool {
        matches!(self, CommandKind::SSubscribe | CommandKind::SPublish)
    }

    /// Returns the command's effect on its key.
    pub const fn writes(self) -> WriteEffect {
        self.spec().writes
    }
}

/// The ID of an external client's request, unique within a run.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ExternalRequestId(pub u32);

hashed!(struct ExternalRequestId(number));

/// The options of `SHUTDOWN`.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Shutdown {
    /// `NOSAVE`: do not save the dataset.
    pub nosave: bool,
    /// `NOW`: do not wait for replicas.
    pub now: bool,
    /// `FAILOVER`: a replica takes over, in a cluster (9.0).
    pub failover: bool,
    /// `SAVE`: save the dataset even without save points.
    pub save: bool,
    /// `FORCE`: exit despite errors, and despite `SAFE`.
    pub force: bool,
    /// `SAFE`: a voting primary of a cluster refuses to exit (9.0).
    pub safe: bool,
}

hashed!(struct Shutdown { nosave, now, failover, save, force, safe });

/// The mode of `CLIENT UNBLOCK`.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash, VariantArray)]
pub enum ClientUnblockMode {
    /// `TIMEOUT`, the default: the blocked command replies as if it had timed out.
    Timeout,
    /// `ERROR`
    Error,
}

hashed!(list ClientUnblockMode::VARIANTS);

/// The mode of `CLUSTER FAILOVER`.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash, VariantArray)]
pub enum ClusterFailover {
    /// The default: a hand-over with the primary, and an election.
    Agreed,
    /// `FORCE`: an election without the primary's cooperation.
    Force,
    /// `TAKEOVER`: neither the primary's cooperation nor an election.
    Takeover,
}

hashed!(list ClusterFailover::VARIANTS);

/// The subcommand of `CLUSTER SETSLOT`.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum SetSlot {
    /// `MIGRATING node`, sent to the slot's owner.
    Migrating(NodeId),
    /// `IMPORTING node`, sent to the target of a migration.
    Importing(NodeId),
    /// `NODE node`: assigns the slot.
    Node(NodeId),
    /// `STABLE`: clears the migrating and importing states.
    Stable,
}

impl SetSlot {
    /// Returns the node that the subcommand names.
    pub const fn node(self) -> Option<NodeId> {
        match self {
            SetSlot::Migrating(node) | SetSlot::Importing(node) | SetSlot::Node(node) => Some(node),
            SetSlot::Stable => None,
        }
    }
}

hashed!(
    enum SetSlot {
        Migrating(node),
        Importing(node),
        Node(node),
        Stable,
    }
);

/// A `CLUSTER` subcommand whose argument is another node.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash, VariantArray)]
pub enum MembershipSubcommand {
    /// `MEET`: adds the node to the cluster.
    Meet,
    /// `FORGET`: removes the node from the node table.
    Forget,
    /// `REPLICATE`: makes the node the receiver's primary.
    Replicate,
}

hashed!(list MembershipSubcommand::VARIANTS);

/// The mode of `CLIENT PAUSE`.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash, VariantArray)]
pub enum PauseKind {
    /// Commands that write or may replicate.
    Write,
    /// Every command.
    All,
}

impl PauseKind {
    /// Returns the keyword in `CLIENT PAUSE`.
    pub const fn name(self) -> &'static str {
        match self {
            PauseKind::Write => "WRITE",
            PauseKind::All => "ALL",
        }
    }
}

hashed!(list PauseKind::VARIANTS);

/// The type of an accepted connection, for `CLIENT KILL` (8.0.1, networking.c `getClientType`). A
/// node's connection to its primary is none of these.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash, VariantArray)]
pub enum ClientType {
    /// An ordinary client.
    Normal,
    /// A subscriber.
    PubSub,
    /// A replica.
    Replica,
}

impl ClientType {
    /// Returns the keyword in `CLIENT KILL TYPE`.
    pub const fn name(self) -> &'static str {
        match self {
            ClientType::Normal => "normal",
            ClientType::PubSub => "pubsub",
            ClientType::Replica => "replica",
        }
    }
}

hashed!(list ClientType::VARIANTS);

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn keys_follow_one_another() {
        assert_eq!(Command::MGet(5, 2).keys(), Some(5..=7));
        assert_eq!(Command::MGet(5, 2).key(), Some(5));
        assert_eq!(Command::Get(5).keys(), Some(5..=5));
        assert_eq!(Command::DbSize.keys(), None);
    }

    #[test]
    fn commands_with_a_write_id_are_writes_in_the_table() {
        let write = WriteId(7);
        let pop = Command::BlPop {
            key: 1,
            timeout_ms: 0,
            write,
        };
        for command in [
            Command::Set(1, write),
            Command::Incr(1, write),
            Command::Del(1, write),
            Command::LPush(1, write),
            Command::RPush(1, write),
            Command::XAdd(1, write),
            Command::FlushAll(write),
            Command::Script(Script::Set(write), 1),
            Command::Script(Script::ShebangSet(write), 1),
            Command::Script(Script::FunctionSet(write), 1),
            pop,
        ] {
            assert_eq!(command.write(), Some(write), "{command:?}");
            assert_ne!(command.kind().writes(), WriteEffect::Nothing, "{command:?}");
        }
        for script in [Script::Get, Script::NoWritesGet, Script::FunctionRoGet] {
            assert_eq!(Command::Script(script, 1).write(), None, "{script:?}");
        }
    }

    #[test]
    fn no_two_commands_share_a_name() {
        let names: BTreeSet<_> = CommandKind::ALL.iter().map(|kind| kind.name()).collect();
        assert_eq!(names.len(), CommandKind::ALL.len());
    }

    /// A write pause must hold back every write. `EXEC` is held by the flags of its queue.
    #[test]
    fn every_write_has_a_write_flag() {
        let held = Flags::WRITE.with(Flags::MAY_REPLICATE);
        for kind in CommandKind::ALL
            .iter()
            .filter(|kind| **kind != CommandKind::Exec)
        {
            if kind.writes() != WriteEffect::Nothing {
                assert!(kind.flags().any(held), "{}", kind.name());
            }
            if kind.flags().any(Flags::WRITE) {
                assert_ne!(kind.writes(), WriteEffect::Nothing, "{}", kind.name());
            }
            assert!(
                !(kind.flags().any(Flags::WRITE) && kind.flags().any(Flags::READ)),
                "{} reads or writes",
                kind.name()
            );
        }
    }
}
