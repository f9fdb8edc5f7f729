//! The settings of the checks.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::check_id::CheckId;
use super::plan::{ClientGroup, Plan};
use rebound_engine::Duration;

/// An outage is long beyond this. A planned failover takes less, even with lost packets, and an
/// automatic one that takes more is worth tuning.
pub(crate) const LONG_OUTAGE: Duration = Duration::secs(5);

/// Generates [`ChecksConfig`] from each check's `CheckId` variant, field and type. A check without a
/// row fails to compile.
macro_rules! checks_config {
    ($($Check:ident: $field:ident, $Config:ident;)*) => {
        /// The settings of each check. `"enabled"` turns a check on or off.
        #[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
        #[serde(deny_unknown_fields, default, rename_all = "kebab-case")]
        #[serde(expecting = "an object")]
        pub struct ChecksConfig {
            $(
                /// The settings of the check with this name.
                pub $field: $Config,
            )*
        }

        impl ChecksConfig {
            /// Returns `true` if `check` is on.
            pub fn is_enabled(&self, check: CheckId) -> bool {
                let stated: Option<bool> = match check {
                    $(CheckId::$Check => self.$field.enabled.into(),)*
                };
                stated.unwrap_or(true)
            }
        }
    };
}

checks_config! {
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
    LongOutage: long_outage, CheckToggle;
}

impl ChecksConfig {
    /// Returns the checks that are on by default and off here.
    pub fn turned_off(&self) -> Vec<CheckId> {
        let default = ChecksConfig::default();
        let is_turned_off =
            |check: &CheckId| default.is_enabled(*check) && !self.is_enabled(*check);
        CheckId::ALL.into_iter().filter(is_turned_off).collect()
    }
}

impl Plan {
    /// Returns whether `check` is on. The values of real clients seldom identify their writes, so
    /// `stale-read` judges a scenario with such clients only if it says so.
    pub fn has_check(&self, check: CheckId) -> bool {
        if check == CheckId::StaleRead && self.has_external_clients() {
            return self.checks.stale_read.enabled == Some(true);
        }
        self.checks.is_enabled(check)
    }

    /// Returns whether `group` has chosen to read from replicas, so that its stale reads are no
    /// fault.
    pub fn accepts_stale_reads(&self, group: &ClientGroup) -> bool {
        let stated = &self.checks.stale_read;
        if stated.readonly_clients {
            return false;
        }

        // Outside a cluster, a client needs no `READONLY` to stay at the replicas that it was given.
        // A scenario that turns the check on has asked about such a client, too.
        let finds_primary =
            self.cluster.is_some() || group.policy.sentinel.is_some() || group.policy.capa;
        let starts_at_replicas = group.start.iter().all(|address| {
            let node = self.addresses.node(*address);
            node.is_some_and(|node| self.root_of(node) != node)
        });
        let stays_at_replicas = starts_at_replicas && !finds_primary;
        group.policy.readonly || (stays_at_replicas && stated.enabled != Some(true))
    }
}

/// The settings of a check without parameters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct CheckToggle {
    /// Turns the check on or off.
    pub enabled: bool,
}

/// The settings of `bounce`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
#[serde(expecting = "an object")]
pub struct BounceCheckConfig {
    /// Turns the check on or off.
    pub enabled: bool,
    /// The maximum number of consecutive redirects of one command.
    pub max_hops: u32,
}

/// The settings of `two-primaries`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
#[serde(expecting = "an object")]
pub struct TwoPrimariesCheckConfig {
    /// Turns the check on or off.
    pub enabled: bool,
    /// The longest allowed time with two primaries.
    pub allowed_for: Duration,
}

/// The settings of `no-primary`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
#[serde(expecting = "an object")]
pub struct NoPrimaryCheckConfig {
    /// Turns the check on or off.
    pub enabled: bool,
    /// The longest allowed time without a primary.
    pub allowed_for: Duration,
}

/// The settings of `orphaned-replica`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
#[serde(expecting = "an object")]
pub struct OrphanedReplicaCheckConfig {
    /// Turns the check on or off.
    pub enabled: bool,
    /// The longest time that a replica may have gone without replicating when the run ends. A
    /// replica whose primary is running also gets the time of one full resync.
    pub allowed_for: Duration,
}

/// The settings of `inconsistent-slots`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
#[serde(expecting = "an object")]
pub struct SlotConsistencyCheckConfig {
    /// Turns the check on or off.
    pub enabled: bool,
    /// The time that nodes get to agree after the last fault or change, in addition to
    /// `cluster-node-timeout`.
    pub allowed_for: Duration,
}

/// The settings of `stuck-client`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
#[serde(expecting = "an object")]
pub struct StuckClientCheckConfig {
    /// Turns the check on or off.
    pub enabled: bool,
    /// The time within which a command must complete, counted from the healing of the last fault or
    /// from its issue, whichever is later.
    pub within: Duration,
}

/// The settings of `lost-message`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
#[serde(expecting = "an object")]
pub struct LostMessageCheckConfig {
    /// Turns the check on or off.
    pub enabled: bool,
    /// The longest allowed delivery time. Messages published within this time before the end of a
    /// subscription or of the run are ignored.
    pub within: Duration,
}

/// The settings of `error-surfaced`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
#[serde(expecting = "an object")]
pub struct ErrorSurfacedCheckConfig {
    /// Turns the check on or off.
    pub enabled: bool,
    /// The error codes to ignore: `READONLY`, `UNBLOCKED`, `REDIRECT`, `TIMEOUT`, …
    pub ignore: Vec<String>,
}

/// The settings of `connection-storm`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
#[serde(expecting = "an object")]
pub struct ConnectionStormCheckConfig {
    /// Turns the check on or off.
    pub enabled: bool,
    /// The maximum number of connections that one client or node opens in one window.
    pub max_opened: u32,
    /// The length of the sliding window.
    pub within: Duration,
}

/// The settings of `stale-redirect`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
#[serde(expecting = "an object")]
pub struct StaleRedirectCheckConfig {
    /// Turns the check on or off. Default off: late clients get such a redirect in every version,
    /// so the check serves to compare remedies.
    pub enabled: bool,
    /// The maximum number of stale redirects in a run.
    pub most: u64,
}

/// The settings of `thundering-herd`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
#[serde(expecting = "an object")]
pub struct ThunderingHerdCheckConfig {
    /// Turns the check on or off. Default off, because the limit depends on the scenario's load.
    pub enabled: bool,
    /// The maximum number of requests that reach one node in one window.
    pub max_requests: u32,
    /// The length of the sliding window.
    pub within: Duration,
}

/// The settings of `early-unblock`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
#[serde(expecting = "an object")]
pub struct EarlyUnblockCheckConfig {
    /// Turns the check on or off. Default off, because every version that it could flag unblocks
    /// its clients when it is demoted.
    pub enabled: bool,
}

/// The settings of `stale-read`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
#[serde(expecting = "an object")]
pub struct StaleReadCheckConfig {
    /// Turns the check on or off. By default it is on, except for real clients and for clients that
    /// stay at the replicas where they start.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "bool")]
    pub enabled: Option<bool>,
    /// Also checks clients that have sent `READONLY`, although they accept stale reads.
    pub readonly_clients: bool,
}

/// The settings of `linearizability`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
#[serde(expecting = "an object")]
pub struct LinearizabilityCheckConfig {
    /// Turns the check on or off. Default off, because it stores the history of a run.
    pub enabled: bool,
    /// Also checks the reads of clients that have sent `READONLY`, although they accept stale
    /// reads.
    pub readonly_clients: bool,
}

/// The settings of `still-blocked`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
#[serde(expecting = "an object")]
pub struct StillBlockedCheckConfig {
    /// Turns the check on or off.
    pub enabled: bool,
    /// The time that a node has to release a client once it no longer serves the client's key.
    pub within: Duration,
}

/// The settings of `broken-durability`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
#[serde(expecting = "an object")]
pub struct DurabilityCheckConfig {
    /// Turns the check on or off.
    pub enabled: bool,
    /// The time that a server on a healthy disk has to sync a rename, or an append under
    /// `appendfsync everysec`.
    pub within: Duration,
}

/// Implements `Default` for each struct, with the given value.
macro_rules! defaults {
    ($($config:ident $fields:tt,)*) => {
        $(impl Default for $config {
            fn default() -> Self {
                $config $fields
            }
        })*
    };
}

// The checks that are not listed here are off by default.
defaults! {
    CheckToggle { enabled: true },
    BounceCheckConfig { enabled: true, max_hops: 1 },
    TwoPrimariesCheckConfig { enabled: true, allowed_for: Duration::ZERO },
    NoPrimaryCheckConfig { enabled: true, allowed_for: Duration::secs(5) },
    OrphanedReplicaCheckConfig { enabled: true, allowed_for: Duration::secs(10) },
    SlotConsistencyCheckConfig { enabled: true, allowed_for: Duration::secs(2) },
    StuckClientCheckConfig { enabled: true, within: Duration::secs(10) },
    LostMessageCheckConfig { enabled: true, within: Duration::secs(1) },
    ErrorSurfacedCheckConfig { enabled: true, ignore: Vec::new() },
    ConnectionStormCheckConfig { enabled: true, max_opened: 50, within: Duration::secs(1) },
    // A cluster node releases clients in `clientsCron`, which visits each about once a second
    // (`clientsCronHandleTimeout`, 9.1.2, timeout.c:70).
    StillBlockedCheckConfig { enabled: true, within: Duration::secs(2) },
    // `flushAppendOnlyFile` (9.1.2, aof.c:1385) begins an `fsync` every second under `everysec`.
    DurabilityCheckConfig { enabled: true, within: Duration::secs(2) },
    ThunderingHerdCheckConfig { enabled: false, max_requests: 1000, within: Duration::millis(10) },
}
