//! Conversion of one seed's random faults into timeline steps, so that its run can be repeated
//! live.

use std::sync::Arc;

use rebound_engine::Duration;
use rebound_sim::scenario::{
    Action, Faults, LiveRunObstacle, Plan, StepTiming, TimelineItem, live_obstacles,
};
use rebound_sim::world::random_faults;

/// Time that a real server takes to save or load a snapshot of a scenario's few keys.
const SNAPSHOT: Duration = Duration::micros(500);

/// Returns a plan whose timeline holds the faults that `seed` chooses, with realistic snapshot
/// times. Also returns the faults that were skipped because they cannot run live.
pub fn plan_for_seed(plan: &Arc<Plan>, seed: u64) -> (Arc<Plan>, Vec<LiveRunObstacle>) {
    let mut fixed = Plan::clone(plan);
    let cannot = live_obstacles(plan);
    let mut left_out = Vec::new();
    let drawn = random_faults(plan, seed);
    for (place, (spec, drawn)) in plan.faults.specs.iter().zip(drawn).enumerate() {
        if !drawn.happens {
            continue;
        }
        let name = format!("faults.may[{place}]");
        if let Some(step) = cannot.iter().find(|step| step.place == name) {
            left_out.push(LiveRunObstacle {
                place: format!(
                    "{name}, at {} for {}",
                    Duration(drawn.begins.0),
                    drawn.lasts
                ),
                why: step.why.clone(),
            });
            continue;
        }
        fixed.timeline.push(TimelineItem {
            occasion: StepTiming::At(drawn.begins),
            after: Duration::ZERO,
            action: with_duration(&spec.action, drawn.lasts),
            may_fail: true,
        });
    }
    fixed.faults = Faults::default();
    for node in &mut fixed.nodes {
        node.config.snapshot_save = SNAPSHOT;
        node.config.snapshot_load = SNAPSHOT;
    }
    (Arc::new(fixed), left_out)
}

/// Returns `action` with its duration set to `lasts`.
fn with_duration(action: &Action, lasts: Duration) -> Action {
    match action.clone() {
        Action::Paths(paths, fault, _) => Action::Paths(paths, fault, lasts),
        Action::Pause(node, _) => Action::Pause(node, lasts),
        Action::Refuse(node, _) => Action::Refuse(node, lasts),
        Action::Slow(node, factor, _) => Action::Slow(node, factor, lasts),
        Action::Crash(node, Some(_)) => Action::Crash(node, Some(lasts)),
        Action::HostDown(node, _) => Action::HostDown(node, lasts),
        other @ (Action::Operator(..)
        | Action::Point(..)
        | Action::Sentinel(..)
        | Action::Reset(_)
        | Action::Crash(_, None)
        | Action::JumpClock(..)
        | Action::Restart(_)) => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
