//! Comparison of cluster recordings with the model.
//!
//! Cluster nodes gossip on their own timers, so a recording is not replayed step by step. Its
//! script runs in the model under many seeds, and the recorded behaviour must be among the results.
//!
//! A recording with `node` lines may have any topology and script. Both sides are reduced to a
//! [`Story`], and [`compare_histories`] compares those. A recording without them has three
//! primaries and one replica that receives `CLUSTER FAILOVER`, optionally with `FORCE` or
//! `TAKEOVER`; [`compare_manual_recording`] compares the replies in each phase of that failover.

mod against;
mod compare;
mod driven;
mod logs;
mod model;
mod recorded;
mod run;
mod script;
mod story;
mod traced;
mod whole;

use std::ops::Range;

pub use against::{against, distributions};
pub use compare::{Known, Sets, facts, observations, sets};
pub use driven::driven;
pub(crate) use driven::{hold, modelled as story_of};
pub use model::model_runs;
pub(crate) use recorded::is_cluster;
pub use recorded::read;
pub use run::{Mark, Millis, Op, Run, Step};
pub use script::describes_itself;
pub use story::{Milestone, Story, What};
pub use traced::Kept;
pub(crate) use whole::observe_any;
pub use whole::{stories, together};

use super::agreement::Observation;
use super::error::RecordingError;
use super::recording::Line;
use rebound_sim::valkey::Behaviour;

/// The seeds with which the model runs a recorded manual failover.
pub const SEEDS: Range<u64> = 0..20;

/// Pairs of events that are separated by exactly one bus packet.
const PACKETS: [(&str, &str); 4] = [
    ("b accepted", "a paused"),
    ("a paused", "b told-offset"),
    ("b election", "c voted"),
    ("b won", "a demoted"),
];

/// A bus latency below this counts as plain loopback.
const SLOW_MS: Millis = 50.0;

/// Returns the `network.paths` entries that reproduce the recorded bus latency. The recording does
/// not state the latency, so it is estimated from the fastest packet and rounded to 10 ms.
pub fn paths_of(run: &Run) -> String {
    let took = PACKETS
        .iter()
        .filter_map(|(from, to)| run.between(from, to));
    let least = took.fold(Millis::INFINITY, Millis::min);
    if !(SLOW_MS..Millis::INFINITY).contains(&least) {
        return String::new();
    }
    let latency = (least / 10.0).round() * 10.0;
    format!(r#"{{"from": "bus", "to": "bus", "latency": "{latency}ms"}}"#)
}

/// Compares the recording of a manual failover with the model.
///
/// # Errors
/// Fails if the recording has another script, or its logs do not mention the failover.
pub fn observe(
    recording: &[Line],
    behaviour: &'static Behaviour,
) -> Result<Vec<Observation>, RecordingError> {
    let run = read(recording)?;
    let model = model_runs(behaviour, run.how, &paths_of(&run), SEEDS);
    let wrong = |error| RecordingError::whole(format!("{error}"), "a bus that can be modelled");
    let model = model.map_err(wrong)?;
    Ok(observations(&[run], &model, Known::OneRun))
}

#[cfg(test)]
mod tests;
