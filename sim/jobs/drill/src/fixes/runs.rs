//! Runs changed drills, each scenario and seed only once.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use rebound_batch::Error;
use rebound_import::changes::variations_of;
use rebound_import::drill::approximate;
use rebound_import::variation::Variation;
use rebound_sim::scenario::draft::ScenarioDraft;
use rebound_trial::catalogue::FailoverKind;
use rebound_trial::figures::FailoverFigures;
use rebound_trial::measure::Trial;

use crate::outcome::DrillOutcome;
use crate::rehearsal::{Rehearsal, thin_out};
use rebound_advice::change::Change;

/// One run of a drill under a light load on the model.
#[derive(Clone)]
pub(crate) struct ScreeningCase {
    pub drill: FailoverKind,
    pub position: usize,
    /// The distance of its seed from the default one.
    pub seed_offset: u64,
    /// The subject of an assumption, and the value that replaces it.
    pub extreme: Option<(&'static str, Variation)>,
}

/// The runs of a search. Each has the `earlier` changes, and then those that the caller passes.
pub(crate) struct AdviceRuns<'a> {
    pub rehearsal: &'a Rehearsal<'a>,
    /// The recommended changes, in the order of their numbers.
    pub earlier: Vec<Change>,
    /// The answers of single runs, by the scenario's hash and the seed's offset.
    answers: Mutex<BTreeMap<(u128, u64), Option<FailoverFigures>>>,
    /// Whole drills, by the hashes of their positions.
    rows: Mutex<BTreeMap<Vec<u128>, Option<Arc<DrillOutcome>>>>,
}

impl<'a> AdviceRuns<'a> {
    pub(crate) fn new(rehearsal: &'a Rehearsal<'a>, table: &[DrillOutcome]) -> Self {
        let mut rows = BTreeMap::new();
        for row in table {
            if row.library_dependence.is_none() && row.whole_harm().is_some() {
                let positions = rehearsal.positions(row.failover, &[]);
                rows.insert(hashes(&positions), Some(Arc::new(row.clone())));
            }
        }

        AdviceRuns {
            rehearsal,
            earlier: Vec::new(),
            answers: Mutex::default(),
            rows: Mutex::new(rows),
        }
    }

    pub(crate) fn after_earlier(&self, changes: &[Change]) -> Vec<Change> {
        [&self.earlier, changes].concat()
    }

    /// Returns whether `changes` give the importer something new to warn about.
    pub(crate) fn cause_warning(&self, drill: FailoverKind, changes: &[Change]) -> bool {
        let variations = variations_of(&self.after_earlier(changes));
        self.rehearsal.warns_about(drill, &variations)
    }

    /// Returns the changed drill, if it fits.
    pub(crate) fn trial(
        &self,
        drill: FailoverKind,
        variations: Vec<Variation>,
        changes: &[Change],
    ) -> Option<Trial> {
        self.trial_with_only(drill, variations, &self.after_earlier(changes))
    }

    /// Returns the drill with exactly these changes, if it fits.
    pub(crate) fn trial_with_only(
        &self,
        drill: FailoverKind,
        mut variations: Vec<Variation>,
        all: &[Change],
    ) -> Option<Trial> {
        variations.extend(variations_of(all));
        edit(drill, self.rehearsal.vary(drill, &variations)?, all)
    }

    /// Returns the changed drill under a light load, if the model can run it.
    pub(crate) fn light_trial(&self, case: &ScreeningCase, changes: &[Change]) -> Option<Trial> {
        let mut variations = vec![Variation::Position(case.position)];
        if let Some((_, extreme)) = &case.extreme {
            variations.push(extreme.clone());
        }
        let light = approximate(&self.trial(case.drill, variations, changes)?)?;
        Some(thin_out(case.drill, light))
    }

    /// Returns the answer of one run, unless it did not finish.
    pub(crate) fn screen(
        &self,
        trial: &Trial,
        seed_offset: u64,
    ) -> Result<Option<FailoverFigures>, Error> {
        remember(&self.answers, (trial.plan.hash, seed_offset), || {
            self.rehearsal.answer(trial, seed_offset)
        })
    }

    /// Measures a changed drill with all its clients and seeds, as the table does.
    pub(crate) fn measure(
        &self,
        drill: FailoverKind,
        changes: &[Change],
    ) -> Result<Option<FailoverFigures>, Error> {
        let row = self.row_with_only(drill, &self.after_earlier(changes))?;
        Ok(row.and_then(|row| row.harm().cloned()))
    }

    /// Returns the drill with exactly these changes in each of its positions, if it can run. A position
    /// is one way for the drill to meet the deployment, such as which pod is the primary.
    fn positions(&self, drill: FailoverKind, all: &[Change]) -> Option<Vec<(usize, Trial)>> {
        let variations = variations_of(all);
        let mut positions = Vec::new();
        for (position, trial) in self.rehearsal.positions(drill, &variations) {
            if trial.obstacle().is_some() {
                return None;
            }
            positions.push((position, edit(drill, trial, all)?));
        }
        (!positions.is_empty()).then_some(positions)
    }

    /// Identifies the scenarios of a drill with exactly these changes.
    pub(crate) fn hashes(&self, drill: FailoverKind, all: &[Change]) -> Option<Vec<u128>> {
        Some(hashes(&self.positions(drill, all)?))
    }

    /// Returns the row of a drill with exactly these changes, if each of its runs is complete.
    pub(crate) fn row_with_only(
        &self,
        drill: FailoverKind,
        all: &[Change],
    ) -> Result<Option<Arc<DrillOutcome>>, Error> {
        let Some(positions) = self.positions(drill, all) else {
            return Ok(None);
        };

        remember(&self.rows, hashes(&positions), || {
            match DrillOutcome::measure(drill, &positions, &self.rehearsal.settings) {
                Ok(row) if row.whole_harm().is_some() => Ok(Some(Arc::new(row))),
                // A real server may refuse a setting.
                Ok(_) | Err(Error::Input(_) | Error::Process(_)) => Ok(None),
                Err(error) => Err(error),
            }
        })
    }
}

fn hashes(positions: &[(usize, Trial)]) -> Vec<u128> {
    positions.iter().map(|(_, trial)| trial.plan.hash).collect()
}

fn remember<K: Ord, V: Clone>(
    cache: &Mutex<BTreeMap<K, V>>,
    key: K,
    run: impl FnOnce() -> Result<V, Error>,
) -> Result<V, Error> {
    let entries = || cache.lock().expect("no run holds the lock");
    if let Some(known) = entries().get(&key) {
        return Ok(known.clone());
    }

    let value = run()?;
    entries().insert(key, value.clone());
    Ok(value)
}

fn edit(drill: FailoverKind, mut trial: Trial, changes: &[Change]) -> Option<Trial> {
    // With unknowns, no run can show that nothing is lost. The advice takes them for harmless, and
    // says so.
    if trial.plan.describe_unknowns(trial.version).is_some() {
        let mut scenario = ScenarioDraft::of(&trial.plan);
        scenario.document_mut().as_object_mut()?.remove("unknowns");
        trial.plan = Arc::new(scenario.validate(&trial.plan.path).ok()?);
    }

    // The variations have made the other edits.
    for change in changes {
        // Nobody follows a procedure in an accident.
        if drill.properties().follows_runbook || !change.remedy.is_procedure() {
            let patch = change.remedy.patch(&trial.plan);
            trial.plan = Arc::new(patch.apply_to_file(&trial.plan)?);
        }
    }
    Some(trial)
}
