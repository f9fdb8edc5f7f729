//! `compare --suggest`: tries changes to settings and procedure, and ranks them by measured effect.
//!
//! Every candidate is screened on a few seeds that went badly, and the most promising ones then run
//! on the comparison's seeds. The screening seeds lie outside those, so luck in the screening cannot
//! confirm a change. The number of runs follows from the number of events in the first run, never
//! from the wall clock.

mod change;
mod clients;
mod outlier;
mod phases;
mod score;
mod servers;
#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::BTreeMap;

use rebound_engine::CompactSort;
use rebound_sim::results::RunReport;

use super::metrics::{Metric, RunMetrics};
use super::report::{CompareReport, ScenarioComparison};
use super::variants::{
    DiscardedSuggestion, MIN_SEEDS, ScenarioVariant, SuggestionScreening, VariantMetricVerdict,
    VariantSummary, VariantTally, assemble, pool_for,
};
use crate::error::{Error, RunError};
use crate::pool::Pool;
use crate::seeds::Seeds;
use change::CandidateChange;
use outlier::RareOutage;
use score::{HarmReductions, MIN_GAIN, harm_reductions, is_improvement, score};

/// The number of events that the default seeds of the baseline add up to.
const BASELINE_EVENTS: u64 = 15_000_000;

/// The most seeds by default.
const DEFAULT_MAX_SEEDS: u64 = 20;

/// The most seeds on request. All runs stay in memory.
const MAX_SEEDS: u64 = 1_000;

type RunsBySeed = BTreeMap<u64, (RunReport, RunMetrics)>;

/// A change with its runs so far.
struct SuggestionTrial {
    candidate: CandidateChange,
    variant: ScenarioVariant,
    runs: RunsBySeed,
}

/// A change that ran on all seeds.
struct RankedSuggestion {
    scenario: ScenarioComparison,
    summary: VariantSummary,
    /// The score of its significant effects.
    gain: i128,
    /// Its significant reductions of harm.
    reductions: HarmReductions,
    is_recommended: bool,
}

/// The label of a finalist that combines two others, and theirs.
struct CombinationLabels {
    both: String,
    parts: [String; 2],
}

/// The state of [`suggest`] after the baseline has run.
struct ScenarioChangeSearch {
    pool: Pool,
    baseline: RunsBySeed,
    rare_outage: Option<RareOutage>,
    discarded: Vec<DiscardedSuggestion>,
}

/// Tries the changes that apply to `baseline`, and reports the promising ones, the best first.
///
/// Without `seeds` it uses 5 to 20, fewer for a scenario with more events.
///
/// # Errors
/// If there are too few or too many seeds, the baseline cannot run or is not deterministic, or the
/// model panics.
pub fn suggest(
    baseline: &ScenarioVariant,
    seeds: Option<Seeds>,
    threads: usize,
) -> Result<CompareReport, Error> {
    let pool = pool_for(std::slice::from_ref(baseline), threads);
    let (seeds, runs) = run_baseline(baseline, seeds, &pool)?;
    let before = tally_variant(baseline, &runs);
    let first_row = before.report(None, 0);
    let mut search = ScenarioChangeSearch {
        pool,
        rare_outage: RareOutage::find(baseline, &runs)?,
        baseline: runs,
        discarded: Vec::new(),
    };

    let screening = search.screening_seeds(baseline, &seeds)?;
    let trials = all_candidates(baseline, &first_row.0, &search.baseline, screening[0])?
        .into_iter()
        .filter_map(|candidate| SuggestionTrial::new(candidate, baseline))
        .collect();
    let screened = search.run(trials, &screening)?;

    // Each finalist raises the threshold of significance, which few seeds can hardly reach.
    let room = if seeds.count() < 2 * MIN_SEEDS { 3 } else { 5 };
    let mut finalists = search.select(screened, room);
    let combination = add_combination(&mut finalists, baseline);
    search.admit_rare_remedy(baseline, &mut finalists);

    // The screening seeds chose the finalists, so they must not count again.
    for trial in &mut finalists {
        trial.runs.clear();
    }
    let finalists = search.run(finalists, &seeds.0.clone().collect::<Vec<u64>>())?;

    let mut ranked: Vec<RankedSuggestion> = finalists
        .iter()
        .map(|trial| search.judge(trial, &before, finalists.len()))
        .collect();
    ranked.compact_sort_by_key(|row| Reverse((row.is_recommended, row.reductions, row.gain)));
    if let Some(combination) = combination {
        search.place_combination(&mut ranked, &combination);
    }

    let rows = ranked.into_iter().map(|row| (row.scenario, row.summary));
    let rows = std::iter::once(first_row).chain(rows);
    let search = SuggestionScreening {
        screening_seeds: screening.iter().map(u64::to_string).collect(),
        discarded: search.discarded,
    };
    Ok(assemble(&seeds, rows, Some(search)))
}

/// Adds a finalist that combines the best one with the next that is compatible with it.
fn add_combination(
    finalists: &mut Vec<SuggestionTrial>,
    baseline: &ScenarioVariant,
) -> Option<CombinationLabels> {
    let (best, others) = finalists.split_first()?;
    let (other, both) = others.iter().find_map(|other| {
        let candidate = best.candidate.combined(&other.candidate)?;
        Some((other, SuggestionTrial::new(candidate, baseline)?))
    })?;

    let labels = CombinationLabels {
        both: both.candidate.label.clone(),
        parts: [best, other].map(|trial| trial.candidate.label.clone()),
    };
    finalists.push(both);
    Some(labels)
}

/// Returns the changes for the symptoms of all `runs`, and for the phases of the outage of `seed`.
fn all_candidates(
    baseline: &ScenarioVariant,
    results: &ScenarioComparison,
    runs: &RunsBySeed,
    seed: u64,
) -> Result<Vec<CandidateChange>, Error> {
    let results = &results.behaviours[0];
    let symptoms = servers::symptoms(results, runs.values().map(|(report, _)| report));
    let mut candidates = servers::candidate_changes(baseline, |change| change.addresses(&symptoms));
    candidates.extend(clients::candidate_changes(&baseline.plan));

    let following_phases = phases::candidate_changes(baseline, seed, &candidates)?;
    candidates.extend(following_phases);
    Ok(candidates)
}

/// Runs the unchanged scenario, and returns the seeds that it chose or was given.
fn run_baseline(
    baseline: &ScenarioVariant,
    seeds: Option<Seeds>,
    pool: &Pool,
) -> Result<(Seeds, RunsBySeed), Error> {
    // The `verified` seed runs twice, to check determinism.
    let run = |range: std::ops::Range<u64>, verified: Option<u64>| {
        pool.map(range, |seed| {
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
        || baseline.behaviour.binaries().is_some()
        || baseline.plan.programs().is_some()
    {
        return Ok((initial, runs));
    }

    let count = (BASELINE_EVENTS / runs[&0].0.events.max(1)).clamp(MIN_SEEDS, DEFAULT_MAX_SEEDS);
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

/// Returns the reason why a `changed` run cannot be compared with the `original`: a drill that is
/// cut short does less harm.
fn why_incomparable(original: &RunReport, changed: &RunReport) -> Option<String> {
    if let (None, Some(stop)) = (&original.stopped, &changed.stopped) {
        return Some(format!("the run exceeded {}", stop.setting));
    }
    let failed_before = |action: &str| {
        let mut steps = original.steps.iter();
        steps.any(|step| step.failed() && *step.action == *action)
    };
    let mut steps = changed.steps.iter();
    let step = steps.find(|step| step.failed() && !failed_before(&step.action))?;
    Some(format!("\"{}\" did not take effect", step.action))
}

impl SuggestionTrial {
    /// Returns `None` if the changed scenario is invalid, or the change is already in place.
    fn new(candidate: CandidateChange, baseline: &ScenarioVariant) -> Option<SuggestionTrial> {
        let variant = candidate.apply(baseline)?;
        (variant.plan.written != baseline.plan.written).then(|| SuggestionTrial {
            candidate,
            variant,
            runs: RunsBySeed::new(),
        })
    }
}

impl ScenarioChangeSearch {
    fn discard(&mut self, label: &str, reason: &str) {
        self.discarded.push(DiscardedSuggestion {
            label: label.to_owned(),
            reason: reason.to_owned(),
        });
    }

    /// Runs the baseline on seeds that follow `compared`, and returns those on which it did the most
    /// harm, in ascending order.
    fn screening_seeds(
        &mut self,
        baseline: &ScenarioVariant,
        compared: &Seeds,
    ) -> Result<Vec<u64>, Error> {
        let count = (compared.count() / MIN_SEEDS).min(4);
        let following = (0..3 * count).map(|offset| compared.0.end.wrapping_add(offset));
        let mut seeds: Vec<u64> = following.collect();
        let runs = (self.pool).map(&seeds, |seed| Ok((*seed, baseline.run(*seed, false)?)))?;
        self.baseline.extend(runs);

        let harm = [Metric::LostWrites, Metric::WriteOutage, Metric::Failed];
        seeds.compact_sort_by_key(|seed| {
            Reverse(harm.map(|metric| self.baseline[seed].1.value(metric)))
        });
        seeds.truncate(count as usize);
        seeds.sort_unstable();
        Ok(seeds)
    }

    /// Runs each trial on those of `seeds` that it lacks. Returns the trials whose runs were all
    /// complete, and discards the others.
    fn run(
        &mut self,
        mut trials: Vec<SuggestionTrial>,
        seeds: &[u64],
    ) -> Result<Vec<SuggestionTrial>, Error> {
        let jobs: Vec<(usize, u64)> = (0..trials.len())
            .flat_map(|index| seeds.iter().map(move |seed| (index, *seed)))
            .filter(|(index, seed)| !trials[*index].runs.contains_key(seed))
            .collect();
        let results = self.pool.map(&jobs, |&(index, seed)| {
            match trials[index].variant.run(seed, false) {
                // A real server may refuse a setting.
                Err(RunError::Process(why)) => Ok(Err(why.to_string())),
                result => Ok(Ok(result?)),
            }
        })?;

        let mut problems: BTreeMap<usize, String> = BTreeMap::new();
        for (&(index, seed), result) in jobs.iter().zip(results) {
            let original = &self.baseline[&seed].0;
            let comparable = result.and_then(|run| match why_incomparable(original, &run.0) {
                Some(why) => Err(why),
                None => Ok(run),
            });
            match comparable {
                Ok(run) => {
                    trials[index].runs.insert(seed, run);
                }
                Err(why) => {
                    let problem = format!("with seed {seed}, {why}");
                    problems.entry(index).or_insert(problem);
                }
            }
        }

        let mut complete = Vec::new();
        for (index, trial) in trials.into_iter().enumerate() {
            match problems.get(&index) {
                Some(problem) => self.discard(&trial.candidate.label, problem),
                None => complete.push(trial),
            }
        }
        Ok(complete)
    }

    /// Scores a trial on the seeds that it ran, by the metrics that `counts` accepts.
    fn score_trial(
        &self,
        trial: &SuggestionTrial,
        counts: impl Fn(Metric) -> bool,
    ) -> (HarmReductions, i128) {
        let totals = |metric| {
            let value = |run: &(RunReport, RunMetrics)| i128::from(run.1.value(metric));
            let before = trial.runs.keys().map(|seed| value(&self.baseline[seed]));
            counts(metric).then(|| (before.sum(), trial.runs.values().map(value).sum()))
        };
        let runs = trial.runs.len();
        (harm_reductions(runs, totals), score(runs, totals))
    }

    /// Returns at most `room` trials that promise a gain, the best first, and discards the others.
    fn select(&mut self, mut trials: Vec<SuggestionTrial>, room: usize) -> Vec<SuggestionTrial> {
        trials.sort_by_cached_key(|trial| Reverse(self.score_trial(trial, |_| true)));
        let mut finalists = Vec::new();
        for trial in trials {
            if !is_improvement(self.score_trial(&trial, |_| true).0) {
                self.discard(&trial.candidate.label, "no gain in screening");
            } else if finalists.len() == room {
                self.discard(&trial.candidate.label, "a smaller gain in screening");
            } else {
                finalists.push(trial);
            }
        }
        finalists
    }

    /// Makes the remedy for a rare outage a finalist, since the screening seeds may all lack that.
    fn admit_rare_remedy(
        &mut self,
        baseline: &ScenarioVariant,
        finalists: &mut Vec<SuggestionTrial>,
    ) {
        let Some(RareOutage { remedy, .. }) = &self.rare_outage else {
            return;
        };

        if let Some(trial) = SuggestionTrial::new(remedy.clone(), baseline) {
            self.discarded.retain(|other| other.label != remedy.label);
            finalists.retain(|other| other.candidate.label != remedy.label);
            finalists.push(trial);
        }
    }

    /// Judges one of `trials` trials that have run on the baseline's seeds.
    fn judge(
        &self,
        trial: &SuggestionTrial,
        baseline: &VariantTally<'_>,
        trials: usize,
    ) -> RankedSuggestion {
        let own = tally_variant(&trial.variant, &trial.runs);
        let (scenario, mut summary) = own.report(Some(baseline), trials);
        let (reductions, gain) = self.score_trial(trial, |metric| {
            matches!(
                summary.effect(metric),
                Some(VariantMetricVerdict::Lower | VariantMetricVerdict::Higher)
            )
        });

        let mut change = trial.candidate.change.clone();
        let mut helps = is_improvement(reductions);
        if let Some(outage) = &self.rare_outage
            && outage.remedy.label == trial.candidate.label
            && let Some(cure) = outage.describe_cure(&trial.runs)
        {
            change.description += &format!(" {cure}");
            // A rare outage may move no mean significantly, so its cure counts if no harm changed.
            helps |= reductions == HarmReductions::default();
        }

        let is_recommended =
            helps && summary.effect(Metric::LostWrites) != Some(VariantMetricVerdict::Higher);
        change.recommended = is_recommended;
        summary.change = Some(change);
        RankedSuggestion {
            scenario,
            summary,
            gain,
            reductions,
            is_recommended,
        }
    }

    /// Names a combination after the ranks of its parts, or discards it unless it is
    /// clearly better than both.
    fn place_combination(
        &mut self,
        ranked: &mut Vec<RankedSuggestion>,
        labels: &CombinationLabels,
    ) {
        let position = |label: &str| ranked.iter().position(|row| row.summary.label == label);
        let Some(both) = position(&labels.both) else {
            return;
        };

        let beats = |part: usize| ranked[both].gain >= ranked[part].gain + MIN_GAIN;
        match labels.parts.each_ref().map(|part| position(part)) {
            [Some(one), Some(other)] if beats(one) && beats(other) => {
                let (first, second) = (one.min(other) + 1, one.max(other) + 1);
                ranked[both].summary.label = format!("{first} and {second} together");
            }
            [_, _] => {
                ranked.remove(both);
                self.discard(&labels.both, "little or no gain over one of them alone");
            }
        }
    }
}
