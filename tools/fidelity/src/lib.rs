//! Tests of Rebound's model against real Valkey servers that run on the wall clock, live or
//! recorded. Unlike `rebound conform`, they do not rely on the simulated kernel.
//!
//! A recording is one run of two or more servers: its script, and the observed behaviour of
//! clients, operators and servers. [`parse`] reads a recording and [`compare_recording`] compares
//! it with the model.
//!
//! - [`recording`] defines the file format.
//! - A recording of standalone servers is replayed step by step on [`rebound_harness`].
//! - Runs with random timing are compared statistically with many model runs: by [`cluster`], by
//!   [`sentinels`], and for a live run by a [`ReferenceModelRuns`] and by [`distributions`].
//! - [`live`] starts real servers in real time, runs a scenario on them and records it.

mod agreement;
mod dispatch;
pub mod live;
mod observe;
pub mod recording;
mod replay;

pub use agreement::{agreement_table, agreement_title, format_observations, not_compared_reason};
pub use dispatch::compare_recording;
pub use observe::envelope::ReferenceModelRuns;
pub use observe::findings::{LiveFindings, check_live_support, run_checks};
pub use observe::live_plan::after_warm_up;
pub use observe::observed::{ObservedHandshake, ObservedRun};
pub use observe::{cluster, distributions, sentinels};
pub use recording::error::RecordingError;
pub use recording::parser::parse;
