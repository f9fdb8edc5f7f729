//! The thread pool, with the plain jobs on which all others build: single runs and seed sweeps.
//!
//! - [`run_spec`] executes one run, and [`verify`] checks that it is deterministic.
//! - [`pool`] runs many on threads, each with its own world, and [`panics`] catches their panics.
//!   Jobs share results through [`memo`].
//! - [`sweep()`] sums the runs of a range of [`seeds`], whose default size [`sample`] decides.
//! - [`aim`] spends a part of that sample on coincidences that ordinary seeds seldom have.
//! - [`checkpoint`] saves the results of a job so far, through [`files`].
//! - [`sinks`] measure a run from its events.

pub mod aim;
pub mod checkpoint;
pub mod error;
pub mod files;
pub mod memo;
pub mod memory_limit;
pub mod observer;
pub mod panics;
pub mod pool;
mod ranges;
pub mod run_spec;
pub mod sample;
pub mod seeds;
mod shard;
pub mod sinks;
pub mod sweep;
pub mod verify;

pub use error::Error;
pub use observer::ProgressListener;
pub use pool::available_threads;
pub use seeds::Seeds;
pub use shard::Shard;
pub use sweep::{SweepOptions, SweepProgress, SweepResult, sweep};
