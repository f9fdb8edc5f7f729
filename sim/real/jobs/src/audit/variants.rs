//! The search around a run whose difference further seeds of the same scenario do not confirm.

use std::ops::ControlFlow;

use rebound_batch::shrink::duration;
use rebound_engine::Duration;
use rebound_generate::Draw;
use rebound_pool::error::Error;
use serde_json::{Value, json};

use super::evidence::{SeedComparison, Suspect};
use super::state::AuditDirection;

/// The search ends after this many variants in a row without the difference.
const MAX_MISSES: u64 = 18;

/// Continues the sign test `seeds` on variants of the suspect, and moves to each variant that shows
/// the difference. `compare` runs a scenario with a seed on both builds, or ends the search.
///
/// Each variant gets a fresh seed. If neither build is worse, it is then as likely to disagree as to
/// agree however it was chosen, so the test keeps its error rate.
pub(super) fn search_around(
    suspect: &Suspect,
    seeds: &mut SeedComparison,
    mut compare: impl FnMut(&Value, u64) -> Result<ControlFlow<(), Option<AuditDirection>>, Error>,
) -> Result<(), Error> {
    let mut draw = Draw::of(suspect.seed, "variants");
    let mut centre = suspect.scenario.clone();
    let mut misses = 0;
    while misses < MAX_MISSES && seeds.disagree == 0 && !seeds.is_significant(true) {
        let variant = shift_one_step(&centre, &mut draw);
        let seed = suspect.seed.wrapping_add(seeds.tried + 1);
        let ControlFlow::Continue(difference) = compare(&variant, seed)? else {
            break;
        };

        seeds.add(difference);
        misses += 1;
        if difference == Some(AuditDirection::Worse) {
            centre = variant;
            misses = 0;
        }
    }
    Ok(())
}

/// Returns `scenario` with one time of its timeline moved by up to 1, 10 or 100 ms.
pub(super) fn shift_one_step(scenario: &Value, draw: &mut Draw) -> Value {
    let mut variant = scenario.clone();
    let steps = variant.get_mut("timeline").and_then(Value::as_array_mut);
    let fields = steps
        .into_iter()
        .flatten()
        .filter_map(Value::as_object_mut)
        .flatten();
    let mut times: Vec<(Duration, &mut Value)> = fields
        .filter(|(name, _)| matches!(name.as_str(), "at" | "after"))
        .filter_map(|(_, value)| Some((duration(value)?, value)))
        .collect();
    if !times.is_empty() {
        let (time, value) = times.swap_remove(draw.between(0, times.len() as u64 - 1) as usize);
        let reach = 10_u64.pow(draw.between(6, 8) as u32);
        let nanos = time.as_nanos();
        let moved = draw.between(nanos.saturating_sub(reach), nanos.saturating_add(reach));
        *value = json!(Duration::nanos(moved));
    }
    variant
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns how many of 200 searches confirm a difference that depends on the time of a step.
    fn confirmations(difference: impl Fn(Duration, u64) -> Option<AuditDirection>) -> usize {
        let confirms = |search: &u64| {
            let suspect = Suspect {
                scenario: json!({"timeline": [{"at": "1s"}]}),
                seed: search * 1_000,
            };
            let mut seeds = SeedComparison::default();
            let compare = |variant: &Value, seed| {
                let at = Duration::parse(variant["timeline"][0]["at"].as_str().unwrap()).unwrap();
                Ok(ControlFlow::Continue(difference(at, seed)))
            };
            search_around(&suspect, &mut seeds, compare).unwrap();
            seeds.is_significant(true)
        };
        (0..200).filter(confirms).count()
    }

    #[test]
    fn a_race_beside_the_suspect_is_confirmed_and_chance_is_not() {
        let window = Duration::millis(1_002)..Duration::millis(1_030);
        let race = confirmations(|at, _| window.contains(&at).then_some(AuditDirection::Worse));
        assert!(race > 180, "{race}");
        let chance = confirmations(|_, seed| {
            let either = [AuditDirection::Worse, AuditDirection::Better];
            either
                .get(Draw::of(seed, "test").between(0, 3) as usize)
                .copied()
        });
        assert!(chance <= 8, "{chance}");
    }
}
