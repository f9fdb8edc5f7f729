//! The core's subcommands. Each reads its arguments, calls the libraries and renders the result.

pub mod bisect;
pub mod cause;
pub mod check;
pub mod compare;
pub mod completions;
pub mod libraries;
pub mod man;
pub mod merge;
pub mod real;
pub mod replay;
pub mod replay_files;
pub mod report;
pub mod run;
pub mod scenarios;
pub mod schema;
pub mod shrink;
pub mod sweep;
pub mod versions;
