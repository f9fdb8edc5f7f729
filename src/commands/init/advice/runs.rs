//! Runs changed drills, each scenario and seed only once.

use std::collections::BTreeMap;
use std::sync::Mutex;

use rebound_batch::Error;
use rebound_import::drill::approximate;
use rebound_import::variation::{AssumedRange, Variation};
use rebound_trial::catalogue::FailoverKind;
use rebound_trial::limits::HarmLimits;
use rebound_trial::measure::Trial;

use super::change::DrillChange;
use crate::commands::init::harm::DrillHarm;
use crate::commands::init::outcome::DrillOutcome;
use crate::commands::init::rehearsal::{Rehearsal, answer};
use crate::commands::init::sample::DrillSample;

/// One run of a drill under a light load on the model.
#[derive(Clone)]
pub struct ScreeningCase {
    pub drill: FailoverKind,
    pub position: usize,
    /// The distance of its seed from the default one.
    pub seed_offset: u64,
    /// The subject of an assumption, and the value that replaces it.
    pub extreme: Option<(&'static str, Variation)>,
}

/// Answers by the hashes of their scenarios, and by the seed's offset if there is only one.
type AnswerCache = BTreeMap<(Vec<u128>, Option<u64>), Option<DrillHarm>>;

pub struct AdviceRuns<'a> {
    pub rehearsal: &'a Rehearsal<'a>,
    /// The value of `--seeds`.
    seeds: Option<u64>,
    answers: Mutex<AnswerCache>,
}

impl<'a> AdviceRuns<'a> {
    pub fn new(rehearsal: &'a Rehearsal<'a>, seeds: Option<u64>) -> Self {
        AdviceRuns {
            rehearsal,
            seeds,
            answers: Mutex::default(),
        }
    }

    pub fn assumptions(&self, drill: FailoverKind) -> Vec<AssumedRange> {
        let built = self.rehearsal.build(drill, &[]);
        built.map(|(_, notes)| notes.ranges).unwrap_or_default()
    }

    pub fn variations(&self, drill: FailoverKind, changes: &[DrillChange]) -> Vec<Variation> {
        if changes.is_empty() {
            return Vec::new();
        }
        let Ok((unchanged, _)) = self.rehearsal.build(drill, &[]) else {
            return Vec::new();
        };

        changes
            .iter()
            .flat_map(|change| change.variations(&unchanged.plan))
            .collect()
    }

    /// Returns the changed drill under a light load, if the model can run it.
    pub fn light_trial(&self, case: &ScreeningCase, changes: &[DrillChange]) -> Option<Trial> {
        let mut variations = vec![Variation::Position(case.position)];
        if let Some((_, extreme)) = &case.extreme {
            variations.push(extreme.clone());
        }
        variations.extend(self.variations(case.drill, changes));

        let trial = self.rehearsal.vary(case.drill, &variations)?;
        approximate(&edit(case.drill, trial, changes)?)
    }

    /// Returns the answer of one run, unless it did not finish.
    pub fn screen(&self, trial: &Trial, seed_offset: u64) -> Result<Option<DrillHarm>, Error> {
        self.remember((vec![trial.plan.hash], Some(seed_offset)), || {
            answer(trial, seed_offset)
        })
    }

    /// Measures a changed drill with all its clients and seeds, as the table does. It has no answer
    /// unless each run is firm, that is, complete and without unknowns.
    pub fn measure(
        &self,
        drill: FailoverKind,
        changes: &[DrillChange],
    ) -> Result<Option<DrillHarm>, Error> {
        // A position is one way for the drill to meet the deployment, such as which pod is primary.
        let mut positions = Vec::new();
        for (position, trial) in self
            .rehearsal
            .positions(drill, &self.variations(drill, changes))
        {
            match edit(drill, trial, changes) {
                Some(trial) if trial.obstacle().is_none() => positions.push((position, trial)),
                Some(_) | None => return Ok(None),
            }
        }

        let hashes = positions.iter().map(|(_, trial)| trial.plan.hash).collect();
        self.remember((hashes, None), || {
            let mut is_firm = true;
            let sample = DrillSample::take(drill, &positions, self.seeds, |run| {
                let row = DrillOutcome::of_run(drill, &run, HarmLimits::default());
                is_firm = row.whole_harm().is_some();
                is_firm
            });
            match sample {
                Ok(sample) if is_firm => Ok(sample.worst()),
                // A real server may refuse a setting.
                Ok(_) | Err(Error::Input(_)) => Ok(None),
                Err(error) => Err(error),
            }
        })
    }

    fn remember(
        &self,
        key: (Vec<u128>, Option<u64>),
        run: impl FnOnce() -> Result<Option<DrillHarm>, Error>,
    ) -> Result<Option<DrillHarm>, Error> {
        let answers = || self.answers.lock().expect("no run holds the lock");
        if let Some(known) = answers().get(&key) {
            return Ok(*known);
        }

        let harm = run()?;
        answers().insert(key, harm);
        Ok(harm)
    }
}

fn edit(drill: FailoverKind, trial: Trial, changes: &[DrillChange]) -> Option<Trial> {
    changes
        .iter()
        .try_fold(trial, |trial, change| change.edit(drill, trial))
}
