//! The subcommands for real processes, and their share of `compare` and `merge`.

pub mod audit;
pub mod benchmark;
pub mod conform;
pub mod merge;
pub mod serve;
pub mod test;
