//! What can be added to a scenario, by kind.

use rebound_sim::scenario::Plan;

use crate::actions::FAULTS;

/// A kind of fault, or of what operators do: a feature, as swarm testing calls what a test may have
/// or not.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Feature {
    /// A fault, as scenarios name it.
    Fault(&'static str),
    /// A node is cut off from the other servers, but not from its clients.
    Partition,
    /// More clients of the scenario's own kinds connect.
    Newcomers,
    /// `FAILOVER` or `CLUSTER FAILOVER`.
    Failover,
    /// The same with `FORCE`.
    Force,
    /// `FAILOVER ABORT`.
    Abort,
    /// One `REPLICAOF`.
    ReplicaOf,
    /// A replica is made the primary by `REPLICAOF`, and the others its replicas.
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
    /// `CONFIG SET`, at one node or at all.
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
    /// Every feature.
    pub(super) fn all() -> impl Iterator<Item = Feature> {
        FAULTS.into_iter().map(Feature::Fault).chain([
            Feature::Partition,
            Feature::Newcomers,
            Feature::Failover,
            Feature::Force,
            Feature::Abort,
            Feature::ReplicaOf,
            Feature::SwitchOver,
            Feature::Takeover,
            Feature::Resharding,
            Feature::Membership,
            Feature::ClientPause,
            Feature::ClientKill,
            Feature::ConfigSet,
            Feature::Shutdown,
            Feature::SentinelFault,
            Feature::SentinelFailover,
            Feature::SentinelReset,
        ])
    }

    /// What reports and files call it.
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

    /// Whether it is meant to give a primary's role to a replica.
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

    /// Before when it must begin, in nanoseconds: faults before everything heals, all else while
    /// there is load.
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

    /// Whether a scenario can have it.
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
