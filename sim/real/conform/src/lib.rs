//! Conformance testing: comparison of Rebound's model with real Valkey servers.
//!
//! [`virtual_time`] compares many runs of the model and of real servers in the same simulation, and
//! [`confirmation`] says whether the servers have the findings of one seed. The repository's
//! `tools/fidelity` makes the comparisons in real time and with recordings, and also writes its
//! results as a [`report`].

pub mod agreement;
mod binary;
pub mod confirmation;
pub mod report;
pub mod seed;
pub mod statistics;
pub mod stories;
pub mod virtual_time;
pub mod warm_up;

pub use binary::{ServerBinary, ServerBinaryError};
