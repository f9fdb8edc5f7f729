//! The sinks that work on every event of many runs, and so need this crate's optimisation.

pub mod coverage;
pub mod harm;
pub mod metrics;
