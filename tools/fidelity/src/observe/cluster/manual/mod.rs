//! Compares real and simulated runs of one fixed `CLUSTER FAILOVER` test: from primary A to its
//! replica B, beside primaries C and D.

pub(super) mod compare;
pub(super) mod model;
pub(super) mod recorded;
pub(super) mod run;

use std::ops::Range;

use rebound_conform::agreement::ComparedAspect;
use rebound_sim::valkey::Behaviour;

use crate::observe::statistics::Millis;
use crate::recording::RecordingFileLine;
use crate::recording::error::RecordingError;
use compare::{RecordedRunsCompleteness, compare_manual_failovers};
use model::model_runs;
use recorded::read_manual_failover;
use run::ManualFailoverHistory;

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
pub fn bus_paths(run: &ManualFailoverHistory) -> String {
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
pub fn compare_manual_recording(
    recording: &[RecordingFileLine],
    version: &'static Behaviour,
) -> Result<Vec<ComparedAspect>, RecordingError> {
    let run = read_manual_failover(recording)?;
    let model = model_runs(version, run.how, &bus_paths(&run), SEEDS);
    let wrong = |error| RecordingError::whole(format!("{error}"), "a bus that can be modelled");
    let model = model.map_err(wrong)?;
    Ok(compare_manual_failovers(
        &[run],
        &model,
        RecordedRunsCompleteness::OneRun,
    ))
}
