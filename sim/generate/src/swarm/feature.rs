//! The kinds of fault and operator command that the fault search injects.

use rebound_sim::scenario::Plan;
use strum::{EnumIter, IntoEnumIterator};

use crate::actions::modelled_faults;

/// A kind of fault or operator action. Swarm testing calls it a feature, which a test may include
/// or omit.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, EnumIter)]
pub enum SwarmFaultKind {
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

impl SwarmFaultKind {
    pub(super) fn all() -> impl Iterator<Item = SwarmFaultKind> {
        modelled_faults()
            .map(|kind| SwarmFaultKind::Fault(kind.name()))
            .chain(SwarmFaultKind::iter())
    }

    /// Returns the name that reports and files use.
    pub const fn name(self) -> &'static str {
        match self {
            SwarmFaultKind::Fault(kind) => kind,
            SwarmFaultKind::Partition => "partition",
            SwarmFaultKind::Newcomers => "newcomers",
            SwarmFaultKind::Failover => "failover",
            SwarmFaultKind::Force => "force",
            SwarmFaultKind::Abort => "abort",
            SwarmFaultKind::ReplicaOf => "replicaof",
            SwarmFaultKind::SwitchOver => "switch-over",
            SwarmFaultKind::Takeover => "takeover",
            SwarmFaultKind::Resharding => "resharding",
            SwarmFaultKind::Membership => "membership",
            SwarmFaultKind::ClientPause => "client-pause",
            SwarmFaultKind::ClientKill => "client-kill",
            SwarmFaultKind::ConfigSet => "config-set",
            SwarmFaultKind::Shutdown => "shutdown",
            SwarmFaultKind::SentinelFault => "sentinel-fault",
            SwarmFaultKind::SentinelFailover => "sentinel-failover",
            SwarmFaultKind::SentinelReset => "sentinel-reset",
            SwarmFaultKind::KillAtWrite => "kill-at-write",
            SwarmFaultKind::ClockJump => "clock-jump",
            SwarmFaultKind::BusFault => "bus-fault",
            SwarmFaultKind::NewAddress => "new-address",
            SwarmFaultKind::OperatorWrite => "operator-write",
            SwarmFaultKind::FullDisk => "full-disk",
            SwarmFaultKind::SlowDisk => "slow-disk",
        }
    }

    /// Returns whether the feature promotes a replica.
    pub(super) const fn is_failover(self) -> bool {
        matches!(
            self,
            SwarmFaultKind::Failover
                | SwarmFaultKind::Force
                | SwarmFaultKind::SwitchOver
                | SwarmFaultKind::Takeover
                | SwarmFaultKind::SentinelFailover
        )
    }

    /// Returns whether only a search on real servers has the feature.
    pub(super) const fn needs_real_servers(self) -> bool {
        matches!(
            self,
            SwarmFaultKind::KillAtWrite
                | SwarmFaultKind::ClockJump
                | SwarmFaultKind::FullDisk
                | SwarmFaultKind::SlowDisk
                | SwarmFaultKind::BusFault
                | SwarmFaultKind::NewAddress
                | SwarmFaultKind::OperatorWrite
        )
    }

    /// Returns the deadline for starting, in nanoseconds: the healing phase for faults, and the end
    /// of the load for the rest. On real servers, commands end with the faults, because the checks
    /// of the final state need a quiet period.
    pub(super) fn end(self, plan: &Plan, real_servers: bool) -> u64 {
        let ends_with_faults = if real_servers {
            self != SwarmFaultKind::Newcomers
        } else {
            matches!(
                self,
                SwarmFaultKind::Fault(_)
                    | SwarmFaultKind::Partition
                    | SwarmFaultKind::SentinelFault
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
            SwarmFaultKind::Fault(_)
            | SwarmFaultKind::ClientPause
            | SwarmFaultKind::ClientKill
            | SwarmFaultKind::ConfigSet
            | SwarmFaultKind::KillAtWrite
            | SwarmFaultKind::ClockJump
            | SwarmFaultKind::FullDisk
            | SwarmFaultKind::SlowDisk
            | SwarmFaultKind::OperatorWrite
            | SwarmFaultKind::Shutdown => true,
            SwarmFaultKind::Newcomers => !plan.groups.is_empty(),
            SwarmFaultKind::Partition | SwarmFaultKind::Failover | SwarmFaultKind::Force => {
                has_several_nodes
            }
            SwarmFaultKind::Abort | SwarmFaultKind::ReplicaOf | SwarmFaultKind::SwitchOver => {
                has_several_nodes && !in_cluster
            }
            SwarmFaultKind::Takeover
            | SwarmFaultKind::Resharding
            | SwarmFaultKind::Membership
            | SwarmFaultKind::BusFault
            | SwarmFaultKind::NewAddress => has_several_nodes && in_cluster,
            SwarmFaultKind::SentinelFault
            | SwarmFaultKind::SentinelFailover
            | SwarmFaultKind::SentinelReset => plan.sentinel.is_some(),
        };

        let is_supported = real_servers || !self.needs_real_servers();
        // `end` is the deadline for starting, so zero leaves no time for an injection.
        fits && is_supported && self.end(plan, real_servers) > 0
    }
}
