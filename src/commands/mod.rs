//! The subcommands. Each reads its arguments, calls the libraries and renders the result.

pub mod audit;
pub mod bisect;
pub mod cause;
pub mod check;
pub mod check_history;
pub mod compare;
pub mod completions;
pub mod conform;
pub mod drill;
pub mod explore;
pub mod init;
pub mod libraries;
pub mod man;
pub mod merge;
pub mod mutate;
pub mod replay;
mod replay_files;
pub mod report;
pub mod run;
pub mod scenarios;
pub mod schema;
pub mod serve;
pub mod shrink;
pub mod sweep;
pub mod test;
pub mod tui;
pub mod versions;
