//! Selects the client commands that a compacted recording keeps: all that were slow, were
//! redirected repeatedly or overlapped a state change, and one of each kind between changes.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use serde_json::Value;

use super::StateChangeBoundaries;
use crate::recording::{RecordedEvent, RecordingFileLine, client_group};

/// A slower command has waited for something.
const LONG_MS: f64 = 20.0;

/// All commands are kept from this long before a cluster failover.
const BEFORE_MS: f64 = 20.0;

/// All commands are kept until this long after a cluster failover.
const AFTER_MS: f64 = 70.0;

/// The key under which commands count as repetitions: client group, command name with first node,
/// redirecting nodes with errors, and final reply.
type RepeatedCommandKey = (String, String, Vec<String>, String);

/// Returns the line indices of the commands to keep.
pub fn select(recording: &[RecordingFileLine]) -> BTreeSet<usize> {
    let changes = super::state_change_times(recording);
    let mut chosen = BTreeSet::new();
    let intervals = StateChangeBoundaries::of(&changes);
    let cluster_failover = &cluster_failover(recording);

    let mut first_of_kind = BTreeMap::new();
    // The index of each client's first command, and its number of commands.
    let mut clients: BTreeMap<&String, (usize, u32)> = BTreeMap::new();
    for (index, line) in recording.iter().enumerate() {
        let RecordedEvent::Op {
            t0, last: reply, ..
        } = &line.event
        else {
            continue;
        };

        let spans_change = changes.iter().any(|change| (*t0..=line.t).contains(change));
        let in_cluster_failover =
            (cluster_failover.as_ref()).is_some_and(|around| around.contains(t0));
        if is_slow(&line.event) || reply.is_null() || spans_change || in_cluster_failover {
            chosen.insert(index);
        }

        let key = (repeated_command_key(line), intervals.interval_at(*t0));
        first_of_kind.entry(key).or_insert(index);
        clients
            .entry(&line.who)
            .and_modify(|(_, commands)| *commands += 1)
            .or_insert((index, 1));
    }

    chosen.extend(first_of_kind.values());
    // One-shot clients are interchangeable, but a long-lived client's first node matters.
    let staying = clients.values().filter(|(_, commands)| *commands > 1);
    chosen.extend(staying.map(|(first, _)| first));
    chosen
}

/// Returns the time range of a cluster failover, from before the request until all nodes know the
/// result. Its phases appear only in logs, and some last only a few milliseconds.
fn cluster_failover(recording: &[RecordingFileLine]) -> Option<Range<f64>> {
    let start = recording.iter().find(
        |line| matches!(&line.event, RecordedEvent::Tx { cmd, .. } if cmd.starts_with("CLUSTER FAILOVER")),
    )?;
    let reached = |line: &&RecordingFileLine| matches!(line.event, RecordedEvent::Reached { .. });
    let end = recording.iter().rfind(reached)?;
    Some(start.t - BEFORE_MS..end.t + AFTER_MS)
}

fn is_slow(event: &RecordedEvent) -> bool {
    matches!(event, RecordedEvent::Op { lat, red, .. } if *lat > LONG_MS || *red >= 2)
}

fn repeated_command_key(line: &RecordingFileLine) -> RepeatedCommandKey {
    let RecordedEvent::Op {
        cmd,
        start,
        last,
        hops,
        errs,
        ..
    } = &line.event
    else {
        return RepeatedCommandKey::default();
    };
    let asked = hops.iter().map(|hop| hop.0.clone());
    let failed = errs.iter().map(|failure| failure.2.clone());
    (
        client_group(&line.who).to_owned(),
        format!("{} {start}", cmd.split(' ').next().unwrap_or_default()),
        asked.chain(failed).collect(),
        reply(last),
    )
}

/// Describes a reply without its value.
fn reply(last: &Value) -> String {
    match last.as_str() {
        Some("$-1") => "nil".to_owned(),
        Some(text) if text.starts_with('$') => "a value".to_owned(),
        Some(text) => text.to_owned(),
        None => last.to_string(),
    }
}
