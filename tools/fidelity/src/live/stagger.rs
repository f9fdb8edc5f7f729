//! Staggered start times for real servers, so that their crons are out of phase.
//!
//! A real server's cron counts from its start. Servers that started together would tick together,
//! at the same scenario times in every run, whereas the model's servers have random cron phases.

use std::time::Duration;

use rebound_engine::RandomChooser;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::NodeId;

/// Milliseconds in which every cron job has run once.
const CRON_CYCLE_MS: u64 = 1_000;
/// The rest is at most `repl-timeout` divided by this, because idle servers send nothing on the
/// replication stream meanwhile.
const TIMEOUT_DIVISOR: u64 = 10;

/// The random delays at the start of a live run.
pub(crate) struct StartupDelays {
    /// Each node's start delay, in ascending order.
    pub starts: Vec<(Duration, NodeId)>,
    /// The wait between the initial sync and the start of the timeline.
    pub wait_after_sync: Duration,
}

impl StartupDelays {
    /// Chooses the delays deterministically from the scenario, the version and `number`.
    pub fn of(plan: &Plan, version: &str, number: u64) -> StartupDelays {
        let mut chooser = RandomChooser::default();
        let stream = chooser.stream(format!("{:x}/{version}", plan.hash));
        chooser.reset(number);
        let mut drawn = |below| Duration::from_millis(chooser.below(stream, "wait", below));
        let nodes = (0..plan.nodes.len() as u16).map(NodeId);
        let mut starts: Vec<(Duration, NodeId)> =
            nodes.map(|node| (drawn(CRON_CYCLE_MS), node)).collect();
        starts.sort_unstable_by_key(|(after, node)| (*after, node.0));
        let timeouts = plan.nodes.iter().map(|node| node.config.repl_timeout);
        let shortest = timeouts.min().unwrap_or_default().as_nanos() / 1_000_000;
        StartupDelays {
            starts,
            wait_after_sync: drawn(CRON_CYCLE_MS.min(shortest / TIMEOUT_DIVISOR).max(1)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_two_servers_tick_together_in_every_run() {
        let text = r#"{"name": "two", "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}]}"#;
        let plan = rebound_sim::scenario::parse(text, "two.json").expect("a scenario");
        let between = |number| {
            let starts = StartupDelays::of(&plan, "9.1.2", number).starts;
            assert!(starts[0].0 <= starts[1].0 && starts.len() == 2);
            starts[1].0 - starts[0].0
        };
        let gaps: Vec<Duration> = (1..=20).map(between).collect();
        let far = gaps.iter().filter(|gap| gap.as_millis() > 100).count();
        assert!(far > 10, "{gaps:?}");
        assert_eq!(between(1), gaps[0]);
    }

    #[test]
    fn no_link_is_about_to_time_out_when_the_run_begins() {
        let text = r#"{"name": "two", "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
            "config": {"repl-timeout": "2s"}}"#;
        let plan = rebound_sim::scenario::parse(text, "two.json").expect("a scenario");
        let rests = (0..20).map(|number| StartupDelays::of(&plan, "9.1.2", number).wait_after_sync);
        assert!(rests.max() < Some(Duration::from_millis(200)));
    }
}
