//! Statistical comparison of the events in real Sentinel runs with those in simulated runs.

use rebound_conform::agreement::{ComparedAspect, compared_aspect, mismatch_at};
use rebound_conform::statistics::min_median_max;

use super::history::{SentinelHistory, SentinelMilestone};
use crate::observe::containment::{ModelValuesByFact, TimeToMilestone};
use crate::observe::statistics::{Millis, SIGNIFICANCE, expected_range, kuiper_p_value};

/// Timing tolerance. Logs have whole milliseconds, and a process on a shared processor lags.
const SLACK: Millis = 60.0;

/// Compares the history of real Sentinels with the model's histories of the same script.
pub fn compare_histories(
    recorded: &SentinelHistory,
    model: &[SentinelHistory],
) -> Vec<ComparedAspect> {
    vec![
        compare_events(recorded, model),
        compare_times(recorded, model),
    ]
}

/// Reports recorded events that no model run has, and missing events that every model run has.
fn compare_events(recorded: &SentinelHistory, model: &[SentinelHistory]) -> ComparedAspect {
    let events = recorded.by_role();
    let in_model = ModelValuesByFact::with_values(model.iter().map(SentinelHistory::by_role));
    let is_due = |latest| latest + SLACK + recorded.late < recorded.end;
    let differences = in_model.event_differences(&events, is_due);
    compared_aspect("Sentinel events", events.len(), differences)
}

fn compare_times(recorded: &SentinelHistory, model: &[SentinelHistory]) -> ComparedAspect {
    let mut differences = Vec::new();
    let mut compared = 0;
    for of in SentinelMilestone::ALL {
        let Some(real) = recorded.time(of) else {
            continue;
        };
        let in_model: Vec<Millis> = model.iter().filter_map(|run| run.time(of)).collect();
        let step = TimeToMilestone {
            description: of.name().to_owned(),
            at: real,
            took: real,
            slack: SLACK,
        };
        if let Some(range) = expected_range(&in_model) {
            compared += 1;
            differences.extend(step.mismatch_if_out_of_range(range, recorded.late));
        } else {
            differences.push(step.differs_from("never"));
        }
    }
    compared_aspect("when", compared, differences)
}

/// Compares the distribution of each milestone's time over several runs of one script. Milestones
/// that fewer than half of the recorded runs have are skipped.
pub fn compare_distributions(
    recorded: &[SentinelHistory],
    model: &[SentinelHistory],
) -> Vec<ComparedAspect> {
    let compared = |milestone: SentinelMilestone| {
        let times = |runs: &[SentinelHistory]| -> Vec<Millis> {
            runs.iter().filter_map(|run| run.time(milestone)).collect()
        };
        let real = times(recorded);
        let in_model = times(model);
        if 2 * real.len() < recorded.len() {
            return None;
        }

        let p_value = if in_model.is_empty() {
            0.0
        } else {
            kuiper_p_value(&real, &in_model, SLACK)
        };

        let describe = |times: &[Millis]| match min_median_max(times) {
            Some([first, median, last]) => format!("{median:.0} ms ({first:.0} to {last:.0})"),
            None => "never".to_owned(),
        };
        let differs = p_value < SIGNIFICANCE;
        let differences = differs.then(|| mismatch_at(0.0, describe(&real), describe(&in_model)));
        let what = format!("{} recordings: {}", real.len(), milestone.name());
        Some(compared_aspect(what, real.len(), differences))
    };

    SentinelMilestone::ALL
        .into_iter()
        .filter_map(compared)
        .collect()
}
