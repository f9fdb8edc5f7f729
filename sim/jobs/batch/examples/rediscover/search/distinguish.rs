//! A test of whether an injected bug changes the findings of a run.

use std::collections::BTreeSet;
use std::sync::Arc;

use rebound_batch::panics::catch_panic;
use rebound_batch::swarm::fuzzer::ExecutedFaultTrial;
use rebound_engine::Time;
use rebound_sim::results::{CheckId, RunReport};
use rebound_sim::trace::{NoTrace, Record};
use rebound_sim::valkey::Behaviour;
use rebound_sim::world::ScenarioRunner;

/// The number of random continuations in which a difference must recur. A finding that is equally
/// likely under both models differs the same way in each with probability at most 1/4.
const CONTINUATIONS: u64 = 6;

/// Returns whether the defect causes one model to have a finding in this run that the other lacks.
///
/// Once two models diverge, they also get different random choices. So the difference must persist
/// when all choices are drawn afresh from that instant. A panic of the mutant also counts.
pub(super) fn distinguishes_models(
    executed: &ExecutedFaultTrial,
    unmodified: &'static Behaviour,
    broken: &'static Behaviour,
) -> bool {
    let seed = executed.trial.seed;
    let world = |version| ScenarioRunner::new(Arc::clone(&executed.plan), version);
    let differs = catch_panic(|| {
        let mut broken = world(broken);
        let mut differences =
            finding_differences(&executed.report, &broken.run(seed, &mut NoTrace));
        if differences.is_empty() {
            return false;
        }
        let mut worlds = [world(unmodified), broken];
        let at = divergence_time(&mut worlds, seed);
        (1..=CONTINUATIONS).all(|future| {
            let run =
                |world: &mut ScenarioRunner| world.run_reseeded(seed, (at, future), &mut NoTrace);
            let [unmodified, broken] = worlds.each_mut().map(run);
            differences = &differences & &finding_differences(&unmodified, &broken);
            !differences.is_empty()
        })
    });
    differs.unwrap_or(true)
}

/// Returns the time at which the two traces of `seed` first differ.
fn divergence_time(worlds: &mut [ScenarioRunner; 2], seed: u64) -> Time {
    let [one, other] = worlds.each_mut().map(|world| {
        let mut trace: Vec<Record> = Vec::new();
        world.run(seed, &mut trace);
        trace
    });
    let first = one.iter().zip(&other).find(|(one, other)| one != other);
    first.map_or(Time::ZERO, |(one, other)| one.at.min(other.at))
}

/// Returns the checks and causes that only one run has, each with `true` if that run is `one`.
fn finding_differences(one: &RunReport, other: &RunReport) -> BTreeSet<(String, bool)> {
    let [one, other] = [one, other].map(|report| -> BTreeSet<String> {
        let checks = report.causes.iter();
        let checks = checks.filter(|(check, _)| *check != CheckId::BudgetExceeded.name());
        checks
            .flat_map(|(check, causes)| causes.keys().map(move |cause| format!("{check} {cause}")))
            .collect()
    });
    let kinds = one.symmetric_difference(&other);
    (kinds.map(|kind| (kind.clone(), one.contains(kind)))).collect()
}
