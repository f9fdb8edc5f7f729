//! Decides the outcome of the attempts that had no reply when their client closed the connection.

use std::collections::BTreeMap;

use rebound_engine::{Duration, Time};
use rebound_sim::client::CommandOutcome;

use crate::observer::{AttemptOutcome, ConnectionCloseCause, RequestAttempt, TrafficObserver};

/// The time within which a reply may still be on its way when its client exits.
pub(super) const REPLY_TIME: Duration = Duration::millis(50);
/// A connection that ends within this time of its program's last one ends with the program.
const EXIT_TIME: Duration = Duration::secs(1);

/// Returns whether a node has accepted a blocking pop, and has not answered at once with an error.
pub(super) fn was_blocked(attempt: &RequestAttempt) -> bool {
    let is_rejected = attempt.outcome == AttemptOutcome::OTHER_ERROR
        && attempt.ended < attempt.begun + REPLY_TIME;
    attempt.kind.is_blocking_pop() && attempt.executed <= attempt.ended && !is_rejected
}

/// Returns the time from which a failed or unanswered attempt was not being served. A pop that is
/// blocked on a running node is being served until its timeout.
pub(super) fn unserved_since(facts: &TrafficObserver, attempt: &RequestAttempt) -> Time {
    if !was_blocked(attempt) {
        return attempt.begun;
    }
    let connection = facts.connection(attempt.connection);
    let death = facts
        .servers
        .death_between(connection.node, attempt.executed, attempt.ended);
    death
        .unwrap_or(attempt.ended)
        .min(connection.held_until.max(attempt.begun))
}

/// Leaves as unanswered only the attempts that were overdue when their client ended.
pub(super) fn settle(facts: &mut TrafficObserver) {
    let mut last_close: BTreeMap<Option<usize>, Time> = BTreeMap::new();
    for connection in &facts.connections {
        let latest = last_close.entry(connection.program).or_default();
        *latest = facts.end_of(connection).max(*latest);
    }
    for id in 0..facts.attempts.len() {
        let attempt = &facts.attempts[id];
        if attempt.outcome == AttemptOutcome::Unanswered {
            let last_close = last_close[&facts.connection(attempt.connection).program];
            facts.attempts[id].outcome = outcome_of(facts, attempt, last_close);
        }
    }
}

/// Decides by how long an attempt had waited whether its client dropped it, exited or timed out.
fn outcome_of(
    facts: &TrafficObserver,
    attempt: &RequestAttempt,
    last_close: Time,
) -> AttemptOutcome {
    let connection = facts.connection(attempt.connection);
    let closed = attempt.ended;
    let is_exit = matches!(connection.closed, Some((_, ConnectionCloseCause::End)))
        || facts
            .next_exit(connection, closed)
            .is_some_and(|at| at < closed + REPLY_TIME);

    let mut allowed = facts.healthy_latency(attempt.connection);
    if is_exit || connection.program.is_none() {
        allowed = allowed.max(REPLY_TIME);
    }
    let late_from = if attempt.kind.is_blocking_pop() {
        unserved_since(facts, attempt)
    } else {
        // Until this time, a healthy server may hold the request.
        connection.held_until
    };

    if closed.since(late_from) <= allowed {
        // Closing the connection is the usual way to cancel a blocking pop.
        if attempt.was_executed() {
            AttemptOutcome::Cancelled
        } else {
            AttemptOutcome::Withdrawn
        }
    } else if is_exit && last_close.since(closed) <= EXIT_TIME {
        // A program that exits has not timed out, however long it has waited.
        AttemptOutcome::Unanswered
    } else {
        AttemptOutcome::Failed(CommandOutcome::TimedOut)
    }
}
