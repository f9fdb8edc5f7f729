//! Client policies as data: what a library does with redirects, errors, time-outs and
//! connections. A preset is a named set of these parameters.

use schemars::{JsonSchema, Schema};
use serde::{Deserialize, Serialize};

use super::backoff::Backoff;
use super::cluster_policy::ClusterPolicy;
use super::sentinel_policy::SentinelPolicy;
use rebound_engine::{Duration, Time};

/// What a client library does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Policy {
    /// Whether the library says `CLIENT CAPA redirect` on each new connection.
    pub capa: bool,
    /// Whether it says `READONLY` on each new connection.
    pub readonly: bool,
    /// What it does with a redirect.
    pub redirect: RedirectAction,
    /// Whether redirects of transactions are treated like others; if not, they surface.
    #[serde(default = "yes")]
    pub follow_transactions: bool,
    /// Whether redirects of pipelines are treated like others; if not, they surface.
    #[serde(default = "yes")]
    pub follow_pipelines: bool,
    /// Redirects that one command may follow before the error reaches the application; `null`
    /// for no limit.
    pub max_redirects: Option<u32>,
    /// The same for a transaction; `null` for as many as other commands.
    #[serde(default)]
    pub max_transaction_redirects: Option<u32>,
    /// How long one command may go on being redirected and retried; `null` for no limit.
    pub redirect_deadline: Option<Duration>,
    /// Before each follow of a redirect.
    pub redirect_delay: Backoff,
    /// Waits, with jitter, before following a redirect that points back to a node which has
    /// already redirected this command (the bounce guard); `null` for none.
    pub bounce_guard: Option<Backoff>,
    /// What it does with the epoch that a redirect carries if the servers have the remedy
    /// `epoch-redirect`.
    #[serde(default)]
    pub epochs: Epochs,
    /// Whether a redirect moves one command or the whole client.
    pub scope: Scope,
    /// How the redirect's target is reached.
    pub reach: Reach,
    /// How long an abandoned connection stays open.
    pub linger: Duration,
    /// Whether a redirect that arrives on a connection which has since been abandoned is
    /// ignored (the command is sent again to the present primary).
    pub stale_filter: bool,
    /// Whether redirects are sent to the same node again (a mapping that knows only one node).
    pub same_node_only: bool,
    /// How long a connection attempt may take.
    pub dial_timeout: Duration,
    /// Whether it subscribes again when it loses a subscriber's connection, and tells the
    /// application nothing. Otherwise the application learns that the subscription is over.
    #[serde(default)]
    pub resubscribe: bool,
    /// Whether connections to every node are opened at the start.
    #[serde(default)]
    pub warm_up: bool,
    /// On which connection it asks a node for its role, or for the map of a cluster.
    #[serde(default)]
    pub ask_over: AskOver,
    /// Between failed connection attempts.
    pub dial_backoff: Backoff,
    /// Failed connection attempts for one command before the error reaches the application;
    /// `null` for no limit.
    pub dial_attempts: Option<u32>,
    /// How long a reply may take; `null` for no limit.
    pub command_timeout: Option<Duration>,
    /// What it does when a reply is late.
    #[serde(default)]
    pub on_timeout: TimeoutAction,
    /// How long a command may wait for a connection on which it can be sent, from its issue; `null`
    /// for no limit.
    #[serde(default)]
    pub unsent_timeout: Option<Duration>,
    /// Times that a command is sent again after a time-out or a lost connection; `null` for no
    /// limit. With `on_timeout` `keep`, only lost connections count.
    pub timeout_resends: Option<u32>,
    /// Before each of these times.
    #[serde(default)]
    pub resend_delay: Backoff,
    /// What it does with `-READONLY`.
    pub on_readonly: ErrorAction,
    /// What it does with other errors that tell of a failover (`-UNBLOCKED`, `-LOADING`,
    /// `-MASTERDOWN`).
    pub on_transient: ErrorAction,
    /// What it does with `-LOADING`, if that is not what `on_transient` says; `null` if it is.
    #[serde(default)]
    pub on_loading: Option<ErrorAction>,
    /// The same for `-MASTERDOWN`.
    #[serde(default)]
    pub on_masterdown: Option<ErrorAction>,
    /// What it does with `-NOREPLICAS`.
    #[serde(default)]
    pub on_noreplicas: ErrorAction,
    /// What it does when a connection is lost or cannot be made.
    #[serde(default)]
    pub on_disconnect: DisconnectAction,
    /// How often the client asks its node `ROLE` without a cause; `null` for never. A node that
    /// says it is a replica sends the client on to its primary.
    pub refresh: Option<Duration>,
    /// Before it asks again the node that such an answer named.
    #[serde(default)]
    pub refresh_delay: Backoff,
    /// How much of a pipeline is sent again when one of its commands is redirected.
    pub batch: Batch,
    /// What the application does when a redirect is surfaced to it as an error.
    pub application: Application,
    /// How the library finds the primary by Sentinels; `null` for one that asks none.
    #[serde(default)]
    pub sentinel: Option<SentinelPolicy>,
    /// What the library does with a cluster; `null` for one that knows no clusters.
    #[serde(default)]
    pub cluster: Option<ClusterPolicy>,
}

impl Policy {
    /// How long to wait for a reply: the longest duration there is if there is no limit, so that
    /// the time at which it would be late is [`Time::NEVER`].
    pub(super) fn reply_limit(&self) -> Duration {
        self.command_timeout.unwrap_or(Duration(u64::MAX))
    }

    /// When a command of that time gives up if it has not been sent.
    pub(super) fn unsent_until(&self, issued_at: Time) -> Time {
        issued_at + self.unsent_timeout.unwrap_or(Duration(u64::MAX))
    }
}

/// In a scenario, an object within a policy says what differs from the preset: no field is
/// required.
pub(super) fn only_changes(schema: &mut Schema) {
    schema.remove("required");
}

const fn yes() -> bool {
    true
}

/// What a library does with a redirect.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RedirectAction {
    /// Follows it.
    Follow,
    /// Reports it to the application as an error.
    Surface,
}

/// What a library makes of a redirect's epoch.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Epochs {
    /// Ignores a redirect that is older than the last one that it followed: it waits, from 1 ms up
    /// to 500 ms, and asks the same node again. After 32 in a row it follows all the same.
    #[default]
    Compare,
    /// Follows every redirect: a library that does not know of epochs.
    Ignore,
}

/// What follows a redirect.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Scope {
    /// The redirected command alone; the client's idea of the primary stays.
    Command,
    /// The whole client.
    Client,
}

/// How the target of a redirect is reached.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Reach {
    /// By the connections kept open to each node.
    Warm,
    /// By a new connection each time; concurrent redirects share one attempt.
    Dial,
    /// By a new pool: every connection of the old one is closed.
    NewPool,
}

/// On which connection a library asks a node its own questions.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum AskOver {
    /// The one that carries the application's commands.
    #[default]
    Shared,
    /// A second one, which stays open.
    Own,
    /// A new one, which is closed after the answer.
    New,
    /// As `new` until it has the first map of a cluster, then as `shared`.
    NewAtStart,
}

/// How much of a pipeline is sent again.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Batch {
    /// The redirected commands.
    Each,
    /// All of it, its successful part too.
    Whole,
    /// The first redirected command and all behind it.
    FromFirst,
}

/// What a library does when a reply is late.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum TimeoutAction {
    /// Closes the connection. The command is sent again, as `timeout_resends` says, and so are the
    /// others on that connection.
    #[default]
    Close,
    /// Reports the time-out to the application. The connection stays open, and the reply is
    /// ignored when it comes. A connection on which the server blocks the client is closed.
    Keep,
}

/// What a library does with an error.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum ErrorAction {
    /// Reports it to the application.
    #[default]
    Surface,
    /// Sends the command to the same node again.
    Retry {
        /// Times.
        attempts: u32,
        /// Before each time.
        backoff: Backoff,
    },
    /// Leaves the connection, and sends the command to the same address again on a new one.
    Reconnect {
        /// Times.
        attempts: u32,
        /// Before each time.
        backoff: Backoff,
    },
    /// Reports it to the application, and closes the connection.
    Leave,
    /// Asks the nodes `ROLE` until one says it is a primary, or [Sentinels](Policy::sentinel), then sends
    /// the command there.
    Rediscover {
        /// Rounds over all of them.
        attempts: u32,
        /// Between rounds.
        backoff: Backoff,
    },
}

/// What a library does when a connection is lost or cannot be made, as long as the command may be
/// sent again.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum DisconnectAction {
    /// Connects to the same node again.
    #[default]
    Redial,
    /// Asks the nodes `ROLE` until one says it is a primary, or [Sentinels](Policy::sentinel), then sends
    /// the command there.
    Rediscover {
        /// Rounds over all of them.
        attempts: u32,
        /// Between rounds.
        backoff: Backoff,
    },
}

/// What the application does with a surfaced redirect.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Application {
    /// Gives up.
    GiveUp,
    /// Goes where the redirect points, by its own rule.
    Retry {
        /// Times.
        attempts: u32,
        /// Before each time.
        backoff: Backoff,
    },
}
