//! The properties of a program that select and adjust the lines of a recipe.

use std::collections::BTreeSet;

use rebound_engine::Duration;
use serde::{Deserialize, Serialize};
use strum::{Display, EnumString};

use crate::version::LibraryVersion;

/// The advised limit for a connection attempt, which includes its TLS handshake. It outlasts a brief
/// stall of either end, and lets TCP repeat a lost SYN twice.
pub const CONNECT_TIMEOUT: Duration = Duration::secs(5);

/// The time by which a read timeout exceeds the longest call, so that a brief stall fails no call.
const STALL_MARGIN_SECONDS: u64 = 5;

/// The purpose of an option, named after the cause of harm that it addresses.
#[derive(
    Copy,
    Clone,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Display,
    Hash,
    EnumString,
    Serialize,
    Deserialize,
)]
#[strum(serialize_all = "kebab-case")]
#[serde(rename_all = "kebab-case")]
pub enum RecipeTag {
    /// The client waits for the reply of a silent server.
    Timeout,
    /// It keeps a connection to a host that is gone, which TCP keepalive would notice.
    DeadConnection,
    /// It waits for a connection attempt.
    Connect,
    /// It waits for a silent Sentinel, or does not ask for the primary again.
    Sentinel,
    /// It stays with a demoted primary.
    Readonly,
    /// It does not follow a standalone server's `REDIRECT`.
    Redirect,
    /// It keeps a stale slot map.
    Topology,
    /// It keeps the old address of a name.
    Dns,
    /// It gives up reconnecting, or waits too long between attempts.
    Reconnect,
    /// It repeats a write whose reply was lost.
    Resend,
    /// Its subscription stays with a server that is gone.
    Subscriber,
    /// Its worker loses a job.
    Job,
}

/// A program's use of one library.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecipeUse {
    /// The value of `--mode`.
    pub mode: String,
    /// True if it subscribes to a channel.
    pub subscribes: bool,
    /// The longest time for which a healthy server may hold one of its calls that have a limit.
    pub longest_command: Duration,
    /// True if it has a blocking call without a limit, which any read timeout would break.
    pub blocks_endlessly: bool,
    /// The purposes whose setting its traffic shows: its timeouts and its keepalive.
    #[serde(default)]
    pub in_place: BTreeSet<RecipeTag>,
    /// The purposes whose options all stand in its source code.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub written: BTreeSet<RecipeTag>,
    /// The version of the client library, also if a framework builds the client.
    #[serde(skip)]
    pub version: Option<LibraryVersion>,
}

impl RecipeUse {
    /// Returns the read timeout to advise, which has whole seconds.
    pub fn read_timeout(&self) -> Duration {
        Duration::secs(self.read_timeout_seconds())
    }

    /// Returns [`read_timeout`](Self::read_timeout) in seconds.
    pub(crate) fn read_timeout_seconds(&self) -> u64 {
        self.longest_command.as_nanos().div_ceil(1_000_000_000) + STALL_MARGIN_SECONDS
    }

    /// Returns the longest read timeout that counts as the advised one. An earlier test may have
    /// advised a little more, because it saw a longer call.
    pub(crate) fn longest_read_timeout_seconds(&self) -> u64 {
        self.read_timeout_seconds() + STALL_MARGIN_SECONDS
    }

    /// Returns whether the library is known to be older than `needed`.
    pub(crate) fn predates(&self, needed: Option<LibraryVersion>) -> bool {
        self.version.is_some() && self.version < needed
    }
}
