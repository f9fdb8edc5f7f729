//! Tells a `NOSCRIPT` that a library answers by loading the script from one that fails its command.

use std::collections::BTreeMap;

use rebound_engine::Time;

use super::resends::MAX_RESEND_DELAY;
use crate::observer::{AttemptOutcome, TrafficObserver};

/// Marks each `NOSCRIPT` as a failure, unless its program soon got another reply for the same call,
/// or for the next call of that script or transaction, and slot.
///
/// A new primary lacks the scripts of the old one, and some libraries load theirs only at start-up.
pub(super) fn fail_unloaded(facts: &mut TrafficObserver) {
    let mut next_resends: BTreeMap<u64, Time> = BTreeMap::new();
    let mut next_calls: BTreeMap<_, Time> = BTreeMap::new();
    let mut last_refusals = BTreeMap::new();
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
            next_resends.insert(attempt.fingerprint, attempt.begun);
            last_refusals.remove(&script);
            continue;
        }

        // A resend may have other arguments. But a call that another refused one follows is over.
        let next = if *last_refusals.entry(script).or_insert(attempt.begun) < attempt.ended {
            next_calls.get(&script)
        } else {
            next_resends.get(&attempt.fingerprint)
        };
        if next.is_none_or(|at| at.since(attempt.ended) > MAX_RESEND_DELAY) {
            attempt.outcome = AttemptOutcome::OTHER_ERROR;
        }
    }
}
