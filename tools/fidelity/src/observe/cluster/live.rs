//! Builds and compares the cluster event histories of a real run and of simulated runs.

use rebound_conform::agreement::ComparedAspect;
use rebound_engine::{Duration, Time};
use rebound_sim::scenario::{Plan, StepTiming};

use super::compare::compare_histories;
use super::history::{ClusterHistory, ClusterMilestoneKind};
use super::trace::ClusterTraceSink;
use crate::recording::{RecordedEvent, RecordingFileLine, paired_time};

/// The observations that apply to a single live run. Step durations and the order of events across
/// nodes also depend on the machine's scheduler. Replies to clients are compared by the envelope,
/// with their redirects.
const LIVE_ROWS: [&str; 3] = ["node events", "delays of elections", "final slot owners"];

/// Compares a live run with the model's runs.
pub(crate) fn compare_live(
    driven: &ClusterHistory,
    model: &[ClusterHistory],
) -> Vec<ComparedAspect> {
    let mut observed = compare_histories(std::slice::from_ref(driven), model);
    observed.retain(|observation| LIVE_ROWS.contains(&observation.what.as_str()));
    observed
}

/// Returns the time of the first timed step, or `begins` if there is none.
fn first_step(plan: &Plan, begins: Time) -> Time {
    let times = plan.timeline.iter().filter_map(|item| match item.occasion {
        StepTiming::At(time) => Some(time + item.after),
        StepTiming::When { .. } | StepTiming::Then(_) => None,
    });
    times.min().unwrap_or(begins)
}

/// Drops full resyncs if the two sides timestamp them differently: a real server logs one only when
/// it starts, after `repl-diskless-sync-delay`.
fn drop_delayed_resyncs(plan: &Plan, history: &mut ClusterHistory) {
    let mut nodes = plan.nodes.iter();
    if nodes.any(|node| node.config.repl_diskless_sync_delay > Duration::ZERO) {
        let milestones = &mut history.milestones;
        milestones.retain(|milestone| milestone.what != ClusterMilestoneKind::StartsOver);
    }
}

/// Returns the history of a model run of `plan`.
pub(crate) fn model_history(
    plan: &Plan,
    begins: Time,
    seed: u64,
    trace: &ClusterTraceSink,
) -> ClusterHistory {
    let since = first_step(plan, begins);
    let mut history =
        ClusterHistory::from_trace(format!("seed {seed}"), plan, since, trace.records());
    drop_delayed_resyncs(plan, &mut history);
    history
}

/// Returns the history in the recording of a live run of `plan`.
pub fn live_history(plan: &Plan, recording: &[RecordingFileLine]) -> ClusterHistory {
    let is_done = |line: &&RecordingFileLine| matches!(&line.event, RecordedEvent::Mark { what } if what != "healed");
    let first = recording.iter().find(is_done);
    let begins = first.map_or_else(|| paired_time(recording), |line| line.t);
    // A live recording names the nodes by letters, in the plan's order.
    let name_of = |who: &str| {
        let [letter @ b'A'..=b'Z'] = who.as_bytes() else {
            return who.to_owned();
        };
        let node = plan.nodes.get(usize::from(letter - b'A'));
        node.map_or_else(|| who.to_owned(), |node| node.name.to_lowercase())
    };
    let mut history = ClusterHistory::recorded(plan.name.clone(), recording, begins, name_of).0;
    drop_delayed_resyncs(plan, &mut history);
    // Truncate to the length of the model's runs.
    let lasts = plan.limits.load_until.since(first_step(plan, Time::ZERO));
    history.end = history.end.min(lasts.as_nanos() as f64 / 1e6);
    let end = history.end;
    history.milestones.retain(|milestone| milestone.at <= end);
    history
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_live_row_exists() {
        let held = compare_live(&ClusterHistory::default(), &[ClusterHistory::default()]);
        let rows: Vec<&str> = held.iter().map(|row| row.what.as_str()).collect();
        assert_eq!(rows, LIVE_ROWS);
    }
}
