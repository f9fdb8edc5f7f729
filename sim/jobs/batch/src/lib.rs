//! The jobs that judge and analyse runs: regression checks, comparisons of versions, fault search
//! and the analysis of findings. They build on `rebound-pool`, whose runs and sweeps this crate
//! re-exports.
//!
//! An installed binary does not optimise this crate, so work for each event belongs in the sinks of
//! `rebound-pool`.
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

pub mod baseline;
pub mod bisect;
pub mod cause;
pub mod check;
pub mod compare;
mod counterfactual;
mod delay_search;
pub mod explain;
pub mod finding_name;
pub mod fix;
pub mod own_versions;
pub mod row_changes;
pub mod saved_seed;
pub mod scenario_traits;
pub mod schedule;
mod selected_finding;
pub mod shrink;
pub mod stored;
mod summary;
pub mod swarm;
pub mod sweep_growth;
pub mod symptom;
pub mod trials;

pub use bisect::{BisectOptions, BisectReport, bisect};
pub use cause::{RootCauseOptions, RootCauseReport, cause};
pub use check::{RegressionCheckOptions, check};
pub use compare::{CompareOptions, compare};
pub use counterfactual::unless_refused;
pub use shrink::{ShrinkOptions, ShrinkProgress, ShrinkReport, shrink};
pub use swarm::{FaultSearchOptions, swarm};

pub use rebound_pool::observer::Interruption;
pub use rebound_pool::{
    Error, ProgressListener, Seeds, Shard, SweepOptions, SweepProgress, SweepResult, aim,
    available_threads, files, memo, panics, pool, sample, sweep, verify,
};
use rebound_pool::{checkpoint, error, memory_limit, observer, run_spec, seeds};
