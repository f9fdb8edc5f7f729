//! Keeps a guessed client library from deciding a drill.

use itertools::Itertools;
use rebound_batch::Error;
use rebound_import::drill::{guessed_library, with_prompt_clients};
use rebound_import::variation::Variation;
use rebound_trial::figures::OutageLength;
use rebound_trial::judge::TrialResult;
use rebound_trial::limits::HarmLimits;
use rebound_trial::measure::Trial;
use serde_json::Value;

use super::outcome::{DrillOutcome, LibraryDependence};
use super::rehearsal::Rehearsal;

/// A common library without timeouts, against which a pass with the guess is checked.
const OTHER_LIBRARY: &str = "ioredis";

fn has_failed(row: &DrillOutcome) -> bool {
    row.result == Some(TrialResult::Failed)
}

/// Returns `row`, or the servers' own row if its result or its outage is due to a guessed library.
pub fn discount(
    row: DrillOutcome,
    positions: &[(usize, Trial)],
    rehearsal: &Rehearsal<'_>,
    limits: HarmLimits,
    measure: impl Fn(&[(usize, Trial)]) -> Result<DrillOutcome, Error>,
) -> Result<DrillOutcome, Error> {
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
        summary: example.summary.clone(),
        guessed_harm,
        decides_result,
    });
    Ok(prompt_row)
}

/// Names the guess in `scenario`, if it has one, and the drills that depend on it.
pub fn describe(scenario: &Value, drills: &[DrillOutcome]) -> Option<String> {
    let guess = guessed_library(scenario)?;
    let mut text = format!("The client library, {guess}, is a guess: name yours with --client.");

    let dependent = drills
        .iter()
        .filter(|drill| drill.library_dependence.is_some());
    let outages = dependent
        .clone()
        .filter_map(|drill| Some(drill.harm()?.outage()));
    if let Some(outage) = outages.reduce(OutageLength::worst) {
        text += &format!(
            " The answer for {} depends on it, so the table has a client that retries promptly \
             there. The servers' own outage then lasts {outage} at worst.",
            dependent.map(|drill| &drill.drill).join(", ")
        );
    }
    Some(text)
}
