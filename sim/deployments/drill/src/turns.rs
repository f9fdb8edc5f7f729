//! Names the server whose turn as the primary gives a drill its harm, and the settings that decide
//! this. Reruns confirm both, because two samples can differ by chance.

use itertools::Itertools;
use rebound_batch::Error;
use rebound_import::drill::ServerTraits;
use rebound_import::options::FailoverKind;
use rebound_import::variation::Variation;
use rebound_sim::results::Margin;
use rebound_sim::scenario::ScenarioOverride;
use rebound_trial::figures::FailoverFigures;

use crate::cause::DecidingPrimary;
use crate::outcome::DrillOutcome;
use crate::rehearsal::Rehearsal;
use crate::sample::DrillSample;

/// The seeds of the reruns, as offsets. They lie beyond those of a default sample.
const FRESH_SEEDS: [u64; 2] = [1_000, 1_001];

type IsWorse = fn(&FailoverFigures, &FailoverFigures) -> bool;

/// Adds to the causes of `row` the primaries that decide its loss and its outage.
pub(crate) fn add_deciding_primaries(
    row: &mut DrillOutcome,
    rehearsal: &Rehearsal<'_>,
) -> Result<(), Error> {
    row.causes.primary_of_loss = deciding_primary(row, rehearsal, loses_clearly_more)?;
    row.causes.primary_of_outage = deciding_primary(row, rehearsal, recovers_clearly_later)?;
    Ok(())
}

pub(crate) fn loses_clearly_more(harm: &FailoverFigures, other: &FailoverFigures) -> bool {
    if harm.loses_old_data || other.loses_old_data {
        return !other.loses_old_data;
    }

    // A crash loses its last few writes by chance, whichever server it strikes.
    let [span, other_span] = [harm, other].map(|harm| harm.lost_span_ns.unwrap_or(0));
    span > 2 * other_span && Margin::OUTAGE_OF_DRILLS.is_worse(span, other_span)
}

fn recovers_clearly_later(harm: &FailoverFigures, other: &FailoverFigures) -> bool {
    other.recovers_clearly_before(harm)
}

/// Returns a position that no other is worse than, and one that is clearly better with every seed.
fn contrasting_positions(sample: &DrillSample, is_worse: IsWorse) -> Option<(usize, usize)> {
    let positions = sample.runs.iter().map(|run| run.position).unique();
    let worst = positions.filter_map(|position| Some((position, sample.worst_in(position)?)));
    let worst = worst.collect_vec();

    for (position, harm) in &worst {
        if worst.iter().any(|(_, other)| is_worse(other, harm)) {
            continue;
        }

        let runs = || sample.runs.iter().filter(|run| run.position == *position);
        let mut others = worst.iter();
        let better = others.find(|(_, other)| runs().all(|run| is_worse(&run.harm, other)));
        if let Some((better, _)) = better {
            return Some((*position, *better));
        }
    }
    None
}

fn deciding_primary(
    row: &DrillOutcome,
    rehearsal: &Rehearsal<'_>,
    is_worse: IsWorse,
) -> Result<Option<DecidingPrimary>, Error> {
    let Some((worse_at, better_at)) = contrasting_positions(&row.sample, is_worse) else {
        return Ok(None);
    };
    let drill = row.failover;
    let [worse, better] = [worse_at, better_at].map(|position| {
        let built = rehearsal.build(drill, &[Variation::Position(position)]);
        built.map_or(ServerTraits::default(), |(built, _)| built.primary)
    });
    if worse.identity() == better.identity() {
        return Ok(None);
    }

    let is_always_worse = |runs: &[FailoverFigures], others: &[FailoverFigures]| {
        let pairs = runs.iter().zip(others);
        let confirming = pairs.filter(|(run, other)| is_worse(run, other));
        confirming.count() == FRESH_SEEDS.len()
    };
    let worse_runs = rerun(rehearsal, drill, worse_at, None)?;
    let better_runs = rerun(rehearsal, drill, better_at, None)?;
    if !is_always_worse(&worse_runs, &better_runs) {
        return Ok(None);
    }

    // Only a value that a server states can be given to all of them.
    let mut settings = Vec::new();
    for name in worse.settings_unlike(&better) {
        let decides = if let change @ Some(_) = better.as_override(name) {
            is_always_worse(&worse_runs, &rerun(rehearsal, drill, worse_at, change)?)
        } else if let change @ Some(_) = worse.as_override(name) {
            is_always_worse(&rerun(rehearsal, drill, better_at, change)?, &better_runs)
        } else {
            false
        };
        if decides {
            settings.push(name.to_owned());
        }
    }

    let mut difference = String::new();
    if !settings.is_empty() {
        difference = format!(
            "Reruns confirm that this is because it differs from {} in `{}`.",
            better.server,
            settings.join("` and `")
        );
    }
    Ok(Some(DecidingPrimary {
        server: worse.server,
        position: worse_at,
        is_successor: worse.is_successor,
        settings,
        difference,
    }))
}

/// Returns the figures of one position with the fresh seeds, as far as those runs finish.
fn rerun(
    rehearsal: &Rehearsal<'_>,
    drill: FailoverKind,
    position: usize,
    change: Option<ScenarioOverride>,
) -> Result<Vec<FailoverFigures>, Error> {
    let mut options = rehearsal.options.clone();
    options.overrides.extend(change);
    let changed = Rehearsal {
        options: &options,
        installed: rehearsal.installed.clone(),
        ..*rehearsal
    };

    let positions = changed.positions(drill, &[]);
    let trials = positions.iter().filter(|(own, _)| *own == position);
    let answers = trials.cartesian_product(FRESH_SEEDS);
    let answers = answers.map(|((_, trial), seed)| changed.answer(trial, seed, |_| {}));
    answers.flatten_ok().collect()
}

#[cfg(test)]
mod tests {
    use rebound_trial::figures::OutageLength;

    use super::*;
    use crate::sample::DrillRun;
    use crate::settings::SECOND;

    /// Each entry is a position and the seconds of its outage.
    fn contrast(runs: &[(usize, u64)]) -> Option<(usize, usize)> {
        let mut sample = DrillSample::default();
        for &(position, seconds) in runs {
            sample.runs.push(DrillRun {
                position,
                seed: 1,
                harm: FailoverFigures::new(None, OutageLength::Ns(seconds * SECOND)),
            });
        }
        contrasting_positions(&sample, recovers_clearly_later)
    }

    #[test]
    fn a_primary_is_blamed_only_for_the_worst_harm_and_only_if_no_seed_spares_it() {
        assert_eq!(contrast(&[(0, 6), (1, 40), (0, 7), (1, 41)]), Some((1, 0)));
        assert_eq!(contrast(&[(0, 40), (1, 6), (2, 200)]), Some((2, 0)));
        assert_eq!(contrast(&[(0, 6), (1, 40), (0, 7), (1, 6)]), None);
        assert_eq!(contrast(&[(0, 40), (1, 40)]), None);
    }
}
