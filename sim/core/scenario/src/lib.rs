//! The inputs and outputs of a run: scenario files, the interface to real clients, and reports.
//!
//! [`scenario`] holds the inputs, and [`results`] builds on it.

pub mod results;
pub mod scenario;
