//! Keeps a guessed client library from deciding a drill.

use itertools::Itertools;
use rebound_batch::Error;
use rebound_import::drill::{guessed_library, with_prompt_clients};
use rebound_import::variation::Variation;
use rebound_trial::judge::TrialResult;
use rebound_trial::measure::Trial;

use crate::outcome::{DrillOutcome, LibraryDependence};
use crate::rehearsal::Rehearsal;

/// A common library without timeouts, against which a pass with the guess is checked.
const OTHER_LIBRARY: &str = "ioredis";

fn has_failed(row: &DrillOutcome) -> bool {
    row.result() == Some(TrialResult::Failed)
}

/// Returns `row`, or the servers' own row if its result or its outage is due to a guessed library.
pub fn discount(
    row: DrillOutcome,
    positions: &[(usize, Trial)],
    rehearsal: &Rehearsal<'_>,
    measure: impl Fn(&[(usize, Trial)]) -> Result<DrillOutcome, Error>,
) -> Result<DrillOutcome, Error> {
    let limits = rehearsal.settings.limits;
    let guess = positions
        .first()
        .and_then(|(_, trial)| guessed_library(&trial.plan.written));
    let Some((guess, guessed_harm)) = guess.zip(row.harm()) else {
        return Ok(row);
    };

    // Probes are clients that the drill adds, and that retry promptly. No library meets a limit on
    // the outage while even they get no service.
    let servers_stay_down = guessed_harm.measured.probe_needs_repair;
    if servers_stay_down && limits.outage.is_some() {
        return Ok(row);
    }

    // The guess may meet limits that the user's library would miss, so another one checks a pass.
    let mut failing_other = None;
    if limits.is_given() && !has_failed(&row) {
        let others = rehearsal.positions(row.failover, &[Variation::Library(OTHER_LIBRARY)]);
        if !others.is_empty() {
            failing_other = Some(measure(&others)?).filter(has_failed);
        }
    }

    let is_stuck = guessed_harm.outage().needs_repair() && !servers_stay_down;
    if !has_failed(&row) && !is_stuck && failing_other.is_none() {
        return Ok(row);
    }

    // Clients that retry promptly show the servers' own outage.
    let prompt = positions
        .iter()
        .filter_map(|(position, trial)| Some((*position, with_prompt_clients(trial)?)));
    let prompt = prompt.collect_vec();
    if prompt.is_empty() {
        return Ok(row);
    }
    let mut prompt_row = measure(&prompt)?;
    let Some(prompt_harm) = prompt_row.harm() else {
        return Ok(row);
    };

    let decides_result = failing_other.is_some() || has_failed(&prompt_row) != has_failed(&row);
    if !decides_result && !prompt_harm.recovers_clearly_before(guessed_harm) {
        return Ok(row);
    }

    let (library, example) = match &failing_other {
        Some(other) => (OTHER_LIBRARY, other),
        None => (guess, &row),
    };
    prompt_row.keep_client_findings(&row);
    prompt_row.depend_on_library(LibraryDependence {
        library: library.to_owned(),
        summary: example.summary(),
        guessed_harm,
        decides_result,
    });
    Ok(prompt_row)
}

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
        if has_failed(&other)
            && let Some(guessed_harm) = row.harm()
        {
            row.depend_on_library(LibraryDependence {
                library: library.to_owned(),
                summary: other.summary(),
                guessed_harm,
                decides_result: true,
            });
            break;
        }
    }
    Ok(row)
}
