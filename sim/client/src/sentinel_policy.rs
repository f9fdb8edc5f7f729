//! What a library does with Sentinels.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use rebound_engine::Duration;

/// How a library finds the primary by Sentinels. It asks one at a time.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(transform = super::policy::only_changes)]
pub struct SentinelPolicy {
    /// What it asks.
    pub ask: SentinelQuestion,
    /// Which Sentinels it asks.
    #[serde(default)]
    pub order: SentinelOrder,
    /// Whether it asks before it connects anew. If not, it asks at the start, and when it hears of a new
    /// primary.
    pub each_connection: bool,
    /// Whether it asks the node for its `ROLE` before it believes the Sentinel.
    pub check_role: bool,
    /// Whether it closes its connections to a node that turns out to be a replica.
    #[serde(default)]
    pub close_replica: bool,
    /// Whether it also connects to the same node again while an interrupted command waits for the
    /// Sentinels' answer.
    #[serde(default)]
    pub redial: bool,
    /// How long after a Sentinel has published `+switch-master` it asks for the new primary and leaves
    /// the old one; `null` for a library that does not listen.
    pub on_switch: Option<Duration>,
}

/// How a Sentinel is asked for the primary.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SentinelQuestion {
    /// `SENTINEL GET-MASTER-ADDR-BY-NAME`
    Address,
    /// `SENTINEL MASTERS`: an address is refused if the Sentinel finds that node down.
    Masters,
    /// The same, but an address is also refused while the Sentinel leads a failover.
    Settled,
}

/// Which Sentinels are asked in one attempt. One that does not answer is always skipped.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SentinelOrder {
    /// The one that answered last, then the others until one gives an address that is not refused.
    #[default]
    UntilNamed,
    /// The same, until the node at that address confirms that it is a primary.
    UntilConfirmed,
    /// Only the one that answered last.
    Same,
    /// As `until-named`, but each attempt begins with the next Sentinel.
    InTurn,
}
