//! Tests of what the core and the optional parts have in common, such as their outputs and the manual.

pub mod action;
pub mod commands;
pub mod documents;
#[cfg(unix)]
pub mod file_system;
pub mod hints;
pub mod hostile;
#[cfg(unix)]
pub mod interruptions;
pub mod library;
pub mod manual;
pub mod mistakes;
pub mod output_paths;
pub mod outputs;
pub mod overwriting;
pub mod rows;
pub mod scenario_formats;
pub mod snapshots;
pub mod spellings;
pub mod widths;
