//! Comparison of cluster recordings that have any topology and script.

use std::collections::BTreeMap;
use std::sync::Arc;

use rebound_engine::Time;
use rebound_sim::valkey::Behaviour;
use rebound_sim::{Runner, scenario};

use super::compare::{against, distributions};
use super::history::Story;
use super::script::Script;
use super::trace::Kept;
use crate::agreement::{Observation, not_compared};
use crate::observe::live_plan::on_one_machine;
use crate::recording::error::RecordingError;
use crate::recording::{Line, run_name};

/// The initial number of model runs.
const RUNS: u64 = 20;
/// The number of model runs doubles up to this limit while a difference remains, because real
/// servers may show a behaviour that the model has in one run of a hundred.
const MOST: u64 = 160;

/// The total number of model runs that several recordings are compared with.
const TOGETHER: u64 = 60;

/// Compares a recording that has `node` lines with the model.
///
/// # Errors
/// Fails if its script cannot be converted to a scenario.
pub(crate) fn observe_any(
    recording: &[Line],
    behaviour: &'static Behaviour,
) -> Result<Vec<Observation>, RecordingError> {
    let script = Script::of(recording)?;
    if !script.is_whole {
        return Ok(skipped_lines(&script, Vec::new()));
    }
    let (story, unread) = told(recording, &script);
    let mut model = Vec::new();
    let mut observed = loop {
        let known = model.len() as u64;
        model.extend(modelled(&script, behaviour, known..RUNS.max(2 * known))?);
        let observed = against(std::slice::from_ref(&story), &model);
        if model.len() as u64 >= MOST || !observed.iter().any(Observation::differs) {
            break observed;
        }
    };
    observed.extend(skipped_lines(&script, unread));
    Ok(observed)
}

/// Compares the distributions of election delays and event frequencies over several recordings of
/// one script and version. Returns nothing if a script cannot be reproduced.
///
/// # Errors
/// Fails if a script cannot be converted to a scenario.
pub fn together(
    recordings: &[Vec<Line>],
    behaviour: &'static Behaviour,
) -> Result<Vec<Observation>, RecordingError> {
    let (mut recorded, mut model) = (Vec::new(), Vec::new());
    for (place, recording) in (0..).zip(recordings) {
        let script = Script::of(recording)?;
        if !script.is_whole {
            return Ok(Vec::new());
        }
        recorded.push(told(recording, &script).0);
        let runs = TOGETHER / recordings.len() as u64;
        model.extend(modelled(
            &script,
            behaviour,
            place * runs..(place + 1) * runs,
        )?);
    }
    Ok(distributions(&recorded, &model))
}

/// Runs a script in the model once for each number in `runs`.
fn modelled(
    script: &Script,
    behaviour: &'static Behaviour,
    runs: std::ops::Range<u64>,
) -> Result<Vec<Story>, RecordingError> {
    let run = |run| {
        let plan = scenario::parse(&script.scenario(run), "the recorded cluster");
        let mut plan = plan.map_err(|error| {
            RecordingError::whole(format!("{error}"), "a cluster that the model can have")
        })?;
        on_one_machine(&mut plan, script.is_proxied());
        let plan = Arc::new(plan);
        let since = Time((script.start(run) * 1e6) as u64);
        let mut kept = Kept::default();
        Runner::new(plan.clone(), behaviour).run(run, &mut kept);
        let name = format!("the model's run {run}");
        Ok(Story::modelled(name, &plan, since, kept.records()))
    };
    runs.map(run).collect()
}

/// Returns the history of a recording and those of `runs` model runs of its script.
///
/// # Errors
/// Fails if the script cannot be converted to a scenario.
pub fn stories(
    recording: &[Line],
    behaviour: &'static Behaviour,
    runs: u64,
) -> Result<(Story, Vec<Story>), RecordingError> {
    let script = Script::of(recording)?;
    let (story, _) = told(recording, &script);
    Ok((story, modelled(&script, behaviour, 0..runs)?))
}

/// Returns the history of a recording and the log lines that could not be parsed.
fn told(recording: &[Line], script: &Script) -> (Story, Vec<(f64, String)>) {
    let name = run_name(recording);
    Story::recorded(name, recording, script.begins, str::to_lowercase)
}

/// Returns one row, with times, for each kind of line that was skipped or could not be parsed.
fn skipped_lines(script: &Script, unread: Vec<(f64, String)>) -> Vec<Observation> {
    let unread = unread.into_iter();
    let unread = unread.map(|(at, what)| (at, format!("the log's line {what}")));
    let mut kinds: BTreeMap<String, Vec<f64>> = BTreeMap::new();
    for (at, what) in script.left_out.iter().cloned().chain(unread) {
        kinds.entry(what).or_default().push(at);
    }
    let rows = kinds.into_iter().map(|(what, at)| {
        let first: Vec<String> = at.iter().take(8).map(|at| format!("{at:.0}")).collect();
        let more = match at.len() - first.len() {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        not_compared(what, format!("left out (at {} ms{more})", first.join(", ")))
    });
    rows.collect()
}
