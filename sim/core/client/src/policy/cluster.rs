//! Cluster policy: slot map refreshes and the handling of cluster errors.
//!
//! `MOVED` and `ASK` are followed according to the same `Policy` fields as `REDIRECT`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ErrorAction, make_fields_optional};
use rebound_engine::Duration;

/// A library's behaviour in a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(transform = make_fields_optional)]
pub struct ClusterClientPolicy {
    /// The node that a command is sent to first.
    #[serde(default)]
    pub send_to: InitialTargetNode,
    /// If true, `MOVED` updates its slot in the client's slot map without a refresh.
    pub moved_corrects: bool,
    /// If true, a `MOVED` to a replica of the slot's owner updates all slots of that shard.
    #[serde(default)]
    pub moved_promotes: bool,
    /// The refresh (`CLUSTER SLOTS`) that `MOVED` causes.
    pub on_moved: RefreshPolicy,
    /// The refresh that `ASK` causes.
    pub on_ask: RefreshPolicy,
    /// The refresh that an event listed in `trouble` causes.
    pub on_trouble: RefreshPolicy,
    /// The events that trigger `on_trouble`.
    #[serde(default = "default_triggers")]
    pub trouble: Vec<RefreshTrigger>,
    /// The interval of periodic refreshes; `null` for none.
    pub every: Option<Duration>,
    /// The node that a refresh queries.
    pub ask: SlotMapRefreshTarget,
    /// The timeout of `CLUSTER SLOTS`; `null` for the same as other commands.
    #[serde(default)]
    pub ask_timeout: Option<Duration>,
    /// The response to a `MOVED` that points to the node that sent it.
    pub own_address: SelfRedirectAction,
    /// The node that reads are sent to. A replica serves them only if the library sets `readonly`.
    pub read_from: ReadFrom,
    /// The response to `-TRYAGAIN`: surface or retry.
    pub on_tryagain: ErrorAction,
    /// The response to `-CLUSTERDOWN`: surface or retry.
    pub on_clusterdown: ErrorAction,
    /// The node at which a command is retried after a connection failure or an error reply.
    #[serde(default)]
    pub retry_at: RetryTarget,
    /// The number of other known nodes that each refresh queries at the same time. Their replies
    /// are not used.
    #[serde(default)]
    pub ask_others: u32,
    /// The number of other nodes that are queried once, when the first slot map has arrived. Such a
    /// start does not count as a refresh for `at-most-every`.
    #[serde(default)]
    pub ask_at_start: u32,
    /// The time that the library takes to process a slot map. It delays the commands that wait for
    /// the refresh.
    #[serde(default)]
    pub refresh_cost: Duration,
    /// The handling of `SUBSCRIBE` and `SSUBSCRIBE`.
    #[serde(default)]
    pub subscriptions: SubscribeReplyPolicy,
}

/// A cluster client's handling of subscriptions.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SubscribeReplyPolicy {
    /// Handles the reply like that of any command, and notices when a node ends a subscription.
    #[default]
    Checked,
    /// Subscribes at the owner according to its slot map, and ignores a redirect, an error and the
    /// end of the subscription. Only a lost connection makes it subscribe again.
    Unchecked,
    /// Like `unchecked`, but a subscription to a shard channel is renewed at a random known node.
    UncheckedAnyNode,
}

/// The node at which a cluster client retries a command.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RetryTarget {
    /// The owner of its slot, according to the client's slot map.
    #[default]
    Owner,
    /// The owner of its slot, after the command has waited for a refresh of the slot map.
    /// `-TRYAGAIN` causes no refresh.
    RefreshedOwner,
    /// A random primary, which answers `MOVED` if it does not own the command's slot.
    AnyPrimary,
    /// Like `any-primary`, but a random known node other than the one that failed.
    OtherNode,
    /// Like `any-primary`, after the command has waited for a refresh as in `refreshed-owner`.
    RefreshedAnyPrimary,
    /// The node that failed, whatever the slot map says, until the cluster has forgotten it.
    /// Subscriptions go to the owner.
    SameNode,
}

/// An event that suggests the cluster's topology has changed.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RefreshTrigger {
    /// A connection is lost.
    LostConnection,
    /// A connection attempt fails.
    Unreachable,
    /// A reply times out.
    Timeout,
    /// `-CLUSTERDOWN`.
    Clusterdown,
    /// `-READONLY`.
    Readonly,
    /// `-TRYAGAIN`.
    Tryagain,
    /// `-LOADING`.
    Loading,
}

/// Returns the default refresh triggers.
pub(crate) fn default_triggers() -> Vec<RefreshTrigger> {
    vec![
        RefreshTrigger::LostConnection,
        RefreshTrigger::Unreachable,
        RefreshTrigger::Timeout,
        RefreshTrigger::Clusterdown,
    ]
}

/// The node that a command is sent to first.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum InitialTargetNode {
    /// The owner of its slot, according to the client's slot map.
    #[default]
    Owner,
    /// The client's current node, which `MOVED` changes. The client keeps no slot map.
    PresentNode,
}

/// The rule by which an event refreshes the slot map.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum RefreshPolicy {
    /// Never refreshes.
    Never,
    /// Refreshes on every event.
    AtOnce,
    /// Refreshes unless the previous refresh began less than this long ago.
    AtMostEvery(Duration),
    /// Refreshes on every nth event.
    EveryNth(u32),
    /// Refreshes after this delay, unless a new slot map has arrived by then.
    After(Duration),
    /// Like `after`, with a uniformly random delay up to this long. Further events do not shorten
    /// the delay.
    Within(Duration),
}

/// The node that is queried for the slot map.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SlotMapRefreshTarget {
    /// A random known node, then the others in turn until one answers.
    Any,
    /// The node that sent the redirect, if any; otherwise like `any`.
    Redirector,
    /// The known node that comes first in the scenario, then the others in turn.
    First,
    /// The node that the client started at, then the others in turn.
    Seed,
    /// The node that sent the redirect, over the connection for commands; otherwise like `seed`.
    RedirectorOrSeed,
}

/// The response to a `MOVED` that points to the node that sent it.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SelfRedirectAction {
    /// Resends the command to that node.
    Resend,
    /// Resends the command to that node on a new connection.
    Reconnect,
}

/// The node that reads are sent to.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ReadFrom {
    /// The slot's primary.
    Primary,
    /// The slot's replicas in turn, or its primary if there are none.
    Replicas,
}
