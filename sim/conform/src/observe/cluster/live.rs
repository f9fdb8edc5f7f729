//! Cluster histories of a live run and of the model's runs of the same scenario.

use rebound_engine::{Duration, Time};
use rebound_sim::scenario::{Occasion, Plan};
use rebound_sim::valkey::NodeId;

use super::compare::against;
use super::history::{Story, What};
use super::trace::Kept;
use crate::agreement::Observation;
use crate::recording::{Event, Line};

/// The observations that apply to a single live run. Step durations and the order of events across
/// nodes also depend on the machine's scheduler. Replies to clients are compared by the envelope,
/// with their redirects.
const HELD: [&str; 3] = ["node events", "delays of elections", "final slot owners"];

/// Compares a live run with the model's runs.
pub(crate) fn hold(driven: &Story, model: &[Story]) -> Vec<Observation> {
    let mut observed = against(std::slice::from_ref(driven), model);
    observed.retain(|observation| HELD.contains(&observation.what.as_str()));
    observed
}

/// Returns the time of the first timed step, or `begins` if there is none.
fn since(plan: &Plan, begins: Time) -> Time {
    let times = plan.timeline.iter().filter_map(|item| match item.occasion {
        Occasion::At(time) => Some(time + item.after),
        Occasion::When { .. } => None,
    });
    times.min().unwrap_or(begins)
}

/// Drops full resyncs if the two sides timestamp them differently: a real server logs one only when
/// it starts, after `repl-diskless-sync-delay`.
fn leave_out(plan: &Plan, story: &mut Story) {
    let mut nodes = plan.nodes.iter();
    if nodes.any(|node| node.config.repl_diskless_sync_delay > Duration::ZERO) {
        let milestones = &mut story.milestones;
        milestones.retain(|milestone| milestone.what != What::StartsOver);
    }
}

/// Returns the history of a model run of `plan`.
pub(crate) fn modelled(plan: &Plan, begins: Time, seed: u64, kept: &Kept) -> Story {
    let since = since(plan, begins);
    let mut story = Story::modelled(format!("seed {seed}"), plan, since, kept.records());
    leave_out(plan, &mut story);
    story
}

/// Returns the history in the recording of a live run of `plan`.
pub fn driven(plan: &Plan, recording: &[Line]) -> Story {
    let is_done = |line: &&Line| matches!(&line.event, Event::Mark { what } if what != "healed");
    let first = recording.iter().find(is_done);
    let begins = recording.iter().find(|line| line.event == Event::Paired);
    let begins = first.or(begins).map_or(0.0, |line| line.t);
    // A live recording names the nodes by letters, in the plan's order.
    let called = |who: &str| {
        let node = match who.as_bytes() {
            [letter @ b'A'..=b'Z'] => NodeId(u16::from(letter - b'A')),
            _ => return who.to_owned(),
        };
        let node = plan.nodes.get(usize::from(node.0));
        node.map_or_else(|| who.to_owned(), |node| node.name.to_lowercase())
    };
    let mut story = Story::recorded(plan.name.clone(), recording, begins, called).0;
    leave_out(plan, &mut story);
    // Truncate to the length of the model's runs.
    let lasts = plan.limits.load_until.since(since(plan, Time::ZERO));
    story.end = story.end.min(lasts.as_nanos() as f64 / 1e6);
    let end = story.end;
    story.milestones.retain(|milestone| milestone.at <= end);
    story
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_row_that_is_held_is_there() {
        let held = hold(&Story::default(), &[Story::default()]);
        let rows: Vec<&str> = held.iter().map(|row| row.what.as_str()).collect();
        assert_eq!(rows, HELD);
    }
}
