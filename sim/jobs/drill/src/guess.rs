//! Keeps a guessed client library from deciding a drill.

use rebound_batch::Error;
use rebound_import::variation::Variation;
use rebound_trial::judge::TrialResult;
use rebound_trial::measure::Trial;

use crate::outcome::{DrillOutcome, LibraryDependence};
use crate::rehearsal::Rehearsal;

/// Makes a row of prompt clients inconclusive if it meets limits that a common library exceeds.
/// The assumed client would otherwise decide a pass.
pub fn doubt_pass(
    mut row: DrillOutcome,
    rehearsal: &Rehearsal<'_>,
    measure: impl Fn(&[(usize, Trial)]) -> Result<DrillOutcome, Error>,
) -> Result<DrillOutcome, Error> {
    if !rehearsal.settings.limits.is_given() || row.result() > Some(TrialResult::Harm) {
        return Ok(row);
    }

    for variation in rehearsal.possible_libraries(row.failover) {
        let Variation::Library(library) = variation else {
            continue;
        };
        let positions = rehearsal.positions(row.failover, &[variation]);
        if positions.is_empty() {
            continue;
        }

        let other = measure(&positions)?;
        if other.result() == Some(TrialResult::Failed) {
            row.depend_on_library(LibraryDependence {
                library: library.to_owned(),
                summary: other.summary(),
            });
            break;
        }
    }
    Ok(row)
}
