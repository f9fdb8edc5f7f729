//! The diagnoses of redirect chains and elections. The checks construct them from their own state,
//! because a finding needs its cause in every run of a sweep.

use rebound_engine::Time;
use rebound_scenario::results::Cause;
use rebound_server::valkey::{
    Addr, CannotFailOver, HashSlot, NodeId, RedirectKind, ReplicationStatus, VoteRefusal,
};

use crate::state::{RoleLogEntry, SlotAssignment};

/// One redirect that a command received.
#[derive(Copy, Clone, Debug)]
pub struct TrackedRedirect {
    pub at: Time,
    pub from: NodeId,
    pub to: Addr,
    pub via: RedirectKind,
    pub bounce: bool,
    pub status: ReplicationStatus,
    pub is_followed: bool,
}

impl TrackedRedirect {
    /// Returns whether two hops differ only in time.
    pub fn same_except_time(&self, other: &TrackedRedirect) -> bool {
        let what = |hop: &TrackedRedirect| (hop.from, hop.to, hop.via, hop.bounce, hop.status);
        what(self) == what(other)
    }
}

/// One owner of a slot. The initial owner has no epoch.
#[derive(Copy, Clone, PartialEq, Eq)]
pub struct SlotOwner {
    pub node: NodeId,
    pub since: Time,
    pub epoch: Option<u64>,
    /// True if it took the slot with `CLUSTER SETSLOT`.
    pub by_set_slot: bool,
}

/// The reason why a command kept being redirected.
pub enum RedirectLoopDiagnosis<'a> {
    /// This redirect named a DNS name by which the client returned to the redirecting node. If the
    /// name led elsewhere, that node follows, with the time since which it did.
    OwnName(&'a TrackedRedirect, Option<(NodeId, Time)>),
    /// The first node had demoted itself, and the second had not promoted itself yet.
    HandOver(NodeId, NodeId),
    /// The two nodes were replicas of each other.
    MutualReplicas(NodeId, NodeId),
    /// One node sent these consecutive redirects, of which there are at least two. Their last
    /// target may have been down since this time.
    Repeated(&'a [TrackedRedirect], Option<Time>),
    /// These nodes redirected to a node that had died.
    DeadTarget(Vec<NodeId>, RoleLogEntry),
    /// Nodes of the chain changed their roles while the command was open.
    RoleChanges(Vec<RoleLogEntry>),
    /// Every redirecting node was a replica, and the first had led the client to the second.
    ReplicaChain,
    /// The slot was migrating away from this node. The target may have sent the client back.
    SlotMigration(HashSlot, NodeId, Option<&'a TrackedRedirect>),
    /// Each of the two nodes considered the other the owner of the slot.
    OwnersDisagree(HashSlot, NodeId, NodeId),
    /// This redirect and the slot's owner disagreed because of this `CLUSTER SETSLOT`.
    SetSlot(HashSlot, &'a TrackedRedirect, SlotAssignment),
    /// This redirect named a node that no longer owned the slot.
    LateNews(HashSlot, &'a TrackedRedirect, SlotOwner),
    /// Every redirect named the slot's owner, and this node took the slot meanwhile.
    SlotMoved(HashSlot, SlotOwner),
    /// Nothing else is proven.
    Unknown,
}

impl RedirectLoopDiagnosis<'_> {
    pub const fn cause(&self) -> Cause {
        match self {
            RedirectLoopDiagnosis::OwnName(..) => Cause::OwnName,
            RedirectLoopDiagnosis::HandOver(..) => Cause::HandOver,
            RedirectLoopDiagnosis::MutualReplicas(..) => Cause::MutualReplicas,
            RedirectLoopDiagnosis::Repeated(..) => Cause::RepeatedRedirect,
            RedirectLoopDiagnosis::RoleChanges(..) => Cause::RoleChanges,
            RedirectLoopDiagnosis::ReplicaChain => Cause::ReplicaChain,
            RedirectLoopDiagnosis::SlotMigration(..) => Cause::SlotMigration,
            RedirectLoopDiagnosis::OwnersDisagree(..) => Cause::OwnersDisagree,
            RedirectLoopDiagnosis::SetSlot(..) => Cause::SetSlot,
            RedirectLoopDiagnosis::SlotMoved(_, owner) if owner.by_set_slot => Cause::SetSlot,
            RedirectLoopDiagnosis::LateNews(..) => Cause::LateNews,
            RedirectLoopDiagnosis::SlotMoved(..) => Cause::SlotMoved,
            RedirectLoopDiagnosis::DeadTarget(..) => Cause::DeadTarget,
            RedirectLoopDiagnosis::Unknown => Cause::UnknownRedirects,
        }
    }
}

/// The part of one replica in a period without a primary.
pub enum Candidacy {
    Down,
    RestartedAsPrimary(Time),
    OptedOut,
    Barred(CannotFailOver),
    NotMarkedFailed,
    NotStarted,
    Scheduled(Time),
    /// Its first elections, and the number of later ones.
    Stood(Vec<ElectionResult>, usize),
}

/// The outcome of one request for votes.
#[derive(Default)]
pub struct ElectionResult {
    pub epoch: u64,
    pub is_won: bool,
    pub votes: usize,
    pub refusals: Vec<(NodeId, VoteRefusal)>,
}
