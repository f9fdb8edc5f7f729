//! Runs a scenario with one seed and prints its verdict and findings.
//!
//! `cargo run -p rebound-sim --example findings -- scenarios/handover-slow.json 1 8.0.0-rc1`

use std::error::Error;
use std::path::Path;
use std::sync::Arc;

use rebound_sim::scenario::{load, replay_command, version_named};
use rebound_sim::trace::NoTrace;
use rebound_sim::world::ScenarioRunner;

fn main() -> Result<(), Box<dyn Error>> {
    let mut arguments = std::env::args().skip(1);
    let file = arguments
        .next()
        .unwrap_or("scenarios/handover-slow.json".into());
    let seed: u64 = arguments.next().map_or(Ok(1), |seed| seed.parse())?;

    // Loading validates the scenario, so later steps cannot fail on bad input.
    let plan = Arc::new(load(Path::new(&file))?);
    let version = match arguments.next() {
        Some(name) => version_named(&name)?,
        None => plan.version,
    };
    // A runner is built once and runs any number of seeds.
    let mut runner = ScenarioRunner::new(Arc::clone(&plan), version);
    let report = runner.run(seed, &mut NoTrace);

    println!("{:?}, trace {}", report.verdict, report.trace_hash);
    for finding in &report.findings {
        println!("{}: {}", finding.check.name(), finding.why);
    }
    println!("{}", replay_command(&plan, version, seed));
    Ok(())
}
