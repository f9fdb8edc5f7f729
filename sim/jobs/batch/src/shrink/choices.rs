//! Minimises a failing run's recorded random choices, by resetting them to their defaults or
//! simplifying their values.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use std::sync::Arc;

use rebound_engine::{ChoiceValue, CompactSort, RandomChoiceName};

use super::candidate::ShrinkCandidate;
use super::edits::{ChoicesToReset, ShrinkEdit, simpler_durations};

/// Resets all choices of one kind, or about one subject. The largest sets come first.
pub(super) fn reset_by_kind_edits(best: &ShrinkCandidate) -> Vec<ShrinkEdit> {
    let names = || best.choices.choices.keys();
    let kinds = by_count(names().map(|name| &name.what));
    let subjects = by_count(names().map(|name| &name.subject));
    let kinds = kinds.into_iter().map(ChoicesToReset::Kind);
    let subjects = subjects.into_iter().map(ChoicesToReset::Subject);
    kinds.chain(subjects).map(ShrinkEdit::Reset).collect()
}

/// Returns each name once, the most frequent first.
pub(crate) fn by_count<'n>(names: impl Iterator<Item = &'n String>) -> Vec<String> {
    let mut counts: BTreeMap<&String, usize> = BTreeMap::new();
    for name in names {
        *counts.entry(name).or_default() += 1;
    }
    let mut names: Vec<_> = counts.into_iter().collect();
    names.compact_sort_by_key(|(_, count)| Reverse(*count));
    names.into_iter().map(|(name, _)| name.clone()).collect()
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
    let schedule = &*best.choices;
    let simpler = |answer: &ChoiceValue| -> Vec<ChoiceValue> {
        match answer {
            ChoiceValue::Time(time) => simpler_durations(*time)
                .into_iter()
                .map(ChoiceValue::Time)
                .collect(),
            ChoiceValue::Number(number) => {
                let less = [1, 2, number / 2]
                    .into_iter()
                    .filter(|less| (1..*number).contains(less));
                less.map(ChoiceValue::Number).collect()
            }
        }
    };
    let with = |(name, answer): (&RandomChoiceName, ChoiceValue)| {
        let mut other = schedule.clone();
        other.choices.insert(name.clone(), answer);
        ShrinkEdit::Choices(Arc::new(other))
    };
    let each = schedule.choices.iter();
    let each = each.flat_map(|(name, answer)| {
        simpler(answer)
            .into_iter()
            .map(move |answer| (name, answer))
    });
    each.map(with).collect()
}
