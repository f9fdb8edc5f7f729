//! Tells a `NOSCRIPT` that a library answers by loading the script from one that fails its command.

use std::collections::BTreeMap;

use rebound_engine::Time;

use super::resends::MAX_RESEND_DELAY;
use crate::observer::{AttemptOutcome, TrafficObserver};

/// Marks each `NOSCRIPT` as a failure, unless its program soon got another reply for that script
/// or transaction, and slot.
///
/// A new primary lacks the scripts of the old one, and some libraries load theirs only at start-up.
pub(super) fn fail_unloaded(facts: &mut TrafficObserver) {
    let mut next_calls: BTreeMap<_, Time> = BTreeMap::new();
    for attempt in facts.attempts.iter_mut().rev() {
        if attempt.family == 0 {
            continue;
        }
        let script = (
            facts.connections[attempt.connection as usize].program,
            attempt.family,
            attempt.slot,
        );
        // A transaction is also declined when it is aborted.
        let reply = facts.texts.reply(attempt.deciding_request);
        if attempt.outcome != AttemptOutcome::Declined
            || !reply.is_some_and(|text| text.starts_with("-NOSCRIPT"))
        {
            next_calls.insert(script, attempt.begun);
        } else if next_calls
            .get(&script)
            .is_none_or(|at| at.since(attempt.ended) > MAX_RESEND_DELAY)
        {
            attempt.outcome = AttemptOutcome::OTHER_ERROR;
        }
    }
}
