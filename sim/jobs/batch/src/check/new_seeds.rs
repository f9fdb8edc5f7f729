//! The search for the seeds that `check --keep` adds to the regression file.

use std::collections::BTreeSet;
use std::sync::Arc;

use rebound_sim::results::{RunReport, Verdict};
use rebound_sim::scenario::Plan;
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::Behaviour;

use super::file::RegressionEntry;
use super::selection::{TaskSelection, expectation_of};
use super::tasks::{
    PinnedTask, RegressionTask, RegressionTaskKind, ScenarioTasks, regression_file,
};
use super::{FileLocation, ObservedPool, RegressionCheckOptions, RegressionCheckProgress};
use crate::check::pinned::PinnedSymptom;
use crate::error::Error;
use crate::observer::ProgressListener;
use crate::run_spec::RunSpec;
use crate::{memory_limit, saved_seed};

/// The most reports that are in memory at once.
const BATCH: usize = 256;

/// A search that appends to `entries`, and adds a task for each new entry to `selection`.
pub(super) struct NewSeedSearch<'a, O> {
    pub options: &'a RegressionCheckOptions,
    pub entries: &'a mut Vec<RegressionEntry>,
    pub selection: &'a mut TaskSelection,
    pub observer: &'a mut O,
}

impl<O: ProgressListener<RegressionCheckProgress>> NewSeedSearch<'_, O> {
    /// Searches a scenario on the real servers, or else under each behaviour that it names.
    pub(crate) fn search(&mut self, scenario: &ScenarioTasks) -> Result<(), Error> {
        if self.options.subject.names_runs() {
            return self.keep_named(&scenario.plan);
        }
        if let Some(reason) = self.options.subject.obstacle(&scenario.plan) {
            self.selection.skip(&scenario.plan.path, reason);
            return Ok(());
        }

        let plan = self.options.subject.apply(&scenario.plan)?;
        let tasks = &scenario.expectations;
        let mut versions = match self.options.subject.servers {
            Some(servers)
                if expectation_of(tasks, servers)
                    .is_some_and(|(_, expectation)| expectation.skip) =>
            {
                Vec::new()
            }
            Some(servers) => vec![servers],
            None if tasks.is_empty() => vec![plan.version],
            None => tasks.iter().map(|task| task.version).collect(),
        };
        versions.sort_by_key(|version| version.name);
        versions.dedup_by_key(|version| version.name);

        for version in versions {
            // The seed that a search has saved in the scenario is used only if the caller names none.
            match (
                &self.options.subject.seeds_to_keep[..],
                saved_seed::read(&plan),
            ) {
                ([], Some((seed, symptom))) => {
                    self.keep_saved(RunSpec::new(Arc::clone(&plan), version, seed), symptom)?
                }
                ([], None) => {
                    self.keep_flagged(&plan, version, 0..self.options.seeds_per_scenario)?
                }
                (seeds, _) => self.keep_flagged(&plan, version, seeds.iter().copied())?,
            }
        }
        Ok(())
    }

    /// Keeps the runs that the caller has named, whatever their verdicts.
    fn keep_named(&mut self, plan: &Arc<Plan>) -> Result<(), Error> {
        let subject = &self.options.subject;
        if let Some(reason) = subject.obstacle(plan) {
            return Err(Error::Input(format!("{}: {reason}", plan.path)));
        }
        let plan = subject.apply(plan)?;
        let version = subject.servers.or(subject.version).unwrap_or(plan.version);
        for seed in BTreeSet::from_iter(&subject.seeds_to_keep) {
            let case = RunSpec::new(Arc::clone(&plan), version, *seed);
            if let Some(index) = self.find_entry(&case) {
                self.select(index, case);
            } else {
                let run = case.run(&mut NoTrace)?;
                self.add(self.new_entry(&case, &run, None), case);
            }
        }
        Ok(())
    }

    /// Keeps the seed for which a scenario was saved, whatever its verdict: the build may have the
    /// fix already.
    fn keep_saved(&mut self, case: RunSpec, symptom: &str) -> Result<(), Error> {
        if self.find_entry(&case).is_some() {
            return Ok(());
        }
        match case.run(&mut NoTrace) {
            Ok(run) => {
                let symptom = Some(symptom).filter(|name| PinnedSymptom::is_name(name));
                self.add(self.new_entry(&case, &run, symptom), case);
            }
            Err(Error::Process(why)) if PinnedSymptom::is_run_error(symptom) => {
                let reason = format!("its seed can be kept only with a build that runs it: {why}");
                self.selection.skip(&case.plan.path, reason);
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Keeps the flagged seeds that the caller has named, or else the first with each set of checks.
    fn keep_flagged(
        &mut self,
        plan: &Arc<Plan>,
        version: &'static Behaviour,
        seeds: impl Iterator<Item = u64>,
    ) -> Result<(), Error> {
        let mut cases = seeds
            .map(|seed| RunSpec::new(Arc::clone(plan), version, seed))
            .peekable();
        let mut seen = Vec::new();
        while cases.peek().is_some() {
            let batch: Vec<RunSpec> = cases.by_ref().take(BATCH).collect();
            let mut pool = ObservedPool {
                threads: self.options.threads.min(memory_limit::max_worlds(plan)),
                observer: &mut *self.observer,
            };
            let runs = pool.map(&batch, |case| case.run(&mut NoTrace))?;
            for (case, run) in batch.into_iter().zip(runs) {
                let entry = self.new_entry(&case, &run, None);
                let found = (entry.findings.clone(), entry.crashes.clone());
                if run.verdict != Verdict::Flagged || seen.contains(&found) {
                    continue;
                }

                if self.options.subject.seeds_to_keep.is_empty() {
                    seen.push(found);
                }
                if self.find_entry(&case).is_none() {
                    self.add(entry, case);
                }
            }
        }
        Ok(())
    }

    fn new_entry(&self, case: &RunSpec, run: &RunReport, symptom: Option<&str>) -> RegressionEntry {
        let options = self.options;
        RegressionEntry::new(&options.folder, &options.subject, &case.plan, run, symptom)
    }

    fn find_entry(&self, case: &RunSpec) -> Option<usize> {
        self.entries.iter().position(|entry| {
            entry.applies_to(&self.options.subject) && entry.pins(&self.options.folder, case)
        })
    }

    fn add(&mut self, entry: RegressionEntry, case: RunSpec) {
        self.entries.push(entry);
        self.select(self.entries.len() - 1, case);
    }

    fn select(&mut self, entry: usize, case: RunSpec) {
        let named = case.plan.version.name;
        let is_other_version = self.options.subject.servers.is_none() && case.version.name != named;
        self.entries[entry].scenario_version = is_other_version.then(|| named.to_owned());

        let earlier = self.selection.pinned.last();
        let task = RegressionTask {
            plan: case.plan,
            version: case.version,
            what: RegressionTaskKind::Seed(case.seed, self.entries[entry].findings.clone()),
            location: FileLocation::of(regression_file(&self.options.folder)),
            aimed_budget: 0,
            cache: earlier.map_or_else(Arc::default, |pinned| Arc::clone(&pinned.task.cache)),
        };
        self.selection.pinned.push(PinnedTask { entry, task });
    }
}
