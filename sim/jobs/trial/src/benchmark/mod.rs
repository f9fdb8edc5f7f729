//! The benchmark of builds: fixed trials whose figures are compared seed by seed.
//!
//! Each run of the `cases` gives a `sample`. A `comparison` finds each `difference` between two builds,
//! with the statistics of `mean_test` and `sign_test`. `verdict` weighs them, and asks for more seeds.

mod cases;
mod comparison;
mod difference;
mod mean_test;
mod outage_change;
mod pause;
mod recording;
mod recovery;
mod sample;
mod sign_test;
mod summary;
#[cfg(test)]
mod tests;
mod verdict;

pub use cases::{BENCHMARK_CASES, BenchmarkCase, PreparedCase};
pub use comparison::{CaseComparison, ComparisonCriteria, required_evidence};
pub use difference::{BenchmarkMeasure, BuildDifference, LONG_DELAY};
pub use outage_change::{MeanChange, PhaseChange};
pub use rebound_diagnosis::diagnosis::FailoverPhase;
pub use sample::{BenchmarkRun, BenchmarkSample};
pub use summary::BuildSummary;
pub use verdict::{CaseVerdict, RegressionCheck};
