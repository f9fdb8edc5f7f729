//! The text of audits, benchmarks and tests.

pub mod audit;
pub mod audit_document;
pub mod benchmark;
mod failed_run;
mod failed_run_summary;
pub mod on_request;
pub mod suite;
mod suite_coverage;
pub mod suite_terminal;
