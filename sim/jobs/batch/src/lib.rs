//! Batch jobs over Rebound's model: seed sweeps, comparisons of behaviours, regression checks,
//! fault search, audits of real builds, and the analysis of findings.
//!
//! Each job, such as [`sweep()`], [`compare()`] or [`check()`], is a function that takes options
//! and an [`ProgressListener`], and returns its result or an [`Error`]. Jobs run on a [`pool`] of threads,
//! each with its own simulated world. Results depend on neither the number of threads nor the wall
//! clock, which only decides when progress is reported, when a checkpoint is written, and when a
//! time limit is reached.
//!
//! ```
//! use std::sync::Arc;
//!
//! use rebound_batch::{SweepOptions, sweep};
//!
//! let text = r#"{"name": "idle", "nodes": [{"name": "a"}]}"#;
//! let plan = Arc::new(rebound_sim::scenario::parse(text, "idle.json")?);
//! let options = SweepOptions::new(plan, "0..20".parse()?);
//! let swept = sweep(&options, &mut ())?;
//! assert_eq!(swept.report.verdicts.clean, 20);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

pub mod audit;
pub mod baseline;
pub mod benchmark;
pub mod bisect;
pub mod cause;
pub mod check;
mod checkpoint;
pub mod compare;
mod counterfactual;
mod delay_search;
mod error;
pub mod explain;
pub mod files;
mod finding_name;
pub mod fix;
mod harm_sink;
pub mod mutate;
mod observer;
pub mod own_versions;
pub mod panics;
pub mod pool;
mod ranges;
pub mod rediscover;

mod memory_limit;
pub mod program_test;
pub mod row_changes;
mod run_spec;
mod saved_seed;
pub mod schedule;
mod seeds;
mod selected_finding;
mod shard;
pub mod shrink;
pub mod stored;
mod summary;
pub mod swarm;
mod sweep;
pub mod trials;
pub mod verify;

pub use bisect::{BisectOptions, BisectReport, bisect};
pub use cause::{RootCauseOptions, RootCauseReport, cause};
pub use check::{RegressionCheckOptions, check};
pub use compare::{CompareOptions, compare};
pub use error::Error;
pub use mutate::{MutateOptions, MutateProgress, MutateReport, mutate};
pub use observer::ProgressListener;
pub use pool::available_threads;
pub use seeds::Seeds;
pub use shard::Shard;
pub use shrink::{ShrinkOptions, ShrinkProgress, ShrinkReport, shrink};
pub use swarm::{FaultSearchOptions, swarm};
pub use sweep::{SweepOptions, SweepProgress, SweepResult, sweep};
