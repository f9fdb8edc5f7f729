//! Converts one seed's random faults into scheduled scenario steps, so that they can be repeated on
//! real servers.

use std::sync::Arc;

use rebound_engine::Duration;
use rebound_sim::scenario::{
    LiveUnsupportedFeature, Plan, RandomFaultsPlan, ResetOptions, StepTiming, TimelineStep,
};
use rebound_sim::world::random_faults;

/// Returns a plan whose timeline holds all the faults that `seed` chooses.
pub fn with_faults_of_seed(plan: &Arc<Plan>, seed: u64) -> Plan {
    fix_faults(plan, seed, &[]).0
}

/// Returns the plan with the seed's random faults as timeline steps, and the faults that had to be
/// left out because one of `obstacles` names them.
pub fn fix_faults(
    plan: &Arc<Plan>,
    seed: u64,
    obstacles: &[LiveUnsupportedFeature],
) -> (Plan, Vec<LiveUnsupportedFeature>) {
    let mut fixed = Plan::clone(plan);
    let mut left_out = Vec::new();
    let drawn = random_faults(plan, seed);
    for (index, (spec, drawn)) in plan.faults.specs.iter().zip(drawn).enumerate() {
        if !drawn.happens {
            continue;
        }

        let name = format!("faults.may[{index}]");
        if let Some(obstacle) = obstacles.iter().find(|obstacle| obstacle.place == name) {
            left_out.push(LiveUnsupportedFeature {
                place: format!(
                    "{name}, at {} for {}",
                    Duration(drawn.begins.0),
                    drawn.lasts
                ),
                why: obstacle.why.clone(),
            });
            continue;
        }

        let mut action = spec.action.clone();
        action.set_duration(drawn.lasts);
        fixed.timeline.push(TimelineStep {
            occasion: StepTiming::At(drawn.begins),
            after: Duration::ZERO,
            action,
            // A random fault that has no effect must not make the run inconclusive.
            may_fail: true,
            reset: ResetOptions::default(),
        });
    }

    fixed.faults = RandomFaultsPlan::default();
    (fixed, left_out)
}
