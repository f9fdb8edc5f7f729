//! Builds the drills of one deployment, and their variations.

use std::sync::Arc;

use rebound_batch::{Error, trials};
use rebound_import::deployment::ImportedDeployment;
use rebound_import::drill::{self, DrillError, ImportedDrill};
use rebound_import::notes::ImportNotes;
use rebound_import::options::{FailoverKind, ImportOptions};
use rebound_import::variation::Variation;
use rebound_sim::valkey::Behaviour;
use rebound_trial::measure::Trial;

use super::harm::DrillHarm;
use crate::arguments::RunArguments;
use crate::interrupts::interrupted;

pub struct Rehearsal<'a> {
    pub deployment: &'a ImportedDeployment,
    pub options: &'a ImportOptions,
    /// The notes about the inputs, with which those of each drill begin.
    pub notes: &'a ImportNotes,
    /// The value of `--server`.
    pub servers: Option<&'static Behaviour>,
}

impl Rehearsal<'_> {
    /// Returns a drill with its notes, or the reason why it does not fit.
    pub fn build(
        &self,
        drill: FailoverKind,
        variations: &[Variation],
    ) -> Result<(ImportedDrill, ImportNotes), DrillError> {
        let (mut options, mut notes) = (self.options.clone(), self.notes.clone());
        variations
            .iter()
            .for_each(|variation| variation.apply(&mut options));
        Ok((
            drill::build(self.deployment, drill, &options, &mut notes)?,
            notes,
        ))
    }

    pub fn prepare(&self, drill: ImportedDrill) -> Trial {
        Trial {
            behaviour: self.servers.unwrap_or(drill.plan.behaviour),
            intent: drill.intent,
            plan: Arc::new(drill.plan),
        }
    }

    /// Returns a varied drill, if it fits. A deployment's own scripts would override a variation.
    pub fn vary(&self, drill: FailoverKind, variations: &[Variation]) -> Option<Trial> {
        let (built, _) = self.build(drill, variations).ok()?;
        let run = self.prepare(built);
        let skips_hook = matches!(run.plan.describe_unknowns(run.behaviour), Some((true, _)));
        (!self.options.has_scripts && !skips_hook && run.plan.describe_known_problems().is_none())
            .then_some(run)
    }
}

/// Returns the answer with the seed that is `offset` after the default one, unless the drill cannot
/// run, or did not finish and so did less harm.
pub fn answer(trial: &Trial, offset: u64) -> Result<Option<DrillHarm>, Error> {
    if interrupted() {
        return Err(Error::Stopped);
    } else if trial.obstacle().is_some() {
        return Ok(None);
    }
    let measured = trials::measure(trial, RunArguments::DEFAULT_SEED + offset)?;
    Ok(measured.runs[0]
        .is_complete()
        .then(|| measured.figures.into()))
}
