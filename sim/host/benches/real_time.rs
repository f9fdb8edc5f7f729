//! The speed of real servers in virtual time.
//!
//! `REBOUND_SERVERS=PATH[:PATH…] cargo bench -p rebound-host`

use std::env;
use std::error::Error;
use std::fs::File;
use std::os::fd::AsFd;
use std::process::Command;
use std::sync::Arc;
use std::time::Instant;

use rebound_host::ServerBinarySelection;
use rebound_preload::SharedMemoryChannel;
use rebound_preload::abi::HandOffFutex;
use rebound_sim::ScenarioRunner;
use rebound_sim::scenario::{Plan, load, parse};
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::Behaviour;
use rustix::fs::{MemfdFlags, memfd_create};
use rustix::thread::{CpuSet, futex, sched_getaffinity, sched_getcpu, sched_setaffinity};
use serde_json::{Value, json};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const SEEDS: u64 = 5;
const ROUND_TRIPS: u32 = 100_000;
const COMMANDS: u32 = 20_000;
/// The argument that makes this program the other side of the futex round trips.
const ECHO: &str = "--echo";

fn main() -> Result<()> {
    if env::args().any(|argument| argument == ECHO) {
        let memory = File::from(std::io::stdin().as_fd().try_clone_to_owned()?);
        let channel = SharedMemoryChannel::map(&memory)?;
        for _ in 0..ROUND_TRIPS {
            wait(&channel.to_thread[0]);
            wake(&channel.to_simulator);
        }
        return Ok(());
    }
    let servers = env::var_os("REBOUND_SERVERS").ok_or("set REBOUND_SERVERS to a server")?;
    let floor = round_trip_seconds()?;
    println!("futex round trip on one core: {:.1} µs", floor * 1e6);
    let handover = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../scenarios/handover-slow.json"
    );
    let crash = json!([{"at": "10s", "do": {"crash": {"node": "a"}}}]);
    let plans = [
        Arc::new(load(handover.as_ref())?),
        cluster("idle six-node cluster", &json!([]))?,
        cluster("six-node cluster, one crash", &crash)?,
    ];
    for server in env::split_paths(&servers) {
        let behaviour = ServerBinarySelection::new(server).behaviour()?;
        println!("{}", behaviour.name);
        // The difference between two runs cancels start-up and idle time.
        let [few, many] = [reads(1)?, reads(COMMANDS + 1)?].map(|plan| time(&plan, behaviour));
        let turn = (many.real_seconds - few.real_seconds) / f64::from(COMMANDS);
        let (micros, ratio) = (turn * 1e6, turn / floor);
        println!("  a turn that serves one command: {micros:.1} µs, {ratio:.1} round trips");
        for plan in &plans {
            let run = time(plan, behaviour);
            let speed = run.virtual_seconds / run.real_seconds;
            println!("  {}: {speed:.1} times real time", plan.name);
        }
        let [one, two] = [1, 2].map(|jobs| runs_per_second(&plans[2], behaviour, jobs));
        println!("  two jobs instead of one: {:.2} times", two / one);
    }
    Ok(())
}

fn wait(turn: &HandOffFutex) {
    while !turn.try_take() {
        // The loop handles spurious and early returns.
        let _ = futex::wait(
            turn.word(),
            futex::Flags::empty(),
            HandOffFutex::SLEEPING,
            None,
        );
    }
}

fn wake(turn: &HandOffFutex) {
    if turn.grant() {
        futex::wake(turn.word(), futex::Flags::empty(), 1).expect("a valid futex");
    }
}

/// Measures the floor of a turn: a round trip between two processes on one core.
fn round_trip_seconds() -> Result<f64> {
    let (all, mut one) = (sched_getaffinity(None)?, CpuSet::new());
    one.set(sched_getcpu());
    sched_setaffinity(None, &one)?;
    let memory = File::from(memfd_create("round-trips", MemfdFlags::CLOEXEC)?);
    let channel = SharedMemoryChannel::map(&memory)?;
    let mut echo = Command::new(env::current_exe()?)
        .arg(ECHO)
        .stdin(memory)
        .spawn()?;
    let start = Instant::now();
    for _ in 0..ROUND_TRIPS {
        wake(&channel.to_thread[0]);
        wait(&channel.to_simulator);
    }
    let elapsed = start.elapsed();
    echo.wait()?;
    sched_setaffinity(None, &all)?;
    Ok(elapsed.as_secs_f64() / f64::from(ROUND_TRIPS))
}

fn plan(scenario: &Value) -> Result<Arc<Plan>> {
    Ok(Arc::new(parse(&scenario.to_string(), "benchmark")?))
}

fn cluster(name: &str, timeline: &Value) -> Result<Arc<Plan>> {
    plan(&json!({
        "name": name,
        "cluster": {},
        "nodes": [
            {"name": "a"}, {"name": "a2", "replica_of": "a"},
            {"name": "b"}, {"name": "b2", "replica_of": "b"},
            {"name": "c"}, {"name": "c2", "replica_of": "c"},
        ],
        "timeline": timeline,
        "phases": {"faults_until": "60s", "load_until": "60s"},
    }))
}

/// Returns a scenario in which one client sends `commands` reads, one per turn of the server.
fn reads(commands: u32) -> Result<Arc<Plan>> {
    let pace = json!({"closed": {"workers": 1, "think": "10us"}});
    plan(&json!({
        "name": "reads",
        "nodes": [{"name": "a"}],
        "network": {"latency": "100us"},
        "clients": [{"name": "app", "workload": {"pace": pace, "mix": {"get": 1}, "commands": commands}}],
    }))
}

/// The duration of a run. Only the real time includes starting the servers and their warm-up.
struct RunTime {
    real_seconds: f64,
    virtual_seconds: f64,
}

/// Returns the run with the median real time.
fn time(plan: &Arc<Plan>, behaviour: &'static Behaviour) -> RunTime {
    let mut runner = ScenarioRunner::new(Arc::clone(plan), behaviour);
    let mut runs: Vec<RunTime> = (0..SEEDS)
        .map(|seed| {
            let start = Instant::now();
            let virtual_seconds = runner.run(seed, &mut NoTrace).virtual_ns as f64 / 1e9;
            RunTime {
                real_seconds: start.elapsed().as_secs_f64(),
                virtual_seconds,
            }
        })
        .collect();
    runs.sort_by(|a, b| a.real_seconds.total_cmp(&b.real_seconds));
    runs.swap_remove(runs.len() / 2)
}

fn runs_per_second(plan: &Arc<Plan>, behaviour: &'static Behaviour, jobs: u64) -> f64 {
    let start = Instant::now();
    std::thread::scope(|scope| {
        for _ in 0..jobs {
            scope.spawn(|| time(plan, behaviour));
        }
    });
    (jobs * SEEDS) as f64 / start.elapsed().as_secs_f64()
}
