//! The order of findings by their harm to the application.

use std::cmp::Reverse;

use rebound_engine::{Duration, Time};
use rebound_scenario::results::{CheckId, Harm};

use super::RawFinding;

/// Returns the key that sorts the findings of a run that has ended at `end`, the worst first.
pub(crate) fn finding_sort_key(found: &RawFinding, end: Time) -> (Harm, Reverse<Duration>) {
    let (since, until) = found.period;
    let check = found.cause.check();
    let harm = if check == CheckId::NoPrimary && until >= end {
        Harm::NoRecovery
    } else {
        found.cause.harm()
    };
    // The periods of other findings do not measure their harm, so those keep their order.
    let is_timed = harm == Harm::Outage
        || check == CheckId::NoPrimary
        || (check, harm) == (CheckId::TwoPrimaries, Harm::Unnoticed);
    let length = is_timed.then(|| until.since(since.min(until)));
    (harm, Reverse(length.unwrap_or_default()))
}
