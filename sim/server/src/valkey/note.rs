//! What a server says that it does: what its gates make of commands, what it becomes, and what it
//! makes of its cluster. The trace is made of such notes.

use super::address::{Addr, NodeId};
use super::command_table::CommandKind;
use super::error::ErrorKind;
use super::gate::Gate;
use super::hash_slot::SlotRange;
use super::message::{Belief, FailoverState, LinkState, Reply, Role, WriteId};
use super::replication::{MessageId, ReplId};
use super::sync_slots::MigrationStep;
use rebound_engine::{Duration, hashed};
use rebound_net::HostId;
use strum::IntoStaticStr;

/// What a gate made of a command.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum GateVerdict {
    /// All gates passed: executed (or queued in a transaction).
    Passed,
    /// Redirected.
    Redirected(Gate, Addr),
    /// Postponed.
    Postponed(Gate),
    /// Rejected with an error.
    Rejected(Gate, ErrorKind),
}

hashed!(
    enum GateVerdict {
        Passed,
        Redirected(gate, addr),
        Postponed(gate),
        Rejected(gate, error),
    }
);

/// How a failover ended, or that it moved on.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum FailoverEnd {
    /// It goes on.
    Underway,
    /// The target accepted.
    Success,
    /// `FAILOVER ABORT`.
    Aborted,
    /// The time-out passed without FORCE.
    TimedOut,
    /// The target refused PSYNC FAILOVER, or the link broke before its answer.
    Rejected,
    /// It goes on by FORCE, to a target that has not acknowledged everything.
    Forced,
}

hashed!(
    enum FailoverEnd {
        Underway,
        Success,
        Aborted,
        TimedOut,
        Rejected,
        Forced,
    }
);

/// Whether a node takes the cluster for healthy (`cluster_state`).
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum ClusterHealth {
    /// It does.
    #[default]
    Ok,
    /// No: the node has just started.
    Starting,
    /// No: a slot has no owner, or a failed one.
    NotCovered,
    /// No: the node reaches no majority of the primaries.
    InMinority,
}

hashed!(
    enum ClusterHealth {
        Ok,
        Starting,
        NotCovered,
        InMinority,
    }
);

/// Why a primary refuses a vote (`clusterSendFailoverAuthIfNeeded`, 8.0.1, cluster_legacy.c:4286).
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum VoteRefusal {
    /// The request's epoch is over.
    OldEpoch,
    /// The primary has voted under this epoch.
    AlreadyVoted,
    /// Who asks is no replica, as far as the primary knows.
    NotAReplica,
    /// The replica's primary is not failed, and it is no manual failover.
    PrimaryIsUp,
    /// The primary has voted for a replica of that primary within twice the node time-out.
    VotedLately,
    /// Another has the replica's slots under a higher epoch.
    OldSlots,
    /// The primary was started a moment ago and does not take the cluster for healthy yet (9.1).
    JustStarted,
}

hashed!(
    enum VoteRefusal {
        OldEpoch,
        AlreadyVoted,
        NotAReplica,
        PrimaryIsUp,
        VotedLately,
        OldSlots,
        JustStarted,
    }
);

impl VoteRefusal {
    /// Why, in words.
    pub fn in_words(self) -> &'static str {
        match self {
            VoteRefusal::OldEpoch => "that epoch is over",
            VoteRefusal::AlreadyVoted => "it has voted already",
            VoteRefusal::NotAReplica => "the requester is not a replica",
            VoteRefusal::PrimaryIsUp => "its primary has not failed",
            VoteRefusal::VotedLately => {
                "it voted for a replica of that primary within twice the node timeout"
            }
            VoteRefusal::OldSlots => "another node owns its slots under a higher epoch",
            VoteRefusal::JustStarted => "it has just started and does not know the cluster yet",
        }
    }

    /// Whether the voter may vote if it is asked again at once, under the next epoch
    /// (`clusterNackIsPerRoundReason`, PR 4700).
    pub(super) fn is_curable(self) -> bool {
        match self {
            VoteRefusal::OldEpoch | VoteRefusal::AlreadyVoted | VoteRefusal::OldSlots => true,
            VoteRefusal::NotAReplica
            | VoteRefusal::PrimaryIsUp
            | VoteRefusal::VotedLately
            | VoteRefusal::JustStarted => false,
        }
    }
}

/// Why a replica does not get itself elected (`clusterLogCantFailover`, 8.0.1, cluster_legacy.c).
/// That it waits for its delay or for votes is seen from the election itself.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum CannotFailOver {
    /// It was without its primary for longer than `cluster-replica-validity-factor` allows.
    DataTooOld,
    /// Its time to be elected is up; it tries again later.
    Expired,
}

hashed!(
    enum CannotFailOver {
        DataTooOld,
        Expired,
    }
);

impl CannotFailOver {
    /// Why, in words.
    pub fn in_words(self) -> &'static str {
        match self {
            CannotFailOver::DataTooOld => {
                "it was without its primary for longer than cluster-replica-validity-factor allows"
            }
            CannotFailOver::Expired => "its attempt has expired",
        }
    }
}

/// Why a replica gives up the election that it has planned or begun, to hold another at once.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum ElectionReset {
    /// Another node has its epoch, or a later one.
    EpochTaken,
    /// The operator has asked for a manual failover.
    ManualFailover,
    /// So many have refused their vote that it cannot be won.
    Refused,
}

hashed!(
    enum ElectionReset {
        EpochTaken,
        ManualFailover,
        Refused,
    }
);

impl ElectionReset {
    /// Why, in words.
    pub fn in_words(self) -> &'static str {
        match self {
            ElectionReset::EpochTaken => "another node has that epoch or a later one",
            ElectionReset::ManualFailover => "there is a new manual failover",
            ElectionReset::Refused => "too many voters have refused",
        }
    }
}

/// How a manual failover ends on a node.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum ManualEnd {
    /// It is through, or another has begun.
    Over,
    /// Its time was up.
    TimedOut,
}

hashed!(
    enum ManualEnd {
        Over,
        TimedOut,
    }
);

/// Something that happened in a cluster, as a node sees it.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ClusterEvent {
    /// The node has not heard of another for the node time-out (`PFAIL`).
    PossiblyFailing {
        /// The other.
        peer: NodeId,
    },
    /// A majority has not (`FAIL`).
    Failed {
        /// The other.
        peer: NodeId,
    },
    /// The other answers again.
    Reachable {
        /// The other.
        peer: NodeId,
    },
    /// The node changes its mind about the cluster.
    State {
        /// What it takes it for.
        state: ClusterHealth,
    },
    /// A replica whose primary has failed does not get itself elected.
    CannotFailOver {
        /// Why.
        why: CannotFailOver,
    },
    /// A replica will stand for election.
    ElectionPlanned {
        /// In how long.
        delay: Duration,
        /// How many replicas of its primary go first: they have more data, or as much and a smaller
        /// id.
        rank: u64,
        /// How many other failed primaries there are whose replicas go first (8.1).
        primaries: u64,
    },
    /// It will do so earlier or later than planned: its rank has changed.
    ElectionMoved {
        /// In how long.
        delay: Duration,
    },
    /// A replica gives up its election, to hold another.
    ElectionReset {
        /// Under which epoch it was, or the last one before it.
        epoch: u64,
        /// Why.
        why: ElectionReset,
    },
    /// A replica asks for votes.
    ElectionStarted {
        /// Under which epoch.
        epoch: u64,
    },
    /// A replica has a majority.
    ElectionWon {
        /// Under which epoch.
        epoch: u64,
    },
    /// A primary votes.
    Voted {
        /// For whom.
        to: NodeId,
        /// Under which epoch.
        epoch: u64,
    },
    /// A primary refuses its vote.
    VoteRefused {
        /// To whom.
        to: NodeId,
        /// Under which epoch it was asked.
        epoch: u64,
        /// Why.
        why: VoteRefusal,
    },
    /// A manual failover begins: on the replica with the command, on its primary with the pause.
    ManualFailoverStarted {
        /// Who takes over.
        replica: NodeId,
    },
    /// A manual failover ends on the node.
    ManualFailoverEnded {
        /// How.
        how: ManualEnd,
    },
    /// The node gives itself an epoch without a vote.
    EpochTaken {
        /// Which.
        epoch: u64,
        /// What the node claims now.
        claim: Option<Claim>,
    },
    /// In the node's table slots have another owner.
    SlotsMoved {
        /// The owner.
        to: NodeId,
        /// Its epoch.
        epoch: u64,
        /// How many.
        count: u32,
        /// What the node itself claims now.
        claim: Option<Claim>,
    },
    /// The node knows another from now on, as one of its cluster.
    NodeMet {
        /// The other.
        peer: NodeId,
    },
    /// The node has forgotten another (`CLUSTER FORGET`).
    NodeForgotten {
        /// The other.
        peer: NodeId,
    },
    /// The node belongs to another shard from now on, as a replica.
    ShardJoined {
        /// The primary with which that was formed.
        formed_by: NodeId,
    },
    /// A slot migration gets on, or fails (9.0).
    SlotMigration {
        /// Which slots.
        slots: SlotRange,
        /// Who is at the other end.
        peer: NodeId,
        /// How far it is.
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

/// What a node of a cluster tells the others that it serves. It follows from all that happened, so
/// it is left out of traces' hashes.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Claim {
    /// How many slots; none if it is a replica.
    pub slots: u16,
    /// Its `configEpoch`.
    pub epoch: u32,
}

/// What a node decides about a replica that asks to go on from where it was
/// (`primaryTryPartialResynchronization`, 8.0.1, replication.c:830).
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
#[repr(u8)]
pub enum Resync {
    /// It may go on.
    Partial,
    /// It needs everything: it asks for no history.
    NoHistory,
    /// It needs everything: its history is not the node's.
    OtherHistory,
    /// It needs everything: it has more than the node had of its history when they parted.
    AheadOfHistory,
    /// It needs everything: the node has no backlog.
    NoBacklog,
    /// It needs everything: the backlog does not reach back far enough, or not far enough ahead.
    NotInBacklog,
}

hashed!(
    enum Resync {
        Partial,
        NoHistory,
        OtherHistory,
        AheadOfHistory,
        NoBacklog,
        NotInBacklog,
    }
);

impl Resync {
    /// The name by which reports count it.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Why a replica needs everything, in words; nothing if it does not.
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

/// Where data come from that a server loads.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum LoadedFrom {
    /// Its own disk, when it starts.
    Disk,
    /// Its primary, in a full resynchronization.
    Primary,
}

hashed!(
    enum LoadedFrom {
        Disk,
        Primary,
    }
);

/// Something that a server's process goes through.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ProcessEvent {
    /// It begins to load its data, and answers `-LOADING` until it has.
    Loads {
        /// Where they come from.
        from: LoadedFrom,
        /// How long it takes.
        takes: Duration,
    },
    /// It is to end, and waits for replicas that lack something.
    WaitsToShutDown {
        /// How many do.
        replicas: u32,
    },
    /// It ends in order.
    ShutsDown {
        /// How many replicas still lack something.
        lagging: u32,
    },
    /// A name leads to it from now on.
    ReachedBy {
        /// The name.
        name: Addr,
    },
}

hashed!(enum ProcessEvent {
    Loads { from, takes },
    WaitsToShutDown { replicas },
    ShutsDown { lagging },
    ReachedBy { name },
});

/// Something that a server does, or that happens to it.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
#[repr(u8)] // A tag of its own is read faster than one in a niche.
pub enum Note {
    /// A server answered, postponed or executed a client's command.
    Gate {
        /// The peer's host.
        peer: HostId,
        /// The number of the client's command to which it belongs: the command itself, or the
        /// transaction of which it is a part. Absent for all else, `ASKING` before a command too.
        number: Option<u32>,
        /// The command.
        command: CommandKind,
        /// What became of it.
        verdict: GateVerdict,
        /// What the node believed of itself.
        belief: Belief,
    },
    /// Postponed commands are run again.
    Released {
        /// How many.
        commands: u32,
    },
    /// A node's role, link or replication id changed.
    Role {
        /// Its role now.
        role: Role,
        /// Its primary.
        primary: Option<Addr>,
        /// Its link now.
        link: LinkState,
        /// Its replication id now.
        replid: ReplId,
        /// Its replication offset.
        offset: u64,
        /// In a cluster, what it claims now.
        claim: Option<Claim>,
    },
    /// A node's failover state changed.
    Failover {
        /// Its state now.
        state: FailoverState,
        /// The target.
        target: Option<Addr>,
        /// How it came.
        how: FailoverEnd,
    },
    /// The operator's command and its reply.
    Operator {
        /// The command.
        command: CommandKind,
        /// The reply.
        reply: Reply,
        /// In a cluster, what the node claims now.
        claim: Option<Claim>,
    },
    /// Something happened in a cluster.
    Cluster(ClusterEvent),
    /// A node has executed a client's write that its data had already: the command was sent again,
    /// and the first time had been carried out, too.
    Repeated {
        /// The client's host.
        peer: HostId,
        /// The write.
        write: WriteId,
        /// Whether the data changed once more.
        changed: bool,
    },
    /// A node has taken a message from a publisher.
    Published {
        /// The publisher's host.
        peer: HostId,
        /// The channel.
        channel: u32,
        /// Which message it is.
        message: MessageId,
    },
    /// A replica has asked the node to synchronize with it.
    Resync {
        /// The replica's host.
        peer: HostId,
        /// What comes of it.
        how: Resync,
    },
    /// Something happened to the node's process.
    Process(ProcessEvent),
}

hashed!(enum Note {
    Gate { peer, command, belief, verdict, number },
    Released { commands },
    Role { role, link, replid, offset, primary; not claim = None },
    Failover { state, how, target },
    Operator { command, reply; not claim = None },
    Cluster(cluster_event),
    Repeated { peer, write, changed },
    Published { peer, channel, message },
    Resync { peer, how },
    Process(process_event),
});
