//! What a library does in a cluster: when it asks who serves which slot, and what it does with
//! the errors of a cluster. How redirects are followed is said by the policy's other fields, for
//! `MOVED` and `ASK` as for `REDIRECT`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::policy::{ErrorAction, only_changes};
use rebound_engine::Duration;

/// What a library does in a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(transform = only_changes)]
pub struct ClusterPolicy {
    /// Where a command is sent first.
    #[serde(default)]
    pub send_to: SendTo,
    /// Whether `MOVED` updates its slot in the client's map without a refresh.
    pub moved_corrects: bool,
    /// Whether a `MOVED` to a replica of the slot's owner updates all slots of that shard.
    #[serde(default)]
    pub moved_promotes: bool,
    /// When `MOVED` makes the library ask `CLUSTER SLOTS`.
    pub on_moved: Refresh,
    /// When `ASK` does.
    pub on_ask: Refresh,
    /// When `trouble` does.
    pub on_trouble: Refresh,
    /// What counts as trouble.
    #[serde(default = "usual_trouble")]
    pub trouble: Vec<Trouble>,
    /// How often it refreshes the map without a cause; `null` for never.
    pub every: Option<Duration>,
    /// Which node it asks.
    pub ask: AskWhom,
    /// How long the answer may take; `null` for as long as any reply.
    #[serde(default)]
    pub ask_timeout: Option<Duration>,
    /// What it does with a `MOVED` to the node that gave it.
    pub own_address: OwnAddress,
    /// Which node it sends reads to. A replica serves them only if the policy says `readonly`.
    pub read_from: ReadFrom,
    /// What it does with `-TRYAGAIN`: surface or retry.
    pub on_tryagain: ErrorAction,
    /// What it does with `-CLUSTERDOWN`: surface or retry.
    pub on_clusterdown: ErrorAction,
}

/// A sign that the cluster may have changed.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Trouble {
    /// A connection is lost.
    LostConnection,
    /// No connection to a node can be made.
    Unreachable,
    /// A reply is late.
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

/// What counts as trouble unless a library says otherwise.
pub(super) fn usual_trouble() -> Vec<Trouble> {
    vec![
        Trouble::LostConnection,
        Trouble::Unreachable,
        Trouble::Timeout,
        Trouble::Clusterdown,
    ]
}

/// Where a command is sent first.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SendTo {
    /// To the owner of its slot by the client's map.
    #[default]
    Owner,
    /// To the node at which the client is; `MOVED` takes it to another. It has no map.
    PresentNode,
}

/// When something makes the library ask for the cluster's topology. It asks one node at a time.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Refresh {
    /// It does not.
    Never,
    /// Each time.
    AtOnce,
    /// Each time, but for those that come sooner than this after it last began to ask.
    AtMostEvery(Duration),
    /// Every nth time.
    EveryNth(u32),
    /// This much later, unless it has had a new map by then.
    After(Duration),
}

/// Which node is asked for the topology.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum AskWhom {
    /// One of those that it knows, drawn; then the others in turn until one answers.
    Any,
    /// The node that redirected it; otherwise as `any`.
    Redirector,
}

/// What a `MOVED` to the node that gave it leads to.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum OwnAddress {
    /// The command is sent to it again.
    Resend,
    /// The command is sent to it again on a new connection.
    Reconnect,
}

/// Where reads go.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ReadFrom {
    /// To the slot's primary.
    Primary,
    /// To its replicas in turn, or to the primary if there are none.
    Replicas,
}
