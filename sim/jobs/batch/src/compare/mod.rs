//! `rebound compare`: runs the same seeds under several server behaviours (versions and fixes) or
//! scenario variants, and reports metrics with confidence intervals.
//!
//! Random streams are named after what they decide, so one seed gives every behaviour the same
//! arrivals, delays, losses and faults, as long as it draws the same choices. Runs are therefore
//! compared in pairs, seed by seed.

mod findings;
mod harms;
mod intervals;
mod report;
mod run;
mod state;
mod suggest;
mod table;
mod variants;
mod work;

pub use findings::CheckFindingCounts;
pub use harms::{FindingChange, FindingTrend, GroupHarm, HarmRow, HarmTable, RowStanding};
pub use rebound_pool::sinks::metrics::{Metric, MetricUnit, RedirectPostponeTimeSeries};
pub use report::{
    CompareReport, ConfidenceMethod, DistributionSummary, MeanDifference, ScenarioComparison,
    VersionResults,
};
pub use run::{CompareOptions, CompareProgress, CompareResult, check_versions, compare};
pub(crate) use state::CompareCheckpointState;
pub use suggest::suggest;
pub use variants::{
    DiscardedSuggestion, ExecutedTimelineStep, ScenarioVariant, SuggestedScenarioChange,
    SuggestionScreening, TimelineStepEdit, VariantComparison, VariantMetricStats,
    VariantMetricVerdict, VariantSummary, compare_variants,
};
