//! Comparison of a mutant's runs with those of the unmodified model.

use std::sync::Arc;

use rebound_sim::results::{CheckId, RunReport};
use rebound_sim::scenario::{Expectation, ExpectedVerdict, Plan};
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::{Behaviour, InjectedDefect};
use rebound_sim::world::ScenarioRunner;

use super::report::{Mutant, MutantOutcome, ScenarioMutants};
use crate::check::{ExpectationTally, relax_for};
use crate::error::Error;
use crate::panics::{catch_panic, catch_run_panic};
use crate::seeds::Seeds;

/// The runs of a scenario under the unmodified model.
pub(super) struct BaselineRuns<'a> {
    /// The scenario, with the event budget for mutants.
    plan: Arc<Plan>,
    behaviour: &'static Behaviour,
    seeds: &'a Seeds,
    /// The expectation that a mutant must violate to count as detected.
    expectation: Expectation,
    /// The runs, in the order of seeds.
    runs: Vec<RunDigest>,
    /// The report, without any mutants yet.
    pub(super) report: ScenarioMutants,
}

struct RunDigest {
    trace_hash: String,
    found: Vec<String>,
}

impl<'a> BaselineRuns<'a> {
    /// Runs the unmodified model.
    ///
    /// # Errors
    /// If it panics.
    pub(super) fn run(
        plan: &Arc<Plan>,
        behaviour: &'static Behaviour,
        seeds: &'a Seeds,
    ) -> Result<BaselineRuns<'a>, Error> {
        let mut runner = ScenarioRunner::new(Arc::clone(plan), behaviour);
        let mut run =
            |seed| catch_run_panic(plan, behaviour, seed, || runner.run(seed, &mut NoTrace));
        let runs: Vec<RunReport> = seeds.0.clone().map(&mut run).collect::<Result<_, _>>()?;
        let mut written = plan.expect.iter();
        let written = written.find(|expectation| expectation.behaviours.contains(&behaviour));
        let expectation = written
            .cloned()
            .unwrap_or_else(|| implicit_expectation(&runs));
        let expectation = relax_for(expectation, seeds.count());
        let mut tally = ExpectationTally::new(&expectation);
        for (seed, run) in seeds.0.clone().zip(&runs) {
            tally.add(seed, run);
        }
        let report = ScenarioMutants {
            scenario: plan.name.clone(),
            behaviour: behaviour.name.to_owned(),
            expected: written.map(|_| tally.expected()),
            unexpected: (!tally.passed()).then(|| tally.found()),
            broken: Vec::new(),
        };
        let seen = |run: &RunReport| RunDigest {
            trace_hash: run.trace_hash.clone(),
            found: run.found().map(str::to_owned).collect(),
        };
        Ok(BaselineRuns {
            plan: Arc::new(with_event_budget(plan, &runs)),
            behaviour,
            seeds,
            runs: runs.iter().map(seen).collect(),
            expectation,
            report,
        })
    }

    /// Injects `defect` and runs the same seeds, stopping as soon as the expectation is certain to
    /// fail.
    pub(super) fn try_defect(&self, defect: InjectedDefect) -> Mutant {
        let Some(broken) = self.behaviour.broken_by(defect) else {
            return Mutant::plain(defect, MutantOutcome::NotBroken);
        };
        let noticed = |seed: Option<u64>, by: String| Mutant {
            by: Some(by),
            seed: seed.map(|seed| seed.to_string()),
            ..Mutant::plain(defect, MutantOutcome::Noticed)
        };
        let mut runner = ScenarioRunner::new(Arc::clone(&self.plan), broken);
        let mut tally = ExpectationTally::new(&self.expectation);
        let mut reached = false;
        for (seed, unmodified) in self.seeds.0.clone().zip(&self.runs) {
            let run = match catch_panic(|| runner.run(seed, &mut NoTrace)) {
                Ok(run) => run,
                // A violated invariant counts as detection, because it would also fail `check`.
                Err(panic) => return noticed(Some(seed), format!("internal error: {panic}")),
            };
            reached |= run.trace_hash != unmodified.trace_hash;
            tally.add(seed, &run);
            if tally.is_refuted_early() {
                return noticed(Some(seed), describe_difference(&run, unmodified));
            }
        }
        match (tally.passed(), reached) {
            (false, _) => noticed(tally.culprit(), tally.found()),
            (true, true) => Mutant::plain(defect, MutantOutcome::Unseen),
            (true, false) => Mutant::plain(defect, MutantOutcome::NotReached),
        }
    }
}

/// Limits mutants to ten times the events of the unmodified model, plus a margin. That is enough to
/// detect a client that is redirected forever.
fn with_event_budget(plan: &Plan, runs: &[RunReport]) -> Plan {
    const MORE: u64 = 100_000;
    let most = runs.iter().map(|run| run.events).max().unwrap_or(0);
    let mut plan = plan.clone();
    let limit = plan.limits.max_events.min(10 * most + MORE);
    plan.limits.max_events = limit;
    plan
}

/// Returns the expectation for a scenario that has none: no check fires that is silent in `runs`.
fn implicit_expectation(runs: &[RunReport]) -> Expectation {
    let found = |check: &CheckId| {
        runs.iter()
            .any(|run| run.found().any(|it| it == check.name()))
    };
    Expectation {
        behaviours: Vec::new(),
        verdict: ExpectedVerdict::Share {
            least: 0,
            most: 1_000,
        },
        findings: Vec::new(),
        never: CheckId::ALL
            .into_iter()
            .filter(|check| !found(check))
            .collect(),
        max_chain: None,
        min_max_chain: None,
    }
}

/// Describes how a mutant's run differs from the unmodified run with the same seed.
fn describe_difference(run: &RunReport, unmodified: &RunDigest) -> String {
    let found: Vec<&str> = run.found().collect();
    let new = found
        .iter()
        .filter(|check| !unmodified.found.iter().any(|was| was == *check));
    let gone = unmodified
        .found
        .iter()
        .filter(|was| !found.contains(&was.as_str()));
    let new = new.map(|check| (*check).to_owned());
    let parts: Vec<String> = new.chain(gone.map(|was| format!("no {was}"))).collect();
    if parts.is_empty()
        && let Some(step) = run.steps.iter().find(|step| step.failed())
    {
        return format!("a failure of timeline[{}]", step.index);
    }
    if parts.is_empty() {
        format!("a longest chain of {}", run.hops.max_chain)
    } else {
        parts.join(", ")
    }
}
