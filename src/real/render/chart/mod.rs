//! The charts of audits and benchmarks.

pub mod builds;
pub mod phase_bars;
