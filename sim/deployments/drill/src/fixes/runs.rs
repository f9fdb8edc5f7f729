//! Builds and runs changed drills, each scenario and seed only once.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use rebound_advice::change::{Change, ChangeId};
use rebound_advice::rule::HarmKind;
use rebound_batch::memo::Memo;
use rebound_batch::trials::{measure, measure_unexplained};
use rebound_batch::{Error, unless_refused};
use rebound_import::changes::variations_of;
use rebound_import::drill::approximate;
use rebound_import::variation::Variation;
use rebound_sim::scenario::draft::ScenarioDraft;
use rebound_trial::catalogue::FailoverKind;
use rebound_trial::figures::FailoverFigures;
use rebound_trial::measure::{MeasuredTrial, Trial};

use crate::outcome::DrillOutcome;
use crate::rehearsal::{Rehearsal, thin_out};
use crate::sample::{DrillSample, events_of};

/// The budget of a search, in multiples of the table's events. With its explanations and worse
/// cases, a large table takes seven times those. The last comparison of all drills is not limited.
const BUDGET_FACTOR: u64 = 10;
/// The least budget, which is over twice what six servers need.
const MIN_BUDGET: u64 = 30_000_000;
/// Building a drill takes as long as this many events for each node.
const BUILD_EVENTS: u64 = 3_000;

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

impl ScreeningCase {
    pub(crate) fn as_assumed(&self) -> ScreeningCase {
        ScreeningCase {
            extreme: None,
            ..*self
        }
    }
}

/// The inputs of a changed drill's scenario.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ScenarioKey {
    drill: &'static str,
    /// `None` for all positions.
    position: Option<usize>,
    extreme: Option<String>,
    changes: Vec<ChangeId>,
}

impl ScenarioKey {
    fn new(drill: FailoverKind, changes: &[Change]) -> ScenarioKey {
        ScenarioKey {
            drill: drill.name(),
            position: None,
            extreme: None,
            changes: changes.iter().map(Change::id).collect(),
        }
    }
}

/// The trial of each position of a drill.
type PositionTrials = Vec<(usize, Trial)>;

/// The runs of a search. Unless it says otherwise, a method puts `earlier` before the given changes.
pub(crate) struct AdviceRuns<'a> {
    pub rehearsal: &'a Rehearsal<'a>,
    /// The recommended changes, in the order of their numbers.
    pub earlier: Vec<Change>,
    /// The events after which no further change is tried.
    budget: u64,
    spent: AtomicU64,
    /// The unchanged drills, by the hashes of their positions.
    table: BTreeMap<Vec<u128>, &'a DrillOutcome>,
    light_trials: Memo<ScenarioKey, Option<Trial>>,
    positions: Memo<ScenarioKey, Option<PositionTrials>>,
    /// The answers of single runs, by the scenario's hash and the seed's offset.
    answers: Memo<(u128, u64), Result<Option<FailoverFigures>, Error>>,
    /// The answers of whole drills, by the hashes of their positions.
    samples: Memo<Vec<u128>, Result<Option<DrillSample>, Error>>,
    /// The rows of changed drills, by the hashes of their positions and the explained run's index.
    rows: Memo<(Vec<u128>, usize), Result<DrillOutcome, Error>>,
}

impl<'a> AdviceRuns<'a> {
    pub(crate) fn new(rehearsal: &'a Rehearsal<'a>, rows: &'a [DrillOutcome]) -> Self {
        let mut table = BTreeMap::new();
        for row in rows {
            if row.library_dependence.is_none() && row.whole_harm().is_some() {
                table.insert(hashes(&rehearsal.positions(row.failover, &[])), row);
            }
        }

        let table_events: u64 = rows.iter().map(|row| row.sample.events).sum();
        AdviceRuns {
            rehearsal,
            earlier: Vec::new(),
            budget: table_events.saturating_mul(BUDGET_FACTOR).max(MIN_BUDGET),
            spent: AtomicU64::new(0),
            table,
            light_trials: Memo::default(),
            positions: Memo::default(),
            answers: Memo::default(),
            samples: Memo::default(),
            rows: Memo::default(),
        }
    }

    pub(crate) fn is_over_budget(&self) -> bool {
        self.spent.load(Ordering::Relaxed) > self.budget
    }

    fn spend(&self, events: u64) {
        self.spent.fetch_add(events, Ordering::Relaxed);
    }

    pub(crate) fn after_earlier(&self, changes: &[Change]) -> Vec<Change> {
        [&self.earlier, changes].concat()
    }

    /// Returns whether `changes` give the importer something new to warn about.
    pub(crate) fn cause_warning(&self, drill: FailoverKind, changes: &[Change]) -> bool {
        let variations = variations_of(&self.after_earlier(changes));
        self.rehearsal.warns_about(drill, &variations)
    }

    /// Returns the drill with exactly these changes, if it fits.
    pub(crate) fn trial(
        &self,
        drill: FailoverKind,
        mut variations: Vec<Variation>,
        all: &[Change],
    ) -> Option<Trial> {
        variations.extend(variations_of(all));
        self.edit(drill, self.rehearsal.vary(drill, &variations)?, all)
    }

    /// Returns the changed drill under a light load, if the model can run it.
    pub(crate) fn light_trial(&self, case: &ScreeningCase, changes: &[Change]) -> Option<Trial> {
        let extreme = case.extreme.as_ref().map(|(_, extreme)| extreme);
        let all = self.after_earlier(changes);
        let key = ScenarioKey {
            position: Some(case.position),
            extreme: extreme.map(Variation::to_string),
            ..ScenarioKey::new(case.drill, &all)
        };

        self.light_trials.get(key, || {
            let mut variations = vec![Variation::Position(case.position)];
            variations.extend(extreme.cloned());
            let light = approximate(&self.trial(case.drill, variations, &all)?)?;
            Some(thin_out(case.drill, light))
        })
    }

    /// Returns the answer of one run, unless it did not finish.
    pub(crate) fn screen(
        &self,
        trial: &Trial,
        seed_offset: u64,
    ) -> Result<Option<FailoverFigures>, Error> {
        self.answers.get((trial.plan.hash, seed_offset), || {
            let visit = |measured: &_| self.spend(events_of(trial, measured));
            self.rehearsal.answer(trial, seed_offset, visit)
        })
    }

    /// Measures a changed drill with all its clients and seeds, as the table does.
    pub(crate) fn measure(
        &self,
        drill: FailoverKind,
        changes: &[Change],
    ) -> Result<Option<FailoverFigures>, Error> {
        self.harm_with_only(drill, &self.after_earlier(changes))
    }

    /// Like [`measure`](Self::measure), with exactly these changes.
    pub(crate) fn harm_with_only(
        &self,
        drill: FailoverKind,
        all: &[Change],
    ) -> Result<Option<FailoverFigures>, Error> {
        let sample = self.sample_with_only(drill, all)?;
        Ok(sample.and_then(|sample| sample.worst()))
    }

    /// Returns the drill with exactly these changes in each of its positions, if it can run. A position
    /// is one way for the drill to meet the deployment, such as which pod is the primary.
    fn positions(&self, drill: FailoverKind, all: &[Change]) -> Option<PositionTrials> {
        self.positions.get(ScenarioKey::new(drill, all), || {
            let mut positions = Vec::new();
            for (position, trial) in self.rehearsal.positions(drill, &variations_of(all)) {
                if trial.obstacle().is_some() {
                    return None;
                }
                positions.push((position, self.edit(drill, trial, all)?));
            }
            (!positions.is_empty()).then_some(positions)
        })
    }

    /// Identifies the scenarios of a drill with exactly these changes.
    pub(crate) fn hashes(&self, drill: FailoverKind, all: &[Change]) -> Option<Vec<u128>> {
        Some(hashes(&self.positions(drill, all)?))
    }

    /// Returns the answers of a drill with exactly these changes, if each of its runs is complete.
    pub(crate) fn sample_with_only(
        &self,
        drill: FailoverKind,
        all: &[Change],
    ) -> Result<Option<DrillSample>, Error> {
        let Some(positions) = self.positions(drill, all) else {
            return Ok(None);
        };
        let key = hashes(&positions);
        if let Some(row) = self.table.get(&key) {
            return Ok(Some(row.sample.clone()));
        }

        self.samples.get(key, || {
            let settings = &self.rehearsal.settings;
            let mut is_complete = true;
            let note = |measured: MeasuredTrial| is_complete &= measured.runs[0].is_complete();
            let taken = DrillSample::take(drill, &positions, settings, measure_unexplained, note);
            // A real server may refuse a setting.
            let Some(sample) = unless_refused(taken)? else {
                return Ok(None);
            };
            self.spend(sample.events);
            Ok(is_complete.then_some(sample))
        })
    }

    /// Returns the row of a drill with the earlier changes, if each of its runs is complete. Of a
    /// changed drill, only the run with the most of `harm` is explained.
    pub(crate) fn diagnose(
        &self,
        drill: FailoverKind,
        harm: HarmKind,
    ) -> Result<Option<DrillOutcome>, Error> {
        let sample = self.sample_with_only(drill, &self.earlier)?;
        let Some((sample, positions)) = sample.zip(self.positions(drill, &self.earlier)) else {
            return Ok(None);
        };
        let key = hashes(&positions);
        if let Some(&row) = self.table.get(&key) {
            return Ok(Some(row.clone()));
        }

        // Each seed has run the positions in their order.
        let index = sample.index_of_worst(harm);
        let (_, trial) = &positions[index % positions.len()];
        let row = self.rows.get((key, index), || {
            let explained = vec![measure(trial, sample.runs[index].seed)?];
            self.spend(3 * events_of(trial, &explained[0]));
            let settings = &self.rehearsal.settings;
            Ok(DrillOutcome::of_sample(drill, sample, explained, settings))
        });
        row.map(Some)
    }

    fn edit(&self, drill: FailoverKind, mut trial: Trial, changes: &[Change]) -> Option<Trial> {
        self.spend(BUILD_EVENTS * trial.plan.nodes.len() as u64);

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
}

fn hashes(positions: &[(usize, Trial)]) -> Vec<u128> {
    positions.iter().map(|(_, trial)| trial.plan.hash).collect()
}
