//! Settings that describe how a client library handles redirects, errors, timeouts and connections.

mod backoff;
mod cluster;
mod keepalive;
mod retry;
mod sentinel;

use schemars::{JsonSchema, Schema};
use serde::{Deserialize, Serialize};

pub use self::backoff::Backoff;
pub(crate) use self::cluster::default_triggers;
pub use self::cluster::{
    ClusterClientPolicy, InitialTargetNode, ReadFrom, RefreshPolicy, RefreshTrigger, RetryTarget,
    SelfRedirectAction, SlotMapRefreshTarget, SubscribeReplyPolicy,
};
pub use self::keepalive::KeepalivePolicy;
pub use self::retry::{
    ConnectAttemptPolicy, ConnectBackoffScope, ConnectCircuitBreaker, RetryBudget,
    RetryableCommands,
};
pub use self::sentinel::{PrimaryAddressQuery, SentinelClientPolicy, SentinelQueryOrder};
use rebound_engine::{Duration, Time};

/// The behaviour of a client library.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Policy {
    /// If true, the library sends `CLIENT CAPA redirect` on each new connection.
    pub capa: bool,
    /// If true, it sends `READONLY` on each new connection.
    pub readonly: bool,
    /// The response to a redirect.
    pub redirect: RedirectAction,
    /// If false, a redirect of a transaction surfaces to the application.
    #[serde(default = "yes")]
    pub follow_transactions: bool,
    /// If false, a redirect of a pipeline surfaces to the application.
    #[serde(default = "yes")]
    pub follow_pipelines: bool,
    /// Redirects that one command may follow before the error reaches the application; `null`
    /// for no limit.
    pub max_redirects: Option<u32>,
    /// The same limit for a transaction; `null` to use `max_redirects`.
    #[serde(default)]
    pub max_transaction_redirects: Option<u32>,
    /// The total time for which one command may be redirected and retried; `null` for no limit.
    pub redirect_deadline: Option<Duration>,
    /// The wait before following a redirect.
    pub redirect_delay: Backoff,
    /// The bounce guard: an extra wait before following a redirect to a node that has already
    /// redirected this command; `null` for none.
    pub bounce_guard: Option<Backoff>,
    /// The handling of the epoch in a redirect, which servers add under the remedy
    /// `epoch-redirect`.
    #[serde(default)]
    pub epochs: RedirectEpochPolicy,
    /// The scope of a redirect: one command or the whole client.
    pub scope: RedirectScope,
    /// The connection that is used to reach a redirect's target.
    pub reach: RedirectConnectionMode,
    /// The time for which an abandoned connection stays open. If it is not zero, a cluster client
    /// also abandons a busy connection to a node that has left its slot map.
    pub linger: Duration,
    /// If true, a redirect that arrives on an abandoned connection is ignored, and the command is
    /// resent to the current primary.
    pub stale_filter: bool,
    /// If true, a redirected command is resent to the same node (a library that knows only one
    /// node).
    pub same_node_only: bool,
    /// The timeout of a connection attempt.
    pub dial_timeout: Duration,
    /// The detection of dead connections; `null` for none, or for the kernel's default keepalive.
    #[serde(default)]
    pub keepalive: Option<KeepalivePolicy>,
    /// If true, the library silently resubscribes after losing a subscriber's connection. Otherwise
    /// it tells the application that the subscription has ended.
    #[serde(default)]
    pub resubscribe: bool,
    /// The interval at which a subscriber dials, without limit; `null` if it follows the rules for
    /// other commands.
    #[serde(default)]
    pub subscriber_redial: Option<Duration>,
    /// If true, the library connects to every node at the start.
    #[serde(default)]
    pub warm_up: bool,
    /// The connection that is used for `ROLE` and `CLUSTER SLOTS`.
    #[serde(default)]
    pub ask_over: InternalQueryConnMode,
    /// The wait between failed connection attempts.
    pub dial_backoff: Backoff,
    /// Failed connection attempts for one command before the error reaches the application;
    /// `null` for no limit.
    pub dial_attempts: Option<u32>,
    /// The owner of `dial_backoff`: each command, or each node.
    #[serde(default)]
    pub dial_schedule: ConnectBackoffScope,
    /// Connection attempts that are made in a series; `null` if `dial_backoff` follows each one.
    #[serde(default)]
    pub dial_round: Option<ConnectAttemptPolicy>,
    /// A circuit breaker for connection attempts; `null` for none.
    #[serde(default)]
    pub dial_breaker: Option<ConnectCircuitBreaker>,
    /// If false, the library does not watch idle connections, so the next command on a closed one
    /// is interrupted.
    #[serde(default = "yes")]
    pub notices_close: bool,
    /// The commands that are retried after a connection failure or an error reply.
    #[serde(default)]
    pub retry_commands: RetryableCommands,
    /// One limit for all kinds of retries of a command; `null` for none.
    #[serde(default)]
    pub retry_budget: Option<RetryBudget>,
    /// The timeout of a reply; `null` for no limit.
    pub command_timeout: Option<Duration>,
    /// The response to a reply timeout.
    #[serde(default)]
    pub on_timeout: TimeoutAction,
    /// The time from its issue for which a command may wait for a usable connection; `null` for no
    /// limit.
    #[serde(default)]
    pub unsent_timeout: Option<Duration>,
    /// The number of times that a command is resent after a timeout or a lost connection; `null`
    /// for no limit. If `on_timeout` is `keep`, only lost connections count.
    pub timeout_resends: Option<u32>,
    /// The wait before each resend.
    #[serde(default)]
    pub resend_delay: Backoff,
    /// The response to `-READONLY`.
    pub on_readonly: ErrorAction,
    /// The response to other errors that indicate a failover (`-UNBLOCKED`, `-LOADING`,
    /// `-MASTERDOWN`).
    pub on_transient: ErrorAction,
    /// The response to `-LOADING`; `null` to use `on_transient`.
    #[serde(default)]
    pub on_loading: Option<ErrorAction>,
    /// The response to `-MASTERDOWN`; `null` to use `on_transient`.
    #[serde(default)]
    pub on_masterdown: Option<ErrorAction>,
    /// The response to `-NOREPLICAS`.
    #[serde(default)]
    pub on_noreplicas: ErrorAction,
    /// The response to `-TRYAGAIN` outside a cluster, which only a stated rule gives; `null` to
    /// surface it.
    #[serde(default)]
    pub on_tryagain: Option<ErrorAction>,
    /// The response to a lost connection or a failed connection attempt.
    #[serde(default)]
    pub on_disconnect: DisconnectAction,
    /// The interval at which the client sends `ROLE` to its node; `null` for never. If the node is
    /// a replica, the client switches to that replica's primary.
    pub refresh: Option<Duration>,
    /// The wait before sending `ROLE` to the primary that such a reply named.
    #[serde(default)]
    pub refresh_delay: Backoff,
    /// The part of a pipeline that is resent when one of its commands is redirected.
    pub batch: PipelineResendScope,
    /// The application's response to a redirect that surfaces as an error.
    pub application: SurfacedRedirectHandling,
    /// Discovery of the primary through Sentinel; `null` for a library that does not use Sentinel.
    #[serde(default)]
    pub sentinel: Option<SentinelClientPolicy>,
    /// The behaviour in a cluster; `null` for a library without cluster support.
    #[serde(default)]
    pub cluster: Option<ClusterClientPolicy>,
}

impl Policy {
    /// Returns the reply timeout. Without a limit it is the maximum duration, so that the deadline
    /// saturates to [`Time::NEVER`].
    #[inline]
    pub(crate) fn reply_timeout(&self) -> Duration {
        self.command_timeout
            .or_else(|| self.socket_timeout())
            .unwrap_or(Duration(u64::MAX))
    }

    /// Returns the time after its latest command at which a connection without a reply is closed,
    /// if the library has that limit in place of a `command_timeout`.
    pub fn socket_timeout(&self) -> Option<Duration> {
        if self.command_timeout.is_some() {
            return None;
        }
        self.keepalive?.max_silence
    }

    /// Returns the number of connection attempts in a round, which is at least one.
    pub(crate) fn dials_per_round(&self) -> u32 {
        self.dial_round.map_or(1, |round| round.dials)
    }

    /// Returns the time at which a command issued at `issued_at` fails if it is still unsent.
    pub(crate) fn unsent_deadline(&self, issued_at: Time) -> Time {
        issued_at + self.unsent_timeout.unwrap_or(Duration(u64::MAX))
    }
}

/// Makes every field optional in the schema, because a scenario lists only the fields that differ
/// from the preset.
fn make_fields_optional(schema: &mut Schema) {
    schema.remove("required");
}

const fn yes() -> bool {
    true
}

/// A library's response to a redirect.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RedirectAction {
    /// Follows it.
    Follow,
    /// Reports it to the application as an error.
    Surface,
}

/// A library's handling of the epoch in a redirect.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RedirectEpochPolicy {
    /// Ignores a redirect that is older than the last one it followed: waits between 1 and 500 ms,
    /// then resends to the same node. After ignoring 32 in a row, it follows the next one.
    #[default]
    Compare,
    /// Follows every redirect, like a library that does not support epochs.
    Ignore,
}

/// The part of a client that follows a redirect.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RedirectScope {
    /// Only the redirected command. The client keeps its current primary.
    Command,
    /// The whole client.
    Client,
}

/// The connection that is used to reach a redirect's target.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RedirectConnectionMode {
    /// A connection that is kept open to each node.
    Warm,
    /// A new connection each time. Concurrent redirects share one attempt.
    Dial,
    /// A new pool. Every connection of the old pool is closed.
    NewPool,
}

/// The connection that a library uses for its own queries.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum InternalQueryConnMode {
    /// The connection that carries the application's commands.
    #[default]
    Shared,
    /// A separate connection that stays open.
    Own,
    /// A new connection that is closed after the reply.
    New,
    /// Like `new` until the first slot map arrives, then like `shared`.
    NewAtStart,
}

/// The part of a pipeline that is resent after a redirect.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum PipelineResendScope {
    /// The redirected commands.
    Each,
    /// The whole pipeline, including the commands that succeeded.
    Whole,
    /// The first redirected command and all later ones.
    FromFirst,
}

/// A library's response to a reply timeout.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum TimeoutAction {
    /// Closes the connection. All commands on it are resent, subject to `timeout_resends`.
    #[default]
    Close,
    /// Reports the timeout to the application, keeps the connection open and ignores the late
    /// reply. A connection with a blocking command is closed.
    Keep,
}

/// A library's response to an error reply.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum ErrorAction {
    /// Reports it to the application.
    #[default]
    Surface,
    /// Sends the command to the same node again.
    Retry {
        /// The maximum number of retries.
        attempts: u32,
        /// The wait before each retry.
        backoff: Backoff,
    },
    /// Abandons the connection and resends the command to the same address on a new one.
    Reconnect {
        /// The maximum number of retries.
        attempts: u32,
        /// The wait before each retry.
        backoff: Backoff,
    },
    /// Reports it to the application, and closes the connection.
    Leave,
    /// Finds the primary, by sending `ROLE` to each node or by asking
    /// [Sentinels](Policy::sentinel), and sends the command there.
    Rediscover {
        /// The maximum number of rounds over all nodes or Sentinels.
        attempts: u32,
        /// The wait between rounds.
        backoff: Backoff,
    },
}

/// A library's response to a lost connection or a failed connection attempt, while the command may
/// still be resent.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum DisconnectAction {
    /// Connects to the same node again.
    #[default]
    Redial,
    /// Finds the primary, by sending `ROLE` to each node or by asking
    /// [Sentinels](Policy::sentinel), and sends the command there.
    Rediscover {
        /// The maximum number of rounds over all nodes or Sentinels.
        attempts: u32,
        /// The wait between rounds.
        backoff: Backoff,
    },
}

/// The application's response to a redirect that surfaces as an error.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum SurfacedRedirectHandling {
    /// Gives up.
    GiveUp,
    /// Resends the command to the redirect's target.
    Retry {
        /// The maximum number of retries.
        attempts: u32,
        /// The wait before each retry.
        backoff: Backoff,
    },
}
