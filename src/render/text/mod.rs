//! Plain-text formatting that the commands and the other renderers share.

pub mod audit;
pub mod baseline;
pub mod benchmark;
pub mod chart;
pub mod comparison;
pub mod exchange;
pub mod executions;
mod failed_run;
mod failed_run_summary;
pub mod fix;
pub mod format;
pub mod latency;
mod new_output;
pub mod on_request;
pub mod own_versions;
pub mod programs;
pub mod recipe;
pub mod required_steps;
pub mod retest;
pub mod root_cause;
pub mod row;
pub mod suite;
pub mod suite_terminal;
pub mod summary;
pub mod table;
pub mod trial;
pub mod width;
