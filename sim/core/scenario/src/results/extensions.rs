//! The part of a run's results that can gain fields.

use rebound_engine::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{CallCounts, ClientTraffic, RunHarm};
use crate::scenario::programs::ProgramReport;

/// The results of a run that have no field in `RunReport`, which users can construct.
//
// JSON has these fields beside those of the report. Each needs a default, for stored results.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RunExtensions {
    /// The programs that took part. Missing if there were none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub programs: Vec<ProgramReport>,
    /// The failures on the connections of real clients. Missing if the run had no real client.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub traffic: Vec<ClientTraffic>,
    /// The calls that programs reported in `REBOUND_CALLS`. If it is missing, the counts are unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub calls: Option<CallCounts>,
    /// The number of messages that subscribers missed, by the time of their publication.
    #[serde(skip)]
    pub lost_messages: Vec<(Time, u64)>,
    /// Every client that the `bounce` check flagged, in the scenario's order. If it is missing, they
    /// are unknown: the check was off or could not judge the run, or an earlier release wrote this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bounced_clients: Option<Vec<BouncedClient>>,
    /// The harm to the clients. Missing if the run was not judged, or an earlier release wrote this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub harm: Option<RunHarm>,
}

/// A client with commands that were redirected more often than the `bounce` check allows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BouncedClient {
    /// The client, as `group/number`.
    pub client: String,
    /// The number of its bounced commands, including failed and unfinished ones.
    pub commands: u64,
    /// The highest number of redirects of one command.
    pub max_chain: u64,
    /// The virtual time of the first redirect of those commands, in nanoseconds.
    pub since_ns: u64,
    /// The virtual time of their last redirect, in nanoseconds.
    pub until_ns: u64,
}
