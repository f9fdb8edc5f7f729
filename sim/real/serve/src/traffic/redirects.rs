//! Finds the redirects that a client could have followed, and did not.

use std::collections::BTreeMap;

use rebound_engine::Duration;
use rebound_sim::valkey::Addr;

use super::commands::ClientCommands;
use super::resends::MAX_RESEND_DELAY;
use super::unanswered::REPLY_TIME;
use crate::observer::{AttemptOutcome, RequestAttempt};

/// Returns the last attempt of each command that ended with its first redirect, in order.
pub(super) fn find_ignored(all: &ClientCommands) -> Vec<&RequestAttempt> {
    let quickest_followed = quickest_followed(all);

    let mut ignored = Vec::new();
    for command in &all.commands {
        let attempt = all.facts.attempt(command.last);
        let AttemptOutcome::Redirected(index) = attempt.outcome else {
            continue;
        };

        // A client that gives up after some hops has met a loop, which is judged as a bounce.
        let has_followed = all.chains.contains_key(&command.last);

        // The caller's deadline may have passed while the node held the request.
        let waited = attempt.ended.since(attempt.begun);
        let follows_if_quicker = quickest_followed
            .get(&all.owner_of(attempt))
            .is_some_and(|quickest| *quickest < waited);
        let has_given_up = !attempt.is_read || (waited > REPLY_TIME && follows_if_quicker);

        let target = all.facts.redirects[index as usize].to;
        if !has_followed && !has_given_up && !is_unreachable(all, attempt, target) {
            ignored.push(attempt);
        }
    }
    ignored
}

/// Returns for each client the shortest wait for a redirect after which it resent the request.
fn quickest_followed(all: &ClientCommands) -> BTreeMap<usize, Duration> {
    let mut quickest = BTreeMap::new();
    for resend in all.resends.values() {
        let attempt = all.facts.attempt(resend.earlier);
        if matches!(attempt.outcome, AttemptOutcome::Redirected(_)) {
            let waited = attempt.ended.since(attempt.begun);
            let shortest = quickest.entry(all.owner_of(attempt)).or_insert(waited);
            *shortest = waited.min(*shortest);
        }
    }
    quickest
}

/// Returns whether the process that got a redirect had lost its target, or then failed to connect to
/// it. Nodes redirect to a dead primary until they have replaced it.
fn is_unreachable(all: &ClientCommands, attempt: &RequestAttempt, target: Addr) -> bool {
    let process = all.connection_of(attempt).process;
    let connections = &all.facts.connections;
    let deadline = attempt.ended + MAX_RESEND_DELAY;
    let count = connections.partition_point(|connection| connection.opened_at <= deadline);

    let to_target = connections[..count].iter().rev().filter(|connection| {
        connection.process == process && [connection.address, connection.server()].contains(&target)
    });
    for connection in to_target {
        let is_lost = connection.lost_at().is_some_and(|at| at <= deadline);
        if connection.connected_at.is_none() || is_lost {
            return true;
        }

        // Any older connection has been replaced by this one.
        if connection.opened_at < attempt.ended {
            break;
        }
    }
    false
}
