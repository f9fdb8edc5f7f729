//! A sweep's JSON report with its fix, which takes further runs to find.

use rebound_advice::report::FindingFix;
use rebound_sim::results::SweepReport;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The report of a sweep: `rebound sweep --format json`.
///
/// Without `--timing` it is the same, byte for byte, however many threads or machines shared the
/// work.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "SweepReport")]
pub struct SweepWithFix {
    #[serde(flatten)]
    pub report: SweepReport,
    /// The change that reduces the worst harm of the worst seed. Missing if no run was flagged, if the
    /// scenario is not at hand, or with `--no-advice`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fix: Option<FindingFix>,
}
