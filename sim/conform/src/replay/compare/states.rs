//! Comparison of each server's sequence of role, failover state and link state.
//!
//! The recorder polled, so the recorded states must be a subsequence of the model's, and must
//! include every state that lasts long in the model.

use rebound_engine::{Duration, Time};
use rebound_host::info;
use rebound_sim::valkey::{FailoverState, Role};

use super::{CompareContext, ConformanceCheckBuilder, TimeAlignedReplay};
use crate::agreement::ComparedAspect;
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
    for ((at, state), place) in recorded.iter().zip(&matched) {
        if place.is_none() {
            builder.add_mismatch(*at, state.to_string(), OUT_OF_SEQUENCE.to_owned());
        }
    }
    for (index, (at, state)) in model.iter().enumerate() {
        let seen = matched.contains(&Some(index)) || {
            let seen = |other: &usize| matched.contains(&Some(*other)) && model[*other].1 == *state;
            let unseen = |other: &usize| !lasting(*other);
            // Equal states look like one if the states between them are too short to be seen.
            let before = (0..index).rev().find(|other| !unseen(other));
            let after = (index + 1..model.len()).find(|other| !unseen(other));
            before.as_ref().is_some_and(seen) || after.as_ref().is_some_and(seen)
        };
        if lasting(index) && !seen {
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
    let (rows, columns) = (recorded.len(), model.len());
    let mut best = vec![vec![0_u32; columns + 1]; rows + 1];
    for r in (0..rows).rev() {
        for m in (0..columns).rev() {
            let skip = best[r + 1][m].max(best[r][m + 1]);
            let taken = if recorded[r].1 == model[m].1 {
                best[r + 1][m + 1] + 1 + u32::from(lasting(m))
            } else {
                0
            };
            best[r][m] = skip.max(taken);
        }
    }
    let mut places = vec![None; rows];
    let (mut r, mut m) = (0, 0);
    while r < rows && m < columns {
        if best[r][m] == best[r][m + 1] {
            m += 1;
        } else if best[r][m] == best[r + 1][m] {
            r += 1;
        } else {
            places[r] = Some(m);
            (r, m) = (r + 1, m + 1);
        }
    }
    places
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
