//! Minimises a failing run's recorded random choices, by resetting them to their defaults or
//! simplifying their values.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use itertools::Itertools;
use rebound_engine::{ChoiceValue, CompactSort, RandomChoiceName, Schedule};
use rebound_sim::results::RunReport;

use super::candidate::ShrinkCandidate;
use super::edits::{ChoicesToReset, ShrinkEdit, simpler_durations};

/// The kinds of choice that decide what a command is.
const COMMAND_KINDS: [&str; 2] = ["kind", "key"];

/// The kinds of choice that time each command and each segment.
const TIMING_KINDS: [&str; 4] = ["think", "gap", "forward-delay", "backward-delay"];

/// Returns the cost of copying and looking up the choices of a replay, in events of equal duration.
pub(crate) fn replay_cost(schedule: &Schedule) -> u64 {
    4 * schedule.choices.len() as u64
}

/// Returns the client in a choice's subject: `app/0` for `app/0>old`.
pub(super) fn client_of(subject: &str) -> &str {
    subject
        .split_once('>')
        .map_or(subject, |(client, _)| client)
}

/// Returns the parts of a run's schedule that most often suffice for its findings.
///
/// Each timing choice moves all later events, so a finding that survives the loss of all of them
/// may not survive the loss of half.
pub(crate) fn likely_parts(schedule: &Schedule, run: &RunReport) -> impl Iterator<Item = Schedule> {
    let findings = run
        .findings
        .iter()
        .unique_by(|finding| finding.check.name());
    let clients = findings
        .filter_map(|finding| finding.client.as_deref())
        .collect_vec();

    let is_affected = |name: &RandomChoiceName| clients.contains(&client_of(&name.subject));
    let is_command = |name: &RandomChoiceName| COMMAND_KINDS.contains(&name.what.as_str());
    let is_timing = |name: &RandomChoiceName| TIMING_KINDS.contains(&name.what.as_str());
    let is_rare = |name: &RandomChoiceName| !is_command(name) && !is_timing(name);

    let parts = [
        schedule.filtered(&|_, name| is_affected(name) && is_command(name)),
        schedule.filtered(&|_, name| is_rare(name)),
        schedule.filtered(&|_, name| is_affected(name) || is_rare(name)),
        schedule.filtered(&|_, name| !is_timing(name)),
    ];
    let sizes = 1..schedule.choices.len();
    parts
        .into_iter()
        .filter(move |part| sizes.contains(&part.choices.len()))
}

/// Resets all choices of one kind, or about one subject. The largest sets come first.
pub(super) fn reset_by_kind_edits(best: &ShrinkCandidate) -> Vec<ShrinkEdit> {
    let names = || best.choices.choices.keys();
    let kinds = by_count(names().map(|name| name.what.as_str()));
    let subjects = by_count(names().map(|name| name.subject.as_str()));
    let kinds = kinds.into_iter().map(ChoicesToReset::Kind);
    let subjects = subjects.into_iter().map(ChoicesToReset::Subject);
    kinds.chain(subjects).map(ShrinkEdit::Reset).collect()
}

/// Returns each name once, the most frequent first.
fn by_count<'n>(names: impl Iterator<Item = &'n str>) -> Vec<String> {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for name in names {
        *counts.entry(name).or_default() += 1;
    }
    let mut names: Vec<_> = counts.into_iter().collect();
    names.compact_sort_by_key(|(_, count)| Reverse(*count));
    names.into_iter().map(|(name, _)| name.to_owned()).collect()
}

/// Resets each block of `length` consecutive choices.
pub(super) fn reset_block_edits(best: &ShrinkCandidate, length: usize) -> Vec<ShrinkEdit> {
    let all = best.choices.choices.len();
    let starts = (0..all).step_by(length.max(1));
    starts
        .map(|start| ShrinkEdit::Reset(ChoicesToReset::Indices(start..start + length)))
        .collect()
}

/// Replaces each choice's value with simpler ones.
pub(super) fn simpler_value_edits(best: &ShrinkCandidate) -> Vec<ShrinkEdit> {
    let mut edits = Vec::new();
    for (name, answer) in &best.choices.choices {
        let edit = |answer| ShrinkEdit::Choice(name.clone(), answer);
        match *answer {
            ChoiceValue::Time(time) => {
                let simpler = simpler_durations(time).into_iter();
                edits.extend(simpler.map(ChoiceValue::Time).map(edit));
            }
            ChoiceValue::Number(number) => {
                let candidates = [1, 2, number / 2].into_iter();
                let smaller = candidates.filter(|less| (1..number).contains(less));
                edits.extend(smaller.map(ChoiceValue::Number).map(edit));
            }
        }
    }
    edits
}
