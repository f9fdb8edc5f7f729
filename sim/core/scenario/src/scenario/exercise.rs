//! The `exercise` action: a workload of commands that only real servers know.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantArray};

use rebound_engine::Duration;

/// A group of commands that `exercise` sends.
#[derive(
    Copy,
    Clone,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    JsonSchema,
    VariantArray,
    IntoStaticStr,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum CommandFamily {
    /// Strings, counters, bitmaps and HyperLogLogs.
    String,
    /// Hashes.
    Hash,
    /// Lists.
    List,
    /// Sets.
    Set,
    /// Sorted sets and geospatial indexes.
    SortedSet,
    /// Streams and consumer groups.
    Stream,
    /// Commands for keys of any type, such as `RENAME`, `COPY` and `RESTORE`.
    Keyspace,
    /// The expiry of keys and of hash fields.
    Expiry,
    /// Databases other than 0.
    Database,
    /// Transactions with several writes.
    Transaction,
    /// Scripts and functions.
    Script,
    /// Blocking commands.
    Blocking,
    /// `WAIT` and `WAITAOF`.
    Wait,
    /// Values and transactions that span several reads.
    Large,
    /// Replicas close the link to their primary, preferably in the middle of a large write.
    Reconnect,
    /// The write commands of no other family, with arguments derived from `COMMAND DOCS`.
    Other,
}

impl CommandFamily {
    /// Every family.
    pub const ALL: &[CommandFamily] = CommandFamily::VARIANTS;

    /// Returns the name in scenarios.
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// A resolved `exercise` action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExercisePlan {
    /// The families to draw commands from. The list is sorted and not empty.
    pub families: Vec<CommandFamily>,
    /// The mean time between two batches of commands at one primary.
    pub every: Duration,
    /// The duration, or `None` for the rest of the load phase.
    pub lasts: Option<Duration>,
}
