//! Retry policy: the commands that are retried, their shared limit, and the timing of reconnects.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The commands that a library retries after a connection failure or an error reply. Redirects and
/// rediscovery apply to all commands.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum RetriedCommands {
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
#[schemars(transform = super::all_fields_optional)]
#[non_exhaustive]
pub struct RetryBudget {
    /// The maximum number of retries.
    pub retries: u32,
    /// If true, following a redirect counts as a retry.
    #[serde(default)]
    pub counts_redirects: bool,
}

/// The owner of the backoff between connection attempts.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum DialSchedule {
    /// Each command dials at once, and starts its own backoff.
    #[default]
    PerCommand,
    /// All commands for a node wait for one backoff, which grows until a connection succeeds. After
    /// a lost connection it begins with `resend_delay`.
    PerNode,
}
