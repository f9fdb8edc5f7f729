//! Runs a drill in each of its positions and with several seeds, to find its worst case.

use itertools::Itertools;
use rebound_batch::{Error, trials};
use rebound_trial::catalogue::FailoverKind;
use rebound_trial::measure::{MeasuredTrial, Trial};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::harm::{DrillHarm, SECOND};
use crate::arguments::RunArguments;
use crate::interrupts::interrupted;
use crate::render::text::format::count;

/// The seeds after which a drill ends if they agree. The pods of a rollout race with the failover,
/// which a few seeds can all miss, so it never ends early.
const FEW_SEEDS: u64 = 3;
const MORE_SEEDS: u64 = 8;
const ROLLOUT_SEEDS: u64 = 20;
/// The events after which a drill starts no further seed. A limit in seconds would make the result
/// depend on the machine.
const MAX_EVENTS: u64 = 6_000_000;
/// The events that take as long as one virtual second of one real process.
const EVENTS_PER_REAL_SECOND: u64 = 4_000;

/// One run of a drill.
#[derive(Copy, Clone, Serialize, Deserialize, JsonSchema)]
pub struct DrillRun {
    /// The value of `--position` that writes its scenario.
    pub position: usize,
    /// The value of `rebound run --seed`.
    pub seed: u64,
    /// Its answer.
    pub harm: DrillHarm,
}

/// The runs of a drill.
#[derive(Clone, Default, Serialize, Deserialize, JsonSchema)]
pub struct DrillSample {
    /// Each run. The drill has the worst value of each figure.
    pub runs: Vec<DrillRun>,
    /// True if the limit on work left seeds out.
    is_limited: bool,
}

impl DrillSample {
    /// Runs the `positions` with each seed, until `visit` returns false for a run.
    pub fn take(
        drill: FailoverKind,
        positions: &[(usize, Trial)],
        seeds: Option<u64>,
        mut visit: impl FnMut(MeasuredTrial) -> bool,
    ) -> Result<DrillSample, Error> {
        let (mut sample, mut events) = (DrillSample::default(), 0);
        let most = if drill.is_rolling() {
            ROLLOUT_SEEDS
        } else {
            MORE_SEEDS
        };
        for done in 0..seeds.unwrap_or(most) {
            let is_settled = done >= FEW_SEEDS && !drill.is_rolling() && !sample.depends_on_seed();
            if seeds.is_none() && (is_settled || events >= MAX_EVENTS) {
                sample.is_limited = !is_settled;
                break;
            }
            for &(position, ref trial) in positions {
                if interrupted() {
                    return Err(Error::Stopped);
                }
                let seed = RunArguments::DEFAULT_SEED + done;
                let measured = trials::measure(trial, seed)?;
                let processes = (trial.plan.nodes.len() + trial.plan.sentinels().count()) as u64;
                let rate = trial
                    .behaviour
                    .binaries()
                    .map_or(0, |_| processes * EVENTS_PER_REAL_SECOND);
                for run in &measured.runs {
                    events += run.report.events + run.report.virtual_ns / SECOND * rate;
                }
                let harm = measured.figures.into();
                sample.runs.push(DrillRun {
                    position,
                    seed,
                    harm,
                });
                if !visit(measured) {
                    return Ok(sample);
                }
            }
        }
        Ok(sample)
    }

    fn depends_on_seed(&self) -> bool {
        let mut pairs = self.runs.iter().tuple_combinations();
        pairs
            .any(|(one, other)| one.position == other.position && one.harm.differs_from(other.harm))
    }

    pub fn worst(&self) -> Option<DrillHarm> {
        let figures = self.runs.iter().map(|run| run.harm.measured);
        figures
            .reduce(|worst, next| worst.worst(next))
            .map(Into::into)
    }

    /// Says how often the worst figures occur, unless all runs agree, and whether seeds are missing.
    pub fn describe(&self) -> Vec<String> {
        let (runs, total) = (|| self.runs.iter().rev(), self.runs.len());
        let sentence = |hits: usize, predicate: &str, worst: &DrillRun| {
            let position =
                (worst.position > 0).then(|| format!(" and --position {}", worst.position));
            let (seed, position) = (worst.seed, position.unwrap_or_default());
            (1..total).contains(&hits).then(|| {
                format!(
                    "{predicate} in {hits} of {total} runs, at worst with seed {seed}{position}."
                )
            })
        };
        let loss = runs().max_by_key(|it| it.harm.loss()).and_then(|worst| {
            sentence(
                runs().filter(|it| it.harm.loss() > Some(0)).count(),
                "Writes are lost",
                worst,
            )
        });
        let outage = runs()
            .max_by_key(|it| it.harm.outage().severity())
            .and_then(|worst| {
                let hits = runs().filter(|it| !it.harm.recovers_clearly_before(worst.harm));
                sentence(hits.count(), "The outage is about that long", worst)
            });
        let limit = self.is_limited.then(|| {
            format!(
                "The limit on work allowed only {} (--seeds).",
                count(total as u64, "run")
            )
        });
        [loss, outage, limit].into_iter().flatten().collect()
    }
}
