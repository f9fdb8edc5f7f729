//! The identifiers of the checks.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::{EnumCount, IntoStaticStr, VariantArray};

/// The identifier of a check in findings and documents. Reports list findings in this order, the
/// most important first.
#[derive(
    Copy,
    Clone,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    JsonSchema,
    EnumCount,
    VariantArray,
    IntoStaticStr,
)]
#[serde(rename_all = "kebab-case")]
#[repr(u8)]
#[strum(serialize_all = "kebab-case")]
pub enum CheckId {
    /// A command was redirected more often than `max_hops`.
    Bounce,
    /// A write was acknowledged and is gone.
    LostWrite,
    /// A write was executed twice on the same dataset.
    DuplicateWrite,
    /// Two nodes accept writes at one instant.
    TwoPrimaries,
    /// No node accepts writes for longer than a bound.
    NoPrimary,
    /// A command is unfinished long after the last fault healed.
    StuckClient,
    /// A subscriber missed a message that was published while it considered itself subscribed.
    LostMessage,
    /// A completed slot migration was reverted.
    UndoneMigration,
    /// Two nodes of a cluster have the same config epoch.
    TwoInOneEpoch,
    /// A node won an election without the votes of a majority.
    UnvotedElection,
    /// An error caused by the failover reached an application.
    ErrorSurfaced,
    /// A client or a node opens connections too fast.
    ConnectionStorm,
    /// A client followed a redirect to a node that was not a primary.
    StaleRedirect,
    /// Too many requests reached a node at once.
    ThunderingHerd,
    /// A blocked command was unblocked with an error before there was a new primary.
    EarlyUnblock,
    /// A read returned a value that had been overwritten before it was issued.
    StaleRead,
    /// The operations on a key are not linearizable.
    Linearizability,
    /// A budget stopped the run, which is therefore inconclusive.
    BudgetExceeded,
    // New checks go last, which keeps the discriminants of the released ones.
    /// A replica does not replicate at the end of the run, although its shard has a primary.
    OrphanedReplica,
    /// A real server crashed or failed an assertion.
    ServerCrash,
    /// A Sentinel replaced a running primary that no quorum considered down at one time.
    FalseQuorum,
    /// A replica at its primary's replication offset has different data.
    DivergedReplica,
    /// `WAIT` counted more replicas than had the write.
    OverstatedWait,
    /// The nodes of a cluster at rest disagree on the owner of a slot, or do not report it.
    InconsistentSlots,
    /// A replica in a cluster refused a command with `READONLY` instead of redirecting it.
    MissingRedirect,
    /// A real node or Sentinel broke a safety rule of elections and failovers.
    UnsafeElection,
    /// A real server logged that it was given corrupt data or a command that failed.
    BrokenInvariant,
    /// A client stayed blocked on a key at a real server that no longer serves the key.
    StillBlocked,
    /// A real server did not sync what its configuration promises.
    BrokenDurability,
}

impl CheckId {
    /// Every check.
    pub const ALL: [CheckId; CheckId::COUNT] = *CheckId::VARIANTS.first_chunk().unwrap();

    /// Returns the check with this name.
    pub fn named(name: &str) -> Option<CheckId> {
        CheckId::ALL.into_iter().find(|check| check.name() == name)
    }

    /// Returns the name in scenarios and reports.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Returns `true` if the check has no settings and cannot be turned off.
    pub const fn is_always_on(self) -> bool {
        matches!(
            self,
            CheckId::BudgetExceeded
                | CheckId::ServerCrash
                | CheckId::UnsafeElection
                | CheckId::BrokenInvariant
                | CheckId::StillBlocked
                | CheckId::BrokenDurability
        )
    }

    /// Returns `true` if the check can have findings only on real servers.
    pub const fn needs_real_servers(self) -> bool {
        matches!(
            self,
            CheckId::ServerCrash
                | CheckId::UnsafeElection
                | CheckId::BrokenInvariant
                | CheckId::StillBlocked
                | CheckId::BrokenDurability
        )
    }

    /// Returns `true` if a finding of this check usually causes the run's other findings, so that
    /// reports show it first.
    pub const fn is_root_cause(self) -> bool {
        matches!(
            self,
            CheckId::ServerCrash
                | CheckId::FalseQuorum
                | CheckId::UnsafeElection
                | CheckId::BrokenInvariant
                | CheckId::BrokenDurability
        )
    }
}
