//! Decides which requests an outage is about: fewer or more than its kind and its shard suggest.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::Time;
use rebound_sim::results::ReadOrWrite;
use rebound_sim::scenario::Plan;
use rebound_sim::trace::ClientOutage;

use super::commands::ClientCommands;
use super::outages::{served_at, shard_of};
use super::resends::MAX_RESEND_DELAY;
use super::unanswered::REPLY_TIME;
use crate::observer::AttemptId;

/// The most kinds of request whose outages are followed apart, which bounds the cost of many keys.
const MAX_KINDS: usize = 8;

/// Limits an outage to the requests like `example`, if others of its kind were served during it.
pub(super) fn narrow(
    plan: &Plan,
    all: &ClientCommands,
    outage: &mut ClientOutage,
    example: AttemptId,
) {
    let attempts = &all.facts.attempts;
    let first = attempts.partition_point(|attempt| attempt.begun < outage.since + REPLY_TIME);
    let mut during = attempts[first..]
        .iter()
        .take_while(|attempt| attempt.begun < outage.until);

    let has_other_service = during.any(|attempt| {
        let is_alike = if outage.of_consumer {
            attempt.is_wait()
        } else {
            ReadOrWrite::of(attempt.kind) == outage.kind
        };
        is_alike
            && served_at(attempt).is_some_and(|at| at + REPLY_TIME < outage.until)
            && all.client_id(all.owner_of(attempt)) == outage.client
            && shard_of(plan, attempt) == outage.shard
    });
    if has_other_service {
        outage.only_like = all.command_of(example).map(|command| command.number);
    }
}

/// Returns the last time at which any shard served the client of an outage without an end, if it has
/// used other shards, and those have stopped too. They have no failure, and so no outage, to show it.
pub(super) fn last_service(
    plan: &Plan,
    all: &ClientCommands,
    outage: &ClientOutage,
) -> Option<Time> {
    if outage.has_ended || outage.shard.is_none() {
        return None;
    }

    let attempts = all.facts.attempts.iter();
    let mut own = attempts.filter(|attempt| all.client_id(all.owner_of(attempt)) == outage.client);
    let last = own.clone().filter_map(served_at).max()?;
    let has_other_shard =
        own.any(|attempt| shard_of(plan, attempt).is_some_and(|shard| Some(shard) != outage.shard));

    (has_other_shard && last + MAX_RESEND_DELAY < outage.until).then_some(last)
}

/// Returns the fingerprints of each kind of request that was served at first, and among the `failed`
/// ones after `time`. The kinds with the most such failures come first.
pub(super) fn kinds_failing_after(
    all: &ClientCommands,
    time: Time,
    failed: &[AttemptId],
    served: &[AttemptId],
) -> Vec<BTreeSet<u64>> {
    let facts = &all.facts;
    let pattern_of = |id: AttemptId| facts.describe(facts.attempt(id)).pattern();

    let mut late_failures: BTreeMap<String, usize> = BTreeMap::new();
    for &id in failed {
        let attempt = facts.attempt(id);
        if attempt.begun > time && attempt.has_failed() && !attempt.is_wait() {
            *late_failures.entry(pattern_of(id)).or_default() += 1;
        }
    }
    if late_failures.is_empty() {
        return Vec::new();
    }

    // A request that has never worked fails for a reason of its own.
    let mut kinds: BTreeMap<String, BTreeSet<u64>> = BTreeMap::new();
    for &id in served.iter().chain(failed) {
        let attempt = facts.attempt(id);
        let pattern = pattern_of(id);
        let has_worked = kinds.contains_key(&pattern) || attempt.is_served();
        if has_worked && late_failures.contains_key(&pattern) {
            kinds
                .entry(pattern)
                .or_default()
                .insert(attempt.fingerprint);
        }
    }

    let mut kinds: Vec<_> = kinds.into_iter().collect();
    kinds.sort_by_key(|(pattern, _)| std::cmp::Reverse(late_failures[pattern]));
    kinds.truncate(MAX_KINDS);
    kinds.into_iter().map(|(_, requests)| requests).collect()
}
