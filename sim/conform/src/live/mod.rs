//! Live runs: a scenario's timeline and the model's own clients, run against real server processes
//! with fault-injecting proxies between them.
//!
//! This is the only module of the crate that reads the wall clock.

#![allow(
    clippy::disallowed_types,
    reason = "real servers run by the machine's clock"
)]

pub mod become_server;
mod binary;
mod blind;
mod bus;
mod carry;
mod clients;
mod door;
mod drive;
mod error;
mod formation;
pub mod judge;
mod keys;
mod lateness;
mod line;
mod operator;
mod ops;
mod orphans;
mod pair;
mod paths;
mod poll;
mod pops;
mod ports;
mod proxy;
mod script;
mod seed;
mod sentinels;
mod server;
mod stage;
mod stagger;
mod views;

pub use binary::Binary;
pub use drive::{LiveRun, drive};
pub use error::LiveError;
pub use orphans::end_servers_on_signals;
pub use seed::fixed;
