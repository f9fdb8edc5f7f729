//! Instruction budgets for whole runs.
//!
//! `cargo bench --workspace --bench instructions` fails when a change makes runs more expensive,
//! even on a busy machine. It needs Valgrind, and the `gungraun-runner` release that matches
//! `gungraun` in `Cargo.lock`.
//!
//! Each limit is about 5% above the count at which it was set. If a change is worth more than that,
//! set the limit to the new count plus 5%, and give the reason in the commit. Lower it in the same
//! way when runs become much cheaper. The count depends on the compiler and on the CPU's vector
//! instructions, so set limits on the machine that checks them.

use std::path::Path;
use std::sync::Arc;

use gungraun::prelude::*;
use gungraun::{Callgrind, EventKind};
use rebound_sim::ScenarioRunner;
use rebound_sim::results::RunReport;
use rebound_sim::scenario;
use rebound_sim::trace::NoTrace;
use serde_json::{Value, json};

/// The standard benchmark load, at half its length because Valgrind is slow.
fn two_hundred_clients() -> Value {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios/two-hundred-clients.json");
    let text = std::fs::read_to_string(file).expect("a file beside this one");
    let mut scenario: Value = serde_json::from_str(&text).expect("JSON");
    scenario["phases"] = json!({"faults_until": "4s", "load_until": "5s"});
    scenario
}

/// Clients that bounce between two mutual replicas while the old primary cannot reach the new one.
/// They only read, because a writer would wait at the old primary.
fn bouncing() -> Value {
    let failover = json!({"node": "old", "run": ["FAILOVER TO new 6379 TIMEOUT 10000"]});
    let handing_over = json!({"node": "old", "failover_state": "failover-in-progress"});
    json!({
        "name": "bouncing",
        "version": "8.0.0-rc1",
        "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
        "clients": [{
            "name": "readers", "count": 10, "start": "old", "library": "warm",
            "workload": {"mix": {"get": 1}},
        }],
        "timeline": [
            {"at": "1s", "do": {"command": failover}},
            {"when": handing_over, "do": {"clog": {"from": "old", "to": "new", "lasts": "500ms"}}},
        ],
        "phases": {"faults_until": "2s", "load_until": "2500ms"},
    })
}

/// A manual failover of one shard of three.
fn cluster() -> Value {
    let failover = json!({"node": "a2", "run": ["CLUSTER FAILOVER"]});
    json!({
        "name": "cluster",
        "version": "8.0.1",
        "cluster": {},
        "nodes": [
            {"name": "a"}, {"name": "b"}, {"name": "c"},
            {"name": "a2", "replica_of": "a"},
            {"name": "b2", "replica_of": "b"},
            {"name": "c2", "replica_of": "c"},
        ],
        "clients": [{
            "name": "app", "count": 50, "start": ["a", "b", "c"], "library": "warm-cluster",
        }],
        "timeline": [{"at": "1s", "do": {"command": failover}}],
        "phases": {"faults_until": "2s", "load_until": "3s"},
    })
}

/// Returns a runner that has run once, so that its memory is allocated. Asserts that some command
/// is redirected `chain` times in a row, which confirms the intended load.
fn warmed(scenario: Value, chain: u64) -> ScenarioRunner {
    let plan = scenario::parse(&scenario.to_string(), "scenario.json");
    let plan = plan.unwrap_or_else(|error| panic!("{error}"));
    let version = plan.version;
    let mut runner = ScenarioRunner::new(Arc::new(plan), version);
    let report = runner.run(0, &mut NoTrace);
    let longest = report.hops.max_chain;
    assert!(
        longest >= chain,
        "the longest chain of redirects is {longest}"
    );
    runner
}

/// Fails above this many instructions. Cache simulation is off, which is faster.
fn at_most(instructions: u64) -> LibraryBenchmarkConfig {
    let mut callgrind = Callgrind::with_args(["--cache-sim=no"]);
    callgrind.hard_limits([(EventKind::Ir, instructions)]);
    let mut config = LibraryBenchmarkConfig::default();
    config.tool(callgrind);
    config
}

// Returns the runner, so that dropping it is not measured.
#[library_benchmark(setup = warmed)]
#[bench::two_hundred_clients(args = (two_hundred_clients(), 1), config = at_most(357_000_000))]
#[bench::bouncing(args = (bouncing(), 100), config = at_most(77_700_000))]
#[bench::cluster(args = (cluster(), 1), config = at_most(78_000_000))]
fn run(mut runner: ScenarioRunner) -> (ScenarioRunner, RunReport) {
    let report = runner.run(0, &mut NoTrace);
    (runner, report)
}

library_benchmark_group!(name = runs, benchmarks = run);
main!(library_benchmark_groups = runs);
