//! `rebound compare`: runs the same seeds under several server behaviours (versions and fixes) or
//! scenario variants, and reports metrics with confidence intervals.
//!
//! Random streams are named after what they decide, so one seed gives every behaviour the same
//! arrivals, delays, losses and faults, as long as it draws the same choices. Runs are therefore
//! compared in pairs, seed by seed.

mod bootstrap;
mod findings;
mod hand_over;
mod load;
mod metrics;

mod postponed;
mod report;
mod run;
mod series;
mod state;
mod suggest;
mod table;
mod variants;
mod work;

use bootstrap::RESAMPLES;
pub use findings::CheckFindings;
pub use metrics::{Metric, MetricUnit, MetricsSink, RunMetrics};

pub use report::{
    BehaviourColumn, CompareReport, DistributionSummary, IntervalMethod, MeanDifference,
    ScenarioComparison,
};
pub use run::{
    CompareOptions, CompareOutcome, CompareProgress, CompareResult, check_behaviours, compare,
};
pub use series::{BinnedActivity, SeriesTally};
pub(crate) use state::SavedComparisons;
pub use suggest::suggest;
pub use table::{Comparison, SavedComparison};
pub use variants::{
    DiscardedChange, ScenarioVariant, StepReplacement, SuggestedChange, SuggestionSearch,
    TimedStep, VariantComparison, VariantEffect, VariantFigure, VariantSummary, compare_variants,
};

#[doc(hidden)]
pub use crate::compat::compare::*;
