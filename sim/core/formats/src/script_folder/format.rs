//! The format of `pods.json`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The pods of a deployment. A service of a Compose file is a pod with one container.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ScriptPodList {
    pub schema: String,
    pub pods: Vec<ScriptPod>,
}

impl ScriptPodList {
    pub const SCHEMA: &str = "pods/1";
}

/// Containers that share an address and volumes.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct ScriptPod {
    /// The result of `hostname`.
    pub name: String,
    /// The result of `hostname -f`, which the scenario must resolve.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dns_name: Option<String>,
    /// The pod that must be ready before this one is replaced.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub starts_after: Option<String>,
    /// The time from the start of its last server until it is ready.
    pub ready_after_seconds: u16,
    /// True if a container that restarts keeps the files outside its mounts, as under Docker.
    pub reuses_containers: bool,
    /// True if a node that shuts down without a `terminate` step starts again.
    pub restarts_servers: bool,
    /// The lifetime of the node's data directory.
    pub data: VolumeLifetime,
    pub containers: Vec<ScriptContainer>,
}

/// The time for which files last.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum VolumeLifetime {
    /// Nothing survives a restart.
    Container,
    /// An `emptyDir`, which survives the container but not the pod.
    Pod,
    #[default]
    Persistent,
}

/// A command with its hooks and its environment.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct ScriptContainer {
    pub name: String,
    pub image: String,
    pub role: ScriptContainerRole,
    pub command: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub post_start: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub pre_stop: Vec<String>,
    /// The working directory.
    pub directory: String,
    /// The user and group ID.
    pub user: u32,
    /// True if Bash stands in for `/bin/sh`, because that of the image has some of its extensions.
    pub sh_is_bash: bool,
    pub variables: BTreeMap<String, String>,
    pub mounts: Vec<ScriptMount>,
}

/// The part that a container plays in its pod.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ScriptContainerRole {
    /// It runs to its end before the others start.
    Init,
    /// It executes the node or Sentinel that has this name in the scenario.
    Server(String),
    /// It runs beside the pod's first server.
    #[default]
    Sidecar,
}

/// A file or a directory that appears at `path` in a container.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ScriptMount {
    pub path: String,
    pub source: ScriptMountSource,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub read_only: bool,
}

/// The contents of a mount. A volume is given as `NAME` or `NAME/SUBPATH`. Each pod has its own, which
/// begins as a copy of `volumes/NAME` in the folder.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ScriptMountSource {
    /// The data directory of the pod's node.
    Data,
    /// A volume that is replaced with the pod.
    Pod(String),
    /// A volume that outlasts the pod.
    Persistent(String),
}
