//! The defects that a deployment's files plainly show, whether or not a drill shows them too.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::{Display, EnumString};

/// A kind of defect, the worst first.
#[derive(
    Copy,
    Clone,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Serialize,
    Deserialize,
    JsonSchema,
    Display,
    EnumString,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum DefectKind {
    /// A failed node has slots, and no replica.
    FailedOwner,
    /// A server has fewer replicas than it needs to accept writes.
    RefusedWrites,
    /// A proxy sends connections to replicas too.
    NoRoleCheck,
    /// A server's data does not outlast its pod or container.
    NoVolume,
    /// Several servers write their data to one file.
    SharedFiles,
    /// A primary saves nothing.
    NothingSaved,
    /// A server runs with a value that its files and arguments lack, so a restart changes it.
    UnsavedSetting,
    /// One process cannot log in to another, or lacks a command there.
    Access,
    /// A primary has no replica.
    NoReplica,
    /// No replica of a primary may take over, now or after a failover.
    NoCandidate,
    /// The Sentinels or the primaries can never elect a successor.
    NoMajority,
    /// A container's memory limit is too low for its server's `maxmemory`, or for its primary's data.
    MemoryLimit,
    /// A Service stays with the first primary.
    PinnedService,
    /// A server's data outlasts a restart, but not `docker compose down`.
    UnnamedVolume,
    /// A server lacks a setting that it needs in order to replace its primary.
    UnfitSuccessor,
}

/// One defect of a deployment.
#[derive(Clone)]
pub struct DeploymentDefect {
    pub kind: DefectKind,
    /// The evidence and the fix, which are also among the warnings or the assumptions.
    pub text: String,
    /// The origin of the facts about each process that it concerns.
    pub origins: Vec<FactOrigin>,
    /// The setting that tells it from other defects of its kind, if each has its own harm.
    pub setting: Option<&'static str>,
}

/// The source of what is known about a process.
#[derive(Clone, PartialEq, Eq, Hash)]
pub enum FactOrigin {
    /// A file, with its line if it describes several processes.
    Read(String),
    /// No input has the settings of the process with this name.
    Assumed(String),
}
