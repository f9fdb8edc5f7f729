//! Finds the resent messages that reached a subscriber twice.

use std::collections::{BTreeMap, BTreeSet};

use crate::observer::{AttemptId, ObservedSubscription};
use crate::traffic::commands::ClientCommands;

/// Returns the first attempt of each resent command whose message a subscriber has received more
/// often than commands have published it.
pub(super) fn find_repeated(all: &ClientCommands) -> BTreeSet<AttemptId> {
    let pubsub = &all.facts.pubsub;

    // By content: the commands that have published it. A transaction can do so several times.
    let mut publishers: BTreeMap<u64, Vec<AttemptId>> = BTreeMap::new();
    let mut resent = BTreeSet::new();
    for publish in pubsub.publishes.values().flatten() {
        if let Some(command) = all.command_of(publish.attempt)
            && command.last == publish.attempt
        {
            publishers
                .entry(publish.content)
                .or_default()
                .push(command.first);
            if command.first != command.last {
                resent.insert(publish.content);
            }
        }
    }

    // By content, and then by the index of the subscription.
    let mut receipts: BTreeMap<u64, BTreeMap<usize, usize>> = BTreeMap::new();
    for (index, subscription) in pubsub.subscriptions.iter().enumerate() {
        for (_, content) in &subscription.received {
            if resent.contains(content) {
                *receipts
                    .entry(*content)
                    .or_default()
                    .entry(index)
                    .or_default() += 1;
            }
        }
    }

    let mut repeated = BTreeSet::new();
    for (content, counts) in &receipts {
        if most_receipts(all, counts) > publishers[content].len() {
            repeated.extend(&publishers[content]);
        }
    }
    repeated
}

/// Returns the highest sum of `counts` over subscriptions that one client has held in succession.
/// Those that it holds at the same time are each owed a copy.
fn most_receipts(all: &ClientCommands, counts: &BTreeMap<usize, usize>) -> usize {
    let owner =
        |subscription: &ObservedSubscription| all.owner_of(all.facts.attempt(subscription.attempt));

    let mut totals: Vec<(&ObservedSubscription, usize)> = Vec::new();
    for (index, count) in counts {
        let later = &all.facts.pubsub.subscriptions[*index];
        let predecessors = totals.iter().filter(|(earlier, _)| {
            earlier.until <= later.since
                && earlier.target == later.target
                && owner(earlier) == owner(later)
        });
        let before = predecessors.map(|(_, total)| *total).max().unwrap_or(0);
        totals.push((later, before + count));
    }

    totals.iter().map(|(_, total)| *total).max().unwrap_or(0)
}
