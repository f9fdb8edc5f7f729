//! Tests whether a hold has made a test pass only by luck.
//!
//! A hold gives the rest of the run other delays. If the test fails because of a later stall, almost
//! any hold therefore lets it pass. A hold that comes after the reply leaves that reply as it was, so
//! a pass with it proves that the reply does not matter.

use rebound_engine::Duration;
use rebound_sim::scenario::programs::held_request::HeldRequest;

use super::alignment::AlignedRuns;
use super::replies::ReplyDifference;
use super::trials::{SearchEnd, TrialRunner};

/// The later requests that are held back in turn.
const CONTROLS: usize = 3;

/// Returns whether the test can pass with the reply of `difference`, after a hold of this `length`.
pub(super) fn passes_despite(
    runner: &mut TrialRunner<'_>,
    runs: &AlignedRuns<'_>,
    difference: &ReplyDifference,
    length: Duration,
) -> Result<bool, SearchEnd> {
    let total = runs.failing(difference.request).journal.requests.len();

    // The nearest requests are the most likely to precede the stall.
    for index in (difference.request + 1..total).take(CONTROLS) {
        let number = index as u64 + 1;
        let variant = runner.with_hold(HeldRequest { number, length })?;
        let trial = runner.run(&variant.0)?;

        // The reply to a blocking command can follow the hold, and change with it.
        let request = runs.locate(difference.request, &trial.journal);
        let still_differs = request.is_some_and(|request| {
            difference.remaining_in(request.reply()).len() == difference.terms.len()
        });
        if trial.passes && still_differs {
            return Ok(true);
        }
    }
    Ok(false)
}
