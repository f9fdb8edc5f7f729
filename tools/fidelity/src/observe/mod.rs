//! Statistical comparison of real runs with many model runs.
//!
//! Real clusters, Sentinels and live runs have random timing that no model run reproduces exactly.
//! Each comparator therefore reduces both sides to their observable behaviour, and checks that the
//! real behaviour lies within the range of the model's.

pub mod cluster;
mod containment;
pub mod distributions;
pub(crate) mod envelope;
pub(crate) mod findings;
pub(crate) mod live_plan;
pub(crate) mod observed;
pub mod sentinels;
pub(crate) mod statistics;
