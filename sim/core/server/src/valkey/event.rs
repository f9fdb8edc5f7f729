//! Trace events of a server: command admission, role changes, cluster events and process events.

use crate::valkey::{
    Addr, CommandKind, ErrorKind, FailoverState, Gate, LinkState, MessageId, MigrationStep, NodeId,
    ReplId, ReplicationStatus, Reply, Role, RuleUse, SlotRange, WriteId,
};
use rebound_engine::{Duration, hashed};
use rebound_net::HostId;
use strum::{IntoStaticStr, VariantArray};

/// The outcome of a command's passage through the gates.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum GateVerdict {
    /// The command passed all gates, and was executed or queued in a transaction.
    Passed,
    /// The gate redirected the command to this address.
    Redirected(Gate, Addr),
    /// The gate postponed the command.
    Postponed(Gate),
    /// The gate rejected the command with this error.
    Rejected(Gate, ErrorKind),
    /// The stated rule forwarded the command to another node.
    Forwarded {
        /// The node's primary.
        to: Addr,
        /// The number of times in a row that the command has been forwarded, including this one.
        hops: u16,
    },
}

hashed!(
    enum GateVerdict {
        Passed,
        Redirected(gate, addr),
        Postponed(gate),
        Rejected(gate, error),
        Forwarded { to, hops },
    }
);

/// The reason for a change of the failover state.
#[derive(Copy, Clone, Debug, PartialEq, Eq, VariantArray)]
pub enum FailoverEnd {
    /// The failover advanced normally.
    Underway,
    /// The target accepted.
    Success,
    /// `FAILOVER ABORT`.
    Aborted,
    /// TIMEOUT expired without FORCE.
    TimedOut,
    /// The target refused PSYNC FAILOVER, or the link broke before it replied.
    Rejected,
    /// FORCE advanced the failover, although the target has not caught up.
    Forced,
}

hashed!(list FailoverEnd::VARIANTS);

/// A node's view of the cluster's health (`cluster_state`).
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, VariantArray)]
#[repr(u8)]
pub enum ClusterHealth {
    /// The cluster is up.
    #[default]
    Ok,
    /// Down: the node has just started.
    Starting,
    /// Down: a slot has no owner, or its owner has failed.
    NotCovered,
    /// Down: the node cannot reach a majority of the primaries.
    InMinority,
}

hashed!(list ClusterHealth::VARIANTS);

/// The reason why a primary refuses a vote (`clusterSendFailoverAuthIfNeeded`, 8.0.1,
/// cluster_legacy.c:4286).
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, VariantArray)]
#[repr(u8)]
pub enum VoteRefusal {
    /// The request's epoch is older than the voter's current epoch.
    OldEpoch,
    /// The voter has already voted in this epoch.
    AlreadyVoted,
    /// The voter knows no primary of the requester: it has forgotten that node, or it considers the
    /// requester a primary.
    NotAReplica,
    /// The replica's primary is not marked `FAIL`, and the failover is not manual.
    PrimaryIsUp,
    /// The voter has voted for a replica of the same primary within twice the node timeout.
    VotedLately,
    /// Another node owns the replica's slots under a higher epoch.
    OldSlots,
    /// The voter has just started and does not consider the cluster healthy yet (9.1).
    JustStarted,
}

hashed!(list VoteRefusal::VARIANTS);

impl VoteRefusal {
    /// Returns the reason as a clause for reports.
    pub fn describe(self) -> &'static str {
        match self {
            VoteRefusal::OldEpoch => "that epoch is over",
            VoteRefusal::AlreadyVoted => "it has voted already",
            VoteRefusal::NotAReplica => "it does not know the requester's primary",
            VoteRefusal::PrimaryIsUp => "its primary has not failed",
            VoteRefusal::VotedLately => {
                "it voted for a replica of that primary within twice the node timeout"
            }
            VoteRefusal::OldSlots => "another node owns its slots under a higher epoch",
            VoteRefusal::JustStarted => "it has just started and does not know the cluster yet",
        }
    }

    /// Returns whether an immediate retry in the next epoch can get the vote
    /// (`clusterNackIsPerRoundReason`, PR 4700).
    pub(super) fn is_per_round_reason(self) -> bool {
        match self {
            VoteRefusal::OldEpoch | VoteRefusal::AlreadyVoted | VoteRefusal::OldSlots => true,
            VoteRefusal::NotAReplica
            | VoteRefusal::PrimaryIsUp
            | VoteRefusal::VotedLately
            | VoteRefusal::JustStarted => false,
        }
    }
}

/// The reason why a replica cannot fail over (`clusterLogCantFailover`, 8.0.1, cluster_legacy.c).
/// Waiting for the delay or for votes is omitted, because the election events show it.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, VariantArray)]
#[repr(u8)]
pub enum CannotFailOver {
    /// It was disconnected from its primary for longer than `cluster-replica-validity-factor`
    /// allows.
    DataTooOld,
    /// Its election has timed out. It retries later.
    Expired,
    /// It has received no data, and `cluster-replica-no-failover` is `if-empty`.
    Empty,
}

hashed!(list CannotFailOver::VARIANTS);

impl CannotFailOver {
    /// Returns the reason as a clause for reports.
    pub fn describe(self) -> &'static str {
        match self {
            CannotFailOver::DataTooOld => {
                "it was without its primary for longer than cluster-replica-validity-factor allows"
            }
            CannotFailOver::Expired => "its attempt has expired",
            CannotFailOver::Empty => "it has no data, and cluster-replica-no-failover is if-empty",
        }
    }
}

/// The reason why a replica abandons a scheduled or running election and starts another at once.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, VariantArray)]
#[repr(u8)]
pub enum ElectionReset {
    /// Another node has the election's epoch or a later one.
    EpochTaken,
    /// The operator has asked for a manual failover.
    ManualFailover,
    /// Too many voters have refused for the election to be won.
    Refused,
}

hashed!(list ElectionReset::VARIANTS);

impl ElectionReset {
    /// Returns the reason as a clause for reports.
    pub fn describe(self) -> &'static str {
        match self {
            ElectionReset::EpochTaken => "another node has that epoch or a later one",
            ElectionReset::ManualFailover => "there is a new manual failover",
            ElectionReset::Refused => "too many voters have refused",
        }
    }
}

/// The way a manual failover ends on a node.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, VariantArray)]
#[repr(u8)]
pub enum ManualFailoverOutcome {
    /// It completed, or another one replaced it.
    Over,
    /// It timed out.
    TimedOut,
}

hashed!(list ManualFailoverOutcome::VARIANTS);

/// A cluster event, from the viewpoint of one node.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ClusterEvent {
    /// The node marks a peer `PFAIL`, after no reply for the node timeout.
    PossiblyFailing {
        /// The unreachable node.
        peer: NodeId,
    },
    /// The node marks a peer `FAIL`, because a majority cannot reach it.
    Failed {
        /// The failed node.
        peer: NodeId,
    },
    /// The node clears a peer's `PFAIL` or `FAIL`.
    Reachable {
        /// The node that replies again.
        peer: NodeId,
    },
    /// The node's `cluster_state` changes.
    State {
        /// The new state.
        state: ClusterHealth,
    },
    /// A replica of a failed primary cannot fail over.
    CannotFailOver {
        /// The reason.
        why: CannotFailOver,
    },
    /// A replica schedules an election.
    ElectionPlanned {
        /// The time until the election starts.
        delay: Duration,
        /// The number of sibling replicas that go first: those with a higher offset, or the same
        /// offset and a smaller ID.
        rank: u64,
        /// The number of other failed primaries whose replicas go first (8.1).
        primaries: u64,
    },
    /// A replica reschedules its election, because its rank has changed.
    ElectionMoved {
        /// The new time until the election starts.
        delay: Duration,
    },
    /// A replica abandons its election to start another.
    ElectionReset {
        /// The epoch of the election or, if it had not started, of the previous one.
        epoch: u64,
        /// The reason.
        why: ElectionReset,
    },
    /// A replica asks for votes.
    ElectionStarted {
        /// The epoch of the election.
        epoch: u64,
    },
    /// A replica wins a majority of the votes.
    ElectionWon {
        /// The epoch of the election.
        epoch: u64,
    },
    /// A primary votes.
    Voted {
        /// The replica that gets the vote.
        to: NodeId,
        /// The epoch of the election.
        epoch: u64,
    },
    /// A primary refuses its vote.
    VoteRefused {
        /// The replica that asked.
        to: NodeId,
        /// The epoch of the request.
        epoch: u64,
        /// The reason.
        why: VoteRefusal,
    },
    /// A manual failover starts: on the replica with the command, and on its primary with the
    /// pause.
    ManualFailoverStarted {
        /// The replica that is to take over.
        replica: NodeId,
    },
    /// A manual failover ends on the node.
    ManualFailoverEnded {
        /// The way it ended.
        how: ManualFailoverOutcome,
    },
    /// The node bumps its config epoch without a vote.
    EpochTaken {
        /// The new config epoch.
        epoch: u64,
        /// The node's claim afterwards.
        claim: Option<AdvertisedSlotsAndEpoch>,
    },
    /// Slots change owner in the node's slot table.
    SlotsMoved {
        /// The new owner.
        to: NodeId,
        /// The new owner's config epoch.
        epoch: u64,
        /// The number of slots.
        count: u32,
        /// This node's own claim afterwards.
        claim: Option<AdvertisedSlotsAndEpoch>,
    },
    /// The node adds a peer to its node table.
    NodeMet {
        /// The added node.
        peer: NodeId,
    },
    /// The node removes a peer from its node table (`CLUSTER FORGET`).
    NodeForgotten {
        /// The removed node.
        peer: NodeId,
    },
    /// The node joins another shard as a replica.
    ShardJoined {
        /// The shard, identified by its original primary.
        formed_by: NodeId,
    },
    /// A slot migration advances or fails (9.0).
    SlotMigration {
        /// The migrating slots.
        slots: SlotRange,
        /// The node at the other end of the migration.
        peer: NodeId,
        /// The step reached.
        step: MigrationStep,
    },
}

hashed!(enum ClusterEvent {
    PossiblyFailing { peer },
    Failed { peer },
    Reachable { peer },
    State { state },
    ElectionPlanned { delay, rank, primaries },
    ElectionStarted { epoch },
    ElectionWon { epoch },
    Voted { to, epoch },
    VoteRefused { to, epoch, why },
    ManualFailoverStarted { replica },
    ManualFailoverEnded { how },
    EpochTaken { epoch; not claim = None },
    SlotsMoved { to, epoch, count; not claim = None },
    CannotFailOver { why },
    ElectionMoved { delay },
    ElectionReset { epoch, why },
    SlotMigration { slots, peer, step },
    ShardJoined { formed_by },
    NodeMet { peer },
    NodeForgotten { peer },
});

/// The slots and epoch that a cluster node advertises. Trace hashes omit it, because it is derived
/// from the other events.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct AdvertisedSlotsAndEpoch {
    /// The number of slots, which is zero for a replica.
    pub slots: u16,
    /// The node's `configEpoch`.
    pub epoch: u32,
}

/// A node's decision on a `PSYNC` request (`primaryTryPartialResynchronization`, 8.0.1,
/// replication.c:830).
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "kebab-case")]
#[repr(u8)]
pub enum Resync {
    /// A partial resync.
    Partial,
    /// A full resync: the replica sent no replication ID.
    NoHistory,
    /// A full resync: the replica's replication ID matches neither of the node's.
    OtherHistory,
    /// A full resync: the replica's offset is past the point where the histories diverged.
    AheadOfHistory,
    /// A full resync: the node has no backlog.
    NoBacklog,
    /// A full resync: the replica's offset is outside the backlog.
    NotInBacklog,
}

hashed!(list Resync::VARIANTS);

impl Resync {
    /// Returns the name under which reports count the decision.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Returns the reason for a full resync as a clause for reports, or `None` for a partial one.
    pub fn why_full(self) -> Option<&'static str> {
        match self {
            Resync::Partial => None,
            Resync::NoHistory => Some("it has no replication ID to resume from"),
            Resync::OtherHistory => Some("its replication ID does not match"),
            Resync::AheadOfHistory => {
                Some("its offset is past the point where the histories diverged")
            }
            Resync::NoBacklog => Some("there is no backlog"),
            Resync::NotInBacklog => Some("its offset is no longer in the backlog"),
        }
    }
}

/// The source of the data that a server loads.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, VariantArray)]
#[repr(u8)]
pub enum DatasetOrigin {
    /// Its own disk, at startup.
    Disk,
    /// Its primary, in a full resync.
    Primary,
}

hashed!(list DatasetOrigin::VARIANTS);

/// An event in the life of a server process.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ProcessEvent {
    /// The server starts loading its data, and replies `-LOADING` until it has finished.
    Loads {
        /// The source of the data.
        from: DatasetOrigin,
        /// The duration of the load.
        takes: Duration,
    },
    /// `SHUTDOWN` waits for lagging replicas.
    WaitsToShutDown {
        /// The number of lagging replicas.
        replicas: u32,
    },
    /// The server shuts down cleanly.
    ShutsDown {
        /// The number of replicas that still lag.
        lagging: u32,
    },
    /// A host name starts resolving to this server.
    ReachedBy {
        /// The address with that name.
        name: Addr,
    },
    /// The server closes a connection that has exceeded its `client-output-buffer-limit`.
    OutputBufferFull {
        /// The host of the replica or subscriber.
        peer: HostId,
        /// `true` for the hard limit, and `false` for the soft one.
        hard: bool,
    },
    /// A replica cannot load its primary's snapshot, because it does not know the format.
    SnapshotRejected {
        /// The snapshot's RDB version.
        rdb_version: u8,
    },
    /// A replica starts loading a snapshot while it arrives (`repl-diskless-load`).
    LoadsFromSocket {
        /// `true` if it serves its old data meanwhile. Otherwise it replies `-LOADING`.
        serves_old_data: bool,
    },
    /// The process receives `SIGTERM`.
    Terminated {
        /// The time until `SIGKILL`.
        grace: Duration,
    },
    /// The next process will listen at another address.
    Moves {
        /// The new address.
        to: Addr,
    },
    /// The next process will run another modelled version.
    ChangesVersion {
        /// The new version.
        to: super::ServerRelease,
    },
}

hashed!(enum ProcessEvent {
    Loads { from, takes },
    WaitsToShutDown { replicas },
    ShutsDown { lagging },
    ReachedBy { name },
    OutputBufferFull { peer, hard },
    SnapshotRejected { rdb_version },
    LoadsFromSocket { serves_old_data },
    Terminated { grace },
    Moves { to },
    ChangesVersion { to },
});

/// A trace event of a server.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
#[repr(u8)] // A tag of its own is read faster than one in a niche.
pub enum ServerEvent {
    /// The gates passed, redirected, postponed or rejected a client's command.
    Gate {
        /// The client's host.
        peer: HostId,
        /// The number of the workload command or transaction that this belongs to. It is `None` for
        /// all other requests, including a preceding `ASKING`.
        number: Option<u32>,
        /// The kind of command.
        command: CommandKind,
        /// The gates' decision.
        verdict: GateVerdict,
        /// The node's role, failover state and link state at that time.
        belief: ReplicationStatus,
        /// The use of the scenario's stated rule, if that has a case for the command.
        rule_use: Option<RuleUse>,
    },
    /// Postponed commands are released to run again.
    Released {
        /// The number of commands.
        commands: u32,
        /// The client whose hold has reached its limit, or `None` if all clients are released.
        peer: Option<HostId>,
    },
    /// The node's role, link state or replication ID changed.
    Role {
        /// The new role.
        role: Role,
        /// The node's primary, if it is a replica.
        primary: Option<Addr>,
        /// The state of the link to the primary.
        link: LinkState,
        /// The current replication ID.
        replid: ReplId,
        /// The current replication offset.
        offset: u64,
        /// The node's claim, in cluster mode.
        claim: Option<AdvertisedSlotsAndEpoch>,
    },
    /// The node's failover state changed.
    Failover {
        /// The new state.
        state: FailoverState,
        /// The target of the failover, if known.
        target: Option<Addr>,
        /// The reason for the change.
        how: FailoverEnd,
    },
    /// The node replied to an operator command.
    Operator {
        /// The kind of command.
        command: CommandKind,
        /// The node's reply.
        reply: Reply,
        /// The node's claim afterwards, in cluster mode.
        claim: Option<AdvertisedSlotsAndEpoch>,
    },
    /// A cluster event.
    Cluster(ClusterEvent),
    /// The node executed a resent write that its dataset already contained.
    Repeated {
        /// The client's host.
        peer: HostId,
        /// The duplicated write.
        write: WriteId,
        /// The repetition changed the data.
        changed: bool,
    },
    /// The node accepted a `PUBLISH`.
    Published {
        /// The publisher's host.
        peer: HostId,
        /// The channel's number.
        channel: u32,
        /// The ID assigned to the message.
        message: MessageId,
    },
    /// A replica sent `PSYNC` to the node.
    Resync {
        /// The replica's host.
        peer: HostId,
        /// The node's decision.
        how: Resync,
    },
    /// A process event.
    Process(ProcessEvent),
}

hashed!(enum ServerEvent {
    Gate { peer, command, belief, verdict, number; not rule_use = None },
    Released { commands; not peer = None },
    Role { role, link, replid, offset, primary; not claim = None },
    Failover { state, how, target },
    Operator { command, reply; not claim = None },
    Cluster(cluster_event),
    Repeated { peer, write, changed },
    Published { peer, channel, message },
    Resync { peer, how },
    Process(process_event),
});
