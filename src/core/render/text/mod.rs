//! Plain-text formatting that the commands and the other renderers share.

pub mod baseline;
pub mod chart;
pub mod check;
pub mod comparison;
pub mod exchange;
pub mod executions;
pub mod fix;
pub mod format;
pub mod former_defaults;
pub mod keep_advice;
pub mod latency;
mod new_output;
pub mod own_versions;
pub mod programs;
pub mod recipe;
pub mod required_steps;
pub mod retest;
pub mod root_cause;
pub mod row;
pub mod run;
pub mod summary;
pub mod sweep;
pub mod table;
pub mod trial;
pub mod width;
