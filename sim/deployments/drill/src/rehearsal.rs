//! Builds the drills of one deployment, and their variations.

use std::sync::{Arc, OnceLock};

use rebound_batch::{Error, trials};
use rebound_import::concern::has_new_concern;
use rebound_import::deployment::ImportedDeployment;
use rebound_import::drill::{self, DrillError, ImportedDrill};
use rebound_import::notes::ImportNotes;
use rebound_import::options::{FailoverKind, ImportOptions};
use rebound_import::scripts;
use rebound_import::variation::{AssumedRange, AssumedSubject, Variation};
use rebound_sim::valkey::Behaviour;
use rebound_trial::catalogue::StoppedProcesses;
use rebound_trial::figures::FailoverFigures;
use rebound_trial::measure::{MeasuredTrial, Trial, why_real_servers};

use crate::settings::{FIRST_SEED, RehearsalSettings};

/// A deployment, and the user's choices for its drills.
pub struct Rehearsal<'a> {
    pub deployment: &'a ImportedDeployment,
    pub options: &'a ImportOptions,
    /// The notes about the inputs, with which those of each drill begin.
    pub notes: &'a ImportNotes,
    pub settings: RehearsalSettings,
    /// The server in `PATH`, once a drill has needed one.
    pub installed: OnceLock<Option<&'static Behaviour>>,
}

impl Rehearsal<'_> {
    /// Returns a drill with its notes, or the reason why it does not fit.
    pub(crate) fn build(
        &self,
        drill: FailoverKind,
        variations: &[Variation],
    ) -> Result<(ImportedDrill, ImportNotes), DrillError> {
        let mut options = self.options.clone();
        let mut notes = self.notes.clone();
        if self.settings.pinned != Some(drill) {
            options.position = 0;
        }
        for variation in variations {
            variation.apply(&mut options);
        }

        let built = drill::build(self.deployment, drill, &options, &mut notes)?;
        Ok((built, notes))
    }

    pub(crate) fn prepare(&self, kind: FailoverKind, drill: ImportedDrill) -> Trial {
        let trial = Trial {
            version: self.settings.servers.unwrap_or(drill.plan.version),
            intent: drill.intent,
            plan: Arc::new(drill.plan),
        };
        if self.settings.writes_scenario {
            return trial;
        }
        thin_out(kind, drill::with_prompt_clients(&trial).unwrap_or(trial))
    }

    /// Returns the servers of `--server`, or else the one in `PATH`.
    pub(crate) fn real_servers(&self) -> Option<&'static Behaviour> {
        self.settings
            .servers
            .or_else(|| *self.installed.get_or_init(self.settings.find_server))
    }

    /// Returns a varied drill in each of its positions, on real servers if it needs them.
    pub(crate) fn positions(
        &self,
        drill: FailoverKind,
        variations: &[Variation],
    ) -> Vec<(usize, Trial)> {
        let Ok((first, _)) = self.build(drill, variations) else {
            return Vec::new();
        };
        let is_pinned = self.settings.pinned == Some(drill);
        let wanted = if is_pinned {
            self.options.position..self.options.position + 1
        } else {
            0..first.positions
        };

        // The drill that was built for its number of positions is also the first of them.
        let mut first = Some(first);
        let build_at = |position| {
            let mut built = match first.take() {
                Some(built) => built,
                None => {
                    let variations = [variations, &[Variation::Position(position)]].concat();
                    self.build(drill, &variations).ok()?.0
                }
            };
            if self.options.has_scripts {
                built.plan = scripts::export(self.deployment, &built).ok()?.plan;
            }

            let mut trial = self.prepare(drill, built);
            if self.settings.servers.is_none() && why_real_servers(&trial.plan).is_some() {
                // A server that cannot be hosted leaves the drill inconclusive.
                trial.version = self.real_servers().unwrap_or(trial.version);
            }
            Some((position, trial))
        };
        wanted.filter_map(build_at).collect()
    }

    /// Returns whether the `variations` give the importer something new to warn about.
    pub(crate) fn warns_about(&self, drill: FailoverKind, variations: &[Variation]) -> bool {
        let concerns_with = |variations: &[Variation]| {
            let built = self.build(drill, variations);
            built.map(|(_, notes)| notes.concerns).unwrap_or_default()
        };
        has_new_concern(&concerns_with(&[]), &concerns_with(variations))
    }

    /// Returns a varied drill, if it fits. A deployment's own scripts would override a variation.
    pub(crate) fn vary(&self, drill: FailoverKind, variations: &[Variation]) -> Option<Trial> {
        let (built, _) = self.build(drill, variations).ok()?;
        let run = self.prepare(drill, built);
        let skips_hook = matches!(run.plan.describe_unknowns(run.version), Some((true, _)));
        (!self.options.has_scripts && !skips_hook && run.plan.describe_known_problems().is_none())
            .then_some(run)
    }

    /// Returns the assumptions of a drill that can be varied.
    pub(crate) fn assumptions(&self, drill: FailoverKind) -> Vec<AssumedRange> {
        let built = self.build(drill, &[]);
        built.map(|(_, notes)| notes.ranges).unwrap_or_default()
    }

    /// Returns the libraries that the clients may have, or nothing if an input names theirs.
    pub(crate) fn possible_libraries(&self, drill: FailoverKind) -> Vec<Variation> {
        let mut ranges = self.assumptions(drill).into_iter();
        let libraries = ranges.find(|range| range.subject == AssumedSubject::Library);
        libraries.map(|range| range.extremes).unwrap_or_default()
    }

    /// Returns the answer with the seed that is `offset` after the default one, unless the drill cannot
    /// run, or did not finish and so did less harm. `visit` sees the runs.
    pub(crate) fn answer(
        &self,
        trial: &Trial,
        offset: u64,
        visit: impl FnOnce(&MeasuredTrial),
    ) -> Result<Option<FailoverFigures>, Error> {
        self.settings.check_interrupt()?;
        if trial.obstacle().is_some() {
            return Ok(None);
        }

        let measured = trials::measure_unexplained(trial, FIRST_SEED + offset)?;
        visit(&measured);
        Ok(measured.runs[0].is_complete().then_some(measured.figures))
    }
}

/// Gives a sparse load to the drill that waits out Sentinel's backoff. It lasts ten minutes by
/// default, and would cost more than all others together.
pub(crate) fn thin_out(kind: FailoverKind, trial: Trial) -> Trial {
    if kind.stops() == StoppedProcesses::MostVoters && trial.plan.sentinel.is_some() {
        drill::with_sparse_load(&trial).unwrap_or(trial)
    } else {
        trial
    }
}
