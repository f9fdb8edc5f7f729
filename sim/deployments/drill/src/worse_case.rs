//! Tries a drill at the ends of its assumed facts, so that no unseen assumption decides its row.

use itertools::Itertools;
use rebound_batch::Error;
use rebound_import::drill::{approximate, with_light_load};
use rebound_import::variation::RangeEnd;
use rebound_sim::results::Margin;
use rebound_trial::figures::FailoverFigures;
use rebound_trial::measure::{Trial, why_real_servers};

use crate::outcome::{DrillOutcome, WorseCase};
use crate::rehearsal::{Rehearsal, thin_out};
use crate::settings::RehearsalSettings;
use crate::turns::loses_clearly_more;

/// Returns the worst result of `row` at the ends of its assumed facts, if that is clearly worse.
pub(crate) fn find(
    row: &DrillOutcome,
    rehearsal: &Rehearsal<'_>,
) -> Result<Option<WorseCase>, Error> {
    // A deployment's own scripts would override a variation.
    if !rehearsal.settings.varies_assumptions || rehearsal.options.has_scripts {
        return Ok(None);
    }
    let built = rehearsal.build(row.failover, &[]).ok();
    let Some((assumed, (built, notes))) = row.whole_harm().zip(built) else {
        return Ok(None);
    };

    // A harm can take several facts, as when servers return both early and empty.
    let mut cases = notes.range_ends.iter().map(|end| vec![end]).collect_vec();
    let together = notes
        .range_ends
        .iter()
        .unique_by(|end| end.option)
        .collect_vec();
    if together.len() > 1 {
        cases.push(together);
    }

    let mut worst: Option<WorseCase> = None;
    for ends in cases {
        let Some((varied, boot_ns)) = measure(row, &ends, rehearsal)? else {
            continue;
        };
        let Some((figures, judgement)) = varied.harm().zip(varied.judgement.as_ref()) else {
            continue;
        };

        let known = worst.as_ref().map_or(assumed, |case| &case.figures);
        let added_boot_ns = boot_ns.saturating_sub(built.plan.nodes[0].config.boot.as_nanos());
        let harm = if loses_clearly_more(figures, known) {
            "loss"
        } else if !loses_clearly_more(known, assumed) && lasts_longer(figures, known, added_boot_ns)
        {
            "outage"
        } else {
            continue;
        };

        let conditions = ends.iter().map(|end| end.condition).join(" and ");
        let assumptions = ends.iter().map(|end| end.assumed).join(" and ");
        worst = Some(WorseCase {
            condition: format!("{harm} if servers {conditions}"),
            options: ends.iter().map(|end| end.option).join(", "),
            figures: assumed.clone().worst(figures),
            judgement: judgement.clone(),
            as_assumed: format!(
                "If servers {assumptions}, as assumed, it {}.",
                assumed.describe()
            ),
        });
    }
    Ok(worst)
}

/// Runs one seed in each position at `ends`. Returns the row and its boot time, if the drill can run.
fn measure(
    row: &DrillOutcome,
    ends: &[&RangeEnd],
    rehearsal: &Rehearsal<'_>,
) -> Result<Option<(DrillOutcome, u64)>, Error> {
    let drill = row.failover;
    let variations = ends.iter().map(|end| end.variation.clone()).collect_vec();
    let mut positions = Vec::new();
    for (position, trial) in rehearsal.positions(drill, &variations) {
        if let Some(light) = lighten(&trial).filter(|light| light.obstacle().is_none()) {
            positions.push((position, thin_out(drill, light)));
        }
    }
    let Some((_, first)) = positions.first() else {
        return Ok(None);
    };

    let settings = RehearsalSettings {
        seeds: Some(1),
        ..rehearsal.settings
    };
    let varied = DrillOutcome::measure(drill, &positions, &settings)?;
    Ok(Some((varied, first.plan.nodes[0].config.boot.as_nanos())))
}

/// The model is far cheaper than real servers, but its cluster nodes cannot lose their identity.
fn lighten(trial: &Trial) -> Option<Trial> {
    if trial.plan.cluster.is_some() && why_real_servers(&trial.plan).is_some() {
        with_light_load(trial)
    } else {
        approximate(trial)
    }
}

/// An outage that only grows with the boot time is no news to the reader.
fn lasts_longer(figures: &FailoverFigures, known: &FailoverFigures, added_boot_ns: u64) -> bool {
    let Some(known_ns) = known.outage().known_ns() else {
        return false;
    };
    let tolerated_ns = known_ns + added_boot_ns + Margin::LONG_OUTAGE_OF_FAILOVER.0;
    figures
        .outage()
        .known_ns()
        .is_none_or(|length| length > tolerated_ns)
}
