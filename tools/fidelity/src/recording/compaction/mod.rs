//! Compaction of a recording, so that it is small enough for a repository and keeps all that a
//! comparison reads.
//!
//! Lines are kept or dropped, never changed.

mod commands;
mod lines;

use std::collections::BTreeMap;

use super::{RecordedEvent, RecordingFileLine};

/// A repeated line is kept again after this many milliseconds.
const PERIOD_MS: f64 = 2_000.0;

/// Changes that are closer together than this count as one.
const SAME_CHANGE_MS: f64 = 20.0;

/// Drops repetitive lines, and adds a `dropped` line that counts them. A recording that already has
/// such a line is returned unchanged.
pub fn compact(recording: &[RecordingFileLine]) -> Vec<RecordingFileLine> {
    if (recording.iter()).any(|line| matches!(line.event, RecordedEvent::Dropped { .. })) {
        return recording.to_vec();
    }
    let kept = select_lines(recording);
    let mut dropped: BTreeMap<String, u64> = BTreeMap::new();
    let mut short: Vec<RecordingFileLine> = Vec::new();
    for (line, kept) in recording.iter().zip(kept) {
        if kept {
            short.push(line.clone());
        } else {
            *dropped.entry(lines::name(&line.event)).or_default() += 1;
        }
    }
    let end = (short.iter()).position(|line| matches!(line.event, RecordedEvent::End { .. }));
    let at = end.unwrap_or(short.len());
    if !dropped.is_empty() {
        let t = short.get(at).or(short.last()).map_or(0.0, |line| line.t);
        let who = "lab".to_owned();
        let event = RecordedEvent::Dropped { lines: dropped };
        short.insert(at, RecordingFileLine { t, who, event });
    }
    short
}

/// Returns, for each line, whether to keep it.
fn select_lines(recording: &[RecordingFileLine]) -> Vec<bool> {
    let paired = (recording.iter()).position(|line| line.event == RecordedEvent::Paired);
    let mut kept: Vec<bool> = (recording.iter().enumerate())
        .map(|(index, line)| {
            lines::is_always_kept(line, paired.is_some_and(|paired| index < paired))
        })
        .collect();
    for index in commands::select(recording) {
        kept[index] = true;
    }
    for index in lines::first_of_repeated(recording) {
        kept[index] = true;
    }
    kept
}

/// Returns the times of all server state changes and script steps, in order.
fn state_change_times(recording: &[RecordingFileLine]) -> Vec<f64> {
    let changing = recording.iter().filter(|line| lines::is_change(line));
    changing.map(|line| line.t).collect()
}

/// The intervals between changes, as their boundaries. Nearly simultaneous changes, such as those
/// of both nodes in a failover, make one boundary.
struct StateChangeBoundaries(Vec<f64>);

impl StateChangeBoundaries {
    fn of(changes: &[f64]) -> StateChangeBoundaries {
        let mut cuts: Vec<f64> = Vec::new();
        for change in changes {
            if cuts
                .last()
                .is_none_or(|last| change - last > SAME_CHANGE_MS)
            {
                cuts.push(*change);
            }
        }
        StateChangeBoundaries(cuts)
    }

    /// Returns the index of the interval that contains `t`, and of the [`PERIOD_MS`] period.
    fn interval_at(&self, t: f64) -> (usize, u64) {
        let before = self.0.partition_point(|cut| *cut <= t);
        (before, (t / PERIOD_MS) as u64)
    }
}

#[cfg(test)]
mod tests;
