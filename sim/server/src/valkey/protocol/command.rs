//! Commands and the command table.

use rebound_engine::hashed;

use super::config::Setting;
use super::error::ErrorKind;
use super::message::WriteId;
use crate::sentinel::{HelloId, Query};
use crate::valkey::{Addr, Epoch, HashSlot, NodeId, Offset, ReplId, Script, SlotRange, SyncSlots};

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
    /// A real client's command. A [`Module`](crate::valkey::Module) has its words and carries it out.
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

/// What a command is, whatever its arguments are called: its kind, its keys and its write.
#[derive(Copy, Clone, Debug)]
struct Parts {
    kind: CommandKind,
    /// Its first key, and how many more follow it.
    keys: Option<(u32, u8)>,
    write: Option<WriteId>,
}

impl Parts {
    /// Of a command without a key.
    const fn of(kind: CommandKind) -> Parts {
        Parts {
            kind,
            keys: None,
            write: None,
        }
    }

    /// Of a command on one key.
    const fn on(kind: CommandKind, key: u32) -> Parts {
        Parts {
            keys: Some((key, 0)),
            ..Parts::of(kind)
        }
    }

    /// The command carries this write.
    const fn writing(self, write: WriteId) -> Parts {
        Parts {
            write: Some(write),
            ..self
        }
    }
}

impl Command {
    /// The one place that says which kind, keys and write a command has.
    #[inline(always)]
    const fn parts(self) -> Parts {
        use CommandKind as Kind;
        match self {
            Command::Get(key) => Parts::on(Kind::Get, key),
            Command::MGet(key, more) => Parts {
                keys: Some((key, more)),
                ..Parts::of(Kind::MGet)
            },
            Command::Set(key, write) => Parts::on(Kind::Set, key).writing(write),
            Command::Incr(key, write) => Parts::on(Kind::Incr, key).writing(write),
            Command::Del(key, write) => Parts::on(Kind::Del, key).writing(write),
            Command::LPush(key, write) => Parts::on(Kind::LPush, key).writing(write),
            Command::BlPop { key, write, .. } => Parts::on(Kind::BlPop, key).writing(write),
            Command::Multi => Parts::of(Kind::Multi),
            Command::Exec => Parts::of(Kind::Exec),
            Command::Discard => Parts::of(Kind::Discard),
            Command::Subscribe(_) => Parts::of(Kind::Subscribe),
            Command::Publish(_) | Command::Hello(_) => Parts::of(Kind::Publish),
            Command::Sentinel(_) => Parts::of(Kind::Sentinel),
            Command::Ping => Parts::of(Kind::Ping),
            Command::Info => Parts::of(Kind::Info),
            Command::Role => Parts::of(Kind::Role),
            Command::Wait { .. } => Parts::of(Kind::Wait),
            Command::ClientCapa | Command::ClientCapaUnknown | Command::ClientCapaBare => {
                Parts::of(Kind::ClientCapa)
            }
            Command::ClientPause(..) => Parts::of(Kind::ClientPause),
            Command::ClientUnpause => Parts::of(Kind::ClientUnpause),
            Command::ClientKill(_) => Parts::of(Kind::ClientKill),
            Command::ConfigRewrite => Parts::of(Kind::ConfigRewrite),
            Command::ConfigSet(_) => Parts::of(Kind::ConfigSet),
            Command::ReadOnly => Parts::of(Kind::ReadOnly),
            Command::ReadWrite => Parts::of(Kind::ReadWrite),
            Command::Failover { .. } | Command::FailoverAbort | Command::FailoverMalformed(_) => {
                Parts::of(Kind::Failover)
            }
            Command::ReplicaOf(_) => Parts::of(Kind::ReplicaOf),
            Command::ReplConfAddress(_)
            | Command::ReplConfCapa
            | Command::ReplConfCapaDualChannel
            | Command::ReplConfVersion
            | Command::ReplConfAck(_) => Parts::of(Kind::ReplConf),
            Command::Psync { .. } => Parts::of(Kind::Psync),
            Command::Asking => Parts::of(Kind::Asking),
            Command::ClusterSlots => Parts::of(Kind::ClusterSlots),
            Command::Shutdown(_) | Command::ShutdownAbort => Parts::of(Kind::Shutdown),
            Command::ClusterNodes => Parts::of(Kind::ClusterNodes),
            Command::ClusterShards => Parts::of(Kind::ClusterShards),
            Command::ClusterFailover(_) => Parts::of(Kind::ClusterFailover),
            Command::ClusterSetSlot(..) => Parts::of(Kind::ClusterSetSlot),
            Command::ClusterMigrateSlots(..) => Parts::of(Kind::ClusterMigrateSlots),
            Command::ClusterCancelSlotMigrations => Parts::of(Kind::ClusterCancelSlotMigrations),
            Command::ClusterBumpEpoch => Parts::of(Kind::ClusterBumpEpoch),
            Command::ClusterPeer(Relation::Meet, _) => Parts::of(Kind::ClusterMeet),
            Command::ClusterPeer(Relation::Forget, _) => Parts::of(Kind::ClusterForget),
            Command::ClusterPeer(Relation::Replicate, _) => Parts::of(Kind::ClusterReplicate),
            Command::ClusterSyncSlots(_) => Parts::of(Kind::ClusterSyncSlots),
            Command::Script(script, key) => Parts {
                write: script.write(),
                ..Parts::on(script.command(), key)
            },
            Command::RPush(key, write) => Parts::on(Kind::RPush, key).writing(write),
            Command::XAdd(key, write) => Parts::on(Kind::XAdd, key).writing(write),
            Command::XRead(key) | Command::XReadBlock { key, .. } => Parts::on(Kind::XRead, key),
            Command::PfCount(key) => Parts::on(Kind::PfCount, key),
            Command::ObjectEncoding(key) => Parts::on(Kind::ObjectEncoding, key),
            // Nobody asks later what became of it.
            Command::PExpire(key, _) => Parts::on(Kind::PExpire, key),
            Command::DbSize => Parts::of(Kind::DbSize),
            Command::Scan => Parts::of(Kind::Scan),
            Command::Keys => Parts::of(Kind::Keys),
            Command::FlushAll(write) => Parts::of(Kind::FlushAll).writing(write),
            Command::Watch(key) => Parts::on(Kind::Watch, key),
            Command::Unwatch => Parts::of(Kind::Unwatch),
            Command::Reset => Parts::of(Kind::Reset),
            Command::ClientUnblock(..) => Parts::of(Kind::ClientUnblock),
            Command::Auth => Parts::of(Kind::Auth),
            // The module knows its keys.
            Command::Module(kind, _) => Parts::of(kind),
        }
    }

    /// The command without its arguments.
    #[inline(always)]
    pub const fn kind(self) -> CommandKind {
        self.parts().kind
    }

    /// The keys that the command is about, if it is about any.
    #[inline]
    pub fn keys(self) -> Option<std::ops::RangeInclusive<u32>> {
        let (first, more) = self.parts().keys?;
        Some(first..=first.saturating_add(u32::from(more)))
    }

    /// The key that the command reads or writes; the first of an `MGET`.
    #[inline]
    pub const fn key(self) -> Option<u32> {
        match self.parts().keys {
            Some((first, _)) => Some(first),
            None => None,
        }
    }

    /// Which request of a real client it is, if it is one.
    pub const fn call(self) -> Option<CallId> {
        if let Command::Module(_, call) = self {
            Some(call)
        } else {
            None
        }
    }

    /// The write that the command carries.
    pub const fn write(self) -> Option<WriteId> {
        self.parts().write
    }
}

/// What a command is, as in the servers' command table (8.0.1, src/commands/*.json).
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
    /// None.
    pub const NONE: Flags = Flags(0);

    /// Both's flags.
    pub const fn with(self, other: Flags) -> Flags {
        Flags(self.0 | other.0)
    }

    /// The flags that both have.
    pub const fn and(self, other: Flags) -> Flags {
        Flags(self.0 & other.0)
    }

    /// These flags less `other`'s.
    pub const fn without(self, other: Flags) -> Flags {
        Flags(self.0 & !other.0)
    }

    /// Whether one of `other`'s flags is set.
    #[inline]
    pub const fn any(self, other: Flags) -> bool {
        self.0 & other.0 != 0
    }
}

/// What a command does to its key when it is carried out.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Writes {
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
    writes: Writes,
}

/// Makes [`CommandKind`] and the rows of its table, so that no command is without a row.
macro_rules! command_table {
    ($($(#[$doc:meta])* $kind:ident $name:literal [$($flag:ident)*] $writes:ident;)*) => {
        /// A command without its arguments.
        ///
        /// A trace's hash holds its number: a new command belongs at the end.
        #[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[repr(u8)]
        #[allow(missing_docs)] // the commands' own names
        pub enum CommandKind {
            $($(#[$doc])* $kind,)*
        }

        impl CommandKind {
            /// Every command, in the order of their numbers.
            pub const ALL: &[CommandKind] = &[$(CommandKind::$kind,)*];
        }

        /// A row for each command, by its number.
        const TABLE: [CommandSpec; CommandKind::ALL.len()] = [
            $(CommandSpec {
                name: $name,
                flags: Flags::NONE$(.with(Flags::$flag))*,
                writes: Writes::$writes,
            },)*
        ];
    };
}

command_table! {
    // Command      Name as an operator types it       Flags                        What it writes
    Get             "GET"                              [READ]                       Nothing;
    MGet            "MGET"                             [READ]                       Nothing;
    Set             "SET"                              [WRITE]                      Sets;
    Incr            "INCR"                             [WRITE]                      Increments;
    Del             "DEL"                              [WRITE]                      Removes;
    LPush           "LPUSH"                            [WRITE]                      Otherwise;
    BlPop           "BLPOP"                            [WRITE BLOCKING]             Otherwise;
    Multi           "MULTI"                            [STALE LOADING NO_MULTI]     Nothing;
    /// It has the flags of what is queued beside its own. What a client's transaction writes, it
    /// sets.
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
    // Only real clients say the following.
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
}

hashed!(list CommandKind);

impl CommandKind {
    const fn spec(self) -> &'static CommandSpec {
        &TABLE[self as usize]
    }

    /// The command's name as an operator types it.
    pub const fn name(self) -> &'static str {
        self.spec().name
    }

    /// The flags of the servers' command table.
    #[inline]
    pub const fn flags(self) -> Flags {
        self.spec().flags
    }

    /// Whether it waits for an element of a list, for as long as that takes.
    #[inline]
    pub const fn is_blocking_pop(self) -> bool {
        self.flags().any(Flags::BLOCKING) && self.flags().any(Flags::WRITE)
    }

    /// What it does to its key.
    pub const fn writes(self) -> Writes {
        self.spec().writes
    }
}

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
    fn what_carries_a_write_is_said_to_write() {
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
            assert_ne!(command.kind().writes(), Writes::Nothing, "{command:?}");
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

    /// What writes is held back by a pause of writes; `EXEC` by what is queued.
    #[test]
    fn what_writes_has_a_flag_that_says_so() {
        let held = Flags::WRITE.with(Flags::MAY_REPLICATE);
        for kind in CommandKind::ALL
            .iter()
            .filter(|kind| **kind != CommandKind::Exec)
        {
            if kind.writes() != Writes::Nothing {
                assert!(kind.flags().any(held), "{}", kind.name());
            }
            if kind.flags().any(Flags::WRITE) {
                assert_ne!(kind.writes(), Writes::Nothing, "{}", kind.name());
            }
            assert!(
                !(kind.flags().any(Flags::WRITE) && kind.flags().any(Flags::READ)),
                "{} reads or writes",
                kind.name()
            );
        }
    }
}
