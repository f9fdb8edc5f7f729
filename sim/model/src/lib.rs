//! The model of Rebound, a deterministic simulator of Valkey failovers.

pub mod check;
pub mod real;
pub mod trace;
pub mod world;

pub use rebound_client as client;
pub use rebound_scenario::{guests, results, scenario};
pub use rebound_server::{sentinel, text, valkey};
pub use world::Runner;
