//! The plan that repeats one seed's random faults in a live run.

use std::sync::Arc;

use rebound_conform::seed::fix_faults;
use rebound_engine::Duration;
use rebound_sim::scenario::{LiveUnsupportedFeature, Plan, live_obstacles};

/// Time that a real server takes to save or load a snapshot of a scenario's few keys.
const SNAPSHOT: Duration = Duration::micros(500);

/// Returns a plan whose timeline holds the faults that `seed` chooses, with realistic snapshot
/// times. Also returns the faults that were skipped because they cannot run live.
pub fn plan_for_seed(plan: &Arc<Plan>, seed: u64) -> (Arc<Plan>, Vec<LiveUnsupportedFeature>) {
    let (mut fixed, left_out) = fix_faults(plan, seed, &live_obstacles(plan));
    for node in &mut fixed.nodes {
        node.config.snapshot_save = SNAPSHOT;
        node.config.snapshot_load = SNAPSHOT;
    }
    (Arc::new(fixed), left_out)
}

#[cfg(test)]
mod tests {
    use rebound_sim::world::random_faults;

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
