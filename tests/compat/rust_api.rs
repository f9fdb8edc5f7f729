//! The public Rust paths, which `docs/formats.md#rust-api` lists, used as a program would.

use std::fs;
use std::sync::Arc;

use rebound_batch::check::{RegressionCheckOptions, check};
use rebound_batch::verify::RunSpec;
use rebound_batch::{SweepOptions, sweep};
use rebound_generate::swarm::Feature;
use rebound_harness::{A, B, C, Harness, behaviour};
use rebound_sim::results::{Cause, CheckId};
use rebound_sim::scenario::{Action, load, parse};
use rebound_sim::sentinel::{Release, SentinelCommand};
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::{Base, Command, CommandKind, Parameter, ReplOp};
use rebound_sim::world::ScenarioRunner;

const SCENARIO: &str = r#"{
    "name": "pause",
    "nodes": [{"name": "a"}],
    "timeline": [{"at": "1s", "do": {"pause": {"node": "a", "lasts": "10ms"}}}],
    "expect": [{"verdict": "clean"}]
}"#;

#[test]
fn a_program_loads_runs_sweeps_and_checks_a_scenario() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("pause.json");
    fs::write(&file, SCENARIO).expect("a file");
    let plan = Arc::new(load(&file).expect("a scenario"));
    let parsed = parse(SCENARIO, "pause.json").expect("a scenario");
    assert_eq!(parsed.name, plan.name);
    assert!(matches!(parsed.timeline[0].action, Action::Pause(..)));

    let version = behaviour("8.0.0-rc1");
    let direct = ScenarioRunner::new(plan.clone(), version).run(1, &mut NoTrace);
    let guarded = RunSpec::new(plan.clone(), version, 1).run(&mut NoTrace);
    assert_eq!(guarded.expect("a run").trace_hash, direct.trace_hash);

    let options = SweepOptions::new(plan, "0..3".parse().expect("seeds"));
    let swept = sweep(&options, &mut ()).expect("a sweep");
    assert_eq!(swept.report.verdicts.clean, 3);

    let checked = check(&RegressionCheckOptions::new(folder.path()), &mut ());
    assert!(!checked.expect("a check").items.is_empty());
}

#[test]
fn a_program_steps_the_servers_through_a_failover() {
    let mut servers = Harness::in_progress_with("8.0.1", 3, |_| ());
    servers.complete();
    assert_eq!(
        [A, B, C].map(|node| servers.is_primary(node)),
        [false, true, false]
    );
}

#[test]
fn a_program_names_the_variants_of_the_catalogues() {
    assert!(Cause::all().any(|cause| cause.check() == CheckId::Bounce));
    assert_eq!(Command::Ping.kind(), CommandKind::Ping);
    assert_eq!(behaviour("8.0.0-rc1").base, Base::V8_0_0Rc1);
    assert_eq!(Release::of_server("9.1.0"), Release::V9_1_0);
    assert!(Parameter::ALL.iter().any(|it| it.name() == "repl-timeout"));

    // These only have to compile.
    let _ = (Feature::Partition, ReplOp::Ping, SentinelCommand::Reset);
}
