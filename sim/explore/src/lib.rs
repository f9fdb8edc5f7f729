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
//! use rebound_explore::{Asked, ExploreOptions, explore};
//!
//! let text = r#"{
//!     "name": "failover",
//!     "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
//!     "clients": [{"name": "app", "policy": "warm"}],
//!     "timeline": [{"at": "1s", "do": {"command": {"node": "old", "run": ["FAILOVER"]}}}]
//! }"#;
//! let plan = Arc::new(rebound_sim::scenario::parse(text, "failover.json")?);
//! let options = ExploreOptions {
//!     behaviour: rebound_sim::scenario::behaviour_named("8.0.0-rc1")?,
//!     asked: Asked { clients: Some(1), commands: Some(1), ..Asked::default() },
//!     check: None,
//!     most_states: 10_000,
//!     most_bytes: 1_000_000_000,
//!     threads: 1,
//!     plan,
//! };
//! let report = explore(&options, &mut ())?;
//! let bounce = &report.checks[0];
//! assert!(bounce.broken.as_ref().is_some_and(|order| order.run.is_some()));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod bounds;
mod calls;
mod found;
mod model;
mod moment;
mod report;
mod search;
mod setting;
mod state;
mod step;
#[cfg(test)]
mod tests;
mod timed;
mod waiting;
mod wire;
mod words;
mod written;

pub use bounds::{Asked, Bounds};
pub use report::{Counterexample, ExploreReport, Explored, Limit, Stopped};
pub use search::{ExploreOptions, ExploreProgress, browse, explore};
