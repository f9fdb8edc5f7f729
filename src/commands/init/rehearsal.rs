//! Builds the drills of one deployment, and their variations.

use std::sync::Arc;

use rebound_import::deployment::ImportedDeployment;
use rebound_import::drill::{self, DrillError, ImportedDrill};
use rebound_import::notes::ImportNotes;
use rebound_import::options::{FailoverDrill, ImportOptions};
use rebound_import::variation::Variation;
use rebound_sim::valkey::Behaviour;

use super::harm::DrillRun;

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
        drill: FailoverDrill,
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

    pub fn prepare(&self, drill: ImportedDrill) -> DrillRun {
        DrillRun {
            behaviour: self.servers.unwrap_or(drill.plan.behaviour),
            repairs_at: drill.repairs_at,
            plan: Arc::new(drill.plan),
        }
    }

    /// Returns a varied drill, if it fits. A deployment's own scripts would override a variation.
    pub fn vary(&self, drill: FailoverDrill, variations: &[Variation]) -> Option<DrillRun> {
        let (built, _) = self.build(drill, variations).ok()?;
        let run = self.prepare(built);
        let skips_hook = matches!(run.plan.describe_unknowns(run.behaviour), Some((true, _)));
        (!self.options.has_scripts && !skips_hook && run.plan.describe_known_problems().is_none())
            .then_some(run)
    }
}
