//! The growth of a sweep's harm since an earlier report.
//!
//! A report has only totals, and two sweeps may have other seeds. So they are compared by the harm of
//! a typical affected run. If that has grown, single runs show whether most of them agree.

use std::sync::Arc;

use rebound_sim::harm_change::HarmChange;
use rebound_sim::results::{Cause, CheckId, Harm, SweepReport};
use rebound_sim::scenario::Plan;
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::Behaviour;
use rebound_trial::chance::DECIDING_SEEDS;
use rebound_trial::comparison::{FigurePair, HarmFigures, PairedHarm};
use rebound_trial::growth::{HarmChangeStatus, RowHarmChange};

use crate::error::Error;
use crate::run_spec::RunSpec;

/// The most runs that may test a growth on the model.
const MAX_RUNS: usize = 32;

/// The same with real servers or programs.
const MAX_REAL_RUNS: usize = 8;

/// Returns the mean of each count over the runs that have its finding, and the longest outage.
/// The result lacks the figures that the report does not have.
pub(crate) fn typical_harm(report: &SweepReport) -> HarmFigures {
    let runs_with = |check: CheckId| report.finding_seeds.get(check.name()).copied().unwrap_or(0);
    let mean = |total: u64, runs: u64| total.checked_div(runs).unwrap_or(0);
    let notable = &report.notable_runs;

    let lost = report.writes.lost + notable.harm.writes_at_risk;
    let losing_runs = runs_with(CheckId::LostWrite).max(notable.harm.runs_at_risk);
    // Unlike `bounces`, the hops have one meaning in the reports of every release.
    let redirected: u64 = report.hops.histogram.iter().skip(1).sum();
    let repeated_redirects = report.hops.total.saturating_sub(redirected);
    let failed = mean(report.commands.failed, runs_with(CheckId::ErrorSurfaced));

    let mut figures = HarmFigures::default();
    figures.0.extend([
        (Harm::LostData, mean(lost, losing_runs)),
        (Harm::WrongData, typical_wrong_data(report)),
        (Harm::FailedCommands, failed),
        (
            Harm::Bounces,
            mean(repeated_redirects, runs_with(CheckId::Bounce)),
        ),
    ]);

    // An outage without a recovery only measures the length of its run.
    if notable.harm.runs > 0 && notable.harm.unrecovered_runs == 0 {
        let longest = notable.outage.as_ref().map_or(0, |outage| outage.value);
        figures.0.insert(Harm::LongOutage, longest);
    }
    figures
}

fn typical_wrong_data(report: &SweepReport) -> u64 {
    let mut findings = 0;
    let mut runs = 1;
    for cause in Cause::all().filter(|cause| cause.is_wrong_data()) {
        let of_check = report.causes.get(cause.check().name());
        if let Some(summary) = of_check.and_then(|causes| causes.get(cause.name())) {
            findings += summary.findings;
            runs = summary.runs.max(runs);
        }
    }
    findings / runs
}

/// Returns the growths of harm in `report` since a report with the `stored` figures. Without the
/// sweep's scenario and version, none can be confirmed.
///
/// # Errors
/// If the model panics, or a real process cannot continue.
pub fn find_growths(
    stored: &HarmFigures,
    report: &SweepReport,
    subject: Option<(&Arc<Plan>, &'static Behaviour)>,
) -> Result<Vec<RowHarmChange>, Error> {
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
            let mut weighed = growths.iter().map(|change| weigh(*change, stored, &runs));
            if weighed.all(|growth| growth.status == HarmChangeStatus::Regressed) {
                break;
            }
            let run = RunSpec::new(Arc::clone(plan), version, seed).run(&mut NoTrace)?;
            runs.extend(run.harm.as_ref().map(HarmFigures::of));
        }
    }

    let weighed = growths.iter().map(|change| weigh(*change, stored, &runs));
    Ok(weighed.collect())
}

/// Returns the flagged seeds, and then those that follow the sweep.
fn seeds_to_try(report: &SweepReport) -> impl Iterator<Item = u64> {
    let flagged = report.flagged_seeds.first.iter();
    let end: u64 = report.seeds.to.parse().unwrap_or(0);
    let flagged = flagged.filter_map(|seed| seed.parse().ok());
    flagged.chain(end..u64::MAX)
}

/// Compares each run that has the harm of `change` with the stored figure.
fn weigh(change: HarmChange, stored: &HarmFigures, runs: &[HarmFigures]) -> RowHarmChange {
    let affected = runs.iter().filter(|run| run.get(change.harm) > 0);
    let pairs = affected.map(|run| FigurePair::of_seed(stored.clone(), run.clone()));
    let pairs = PairedHarm(pairs.collect());
    let seeds = pairs.0.len() as u64;
    let moves = pairs.moves(&change);

    let status = if moves.is_rise() {
        HarmChangeStatus::Regressed
    } else if seeds < DECIDING_SEEDS && moves.new == seeds {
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
