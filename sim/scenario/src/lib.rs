//! The inputs and outputs of a run: scenario files, external clients and reports.

pub mod guests;
pub mod results;
pub mod scenario;
