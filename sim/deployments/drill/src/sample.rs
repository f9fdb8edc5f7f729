//! Runs a drill in each of its positions and with several seeds, to find its worst case.

use std::cmp::Reverse;

use itertools::Itertools;
use rebound_advice::rule::HarmKind;
use rebound_batch::Error;
use rebound_batch::sample::work_of_run;
use rebound_trial::catalogue::FailoverKind;
use rebound_trial::figures::FailoverFigures;
use rebound_trial::measure::{MeasuredTrial, Trial};
use rebound_trial::observation::TrialRun;
use rebound_view::count;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::settings::{FIRST_SEED, RehearsalSettings};

/// The seeds after which a drill ends if they agree. The pods of a rollout race with the failover,
/// which a few seeds can all miss, so it never ends early.
const FEW_SEEDS: u64 = 3;
const MORE_SEEDS: u64 = 8;
const ROLLOUT_SEEDS: u64 = 20;
/// The events after which a drill starts no further seed. A limit in seconds would make the result
/// depend on the machine.
const MAX_EVENTS: u64 = 6_000_000;
/// The events for each position after which a drill is content with its first few seeds.
const BRIEF_EVENTS: u64 = 400_000;

/// One run of a drill.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
pub struct DrillRun {
    /// The value of `--position` that writes its scenario.
    pub position: usize,
    /// The value of `rebound run --seed`.
    pub seed: u64,
    /// Its answer.
    pub harm: FailoverFigures,
}

/// The runs of a drill.
#[derive(Clone, Default, Serialize, Deserialize, JsonSchema)]
pub struct DrillSample {
    /// Each run. The drill has the worst value of each figure.
    pub runs: Vec<DrillRun>,
    /// True if the limit on work left seeds out.
    is_limited: bool,
    /// The work of the runs, in events. It decides the budget of the search for fixes.
    #[serde(default)]
    pub(crate) events: u64,
}

/// Returns the work of the runs that have measured `trial`.
pub(crate) fn events_of(trial: &Trial, measured: &MeasuredTrial) -> u64 {
    let work = |run: &TrialRun| work_of_run(&trial.plan, trial.version, &run.report);
    measured.runs.iter().map(work).sum()
}

impl DrillSample {
    /// Lets `measure` run the `positions` with each seed, and passes each trial to `visit`.
    pub fn take(
        drill: FailoverKind,
        positions: &[(usize, Trial)],
        settings: &RehearsalSettings,
        measure: impl Fn(&Trial, u64) -> Result<MeasuredTrial, Error>,
        mut visit: impl FnMut(MeasuredTrial),
    ) -> Result<DrillSample, Error> {
        let seeds = settings.seeds;
        let mut sample = DrillSample::default();
        let default_seeds = if drill.is_rolling() {
            ROLLOUT_SEEDS
        } else {
            MORE_SEEDS
        };

        for done in 0..seeds.unwrap_or(default_seeds) {
            // Without `--seeds`, stop once the seed has proved irrelevant or the work is used up.
            let is_settled = done >= FEW_SEEDS && !drill.is_rolling() && !sample.depends_on_seed();
            let budget = if done >= FEW_SEEDS {
                MAX_EVENTS.min(BRIEF_EVENTS * positions.len() as u64)
            } else {
                MAX_EVENTS
            };
            if seeds.is_none() && (is_settled || sample.events >= budget) {
                sample.is_limited = !is_settled;
                break;
            }

            // A position is one way to meet the deployment, such as which pod is the primary.
            for &(position, ref trial) in positions {
                settings.check_interrupt()?;
                let seed = FIRST_SEED + done;
                let measured = measure(trial, seed)?;
                sample.events += events_of(trial, &measured);

                let harm = measured.figures.clone();
                sample.runs.push(DrillRun {
                    position,
                    seed,
                    harm,
                });
                visit(measured);
            }
        }
        Ok(sample)
    }

    fn depends_on_seed(&self) -> bool {
        let mut pairs = self.runs.iter().tuple_combinations();
        pairs.any(|(run, other)| {
            run.position == other.position && run.harm.differs_from(&other.harm)
        })
    }

    pub(crate) fn worst(&self) -> Option<FailoverFigures> {
        FailoverFigures::worst_of(self.runs.iter().map(|run| &run.harm))
    }

    /// Returns the index of the first run that has the most of a `kind` of harm.
    pub(crate) fn index_of_worst(&self, kind: HarmKind) -> usize {
        let harms = self.runs.iter().map(|run| &run.harm);
        let worst = match kind {
            HarmKind::Loss => {
                harms.position_min_by_key(|harm| Reverse((harm.loses_old_data, harm.loss())))
            }
            HarmKind::Outage => harms.position_min_by_key(|harm| Reverse(harm.outage().severity())),
        };
        worst.expect("a drill that fits has a position")
    }

    /// Returns the worst figures of each seed, in the order of the seeds.
    pub(crate) fn by_seed(&self) -> Vec<FailoverFigures> {
        let seeds = self.runs.chunk_by(|run, next| run.seed == next.seed);
        let worst = |runs: &[DrillRun]| FailoverFigures::worst_of(runs.iter().map(|run| &run.harm));
        seeds.filter_map(worst).collect()
    }

    pub(crate) fn worst_in(&self, position: usize) -> Option<FailoverFigures> {
        let runs = self.runs.iter().filter(|run| run.position == position);
        FailoverFigures::worst_of(runs.map(|run| &run.harm))
    }

    /// Says how often the worst figures occur, unless all runs agree, and whether seeds are missing.
    pub(crate) fn describe(&self) -> Vec<String> {
        let total = self.runs.len();
        // Reversed, so that `max_by_key` picks the first among equals.
        let runs = || self.runs.iter().rev();
        let mut sentences = Vec::new();
        let mut add_frequency = |predicate: &str, hits: usize, worst: &DrillRun| {
            if hits == 0 || hits == total {
                return;
            }
            let seed = worst.seed;
            let position = match worst.position {
                0 => String::new(),
                position => format!(" and --position {position}"),
            };
            sentences.push(format!(
                "{predicate} in {hits} of {total} runs, at worst with seed {seed}{position}."
            ));
        };

        if let Some(worst) = runs().max_by_key(|run| run.harm.loss()) {
            let hits = runs().filter(|run| run.harm.loss() > Some(0));
            add_frequency("Writes are lost", hits.count(), worst);
        }
        if let Some(worst) = runs().max_by_key(|run| run.harm.outage().severity()) {
            let hits = runs().filter(|run| !run.harm.recovers_clearly_before(&worst.harm));
            add_frequency("The outage is about that long", hits.count(), worst);
        }

        if self.is_limited {
            sentences.push(format!(
                "The limit on work allowed only {} (--seeds).",
                count(total as u64, "run")
            ));
        }
        sentences
    }
}
