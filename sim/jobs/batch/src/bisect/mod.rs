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
use rebound_sim::valkey::{Base, Behaviour, Remedy, VersionRuleAccessor, releases};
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

/// The events of one row of such a block. Long runs get fewer seeds, down to [`MIN_ROW_SEEDS`].
const ROW_EVENTS: u64 = 500_000;
const MIN_ROW_SEEDS: u64 = 8;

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
    let (mut seeds, finding, mut start) = run_start(options, &pool, &mut search)?;
    let searched = options.seeds.0.start..seeds.0.end;
    let search = search.report(SweepIdentity::of(&options.plan, options.version, searched));
    if options.narrows_seeds && finding.is_some() {
        let affordable = ROW_EVENTS * search.seeds.done / search.events.max(1);
        narrow(
            &mut seeds,
            &mut start,
            affordable.max(MIN_ROW_SEEDS) as usize,
        );
    }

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
        search,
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
        runs: BTreeMap::from([(options.version.name, start)]),
    };
    let (versions, rows) = bisection.try_releases()?;
    report.turns = bisection.find_boundaries(&versions, &rows)?;
    report.versions = rows
        .iter()
        .map(|row| bisection.latest(row).rate())
        .collect();
    report.remedies = bisection.try_remedies()?;

    let rows = [&[options.version], &versions[..]].concat();
    let vary_nodes = |uniform| bisection.command_for(uniform);
    report.own_versions = OwnVersions::of(&options.plan, &rows, &options.seeds, vary_nodes);
    report.tried = bisection.tried;
    report.stopped = options.interruption.is_requested();
    Ok(report)
}

/// Keeps at most `count` of the `seeds` and their `runs`, among them the first with the finding.
fn narrow(seeds: &mut Seeds, runs: &mut Vec<BisectedRun>, count: usize) {
    let first = first_affected(runs).unwrap_or(0);
    let skipped = first.min(runs.len().saturating_sub(count));
    runs.drain(..skipped);
    runs.truncate(count);

    let start = seeds.0.start + skipped as u64;
    *seeds = Seeds(start..start + runs.len() as u64);
}

fn sort_releases(releases: &mut Vec<&Behaviour>) {
    releases.sort_by_key(|release| release.age_order());
    releases.dedup_by_key(|release| release.name);
}

/// Returns the patches of `newer`'s line that come after `older`, and begin a set of rules that differs
/// from that of their predecessor.
fn changed_patches_between(older: &Behaviour, newer: &Behaviour) -> Vec<&'static Behaviour> {
    let mut patches = Vec::new();
    for (before, patch) in releases().tuple_windows() {
        let is_between = patch.release.is_in_line_of(newer.release)
            && (older.age_order()..newer.age_order()).contains(&patch.age_order());
        if is_between && VersionRuleAccessor::between(before, patch).next().is_some() {
            patches.push(patch);
        }
    }
    patches
}

fn first_affected(runs: &[BisectedRun]) -> Option<usize> {
    (runs.iter()).position(|run| run.recurrence == Recurrence::Same)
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
    /// By the name of a version: its runs so far, from the first seed of the bisection on.
    runs: BTreeMap<&'static str, Vec<BisectedRun>>,
}

/// A version that differs from `base` in one rule or remedy.
#[derive(Copy, Clone)]
struct ChangedVersion {
    version: &'static Behaviour,
    base: &'static Behaviour,
}

impl Bisection<'_> {
    /// Runs the starting release, one of each family, and the newest of each line. Where two patches
    /// of one line disagree, it also runs those between them that change a rule.
    fn try_releases(&mut self) -> Result<(Vec<&'static Behaviour>, Vec<BisectedVersion>), Error> {
        let own = self.options.version;
        let families = own.base.lineage().map(Base::behaviour);
        let mut versions = vec![own.plain_release()];
        versions.extend(families.flat_map(|release| [release, release.newest_patch()]));
        sort_releases(&mut versions);
        let rows = self.try_all(&versions, own)?;

        let mut patches = Vec::new();
        for ((older, before), (newer, after)) in versions.iter().zip(&rows).tuple_windows() {
            if (before.runs == 0) != (after.runs == 0) {
                patches.extend(changed_patches_between(older, newer));
            }
        }
        versions.extend(patches);
        sort_releases(&mut versions);
        let rows = self.try_all(&versions, own)?;
        Ok((versions, rows))
    }

    /// Returns the row as it stands after any confirmation.
    fn latest<'r>(&'r self, row: &'r BisectedVersion) -> &'r BisectedVersion {
        let mut tried = self.tried.iter();
        tried
            .find(|known| known.version == row.version)
            .unwrap_or(row)
    }

    fn run(&self, version: &'static Behaviour, seed: u64) -> Result<BisectedRun, Error> {
        self.options.interruption.check()?;
        let plan = &self.options.plan;
        let mut runner = ScenarioRunner::new(Arc::clone(plan), version);
        let report = try_run(plan, version, &mut runner, seed)?;
        Ok(BisectedRun::of(&report, Some(&self.finding)))
    }

    /// Runs those of `seeds` that each of `versions` still lacks, up to an interruption.
    fn complete(&mut self, versions: &[&'static Behaviour], seeds: &Seeds) -> Result<(), Error> {
        let mut jobs = Vec::new();
        for version in versions.iter().unique_by(|version| version.name) {
            let done = self.runs.entry(version.name).or_default().len();
            jobs.extend(seeds.0.clone().skip(done).map(|seed| (*version, seed)));
        }

        let run = |(version, seed): &(&'static Behaviour, u64)| self.run(version, *seed);
        let runs = self.pool.map(&jobs, |job| unless_stopped(run(job)))?;
        for ((version, _), run) in jobs.iter().zip(runs.into_iter().while_some()) {
            self.runs.entry(version.name).or_default().push(run);
        }
        Ok(())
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

        self.complete(&[affected, version], &seeds)?;
        let before = &self.runs[affected.name];
        let runs = &self.runs[version.name];

        let plan = &self.options.plan;
        let mut row = BisectedVersion::new(plan, &seeds, version, runs, before, self.harm);
        // An interruption leaves the remaining seeds undecided.
        row.inconclusive += seeds.count() - runs.len().min(before.len()) as u64;

        for known in &mut self.tried {
            if known.version == row.version {
                known.clone_from(&row);
            }
        }
        Ok(row)
    }

    /// Runs each version, and compares it with an `affected` one. After an interruption, the last
    /// rows are missing.
    fn try_all(
        &mut self,
        versions: &[&'static Behaviour],
        affected: &'static Behaviour,
    ) -> Result<Vec<BisectedVersion>, Error> {
        let BisectOptions { plan, seeds, .. } = self.options;
        self.complete(versions, seeds)?;

        let row_of = |version: &&'static Behaviour| {
            let runs = self.runs[version.name].get(..seeds.count() as usize)?;
            let before = &self.runs[affected.name];
            Some(BisectedVersion::new(
                plan, seeds, version, runs, before, self.harm,
            ))
        };
        let rows: Vec<BisectedVersion> = versions.iter().map_while(row_of).collect();
        self.add_tried(&rows);
        Ok(rows)
    }

    fn add_tried(&mut self, rows: &[BisectedVersion]) {
        for row in rows {
            // The starting version is usually one of the others too.
            if self.tried.iter().all(|known| known.version != row.version) {
                self.tried.push(row.clone());
            }
        }
    }

    /// Like [`try_all`](Self::try_all). In seeds of Rebound's choice, a change that the first
    /// affected seed has decided runs no others.
    fn try_changes(
        &mut self,
        changes: &[ChangedVersion],
        affected: &'static Behaviour,
    ) -> Result<Vec<BisectedVersion>, Error> {
        let screen = |change: &ChangedVersion| unless_stopped(self.screen(*change, affected));
        let decided = self
            .pool
            .map(changes, |change| Ok(screen(change)?.flatten()))?;

        let open = changes
            .iter()
            .zip(&decided)
            .filter(|(_, row)| row.is_none());
        let open: Vec<_> = open.map(|(change, _)| change.version).collect();
        let mut whole = self.try_all(&open, affected)?.into_iter();

        let rows = decided
            .into_iter()
            .map_while(|row| row.or_else(|| whole.next()));
        let rows: Vec<BisectedVersion> = rows.collect();
        self.add_tried(&rows);
        Ok(rows)
    }

    /// Returns the row of the first seed that has the finding under `affected`, if that seed keeps
    /// its finding with the change, or if the change leaves its trace as it is.
    fn screen(
        &self,
        change: ChangedVersion,
        affected: &'static Behaviour,
    ) -> Result<Option<BisectedVersion>, Error> {
        if !self.options.narrows_seeds {
            return Ok(None);
        }
        let before = &self.runs[affected.name];
        let Some(index) = first_affected(before) else {
            return Ok(None);
        };
        let seed = self.options.seeds.0.start + index as u64;
        let run = self.run(change.version, seed)?;

        let unchanged = self.runs[change.base.name].get(index);
        let is_idle = unchanged.is_some_and(|base| base.trace_hash == run.trace_hash);
        if run.recurrence != Recurrence::Same && !is_idle {
            return Ok(None);
        }
        Ok(Some(BisectedVersion::new(
            &self.options.plan,
            &Seeds(seed..seed + 1),
            change.version,
            &[run],
            &before[index..],
            self.harm,
        )))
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
            let swap = |rule: &VersionRuleAccessor, base, donor| ChangedVersion {
                version: rule.swap_in(base, donor),
                base,
            };
            let swapped: Vec<ChangedVersion> = (rules.iter())
                .flat_map(|rule| [swap(rule, with, without), swap(rule, without, with)])
                .collect();
            let mut tried = self.try_changes(&swapped, with)?;
            if tried.len() < swapped.len() {
                break;
            }

            let unaffected = self.confirm(unaffected, without, with)?;
            for (row, change) in tried.iter_mut().zip(&swapped).step_by(2) {
                *row = self.confirm(row, change.version, with)?;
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
    fn try_remedies(&mut self) -> Result<Vec<VersionFindingRate>, Error> {
        let own = self.options.version;
        let name = |remedy: &Remedy| format!("{}+{}", own.name, remedy.name());
        let traits = ScenarioTraits::of(&self.options.plan);
        let with: Vec<ChangedVersion> = (own.compatible_remedies().iter())
            .filter(|remedy| traits.can_use(**remedy))
            .filter_map(|remedy| Behaviour::named(&name(remedy)))
            .map(|version| ChangedVersion { version, base: own })
            .collect();

        let mut rates = Vec::new();
        for (row, change) in self.try_changes(&with, own)?.iter().zip(with) {
            rates.push(self.confirm(row, change.version, own)?.rate());
        }
        Ok(rates)
    }
}
