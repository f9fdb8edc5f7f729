//! Statistical comparison of real Sentinel histories with the model's.

use std::collections::BTreeMap;

use super::history::{SentinelHistory, SentinelMilestone};
use crate::agreement::{Observation, difference, observation};
use crate::observe::statistics::{
    Millis, SIGNIFICANCE, expected_range, kuiper_p_value, min_median_max,
};

/// Timing tolerance. Logs have whole milliseconds, and a process on a shared processor lags.
const SLACK: Millis = 60.0;

/// Compares the history of real Sentinels with the model's histories of the same script.
pub fn compare_histories(
    recorded: &SentinelHistory,
    model: &[SentinelHistory],
) -> Vec<Observation> {
    vec![
        compare_events(recorded, model),
        compare_times(recorded, model),
    ]
}

/// Reports recorded events that no model run has, and missing events that every model run has.
fn compare_events(recorded: &SentinelHistory, model: &[SentinelHistory]) -> Observation {
    let said = recorded.by_role();
    let mut in_model: BTreeMap<String, (usize, Millis)> = BTreeMap::new();
    for run in model {
        for (key, at) in run.by_role() {
            let (times, latest) = in_model.entry(key).or_default();
            *times += 1;
            *latest = latest.max(at);
        }
    }
    let mut differences = Vec::new();
    for (key, at) in &said {
        if !in_model.contains_key(key) {
            differences.push(difference(*at, key, "never"));
        }
    }
    let missing = in_model.iter().filter(|(key, (times, latest))| {
        let is_said = said.iter().any(|(said, _)| said == *key);
        *times == model.len() && !is_said && latest + SLACK + recorded.late < recorded.end
    });
    differences.extend(missing.map(|(key, (_, latest))| {
        difference(
            *latest,
            format!("missing: {key}"),
            "in every run, by this time",
        )
    }));
    observation("Sentinel events".to_owned(), said.len(), differences)
}

fn compare_times(recorded: &SentinelHistory, model: &[SentinelHistory]) -> Observation {
    let mut differences = Vec::new();
    let mut compared = 0;
    for of in SentinelMilestone::ALL {
        let Some(real) = recorded.time(of) else {
            continue;
        };
        let in_model: Vec<Millis> = model.iter().filter_map(|run| run.time(of)).collect();
        let Some((least, most)) = expected_range(&in_model) else {
            differences.push(difference(
                real,
                format!("{} after {real:.0} ms", of.name()),
                "never",
            ));
            continue;
        };
        compared += 1;
        let slack = SLACK + recorded.late;
        if real < least - slack || real > most + slack {
            let in_model = format!("after {least:.0} to {most:.0} ms");
            differences.push(difference(
                real,
                format!("{} after {real:.0} ms", of.name()),
                in_model,
            ));
        }
    }
    observation("when".to_owned(), compared, differences)
}

/// Compares the distribution of each milestone's time over several runs of one script. Milestones
/// that fewer than half of the recorded runs have are skipped.
pub fn compare_distributions(
    recorded: &[SentinelHistory],
    model: &[SentinelHistory],
) -> Vec<Observation> {
    let compared = |of: SentinelMilestone| {
        let times = |runs: &[SentinelHistory]| -> Vec<Millis> {
            runs.iter().filter_map(|run| run.time(of)).collect()
        };
        let (real, in_model) = (times(recorded), times(model));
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
        let differences = p_value < SIGNIFICANCE;
        let differences =
            differences.then(|| difference(0.0, describe(&real), describe(&in_model)));
        let what = format!("{} recordings: {}", real.len(), of.name());
        Some(observation(what, real.len(), Vec::from_iter(differences)))
    };
    SentinelMilestone::ALL
        .into_iter()
        .filter_map(compared)
        .collect()
}
