//! The workload on Rebound's whole model: Valkey servers with handshakes, data and replication
//! instead of two queues, with every record hashed and checked. Half of the commands are writes.

use std::sync::Arc;

use rebound_engine::Time;
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::Behaviour;
use rebound_sim::{ScenarioRunner, scenario};

use crate::storm::{
    END, LONGEST_LATENCY, MEAN_THOUGHT, ONE_LOST_IN, SHORTEST_LATENCY, STEPS_DOWN, Storm,
    TAKES_OVER,
};
use crate::tally::Counts;

/// Returns the storm as a scenario, in which the servers are replicas of each other for a while.
///
/// A slow `FAILOVER` would not do. It pauses writes, so each client would wait at its first write
/// instead of bouncing.
fn scenario_of(clients: u32) -> String {
    let since_start = |time: Time| time.since(Time::ZERO);
    let [steps_down, takes_over, end] = [STEPS_DOWN, TAKES_OVER, END].map(since_start);
    let loss = 100.0 / ONE_LOST_IN as f64;
    format!(
        r#"{{
  "name": "storm",
  "nodes": [{{"name": "old", "config": {{"maxclients": 20000}}}},
            {{"name": "new", "replica_of": "old", "config": {{"maxclients": 20000}}}}],
  "network": {{"latency": {{"uniform": {{"low": "{SHORTEST_LATENCY}", "high": "{LONGEST_LATENCY}"}}}},
              "loss": "{loss}%"}},
  "clients": [{{"name": "app", "count": {clients}, "start": "old", "library": "warm",
               "workload": {{"pace": {{"closed": {{"workers": 1, "think": "{MEAN_THOUGHT}"}}}}}}}}],
  "timeline": [
    {{"at": "{steps_down}", "do": {{"command": {{"node": "old", "run": ["REPLICAOF new 6379"]}}}}}},
    {{"at": "{takes_over}", "do": {{"command": {{"node": "new", "run": ["REPLICAOF NO ONE"]}}}}}}
  ],
  "phases": {{"faults_until": "{end}", "load_until": "{end}"}}
}}"#
    )
}

/// Runs the workload. The model's other events, such as replication, are timed but not counted.
pub fn run(storm: Storm) -> Counts {
    let text = scenario_of(storm.clients);
    let plan = scenario::parse(&text, "storm").expect("the scenario is in order");
    let version = Behaviour::named("8.0.0-rc1").expect("a known behaviour");
    let report = ScenarioRunner::new(Arc::new(plan), version).run(storm.seed, &mut NoTrace);
    let (served, redirects) = (report.commands.served, report.hops.total);
    Counts {
        thoughts: report.commands.issued,
        requests: served + redirects,
        served,
        redirects,
    }
}
