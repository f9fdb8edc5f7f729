//! A benchmark of one long run: 400 clients for 200 s, while three nodes restart in turn.
//!
//! It runs once, because peak memory is a property of the process. Another scenario file can be
//! given as an argument.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rebound_sim::trace::NoTrace;
use rebound_sim::{ScenarioRunner, scenario};

fn main() {
    // `cargo test --benches` omits this flag, and builds without optimisation.
    if !std::env::args().any(|it| it == "--bench") {
        return;
    }
    let given = std::env::args().skip(1).find(|it| it.ends_with(".json"));
    let own = || Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios/rolling-restart.json");
    let plan = scenario::load(&given.map_or_else(own, PathBuf::from));
    let plan = Arc::new(plan.unwrap_or_else(|error| panic!("{error}")));
    let start = std::time::Instant::now();
    let report = ScenarioRunner::new(Arc::clone(&plan), plan.version).run(1, &mut NoTrace);
    println!(
        "{}: {} events in {:.1?}, peak memory {}, trace {}",
        plan.name,
        report.events,
        start.elapsed(),
        peak_memory().as_deref().unwrap_or("unknown"),
        report.trace_hash
    );
    assert_eq!(report.stopped, None, "the run fits its budget");
}

/// Returns the peak resident memory of this process, where Linux reports it.
fn peak_memory() -> Option<String> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let peak = status
        .lines()
        .find_map(|line| line.strip_prefix("VmHWM:"))?;
    Some(peak.trim().to_owned())
}
