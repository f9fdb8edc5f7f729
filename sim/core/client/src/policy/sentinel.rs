//! Sentinel policy: discovery of the primary and the response to `+switch-master`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use rebound_engine::Duration;

/// A library's way of finding the primary through Sentinel. It queries one Sentinel at a time.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(transform = super::make_fields_optional)]
pub struct SentinelClientPolicy {
    /// The query that it sends.
    pub ask: PrimaryAddressQuery,
    /// The order in which it queries Sentinels.
    #[serde(default)]
    pub order: SentinelQueryOrder,
    /// If true, it queries before every reconnect. Otherwise it queries only at the start and when
    /// a new primary is announced.
    pub each_connection: bool,
    /// If true, it confirms the Sentinel's answer by sending `ROLE` to the node.
    pub check_role: bool,
    /// If true, it closes its connections to a node that turns out to be a replica.
    #[serde(default)]
    pub close_replica: bool,
    /// If true, it also reconnects to the same node while an interrupted command waits for the
    /// Sentinel's answer.
    #[serde(default)]
    pub redial: bool,
    /// The delay from `+switch-master` until it queries for the new primary and abandons the old
    /// one; `null` for a library that does not subscribe to events.
    pub on_switch: Option<Duration>,
    /// If true, commands that wait for the old primary fail when it is abandoned. Otherwise the
    /// unsent ones go to the new primary.
    #[serde(default)]
    pub fails_waiting: bool,
    /// If true, each answer is followed by a short connection to every node. The client leaves the
    /// old primary only when that attempt has ended, unless a Sentinel has reported the node down.
    #[serde(default)]
    pub checks_nodes: bool,
    /// If true, its timeouts do not apply to Sentinels, so it waits for a silent one.
    #[serde(default)]
    pub waits_forever: bool,
}

/// The query for the primary's address.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum PrimaryAddressQuery {
    /// `SENTINEL GET-MASTER-ADDR-BY-NAME`
    Address,
    /// `SENTINEL MASTERS`. The address is rejected if the Sentinel considers the node down.
    Masters,
    /// Like `masters`, but the address is also rejected while the Sentinel leads a failover.
    Settled,
}

/// The Sentinels that one attempt queries. A Sentinel that does not answer is always skipped.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SentinelQueryOrder {
    /// The one that answered last, then the others until one gives an acceptable address.
    #[default]
    UntilNamed,
    /// Like `until-named`, but continues until the named node confirms that it is a primary.
    UntilConfirmed,
    /// Only the one that answered last.
    Same,
    /// Like `until-named`, but each attempt begins with the next Sentinel.
    InTurn,
}
