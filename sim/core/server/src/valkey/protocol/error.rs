//! Error replies, with the servers' own texts.

use rebound_engine::hashed;

/// Defines [`ErrorKind`] from its variants and their texts.
macro_rules! errors {
    ($($(#[$doc:meta])* $kind:ident = $text:literal,)*) => {
        /// An error reply. Its text is the real one, verbatim.
        #[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[repr(u8)]
        pub enum ErrorKind {
            $($(#[$doc])* $kind,)*
        }

        impl ErrorKind {
            /// Every error that the model knows.
            pub const ALL: &[ErrorKind] = &[$(ErrorKind::$kind,)*];

            /// Returns the reply as Valkey writes it, with its `-`.
            pub const fn text(self) -> &'static str {
                match self {
                    $(ErrorKind::$kind => $text,)*
                }
            }
        }
    };
}

errors! {
    /// A write reached a replica.
    ReadOnly = "-READONLY You can't write against a read only replica.",
    /// `EXEC` itself was rejected with `-READONLY`, which discards the transaction.
    ExecAbortReadOnly = "-EXECABORT Transaction discarded because of: READONLY You can't write against a read only replica.",
    /// A transaction was discarded because a queued command had failed.
    ExecAbort = "-EXECABORT Transaction discarded because of previous errors.",
    /// `EXEC` was rejected with `-MASTERDOWN`.
    ExecAbortMasterDown = "-EXECABORT Transaction discarded because of: MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.",
    /// `EXEC` was rejected with `-LOADING`.
    ExecAbortLoading = "-EXECABORT Transaction discarded because of: LOADING Valkey is loading the dataset in memory",
    /// `EXEC` was rejected with `-NOREPLICAS`.
    ExecAbortNoReplicas = "-EXECABORT Transaction discarded because of: NOREPLICAS Not enough good replicas to write.",
    /// The primary is down and stale data may not be served.
    MasterDown = "-MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.",
    /// The dataset is being loaded (8.0).
    Loading = "-LOADING Valkey is loading the dataset in memory",
    /// Too few replicas for a write.
    NoReplicas = "-NOREPLICAS Not enough good replicas to write.",
    /// A blocked client was unblocked because the node's role changed.
    Unblocked = "-UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)",
    /// A subscriber asked for something else (RESP2).
    SubscriberContext = "-ERR Can't execute this command: only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context",
    /// EXEC without MULTI.
    ExecWithoutMulti = "-ERR EXEC without MULTI",
    /// DISCARD without MULTI.
    DiscardWithoutMulti = "-ERR DISCARD without MULTI",
    /// MULTI inside MULTI (up to 7.2).
    NestedMulti = "-ERR MULTI calls can not be nested",
    /// A command that may not be queued.
    NotInTransaction = "-ERR Command not allowed inside a transaction",
    /// An operation against a key that holds another kind of value.
    WrongType = "-WRONGTYPE Operation against a key holding the wrong kind of value",
    /// `CLIENT CAPA` before it existed.
    UnknownCapa = "-ERR unknown subcommand 'CAPA'. Try CLIENT HELP.",
    /// `READONLY` in standalone mode before it was allowed.
    ClusterDisabled = "-ERR This instance has cluster support disabled",
    /// FAILOVER: none to abort.
    NoFailoverInProgress = "-ERR No failover in progress.",
    /// FAILOVER: malformed.
    Syntax = "-ERR syntax error",
    /// An invalid number.
    NotAnInteger = "-ERR value is not an integer or out of range",
    /// FAILOVER: TIMEOUT of zero or less.
    FailoverTimeout = "-ERR FAILOVER timeout must be greater than 0",
    /// FAILOVER: there is one already.
    FailoverInProgress = "-ERR FAILOVER already in progress.",
    /// FAILOVER: the node is a replica.
    FailoverOnReplica = "-ERR FAILOVER is not valid when server is a replica.",
    /// FAILOVER: no replicas.
    FailoverNoReplicas = "-ERR FAILOVER requires connected replicas.",
    /// FAILOVER: FORCE without TIMEOUT and TO.
    FailoverForce = "-ERR FAILOVER with force option requires both a timeout and target HOST and IP.",
    /// FAILOVER: the target is not a replica.
    FailoverNotAReplica = "-ERR FAILOVER target HOST and PORT is not a replica.",
    /// FAILOVER: the target is still synchronizing.
    FailoverNotOnline = "-ERR FAILOVER target replica is not online.",
    /// REPLICAOF during a failover.
    ReplicaOfFailingOver = "-ERR REPLICAOF not allowed while failing over.",
    /// PSYNC FAILOVER to a primary.
    PsyncFailoverPrimary = "-ERR PSYNC FAILOVER can't be sent to a master.",
    /// PSYNC FAILOVER with an unknown replication id.
    PsyncFailoverReplid = "-ERR PSYNC FAILOVER replid must match my replid.",
    /// PSYNC to a node that is failing over.
    NoMasterLinkFailingOver = "-NOMASTERLINK Can't SYNC while failing over",
    /// PSYNC to a replica whose own link is down.
    NoMasterLink = "-NOMASTERLINK Can't SYNC while not connected with my master",
    /// WAIT on a replica (8.0).
    WaitOnReplica = "-ERR WAIT cannot be used with replica instances. Please also note that if a replica is configured to be writable (which is not the default) writes to replicas are just local and are not propagated.",
    /// Cluster: the keys of one command are in several slots.
    CrossSlot = "-CROSSSLOT Keys in request don't hash to the same slot",
    /// Cluster: keys of one command are half moved.
    TryAgain = "-TRYAGAIN Multiple keys request during rehashing of slot",
    /// Cluster: the slot is unassigned.
    ClusterDownUnbound = "-CLUSTERDOWN Hash slot not served",
    /// Cluster: the node considers the cluster down.
    ClusterDown = "-CLUSTERDOWN The cluster is down",
    /// Cluster: a write while the cluster is down and `cluster-allow-reads-when-down` is set.
    ClusterDownReadOnly = "-CLUSTERDOWN The cluster is down and only accepts read commands",
    /// CLUSTER FAILOVER: the node is a primary.
    ClusterFailoverOnPrimary = "-ERR You should send CLUSTER FAILOVER to a replica",
    /// CLUSTER FAILOVER: the node does not know its primary.
    ClusterFailoverNoPrimary = "-ERR I'm a replica but my master is unknown to me",
    /// CLUSTER FAILOVER: the primary is down.
    ClusterFailoverPrimaryDown = "-ERR Master is down or failed, please use CLUSTER FAILOVER FORCE",
    /// FAILOVER in cluster mode.
    FailoverInCluster = "-ERR FAILOVER not allowed in cluster mode. Use CLUSTER FAILOVER command instead.",
    /// REPLICAOF in cluster mode.
    ReplicaOfInCluster = "-ERR REPLICAOF not allowed in cluster mode.",
    /// CLUSTER SETSLOT: the node is a replica.
    SetSlotOnReplica = "-ERR Please use SETSLOT only with masters.",
    /// CLUSTER SETSLOT MIGRATING: another node owns the slot. (The real text ends with its number.)
    SetSlotNotOwner = "-ERR I'm not the owner of hash slot",
    /// CLUSTER SETSLOT IMPORTING: the slot is the node's. (The real text ends with its number.)
    SetSlotOwner = "-ERR I'm already the owner of hash slot",
    /// CLUSTER SETSLOT: the other node is a replica.
    SetSlotTargetNotPrimary = "-ERR Target node is not a master",
    /// CLUSTER SETSLOT NODE: there are keys in the slot. (The real text has its number.)
    SetSlotHoldsKeys = "-ERR Can't assign hashslot to a different node while I still hold keys for this hash slot.",
    /// PSYNC FAILOVER to a node whose link to its primary is down (checked-promotion).
    PsyncFailoverLinkDown = "-ERR PSYNC FAILOVER can't be accepted while my link with my master is down.",
    /// A script without a shebang wrote on a replica (up to 9.0).
    ScriptReadOnly = "-READONLY You can't write against a read only replica. script: 1f8f4cfba6f3375f8c4ec02b9de4361a5dea5c64, on @user_script:1.",
    /// [`ScriptReadOnly`](Self::ScriptReadOnly) without the script's SHA1 (9.1).
    ScriptReadOnlyUnnamed = "-READONLY You can't write against a read only replica. script: on @user_script:1.",
    /// A script without a shebang wrote where there are too few replicas (up to 9.0).
    ScriptNoReplicas = "-NOREPLICAS Not enough good replicas to write. script: 1f8f4cfba6f3375f8c4ec02b9de4361a5dea5c64, on @user_script:1.",
    /// [`ScriptNoReplicas`](Self::ScriptNoReplicas) without the script's SHA1 (9.1).
    ScriptNoReplicasUnnamed = "-NOREPLICAS Not enough good replicas to write. script: on @user_script:1.",
    /// WATCH inside MULTI (9.0).
    WatchInTransaction = "-ERR Command 'watch' not allowed inside a transaction",
    /// PSYNC inside MULTI (9.0).
    PsyncInTransaction = "-ERR Command 'psync' not allowed inside a transaction",
    /// A client was unblocked by `CLIENT UNBLOCK … ERROR`.
    UnblockedByClient = "-UNBLOCKED client unblocked via CLIENT UNBLOCK",
    /// CLIENT CAPA without a name.
    CapaArity = "-ERR wrong number of arguments for 'client|capa' command",
    /// The connection has not sent `AUTH`.
    NoAuth = "-NOAUTH Authentication required.",
    /// AUTH where no password is set.
    AuthWithoutPassword = "-ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?",
    /// WAIT on a replica (up to 7.2).
    WaitOnReplicaSinceRedis4 = "-ERR WAIT cannot be used with replica instances. Please also note that since Redis 4.0 if a replica is configured to be writable (which is not the default) writes to replicas are just local and are not propagated.",
    /// WATCH inside MULTI (up to 7.2).
    WatchInsideMulti = "-ERR WATCH inside MULTI is not allowed",
    /// MULTI inside MULTI (9.0).
    MultiInTransaction = "-ERR Command 'multi' not allowed inside a transaction",
    /// The dataset is being loaded (up to 7.2).
    LoadingRedis = "-LOADING Redis is loading the dataset in memory",
    /// `EXEC` was rejected with `-LOADING` (up to 7.2).
    ExecAbortLoadingRedis = "-EXECABORT Transaction discarded because of: LOADING Redis is loading the dataset in memory",
    /// SHUTDOWN ABORT without a shutdown.
    NoShutdown = "-ERR No shutdown in progress.",
    /// SHUTDOWN was aborted.
    ShutdownFailed = "-ERR Errors trying to SHUTDOWN. Check logs.",
    /// `PFCOUNT` of a string that is no HyperLogLog.
    NotHyperLogLog = "-WRONGTYPE Key is not a valid HyperLogLog string value.",
    /// A script wrote on a replica (6.2), where the error code is `ERR` instead of `READONLY`.
    ScriptRaisedReadOnly = "-ERR Error running script (call to f_1f8f4cfba6f3375f8c4ec02b9de4361a5dea5c64): @user_script:1: @user_script: 1: -READONLY You can't write against a read only replica.",
    /// A script wrote where there are too few replicas (6.2).
    ScriptRaisedNoReplicas = "-ERR Error running script (call to f_1f8f4cfba6f3375f8c4ec02b9de4361a5dea5c64): @user_script:1: @user_script: 1: -NOREPLICAS Not enough good replicas to write.",
    /// A script wrote on a cluster's replica, which has the key's slot from its primary (up to 9.0).
    ScriptNonLocal = "-ERR Script attempted to access a non local key in a cluster node script: 1f8f4cfba6f3375f8c4ec02b9de4361a5dea5c64, on @user_script:1.",
    /// [`ScriptNonLocal`](Self::ScriptNonLocal) without the script's SHA1 (9.1).
    ScriptNonLocalUnnamed = "-ERR Attempted to access a non local key in a cluster node script: on @user_script:1.",
    /// [`ScriptNonLocal`](Self::ScriptNonLocal) in the wording of 6.2.
    ScriptRaisedNonLocal = "-ERR Error running script (call to f_1f8f4cfba6f3375f8c4ec02b9de4361a5dea5c64): @user_script:1: @user_script: 1: Lua script attempted to access a non local key in a cluster node",
    /// A script begins with a shebang (6.2).
    ScriptShebang = "-ERR Error compiling script (new function): user_script:1: unexpected symbol near '#'",
    /// `EVAL_RO` before it existed. (The real text goes on with the arguments, as the next two do.)
    UnknownEvalRo = "-ERR unknown command `EVAL_RO`",
    /// `FCALL` before it existed.
    UnknownFCall = "-ERR unknown command `FCALL`",
    /// `FCALL_RO` before it existed.
    UnknownFCallRo = "-ERR unknown command `FCALL_RO`",
    /// `CLIENT CAPA` (6.2).
    UnknownCapaOrArity = "-ERR Unknown subcommand or wrong number of arguments for 'CAPA'. Try CLIENT HELP.",
    /// `CLUSTER SHARDS` before it existed.
    UnknownShards = "-ERR Unknown subcommand or wrong number of arguments for 'SHARDS'. Try CLUSTER HELP.",
    /// A subscriber asked for something else (6.2).
    SubscriberContextUnsharded = "-ERR Can't execute this command: only (P)SUBSCRIBE / (P)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context",
    /// `PSYNC` in a transaction, which only 6.2 queues (6.2.14, replication.c:759).
    PsyncPendingOutput = "-ERR SYNC and PSYNC are invalid with pending output",
    /// `CLUSTER MIGRATESLOTS` before it existed.
    UnknownMigrateSlots = "-ERR unknown subcommand 'MIGRATESLOTS'. Try CLUSTER HELP.",
    /// `CLUSTER MIGRATESLOTS` on a replica, or towards one.
    MigrateSlotsOnReplica = "-ERR Slot migration can only be used on primary nodes.",
    /// `CLUSTER MIGRATESLOTS` while a slot is `IMPORTING`.
    MigrateSlotsImporting = "-ERR Slots are being manually imported",
    /// `CLUSTER MIGRATESLOTS` while a slot is `MIGRATING`.
    MigrateSlotsMigrating = "-ERR Slots are being manually migrated",
    /// `CLUSTER MIGRATESLOTS` of an unassigned slot. (The real text has its number.)
    MigrateSlotsUnserved = "-ERR Slot has no node served.",
    /// `CLUSTER MIGRATESLOTS` of slots in several shards.
    MigrateSlotsOfSeveral = "-ERR Requested slots span multiple shards",
    /// `CLUSTER MIGRATESLOTS` of another node's slots.
    MigrateSlotsNotOwner = "-ERR Slots are not served by this node.",
    /// `CLUSTER MIGRATESLOTS` of a slot that is already migrating. (The real text has its number.)
    MigrateSlotsAlready = "-ERR I am already migrating slot",
    /// `CLUSTER MIGRATESLOTS` to the node itself.
    MigrateSlotsToMyself = "-ERR Target node can not be this node.",
    /// `CLUSTER CANCELSLOTMIGRATIONS` without one.
    NoSlotMigration = "-ERR No migrations ongoing",
    /// `CLUSTER SYNCSLOTS ESTABLISH` of a slot that comes from elsewhere already.
    SyncSlotsAlready = "-ERR Slot is already being imported on the target by a different migration",
    /// `CLUSTER SYNCSLOTS ESTABLISH` from a node that the target does not consider the slots'
    /// owner.
    SyncSlotsOwner = "-ERR Target node does not agree about current slot ownership",
    /// CLUSTER FORGET, REPLICATE or SETSLOT NODE: the node is not in the table. (The real text ends
    /// with its id.)
    UnknownNode = "-ERR Unknown node",
    /// CLUSTER FORGET of the node itself.
    ForgetMyself = "-ERR I tried hard but I can't forget myself...",
    /// CLUSTER FORGET of the node's primary.
    ForgetPrimary = "-ERR Can't forget my master!",
    /// CLUSTER REPLICATE of the node itself.
    ReplicateMyself = "-ERR Can't replicate myself",
    /// CLUSTER REPLICATE of a replica.
    ReplicateReplica = "-ERR I can only replicate a master, not a replica.",
    /// CLUSTER REPLICATE at a primary with slots or keys.
    ReplicateNotEmpty = "-ERR To set a master the node must be empty and without assigned slots.",
    /// `CLUSTER MIGRATESLOTS` (6.2).
    UnknownMigrateSlotsOrArity = "-ERR Unknown subcommand or wrong number of arguments for 'MIGRATESLOTS'. Try CLUSTER HELP.",
    /// `CLUSTER CANCELSLOTMIGRATIONS` before it existed.
    UnknownCancel = "-ERR unknown subcommand 'CANCELSLOTMIGRATIONS'. Try CLUSTER HELP.",
    /// `CLUSTER CANCELSLOTMIGRATIONS` (6.2).
    UnknownCancelOrArity = "-ERR Unknown subcommand or wrong number of arguments for 'CANCELSLOTMIGRATIONS'. Try CLUSTER HELP.",
    /// A command that Sentinel does not know, or that a server without Sentinel does not.
    UnknownCommand = "-ERR unknown command",
    /// A real client's command has too few arguments or too many. (The real text names it.)
    Arity = "-ERR wrong number of arguments",
    /// Sent to a client before its connection is closed for exceeding `maxclients`.
    MaxClients = "-ERR max number of clients reached",
    /// An error of a real server that the model has no text for.
    Other = "-ERR (an error that the model does not know)",
    /// A script wrote while the cluster is down and allows reads (up to 9.0).
    ScriptClusterDown = "-ERR Script attempted to execute a write command while the cluster is down and readonly script: 1f8f4cfba6f3375f8c4ec02b9de4361a5dea5c64, on @user_script:1.",
    /// [`ScriptClusterDown`](Self::ScriptClusterDown) in the wording of 9.1.
    ScriptClusterDownUnnamed = "-ERR Can not execute a write command 'set' while the cluster is down and readonly script: on @user_script:1.",
    /// `error TRYAGAIN` of a stated rule. No release has this text.
    RuleTryAgain = "-TRYAGAIN Try again after the failover",
    /// `error ERR` of a stated rule. No release has this text.
    RuleError = "-ERR Refused because of a failover",
    /// `RESTORE` of a payload whose RDB version the node does not load.
    RestoreVersion = "-ERR DUMP payload version or checksum are wrong",
    /// CLUSTER SETSLOT MIGRATING or IMPORTING: the node is not in the table. (The real text ends with
    /// its id.)
    SetSlotUnknownPartner = "-ERR I don't know about node",
    /// CLUSTER SETSLOT MIGRATING or IMPORTING with the node itself (9.1).
    SetSlotMyself = "-ERR Target node is myself",
    /// CLUSTER SETSLOT at the target of an atomic migration.
    SetSlotDuringImport = "-ERR Slot import in progress.",
    /// CLUSTER SETSLOT at the source of an atomic migration.
    SetSlotDuringExport = "-ERR Slot export in progress.",
}

hashed!(list ErrorKind);

impl ErrorKind {
    /// Parses a real error, without its `-`. The longest matching prefix wins, because the model
    /// omits the numbers and names with which some errors end.
    pub fn from_text(text: &str) -> Option<ErrorKind> {
        let all = ErrorKind::ALL.iter().copied();
        all.filter(|kind| text.starts_with(&kind.text()[1..]))
            .max_by_key(|kind| kind.text().len())
    }

    /// Returns the error as `execCommandAbort` wraps it when it rejects `EXEC`.
    pub(crate) fn wrapped_in_execabort(self) -> ErrorKind {
        if self == ErrorKind::ReadOnly {
            ErrorKind::ExecAbortReadOnly
        } else if self == ErrorKind::MasterDown {
            ErrorKind::ExecAbortMasterDown
        } else if self == ErrorKind::Loading {
            ErrorKind::ExecAbortLoading
        } else if self == ErrorKind::LoadingRedis {
            ErrorKind::ExecAbortLoadingRedis
        } else if self == ErrorKind::NoReplicas {
            ErrorKind::ExecAbortNoReplicas
        } else {
            self
        }
    }

    /// Returns `true` if the code is `LOADING`.
    pub const fn is_loading(self) -> bool {
        matches!(self, ErrorKind::Loading | ErrorKind::LoadingRedis)
    }

    /// Returns `true` if the code is `CLUSTERDOWN`: the slot is unassigned, or the cluster is down.
    pub const fn is_cluster_down(self) -> bool {
        matches!(
            self,
            ErrorKind::ClusterDown | ErrorKind::ClusterDownReadOnly | ErrorKind::ClusterDownUnbound
        )
    }

    /// Returns the first word, by which reports count errors: `READONLY`, `UNBLOCKED`, `ERR` …
    pub fn code(self) -> &'static str {
        let text = &self.text()[1..];
        text.split(' ').next().unwrap_or(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_are_known_by_their_first_word() {
        for &kind in ErrorKind::ALL {
            assert_eq!(kind.is_cluster_down(), kind.code() == "CLUSTERDOWN");
            assert_eq!(kind.is_loading(), kind.code() == "LOADING");
        }
    }
}
