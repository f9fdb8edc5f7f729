//! Repeats a drill with other client libraries: those that a guess may stand for, and the recipes.

use itertools::Itertools;
use rebound_advice::recipe::preset_name;
use rebound_batch::Error;
use rebound_import::drill::approximate;
use rebound_import::variation::Variation;
use rebound_sim::client::preset;
use rebound_sim::scenario::Plan;
use rebound_trial::catalogue::FailoverKind;
use rebound_trial::judge::{ReasonKind, TrialResult};
use rebound_trial::measure::Trial;

use crate::outcome::{DrillOutcome, LibraryDependence};
use crate::rehearsal::Rehearsal;
use crate::settings::RehearsalSettings;

/// Notes if a row of prompt clients passes, but fails with a common library. The assumed client would
/// otherwise decide a pass.
pub(crate) fn doubt_pass(
    mut row: DrillOutcome,
    rehearsal: &Rehearsal<'_>,
    measure: impl Fn(&[(usize, Trial)]) -> Result<DrillOutcome, Error>,
) -> Result<DrillOutcome, Error> {
    let settings = &rehearsal.settings;
    let has_limits = settings.limits.is_given();
    // Without a limit, only a client that never recovers fails a row, as when its server falls silent.
    let is_silent = row.failover.stops().is_host_loss() || row.failover == FailoverKind::SplitBrain;
    let is_tried =
        has_limits || (is_silent && settings.varies_assumptions && row.worse_case.is_none());
    if !is_tried || row.result() > Some(TrialResult::Harm) {
        return Ok(row);
    }

    for variation in rehearsal.possible_libraries(row.failover) {
        let Variation::Library(library) = variation else {
            continue;
        };
        let positions = rehearsal.positions(row.failover, &[variation]);
        let Some((position, first)) = positions.first() else {
            continue;
        };

        let other = match approximate(first) {
            Some(light) if !has_limits => {
                let one_seed = RehearsalSettings {
                    seeds: Some(1),
                    ..*settings
                };
                DrillOutcome::measure(row.failover, &[(*position, light)], &one_seed)?
            }
            Some(_) | None => measure(&positions)?,
        };
        let exceeds = other
            .figures
            .iter()
            .any(|figures| !figures.exceeds.is_empty());
        let stays_down = other
            .reasons(TrialResult::Failed)
            .contains(&ReasonKind::NoRecovery);
        if exceeds || stays_down {
            // A sound cluster passes without `--client`, so its row only names the library.
            let is_decisive = exceeds || first.plan.cluster.is_none();
            let dependence = LibraryDependence {
                library: library.to_owned(),
                summary: other.summary(),
            };
            row.depend_on_library(dependence, is_decisive);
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
