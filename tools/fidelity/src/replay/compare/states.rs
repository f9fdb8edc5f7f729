//! Comparison of each server's sequence of role, failover state and link state.
//!
//! The recorder polled, so the recorded states must be a subsequence of the model's, and must
//! include every state that lasts long in the model.

use rebound_conform::agreement::ComparedAspect;
use rebound_engine::{Duration, Time};
use rebound_formats::info;
use rebound_sim::valkey::{FailoverState, Role};

use super::{CompareContext, ConformanceCheckBuilder, TimeAlignedReplay};
use crate::recording::{RecordedEvent, RecordingFileLine, time_from_millis};
use crate::replay::replies::InfoReplicationState;

/// A poll every 5 ms cannot miss a state that lasts longer than this plus the recorder's lag.
const VISIBLE_DURATION: Duration = Duration::millis(40);

const OUT_OF_SEQUENCE: &str = "not at this point in the sequence";

/// Returns the recorded states of a server, each with its start time.
pub(super) fn recorded_states(
    recording: &[RecordingFileLine],
    name: &str,
) -> Vec<(Time, InfoReplicationState)> {
    let mut role = Role::Primary;
    let mut failover = FailoverState::NoFailover;
    let mut linked = false;
    let mut states: Vec<(Time, InfoReplicationState)> = Vec::new();
    for line in recording.iter().filter(|line| line.who == name) {
        let RecordedEvent::Info { d } = &line.event else {
            continue;
        };

        // A line holds only the fields that have changed.
        let field = |name: &str| d.get(name).map(|value| value.as_str().unwrap_or(""));
        match field("role") {
            Some("slave") => role = Role::Replica,
            Some(_) => role = Role::Primary,
            None => {}
        }
        if let Some(state) = field("master_failover_state") {
            failover = info::failover_state(state);
        }
        if let Some(link) = field("master_link_status") {
            linked = link == "up";
        }

        let state = InfoReplicationState {
            role,
            failover,
            linked: linked && role == Role::Replica,
        };
        if states.last().is_none_or(|(_, last)| *last != state) {
            states.push((time_from_millis(line.t), state));
        }
    }
    states
}

pub(super) fn compare_run(cx: &CompareContext<'_>, run: &TimeAlignedReplay) -> Vec<ComparedAspect> {
    let nodes = cx.plan.servers.nodes();
    nodes
        .map(|(node, member)| {
            let mut builder = ConformanceCheckBuilder::new(format!(
                "{}: role, failover state and link",
                member.name
            ));
            let recorded = recorded_states(cx.recording, &member.name);
            let all = &run.playback.states[usize::from(node.0)];
            // The recorder starts polling only after the initial sync.
            let begin = recorded.first().map_or(Time::ZERO, |(at, _)| *at);
            let begin = run.time_map.to_model_time(begin);
            let from = all.iter().rposition(|(at, _)| *at <= begin).unwrap_or(0);
            let mut seen = all[from..].to_vec();
            if let Some((at, _)) = seen.first_mut() {
                *at = begin.max(*at);
            }
            compare_states(cx, run, &recorded, &seen, &mut builder);
            builder.finish()
        })
        .collect()
}

/// Reports the recorded states that the model lacks, and the model's lasting states that the
/// recording lacks.
fn compare_states(
    cx: &CompareContext<'_>,
    run: &TimeAlignedReplay,
    recorded: &[(Time, InfoReplicationState)],
    model: &[(Time, InfoReplicationState)],
    builder: &mut ConformanceCheckBuilder,
) {
    let lasting = |index: usize| -> bool {
        let until = model.get(index + 1).map(|(at, _)| *at);
        let until = until.or(run.playback.steps.last().copied());
        until.unwrap_or_default().since(model[index].0) > VISIBLE_DURATION + cx.lag()
    };

    let matched = align_states(recorded, model, &lasting);
    for ((at, state), model_index) in recorded.iter().zip(&matched) {
        if model_index.is_none() {
            builder.add_mismatch(*at, state.to_string(), OUT_OF_SEQUENCE.to_owned());
        }
    }

    for (index, (at, state)) in model.iter().enumerate() {
        if !lasting(index) || matched.contains(&Some(index)) {
            continue;
        }

        // Equal states look like one if the states between them are too short to be seen.
        let is_same_and_matched =
            |other: usize| matched.contains(&Some(other)) && model[other].1 == *state;
        let before = (0..index).rev().find(|other| lasting(*other));
        let after = (index + 1..model.len()).find(|other| lasting(*other));
        if !before.is_some_and(is_same_and_matched) && !after.is_some_and(is_same_and_matched) {
            builder.add_mismatch(*at, OUT_OF_SEQUENCE.to_owned(), state.to_string());
        }
    }

    builder.compared += recorded.len() as u32;
}

/// Returns each recorded state's index in `model`, by a longest common subsequence in which the
/// model's lasting states weigh double.
fn align_states(
    recorded: &[(Time, InfoReplicationState)],
    model: &[(Time, InfoReplicationState)],
    lasting: &impl Fn(usize) -> bool,
) -> Vec<Option<usize>> {
    let rows = recorded.len();
    let columns = model.len();

    // `best[row][column]` is the greatest weight for the states from those indices on.
    let mut best = vec![vec![0_u32; columns + 1]; rows + 1];
    for row in (0..rows).rev() {
        for column in (0..columns).rev() {
            let skip = best[row + 1][column].max(best[row][column + 1]);
            let taken = if recorded[row].1 == model[column].1 {
                best[row + 1][column + 1] + 1 + u32::from(lasting(column))
            } else {
                0
            };
            best[row][column] = skip.max(taken);
        }
    }

    // Follow one best path through the table.
    let mut indices = vec![None; rows];
    let mut row = 0;
    let mut column = 0;
    while row < rows && column < columns {
        if best[row][column] == best[row][column + 1] {
            column += 1;
        } else if best[row][column] == best[row + 1][column] {
            row += 1;
        } else {
            indices[row] = Some(column);
            row += 1;
            column += 1;
        }
    }
    indices
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_state_that_a_poll_missed_is_skipped() {
        let state = |failover| InfoReplicationState {
            role: Role::Primary,
            failover,
            linked: false,
        };
        let none = state(FailoverState::NoFailover);
        let wait = state(FailoverState::WaitForSync);
        let progress = state(FailoverState::InProgress);
        let at = |states: &[InfoReplicationState]| -> Vec<(Time, InfoReplicationState)> {
            states.iter().map(|state| (Time::ZERO, *state)).collect()
        };
        let model = at(&[none, wait, progress, none]);
        let places =
            |recorded: &[InfoReplicationState]| align_states(&at(recorded), &model, &|_| false);
        assert_eq!(places(&[none, progress, none]), [Some(0), Some(2), Some(3)]);
        assert_eq!(places(&[none]).len(), 1);
        let wrong = places(&[progress, wait]);
        assert!(wrong.contains(&None), "{wrong:?}");
    }
}
