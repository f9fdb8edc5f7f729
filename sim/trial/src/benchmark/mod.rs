//! The benchmark of builds: fixed trials whose figures are compared seed by seed.

mod cases;
mod comparison;
mod sample;
mod sign_test;

pub use cases::{BENCHMARK_CASES, BenchmarkCase};
pub use comparison::{
    BenchmarkMeasure, BuildDifference, BuildSummary, CaseComparison, LONG_DELAY, required_evidence,
};
pub use sample::{BenchmarkRun, BenchmarkSample};
