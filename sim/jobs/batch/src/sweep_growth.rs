//! The growth of a sweep's harm since an earlier report.
//!
//! A report has only totals, and two sweeps may have other seeds. So they are compared by the harm of
//! a typical affected run. If that has grown, single runs show whether most of them agree.

use std::sync::Arc;

use rebound_sim::harm_change::HarmChange;
use rebound_sim::results::{Harm, SweepReport};
use rebound_sim::scenario::Plan;
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::Behaviour;
use rebound_trial::chance::SeedShare;
use rebound_trial::comparison::{FigurePair, HarmFigures, PairedHarm};
use rebound_trial::growth::{HarmChangeStatus, RowHarmChange};

use crate::baseline::{FindingsOfReport, typical_harm};
use crate::error::Error;
use crate::run_spec::RunSpec;

/// The most runs that may test a growth on the model. It takes 40 to outweigh a single stored run.
const MAX_RUNS: usize = 48;

/// The same with real servers or programs.
const MAX_REAL_RUNS: usize = 8;

/// Returns the growths of harm in `report` since the `earlier` one. Without the
/// sweep's scenario and version, none can be confirmed.
///
/// # Errors
/// If the model panics, or a real process cannot continue.
pub fn find_growths(
    earlier: &FindingsOfReport,
    report: &SweepReport,
    subject: Option<(&Arc<Plan>, &'static Behaviour)>,
) -> Result<Vec<RowHarmChange>, Error> {
    let stored = &earlier.harm;
    let current = typical_harm(report);
    let mut growths = stored.changes_in(&current);
    growths.retain(|change| {
        let is_known = |figures: &HarmFigures| figures.0.contains_key(&change.harm);
        change.is_regression() && is_known(stored) && is_known(&current)
    });

    let mut runs = Vec::new();
    if let Some((plan, version)) = subject {
        let is_real = version.binaries().is_some() || plan.programs().is_some();
        let limit = if is_real { MAX_REAL_RUNS } else { MAX_RUNS };

        for seed in seeds_to_try(report).take(limit) {
            let mut weighed = growths.iter().map(|change| weigh(*change, earlier, &runs));
            if weighed.all(|growth| growth.status == HarmChangeStatus::Regressed) {
                break;
            }
            let run = RunSpec::new(Arc::clone(plan), version, seed).run(&mut NoTrace)?;
            runs.extend(run.harm.as_ref().map(HarmFigures::of));
        }
    }

    let weighed = growths.iter().map(|change| weigh(*change, earlier, &runs));
    Ok(weighed.collect())
}

/// Returns the flagged seeds, and then those that follow the sweep.
fn seeds_to_try(report: &SweepReport) -> impl Iterator<Item = u64> {
    let flagged = report.flagged_seeds.first.iter();
    let end: u64 = report.seeds.to.parse().unwrap_or(0);
    let flagged = flagged.filter_map(|seed| seed.parse().ok());
    flagged.chain(end..u64::MAX)
}

/// Returns whether the mean of a count has grown in these runs too. Most of a skewed harm is in a few
/// runs, so the others cannot confirm its growth, but they do not refute it either.
fn has_grown_on_average(change: HarmChange, pairs: &PairedHarm) -> bool {
    let total: u64 = pairs.0.iter().map(|pair| pair.after.get(change.harm)).sum();
    let mean = total.checked_div(pairs.0.len() as u64).unwrap_or(0);
    let growth = HarmChange::of_figures(change.harm, change.before, mean);
    change.harm != Harm::LongOutage && growth.is_some_and(|growth| growth.is_regression())
}

/// Compares each run that has the harm of `change` with the stored figure.
fn weigh(change: HarmChange, earlier: &FindingsOfReport, runs: &[HarmFigures]) -> RowHarmChange {
    let affected = runs.iter().filter(|run| run.get(change.harm) > 0);
    let pairs = affected.map(|run| FigurePair::of_seed(earlier.harm.clone(), run.clone()));
    let pairs = PairedHarm(pairs.collect());
    let seeds = pairs.0.len() as u64;
    let moves = pairs.moves(&change);

    // A figure from very few runs may be a lucky one, which most other seeds would exceed anyway.
    let grown = SeedShare {
        count: moves.new,
        of: seeds,
    };
    // A count is a mean, which leaves room for some stored runs to have had the new figure.
    let of = earlier.runs_behind(change.harm);
    let count = if change.harm == Harm::LongOutage {
        0
    } else {
        of.saturating_mul(change.before) / change.after.max(1)
    };
    let stored = SeedShare { count, of };

    let status = if moves.is_rise() && grown.exceeds(stored, 1) {
        HarmChangeStatus::Regressed
    } else if moves.new == seeds || has_grown_on_average(change, &pairs) {
        HarmChangeStatus::Unconfirmed
    } else {
        HarmChangeStatus::Chance
    };
    RowHarmChange {
        change,
        status,
        seeds,
        grown_seeds: moves.new,
    }
}
