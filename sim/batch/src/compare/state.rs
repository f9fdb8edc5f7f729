//! The state of a comparison on disk, from which it can go on.

use rebound_sim::valkey::Behaviour;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::CompareOptions;
use super::table::{Comparison, SavedComparison};
use crate::checkpoint::{CheckpointFile, Origin, State};
use crate::error::Error;
use crate::resume::Store;
use crate::seeds::Seeds;
use crate::stored::ScenarioRef;

/// What a comparison has done so far, and of what.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SavedComparisons {
    pub behaviours: Vec<String>,
    pub seeds: Seeds,
    /// The whole range, if these seeds are one shard of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub part_of: Option<Seeds>,
    pub scenarios: Vec<Scenario>,
}

/// One scenario's part: the seeds from the first on, without gaps.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Scenario {
    scenario: String,
    /// The scenario's file, as the command line named it.
    pub scenario_path: String,
    pub scenario_hash: String,
    pub figures: SavedComparison,
}

impl Scenario {
    /// Returns the scenario that was compared.
    pub fn reference(&self) -> ScenarioRef<'_> {
        ScenarioRef {
            name: &self.scenario,
            path: &self.scenario_path,
            hash: &self.scenario_hash,
        }
    }
}

impl State for SavedComparisons {
    const KIND: &str = "rebound.compare-state";
    const JOB: &str = "comparison";

    fn migrate(fields: &mut Map<String, Value>) {
        let scenarios = fields.get_mut("scenarios").and_then(Value::as_array_mut);
        let scenarios = scenarios.into_iter().flatten();
        for scenario in scenarios.filter_map(Value::as_object_mut) {
            scenario.insert("scenario_path".to_owned(), Value::from(""));
        }
    }
}

impl SavedComparisons {
    /// What there is of a comparison.
    pub fn new(options: &CompareOptions, comparisons: &[Comparison]) -> SavedComparisons {
        let scenarios = options.plans.iter().zip(comparisons);
        let scenarios = scenarios.map(|(plan, comparison)| Scenario {
            scenario: plan.name.clone(),
            scenario_path: plan.path.clone(),
            scenario_hash: format!("{:032x}", plan.hash),
            figures: comparison.saved(),
        });
        let names = options.behaviours.iter().map(|one| one.name.to_owned());
        SavedComparisons {
            behaviours: names.collect(),
            seeds: options.seeds.clone(),
            part_of: options.part_of.clone(),
            scenarios: scenarios.collect(),
        }
    }

    /// Makes sure that this is of the same runs as `other`, but for their seeds.
    ///
    /// # Errors
    /// What differs.
    pub fn is_alike(&self, other: &SavedComparisons, kept: &CheckpointFile) -> Result<(), Error> {
        let scenarios = |state: &SavedComparisons| {
            let all = state.scenarios.iter();
            let pairs = all.map(|one| (&*one.scenario, &*one.scenario_hash));
            let (names, hashes): (Vec<&str>, Vec<&str>) = pairs.unzip();
            (names.join(","), hashes.join(","))
        };
        let (theirs, ours) = (scenarios(self), scenarios(other));
        let behaviours = [self, other].map(|state| state.behaviours.join(","));
        kept.agree([
            ("scenarios", &*theirs.0, &*ours.0),
            ("scenario hashes", &theirs.1, &ours.1),
            ("behaviours", &behaviours[0], &behaviours[1]),
        ])?;
        let mut pairs = self.scenarios.iter().zip(&other.scenarios);
        if pairs.any(|(theirs, ours)| !theirs.figures.has_figures_of(&ours.figures)) {
            return Err(kept.refusal("it has other figures"));
        }
        Ok(())
    }

    /// Checks that every scenario has one value for each seed, figure and behaviour.
    ///
    /// # Errors
    /// If one has not.
    pub(crate) fn check_sums(&self, kept: &CheckpointFile) -> Result<(), Error> {
        let mut scenarios = self.scenarios.iter();
        let checked = scenarios.try_for_each(|one| one.figures.check(self.behaviours.len()));
        checked.map_err(|why| kept.refusal(&why))
    }

    /// Returns the number of finished seeds of each scenario.
    pub fn seeds_done(&self) -> impl Iterator<Item = u64> {
        self.scenarios.iter().map(|one| one.figures.seeds())
    }

    /// What it has of each scenario.
    ///
    /// # Errors
    /// If that does not add up.
    pub(crate) fn comparisons(
        self,
        behaviours: &[&'static Behaviour],
        kept: &CheckpointFile,
    ) -> Result<Vec<Comparison>, Error> {
        let scenarios = self.scenarios.into_iter();
        let comparisons = scenarios.map(|one| Comparison::resumed(behaviours, one.figures));
        let comparisons = comparisons.collect::<Result<Vec<Comparison>, String>>();
        comparisons.map_err(|why| kept.refusal(&why))
    }
}

/// A comparison in progress, scenario by scenario, and the file where it is kept, if it is kept.
pub(crate) struct Keeper<'a> {
    /// What there is of each scenario.
    pub comparisons: Vec<Comparison>,
    options: &'a CompareOptions,
    store: Store,
}

impl Keeper<'_> {
    /// Begins a comparison, or goes on with what its file holds. It may go on to more seeds than it
    /// was begun with.
    ///
    /// # Errors
    /// If the file is of another comparison, or could never be written.
    pub fn open(options: &CompareOptions) -> Result<Keeper<'_>, Error> {
        let store = Store::open(
            options.resume.as_deref(),
            SavedComparisons::JOB,
            Origin::current(),
        )?;
        let begun = |_| Comparison::new(&options.behaviours);
        let mut comparisons: Vec<Comparison> = options.plans.iter().map(begun).collect();
        if let Some((kept, saved)) = store.read::<SavedComparisons>()? {
            saved.is_alike(&SavedComparisons::new(options, &comparisons), kept)?;
            let theirs = saved.seeds.clone();
            let done = saved.comparisons(&options.behaviours, kept)?;
            let most = done.iter().map(Comparison::seeds).max().unwrap_or(0);
            let seeds = &options.seeds;
            if theirs.0.start != seeds.0.start || most > seeds.count() {
                kept.agree([("seeds", &*theirs.to_string(), &*seeds.to_string())])?;
            }
            comparisons = done;
        }
        Ok(Keeper {
            comparisons,
            options,
            store,
        })
    }

    /// Runs that were made.
    pub fn runs(&self) -> u64 {
        let seeds: u64 = self.comparisons.iter().map(Comparison::seeds).sum();
        seeds * self.options.behaviours.len() as u64
    }

    /// Whether it is time to write the state.
    pub(crate) fn is_due(&self) -> bool {
        self.store.is_due()
    }

    /// Writes the state; see [`Store::save`].
    pub(crate) fn save(&mut self) -> Option<String> {
        if !self.store.keeps() {
            return None;
        }
        let state = SavedComparisons::new(self.options, &self.comparisons);
        self.store.save(&state)
    }

    /// Whether the last state is on disk.
    ///
    /// # Errors
    /// If it is not: a message to end with.
    pub fn kept(self) -> Result<(), Error> {
        self.store.kept()
    }
}
