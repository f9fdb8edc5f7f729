//! Runs a Valkey failover scenario deterministically and reports what went wrong.
//!
//! ```
//! use std::sync::Arc;
//!
//! use rebound_sim::ScenarioRunner;
//! use rebound_sim::results::{CheckId, Verdict};
//! use rebound_sim::scenario::{version_named, parse};
//! use rebound_sim::trace::NoTrace;
//!
//! // A FAILOVER during which the path from the old primary to the new one stalls.
//! let scenario = r#"{
//!     "name": "slow-handover",
//!     "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
//!     "clients": [{"name": "readers", "count": 4, "start": "old", "library": "warm",
//!                  "workload": {"mix": {"get": 1}}}],
//!     "timeline": [
//!         {"at": "1s", "do": {"command": {"node": "old", "run": ["FAILOVER TO new 6379"]}}},
//!         {"when": {"node": "old", "failover_state": "failover-in-progress"},
//!          "do": {"clog": {"from": "old", "to": "new", "lasts": "200ms"}}}
//!     ],
//!     "phases": {"load_until": "8s"}
//! }"#;
//! let plan = Arc::new(parse(scenario, "slow-handover.json")?);
//!
//! // A runner is built once, and runs any number of seeds.
//! let mut runner = ScenarioRunner::new(plan, version_named("8.0.0-rc1")?);
//! let report = runner.run(1, &mut NoTrace);
//!
//! for finding in &report.findings {
//!     println!("{}: {}", finding.check.name(), finding.why);
//! }
//! assert_eq!(report.verdict, Verdict::Flagged);
//! assert_eq!(report.findings[0].check, CheckId::Bounce);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # Modules
//!
//! | module | crate | contents |
//! |---|---|---|
//! | [`world`] | this one | The [`ScenarioRunner`], which connects servers, clients, network and faults |
//! | [`check`] | this one | The safety and liveness checks |
//! | [`inspection`] | this one | The state of nodes that checks need and the trace lacks |
//! | [`trace`] | this one | Trace events, their hash, and the sinks that receive them |
//! | [`real`] | this one | The interface for running real server processes instead of the model |
//! | [`valkey`], [`sentinel`], [`text`] | `rebound-server` | The server and Sentinel state machines |
//! | [`client`] | `rebound-client` | The client state machine and its library policies |
//! | [`scenario`], [`results`] | `rebound-scenario` | Scenario files, reports, and the interface for real clients |
//!
//! Virtual time and randomness come from `rebound-engine`, and TCP from `rebound-net`.

pub mod check;
pub mod dns;
pub mod inspection;
pub use check::observed;
pub mod real;
pub mod trace;
pub mod world;

pub use rebound_client as client;
pub use rebound_diagnosis::harm_change;
pub use rebound_scenario::{results, scenario};
pub use rebound_server::{sentinel, text, valkey};
pub use world::ScenarioRunner;
