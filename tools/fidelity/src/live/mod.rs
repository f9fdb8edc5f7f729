//! Live runs: a scenario's timeline and the model's own clients, run against real server processes
//! with fault-injecting proxies between them.

mod clients;
mod cluster_poll;
mod command_log;
mod context;
mod drive;
mod error;
mod lag;
mod lost_writes;
mod net;
mod operator;
mod poll;
mod process;
mod proxy;
mod release;
mod seed;
mod sentinels;
mod stagger;
mod startup;
mod timeline;
mod unblock;
pub mod verdict;

pub use drive::{LiveRunResult, drive};
pub use error::LiveError;
pub use process::cleanup::end_servers_on_signals;
pub use seed::plan_for_seed;
