//! Tests of minimisation and root-cause analysis.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use rebound_batch::shrink::ShrinkSizeMetrics;
use rebound_batch::verify::RunSpec;
use rebound_batch::{
    Error, ProgressListener, RootCauseOptions, RootCauseReport, ShrinkOptions, ShrinkProgress,
    ShrinkReport, cause, shrink,
};
use rebound_sim::results::CheckId;
use rebound_sim::scenario::{parse, version_named};
use rebound_sim::trace::NoTrace;
use serde_json::{Value, json};

fn written(name: &str) -> Value {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../scenarios");
    let text = std::fs::read_to_string(folder.join(name).with_extension("json"));
    serde_json::from_str(&text.expect("a scenario")).expect("JSON")
}

fn case(scenario: &Value, version: &str, seed: u64) -> RunSpec {
    RunSpec {
        plan: Arc::new(parse(&scenario.to_string(), "a.json").expect("valid")),
        version: version_named(version).expect("a behaviour"),
        seed,
        schedule: None,
    }
}

fn options(scenario: Value, version: &str, seed: u64, threads: usize) -> ShrinkOptions {
    ShrinkOptions {
        case: case(&scenario, version, seed),
        check: None,
        threads,
        max_time: None,
    }
}

fn shrunk(name: &str, version: &str, seed: u64, threads: usize) -> ShrinkReport {
    shrink(&options(written(name), version, seed, threads), &mut ()).expect("no panic")
}

/// Returns the checks that fire in a minimised scenario under `seed`.
fn shows(report: &ShrinkReport, seed: u64) -> Vec<String> {
    let run = case(&report.shrunk, &report.version, seed).run(&mut NoTrace);
    run.expect("no panic").found().map(str::to_owned).collect()
}

#[test]
fn issue_821_is_one_client_and_one_failover() {
    let report = shrunk("handover-slow", "8.0.0-rc1", 1, 2);
    assert!(report.complete);
    assert_eq!(report.same.hops.as_deref(), Some("A B A"));
    let ShrinkSizeMetrics {
        clients,
        nodes,
        steps,
        choices,
        commands,
        ..
    } = report.after;
    assert_eq!(
        (clients, nodes, steps, choices, commands),
        (1, 2, 1, 0, 1),
        "{}",
        report.text()
    );
    assert_eq!(shows(&report, 1), ["bounce"]);
    assert_eq!(shows(&report, 99), ["bounce"], "no seed decides anything");
    let again: Value = serde_json::from_str(&report.text()).expect("JSON");
    assert_eq!(again, report.shrunk, "the file says the same");
}

#[test]
fn the_number_of_threads_decides_nothing() {
    let one = shrunk("clean-failover", "8.0.0-rc1", 25, 1);
    assert_eq!(shrunk("clean-failover", "8.0.0-rc1", 25, 3), one);
}

#[test]
#[ignore = "slow: shrinks a run with many faults"]
fn faults_of_a_seed_become_steps_that_surely_happen() {
    let report = shrunk("swarm", "8.0.0-rc1", 0, 2);
    assert_eq!(report.shrunk.get("faults"), None, "{}", report.text());
    assert!(shows(&report, 1).contains(&report.same.check.name().to_owned()));
}

/// An observer that stops after this many progress reports.
struct Impatient(u64);

impl ProgressListener<ShrinkProgress> for Impatient {
    fn progress(&mut self, _: &ShrinkProgress) -> ControlFlow<()> {
        match self.0.checked_sub(1) {
            None => ControlFlow::Break(()),
            Some(left) => {
                self.0 = left;
                ControlFlow::Continue(())
            }
        }
    }

    fn warn(&mut self, _: &str) {}
}

#[test]
#[ignore = "slow: shrinks a run with many faults"]
fn stopping_returns_the_smallest_run_so_far() {
    // At first that is the original run, with all its random choices.
    let options = options(written("swarm"), "8.0.0-rc1", 0, 1);
    let clients = [0, 400].map(|looks| {
        let report = shrink(&options, &mut Impatient(looks)).expect("no panic");
        let found = report.same.check.name().to_owned();
        assert!(shows(&report, 1).contains(&found));
        (report.complete, report.after.clients)
    });
    assert!(!clients[0].0 && clients[0].1 > clients[1].1);
}

#[test]
fn there_must_be_something_to_shrink() {
    let mut clean = options(written("handover-slow"), "8.0.1", 1, 1);
    let refused = |options: &ShrinkOptions| match shrink(options, &mut ()) {
        Err(Error::Input(why)) => why,
        other => panic!("{other:?}"),
    };
    assert!(refused(&clean).ends_with("is clean: it has no finding"));
    clean = options(written("handover-slow"), "8.0.0-rc1", 1, 1);
    clean.check = Some(CheckId::LostWrite);
    let why = refused(&clean);
    assert!(
        why.contains("no finding of lost-write: expected bounce"),
        "{why}"
    );
}

/// A minimised run that depends on random choices keeps its finding after unrelated changes: more
/// draws on a client's stream, another kind of fault, another group of clients.
#[test]
fn choices_outlive_unrelated_changes() {
    let mut scenario = json!({
        "name": "outlives",
        "phases": {"load_until": "8s"},
        "version": "8.0.0-rc1",
        "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
        "clients": [{"name": "app", "library": {"preset": "valkey-go-redirect"}, "workload": {"commands": 3}}],
        "timeline": [{"at": "20ms", "do": {"command": {"node": "old", "run": ["FAILOVER"]}}}],
        "faults": {"may": [
            {"between": ["1ms", "2s"], "lasts": ["1ms", "1s"], "do": {"clog": {"from": "old", "to": "new"}}}
        ]},
        "choices": {
            "app/0 think 1": "21ms",
            "clog/old>new happens 1": 1,
            "clog/old>new begins 1": "20ms",
            "clog/old>new lasts 1": "30ms",
        },
    });
    let found = |scenario: &Value| {
        let report = case(scenario, "8.0.0-rc1", 1)
            .run(&mut NoTrace)
            .expect("no panic");
        let bounced = report.findings_total.contains_key("bounce");
        (bounced, report.unmet_choices)
    };
    assert_eq!(found(&scenario), (true, vec![]));
    // Each retry now draws a value, and the client's handshake differs.
    scenario["clients"][0]["library"] = json!({
        "preset": "valkey-go-redirect",
        "redirect_delay": {"low": "0", "high": "10us", "base": "10us", "factor": 2},
    });
    scenario["clients"]
        .as_array_mut()
        .expect("groups")
        .insert(0, json!({"name": "more", "count": 4}));
    let faults = scenario["faults"]["may"].as_array_mut().expect("faults");
    faults.insert(
        0,
        json!({"between": ["0", "3s"], "do": {"reset": {"from": "more", "to": "new"}}}),
    );
    assert_eq!(found(&scenario), (true, vec![]));
    // Choices that no longer occur are reported by name.
    scenario["choices"]["app/7 think 1"] = json!("1ms");
    assert_eq!(found(&scenario), (true, vec!["app/7 think 1".to_owned()]));
    scenario["choices"]["clog/old>new happens 1"] = json!(0);
    assert!(!found(&scenario).0, "the choices matter");
}

fn explained(name: &str, seed: u64, threads: usize) -> RootCauseReport {
    let case = case(&written(name), "8.0.0-rc1", seed);
    let options = RootCauseOptions {
        samples_continuations: true,
        threads,
        ..RootCauseOptions::new(case)
    };
    cause(&options, &mut ()).expect("no panic")
}

#[test]
fn a_rare_bounce_has_instants_that_matter() {
    let report = explained("clean-failover", 25, 2);
    assert_eq!(report.curve[0].from_ns, None);
    assert!(
        report.curve[0].alike * 3 < report.futures,
        "other seeds mostly do not show it"
    );
    let last = report.curve.last().expect("points");
    assert_eq!(
        (last.from_ns, last.alike),
        (Some(report.found_ns), report.futures)
    );
    let turn = report.turns.last().expect("an instant that matters");
    assert!(
        turn.from_ns > 1_000_000_000,
        "nothing is decided before the failover"
    );
    assert!(
        !report.steps[0].survives,
        "without a failover nobody bounces"
    );
}

#[test]
#[ignore = "large: repeats a whole analysis with two numbers of threads"]
fn the_cause_does_not_depend_on_threads() {
    assert_eq!(
        explained("clean-failover", 25, 1),
        explained("clean-failover", 25, 2),
        "threads decide nothing"
    );
}

#[test]
#[ignore = "large: continues a long redirect loop from each of its instants"]
fn a_finding_of_every_seed_has_no_decisive_choice() {
    let report = explained("handover-slow", 1, 2);
    assert_eq!(report.curve[0].alike, report.futures);
    assert_eq!(report.turns, []);
    assert!(!report.steps[0].survives);
}
