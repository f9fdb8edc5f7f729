//! Bounded model checking of a scenario.
//!
//! A run samples one interleaving of events. An exploration enumerates all of them within bounds:
//! which message arrives next, when a client starts, when the operator acts, which connection
//! breaks, which process crashes, and when a timer fires. It uses the same server and client models
//! as a run, and [`stateright`] for the search.
//!
//! ```
//! use std::sync::Arc;
//!
//! use rebound_explore::{RequestedSearchBounds, ExploreOptions, explore};
//!
//! let text = r#"{
//!     "name": "failover",
//!     "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
//!     "clients": [{"name": "app", "library": "warm"}],
//!     "timeline": [{"at": "1s", "do": {"command": {"node": "old", "run": ["FAILOVER"]}}}]
//! }"#;
//! let plan = Arc::new(rebound_sim::scenario::parse(text, "failover.json")?);
//! let options = ExploreOptions {
//!     version: rebound_sim::scenario::version_named("8.0.0-rc1")?,
//!     asked: RequestedSearchBounds {
//!         clients: Some(1),
//!         commands: Some(1),
//!         ..RequestedSearchBounds::default()
//!     },
//!     check: None,
//!     most_states: 10_000,
//!     most_bytes: 1_000_000_000,
//!     plan,
//! };
//! let report = explore(&options, &mut ())?;
//! let bounce = &report.checks[0];
//! assert!(bounce.broken.as_ref().is_some_and(|found| found.run.is_some()));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod bounds;
mod clients;
mod describe;
mod freshness;
mod interned;
mod model;
mod output;
mod report;
mod scenario;
mod search;
mod state;
mod step;
#[cfg(test)]
mod tests;
mod timed_run;
mod timers;
mod transition;
mod violations;
mod wire;

pub use bounds::{ExplorationBounds, RequestedSearchBounds};
pub use report::{
    CheckVerdict, Counterexample, EarlyStopDetails, ExploreReport, ExploreStopReason,
};
pub use search::{ExploreOptions, ExploreProgress, browse, explore};
