//! Converts one seed's random faults into scheduled scenario steps, so that they can be repeated on
//! real servers.

use std::sync::Arc;

use rebound_engine::Duration;
use rebound_sim::scenario::{
    Action, LiveRunObstacle, Plan, RandomFaultsPlan, ResetOptions, StepTiming, TimelineStep,
    live_obstacles,
};
use rebound_sim::world::random_faults;

/// Time that a real server takes to save or load a snapshot of a scenario's few keys.
const SNAPSHOT: Duration = Duration::micros(500);

/// Returns a plan whose timeline holds the faults that `seed` chooses, with realistic snapshot
/// times. Also returns the faults that were skipped because they cannot run live.
pub fn plan_for_seed(plan: &Arc<Plan>, seed: u64) -> (Arc<Plan>, Vec<LiveRunObstacle>) {
    let (mut fixed, left_out) = fix_faults(plan, seed, &live_obstacles(plan));
    for node in &mut fixed.nodes {
        node.config.snapshot_save = SNAPSHOT;
        node.config.snapshot_load = SNAPSHOT;
    }
    (Arc::new(fixed), left_out)
}

/// Returns a plan whose timeline holds all the faults that `seed` chooses.
pub fn with_faults_of_seed(plan: &Arc<Plan>, seed: u64) -> Plan {
    fix_faults(plan, seed, &[]).0
}

/// Returns the plan with the seed's random faults as timeline steps, and the faults that had to be
/// left out because one of `obstacles` names them.
fn fix_faults(
    plan: &Arc<Plan>,
    seed: u64,
    obstacles: &[LiveRunObstacle],
) -> (Plan, Vec<LiveRunObstacle>) {
    let mut fixed = Plan::clone(plan);
    let mut left_out = Vec::new();
    let drawn = random_faults(plan, seed);
    for (index, (spec, drawn)) in plan.faults.specs.iter().zip(drawn).enumerate() {
        if !drawn.happens {
            continue;
        }

        let name = format!("faults.may[{index}]");
        if let Some(obstacle) = obstacles.iter().find(|obstacle| obstacle.place == name) {
            left_out.push(LiveRunObstacle {
                place: format!(
                    "{name}, at {} for {}",
                    Duration(drawn.begins.0),
                    drawn.lasts
                ),
                why: obstacle.why.clone(),
            });
            continue;
        }

        fixed.timeline.push(TimelineStep {
            occasion: StepTiming::At(drawn.begins),
            after: Duration::ZERO,
            action: with_duration(&spec.action, drawn.lasts),
            // A random fault that has no effect must not make the run inconclusive.
            may_fail: true,
            reset: ResetOptions::default(),
        });
    }

    fixed.faults = RandomFaultsPlan::default();
    (fixed, left_out)
}

/// Returns `action` with its duration set to `lasts`.
fn with_duration(action: &Action, lasts: Duration) -> Action {
    let mut action = action.clone();
    action.set_duration(lasts);
    action
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_random_fault_of_a_sentinel_lasts_as_long_as_the_seed_drew() {
        let text = r#"{
            "name": "watched",
            "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
            "sentinel": {},
            "faults": {"may": [
                {"between": ["1s", "2s"], "lasts": ["1s", "2s"], "do": {"pause": {"node": "sentinel/0"}}}
            ]}
        }"#;
        let plan = rebound_sim::scenario::parse(text, "watched.json").expect("a scenario");
        let drawn = random_faults(&plan, 0)[0].lasts;
        let (fixed, _) = plan_for_seed(&Arc::new(plan), 0);
        assert_eq!(fixed.timeline[0].action.duration(), Some(drawn));
    }

    #[test]
    fn snapshots_are_as_fast_as_on_real_servers() {
        let text = r#"{"name": "two", "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}]}"#;
        let plan = rebound_sim::scenario::parse(text, "two.json").expect("a scenario");
        let (fixed, _) = plan_for_seed(&Arc::new(plan), 0);
        for node in &fixed.nodes {
            assert!(node.config.snapshot_save + node.config.snapshot_load <= Duration::millis(1));
        }
    }
}
