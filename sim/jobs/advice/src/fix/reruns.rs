//! Runs a scenario with changes, each seed only once, and within a budget of events.

use std::collections::BTreeMap;
use std::sync::Arc;

use itertools::Itertools;
use rebound_diagnosis::report::ExplainedOutage;
use rebound_sim::results::{Harm, Margin, RunHarm, RunReport};
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::Behaviour;
use rebound_view::grouped;

use super::harm::TargetHarm;
use super::pairs::{PairedRuns, RunPair};
use crate::adverse::AdverseFault;
use crate::change::{Change, ChangeId, ChangeSet};

/// The explanation of an outage costs about as much as this many runs.
const RUNS_PER_EXPLANATION: u64 = 3;

/// The most events of a run without faults in a search with a budget, which they do not count
/// towards. A change that harms a healthy deployment does so from the start.
const HEALTHY_EVENTS: u64 = 50_000;

/// The seeds of a fault that a change is known to worsen. Its race shows in about every second one.
const ADVERSE_SEEDS: u64 = 6;

/// The results of one run.
#[derive(Clone)]
pub struct Rerun {
    pub report: Arc<RunReport>,
    pub harm: Arc<RunHarm>,
    /// The reads that returned an overwritten value, whether or not their check is on.
    pub stale_reads: u64,
    /// True if a node that began as a replica has become a primary.
    pub has_promotion: bool,
}

impl Rerun {
    /// Returns the figure that measures `harm`, even if that is tolerated.
    pub(crate) fn figure(&self, harm: TargetHarm) -> u64 {
        harm.figure(&self.report, &self.harm)
    }

    pub fn has(&self, harm: TargetHarm) -> bool {
        self.figure(harm) > harm.tolerated
    }

    /// Returns whether every client group ends in an outage.
    pub(crate) fn serves_nobody(&self) -> bool {
        let mut groups = self.harm.groups.iter();
        groups.all(|group| !group.has_recovered())
    }

    /// Returns the commands that were served, apart from writes that are lost or at risk.
    pub(crate) fn kept_commands(&self) -> u64 {
        let lost = self.harm.amount(Harm::LostData);
        self.report.commands.served.saturating_sub(lost)
    }
}

/// A run that a search needs.
#[derive(Clone)]
pub struct PlannedRun {
    pub plan: Arc<Plan>,
    pub version: &'static Behaviour,
    pub seed: u64,
    /// True if any recorded choices of the flagged run apply to this one too.
    pub keeps_choices: bool,
}

impl PlannedRun {
    pub fn new(plan: Arc<Plan>, version: &'static Behaviour, seed: u64) -> PlannedRun {
        PlannedRun {
            plan,
            version,
            seed,
            keeps_choices: true,
        }
    }
}

/// The job that executes the runs of a search.
pub trait RunExecutor {
    type Error;

    /// Executes a run. It has no result if its servers or its recorded choices refuse a change.
    ///
    /// # Errors
    /// If the run fails in another way.
    fn execute(&self, run: &PlannedRun) -> Result<Option<Rerun>, Self::Error>;

    /// Returns the explained outages of a run, the longest first.
    ///
    /// # Errors
    /// As for `execute`.
    fn explain(&self, run: &PlannedRun) -> Result<Vec<ExplainedOutage>, Self::Error>;
}

/// A run's changes, and its seed.
type RerunKey = (Vec<ChangeId>, u64);

/// The runs of one search.
pub struct Reruns<'x, X> {
    executor: &'x X,
    /// The unchanged scenario. Any fixed choices apply only to its own seed.
    pub case: PlannedRun,
    /// The events that may still be executed, or `None` for no limit.
    budget: Option<u64>,
    /// The cost of the latest unchanged run, which stands for that of the next run.
    estimate: u64,
    /// True if a run was left out for want of budget.
    pub is_exhausted: bool,
    /// The scenario with each set of changes, or `None` if that is invalid.
    plans: BTreeMap<Vec<ChangeId>, Option<(Arc<Plan>, &'static Behaviour)>>,
    runs: BTreeMap<RerunKey, Option<Rerun>>,
    /// The runs without any step or fault.
    healthy_runs: BTreeMap<RerunKey, Option<Rerun>>,
    outages: BTreeMap<RerunKey, Vec<ExplainedOutage>>,
    /// The answers of [`Self::adverse_veto`], by the settings that were tested.
    adverse_vetoes: BTreeMap<Vec<ChangeId>, Option<String>>,
}

fn key(changes: &[Change], seed: u64) -> RerunKey {
    let ids = changes.iter().map(Change::id);
    (ids.collect(), seed)
}

impl<'x, X: RunExecutor> Reruns<'x, X> {
    /// Creates reruns without a budget.
    pub fn new(executor: &'x X, case: PlannedRun) -> Self {
        Reruns {
            executor,
            case,
            budget: None,
            estimate: 0,
            is_exhausted: false,
            plans: BTreeMap::new(),
            runs: BTreeMap::new(),
            healthy_runs: BTreeMap::new(),
            outages: BTreeMap::new(),
            adverse_vetoes: BTreeMap::new(),
        }
    }

    /// Sets a budget of events. The unchanged run had `report` and `outages`.
    pub fn limit(&mut self, budget: u64, report: &RunReport, outages: &[ExplainedOutage]) {
        self.budget = Some(budget);
        self.estimate = self.case.plan.work_of(report.effective_events());
        self.outages
            .insert(key(&[], self.case.seed), outages.to_vec());
    }

    /// Returns the events that may still be executed.
    pub(crate) fn remaining(&self) -> u64 {
        self.budget.unwrap_or(u64::MAX)
    }

    /// Returns the events that will be left after `runs` further runs, unless those exceed the budget.
    /// A change can make a run longer, so each counts twice.
    pub(crate) fn remaining_after(&self, runs: u64) -> Option<u64> {
        self.remaining().checked_sub(2 * runs * self.estimate)
    }

    fn spend(&mut self, events: u64) {
        self.budget = self.budget.map(|budget| budget.saturating_sub(events));
    }

    /// Returns the run of `seed` with `changes`, unless they are invalid.
    pub fn changed(&mut self, changes: &[Change], seed: u64) -> Option<PlannedRun> {
        let mut case = self.case.clone();
        if !changes.is_empty() {
            let apply = || ChangeSet::new(changes, &case.plan)?.apply(&case.plan, case.version);
            let ids = changes.iter().map(Change::id).collect();
            (case.plan, case.version) = self.plans.entry(ids).or_insert_with(apply).clone()?;
        }

        if seed != case.seed {
            case.seed = seed;
            case.keeps_choices = false;
            if case.plan.choices.is_some() {
                Arc::make_mut(&mut case.plan).choices = None;
            }
        }
        Some(case)
    }

    /// Returns the run of `seed` with `changes`, unless it cannot run or would leave fewer events
    /// than `reserve`.
    pub fn run(
        &mut self,
        changes: &[Change],
        seed: u64,
        reserve: u64,
    ) -> Result<Option<Rerun>, X::Error> {
        let key = key(changes, seed);
        if let Some(known) = self.runs.get(&key) {
            return Ok(known.clone());
        }
        let Some(mut case) = self.changed(changes, seed) else {
            return Ok(None);
        };

        let allowance = self.remaining().saturating_sub(reserve);
        if allowance < self.estimate {
            self.is_exhausted = true;
            return Ok(None);
        }
        // Another seed, or a change, can make a run any number of times as long.
        let max_events = allowance / case.plan.event_weight();
        let is_limited = self.budget.is_some() && max_events < case.plan.limits.max_events;
        if is_limited {
            Arc::make_mut(&mut case.plan).limits.max_events = max_events;
        }

        let rerun = self.executor.execute(&case)?;
        if let Some(Rerun { report, .. }) = &rerun {
            let work = case.plan.work_of(report.effective_events());
            self.spend(work);
            if is_limited && report.stopped.is_some() {
                self.is_exhausted = true;
                return Ok(None);
            }
            if changes.is_empty() {
                self.estimate = work;
            }
        }
        self.runs.insert(key, rerun.clone());
        Ok(rerun)
    }

    /// Returns the runs of `seed` without and with `changes`, as far as [`Self::run`] does.
    pub(crate) fn pair(
        &mut self,
        changes: &[Change],
        seed: u64,
        reserve: u64,
    ) -> Result<Option<RunPair>, X::Error> {
        let Some(before) = self.run(&[], seed, reserve)? else {
            return Ok(None);
        };
        let after = self.run(changes, seed, reserve)?;
        Ok(after.map(|after| RunPair { before, after }))
    }

    /// Returns the runs without and with `changes` of the scenario without its steps and faults.
    pub(crate) fn healthy_pair(&mut self, changes: &[Change]) -> Result<Option<RunPair>, X::Error> {
        let before = self.healthy_run(&[])?;
        let after = self.healthy_run(changes)?;
        Ok((before.zip(after)).map(|(before, after)| RunPair { before, after }))
    }

    fn healthy_run(&mut self, changes: &[Change]) -> Result<Option<Rerun>, X::Error> {
        let seed = self.case.seed;
        let key = key(changes, seed);
        if let Some(known) = self.healthy_runs.get(&key) {
            return Ok(known.clone());
        }
        let Some(changed) = self.changed(changes, seed) else {
            return Ok(None);
        };

        let mut plan = changed.plan.with_steps(|_| false);
        plan.faults.specs.clear();
        plan.choices = None;
        if self.budget.is_some() {
            plan.limits.max_events = plan.limits.max_events.min(HEALTHY_EVENTS);
        }

        let healthy = PlannedRun {
            plan: Arc::new(plan),
            keeps_choices: false,
            ..changed
        };
        let rerun = self.executor.execute(&healthy)?;
        self.healthy_runs.insert(key, rerun.clone());
        Ok(rerun)
    }

    /// Tests the settings among `changes` against the faults that they are known to worsen. Returns
    /// the reason to withhold them, as a clause.
    pub(crate) fn adverse_veto(&mut self, changes: &[Change]) -> Result<Option<String>, X::Error> {
        // The other changes edit the steps or the clients, which those scenarios replace.
        let mut settings = changes.to_vec();
        settings.retain(|change| change.remedy.is_setting());
        let ids = settings.iter().map(Change::id).collect_vec();
        if let Some(known) = self.adverse_vetoes.get(&ids) {
            return Ok(known.clone());
        }

        let mut veto = None;
        for &fault in settings.iter().flat_map(|change| change.remedy.worsens) {
            if veto.is_none() {
                veto = self.test_against(fault, &settings)?;
            }
        }
        self.adverse_vetoes.insert(ids, veto.clone());
        Ok(veto)
    }

    fn test_against(
        &mut self,
        fault: AdverseFault,
        settings: &[Change],
    ) -> Result<Option<String>, X::Error> {
        let untested = format!("no run could show that it is safe if {fault}");
        let Some(plan) = fault.scenario(&self.case.plan) else {
            return Ok(Some(untested));
        };
        let case = PlannedRun {
            plan: Arc::new(plan),
            keeps_choices: false,
            ..self.case
        };
        let mut reruns = Reruns::new(self.executor, case);
        reruns.budget = self.budget;

        let mut pairs = PairedRuns::default();
        for seed in 0..ADVERSE_SEEDS {
            let pair = reruns.pair(settings, seed, 0)?;
            self.budget = reruns.budget;
            self.is_exhausted |= reruns.is_exhausted;
            let Some(pair) = pair else {
                return Ok(Some(untested));
            };

            pairs.0.push(pair);
            let [before, after] = pairs.totals(|run| run.harm.amount(Harm::LostData));
            if Margin::COUNT_OF_CHANGE.is_worse(after, before) {
                let [before, after] = [before, after].map(grouped);
                return Ok(Some(format!(
                    "it loses {after} writes instead of {before} if {fault}"
                )));
            }
        }
        Ok(None)
    }

    /// Lets `execute_all` run each candidate with each seed, which it can do on several threads. It
    /// returns the results in order. This ignores any budget.
    pub fn run_ahead(
        &mut self,
        candidates: &[Change],
        seeds: &[u64],
        execute_all: impl FnOnce(Vec<PlannedRun>) -> Result<Vec<Option<Rerun>>, X::Error>,
    ) -> Result<(), X::Error> {
        let mut keys = Vec::new();
        let mut jobs = Vec::new();
        for changes in candidates.chunks(1) {
            for &seed in seeds {
                let key = key(changes, seed);
                if !self.runs.contains_key(&key)
                    && let Some(case) = self.changed(changes, seed)
                {
                    keys.push(key);
                    jobs.push(case);
                }
            }
        }

        self.runs.extend(keys.into_iter().zip(execute_all(jobs)?));
        Ok(())
    }

    /// Returns the explained outages of a run, or none if that would leave fewer events than
    /// `reserve`.
    pub(crate) fn outages(
        &mut self,
        changes: &[Change],
        seed: u64,
        reserve: u64,
    ) -> Result<Vec<ExplainedOutage>, X::Error> {
        let key = key(changes, seed);
        if let Some(known) = self.outages.get(&key) {
            return Ok(known.clone());
        }

        let rerun = self.run(changes, seed, reserve)?;
        let Some((rerun, case)) = rerun.zip(self.changed(changes, seed)) else {
            return Ok(Vec::new());
        };
        let events = RUNS_PER_EXPLANATION * case.plan.work_of(rerun.report.effective_events());
        if self.remaining().saturating_sub(reserve) < events {
            self.is_exhausted = true;
            return Ok(Vec::new());
        }

        self.spend(events);
        let outages = self.executor.explain(&case)?;
        self.outages.insert(key, outages.clone());
        Ok(outages)
    }
}
