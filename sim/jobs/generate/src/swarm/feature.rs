//! The kinds of fault and operator command that the fault search injects.

use rebound_sim::scenario::Plan;
use strum::{EnumIter, IntoEnumIterator, IntoStaticStr};

use crate::actions::modelled_faults;

/// A kind of fault or operator action. Swarm testing calls it a feature, which a test may include
/// or omit.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, EnumIter, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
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
    #[strum(serialize = "replicaof")]
    ReplicaOf,
    /// A manual switch-over: `REPLICAOF` promotes a replica and points the other nodes at it.
    SwitchOver,
    /// `CLUSTER FAILOVER TAKEOVER`, in one shard or in all.
    Takeover,
    /// Slots move to another shard.
    Resharding,
    /// `CLUSTER FORGET`, `MEET` or `REPLICATE`, and on real servers `BUMPEPOCH`.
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
    /// A real server is killed just before or after it writes a file, and restarts.
    KillAtWrite,
    /// The wall clock of a real server jumps.
    ClockJump,
    /// The cluster bus between two real servers is held or cut, often in one direction only.
    BusFault,
    /// A real cluster node is killed, and restarts at another address.
    NewAddress,
    /// The operator sends a real server `SET` and `WAIT`, also in transactions and scripts.
    OperatorWrite,
    /// The disk of a real node is full.
    FullDisk,
    /// The disk of a real server is slow, and often loses power meanwhile.
    SlowDisk,
}

impl Feature {
    pub(super) fn all() -> impl Iterator<Item = Feature> {
        modelled_faults()
            .map(|kind| Feature::Fault(kind.name()))
            .chain(Feature::iter())
    }

    /// Returns the name that reports and files use.
    pub fn name(self) -> &'static str {
        if let Feature::Fault(kind) = self {
            return kind;
        }
        self.into()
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

    /// Returns whether only a search on real servers has the feature.
    pub(super) const fn needs_real_servers(self) -> bool {
        matches!(
            self,
            Feature::KillAtWrite
                | Feature::ClockJump
                | Feature::FullDisk
                | Feature::SlowDisk
                | Feature::BusFault
                | Feature::NewAddress
                | Feature::OperatorWrite
        )
    }

    /// Returns the deadline for starting, in nanoseconds: the healing phase for faults, and the end
    /// of the load for the rest. On real servers, commands end with the faults, because the checks
    /// of the final state need a quiet period.
    pub(super) fn end(self, plan: &Plan, real_servers: bool) -> u64 {
        let ends_with_faults = if real_servers {
            self != Feature::Newcomers
        } else {
            matches!(
                self,
                Feature::Fault(_) | Feature::Partition | Feature::SentinelFault
            )
        };
        if ends_with_faults {
            plan.limits.heal_at.nanos()
        } else {
            plan.limits.load_until.nanos()
        }
    }

    /// Returns whether the feature applies to `plan`.
    pub(super) fn applies_to(self, plan: &Plan, real_servers: bool) -> bool {
        let has_several_nodes = plan.nodes.len() > 1;
        let in_cluster = plan.cluster.is_some();
        let fits = match self {
            Feature::Fault(_)
            | Feature::ClientPause
            | Feature::ClientKill
            | Feature::ConfigSet
            | Feature::KillAtWrite
            | Feature::ClockJump
            | Feature::FullDisk
            | Feature::SlowDisk
            | Feature::OperatorWrite
            | Feature::Shutdown => true,
            Feature::Newcomers => !plan.groups.is_empty(),
            Feature::Partition | Feature::Failover | Feature::Force => has_several_nodes,
            Feature::Abort | Feature::ReplicaOf | Feature::SwitchOver => {
                has_several_nodes && !in_cluster
            }
            Feature::Takeover
            | Feature::Resharding
            | Feature::Membership
            | Feature::BusFault
            | Feature::NewAddress => has_several_nodes && in_cluster,
            Feature::SentinelFault | Feature::SentinelFailover | Feature::SentinelReset => {
                plan.sentinel.is_some()
            }
        };

        let is_supported = real_servers || !self.needs_real_servers();
        // `end` is the deadline for starting, so zero leaves no time for an injection.
        fits && is_supported && self.end(plan, real_servers) > 0
    }
}
