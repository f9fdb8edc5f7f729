//! Repeats a drill with other client libraries: those that a guess may stand for, and the recipes.

use itertools::Itertools;
use rebound_advice::recipe::preset_name;
use rebound_batch::Error;
use rebound_import::variation::Variation;
use rebound_sim::client::preset;
use rebound_sim::scenario::Plan;
use rebound_trial::catalogue::FailoverKind;
use rebound_trial::judge::TrialResult;
use rebound_trial::measure::Trial;

use crate::outcome::{DrillOutcome, LibraryDependence};
use crate::rehearsal::Rehearsal;

/// Makes a row of prompt clients inconclusive if it meets limits that a common library exceeds.
/// The assumed client would otherwise decide a pass.
pub(crate) fn doubt_pass(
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
        if other
            .figures
            .iter()
            .any(|figures| !figures.exceeds.is_empty())
        {
            row.depend_on_library(LibraryDependence {
                library: library.to_owned(),
                summary: other.summary(),
            });
            break;
        }
    }
    Ok(row)
}

/// Returns whether the clients of `plan` recover from `drill` once they follow their library's recipe.
pub(crate) fn has_cure_in_recipe(
    drill: FailoverKind,
    plan: &Plan,
    rehearsal: &Rehearsal<'_>,
    measure: impl Fn(&[(usize, Trial)]) -> Result<DrillOutcome, Error>,
) -> Result<bool, Error> {
    let libraries = (0..plan.groups.len()).filter_map(|group| preset_name(plan, group));
    let recipes = libraries
        .unique()
        .filter_map(|name| preset(&format!("{name}-recipe")));

    for recipe in recipes {
        let positions = rehearsal.positions(drill, &[Variation::Library(recipe.name)]);
        if !positions.is_empty()
            && measure(&positions)?
                .harm()
                .is_some_and(|harm| harm.outage().ends())
        {
            return Ok(true);
        }
    }
    Ok(false)
}
