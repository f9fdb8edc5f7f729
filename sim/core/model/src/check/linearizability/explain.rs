//! Minimal counterexamples for histories that are not linearizable.

use std::collections::BTreeMap;

use super::counters::{IncrHistoryViolation, find_contradiction};
use super::operation::{ClientOperation, OperationEffect};
use super::operations::{OperationCommandAndNode, answered_by};
use rebound_history::single::{self, is_linearizable};
use rebound_scenario::scenario::{Plan, QuotedName};
use rebound_server::valkey::{StoredValue, WriteId};

/// The most operations that a finding lists.
const MAX_OPERATIONS_SHOWN: usize = 8;

/// Explains why the operations on a key are not linearizable. Also returns the index of the first
/// operation whose reply makes them so.
pub(super) fn describe<'a>(
    plan: &Plan,
    all: &[ClientOperation],
    origin: impl Fn(usize) -> &'a OperationCommandAndNode,
) -> (usize, String) {
    let plain: Vec<single::Operation> = all
        .iter()
        .copied()
        .map(ClientOperation::to_history)
        .collect();
    let last = single::first_violation(&plain);
    let prefix = single::prefix_until(&plain, all[last].returned_at);
    let before = prefix.len() - 1;
    let (indices, history): (Vec<usize>, Vec<single::Operation>) = prefix.into_iter().unzip();

    // A counter has short counterexamples of its own. Any other history is minimized.
    let position = indices.iter().position(|index| *index == last);
    let contradiction = position.and_then(|position| find_contradiction(&history, position));
    let (positions, remark) = match contradiction {
        Some(IncrHistoryViolation::Between(first, second)) => (vec![first, second], String::new()),
        Some(IncrHistoryViolation::TooMany(position, issued)) => {
            let remark = format!(", though only {issued} increments had been issued by then");
            (vec![position], remark)
        }
        None => (minimize(&history), String::new()),
    };

    let mut witnesses: Vec<usize> = positions.into_iter().map(|index| indices[index]).collect();
    witnesses.sort_by_key(|index| (all[*index].invoked_at, *index));
    // The offending operation must survive the truncation of the list.
    if let Some(position) = witnesses.iter().position(|index| *index == last) {
        witnesses.remove(position);
        witnesses.insert(witnesses.len().min(MAX_OPERATIONS_SHOWN - 1), last);
    }

    let listing = list_operations(plan, all, &witnesses, origin);
    let more = match witnesses.len().saturating_sub(MAX_OPERATIONS_SHOWN) {
        0 => String::new(),
        more => format!("; and {more} more"),
    };
    let lead = match witnesses.len() {
        1 => "One of them shows it".to_owned(),
        count => format!("{count} of them show it"),
    };
    let why = format!(
        "The operations on key {key} are not linearizable: the {before} before this one can be \
         ordered, but not together with this one. {lead}: {listing}{remark}{more}.",
        key = plan.names().key(all[last].key),
    );
    (last, why)
}

/// Describes the operations of `history` at the first [`MAX_OPERATIONS_SHOWN`] of `indices`.
fn list_operations<'a>(
    plan: &Plan,
    history: &[ClientOperation],
    indices: &[usize],
    origin: impl Fn(usize) -> &'a OperationCommandAndNode,
) -> String {
    let writers: BTreeMap<WriteId, usize> = (0..history.len())
        .filter_map(|index| match history[index].action {
            OperationEffect::Write(write) => Some((write, index)),
            OperationEffect::Read(_) | OperationEffect::Remove | OperationEffect::Increment(_) => {
                None
            }
        })
        .collect();
    let name = |index: usize| {
        let (client, number, kind) = origin(index).command;
        format!("{} #{number} of {}", kind.name(), plan.client_name(client))
    };

    let mut listing = Vec::new();
    for &index in indices.iter().take(MAX_OPERATIONS_SHOWN) {
        let operation = &history[index];
        let server = origin(index).from.map(|from| answered_by(plan, from));
        let from = operation.invoked_at;
        let when = match &server {
            Some(node) => format!(
                "{from} to {}, at {}",
                operation.returned_at,
                QuotedName(node)
            ),
            None => format!("from {from}, never acknowledged"),
        };
        let what = match operation.action {
            OperationEffect::Read(StoredValue::Text(write)) => match writers.get(&write) {
                Some(writer) => format!(" returned what {} wrote", name(*writer)),
                None => " returned a value that nobody wrote".to_owned(),
            },
            OperationEffect::Read(StoredValue::Absent) => " returned no value".to_owned(),
            OperationEffect::Read(StoredValue::Number(number))
            | OperationEffect::Increment(Some(number)) => {
                format!(" returned {number}")
            }
            OperationEffect::Read(StoredValue::List(_)) => " returned a list".to_owned(),
            OperationEffect::Read(StoredValue::Stream(_)) => " returned a stream".to_owned(),
            OperationEffect::Write(_)
            | OperationEffect::Remove
            | OperationEffect::Increment(None) => String::new(),
        };
        listing.push(format!("{} ({when}){what}", name(index)));
    }
    listing.join("; ")
}

/// Returns the indices of a small subset that is still not linearizable.
///
/// It drops only groups whose absence cannot make the rest fail: a read, a write with all reads of
/// its value, all deletions with all reads of no value, or a deletion that no such read can have
/// seen.
fn minimize(history: &[single::Operation]) -> Vec<usize> {
    let mut kept: Vec<usize> = (0..history.len()).collect();
    let fails = |indices: &[usize]| {
        let subset: Vec<single::Operation> = indices.iter().map(|index| history[*index]).collect();
        is_linearizable(&subset) == Ok(false)
    };

    type OperationGrouping = fn(&[single::Operation], &[usize]) -> Vec<Vec<usize>>;
    let groups: [OperationGrouping; 3] = [group_by_value, group_each_read, overwritten_deletions];
    for group in groups {
        // Try to drop all units at once, and then ever shorter runs of them.
        let mut units = group(history, &kept);
        let mut size = units.len();
        while size > 0 {
            let mut at = 0;
            while at < units.len() {
                let end = units.len().min(at + size);
                let mut dropped: Vec<usize> = units[at..end].concat();
                dropped.sort_unstable();
                let rest: Vec<usize> = kept
                    .iter()
                    .copied()
                    .filter(|index| dropped.binary_search(index).is_err())
                    .collect();
                if fails(&rest) {
                    kept = rest;
                    units.drain(at..end);
                } else {
                    at = end;
                }
            }
            size /= 2;
        }
    }
    kept
}

/// Groups each value's write with its reads.
fn group_by_value(history: &[single::Operation], indices: &[usize]) -> Vec<Vec<usize>> {
    let mut units: BTreeMap<Option<u32>, Vec<usize>> = BTreeMap::new();
    for index in indices {
        let value = match history[*index].action {
            single::Action::Write(write) | single::Action::Read(single::Value::Text(write)) => {
                Some(write)
            }
            single::Action::Remove | single::Action::Read(single::Value::Absent) => None,
            // The reply to one increment depends on all others.
            single::Action::Read(single::Value::Number(_) | single::Value::Foreign)
            | single::Action::Increment(_) => continue,
        };
        units.entry(value).or_default().push(*index);
    }
    units.into_values().collect()
}

/// Makes each read a group.
fn group_each_read(history: &[single::Operation], indices: &[usize]) -> Vec<Vec<usize>> {
    let read = |index: &&usize| matches!(history[**index].action, single::Action::Read(_));
    indices
        .iter()
        .filter(read)
        .map(|index| vec![*index])
        .collect()
}

/// Makes a group of each deletion that was certainly overwritten before any read of no value began.
fn overwritten_deletions(history: &[single::Operation], indices: &[usize]) -> Vec<Vec<usize>> {
    let kept = || indices.iter().map(|index| &history[*index]);
    let unseen = |removal: &single::Operation| {
        let mut reads =
            kept().filter(|one| one.action == single::Action::Read(single::Value::Absent));
        reads.all(|read| {
            kept().any(|write| {
                matches!(write.action, single::Action::Write(_))
                    && removal.returned < write.invoked
                    && write.returned < read.invoked
            })
        })
    };
    let removal = |index: &&usize| {
        history[**index].action == single::Action::Remove && unseen(&history[**index])
    };
    indices
        .iter()
        .filter(removal)
        .map(|index| vec![*index])
        .collect()
}
