//! `compare --suggest`: searches for a change against each harm of a scenario, and ranks the results.
//!
//! The [search](rebound_advice::search) screens on a few seeds that went badly, and its most promising
//! changes then run on the comparison's seeds. Luck in the screening thus cannot confirm a change. The
//! number of runs follows from the number of events in the first run, never from the wall clock.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use itertools::Itertools;
use rebound_engine::CompactSort;
use rebound_pool::sinks::metrics::{Metric, RunMetrics};
use rebound_sim::results::{Harm, Margin, RunReport};

use super::report::{CompareReport, ScenarioComparison};
use super::variants::{
    DiscardedSuggestion, MIN_SEEDS, ScenarioVariant, SuggestionScreening, VariantMetricVerdict,
    VariantSummary, VariantTally, assemble, pool_for,
};
use crate::error::Error;
use crate::fix::RerunExecutor;
use crate::observer::{Interruption, unless_stopped};
use crate::pool::Pool;
use crate::seeds::Seeds;
use rebound_advice::change::ChangeSet;
use rebound_advice::fix::{
    ChangeScreening, PairedRuns, PlannedRun, Rerun, Reruns, RunExecutor, RunPair,
    ScenarioExperiment, TargetHarm,
};
use rebound_advice::rule::{ChangeAssessment, ChangeEffect, removes_most};
use rebound_advice::search::{ChangeExperiment, propose};

/// The number of events that the default seeds of the baseline add up to.
const BASELINE_EVENTS: u64 = 15_000_000;

/// The most seeds by default.
const DEFAULT_MAX_SEEDS: u64 = 20;

/// The most seeds on request. All runs stay in memory.
const MAX_SEEDS: u64 = 1_000;

/// The most further seeds among which those of the screening are chosen.
const MAX_SCREENED_SEEDS: u64 = 12;

/// The most changes that run on all seeds.
const MAX_FINALISTS: usize = 5;

/// The metrics of the comparison's table. A skewed one can hide a gain that the sign test shows.
const TABULATED: [Metric; 5] = [
    Metric::LostWrites,
    Metric::WriteOutage,
    Metric::ReadOutage,
    Metric::Failed,
    Metric::Bounces,
];

const SMALLER_GAIN: &str = "other changes gain more";

type RunsBySeed = BTreeMap<u64, (RunReport, RunMetrics)>;

/// One harm of the scenario, and the seed on which changes against it are screened.
#[derive(Copy, Clone)]
struct ScreenedHarm {
    harm: TargetHarm,
    seed: u64,
}

/// A change that ran on all seeds.
struct RankedSuggestion {
    scenario: ScenarioComparison,
    summary: VariantSummary,
    /// Its assessment for each harm, the worst harm first.
    assessments: Vec<ChangeAssessment>,
    /// See [`ChangeSet::risks_data`].
    risks_data: bool,
    /// The total over all seeds.
    lost_writes: u64,
}

impl RankedSuggestion {
    fn is_offered(&self) -> bool {
        self.assessments.iter().any(|found| found.is_offered())
    }

    /// Returns whether only this one is offered, or it is a safe substitute for `other`, or else
    /// clearly better for the worst harm in which they differ.
    fn beats(&self, other: &RankedSuggestion) -> bool {
        if self.is_offered() != other.is_offered() {
            return self.is_offered();
        }
        if self.is_safe_substitute_for(other) {
            return true;
        }
        if other.is_safe_substitute_for(self) {
            return false;
        }

        let mut pairs = self.assessments.iter().zip(&other.assessments);
        let decisive = pairs.find(|(own, other)| own.beats(**other) || other.beats(**own));
        decisive.is_some_and(|(own, other)| own.beats(*other))
    }

    /// Returns whether only `other` risks data, although this change does nearly as well against
    /// every harm. The scenario need not show that risk, so the figures alone would favour `other`.
    fn is_safe_substitute_for(&self, other: &RankedSuggestion) -> bool {
        let mut pairs = self.assessments.iter().zip(&other.assessments);
        let does_nearly_as_well = pairs.all(|(own, other)| {
            let is_as_certain = !own.may_be_luck || other.may_be_luck;
            is_as_certain && own.effect >= other.effect.min(ChangeEffect::Most)
        });

        // A possible loss never outweighs a measured one.
        let is_safer =
            other.risks_data && !self.risks_data && self.lost_writes <= other.lost_writes;
        is_safer && does_nearly_as_well
    }
}

/// The state of [`suggest`] after the baseline has run.
struct ScenarioChangeSearch<'a> {
    baseline: &'a ScenarioVariant,
    pool: Pool,
    interruption: Interruption,
    /// The baseline's runs of the comparison's seeds.
    runs: RunsBySeed,
    harms: Vec<ScreenedHarm>,
    /// The reason why a change is not ranked, by its label.
    discarded: BTreeMap<String, String>,
}

/// Tries the changes that apply to `baseline`, and reports the promising ones, the best first.
///
/// Without `seeds` it uses 5 to 20, fewer for a scenario with more events. After an `interruption`,
/// the report has the changes that have run on all seeds.
///
/// # Errors
/// If there are too few or too many seeds, the baseline cannot run or is not deterministic, or the
/// model panics.
pub fn suggest(
    baseline: &ScenarioVariant,
    seeds: Option<Seeds>,
    threads: usize,
    interruption: Interruption,
) -> Result<CompareReport, Error> {
    let pool = pool_for(std::slice::from_ref(baseline), threads);
    let (seeds, runs) = run_baseline(baseline, seeds, &pool, interruption)?;

    let following =
        (0..seeds.count().min(MAX_SCREENED_SEEDS)).map(|offset| seeds.0.end.wrapping_add(offset));
    let following = pool.map(following, |seed| Ok((seed, baseline.run(seed, false)?)))?;
    let mut search = ScenarioChangeSearch {
        baseline,
        harms: screened_harms(&runs, &RunsBySeed::from_iter(following)),
        pool,
        interruption,
        runs,
        discarded: BTreeMap::new(),
    };

    let mut ranked: Vec<RankedSuggestion> = Vec::new();
    let stopped = unless_stopped(search.rank(&mut ranked))?.is_none();

    let first_row = tally_variant(baseline, &search.runs).report(None, 0);
    let rows = ranked.into_iter().map(|row| (row.scenario, row.summary));
    let rows = std::iter::once(first_row).chain(rows);
    Ok(assemble(&seeds, rows, Some(search.screening(stopped))))
}

/// Runs the unchanged scenario, and returns the seeds that it chose or was given.
fn run_baseline(
    baseline: &ScenarioVariant,
    seeds: Option<Seeds>,
    pool: &Pool,
    interruption: Interruption,
) -> Result<(Seeds, RunsBySeed), Error> {
    // The `verified` seed runs twice, to check determinism.
    let run = |range: std::ops::Range<u64>, verified: Option<u64>| {
        pool.map(range, |seed| {
            interruption.check()?;
            Ok((seed, baseline.run(seed, verified == Some(seed))?))
        })
    };

    let initial = seeds.clone().unwrap_or(Seeds(0..MIN_SEEDS));
    if !(MIN_SEEDS..=MAX_SEEDS).contains(&initial.count()) {
        return Err(Error::Input(format!(
            "--seeds {initial}: expected {MIN_SEEDS} to {MAX_SEEDS} seeds for --suggest, since \
             fewer cannot tell an effect from noise"
        )));
    }

    let mut runs = RunsBySeed::from_iter(run(initial.0.clone(), Some(initial.0.start))?);
    // The number of events does not reflect the work of real servers or programs.
    if seeds.is_some()
        || baseline.version.binaries().is_some()
        || baseline.plan.programs().is_some()
    {
        return Ok((initial, runs));
    }

    let count = (BASELINE_EVENTS / runs[&0].0.effective_events().max(1))
        .clamp(MIN_SEEDS, DEFAULT_MAX_SEEDS);
    runs.extend(run(MIN_SEEDS..count, None)?);
    Ok((Seeds(0..count), runs))
}

fn tally_variant<'a>(variant: &'a ScenarioVariant, runs: &RunsBySeed) -> VariantTally<'a> {
    let mut tally = VariantTally::new(variant);
    for (seed, run) in runs {
        tally.add(*seed, run);
    }
    tally
}

fn rerun((report, metrics): &(RunReport, RunMetrics)) -> Rerun {
    crate::fix::rerun(report.clone(), &metrics.traced)
}

fn figure(harm: TargetHarm, (report, metrics): &(RunReport, RunMetrics)) -> u64 {
    harm.figure(report, &metrics.traced.record)
}

/// Returns the harms that the `compared` runs may have, the worst first.
fn harms(compared: &RunsBySeed) -> Vec<TargetHarm> {
    let mut harms = Vec::new();
    for kind in Harm::OF_CLIENTS {
        if kind == Harm::LongOutage {
            // A change that shortens every outage a little may avoid a rare one only by luck, so
            // that one is a harm of its own.
            harms.push(rare_outage(compared));
        }
        harms.push(TargetHarm::of(kind));
    }

    // The main findings of the runs in which the clients suffered nothing come last.
    for (report, metrics) in compared.values() {
        for harm in TargetHarm::all_in(report, &metrics.traced.record) {
            if !harms.contains(&harm) {
                harms.push(harm);
            }
        }
    }
    harms.push(TargetHarm::ANY_OUTAGE);
    harms
}

/// Returns the harm of the outages that are over twice as long as the usual one.
fn rare_outage(compared: &RunsBySeed) -> TargetHarm {
    let outage = TargetHarm::ANY_OUTAGE;
    let mut lengths: Vec<u64> = compared.values().map(|run| figure(outage, run)).collect();
    lengths.sort_unstable();

    TargetHarm {
        tolerated: 2 * (lengths[lengths.len() / 2] + Margin::OUTAGE_NOISE.0),
        ..outage
    }
}

/// Returns each harm that the runs show, with its worst seed. That is one of those `following` the
/// `compared` ones, unless the harm is so rare that they lack most of it.
fn screened_harms(compared: &RunsBySeed, following: &RunsBySeed) -> Vec<ScreenedHarm> {
    let mut screened = Vec::new();
    for harm in harms(compared) {
        let worst = |runs: &RunsBySeed| {
            let amount = |run| harm.beyond_tolerance(figure(harm, run));
            let amounts = runs.iter().map(|(seed, run)| (amount(run), *seed));
            amounts.max().unwrap_or_default()
        };
        let (amount, own_seed) = worst(compared);
        let (other_amount, other_seed) = worst(following);

        let is_noise = harm.is(Harm::LongOutage) && amount <= Margin::OUTAGE_NOISE.0 / 2;
        if amount > 0 && !is_noise {
            let is_rare = removes_most(amount, other_amount);
            let seed = if is_rare { own_seed } else { other_seed };
            screened.push(ScreenedHarm { harm, seed });
        }
    }
    screened
}

impl ScenarioChangeSearch<'_> {
    /// Adds each confirmed change to `ranked`, the best first.
    fn rank(&mut self, ranked: &mut Vec<RankedSuggestion>) -> Result<(), Error> {
        let finalists = self.finalists()?;
        for finalist in &finalists {
            if let Some(row) = self.confirm(finalist, finalists.len())? {
                let beaten = ranked.iter().position(|other| row.beats(other));
                ranked.insert(beaten.unwrap_or(ranked.len()), row);
            }
        }
        Ok(())
    }

    /// Returns the most promising changes: the best against each harm, and then the others.
    fn finalists(&mut self) -> Result<Vec<ChangeSet>, Error> {
        let plan = &self.baseline.plan;
        let first_seed = self.harms.first().map_or(0, |harm| harm.seed);
        let executor = RerunExecutor {
            schedule: None,
            interruption: self.interruption,
        };
        let case = PlannedRun::new(Arc::clone(plan), self.baseline.version, first_seed);
        let mut reruns = Reruns::new(&executor, case);

        let mut proposed: Vec<(usize, ChangeSet)> = Vec::new();
        for &ScreenedHarm { harm, seed } in &self.harms {
            let mut experiment = ScenarioExperiment::new(&mut reruns, harm, vec![seed]);
            experiment.is_exhaustive = true;
            let candidates = experiment.candidates(&[])?;
            let execute_all = |runs| self.pool.map(runs, |run| executor.execute(&run));
            experiment
                .reruns
                .run_ahead(&candidates, &[seed], execute_all)?;

            let proposals = propose(&mut experiment)?.into_iter();
            let changes = proposals.filter_map(|found| ChangeSet::new(&found.changes, plan));
            proposed.extend(changes.enumerate());
            for (change, screening) in experiment.screened {
                let reason = match &screening {
                    ChangeScreening::Assessed(found) if found.is_accepted() => SMALLER_GAIN,
                    ChangeScreening::Assessed(_) | ChangeScreening::Incomparable(_) => {
                        screening.veto().unwrap_or("it shows no gain")
                    }
                };
                let reason = reason.to_owned();
                self.discarded.entry(change.label).or_insert(reason);
            }
        }
        proposed.compact_sort_by_key(|(rank, _)| Reverse(*rank == 0));

        let mut finalists: Vec<ChangeSet> = Vec::new();
        for (_, change) in proposed {
            if finalists.contains(&change) {
                continue;
            }
            if finalists.len() < MAX_FINALISTS {
                self.discarded.remove(&change.label());
                finalists.push(change);
            } else {
                self.discarded
                    .insert(change.label(), SMALLER_GAIN.to_owned());
            }
        }
        Ok(finalists)
    }

    /// Runs one of `finalists` changes on the comparison's seeds, or discards it.
    fn confirm(
        &mut self,
        candidate: &ChangeSet,
        finalists: usize,
    ) -> Result<Option<RankedSuggestion>, Error> {
        let changed = candidate.apply(&self.baseline.plan, self.baseline.version);
        let Some((plan, version)) = changed else {
            return Ok(None);
        };
        let variant = ScenarioVariant::new(candidate.label(), plan, version);

        let seeds: Vec<u64> = self.runs.keys().copied().collect();
        let results = self.pool.map(seeds, |seed| {
            self.interruption.check()?;
            match variant.run(seed, false) {
                // A real server may refuse a setting.
                Err(Error::Process(why)) => Ok(Err(format!("with seed {seed}, {why}"))),
                result => Ok(Ok((seed, result?))),
            }
        })?;
        let runs: RunsBySeed = match results.into_iter().collect() {
            Ok(runs) => runs,
            Err(reason) => {
                self.discarded.insert(candidate.label(), reason);
                return Ok(None);
            }
        };

        // A veto holds whichever run shows it, and whatever the change gains.
        let assessments = self.assess(candidate, &runs);
        if let Some(veto) = assessments.iter().find_map(|found| found.effect.veto()) {
            self.discarded.insert(candidate.label(), veto.to_owned());
            return Ok(None);
        }

        let before = tally_variant(self.baseline, &self.runs);
        let (scenario, mut summary) =
            tally_variant(&variant, &runs).report(Some(&before), finalists);

        let mut change = candidate.describe(&self.baseline.plan);
        let gain = assessments.iter().find(|found| found.is_offered());
        change.recommended = gain.is_some();
        change.is_trade_off = gain.is_none() && assessments.iter().any(|found| found.is_accepted());
        let lowers_mean = |metric| summary.effect(metric) == Some(VariantMetricVerdict::Lower);
        if gain.is_some_and(|gain| gain.may_be_luck) {
            change.description += " Too few of these seeds have its harm to rule out luck.";
        } else if gain.is_some() && !TABULATED.into_iter().any(lowers_mean) {
            change.description += " It improves significantly more seeds than it worsens.";
        }
        summary.change = Some(change);
        Ok(Some(RankedSuggestion {
            scenario,
            summary,
            assessments,
            risks_data: candidate.risks_data(),
            lost_writes: runs.values().map(|(report, _)| report.writes.lost).sum(),
        }))
    }

    /// Assesses a change for each harm, from its `runs` of the comparison's seeds.
    fn assess(&self, change: &ChangeSet, runs: &RunsBySeed) -> Vec<ChangeAssessment> {
        let pairs: Vec<(u64, RunPair)> = runs
            .iter()
            .map(|(seed, run)| {
                let before = rerun(&self.runs[seed]);
                let after = rerun(run);
                (*seed, RunPair { before, after })
            })
            .collect();

        let assess = |screened: &ScreenedHarm| {
            let mut chosen = PairedRuns::default();
            let mut fresh = PairedRuns::default();
            for (seed, pair) in &pairs {
                let runs = if *seed == screened.seed {
                    &mut chosen
                } else {
                    &mut fresh
                };
                runs.0.push(pair.clone());
            }
            fresh.confirm(&chosen, screened.harm, change.changes())
        };
        self.harms.iter().map(assess).collect()
    }

    fn screening(&self, stopped: bool) -> SuggestionScreening {
        let seeds = self.harms.iter().map(|harm| harm.seed).sorted().dedup();
        let discarded = self.discarded.iter();
        SuggestionScreening {
            screening_seeds: seeds.map(|seed| seed.to_string()).collect(),
            discarded: discarded
                .map(|(label, reason)| DiscardedSuggestion {
                    label: label.clone(),
                    reason: reason.clone(),
                })
                .collect(),
            stopped,
        }
    }
}
