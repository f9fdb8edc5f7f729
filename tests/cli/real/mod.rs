//! Tests of real servers and programs, and of `test`, `audit`, `serve` and `conform`.

pub mod benchmark;
pub mod conform;
pub mod deciding_facts;
pub mod kept_harm;
#[cfg(target_os = "linux")]
pub mod programs;
#[cfg(target_os = "linux")]
pub mod real_servers;
pub mod serve;
