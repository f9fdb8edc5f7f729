//! Comparison of recorded runs of real Sentinels with the model.
//!
//! Like cluster nodes, Sentinels make their own random choices. The recorded script therefore runs
//! in the model under many seeds, and the recorded behaviour must be among the results. Both sides
//! are reduced to a [`SentinelHistory`].

mod compare;
mod history;
mod logs;
mod script;
mod trace;

use std::sync::Arc;

use rebound_conform::agreement::ComparedAspect;
use rebound_engine::{Duration, Time};
use rebound_sim::ScenarioRunner;
use rebound_sim::scenario::{self, Plan};
use rebound_sim::sentinel::SentinelConfig;
use rebound_sim::trace::Record;
use rebound_sim::valkey::Behaviour;

use super::containment::compare_with_more_runs;
use super::live_plan::use_loopback_tcp;
use super::statistics::Millis;
use crate::recording::error::RecordingError;
use crate::recording::{RecordedEvent, RecordingFileLine};

pub use compare::{compare_distributions, compare_histories};
pub use history::{
    ClientOutcomeHistory, LIBRARIES, SentinelHistory, SentinelLogEntry, SentinelMilestone,
};
pub(crate) use logs::SentinelLogNameMap;
pub use script::RecordedSentinelScenario;
pub(crate) use trace::SentinelTraceSink;

/// Limit on the model runs that one recording is compared with.
const MAX_RUNS: u64 = 1_280;

/// Returns whether a recording has Sentinels.
pub(crate) fn has_sentinels(recording: &[RecordingFileLine]) -> bool {
    let mut lines = recording.iter();
    lines.any(|line| matches!(line.event, RecordedEvent::Sentinels { .. }))
}

/// Compares a recording that has Sentinels with the model.
///
/// # Errors
/// Fails if its script cannot be converted to a scenario.
pub(crate) fn compare_recording(
    recording: &[RecordingFileLine],
    version: &'static Behaviour,
) -> Result<Vec<ComparedAspect>, RecordingError> {
    let script = RecordedSentinelScenario::of(recording)?;
    let history = SentinelHistory::from_recording(recording, &script);
    let plan = plan_of(&script)?;
    let begins = script.first_action_time();
    let run = |seeds| Ok(model_histories(plan.clone(), begins, version, seeds));
    compare_with_more_runs(MAX_RUNS, run, |model| compare_histories(&history, model))
}

/// Returns the Sentinel history of a live run on a machine whose largest lag was `late`.
pub fn live_history(plan: &Plan, records: &[Record], late: Duration) -> SentinelHistory {
    SentinelHistory {
        late: late.as_nanos() as Millis / 1e6,
        ..SentinelHistory::from_trace(plan, Time::ZERO, records)
    }
}

/// Returns the history of a recording and those of the model's runs of its script. `change` can
/// alter the rules of the model's Sentinels.
///
/// # Errors
/// Fails if the script cannot be converted to a scenario.
pub fn histories(
    recording: &[RecordingFileLine],
    version: &'static Behaviour,
    runs: std::ops::Range<u64>,
    change: impl Fn(&mut SentinelConfig),
) -> Result<(SentinelHistory, Vec<SentinelHistory>), RecordingError> {
    let script = RecordedSentinelScenario::of(recording)?;
    let history = SentinelHistory::from_recording(recording, &script);
    let mut plan = plan_of(&script)?;
    if let Some(sentinel) = &mut plan.sentinel {
        change(&mut sentinel.config);
    }
    let model = model_histories(plan, script.first_action_time(), version, runs);
    Ok((history, model))
}

/// Converts a recording's script to a plan.
fn plan_of(script: &RecordedSentinelScenario) -> Result<Plan, RecordingError> {
    let plan = scenario::validate_document(&script.scenario(), "the recorded Sentinels");
    let mut plan = plan.map_err(|error| {
        RecordingError::whole(format!("{error}"), "Sentinels that the model supports")
    })?;
    use_loopback_tcp(&mut plan, false);
    Ok(plan)
}

/// Runs `plan` with each seed in `runs`, and returns the Sentinel histories from `begins` on.
pub fn model_histories(
    plan: Plan,
    begins: Time,
    version: &'static Behaviour,
    runs: std::ops::Range<u64>,
) -> Vec<SentinelHistory> {
    let plan = Arc::new(plan);
    let mut runner = ScenarioRunner::new(plan.clone(), version);
    let run = |seed| {
        let mut trace = SentinelTraceSink::default();
        let report = runner.run(seed, &mut trace);
        let mut history = SentinelHistory::from_trace(&plan, begins, &trace.0);
        history.writes.1 = report.writes.lost;
        history
    };
    runs.map(run).collect()
}
