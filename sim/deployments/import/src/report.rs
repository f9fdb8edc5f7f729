//! The treatment of each input and setting, as the report of `init` lists it.

use clap::ValueEnum;
use schemars::JsonSchema;
use serde::Serialize;
use strum::{Display, VariantArray};

/// An input file.
#[derive(Clone, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct InitInputFileEntry {
    /// Its path, or `standard input`.
    pub file: String,
    /// The format that its content has.
    pub format: InitInputFormat,
    /// Each line that sets something.
    pub settings: Vec<SettingImportReport>,
}

/// The format of an input.
#[derive(Copy, Clone, PartialEq, Eq, Serialize, JsonSchema, Display)]
#[serde(rename_all = "kebab-case")]
pub enum InitInputFormat {
    /// `valkey.conf` or `redis.conf`.
    #[strum(to_string = "server configuration")]
    ValkeyConf,
    /// `sentinel.conf`.
    #[strum(to_string = "Sentinel configuration")]
    SentinelConf,
    /// `nodes.conf`, or the output of `CLUSTER NODES`.
    #[strum(to_string = "cluster nodes")]
    ClusterNodes,
    /// The output of `INFO`.
    #[strum(to_string = "INFO")]
    Info,
    /// The output of `CONFIG GET`.
    #[strum(to_string = "CONFIG GET")]
    ConfigGet,
    /// The output of `SENTINEL MASTERS`, `MASTER`, `REPLICAS` or `SENTINELS`.
    #[strum(to_string = "reply of a Sentinel")]
    SentinelReply,
    /// Kubernetes manifests.
    #[strum(to_string = "Kubernetes manifests")]
    Kubernetes,
    /// A Compose file.
    #[strum(to_string = "Compose file")]
    Compose,
    /// An ElastiCache parameter group.
    #[strum(to_string = "ElastiCache parameter group")]
    Elasticache,
    /// The output of `CLIENT LIST`.
    #[strum(to_string = "CLIENT LIST")]
    ClientList,
    /// `haproxy.cfg`.
    #[strum(to_string = "HAProxy configuration")]
    Haproxy,
    /// The replies that `--cli` has collected.
    #[strum(to_string = "replies of the servers")]
    Collected,
}

/// A line of an input. The value is left out, because it may be a password.
#[derive(Clone, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SettingImportReport {
    /// The line's number, from 1.
    pub line: usize,
    /// The setting's name as it is written, in lower case.
    pub name: String,
    /// Its effect on the scenario.
    pub treatment: SettingTreatment,
    /// The reason why it is unsupported, as the rest of a sentence that starts with its name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<&'static str>,
    /// The place from which a restart takes it. Missing if it is from a reply.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source: Option<SettingSource>,
}

/// The place from which a process takes a setting or its role when it starts.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, JsonSchema, Display, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum SettingSource {
    /// A file in which the process saves its changes. A file without a manifest is assumed to be one.
    #[strum(to_string = "a writable file")]
    WritableFile,
    /// A file that the process cannot replace, or that is regenerated at each start.
    #[strum(to_string = "a file that is read-only, regenerated, or mounted without its directory")]
    ReadOnlyFile,
    /// The command line, or a variable of the image.
    #[strum(to_string = "its arguments")]
    Argument,
}

/// The effect of a setting on the scenario.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, JsonSchema, VariantArray, Display)]
#[serde(rename_all = "kebab-case")]
pub enum SettingTreatment {
    /// The model and real servers use it.
    #[strum(to_string = "simulated")]
    Simulated,
    /// It can change a failover, and only real servers use it. It is in `server_config`.
    #[strum(to_string = "needs --server")]
    RealServers,
    /// It can change a failover, but neither the model nor real servers can use it.
    #[strum(to_string = "left out")]
    Unsupported,
    /// Rebound does not know it, and leaves it out.
    #[strum(to_string = "unknown")]
    Unknown,
    /// It belongs to another monitored primary.
    #[strum(to_string = "other primaries")]
    OtherService,
    /// The model lacks it, and it has the value that real servers have anyway.
    #[strum(to_string = "server default")]
    Default,
    /// No run uses it, but it is compared with the settings of the other processes.
    #[strum(to_string = "compared")]
    Checked,
    /// It does not affect a failover.
    #[strum(to_string = "does not matter")]
    Irrelevant,
}
