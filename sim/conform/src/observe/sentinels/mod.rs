//! Comparison of Sentinel recordings with the model.
//!
//! Like cluster nodes, Sentinels make their own random choices. The recorded script therefore runs
//! in the model under many seeds, and the recorded behaviour must be among the results. Both sides
//! are reduced to a [`Story`].

mod compare;
mod history;
mod logs;
mod script;
mod trace;

use std::sync::Arc;

use rebound_engine::{Duration, Time};
use rebound_sim::Runner;
use rebound_sim::scenario::{self, Plan};
use rebound_sim::sentinel::SentinelConfig;
use rebound_sim::trace::Record;
use rebound_sim::valkey::Behaviour;

use super::live_plan::on_one_machine;
use super::statistics::Millis;
use crate::agreement::Observation;
use crate::recording::error::RecordingError;
use crate::recording::{Event, Line};

pub use compare::{against, distributions};
pub use history::{Client, LIBRARIES, Said, Story, Time as TimeOf};
pub(crate) use logs::Names;
pub use script::Script;
pub(crate) use trace::Kept;

/// The initial number of model runs.
const RUNS: u64 = 20;
/// The number of model runs doubles up to this limit while a difference remains.
const MOST: u64 = 1_280;

/// Returns whether a recording has Sentinels.
pub(crate) fn has_sentinels(recording: &[Line]) -> bool {
    let mut lines = recording.iter();
    lines.any(|line| matches!(line.event, Event::Sentinels { .. }))
}

/// Compares a recording that has Sentinels with the model.
///
/// # Errors
/// Fails if its script cannot be converted to a scenario.
pub(crate) fn observe(
    recording: &[Line],
    behaviour: &'static Behaviour,
) -> Result<Vec<Observation>, RecordingError> {
    let script = Script::of(recording)?;
    let story = Story::recorded(recording, &script);
    let plan = plan_of(&script)?;
    let mut model = Vec::new();
    loop {
        let known = model.len() as u64;
        let more = known..RUNS.max(2 * known);
        model.extend(told(plan.clone(), script.begins(), behaviour, more));
        let observed = against(&story, &model);
        if model.len() as u64 >= MOST || !observed.iter().any(Observation::differs) {
            return Ok(observed);
        }
    }
}

/// Returns the Sentinel history of a live run on a machine whose largest lag was `late`.
pub fn driven(plan: &Plan, records: &[Record], late: Duration) -> Story {
    Story {
        late: late.as_nanos() as Millis / 1e6,
        ..Story::told(plan, Time::ZERO, records)
    }
}

/// Returns the history of a recording and those of the model's runs of its script. `change` can
/// alter the rules of the model's Sentinels.
///
/// # Errors
/// Fails if the script cannot be converted to a scenario.
pub fn stories(
    recording: &[Line],
    behaviour: &'static Behaviour,
    runs: std::ops::Range<u64>,
    change: impl Fn(&mut SentinelConfig),
) -> Result<(Story, Vec<Story>), RecordingError> {
    let script = Script::of(recording)?;
    let story = Story::recorded(recording, &script);
    let mut plan = plan_of(&script)?;
    if let Some(sentinel) = &mut plan.sentinel {
        change(&mut sentinel.config);
    }
    Ok((story, told(plan, script.begins(), behaviour, runs)))
}

/// Converts a recording's script to a plan.
fn plan_of(script: &Script) -> Result<Plan, RecordingError> {
    let plan = scenario::parse(&script.scenario().to_string(), "the recorded Sentinels");
    let mut plan = plan.map_err(|error| {
        RecordingError::whole(format!("{error}"), "Sentinels that the model can have")
    })?;
    on_one_machine(&mut plan, false);
    Ok(plan)
}

/// Runs `plan` with each seed in `runs`, and returns the Sentinel histories from `begins` on.
pub fn told(
    plan: Plan,
    begins: Time,
    behaviour: &'static Behaviour,
    runs: std::ops::Range<u64>,
) -> Vec<Story> {
    let plan = Arc::new(plan);
    let mut runner = Runner::new(plan.clone(), behaviour);
    let run = |seed| {
        let mut kept = Kept::default();
        let report = runner.run(seed, &mut kept);
        let mut story = Story::told(&plan, begins, &kept.0);
        story.writes.1 = report.writes.lost;
        story
    };
    runs.map(run).collect()
}
