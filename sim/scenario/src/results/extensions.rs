//! The part of a run's results that can gain fields.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{CallCounts, ClientTraffic};
use crate::scenario::programs::ProgramReport;

/// The results of a run that have no field in `RunReport`, which users can construct.
//
// JSON has these fields beside those of the report. Each needs a default, for stored results.
#[doc(hidden)]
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
}
