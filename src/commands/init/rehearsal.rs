//! Builds the drills of one deployment, and their variations.

use std::sync::{Arc, OnceLock};

use rebound_batch::{Error, trials};
use rebound_import::deployment::ImportedDeployment;
use rebound_import::drill::{self, DrillError, ImportedDrill};
use rebound_import::notes::ImportNotes;
use rebound_import::options::{FailoverKind, ImportOptions};
use rebound_import::scripts;
use rebound_import::variation::Variation;
use rebound_sim::valkey::Behaviour;
use rebound_trial::measure::{Trial, why_real_servers};

use super::harm::DrillHarm;
use crate::arguments::{RealServerArguments, RunArguments};
use crate::interrupts::interrupted;

pub struct Rehearsal<'a> {
    pub deployment: &'a ImportedDeployment,
    pub options: &'a ImportOptions,
    /// The notes about the inputs, with which those of each drill begin.
    pub notes: &'a ImportNotes,
    /// The value of `--server`.
    pub servers: Option<&'static Behaviour>,
    /// The server in `PATH`, once a drill has needed one.
    pub installed: OnceLock<Option<&'static Behaviour>>,
    /// The drill to which `--position` applies.
    pub pinned: Option<FailoverKind>,
}

impl Rehearsal<'_> {
    /// Returns a drill with its notes, or the reason why it does not fit.
    pub fn build(
        &self,
        drill: FailoverKind,
        variations: &[Variation],
    ) -> Result<(ImportedDrill, ImportNotes), DrillError> {
        let mut options = self.options.clone();
        let mut notes = self.notes.clone();
        if self.pinned != Some(drill) {
            options.position = 0;
        }
        for variation in variations {
            variation.apply(&mut options);
        }

        let built = drill::build(self.deployment, drill, &options, &mut notes)?;
        Ok((built, notes))
    }

    pub fn prepare(&self, drill: ImportedDrill) -> Trial {
        Trial {
            behaviour: self.servers.unwrap_or(drill.plan.behaviour),
            intent: drill.intent,
            plan: Arc::new(drill.plan),
        }
    }

    /// Returns the servers of `--server`, or else the one in `PATH`.
    pub fn real_servers(&self) -> Option<&'static Behaviour> {
        let find = |name| RealServerArguments::installed(name).ok().flatten();
        let find_any = || find("valkey-server").or_else(|| find("redis-server"));

        self.servers
            .or_else(|| *self.installed.get_or_init(find_any))
    }

    /// Returns a varied drill in each of its positions, on real servers if it needs them.
    pub fn positions(&self, drill: FailoverKind, variations: &[Variation]) -> Vec<(usize, Trial)> {
        let total = self
            .build(drill, variations)
            .map_or(0, |(built, _)| built.positions);
        let wanted = (0..total)
            .filter(|position| self.pinned != Some(drill) || *position == self.options.position);

        let build_at = |position| {
            let variations = [variations, &[Variation::Position(position)]].concat();
            let (mut built, _) = self.build(drill, &variations).ok()?;
            if self.options.has_scripts {
                built.plan = scripts::export(self.deployment, &built).ok()?.plan;
            }

            let mut trial = self.prepare(built);
            if self.servers.is_none() && why_real_servers(&trial.plan).is_some() {
                // A server that cannot be hosted leaves the drill inconclusive.
                trial.behaviour = self.real_servers().unwrap_or(trial.behaviour);
            }
            Some((position, trial))
        };
        wanted.filter_map(build_at).collect()
    }

    /// Returns whether the `variations` give `init` something new to warn about.
    pub fn warns_about(&self, drill: FailoverKind, variations: &[Variation]) -> bool {
        let warnings_with = |variations: &[Variation]| {
            let notes = self
                .build(drill, variations)
                .map(|(_, notes)| notes)
                .unwrap_or_default();
            let mut warnings = notes.warnings;
            warnings.extend(notes.problems.into_iter().map(|problem| problem.text));
            warnings.extend(notes.unknowns.into_iter().map(|unknown| unknown.text));
            warnings
        };

        let before = warnings_with(&[]);
        let after = warnings_with(variations);
        after.iter().any(|warning| !before.contains(warning))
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
