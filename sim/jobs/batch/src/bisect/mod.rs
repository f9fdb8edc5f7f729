//! Finds the server version, rule or proposed fix with which a failure appears or disappears.

mod report;

use std::collections::BTreeMap;
use std::sync::Arc;

use itertools::Itertools;
use rebound_sim::results::{
    CheckId, ClientGroupTally, FindingIdentity, Harm, Recurrence, RunReport, SweepIdentity,
    SweepTally,
};
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::{Behaviour, Remedy, VersionRuleAccessor};
use rebound_sim::world::ScenarioRunner;

use crate::error::Error;
use crate::observer::{Interruption, unless_stopped};
use crate::own_versions::OwnVersions;
use crate::panics::try_run;
use crate::pool::{Pool, ResultOrder, StopFlag, break_if};
use crate::sample::SampleBudget;
use crate::scenario_traits::ScenarioTraits;
use crate::seeds::Seeds;
use crate::selected_finding::select_finding;
use report::BisectedRun;

pub use report::{
    BisectReport, BisectedRuleEffect, BisectedVersion, BisectedVersionPair, VersionFindingRate,
};

/// The seeds that each behaviour runs by default.
const BLOCK_SEEDS: u64 = 20;

/// A row that would be called a fix gets the sample of one row among this many, a tenth of a sweep's.
const ROWS_OF_CONFIRMATION: usize = 100;

/// The options of [`bisect`].
#[derive(Clone, Debug)]
pub struct BisectOptions {
    /// The scenario.
    pub plan: Arc<Plan>,
    /// The behaviour under which the finding occurs.
    pub version: &'static Behaviour,
    /// The seeds, the same for every behaviour.
    pub seeds: Seeds,
    /// True to use only the first block of `seeds` that has a finding, if one has. A bisection tries
    /// dozens of behaviours, which cannot each run a whole sample.
    pub narrows_seeds: bool,
    /// The check whose finding to bisect. The default is the worst finding of the first flagged
    /// run.
    pub check: Option<CheckId>,
    /// The number of worker threads.
    pub threads: usize,
    /// Ends the bisection with the rows that it has finished.
    pub interruption: Interruption,
}

impl BisectOptions {
    /// Returns the default sample, in which a bisection looks for a finding.
    pub fn default_seeds(plan: &Arc<Plan>, version: &'static Behaviour) -> Seeds {
        SampleBudget::new(1, BLOCK_SEEDS).seeds([(plan, version)])
    }
}

/// Looks for the finding under each version, each rule between neighbours, and each remedy.
/// A rule is one point in which modelled versions differ. A remedy is a proposed change to one.
///
/// # Errors
/// If the model panics.
pub fn bisect(options: &BisectOptions) -> Result<BisectReport, Error> {
    let pool = Pool::new(options.threads, ResultOrder::OfJobs);
    let mut search = SweepTally::default();
    let (seeds, finding, start) = run_start(options, &pool, &mut search)?;
    let searched = options.seeds.0.start..seeds.0.end;

    // A block of Rebound's choice, or a few seeds, cannot show that a change is a fix.
    let has_sample = !options.narrows_seeds && seeds.count() >= BLOCK_SEEDS;
    let options = &BisectOptions {
        seeds,
        ..options.clone()
    };

    let harm = match &finding {
        Some(finding) => finding.signature.check.description().harm,
        None => Harm::Unnoticed,
    };
    let under = BisectedVersion::new(
        &options.plan,
        &options.seeds,
        options.version,
        &start,
        &start,
        harm,
    );

    let mut report = BisectReport {
        schema: "rebound.bisect/1".to_owned(),
        scenario: options.plan.name.clone(),
        former_defaults: options.plan.former_defaults(&[options.version]),
        under: under.rate(),
        seeds: options.seeds.count(),
        seed_range: options.seeds.clone(),
        search: search.report(SweepIdentity::of(&options.plan, options.version, searched)),
        same: finding.as_ref().map(|finding| finding.signature.clone()),
        versions: Vec::new(),
        turns: Vec::new(),
        remedies: Vec::new(),
        tried: vec![under],
        own_versions: None,
        stopped: options.interruption.is_requested(),
    };
    let Some(finding) = finding else {
        return Ok(report);
    };

    let mut bisection = Bisection {
        options,
        pool,
        finding,
        harm,
        tried: report.tried,
        sample: (!has_sample && options.plan.choices.is_none()).then(|| wider_sample(options)),
        affected_samples: BTreeMap::new(),
    };
    let versions: Vec<&Behaviour> = (options.version.base.lineage())
        .filter_map(|base| Behaviour::named(base.name()))
        .collect();
    let rows = bisection.try_all(&versions, &start)?;
    report.turns = bisection.find_boundaries(&versions, &rows, &start)?;
    report.versions = rows
        .iter()
        .map(|row| bisection.latest(row).rate())
        .collect();
    report.remedies = bisection.try_remedies(&start)?;

    let rows = [&[options.version], &versions[..]].concat();
    let vary_nodes = |uniform| bisection.command_for(uniform);
    report.own_versions = OwnVersions::of(&options.plan, &rows, &options.seeds, vary_nodes);
    report.tried = bisection.tried;
    report.stopped = options.interruption.is_requested();
    Ok(report)
}

/// Returns the seeds that confirm a fix. They begin with those of the bisection.
fn wider_sample(options: &BisectOptions) -> Seeds {
    let budget = SampleBudget::new(ROWS_OF_CONFIRMATION, BLOCK_SEEDS);
    let count = budget.seeds([(&options.plan, options.version)]).count();
    let first = options.seeds.0.start;
    Seeds(first..first.saturating_add(count))
}

/// Runs the starting behaviour. Returns the seeds to bisect, their first finding, and their runs.
fn run_start(
    options: &BisectOptions,
    pool: &Pool,
    search: &mut SweepTally,
) -> Result<(Seeds, Option<FindingIdentity>, Vec<BisectedRun>), Error> {
    let all = &options.seeds.0;
    let block_size = if options.narrows_seeds {
        BLOCK_SEEDS
    } else {
        options.seeds.count()
    };
    let seeds_from = |first: u64, runs: &[BisectedRun]| Seeds(first..first + runs.len() as u64);

    let mut without_finding = Vec::new();
    for first in all.clone().step_by(block_size.max(1) as usize) {
        let block = Seeds(first..all.end.min(first.saturating_add(block_size)));
        let (finding, runs) = find_first(options, block, pool, search)?;
        if finding.is_some() {
            return Ok((seeds_from(first, &runs), finding, runs));
        }

        without_finding.extend(runs);
        if options.interruption.is_requested() {
            break;
        }
    }
    Ok((
        seeds_from(all.start, &without_finding),
        None,
        without_finding,
    ))
}

/// Runs `seeds` under the starting behaviour, and returns the finding of the first run that has one.
fn find_first(
    options: &BisectOptions,
    seeds: Seeds,
    pool: &Pool,
    search: &mut SweepTally,
) -> Result<(Option<FindingIdentity>, Vec<BisectedRun>), Error> {
    let runner = || ScenarioRunner::new(Arc::clone(&options.plan), options.version);
    let work = |runner: &mut ScenarioRunner, seed, _: &StopFlag| {
        let report = try_run(&options.plan, options.version, runner, seed);
        let run = report.map(|report| (seed, report, runner.groups().to_vec()));
        run.into()
    };

    let mut identity = None;
    let mut runs = Vec::new();
    // Runs arrive in seed order, so the first finding does not depend on the threads.
    let collect = |finished: Vec<(u64, RunReport, Vec<ClientGroupTally>)>| {
        for (seed, report, groups) in finished {
            search.add(seed, &report);
            search.add_groups(&groups);
            if identity.is_none() {
                let finding = select_finding(&report, options.check).ok();
                identity = finding.map(FindingIdentity::of);
            }
            runs.push(BisectedRun::of(&report, identity.as_ref()));
        }
        break_if(options.interruption.is_requested() && !runs.is_empty())
    };
    pool.run(seeds.0, runner, work, collect)?;
    Ok((identity, runs))
}

/// The context for counting one finding under several behaviours.
struct Bisection<'a> {
    options: &'a BisectOptions,
    pool: Pool,
    finding: FindingIdentity,
    /// The harm that the finding is behind.
    harm: Harm,
    tried: Vec<BisectedVersion>,
    /// The seeds that confirm a fix, unless those of the bisection suffice.
    sample: Option<Seeds>,
    /// The runs of those seeds, by the name of the affected version.
    affected_samples: BTreeMap<&'static str, Vec<BisectedRun>>,
}

impl Bisection<'_> {
    /// Returns the row as it stands after any confirmation.
    fn latest<'r>(&'r self, row: &'r BisectedVersion) -> &'r BisectedVersion {
        let mut tried = self.tried.iter();
        tried
            .find(|known| known.version == row.version)
            .unwrap_or(row)
    }

    fn run_sample(
        &self,
        version: &'static Behaviour,
        seeds: &Seeds,
    ) -> Result<Vec<BisectedRun>, Error> {
        let plan = &self.options.plan;
        let runner = || ScenarioRunner::new(Arc::clone(plan), version);
        let work = |runner: &mut ScenarioRunner, seed, _: &StopFlag| {
            let report = try_run(plan, version, runner, seed);
            let run = report.map(|report| BisectedRun::of(&report, Some(&self.finding)));
            run.into()
        };

        let mut runs = Vec::new();
        let collect = |finished: Vec<BisectedRun>| {
            runs.extend(finished);
            break_if(self.options.interruption.is_requested())
        };
        self.pool.run(seeds.0.clone(), runner, work, collect)?;
        Ok(runs)
    }

    /// Judges a `row` that seems to be a fix again, on the wider sample. Its `version` is compared
    /// with the `affected` one.
    fn confirm(
        &mut self,
        row: &BisectedVersion,
        version: &'static Behaviour,
        affected: &'static Behaviour,
    ) -> Result<BisectedVersion, Error> {
        let row = self.latest(row);
        let is_due = |seeds: &Seeds| row.is_cured() && row.seeds < seeds.count();
        let Some(seeds) = self.sample.clone().filter(is_due) else {
            return Ok(row.clone());
        };

        if !self.affected_samples.contains_key(affected.name) {
            let runs = self.run_sample(affected, &seeds)?;
            self.affected_samples.insert(affected.name, runs);
        }
        let before = &self.affected_samples[affected.name];
        let runs = self.run_sample(version, &seeds)?;

        let plan = &self.options.plan;
        let mut row = BisectedVersion::new(plan, &seeds, version, &runs, before, self.harm);
        // An interruption leaves the remaining seeds undecided.
        row.inconclusive += seeds.count() - runs.len().min(before.len()) as u64;

        for known in &mut self.tried {
            if known.version == row.version {
                known.clone_from(&row);
            }
        }
        Ok(row)
    }

    fn run(&self, version: &'static Behaviour) -> Result<Vec<BisectedRun>, Error> {
        let plan = &self.options.plan;
        let mut runner = ScenarioRunner::new(Arc::clone(plan), version);
        let runs = self.options.seeds.0.clone().map(|seed| {
            self.options.interruption.check()?;
            let report = try_run(plan, version, &mut runner, seed)?;
            Ok(BisectedRun::of(&report, Some(&self.finding)))
        });
        runs.collect()
    }

    /// Runs each version, and compares it with the runs of an `affected` one. After an
    /// interruption, the last rows are missing.
    fn try_all(
        &mut self,
        versions: &[&'static Behaviour],
        affected: &[BisectedRun],
    ) -> Result<Vec<BisectedVersion>, Error> {
        let rows = self.pool.map(versions, |version| {
            let runs = unless_stopped(self.run(version))?;
            let BisectOptions { plan, seeds, .. } = self.options;
            Ok(runs
                .map(|runs| BisectedVersion::new(plan, seeds, version, &runs, affected, self.harm)))
        })?;
        let rows: Vec<BisectedVersion> = rows.into_iter().while_some().collect();

        for row in &rows {
            // The starting version is usually one of the others too.
            if self.tried.iter().all(|known| known.version != row.version) {
                self.tried.push(row.clone());
            }
        }
        Ok(rows)
    }

    /// Returns the command that bisects `uniform`, in which no node has its own version. It starts
    /// from one of the scenario's versions, and prefers one that has the finding on its own.
    fn command_for(&self, uniform: Plan) -> String {
        let options = self.options;
        let uniform = Arc::new(uniform);
        let has_finding = |behaviour: &&'static Behaviour| {
            let mut runner = ScenarioRunner::new(Arc::clone(&uniform), behaviour);
            options.seeds.0.clone().any(|seed| {
                let report = try_run(&uniform, behaviour, &mut runner, seed);
                report.is_ok_and(|report| self.finding.recurrence_in(&report) != Recurrence::Gone)
            })
        };

        let of_nodes = options.plan.nodes.iter().filter_map(|node| node.version);
        let restarts = options.plan.restart_changes();
        let of_restarts =
            restarts.filter_map(|(_, changes)| Some(changes.version.as_ref()?.version));
        let versions = itertools::chain!([options.version], of_nodes, of_restarts);
        let start = versions.unique_by(|version| version.name).find(has_finding);

        let check = options
            .check
            .map(|check| format!(" --check {}", check.name()));
        format!(
            "rebound bisect {} --seeds {} {}{}",
            uniform.arguments(),
            options.seeds,
            start.unwrap_or(options.version).options(),
            check.unwrap_or_default()
        )
    }

    /// Finds the adjacent versions of which only one has the finding, and swaps each rule in which
    /// they differ.
    fn find_boundaries(
        &mut self,
        versions: &[&'static Behaviour],
        rows: &[BisectedVersion],
        start: &[BisectedRun],
    ) -> Result<Vec<BisectedVersionPair>, Error> {
        let judged = versions
            .iter()
            .zip(rows)
            .filter(|(_, row)| !row.is_not_judged());

        let mut turns = Vec::new();
        for (older, newer) in judged.tuple_windows() {
            let ((&with, _), (&without, unaffected)) = match (older.1.runs, newer.1.runs) {
                (0, 1..) => (newer, older),
                (1.., 0) => (older, newer),
                (0, 0) | (1.., 1..) => continue,
            };

            // For each rule: the version with the finding and the other's rule, then the reverse.
            let rules: Vec<&VersionRuleAccessor> =
                VersionRuleAccessor::between(with, without).collect();
            let swapped: Vec<&Behaviour> = (rules.iter())
                .flat_map(|rule| [rule.swap_in(with, without), rule.swap_in(without, with)])
                .collect();
            let mut tried = if with.name == self.options.version.name {
                self.try_all(&swapped, start)?
            } else {
                let affected = unless_stopped(self.run(with))?;
                self.try_all(&swapped, &affected.unwrap_or_default())?
            };
            if tried.len() < swapped.len() {
                break;
            }

            let unaffected = self.confirm(unaffected, without, with)?;
            for (row, version) in tried.iter_mut().zip(&swapped).step_by(2) {
                *row = self.confirm(row, version, with)?;
            }

            let rules = rules.iter().zip(tried.chunks_exact(2));
            let turn = BisectedVersionPair {
                with: with.name.to_owned(),
                without: without.name.to_owned(),
                rules: rules
                    .map(|(rule, tried)| BisectedRuleEffect {
                        rule: rule.name.to_owned(),
                        with: (rule.value)(with),
                        without: (rule.value)(without),
                        runs_cured: tried[0].runs,
                        runs_broken: tried[1].runs,
                    })
                    .collect(),
            };
            turns.push((!unaffected.is_cured(), turn));
        }

        turns.sort_by_key(|(lacks_cure, _)| *lacks_cure);
        Ok(turns.into_iter().map(|(_, turn)| turn).collect())
    }

    /// Tries the starting behaviour with each applicable remedy.
    fn try_remedies(&mut self, start: &[BisectedRun]) -> Result<Vec<VersionFindingRate>, Error> {
        let own = self.options.version;
        let name = |remedy: &Remedy| format!("{}+{}", own.name, remedy.name());
        let traits = ScenarioTraits::of(&self.options.plan);
        let with: Vec<&Behaviour> = (own.compatible_remedies().iter())
            .filter(|remedy| traits.can_use(**remedy))
            .filter_map(|remedy| Behaviour::named(&name(remedy)))
            .collect();

        let mut rates = Vec::new();
        for (row, version) in self.try_all(&with, start)?.iter().zip(with) {
            rates.push(self.confirm(row, version, own)?.rate());
        }
        Ok(rates)
    }
}
