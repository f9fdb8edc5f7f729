//! The experiment that tests changes to one scenario, seed by seed.

use rebound_engine::Duration;
use rebound_trial::features::oldest_version;

use super::diagnosis::DiagnosedRun;
use super::harm::TargetHarm;
use super::pairs::PairedRuns;
use super::reruns::{Reruns, RunExecutor};
use crate::change::{Change, ChangeBasis, ChangeSet};
use crate::release::later_releases;
use crate::remedy::Situation;
use crate::rule::{ChangeAssessment, ChangeEffect};
use crate::search::ChangeExperiment;
use crate::symptom::HarmSymptoms;
use crate::table::LATER_RELEASE;

/// The most seeds of a confirmation. They show a harm of one seed in twenty often enough.
const MAX_SEEDS: u64 = 300;

/// A confirmation ends once this many seeds have had the harm.
const AMPLE_SEEDS: usize = 12;

/// The same for a change that can fail in a few seeds, which twelve miss too often. A server that
/// refuses commands may go on refusing them, and a wait may be slightly too short.
const AMPLE_SEEDS_IF_FRAGILE: usize = 36;

/// The most seeds of a screening.
const MAX_SCREENING_SEEDS: usize = 4;

/// The result of screening one change.
#[derive(Clone)]
pub enum ChangeScreening {
    Assessed(ChangeAssessment),
    /// Its runs prove no gain, or it does harm in other runs, for this reason.
    Incomparable(String),
}

impl ChangeScreening {
    /// Returns the reason why the change is withheld whatever it gains, as a clause.
    pub fn veto(&self) -> Option<&str> {
        match self {
            ChangeScreening::Assessed(found) => found.effect.veto(),
            ChangeScreening::Incomparable(why) => Some(why),
        }
    }
}

/// The search for a change that ends one harm of a scenario.
pub struct ScenarioExperiment<'a, 'x, X> {
    pub reruns: &'a mut Reruns<'x, X>,
    harm: TargetHarm,
    /// The seeds that choose the changes. Each has the harm, and none counts towards a test.
    screening_seeds: Vec<u64>,
    /// The events that screenings leave for confirmations.
    reserve: u64,
    /// True if the changes are to be ranked. Those that risk data are
    /// then tried, and so are guesses beside a diagnosed cure.
    pub is_exhaustive: bool,
    /// Each single change that was tried, with its result.
    pub screened: Vec<(Change, ChangeScreening)>,
    /// The runs of each confirmed change.
    confirmed: Vec<(ChangeSet, PairedRuns)>,
}

impl<'a, 'x, X: RunExecutor> ScenarioExperiment<'a, 'x, X> {
    pub fn new(reruns: &'a mut Reruns<'x, X>, harm: TargetHarm, screening_seeds: Vec<u64>) -> Self {
        ScenarioExperiment {
            reserve: reruns.remaining() / 2,
            reruns,
            harm,
            screening_seeds,
            is_exhaustive: false,
            screened: Vec::new(),
            confirmed: Vec::new(),
        }
    }

    /// Returns `changes` as one, with the runs that have confirmed them.
    pub(super) fn confirmation_of(&self, changes: &[Change]) -> Option<(&ChangeSet, &PairedRuns)> {
        let mut confirmed = self.confirmed.iter();
        let (set, pairs) = confirmed.find(|(set, _)| set.changes() == changes)?;
        Some((set, pairs))
    }

    /// Notes the result of a single change. A confirmation has seen more runs, so its result stays.
    fn note(&mut self, changes: &[Change], screening: ChangeScreening) {
        let [change] = changes else {
            return;
        };
        if self.confirmation_of(changes).is_some() {
            return;
        }

        match self.screened.iter_mut().find(|(known, _)| known == change) {
            Some((_, earlier)) => *earlier = screening,
            None => self.screened.push((change.clone(), screening)),
        }
    }

    /// Returns the runs of the screening seeds, unless one is missing.
    fn screening_runs(&mut self, changes: &[Change]) -> Result<Option<PairedRuns>, X::Error> {
        let mut pairs = PairedRuns::default();
        for &seed in &self.screening_seeds {
            let Some(pair) = self.reruns.pair(changes, seed, self.reserve)? else {
                return Ok(None);
            };
            pairs.0.push(pair);
        }
        Ok(Some(pairs))
    }

    /// Returns the changes for the run of `seed` with `applied`, if that still has the harm.
    fn diagnose(&mut self, applied: &[Change], seed: u64) -> Result<Vec<Change>, X::Error> {
        let rerun = self.reruns.run(applied, seed, self.reserve)?;
        let rerun = rerun.filter(|rerun| rerun.has(self.harm));
        let Some((rerun, case)) = rerun.zip(self.reruns.changed(applied, seed)) else {
            return Ok(Vec::new());
        };

        let mut outages = Vec::new();
        if self.harm.follows_outages() {
            outages = self.reruns.outages(applied, seed, self.reserve)?;
        }
        let run = DiagnosedRun {
            plan: &case.plan,
            report: &rerun.report,
            record: &rerun.harm,
            outages: &outages,
            harm: self.harm,
        };
        let situation = Situation {
            plan: &case.plan,
            version: case.version,
            symptoms: &run.symptoms(),
        };
        Ok(situation.candidates())
    }

    /// Returns the nearest release that helps as much as the newest, if that helps at all.
    fn helpful_release(&mut self) -> Result<Option<Change>, X::Error> {
        let case = self.reruns.case.clone();
        let situation = Situation {
            plan: &case.plan,
            version: case.version,
            symptoms: &HarmSymptoms::default(),
        };
        let upgrades: Vec<Change> = later_releases(oldest_version(&case.plan, case.version))
            .map(|release| situation.upgrade(&LATER_RELEASE, release))
            .collect();
        self.smallest_helpful(upgrades)
    }

    /// Returns the first of some ever larger changes that helps as much as the last, if that helps
    /// at all.
    fn smallest_helpful(&mut self, changes: Vec<Change>) -> Result<Option<Change>, X::Error> {
        let Some(largest) = changes.last() else {
            return Ok(None);
        };
        let best = self.screen(std::slice::from_ref(largest))?;
        let Some(best) = best.filter(|best| best.is_accepted()) else {
            return Ok(None);
        };

        for change in changes {
            let assessment = self.screen(std::slice::from_ref(&change))?;
            if assessment.is_some_and(|assessment| !best.beats(assessment)) {
                return Ok(Some(change));
            }
        }
        Ok(None)
    }

    /// Returns the longest wait after which a confirmation has seen the harm. The screening seeds may
    /// lack that run, because a wait can move the harm to a seed that did not have it.
    fn longest_failed_wait(&self) -> Option<Duration> {
        let mut longest = None;
        for (set, pairs) in &self.confirmed {
            if let [change] = set.changes()
                && pairs.0.iter().any(|pair| pair.after.has(self.harm))
            {
                longest = longest.max(change.wait);
            }
        }
        longest
    }

    /// Returns whether a confirmation can end with `pairs`. While the budget is ample it goes on
    /// after a significant gain, because further seeds may show that the gain is only partial.
    fn is_settled(&self, changes: &[Change], pairs: &PairedRuns, initial_budget: u64) -> bool {
        let harmed = pairs.0.iter();
        let harmed = harmed.filter(|pair| pair.before.has(self.harm));
        let is_budget_ample = self.reruns.remaining() > initial_budget / 4 * 3;

        let has_wait = changes.iter().any(|change| change.wait.is_some());
        let ample_seeds = if has_wait || pairs.adds_errors() {
            AMPLE_SEEDS_IF_FRAGILE
        } else {
            AMPLE_SEEDS
        };

        harmed.count() >= ample_seeds || (!is_budget_ample && pairs.shows_gain(self.harm))
    }
}

impl<X: RunExecutor> ChangeExperiment for ScenarioExperiment<'_, '_, X> {
    type Change = Change;
    type Error = X::Error;

    fn goal(&self) -> ChangeEffect {
        ChangeEffect::Complete
    }

    fn candidates(&mut self, applied: &[Change]) -> Result<Vec<Change>, X::Error> {
        let mut all: Vec<Change> = Vec::new();
        for seed in self.screening_seeds.clone() {
            for change in self.diagnose(applied, seed)? {
                if !all.contains(&change) {
                    all.push(change);
                }
            }
        }

        let mut waits: Vec<Change> = all.extract_if(.., |change| change.wait.is_some()).collect();
        let too_short = self.longest_failed_wait();
        waits.retain(|change| change.wait > too_short);
        all.extend(self.smallest_helpful(waits)?);

        // A real binary cannot be upgraded.
        if self.reruns.case.version.binaries().is_some() {
            all.retain(|change| !change.is_upgrade());
        } else if !all.iter().chain(applied).any(Change::is_upgrade) {
            all.extend(self.helpful_release()?);
        }

        let plan = &self.reruns.case.plan;
        all.retain(|change| {
            change.is_simulated(plan) && (self.is_exhaustive || !change.gives_up_safeguard())
        });
        all.sort_by_key(Change::rank);
        Ok(all)
    }

    fn is_last_resort(&self, change: &Change) -> bool {
        match change.basis {
            ChangeBasis::Diagnosis => change.is_unreleased() && !self.is_exhaustive,
            ChangeBasis::Guess => !self.is_exhaustive,
            ChangeBasis::LastResort => true,
        }
    }

    fn screen(&mut self, changes: &[Change]) -> Result<Option<ChangeAssessment>, X::Error> {
        let Some(pairs) = self.screening_runs(changes)? else {
            return Ok(None);
        };

        let mut problem = pairs
            .0
            .iter()
            .find_map(|pair| pair.why_incomparable(self.harm));
        let assessment = pairs.assess(self.harm, changes);

        // The faults can hide that a change does harm all the time, since they cause errors too.
        if problem.is_none()
            && assessment.is_accepted()
            && let Some(healthy) = self.reruns.healthy_pair(changes)?
            && healthy.denies_service()
        {
            problem = Some("it leaves commands unserved even without a fault".to_owned());
        }
        if problem.is_none() && assessment.is_accepted() {
            problem = self.reruns.adverse_veto(changes)?;
        }
        let is_comparable = problem.is_none();

        let screening = problem.map_or(
            ChangeScreening::Assessed(assessment),
            ChangeScreening::Incomparable,
        );
        self.note(changes, screening);
        Ok(is_comparable.then_some(assessment))
    }

    fn affords_simplifying(&mut self, size: usize) -> bool {
        let runs = (size + 1) * self.screening_seeds.len();
        let Some(rest) = self.reruns.remaining_after(runs as u64) else {
            return false;
        };
        self.reserve = self.reserve.min(rest);
        true
    }

    fn confirm(&mut self, changes: &[Change]) -> Result<Option<ChangeAssessment>, X::Error> {
        let screened = self.screening_runs(changes)?;
        let Some((screened, set)) = screened.zip(ChangeSet::new(changes, &self.reruns.case.plan))
        else {
            return Ok(None);
        };

        // The seeds run in order, whatever they show. To take only those with the harm would favour
        // any change that shifts the timing.
        let initial_budget = self.reruns.remaining();
        let mut fresh = PairedRuns::default();
        let mut counterexample = None;
        for seed in 0..MAX_SEEDS {
            if self.screening_seeds.contains(&seed) {
                continue;
            }
            let Some(pair) = self.reruns.pair(changes, seed, 0)? else {
                break;
            };

            if pair.before.has(self.harm) && pair.after.has(self.harm) {
                counterexample.get_or_insert(seed);
            }
            fresh.0.push(pair);
            if self.is_settled(changes, &fresh, initial_budget) {
                break;
            }
        }

        // A seed in which the harm remains may have another cause, for the next screening to diagnose.
        if self.screening_seeds.len() < MAX_SCREENING_SEEDS {
            self.screening_seeds.extend(counterexample);
        }
        self.reserve = self.reserve.min(self.reruns.remaining() / 2);

        let assessment = fresh.confirm(&screened, self.harm, changes);
        self.note(changes, ChangeScreening::Assessed(assessment));

        fresh.0.extend(screened.0);
        self.confirmed.push((set, fresh));
        Ok(Some(assessment))
    }
}
