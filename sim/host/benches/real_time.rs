//! Measures how much faster than real time scenarios run on real servers, on one core.
//!
//! `REBOUND_SERVERS=PATH[:PATH…] cargo bench -p rebound-host`

use std::error::Error;
use std::sync::Arc;
use std::time::Instant;

use rebound_host::ServerBinarySelection;
use rebound_sim::ScenarioRunner;
use rebound_sim::scenario::{Plan, load, parse};
use rebound_sim::trace::NoTrace;

const SEEDS: u64 = 7;

const IDLE_CLUSTER: &str = r#"{
    "name": "idle-cluster", "cluster": {},
    "nodes": [
        {"name": "a"}, {"name": "b"}, {"name": "c"},
        {"name": "a2", "replica_of": "a"}, {"name": "b2", "replica_of": "b"}, {"name": "c2", "replica_of": "c"}
    ],
    "phases": {"load_until": "60s"}
}"#;

fn main() -> Result<(), Box<dyn Error>> {
    let servers = std::env::var_os("REBOUND_SERVERS").ok_or("set REBOUND_SERVERS to a server")?;
    let handover = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../scenarios/handover-slow.json"
    );
    let plans: [Arc<Plan>; 2] = [
        load(handover.as_ref())?,
        parse(IDLE_CLUSTER, "idle-cluster")?,
    ]
    .map(Arc::new);
    for server in std::env::split_paths(&servers) {
        let behaviour = ServerBinarySelection::new(server).behaviour()?;
        for plan in &plans {
            let mut runner = ScenarioRunner::new(Arc::clone(plan), behaviour);
            // The real time includes starting the servers and their warm-up; the virtual time does not.
            let speed = |seed| {
                let start = Instant::now();
                let report = runner.run(seed, &mut NoTrace);
                report.virtual_ns as f64 / start.elapsed().as_nanos() as f64
            };
            let mut speeds: Vec<f64> = (0..SEEDS).map(speed).collect();
            speeds.sort_by(f64::total_cmp);
            let (slowest, median) = (speeds[0], speeds[speeds.len() / 2]);
            println!(
                "{} on {}: {median:.1} times real time (slowest {slowest:.1})",
                plan.name, behaviour.name
            );
        }
    }
    Ok(())
}
