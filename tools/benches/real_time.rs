//! The speed of real servers in virtual time.
//!
//! `REBOUND_SERVERS=PATH[:PATH…] cargo bench --workspace --bench real_time`
//!
//! Each scenario's line ends with a digest of its traces, which a change for speed must not alter.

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
use xxhash_rust::xxh3::Xxh3;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const SEEDS: u64 = 5;
const ROUND_TRIPS: u32 = 50_000;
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
    let crash = json!([{"at": "10s", "do": {"crash": {"node": "a"}}}]);
    let plans = [
        from_library("handover-slow")?,
        cluster("idle six-node cluster", &json!([]))?,
        cluster("six-node cluster, one crash", &crash)?,
        from_library("anything-real")?,
        from_library("anything-real-cluster")?,
        from_library("anything-real-sentinel")?,
    ];
    for server in env::split_paths(&servers) {
        let version = ServerBinarySelection::new(server).behaviour()?;
        println!("{}", version.name);
        // The difference between two runs cancels start-up and idle time.
        let [few, many] = [reads(1)?, reads(COMMANDS + 1)?].map(|plan| time(&plan, version));
        let turn = (many.real_seconds - few.real_seconds) / f64::from(COMMANDS);
        let (micros, ratio) = (turn * 1e6, turn / floor);
        println!("  a turn that serves one command: {micros:.1} µs, {ratio:.1} round trips");
        println!("  a run of one server: {:.0} ms", few.real_seconds * 1e3);
        for plan in &plans {
            let run = time(plan, version);
            println!(
                "  {}: {:.1} times real time, {:.0} ms a run, digest {:016x}",
                plan.name,
                run.virtual_seconds / run.real_seconds,
                run.real_seconds * 1e3,
                run.digest
            );
        }
        let speed_up = speed_up_of_two_jobs(&plans[2], version)?;
        println!("  two jobs instead of one: {speed_up:.2} times");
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

fn from_library(name: &str) -> Result<Arc<Plan>> {
    let path = format!("{}/../../scenarios/{name}.json", env!("CARGO_MANIFEST_DIR"));
    Ok(Arc::new(load(path.as_ref())?))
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

/// The run with the median real time. Only that time includes starting the servers and their
/// warm-up.
struct RunTime {
    real_seconds: f64,
    virtual_seconds: f64,
    /// The hash of the traces of all seeds.
    digest: u64,
}

fn time(plan: &Arc<Plan>, version: &'static Behaviour) -> RunTime {
    let mut runner = ScenarioRunner::new(Arc::clone(plan), version);
    let mut digest = Xxh3::new();
    let mut runs: Vec<(f64, u64)> = (0..SEEDS)
        .map(|seed| {
            let start = Instant::now();
            let report = runner.run(seed, &mut NoTrace);
            digest.update(report.trace_hash.as_bytes());
            (start.elapsed().as_secs_f64(), report.virtual_ns)
        })
        .collect();
    runs.sort_by(|a, b| a.0.total_cmp(&b.0));
    let (real_seconds, virtual_ns) = runs[runs.len() / 2];
    RunTime {
        real_seconds,
        virtual_seconds: virtual_ns as f64 / 1e9,
        digest: digest.digest(),
    }
}

/// Returns the ratio of the runs per second on two threads and on one. Each thread runs all seeds.
fn speed_up_of_two_jobs(plan: &Arc<Plan>, version: &'static Behaviour) -> Result<f64> {
    let start = Instant::now();
    let alone = time(plan, version);
    let one_job = start.elapsed();
    let together = std::thread::scope(|scope| {
        let jobs = [(); 2].map(|()| scope.spawn(|| time(plan, version)));
        jobs.map(|job| job.join().map(|run| run.digest).ok())
    });
    let two_jobs = start.elapsed() - one_job;
    if together != [Some(alone.digest); 2] {
        return Err(format!("{} has other traces with two jobs", plan.name).into());
    }
    Ok(2.0 * one_job.div_duration_f64(two_jobs))
}
