//! The kinds of injection.

use rebound_sim::scenario::Plan;
use strum::{EnumIter, IntoEnumIterator};

use crate::actions::FAULTS;

/// A kind of fault or operator action. Swarm testing calls it a feature, which a test may include
/// or omit.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, EnumIter)]
pub enum Feature {
    /// A fault, as scenarios name it.
    #[strum(disabled)]
    Fault(&'static str),
    /// A node is cut off from the other servers, but not from its clients.
    Partition,
    /// More clients of the scenario's own kinds connect.
    Newcomers,
    /// `FAILOVER` or `CLUSTER FAILOVER`.
    Failover,
    /// A failover with `FORCE`.
    Force,
    /// `FAILOVER ABORT`.
    Abort,
    /// One `REPLICAOF`.
    ReplicaOf,
    /// A manual switch-over: `REPLICAOF` promotes a replica and points the other nodes at it.
    SwitchOver,
    /// `CLUSTER FAILOVER TAKEOVER`, in one shard or in all.
    Takeover,
    /// A slot that clients use moves to another shard.
    Resharding,
    /// `CLUSTER FORGET`, `MEET` or `REPLICATE`.
    Membership,
    /// `CLIENT PAUSE`.
    ClientPause,
    /// `CLIENT KILL`.
    ClientKill,
    /// `CONFIG SET`, on one node or on all.
    ConfigSet,
    /// `SHUTDOWN`, and usually a restart.
    Shutdown,
    /// A Sentinel is stopped or killed.
    SentinelFault,
    /// `SENTINEL FAILOVER`.
    SentinelFailover,
    /// `SENTINEL RESET`.
    SentinelReset,
}

impl Feature {
    pub(super) fn all() -> impl Iterator<Item = Feature> {
        FAULTS
            .into_iter()
            .map(Feature::Fault)
            .chain(Feature::iter())
    }

    /// Returns the name that reports and files use.
    pub const fn name(self) -> &'static str {
        match self {
            Feature::Fault(kind) => kind,
            Feature::Partition => "partition",
            Feature::Newcomers => "newcomers",
            Feature::Failover => "failover",
            Feature::Force => "force",
            Feature::Abort => "abort",
            Feature::ReplicaOf => "replicaof",
            Feature::SwitchOver => "switch-over",
            Feature::Takeover => "takeover",
            Feature::Resharding => "resharding",
            Feature::Membership => "membership",
            Feature::ClientPause => "client-pause",
            Feature::ClientKill => "client-kill",
            Feature::ConfigSet => "config-set",
            Feature::Shutdown => "shutdown",
            Feature::SentinelFault => "sentinel-fault",
            Feature::SentinelFailover => "sentinel-failover",
            Feature::SentinelReset => "sentinel-reset",
        }
    }

    /// Returns whether the feature promotes a replica.
    pub(super) const fn is_failover(self) -> bool {
        matches!(
            self,
            Feature::Failover
                | Feature::Force
                | Feature::SwitchOver
                | Feature::Takeover
                | Feature::SentinelFailover
        )
    }

    /// Returns the deadline for starting, in nanoseconds: the healing phase for faults, and the end
    /// of the load for the rest.
    pub(super) fn end(self, plan: &Plan) -> u64 {
        let is_fault = matches!(
            self,
            Feature::Fault(_) | Feature::Partition | Feature::SentinelFault
        );
        if is_fault {
            plan.limits.heal_at.nanos()
        } else {
            plan.limits.load_until.nanos()
        }
    }

    /// Returns whether the feature applies to `plan`.
    pub(super) fn fits(self, plan: &Plan) -> bool {
        let (several, in_cluster) = (plan.nodes.len() > 1, plan.cluster.is_some());
        let fits = match self {
            Feature::Fault(_)
            | Feature::ClientPause
            | Feature::ClientKill
            | Feature::ConfigSet
            | Feature::Shutdown => true,
            Feature::Newcomers => !plan.groups.is_empty(),
            Feature::Partition | Feature::Failover | Feature::Force => several,
            Feature::Abort | Feature::ReplicaOf | Feature::SwitchOver => several && !in_cluster,
            Feature::Takeover | Feature::Resharding | Feature::Membership => several && in_cluster,
            Feature::SentinelFault | Feature::SentinelFailover | Feature::SentinelReset => {
                plan.sentinel.is_some()
            }
        };
        fits && self.end(plan) > 0
    }
}
