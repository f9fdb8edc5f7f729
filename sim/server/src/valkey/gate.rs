//! The gates of `processCommand`, and their orders.

use rebound_engine::hashed;
use strum::{EnumCount, IntoStaticStr, VariantArray};

/// A check of `processCommand` that can stop a command. Checks that the model cannot meet
/// (ACL, memory, disk errors, busy scripts) are left out.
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
    /// A RESP2 subscriber may only say a few things.
    PubSubContext,
    /// The link to the primary is down and `replica-serve-stale-data` is `no`.
    StaleData,
    /// A snapshot is being loaded.
    Loading,
    /// `CLIENT PAUSE`, or the pause of a failover (8.0.1, server.c:4134).
    ClientPause,
    /// Cluster mode: another node serves the command's keys, or nobody does
    /// (`getNodeByQuery`, 8.0.1, cluster.c:978). Standalone servers have no such gate.
    ClusterRedirect,
    /// `requirepass` is set and the connection has not said `AUTH` (8.0.1, `authRequired`). 9.0
    /// asks before it checks whether the command exists (PR 1475).
    Authentication,
    /// The server has no such command (`lookupCommand`, 6.2.14, server.c:4027). Of those that the model
    /// has, only 6.2 lacks some; real clients can say anything.
    UnknownCommand,
}

hashed!(list Gate);

impl Gate {
    /// Every gate.
    pub const ALL: [Gate; Gate::COUNT] = *Gate::VARIANTS.first_chunk().unwrap();

    /// The name by which traces and reports call it.
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// The order of 6.2: that of 7.2, but some commands are unknown, and none is banned from MULTI.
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

/// The order of 8.0: the redirect stands before everything that looks at the node's state, the
/// pause last.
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
