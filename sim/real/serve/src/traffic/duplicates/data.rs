//! Compares the data after two executions of a command, by the writes that each has made.

use std::collections::BTreeMap;

use rebound_engine::Duration;

use crate::observer::{AttemptExecution, KeyWrite, KeyWriteKind};

/// The most by which a server's cached clock may lag behind the time of an execution.
const CLOCK_TOLERANCE_MS: i64 = 10;

/// Returns whether a repetition, `elapsed` after the first execution, has left the same data.
/// Returns `None` if the writes of a script were not seen.
pub(super) fn is_unchanged(
    first: &AttemptExecution,
    repeat: &AttemptExecution,
    elapsed: Duration,
) -> Option<bool> {
    // Most commands show in their own words that they can be repeated.
    let is_idempotent = !repeat.has_script()
        && leaves_same_data(&first.requested_writes, &repeat.requested_writes, elapsed);
    if is_idempotent {
        return Some(true);
    }

    match (&first.observed_writes, &repeat.observed_writes) {
        (Some(first), Some(repeat)) => Some(leaves_same_data(first, repeat, elapsed)),
        (None, Some(repeat)) if repeat.is_empty() => Some(true),
        // One execution is enough to show that a script builds on the earlier value.
        _ if !leaves_same_data(repeat.writes(), repeat.writes(), elapsed) => Some(false),
        _ => None,
    }
}

fn leaves_same_data(first: &[KeyWrite], repeat: &[KeyWrite], elapsed: Duration) -> bool {
    let first = by_key(first);

    by_key(repeat).iter().all(|(key, repeat)| {
        let first = first.get(key).map_or(&[][..], Vec::as_slice);
        leaves_same_value(first, repeat) && !extends_lifetime(first, repeat, elapsed)
    })
}

fn by_key(writes: &[KeyWrite]) -> BTreeMap<u64, Vec<KeyWrite>> {
    let mut grouped: BTreeMap<u64, Vec<KeyWrite>> = BTreeMap::new();
    for write in writes {
        grouped.entry(write.key).or_default().push(*write);
    }
    grouped
}

/// Compares the writes of two executions to one key.
fn leaves_same_value(first: &[KeyWrite], repeat: &[KeyWrite]) -> bool {
    let original = digests_since_deletion(first);

    // A key that is deleted and built again keeps nothing of the first execution.
    if repeat
        .iter()
        .any(|write| write.kind == KeyWriteKind::Deletes)
    {
        return !first.is_empty() && original == digests_since_deletion(repeat);
    }

    repeat.iter().all(|write| match write.kind {
        KeyWriteKind::Expires => true,
        KeyWriteKind::Stores => original.contains(&write.digest),
        KeyWriteKind::Deletes | KeyWriteKind::Modifies => false,
    })
}

fn digests_since_deletion(writes: &[KeyWrite]) -> Vec<u64> {
    writes
        .iter()
        .rev()
        .take_while(|write| write.kind != KeyWriteKind::Deletes)
        .map(|write| write.digest)
        .collect()
}

/// The same time to live ends later when it is set later, as it would after one slow request. Only
/// an expiry beyond that is a change.
fn extends_lifetime(first: &[KeyWrite], repeat: &[KeyWrite], elapsed: Duration) -> bool {
    let last_expiry = |writes: &[KeyWrite]| writes.iter().rev().find_map(|write| write.expires_at);
    let (Some(first), Some(repeat)) = (last_expiry(first), last_expiry(repeat)) else {
        return false;
    };

    let elapsed_ms = (elapsed.0 / 1_000_000).cast_signed();
    repeat.saturating_sub(first) > elapsed_ms + CLOCK_TOLERANCE_MS
}

#[cfg(test)]
mod tests {
    use itertools::Itertools;

    use super::*;
    use crate::resp::Arg;

    fn writes(commands: &str) -> Vec<KeyWrite> {
        commands
            .split("; ")
            .flat_map(|text| KeyWrite::all_of(&text.split(' ').map(Arg::new).collect_vec()))
            .collect()
    }

    #[test]
    fn a_repetition_is_harmless_if_it_leaves_the_same_values_and_time_to_live() {
        for (first, repeat, is_same) in [
            ("PEXPIREAT k 5000", "PEXPIREAT k 6000", true),
            ("PEXPIREAT k 5000", "PEXPIREAT k 9000", false),
            ("SET k me PXAT 5000", "PEXPIREAT k 6000", true),
            ("SET k me NX", "SET k me", true),
            ("SET k 1", "SET k 2", false),
            ("INCR k", "INCR k", false),
            ("INCR n; HSET k f v", "HSET k f v", true),
            ("ZREM k a", "ZREM k b", false),
            ("DEL a", "DEL b", false),
            ("RPUSH k a", "DEL k; RPUSH k a", true),
            ("SET k 1", "DEL k", false),
            ("ZUNIONSTORE k 2 a b", "ZUNIONSTORE k 2 a b", true),
            ("ZUNIONSTORE k 2 k b", "ZUNIONSTORE k 2 k b", false),
        ] {
            let found = leaves_same_data(&writes(first), &writes(repeat), Duration::secs(1));
            assert_eq!(found, is_same, "{first}, then {repeat}");
        }
    }
}
