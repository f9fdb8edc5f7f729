//! Failure detection and bus traffic of a large cluster, on real servers and in the model.
//!
//! `REBOUND_SERVERS=PATH cargo bench --workspace --bench large_cluster -- NODES SEEDS`
//!
//! The cluster has one replica per shard and the default node timeout. All figures are in virtual
//! time.
//!
//! These results are for one crashed primary of an idle cluster. Each shard has one replica, and
//! the node timeout is 15 s.
//!
//! | Nodes | Servers | Seeds | Bus messages per node and second | First `FAIL` after the crash |
//! |---|---|---|---|---|
//! | 30 | Valkey 9.1.0 | 5 | 5.0 to 5.2 | 19.7 to 22.7 s |
//! | 30 | Model | 20 | 4.9 to 5.2 | 18.7 to 23.6 s |
//! | 100 | Valkey 9.1.0 | 2 | 11.2 to 11.6 | 23.2 to 24.2 s |
//! | 100 | Model | 20 | 9.7 to 10.2 | 20.6 to 23.6 s |
//!
//! Every run recovers within 20 ms of the first `FAIL`. The model picks nodes uniformly, whereas
//! Valkey samples a hash table. Larger clusters have not been compared.

use std::env;
use std::error::Error;
use std::sync::Arc;

use rebound_engine::Time;
use rebound_host::ServerBinarySelection;
use rebound_net::TcpEvent;
use rebound_sim::ScenarioRunner;
use rebound_sim::scenario::{Plan, parse, version_named};
use rebound_sim::trace::{Event, Record, Sink};
use rebound_sim::valkey::{Behaviour, ClusterEvent, ServerEvent};
use serde_json::json;

/// The version that the model runs.
const VERSION: &str = "9.1.0";
const MODEL_SEEDS: u64 = 20;
/// The idle period in which messages are counted, in seconds. A primary crashes at its end.
const IDLE: (f64, f64) = (10.0, 25.0);
const METRICS: [&str; 4] = [
    "bus messages per node and second",
    "seconds to the first FAIL",
    "seconds to the won election",
    "seconds until all nodes are up",
];

/// Collects the [`METRICS`] of one run.
struct FailoverObserver<'a> {
    plan: &'a Plan,
    messages: u32,
    failed: Option<Time>,
    elected: Option<Time>,
    last_state_change: Option<Time>,
}

fn seconds(time: Time) -> f64 {
    time.nanos() as f64 / 1e9
}

impl Sink for FailoverObserver<'_> {
    fn record(&mut self, record: &Record) {
        if let Event::Net(TcpEvent::Delivered { to, .. }) = record.event {
            let is_bus = (self.plan.node_at(to)).is_some_and(|it| self.plan.bus_host(it) == to);
            self.messages += u32::from(is_bus && (IDLE.0..IDLE.1).contains(&seconds(record.at)));
        } else if let Event::Node(_, ServerEvent::Cluster(event)) = record.event {
            if matches!(event, ClusterEvent::Failed { .. }) {
                self.failed.get_or_insert(record.at);
            } else if matches!(event, ClusterEvent::ElectionWon { .. }) {
                self.elected.get_or_insert(record.at);
            } else if matches!(event, ClusterEvent::State { .. }) {
                self.last_state_change = Some(record.at);
            }
        }
    }
}

fn measure(plan: &Arc<Plan>, version: &'static Behaviour, seeds: u64) {
    let mut runner = ScenarioRunner::new(Arc::clone(plan), version);
    let run = |seed| {
        let mut seen = FailoverObserver {
            plan,
            messages: 0,
            failed: None,
            elected: None,
            last_state_change: None,
        };
        runner.run(seed, &mut seen);
        let rate = f64::from(seen.messages) / (IDLE.1 - IDLE.0) / plan.nodes.len() as f64;
        let after_crash = |time: Option<Time>| time.map_or(f64::NAN, |it| seconds(it) - IDLE.1);
        let times = [seen.failed, seen.elected, seen.last_state_change].map(after_crash);
        [rate, times[0], times[1], times[2]]
    };
    let runs: Vec<[f64; 4]> = (0..seeds).map(run).collect();
    println!("{}, {seeds} seeds:", version.name);
    for (index, metric) in METRICS.iter().enumerate() {
        let mut values: Vec<f64> = runs.iter().map(|run| run[index]).collect();
        values.sort_by(f64::total_cmp);
        println!("  {metric}: {values:.2?}");
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    let server = env::var_os("REBOUND_SERVERS").ok_or("set REBOUND_SERVERS to a server")?;
    let mut numbers = env::args().skip(1).filter(|word| !word.starts_with('-'));
    let nodes: u64 = numbers.next().map_or(Ok(30), |word| word.parse())?;
    let seeds: u64 = numbers.next().map_or(Ok(5), |word| word.parse())?;
    let file = json!({
        "name": "large-cluster",
        "cluster": {"shards": nodes / 2},
        "timeline": [{"at": format!("{}s", IDLE.1), "do": {"crash": {"node": "shard-0-0"}}}],
        "phases": {"faults_until": "52s", "load_until": "52s"},
    });
    let plan = Arc::new(parse(&file.to_string(), "large-cluster.json")?);
    measure(&plan, version_named(VERSION)?, MODEL_SEEDS);
    for server in env::split_paths(&server) {
        measure(
            &plan,
            ServerBinarySelection::new(server).behaviour()?,
            seeds,
        );
    }
    Ok(())
}
