//! Finds the server version, rule or proposed fix with which a failure appears or disappears.

use std::sync::Arc;

use rebound_sim::results::{CheckId, FindingIdentity, FindingSignature, RunReport, Verdict};
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::{Behaviour, BehaviourRuleAccessor, Remedy};
use rebound_sim::world::ScenarioRunner;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::error::Error;
use crate::panics::try_run;
use crate::pool::{Pool, ResultOrder, StopFlag};
use crate::seeds::Seeds;
use crate::selected_finding::select_finding;

#[doc(hidden)]
pub use crate::compat::bisect::*;

/// The options of [`bisect`].
#[derive(Clone, Debug)]
pub struct BisectOptions {
    /// The scenario.
    pub plan: Arc<Plan>,
    /// The behaviour under which the finding occurs.
    pub behaviour: &'static Behaviour,
    /// The seeds, the same for every behaviour.
    pub seeds: Seeds,
    /// The check whose finding to bisect. The default is the worst finding of the first flagged
    /// run.
    pub check: Option<CheckId>,
    /// The number of worker threads.
    pub threads: usize,
}

/// The versions, rules and remedies that fix or introduce a finding: `rebound bisect --format
/// json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BisectReport {
    /// Always `rebound.bisect/1`.
    pub schema: String,
    /// The scenario's name.
    pub scenario: String,
    /// The starting behaviour, and how many of its runs have the finding.
    pub under: BehaviourFindingRate,
    /// The number of seeds run under each behaviour.
    pub seeds: u64,
    /// The finding's signature. Missing if no run has a finding.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub same: Option<FindingSignature>,
    /// The result for each server version, oldest first.
    pub versions: Vec<BehaviourFindingRate>,
    /// The pairs of adjacent versions of which only one has the finding.
    pub turns: Vec<BisectedVersionPair>,
    /// The result for the starting behaviour with each applicable remedy added on its own.
    pub remedies: Vec<BehaviourFindingRate>,
}

/// The frequency of a finding under one behaviour.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename = "Tried", deny_unknown_fields)]
pub struct BehaviourFindingRate {
    /// The behaviour's name.
    pub behaviour: String,
    /// The number of runs that have the finding.
    pub runs: u64,
    /// The number of inconclusive runs.
    pub inconclusive: u64,
}

impl BehaviourFindingRate {
    fn without_runs(behaviour: &Behaviour) -> BehaviourFindingRate {
        BehaviourFindingRate {
            behaviour: behaviour.name.to_owned(),
            runs: 0,
            inconclusive: 0,
        }
    }

    fn add(&mut self, report: &RunReport, same: Option<&FindingIdentity>) {
        self.runs += u64::from(same.is_some_and(|same| same.find(report).is_some()));
        self.inconclusive += u64::from(report.verdict == Verdict::Inconclusive);
    }
}

/// Two adjacent versions of which only one has the finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename = "Turned", deny_unknown_fields)]
pub struct BisectedVersionPair {
    /// The version that has the finding.
    pub with: String,
    /// The version that does not.
    pub without: String,
    /// The rules in which they differ.
    pub rules: Vec<BisectedRuleEffect>,
}

/// The effect of swapping one rule between two adjacent versions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename = "RuleTried", deny_unknown_fields)]
pub struct BisectedRuleEffect {
    /// The rule's name, such as `while_in_progress`.
    pub rule: String,
    /// The rule's value in the version that has the finding.
    pub with: String,
    /// The rule's value in the other version.
    pub without: String,
    /// The number of runs with the finding when the affected version adopts the other's rule. Zero
    /// means that the rule fixes it.
    pub runs_cured: u64,
    /// The number of runs with the finding when the unaffected version adopts this rule. More than
    /// zero means that the rule introduces it.
    pub runs_broken: u64,
}

impl BisectReport {
    /// The value of [`BisectReport::schema`].
    pub const SCHEMA: &str = "rebound.bisect/1";
}

/// Looks for the finding under each version, each rule between neighbours, and each remedy.
/// A rule is one point in which modelled versions differ. A remedy is a proposed change to one.
///
/// # Errors
/// If the model panics.
pub fn bisect(options: &BisectOptions) -> Result<BisectReport, Error> {
    let runner = || ScenarioRunner::new(Arc::clone(&options.plan), options.behaviour);
    let work = |runner: &mut ScenarioRunner, seed, _: &StopFlag| {
        try_run(&options.plan, options.behaviour, runner, seed).into()
    };
    let pool = Pool::new(options.threads, ResultOrder::OfJobs);

    let mut identity = None;
    let mut under = BehaviourFindingRate::without_runs(options.behaviour);
    // Runs arrive in seed order, so the first finding does not depend on the threads.
    let mut count = |_: usize, report: RunReport| {
        if identity.is_none() {
            let finding = select_finding(&report, options.check).ok();
            identity = finding.map(FindingIdentity::of);
        }
        under.add(&report, identity.as_ref());
    };
    pool.run(options.seeds.0.clone(), runner, work, &mut count)?;

    let bisection = Bisection {
        options,
        pool,
        finding: identity.as_ref(),
    };
    let (versions, turns, remedies) = match identity {
        None => Default::default(),
        Some(_) => {
            let all: Vec<&Behaviour> = (options.behaviour.base.lineage())
                .filter_map(|base| Behaviour::named(base.name()))
                .collect();
            let versions = bisection.try_all(&all)?;
            let turns = bisection.find_boundaries(&all, &versions)?;
            (versions, turns, bisection.try_remedies()?)
        }
    };

    Ok(BisectReport {
        schema: BisectReport::SCHEMA.to_owned(),
        scenario: options.plan.name.clone(),
        under,
        seeds: options.seeds.count(),
        same: identity.map(|finding| finding.signature),
        versions,
        turns,
        remedies,
    })
}

/// The context for counting one finding under several behaviours.
struct Bisection<'a> {
    options: &'a BisectOptions,
    pool: Pool,
    finding: Option<&'a FindingIdentity>,
}

impl Bisection<'_> {
    fn try_all(
        &self,
        behaviours: &[&'static Behaviour],
    ) -> Result<Vec<BehaviourFindingRate>, Error> {
        let plan = &self.options.plan;
        self.pool.map(behaviours, |behaviour| {
            let mut runner = ScenarioRunner::new(Arc::clone(plan), behaviour);
            let mut runs = BehaviourFindingRate::without_runs(behaviour);
            for seed in self.options.seeds.0.clone() {
                runs.add(&try_run(plan, behaviour, &mut runner, seed)?, self.finding);
            }
            Ok(runs)
        })
    }

    /// Finds the adjacent versions of which only one has the finding, and swaps each rule in which
    /// they differ.
    fn find_boundaries(
        &self,
        versions: &[&'static Behaviour],
        tried: &[BehaviourFindingRate],
    ) -> Result<Vec<BisectedVersionPair>, Error> {
        let mut turns = Vec::new();
        for (pair, tried) in versions.windows(2).zip(tried.windows(2)) {
            let (with, without) = match (tried[0].runs, tried[1].runs) {
                (0, 0) => continue,
                (0, _) => (pair[1], pair[0]),
                (_, 0) => (pair[0], pair[1]),
                (_, _) => continue,
            };

            // For each rule: the version with the finding and the other's rule, then the reverse.
            let rules: Vec<&BehaviourRuleAccessor> =
                BehaviourRuleAccessor::between(with, without).collect();
            let swapped: Vec<&Behaviour> = (rules.iter())
                .flat_map(|rule| [rule.swap_in(with, without), rule.swap_in(without, with)])
                .collect();
            let tried = self.try_all(&swapped)?;

            let rules = rules.iter().zip(tried.chunks_exact(2));
            turns.push(BisectedVersionPair {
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
            });
        }
        Ok(turns)
    }

    /// Tries the starting behaviour with each applicable remedy.
    fn try_remedies(&self) -> Result<Vec<BehaviourFindingRate>, Error> {
        let own = self.options.behaviour;
        let name = |remedy: &Remedy| format!("{}+{}", own.name, remedy.name());
        let with: Vec<&Behaviour> = (own.compatible_remedies().iter())
            .filter_map(|remedy| Behaviour::named(&name(remedy)))
            .collect();
        self.try_all(&with)
    }
}
