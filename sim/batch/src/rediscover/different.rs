//! Whether a run tells a broken model from the sound one.

use std::collections::BTreeSet;
use std::sync::Arc;

use rebound_engine::Time;
use rebound_sim::results::{CheckId, RunReport};
use rebound_sim::trace::{NoTrace, Record};
use rebound_sim::valkey::Behaviour;
use rebound_sim::world::Runner;

use crate::guard::guard;
use crate::swarm::hunt::Tried;

/// In how many other futures a difference must come again. A finding that is as likely under both
/// models differs the same way in each with a chance of a quarter at most.
const FUTURES: u64 = 6;

/// Whether one model has a finding in this run that the other has not, because of what is broken.
///
/// Two models that part anywhere have other luck from there on. So the difference must stay when all
/// chance is drawn anew from that instant. A model that contradicts itself gives itself away, too.
pub(super) fn is_told_apart(
    tried: &Tried,
    sound: &'static Behaviour,
    broken: &'static Behaviour,
) -> bool {
    let seed = tried.trial.seed;
    let world = |behaviour| Runner::new(Arc::clone(&tried.plan), behaviour);
    let differs = guard(|| {
        let mut broken = world(broken);
        let mut differences = between(&tried.report, &broken.run(seed, &mut NoTrace));
        if differences.is_empty() {
            return false;
        }
        let mut worlds = [world(sound), broken];
        let at = parting(&mut worlds, seed);
        (1..=FUTURES).all(|future| {
            let run = |world: &mut Runner| world.with_future(seed, (at, future), &mut NoTrace);
            let [sound, broken] = worlds.each_mut().map(run);
            differences = &differences & &between(&sound, &broken);
            !differences.is_empty()
        })
    });
    differs.unwrap_or(true)
}

/// When the traces of a seed first differ.
fn parting(worlds: &mut [Runner; 2], seed: u64) -> Time {
    let [one, other] = worlds.each_mut().map(|world| {
        let mut trace: Vec<Record> = Vec::new();
        world.run(seed, &mut trace);
        trace
    });
    let first = one.iter().zip(&other).find(|(one, other)| one != other);
    first.map_or(Time::ZERO, |(one, other)| one.at.min(other.at))
}

/// The checks and causes that only one of two runs has, and whether that is the first.
fn between(one: &RunReport, other: &RunReport) -> BTreeSet<(String, bool)> {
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
