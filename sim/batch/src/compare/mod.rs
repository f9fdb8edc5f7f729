//! Paired comparison of behaviours: the same seeds under each, with metrics and confidence
//! intervals.
//!
//! Random streams are named after what they decide, so one seed gives every behaviour the same
//! arrivals, delays, losses and faults, as long as it draws the same choices. Runs are therefore
//! compared in pairs, seed by seed.

mod bootstrap;
mod found;
mod hand_over;
mod load;
mod measures;

mod postponed;
mod report;
mod run;
mod series;
mod state;
mod table;
mod work;

use bootstrap::RESAMPLES;
pub use found::CheckFound;
pub use measures::{Measures, Metric, RunMeasures, Unit};

pub use report::{
    BehaviourColumn, CompareReport, Difference, IntervalMethod, ScenarioComparison, Spread,
};
pub use run::{
    CompareOptions, CompareOutcome, CompareProgress, Compared, check_behaviours, compare,
};
pub use series::{Course, Series};
pub(crate) use state::SavedComparisons;
pub use table::{Comparison, SavedComparison};
