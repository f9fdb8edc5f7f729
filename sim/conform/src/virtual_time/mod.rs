//! Comparison of the model with real servers that run in virtual time.
//!
//! Both sides are runs of the same world, with the same network, clients, faults and seeds, so one
//! observer reduces each run to its [`ComparedRunMetrics`]. A [`GroupSequentialTest`] then asks, for each metric
//! and in both directions, whether the two samples come from one distribution.

mod comparison;
mod metric;
mod observer;
mod plan;
mod sequential;
#[cfg(test)]
mod tests;

pub use comparison::{DistributionComparison, MetricComparisonRow};
pub use metric::ComparedRunMetrics;
pub use plan::ModelVsRealPlan;
pub use sequential::{GroupSequentialTest, RunMetricsSource};
