//! The checks (gates) by which `processCommand` can stop a command, and each version's order.

use rebound_engine::hashed;
use strum::{EnumCount, IntoStaticStr, VariantArray};

/// A check in `processCommand` that can stop a command. Checks that cannot fail in the model (ACL,
/// memory, disk errors, busy scripts) are omitted.
#[derive(
    Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, EnumCount, VariantArray, IntoStaticStr,
)]
#[repr(u8)]
pub enum Gate {
    /// A command that may not be queued was sent inside MULTI.
    NoMulti,
    /// A replica sends a client that declared the capability to its primary
    /// (8.0.0-rc1, server.c:3905; 8.0.1, server.c:3942).
    StandaloneRedirect,
    /// `min-replicas-to-write` is not met (8.0.1, `checkGoodReplicasStatus`).
    MinReplicas,
    /// A write on a read-only replica.
    ReadOnlyReplica,
    /// A RESP2 subscriber may send only a few commands.
    PubSubContext,
    /// The link to the primary is down and `replica-serve-stale-data` is `no`.
    StaleData,
    /// A snapshot is being loaded.
    Loading,
    /// `CLIENT PAUSE`, or the pause of a failover (8.0.1, server.c:4134).
    ClientPause,
    /// Cluster mode only: another node serves the command's keys, or no node does
    /// (`getNodeByQuery`, 8.0.1, cluster.c:978).
    ClusterRedirect,
    /// `requirepass` is set and the client has not sent `AUTH` (8.0.1, `authRequired`). 9.0 checks
    /// this before it looks up the command (PR 1475).
    Authentication,
    /// The server has no such command (`lookupCommand`, 6.2.14, server.c:4027). Only 6.2 lacks some
    /// of the modelled commands, but real clients can send anything.
    UnknownCommand,
    /// The rule that the scenario states. It precedes the gates of every version.
    StatedRule,
}

hashed!(list Gate);

impl Gate {
    /// Every gate.
    pub const ALL: [Gate; Gate::COUNT] = *Gate::VARIANTS.first_chunk().unwrap();

    /// Returns the name used in traces and reports.
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// The order of 6.2: as in 7.2, but some commands are unknown, and MULTI allows all commands.
pub(super) const ORDER_6_2: &[Gate] = &[
    Gate::UnknownCommand,
    Gate::Authentication,
    Gate::ClusterRedirect,
    Gate::MinReplicas,
    Gate::ReadOnlyReplica,
    Gate::PubSubContext,
    Gate::StaleData,
    Gate::Loading,
    Gate::ClientPause,
];

/// The order of 6.2 with the pause first.
pub(super) const ORDER_6_2_PAUSE_FIRST: &[Gate] = &[
    Gate::UnknownCommand,
    Gate::Authentication,
    Gate::ClusterRedirect,
    Gate::ClientPause,
    Gate::MinReplicas,
    Gate::ReadOnlyReplica,
    Gate::PubSubContext,
    Gate::StaleData,
    Gate::Loading,
];

/// The order of 7.2: no redirect.
pub(super) const ORDER_7_2: &[Gate] = &[
    Gate::Authentication,
    Gate::NoMulti,
    Gate::ClusterRedirect,
    Gate::MinReplicas,
    Gate::ReadOnlyReplica,
    Gate::PubSubContext,
    Gate::StaleData,
    Gate::Loading,
    Gate::ClientPause,
];

/// The order of 7.2 with the pause first.
pub(super) const ORDER_7_2_PAUSE_FIRST: &[Gate] = &[
    Gate::Authentication,
    Gate::NoMulti,
    Gate::ClusterRedirect,
    Gate::ClientPause,
    Gate::MinReplicas,
    Gate::ReadOnlyReplica,
    Gate::PubSubContext,
    Gate::StaleData,
    Gate::Loading,
];

/// The order of 8.0: the redirect precedes every check of the node's state, and the pause is last.
pub(super) const ORDER_8_0: &[Gate] = &[
    Gate::Authentication,
    Gate::NoMulti,
    Gate::ClusterRedirect,
    Gate::StandaloneRedirect,
    Gate::MinReplicas,
    Gate::ReadOnlyReplica,
    Gate::PubSubContext,
    Gate::StaleData,
    Gate::Loading,
    Gate::ClientPause,
];

/// The order of 8.0 with the pause before the redirect.
pub(super) const ORDER_8_0_PAUSE_FIRST: &[Gate] = &[
    Gate::Authentication,
    Gate::NoMulti,
    Gate::ClusterRedirect,
    Gate::ClientPause,
    Gate::StandaloneRedirect,
    Gate::MinReplicas,
    Gate::ReadOnlyReplica,
    Gate::PubSubContext,
    Gate::StaleData,
    Gate::Loading,
];
