//! Decides whether a scenario detects an injected bug, by comparing runs with and without the bug.

use std::sync::Arc;

use rebound_batch::check::{ExpectationTally, relax_for_sample_size};
use rebound_pool::error::Error;
use rebound_pool::panics::{catch_panic, try_run};
use rebound_pool::run_spec::RunSpec;
use rebound_pool::seeds::Seeds;
use rebound_sim::results::{CheckId, RunReport};
use rebound_sim::scenario::{Expectation, ExpectedVerdict, Plan};
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::{Behaviour, InjectedDefect};
use rebound_sim::world::ScenarioRunner;
use xxhash_rust::xxh3::Xxh3Default;

use super::report::{MutantOutcome, MutantResult, ScenarioMutationResults};

/// The runs of a scenario under the unmodified model.
pub(super) struct UnmutatedRuns<'a> {
    /// The scenario, with the event budget for mutants.
    plan: Arc<Plan>,
    version: &'static Behaviour,
    seeds: &'a Seeds,
    /// The expectation that a mutant must violate to count as detected.
    expectation: Expectation,
    /// A hash of the runs' trace hashes, in the order of seeds.
    traces: u128,
    /// The report, without any mutants yet.
    pub(super) report: ScenarioMutationResults,
}

impl<'a> UnmutatedRuns<'a> {
    /// Runs the unmodified model.
    ///
    /// # Errors
    /// If it panics.
    pub(super) fn run(
        plan: &Arc<Plan>,
        version: &'static Behaviour,
        seeds: &'a Seeds,
    ) -> Result<UnmutatedRuns<'a>, Error> {
        let mut written = plan.expect.iter();
        let written = written.find(|expectation| expectation.versions.contains(&version));
        let expectation = written.cloned().unwrap_or_else(any_verdict);
        // A few seeds can miss an expected share of flagged runs, or a long chain, by chance.
        let mut expectation = relax_for_sample_size(expectation, seeds.count());

        let mut runner = ScenarioRunner::new(Arc::clone(plan), version);
        let mut tally = ExpectationTally::new(&expectation);
        let mut traces = Xxh3Default::new();
        let mut most_events = 0;
        let mut silent = CheckId::ALL.to_vec();
        for seed in seeds.0.clone() {
            let run = try_run(plan, version, &mut runner, seed)?;
            tally.add(seed, &run);
            traces.update(run.trace_hash.as_bytes());
            most_events = most_events.max(run.events);
            silent.retain(|check| run.found().all(|name| name != check.name()));
        }

        let report = ScenarioMutationResults {
            scenario: plan.name.clone(),
            former_defaults: plan.former_defaults(&[version]),
            version: version.name.to_owned(),
            expected: written.map(|_| tally.expected()),
            unexpected: (!tally.passed()).then(|| tally.found()),
            broken: Vec::new(),
        };
        // Without an expectation, a mutant is detected by any check that is silent here.
        if written.is_none() {
            expectation.never = silent;
        }
        Ok(UnmutatedRuns {
            plan: Arc::new(with_event_budget(plan, most_events)),
            version,
            seeds,
            traces: traces.digest128(),
            expectation,
            report,
        })
    }

    /// Injects `defect` and runs the same seeds, stopping as soon as the expectation is certain to
    /// fail.
    ///
    /// # Errors
    /// If the unmodified model panics.
    pub(super) fn try_defect(&self, defect: InjectedDefect) -> Result<MutantResult, Error> {
        let Some(broken) = self.version.broken_by(defect) else {
            return Ok(MutantResult::without_evidence(
                defect,
                MutantOutcome::NotBroken,
            ));
        };
        let noticed = |seed: Option<u64>, by: String| MutantResult {
            by: Some(by),
            seed: seed.map(|seed| seed.to_string()),
            ..MutantResult::without_evidence(defect, MutantOutcome::Noticed)
        };

        let mut runner = ScenarioRunner::new(Arc::clone(&self.plan), broken);
        let mut tally = ExpectationTally::new(&self.expectation);
        let mut traces = Xxh3Default::new();
        for seed in self.seeds.0.clone() {
            let run = match catch_panic(|| runner.run(seed, &mut NoTrace)) {
                Ok(run) => run,
                // A violated invariant counts as detection, because it would also fail `check`.
                Err(panic) => return Ok(noticed(Some(seed), format!("internal error: {panic}"))),
            };
            traces.update(run.trace_hash.as_bytes());
            tally.add(seed, &run);
            if tally.is_refuted_early() {
                // The rerun builds a runner of its own, so free this one's memory first.
                drop(runner);
                // Repeating one seed is cheaper than keeping every report.
                let unmodified = RunSpec::new(Arc::clone(&self.plan), self.version, seed);
                let by = describe_difference(&run, &unmodified.run(&mut NoTrace)?);
                return Ok(noticed(Some(seed), by));
            }
        }

        Ok(if !tally.passed() {
            noticed(tally.violating_seed(), tally.found())
        } else if traces.digest128() != self.traces {
            // The defect has changed a run, but the expectation still holds.
            MutantResult::without_evidence(defect, MutantOutcome::Unseen)
        } else {
            MutantResult::without_evidence(defect, MutantOutcome::NotReached)
        })
    }
}

/// Limits mutants to ten times the events of the unmodified model, plus a margin. That is enough to
/// detect a client that is redirected forever.
fn with_event_budget(plan: &Plan, most_events: u64) -> Plan {
    const MORE: u64 = 100_000;
    let mut plan = plan.clone();
    let limit = plan.limits.max_events.min(10 * most_events + MORE);
    plan.limits.max_events = limit;
    plan
}

/// Returns the expectation that any conclusive runs meet.
fn any_verdict() -> Expectation {
    Expectation {
        versions: Vec::new(),
        verdict: ExpectedVerdict::Share {
            least: 0,
            most: 1_000,
        },
        findings: Vec::new(),
        never: Vec::new(),
        max_chain: None,
        min_max_chain: None,
    }
}

/// Describes how a mutant's run differs from the unmodified run with the same seed.
fn describe_difference(run: &RunReport, unmodified: &RunReport) -> String {
    let [found, before] = [run, unmodified].map(|run| run.found().collect::<Vec<_>>());
    let new = found.iter().filter(|check| !before.contains(check));
    let gone = before.iter().filter(|check| !found.contains(check));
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
