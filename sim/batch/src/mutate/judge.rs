//! Comparison of a mutant's runs with those of the unmodified model.

use std::sync::Arc;

use rebound_sim::results::{CheckId, RunReport};
use rebound_sim::scenario::{Expectation, ExpectedVerdict, Plan};
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::{Behaviour, Defect};
use rebound_sim::world::Runner;

use super::report::{Mutated, Outcome, Tried};
use crate::check::{ExpectationTally, judged_by};
use crate::error::Error;
use crate::guard::{guard, guard_seed};
use crate::seeds::Seeds;

/// The runs of a scenario under the unmodified model.
pub(super) struct Sound<'a> {
    /// The scenario, with the event budget for mutants.
    plan: Arc<Plan>,
    behaviour: &'static Behaviour,
    seeds: &'a Seeds,
    /// The expectation that a mutant must violate to count as detected.
    expectation: Expectation,
    /// The runs, in the order of seeds.
    runs: Vec<Seen>,
    /// The report, without any mutants yet.
    pub(super) report: Mutated,
}

struct Seen {
    trace_hash: String,
    found: Vec<String>,
}

impl<'a> Sound<'a> {
    /// Runs the unmodified model.
    ///
    /// # Errors
    /// If it panics.
    pub(super) fn of(
        plan: &Arc<Plan>,
        behaviour: &'static Behaviour,
        seeds: &'a Seeds,
    ) -> Result<Sound<'a>, Error> {
        let mut runner = Runner::new(Arc::clone(plan), behaviour);
        let mut run = |seed| guard_seed(plan, behaviour, seed, || runner.run(seed, &mut NoTrace));
        let runs: Vec<RunReport> = seeds.0.clone().map(&mut run).collect::<Result<_, _>>()?;
        let mut written = plan.expect.iter();
        let written = written.find(|expectation| expectation.behaviours.contains(&behaviour));
        let expectation = written.cloned().unwrap_or_else(|| nothing_else(&runs));
        let expectation = judged_by(expectation, seeds.count());
        let mut tally = ExpectationTally::new(&expectation);
        for (seed, run) in seeds.0.clone().zip(&runs) {
            tally.add(seed, run);
        }
        let report = Mutated {
            scenario: plan.name.clone(),
            behaviour: behaviour.name.to_owned(),
            expected: written.map(|_| tally.expected()),
            unexpected: (!tally.passed()).then(|| tally.found()),
            broken: Vec::new(),
        };
        let seen = |run: &RunReport| Seen {
            trace_hash: run.trace_hash.clone(),
            found: run.found().map(str::to_owned).collect(),
        };
        Ok(Sound {
            plan: Arc::new(bounded(plan, &runs)),
            behaviour,
            seeds,
            runs: runs.iter().map(seen).collect(),
            expectation,
            report,
        })
    }

    /// Injects `defect` and runs the same seeds, stopping as soon as the expectation is certain to
    /// fail.
    pub(super) fn broken_by(&self, defect: Defect) -> Tried {
        let Some(broken) = self.behaviour.broken_by(defect) else {
            return Tried::plain(defect, Outcome::NotBroken);
        };
        let noticed = |seed: Option<u64>, by: String| Tried {
            by: Some(by),
            seed: seed.map(|seed| seed.to_string()),
            ..Tried::plain(defect, Outcome::Noticed)
        };
        let mut runner = Runner::new(Arc::clone(&self.plan), broken);
        let mut tally = ExpectationTally::new(&self.expectation);
        let mut reached = false;
        for (seed, sound) in self.seeds.0.clone().zip(&self.runs) {
            let run = match guard(|| runner.run(seed, &mut NoTrace)) {
                Ok(run) => run,
                // A violated invariant counts as detection, because it would also fail `check`.
                Err(panic) => return noticed(Some(seed), format!("internal error: {panic}")),
            };
            reached |= run.trace_hash != sound.trace_hash;
            tally.add(seed, &run);
            if tally.is_lost() {
                return noticed(Some(seed), difference(&run, sound));
            }
        }
        match (tally.passed(), reached) {
            (false, _) => noticed(tally.culprit(), tally.found()),
            (true, true) => Tried::plain(defect, Outcome::Unseen),
            (true, false) => Tried::plain(defect, Outcome::NotReached),
        }
    }
}

/// Limits mutants to ten times the events of the unmodified model, plus a margin. That is enough to
/// detect a client that is redirected forever.
fn bounded(plan: &Plan, runs: &[RunReport]) -> Plan {
    const MORE: u64 = 100_000;
    let most = runs.iter().map(|run| run.events).max().unwrap_or(0);
    let mut plan = plan.clone();
    let limit = plan.limits.max_events.min(10 * most + MORE);
    plan.limits.max_events = limit;
    plan
}

/// Returns the expectation for a scenario that has none: no check fires that is silent in `runs`.
fn nothing_else(runs: &[RunReport]) -> Expectation {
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
fn difference(run: &RunReport, sound: &Seen) -> String {
    let found: Vec<&str> = run.found().collect();
    let new = found
        .iter()
        .filter(|check| !sound.found.iter().any(|was| was == *check));
    let gone = sound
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
