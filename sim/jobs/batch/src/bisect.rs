//! Finds the server version, rule or proposed fix with which a failure appears or disappears.

use std::sync::Arc;

use itertools::Itertools;
use rebound_sim::harm_change::HarmChange;
use rebound_sim::results::{
    CheckId, FindingIdentity, FindingSignature, Harm, Recurrence, RunReport, Verdict,
};
use rebound_sim::scenario::{FormerDefaults, Plan};
use rebound_sim::valkey::{Behaviour, Remedy, VersionRuleAccessor};
use rebound_sim::world::ScenarioRunner;
use rebound_trial::comparison::{FigurePair, HarmFigures, PairedHarm, replacement};
use rebound_trial::paired::{EvidenceGap, added_gap, evidence_gaps};
use schemars::JsonSchema;
use serde::Serialize;

use crate::error::Error;
use crate::observer::{Interruption, unless_stopped};
use crate::own_versions::OwnVersions;
use crate::panics::try_run;
use crate::pool::{Pool, ResultOrder, StopFlag, break_if};
use crate::sample::SampleBudget;
use crate::seeds::Seeds;
use crate::selected_finding::select_finding;

/// The seeds that each behaviour runs by default.
const BLOCK_SEEDS: u64 = 20;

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

/// The versions, rules and remedies that fix or introduce a finding: `rebound bisect --format
/// json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BisectReport {
    /// Always `rebound.bisect/1`.
    pub schema: String,
    /// The scenario's name.
    pub scenario: String,
    /// The values that the scenario has taken from the defaults of format 1. Missing if there are none.
    #[serde(default, skip_serializing_if = "FormerDefaults::is_empty")]
    pub former_defaults: FormerDefaults,
    /// The starting behaviour, and how many of its runs have the finding.
    pub under: VersionFindingRate,
    /// The number of seeds run under each behaviour.
    pub seeds: u64,
    /// Those seeds.
    #[serde(skip)]
    pub seed_range: Seeds,
    /// The finding's signature. Missing if no run has a finding.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub same: Option<FindingSignature>,
    /// The result for each server version, oldest first.
    pub versions: Vec<VersionFindingRate>,
    /// The pairs of adjacent versions of which only one has the finding. Those with a cure come first.
    pub turns: Vec<BisectedVersionPair>,
    /// The result for the starting behaviour with each applicable remedy added on its own.
    pub remedies: Vec<VersionFindingRate>,
    /// Each behaviour that was tried, in that order.
    pub tried: Vec<BisectedVersion>,
    /// The processes whose version is not that of each row. Missing if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub own_versions: Option<OwnVersions>,
    /// True if the bisection was stopped, so that seeds or rows may be missing. Otherwise missing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stopped: bool,
}

impl BisectReport {
    /// Returns the runs of a behaviour.
    ///
    /// # Panics
    /// If the report does not name `version`.
    pub fn runs_of(&self, version: &str) -> &BisectedVersion {
        let runs = self.tried.iter().find(|runs| runs.version == version);
        runs.expect("each behaviour of the report was tried")
    }
}

/// The runs of one behaviour.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BisectedVersion {
    /// Its name. A version with one rule of another has one such as `8.0.1 with capa of 7.2.7`.
    #[serde(rename = "behaviour")]
    pub version: String,
    /// The number of runs that have the finding.
    pub runs: u64,
    /// The number that have its cause only with another owner, harm or order of redirects.
    pub altered: u64,
    /// The number of runs that were inconclusive, or that lack the finding but also a step's effect.
    pub inconclusive: u64,
    /// If no run has the finding: the clear changes of harm, compared with an affected version.
    pub harm_changes: Vec<HarmChange>,
    /// The regression in `harm_changes` that is at least as severe as the finding's harm, or null.
    pub replaced_by: Option<HarmChange>,
    /// The command that repeats the runs.
    pub command: String,
}

/// The part of a run that a bisection keeps.
struct BisectedRun {
    recurrence: Recurrence,
    is_inconclusive: bool,
    gaps: Vec<EvidenceGap>,
    figures: Option<HarmFigures>,
}

impl BisectedRun {
    fn of(report: &RunReport, finding: Option<&FindingIdentity>) -> BisectedRun {
        BisectedRun {
            recurrence: finding.map_or(Recurrence::Gone, |finding| finding.recurrence_in(report)),
            is_inconclusive: report.verdict == Verdict::Inconclusive,
            gaps: evidence_gaps(report),
            figures: report.harm.as_ref().map(HarmFigures::of),
        }
    }
}

impl BisectedVersion {
    /// Compares the `runs` of a version with those of an `affected` one, whose finding is behind
    /// `harm`.
    fn new(
        options: &BisectOptions,
        version: &Behaviour,
        runs: &[BisectedRun],
        affected: &[BisectedRun],
        harm: Harm,
    ) -> BisectedVersion {
        let scenario = options.plan.arguments();
        let seeds = &options.seeds;
        let mut row = BisectedVersion {
            version: version.name.to_owned(),
            runs: 0,
            altered: 0,
            inconclusive: 0,
            harm_changes: Vec::new(),
            replaced_by: None,
            command: format!(
                "rebound sweep {scenario} --seeds {seeds} {}",
                version.options()
            ),
        };

        let mut pairs = PairedHarm::default();
        for (before, after) in affected.iter().zip(runs) {
            let is_judged =
                !after.is_inconclusive && added_gap(&before.gaps, &after.gaps).is_none();
            match after.recurrence {
                Recurrence::Same => row.runs += 1,
                Recurrence::Altered => row.altered += 1,
                Recurrence::Gone => row.inconclusive += u64::from(!is_judged),
            }
            if is_judged && let Some((old, new)) = before.figures.clone().zip(after.figures.clone())
            {
                pairs.0.push(FigurePair::of_seed(old, new));
            }
        }

        if row.lacks_finding() {
            row.harm_changes = pairs.changes();
            row.replaced_by = replacement(&row.harm_changes, harm);
        }
        row
    }

    /// Returns whether the runs rule the finding out. One that has its cause in another form does
    /// not, and nor does one in which the failover did not happen.
    pub(crate) fn lacks_finding(&self) -> bool {
        self.runs + self.altered + self.inconclusive == 0
    }

    /// Returns whether the finding is gone, and no worse harm has come.
    pub fn is_cured(&self) -> bool {
        self.lacks_finding() && self.replaced_by.is_none()
    }

    /// Returns whether the runs show neither the finding nor its absence.
    pub fn is_not_judged(&self) -> bool {
        self.runs + self.altered == 0 && self.inconclusive > 0
    }

    fn rate(&self) -> VersionFindingRate {
        VersionFindingRate {
            version: self.version.clone(),
            runs: self.runs,
            inconclusive: self.inconclusive,
        }
    }
}

/// The frequency of a finding under one behaviour.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct VersionFindingRate {
    /// The behaviour's name.
    #[serde(rename = "behaviour")]
    pub version: String,
    /// The number of runs that have the finding.
    pub runs: u64,
    /// The number of inconclusive runs.
    pub inconclusive: u64,
}

/// Two adjacent versions of which only one has the finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BisectedVersionPair {
    /// The version that has the finding.
    pub with: String,
    /// The version that does not.
    pub without: String,
    /// The rules in which they differ.
    pub rules: Vec<BisectedRuleEffect>,
}

impl BisectedVersionPair {
    /// Returns the names of the affected version with the other's `rule`, and of the reverse.
    pub fn swapped_names(&self, rule: &BisectedRuleEffect) -> [String; 2] {
        [(&self.with, &self.without), (&self.without, &self.with)]
            .map(|(own, donor)| VersionRuleAccessor::mixed_name(own, &rule.rule, donor))
    }
}

/// The effect of swapping one rule between two adjacent versions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BisectedRuleEffect {
    /// The rule's name, such as `while_in_progress`.
    pub rule: String,
    /// The rule's value in the version that has the finding.
    pub with: String,
    /// The rule's value in the other version.
    pub without: String,
    /// The number of runs with the finding when the affected version adopts the other's rule. The
    /// row in `tried` says whether that fixes it.
    pub runs_cured: u64,
    /// The number of runs with the finding when the unaffected version adopts this rule. More than
    /// zero means that the rule introduces it.
    pub runs_broken: u64,
}

/// Looks for the finding under each version, each rule between neighbours, and each remedy.
/// A rule is one point in which modelled versions differ. A remedy is a proposed change to one.
///
/// # Errors
/// If the model panics.
pub fn bisect(options: &BisectOptions) -> Result<BisectReport, Error> {
    let pool = Pool::new(options.threads, ResultOrder::OfJobs);
    let (seeds, finding, start) = run_start(options, &pool)?;
    let options = &BisectOptions {
        seeds,
        ..options.clone()
    };

    let harm = match &finding {
        Some(finding) => finding.signature.check.description().harm,
        None => Harm::Unnoticed,
    };
    let under = BisectedVersion::new(options, options.version, &start, &start, harm);

    let mut report = BisectReport {
        schema: "rebound.bisect/1".to_owned(),
        scenario: options.plan.name.clone(),
        former_defaults: options.plan.former_defaults(&[options.version]),
        under: under.rate(),
        seeds: options.seeds.count(),
        seed_range: options.seeds.clone(),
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
    };
    let versions: Vec<&Behaviour> = (options.version.base.lineage())
        .filter_map(|base| Behaviour::named(base.name()))
        .collect();
    let rows = bisection.try_all(&versions, &start)?;
    report.versions = rows.iter().map(BisectedVersion::rate).collect();
    report.turns = bisection.find_boundaries(&versions, &rows, &start)?;
    report.remedies = bisection.try_remedies(&start)?;

    let rows = [&[options.version], &versions[..]].concat();
    let vary_nodes = |uniform| bisection.command_for(uniform);
    report.own_versions = OwnVersions::of(&options.plan, &rows, &options.seeds, vary_nodes);
    report.tried = bisection.tried;
    report.stopped = options.interruption.is_requested();
    Ok(report)
}

/// Runs the starting behaviour. Returns the seeds to bisect, their first finding, and their runs.
fn run_start(
    options: &BisectOptions,
    pool: &Pool,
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
        let (finding, runs) = find_first(options, block, pool)?;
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
) -> Result<(Option<FindingIdentity>, Vec<BisectedRun>), Error> {
    let runner = || ScenarioRunner::new(Arc::clone(&options.plan), options.version);
    let work = |runner: &mut ScenarioRunner, seed, _: &StopFlag| {
        try_run(&options.plan, options.version, runner, seed).into()
    };

    let mut identity = None;
    let mut runs = Vec::new();
    // Runs arrive in seed order, so the first finding does not depend on the threads.
    let collect = |reports: Vec<RunReport>| {
        for report in reports {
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
}

impl Bisection<'_> {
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
            Ok(runs.map(|runs| {
                BisectedVersion::new(self.options, version, &runs, affected, self.harm)
            }))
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
            let tried = if with.name == self.options.version.name {
                self.try_all(&swapped, start)?
            } else {
                let affected = unless_stopped(self.run(with))?;
                self.try_all(&swapped, &affected.unwrap_or_default())?
            };
            if tried.len() < swapped.len() {
                break;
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
        let with: Vec<&Behaviour> = (own.compatible_remedies().iter())
            .filter_map(|remedy| Behaviour::named(&name(remedy)))
            .collect();
        let rows = self.try_all(&with, start)?;
        Ok(rows.iter().map(BisectedVersion::rate).collect())
    }
}
