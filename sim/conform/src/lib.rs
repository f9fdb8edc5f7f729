//! Conformance testing: comparison of Rebound's model with real Valkey servers.
//!
//! A recording is one run of two or more servers: its script, and the observed behaviour of
//! clients, operators and servers. [`parse`] reads a recording and [`compare_recording`] compares
//! it with the model.
//!
//! - [`recording`] defines the file format.
//! - A recording of standalone servers is replayed step by step on the [`harness`], which also
//!   drives the model's servers in tests.
//! - Runs with random timing are compared statistically with many model runs: by [`cluster`], by
//!   [`sentinels`], and for a live run by an [`Envelope`] and by [`distributions`].
//! - [`live`] starts real servers, runs a scenario on them and records it.

mod agreement;
pub mod answer;
mod as_driven;
pub mod bench;
mod clients;
pub mod cluster;
mod compact;
mod compare;
mod dispatch;
pub mod distributions;
mod envelope;
mod error;
mod evidence;
mod findings;
pub mod live;
mod load;
mod members;
mod milestones;
pub mod recording;
mod replay;
mod replies;
mod script;
mod seen;
pub mod sentinels;
mod statistics;
mod talk;
mod time_map;
mod words;

pub use agreement::{Agreement, Difference, Observation, Outcome, rows};
pub use as_driven::at_peace;
pub use compact::compact;
pub use dispatch::against_model;
pub use envelope::Envelope;
pub use error::RecordingError;
pub use findings::{Judged, judge, judged_live};
pub use load::parse;
pub use seen::{Exchange, Seen};
