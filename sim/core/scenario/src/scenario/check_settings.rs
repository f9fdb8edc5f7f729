//! The table that gives every check its settings, in the scenario file and in the [`Plan`].

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Plan;
use super::check_config::{self, AllChecksConfig};
use super::check_id::CheckId;

/// Generates the settings from each check's `CheckId` variant, field and type. The `released` rows
/// are the fields of [`AllChecksConfig`], which cannot gain any. A check without a row fails to
/// compile.
macro_rules! check_settings {
    (
        released { $($Released:ident: $released:ident, $ReleasedConfig:ident;)* }
        extended { $($Extended:ident: $extended:ident, $ExtendedConfig:ident;)* }
    ) => {
        /// The settings of each check. `"enabled"` turns a check on or off.
        #[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
        #[serde(deny_unknown_fields, default, rename_all = "kebab-case")]
        #[serde(rename = "CheckConfig", expecting = "an object")]
        pub struct ChecksSection {
            $(
                /// The settings of the check with this name.
                pub $released: check_config::$ReleasedConfig,
            )*
            $(
                /// The settings of the check with this name.
                pub $extended: check_config::$ExtendedConfig,
            )*
        }

        /// The settings of the checks that [`AllChecksConfig`] lacks.
        #[derive(Clone, Debug, Default)]
        pub struct ExtendedChecksConfig {
            $(pub $extended: check_config::$ExtendedConfig,)*
        }

        impl ChecksSection {
            pub(super) fn enabled(&self, check: CheckId) -> bool {
                match check {
                    $(CheckId::$Released => self.$released.enabled,)*
                    $(CheckId::$Extended => self.$extended.enabled,)*
                }
            }

            pub(super) fn released(&self) -> AllChecksConfig {
                AllChecksConfig { $($released: self.$released.clone(),)* }
            }

            pub(super) fn extended(&self) -> ExtendedChecksConfig {
                ExtendedChecksConfig { $($extended: self.$extended.clone(),)* }
            }
        }

        impl AllChecksConfig {
            /// Returns `true` if `check` is on, or has no field here.
            pub const fn enabled(&self, check: CheckId) -> bool {
                match check {
                    $(CheckId::$Released => self.$released.enabled,)*
                    $(CheckId::$Extended)|* => true,
                }
            }
        }

        impl CheckId {
            /// Returns `true` if [`AllChecksConfig`] has no field for the check, and so always
            /// reports it as on.
            pub const fn is_always_on(self) -> bool {
                matches!(self, $(CheckId::$Extended)|*)
            }
        }

        impl Plan {
            /// Returns `true` if `check` is on.
            pub fn is_check_enabled(&self, check: CheckId) -> bool {
                match check {
                    $(CheckId::$Released => self.checks.$released.enabled,)*
                    $(CheckId::$Extended => self.extensions().checks.$extended.enabled,)*
                }
            }
        }
    };
}

check_settings! {
    released {
        Bounce: bounce, BounceCheckConfig;
        LostWrite: lost_write, CheckToggle;
        DuplicateWrite: duplicate_write, CheckToggle;
        TwoPrimaries: two_primaries, TwoPrimariesCheckConfig;
        NoPrimary: no_primary, NoPrimaryCheckConfig;
        StuckClient: stuck_client, StuckClientCheckConfig;
        LostMessage: lost_message, LostMessageCheckConfig;
        UndoneMigration: undone_migration, CheckToggle;
        TwoInOneEpoch: two_in_one_epoch, CheckToggle;
        UnvotedElection: unvoted_election, CheckToggle;
        ErrorSurfaced: error_surfaced, ErrorSurfacedCheckConfig;
        ConnectionStorm: connection_storm, ConnectionStormCheckConfig;
        StaleRedirect: stale_redirect, StaleRedirectCheckConfig;
        ThunderingHerd: thundering_herd, ThunderingHerdCheckConfig;
        EarlyUnblock: early_unblock, EarlyUnblockCheckConfig;
        StaleRead: stale_read, StaleReadCheckConfig;
        Linearizability: linearizability, LinearizabilityCheckConfig;
        OrphanedReplica: orphaned_replica, OrphanedReplicaCheckConfig;
        FalseQuorum: false_quorum, CheckToggle;
        DivergedReplica: diverged_replica, CheckToggle;
        OverstatedWait: overstated_wait, CheckToggle;
        InconsistentSlots: inconsistent_slots, SlotConsistencyCheckConfig;
        MissingRedirect: missing_redirect, CheckToggle;
    }
    extended {
        ServerCrash: server_crash, CheckToggle;
        UnsafeElection: unsafe_election, CheckToggle;
        BrokenInvariant: broken_invariant, CheckToggle;
        ProgramFailed: program_failed, CheckToggle;
        NotSimulated: not_simulated, CheckToggle;
        NotJudged: not_judged, CheckToggle;
        BudgetExceeded: budget_exceeded, CheckToggle;
        BrokenDurability: broken_durability, DurabilityCheckConfig;
        StillBlocked: still_blocked, StillBlockedCheckConfig;
        SentinelDisagreement: sentinel_disagreement, CheckToggle;
    }
}

impl Plan {
    /// Returns the checks that are on by default and off in this plan.
    pub fn checks_turned_off(&self) -> Vec<CheckId> {
        let default = ChecksSection::default();
        let is_turned_off =
            |check: &CheckId| default.enabled(*check) && !self.is_check_enabled(*check);
        CheckId::ALL.into_iter().filter(is_turned_off).collect()
    }
}
