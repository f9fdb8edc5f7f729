//! The time and memory of large clusters in which one primary crashes.
//!
//! `cargo bench --workspace --bench cluster -- [NODES [VERSION [SECONDS]]]`
//!
//! Each size runs once, since a run takes seconds. Without arguments there are 50, 200 and 1,000
//! nodes. The peak memory is that of the process, so the sizes ascend.

use std::error::Error;
use std::sync::Arc;
use std::time::Instant;

use rebound_net::TcpEvent;
use rebound_sim::ScenarioRunner;
use rebound_sim::scenario;
use rebound_sim::trace::{Event, Record, Sink};
use rebound_sim::valkey::Message;
use serde_json::json;

/// The size of a heartbeat without gossip (`clusterMsg`), and of one entry (`clusterMsgDataGossip`).
const HEADER_BYTES: u64 = 2_256;
const GOSSIP_BYTES: u64 = 104;

#[derive(Default)]
struct BusMessageCounter(u64);

impl Sink for BusMessageCounter {
    fn record(&mut self, record: &Record) {
        if let Event::Net(TcpEvent::Delivered { message, .. }) = &record.event {
            self.0 += u64::from(matches!(message, Message::Bus(_)));
        }
    }
}

/// Returns the peak resident memory in megabytes, on Linux.
fn peak_megabytes() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find(|line| line.starts_with("VmHWM:"))?;
    let kibibytes: u64 = line.split_whitespace().nth(1)?.parse().ok()?;
    Some(kibibytes * 1_024 / 1_000_000)
}

fn run(nodes: u64, version: &str, seconds: u64) -> Result<(), Box<dyn Error>> {
    let end = format!("{seconds}s");
    let file = json!({
        "name": "large-cluster",
        "version": version,
        "cluster": {"shards": nodes / 2, "replicas": 1, "zones": 3},
        "clients": [{
            "name": "app", "count": 20,
            "workload": {"keys": 10_000, "pace": {"closed": {"workers": 1, "think": "20ms"}}},
        }],
        "timeline": [{
            "at": format!("{}ms", seconds * 1_000 / 6),
            "do": {"crash": {"node": "shard-0-0"}},
        }],
        "phases": {"faults_until": end, "load_until": end},
    });
    let started = Instant::now();
    let plan = Arc::new(scenario::parse(&file.to_string(), "large-cluster.json")?);
    let mut messages = BusMessageCounter::default();
    let report = ScenarioRunner::new(Arc::clone(&plan), plan.version).run(0, &mut messages);
    let took = started.elapsed();
    if let Some(stop) = &report.stopped {
        return Err(format!("{nodes} nodes exceed the budget: {stop:?}").into());
    }
    let bytes = HEADER_BYTES + GOSSIP_BYTES * (nodes / 10).max(3);
    let nanos = took.as_nanos() / u128::from(messages.0.max(1));
    println!(
        "{nodes} nodes of {version}: {took:.2?}, {} MB, {} events, {} bus messages, {nanos} ns \
         per message of {bytes} bytes",
        peak_megabytes().map_or("?".to_owned(), |peak| peak.to_string()),
        report.events,
        messages.0,
    );
    Ok(())
}

fn main() -> Result<(), Box<dyn Error>> {
    let (flags, words): (Vec<String>, Vec<String>) =
        (std::env::args().skip(1)).partition(|word| word.starts_with('-'));
    let sizes = match words.first() {
        Some(nodes) => vec![nodes.parse()?],
        None if flags.iter().any(|flag| flag == "--bench") => vec![50, 200, 1_000],
        // `cargo test --benches` only checks that this runs.
        None => vec![6],
    };
    let version = words.get(1).map_or("9.1", String::as_str);
    let seconds = words.get(2).map_or(Ok(60), |seconds| seconds.parse())?;
    sizes
        .into_iter()
        .try_for_each(|nodes| run(nodes, version, seconds))
}
