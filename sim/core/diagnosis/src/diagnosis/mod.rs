//! Typed conclusions about a run. Each is constructed only from the facts that prove it.
//!
//! At each instant of an outage, `phases` asks what prevents the next request from succeeding. Either
//! no primary can serve it (`servers`, which asks `sentinel` or `cluster` why none has taken over), or
//! the client does not know that primary or cannot reach it (`client`).
//!
//! Only a modelled client reports what it waits for. Every client has traffic, in which `attempts`
//! finds the failed attempts and the loops of `redirects`. The time between two attempts is charged
//! to the first one (`failures`).

pub(crate) mod attempts;
mod breakdown;
mod client;
pub(crate) mod cluster;
pub mod deciding;
mod detection;
mod failover_delays;
pub(crate) mod failures;
pub mod findings;
pub(crate) mod knowledge;
pub(crate) mod obstacle;
pub mod origins;
pub mod owners;
mod phases;
pub(crate) mod redirects;
pub(crate) mod remedy;
pub(crate) mod sentinel;
pub(crate) mod servers;
mod subscribers;
pub mod unsettled;
mod view;

pub use breakdown::FailoverPhase;
pub use obstacle::OutagePhaseCause;
pub use phases::{DiagnosedOutage, OutageSpread};
