//! Compares a recorded run of a real cluster, with any topology and actions, with the model.

use std::collections::BTreeMap;
use std::sync::Arc;

use rebound_conform::agreement::ComparedAspect;
use rebound_engine::Time;
use rebound_sim::valkey::Behaviour;
use rebound_sim::{ScenarioRunner, scenario};

use super::compare::{compare_distributions, compare_histories};
use super::history::ClusterHistory;
use super::script::RecordedClusterScenario;
use super::trace::ClusterTraceSink;
use crate::agreement::not_compared_reason;
use crate::observe::containment::compare_with_more_runs;
use crate::observe::live_plan::use_loopback_tcp;
use crate::recording::error::RecordingError;
use crate::recording::{RecordingFileLine, run_name};

/// Limit on the model runs that one recording is compared with.
const MAX_RUNS: u64 = 160;

/// The total number of model runs that several recordings are compared with.
const POOLED_RUNS: u64 = 60;

/// Compares a recording that has `node` lines with the model.
///
/// # Errors
/// Fails if its script cannot be converted to a scenario.
pub(crate) fn compare_any_recording(
    recording: &[RecordingFileLine],
    version: &'static Behaviour,
) -> Result<Vec<ComparedAspect>, RecordingError> {
    let script = RecordedClusterScenario::of(recording)?;
    if !script.is_complete {
        return Ok(skipped_lines(&script, Vec::new()));
    }
    let (history, unparsed) = recorded_history(recording, &script);
    let run = |seeds| model_histories(&script, version, seeds);
    let mut observed = compare_with_more_runs(MAX_RUNS, run, |model| {
        compare_histories(std::slice::from_ref(&history), model)
    })?;
    observed.extend(skipped_lines(&script, unparsed));
    Ok(observed)
}

/// Compares the distributions of election delays and event frequencies over several recordings of
/// one script and version. Returns nothing if a script cannot be reproduced.
///
/// # Errors
/// Fails if a script cannot be converted to a scenario.
pub fn compare_recordings(
    recordings: &[Vec<RecordingFileLine>],
    version: &'static Behaviour,
) -> Result<Vec<ComparedAspect>, RecordingError> {
    let mut recorded = Vec::new();
    let mut model = Vec::new();
    for (index, recording) in (0..).zip(recordings) {
        let script = RecordedClusterScenario::of(recording)?;
        if !script.is_complete {
            return Ok(Vec::new());
        }
        recorded.push(recorded_history(recording, &script).0);
        let runs = POOLED_RUNS / recordings.len() as u64;
        let seeds = index * runs..(index + 1) * runs;
        model.extend(model_histories(&script, version, seeds)?);
    }
    Ok(compare_distributions(&recorded, &model))
}

/// Runs a script in the model once for each number in `runs`.
fn model_histories(
    script: &RecordedClusterScenario,
    version: &'static Behaviour,
    runs: std::ops::Range<u64>,
) -> Result<Vec<ClusterHistory>, RecordingError> {
    let run = |run| {
        let plan = scenario::validate_document(&script.scenario_json(run), "the recorded cluster");
        let mut plan = plan.map_err(|error| {
            RecordingError::whole(format!("{error}"), "a cluster that the model supports")
        })?;
        use_loopback_tcp(&mut plan, script.is_proxied());
        let plan = Arc::new(plan);
        let since = Time((script.start(run) * 1e6) as u64);
        let mut trace = ClusterTraceSink::default();
        ScenarioRunner::new(plan.clone(), version).run(run, &mut trace);
        let name = format!("the model's run {run}");
        let history = ClusterHistory::from_trace(name, &plan, since, trace.records());
        Ok(history)
    };
    runs.map(run).collect()
}

/// Returns the history of a recording and those of `runs` model runs of its script.
///
/// # Errors
/// Fails if the script cannot be converted to a scenario.
pub fn histories(
    recording: &[RecordingFileLine],
    version: &'static Behaviour,
    runs: u64,
) -> Result<(ClusterHistory, Vec<ClusterHistory>), RecordingError> {
    let script = RecordedClusterScenario::of(recording)?;
    let (history, _) = recorded_history(recording, &script);
    Ok((history, model_histories(&script, version, 0..runs)?))
}

/// Returns the history of a recording and the log lines that could not be parsed.
fn recorded_history(
    recording: &[RecordingFileLine],
    script: &RecordedClusterScenario,
) -> (ClusterHistory, Vec<(f64, String)>) {
    let name = run_name(recording);
    ClusterHistory::recorded(name, recording, script.begins, str::to_lowercase)
}

/// Returns one row, with times, for each kind of line that was skipped or could not be parsed.
fn skipped_lines(
    script: &RecordedClusterScenario,
    unparsed: Vec<(f64, String)>,
) -> Vec<ComparedAspect> {
    let unparsed = unparsed.into_iter();
    let unparsed = unparsed.map(|(at, what)| (at, format!("the log's line {what}")));
    let mut kinds: BTreeMap<String, Vec<f64>> = BTreeMap::new();
    for (at, what) in script.skipped.iter().cloned().chain(unparsed) {
        kinds.entry(what).or_default().push(at);
    }
    let rows = kinds.into_iter().map(|(what, at)| {
        let first: Vec<String> = at.iter().take(8).map(|at| format!("{at:.0}")).collect();
        let more = match at.len() - first.len() {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        not_compared_reason(what, format!("left out (at {} ms{more})", first.join(", ")))
    });
    rows.collect()
}
