//! The selection of candidates from the [changes on the servers' side](crate::advice::server).

use rebound_sim::results::{Cause, CheckId, RunReport};

use super::change::CandidateChange;
use crate::advice::server::{HarmSymptoms, ServerChange};
use crate::compare::metrics::Metric;
use crate::compare::report::BehaviourResults;
use crate::compare::variants::ScenarioVariant;

/// Returns the wanted changes that an edit of the scenario can simulate.
pub(super) fn candidate_changes(
    baseline: &ScenarioVariant,
    is_wanted: impl Fn(ServerChange) -> bool,
) -> Vec<CandidateChange> {
    ServerChange::applicable(&baseline.plan, baseline.behaviour)
        .into_iter()
        .filter(|change| is_wanted(*change))
        .filter_map(|change| CandidateChange::of_servers(change, &baseline.plan))
        .collect()
}

fn metric_occurred(results: &BehaviourResults, metric: Metric) -> bool {
    let figure = results.figures.get(metric.name());
    figure.is_some_and(|figure| figure.max > 0)
}

/// Returns the symptoms of the `runs`, which `results` summarizes.
pub(super) fn symptoms<'r>(
    results: &BehaviourResults,
    runs: impl Iterator<Item = &'r RunReport>,
) -> HarmSymptoms {
    let mut symptoms = HarmSymptoms {
        has_outage: metric_occurred(results, Metric::WriteOutage)
            || metric_occurred(results, Metric::ReadOutage),
        has_full_resync: metric_occurred(results, Metric::FullResyncs),
        loses_in_failover: metric_occurred(results, Metric::LostWrites),
        loses_in_restart: runs
            .filter_map(|run| run.causes.get(CheckId::LostWrite.name()))
            .any(|causes| causes.contains_key(Cause::Restart.name())),
        ..HarmSymptoms::default()
    };

    for (error, setting) in [
        ("NOREPLICAS", "min-replicas-to-write"),
        ("CLUSTERDOWN", "cluster-require-full-coverage"),
    ] {
        if results.errors.contains_key(error) {
            symptoms.governing.insert(setting.to_owned());
        }
    }
    symptoms
}
