//! Retry policy: the commands that are retried, their shared limit, and the timing of reconnects.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use rebound_engine::Duration;

/// The commands that a library retries after a connection failure or an error reply. Redirects and
/// rediscovery apply to all commands.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RetryableCommands {
    /// Every command.
    #[default]
    All,
    /// Read-only commands and subscriptions. Any other command fails at the first attempt.
    Reads,
}

/// One limit for all retries of a command: failed connection attempts, resends and retries after
/// errors. The backoff grows with their total. The limit of each kind still applies.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(transform = super::make_fields_optional)]
pub struct RetryBudget {
    /// The maximum number of retries.
    pub retries: u32,
    /// If true, following a redirect counts as a retry.
    #[serde(default)]
    pub counts_redirects: bool,
}

/// A series of connection attempts that a library makes before it backs off. `dial_backoff` and a
/// refresh of the slot map follow only the last attempt of a round. `dial_attempts` still counts
/// single attempts.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(transform = super::make_fields_optional)]
pub struct ConnectAttemptPolicy {
    /// The number of attempts. Under a `retry_budget`, a lost connection counts as one.
    pub dials: u32,
    /// The wait between two attempts of a round.
    #[serde(default)]
    pub pause: Duration,
}

/// A circuit breaker for each node's connection attempts. While it is open, a command's round of
/// attempts fails at once, and the library probes the node in the background until it can connect.
/// Such a round triggers no refresh, and may be repeated as often as `timeout_resends` allows.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(transform = super::make_fields_optional)]
pub struct ConnectCircuitBreaker {
    /// The number of failed rounds, since the last successful probe, that opens the breaker.
    pub failures: u32,
    /// The interval between probes.
    pub probe_every: Duration,
}

/// The owner of the backoff between connection attempts.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ConnectBackoffScope {
    /// Each command dials at once, and starts its own backoff.
    #[default]
    PerCommand,
    /// All commands for a node wait for one backoff, which grows until a connection succeeds. After
    /// a lost connection it begins with `resend_delay`.
    PerNode,
}
