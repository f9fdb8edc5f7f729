//! `rebound audit`. A wrapper script that changes a setting stands in for a patch.

use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use super::{Workspace, server};

/// A replica misses about 50 kB of writes, which the default backlog holds.
const BROKEN_LINK: &str = r#"{
  "name": "broken-link",
  "config": {"repl-diskless-sync-delay": "0s", "value-size": 4096},
  "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
  "clients": [{"name": "app", "workload": {"mix": {"set": 1}, "pace": {"closed": {"workers": 1, "think": "80ms"}}}}],
  "timeline": [
    {"at": "100ms", "do": {"refuse": {"node": "a", "lasts": "1s"}}},
    {"at": "200ms", "do": {"reset": {"from": "b", "to": "a"}}},
    {"at": "1500ms", "do": {"command": {"node": "b", "run": ["ROLE"]}}}
  ],
  "phases": {"faults_until": "2s", "load_until": "3s"}
}"#;

/// Returns a workspace with the scenario, and a build with a small backlog.
fn patched() -> (Workspace, PathBuf, PathBuf) {
    let (workspace, sound) = (Workspace::new(), server("9.1.0"));
    workspace.write("link.json", BROKEN_LINK);
    let patched = workspace.server_with(&sound, "--repl-backlog-size 16384");
    (workspace, patched, sound)
}

fn symptoms<'r>(report: &'r Value, list: &str) -> Vec<&'r str> {
    let findings = report[list].as_array().unwrap().iter();
    findings.map(|it| it["symptom"].as_str().unwrap()).collect()
}

#[test]
#[ignore = "needs real servers"]
fn a_regression_is_confirmed_shrunk_and_replayable_in_every_format() {
    let (workspace, patched, sound) = patched();
    let command = format!(
        "audit link.json --baseline {} --seeds 1 --junit a.xml --sarif a.sarif --html a.html \
         --format json",
        sound.display()
    );
    let output = workspace.run(&command, &patched);
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    let regressions = report["regressions"].as_array().unwrap();
    let found = regressions
        .iter()
        .find(|it| it["symptom"] == "full-resyncs");
    let (found, evidence) = (found.unwrap(), &found.unwrap()["evidence"]);
    assert_eq!(evidence["seeds"]["agree"], 10);
    assert!(!evidence["scenario"].to_string().contains("ROLE"));
    assert!(
        evidence["log"].to_string().contains("backlog"),
        "{evidence}"
    );

    let replay = found["replay"].as_str().unwrap();
    let program = env!("CARGO_BIN_EXE_rebound");
    let mut shell = std::process::Command::new("sh");
    shell.args(["-c", &replay.replacen("rebound", program, 1)]);
    let story = shell.current_dir(workspace.path()).output().unwrap().stdout;
    assert!(String::from_utf8_lossy(&story).contains("for lack of backlog"));

    let read = |name| std::fs::read_to_string(workspace.path().join(name)).unwrap();
    let junit = junit_parser::from_reader(read("a.xml").as_bytes()).unwrap();
    assert_eq!(junit.failures as usize, regressions.len() + 1);
    let sarif: Value = serde_json::from_str(&read("a.sarif")).unwrap();
    let results = sarif["runs"][0]["results"].as_array().unwrap();
    assert!(results.iter().any(|result| result["ruleId"] == "worse"));
    assert!(read("a.html").contains("full resync"));
    assert_eq!(workspace.servers_running(), 0);

    // The saved scenario becomes a regression seed that tells the builds apart.
    let check = "check --scenarios rebound-audit";
    for (blessed, other) in [(&patched, &sound), (&sound, &patched)] {
        workspace.text(&format!("{check} --bless"), blessed);
        assert_eq!(workspace.run(check, blessed).status.code(), Some(0));
        let report = workspace.json(check, other);
        let mut items = report["items"].as_array().unwrap().iter();
        let item = items
            .find(|item| item["scenario"] == found["file"])
            .unwrap();
        assert_eq!(item["seeds"], evidence["run_seed"]);
        assert_eq!(item["outcome"], "failed", "{item}");
    }
    assert!(!read("rebound-audit/regressions.json").contains("patched"));
}

#[test]
#[ignore = "slow: audits a Sentinel scenario"]
fn the_reverse_is_an_improvement_and_expected_findings_are_only_counted() {
    let (workspace, patched, sound) = patched();
    let command = format!("audit link.json --baseline {} --seeds 1", patched.display());
    let report = workspace.json(&command, &sound);
    assert_eq!(report["verdict"], "nothing-found");
    assert!(symptoms(&report, "improvements").contains(&"full-resyncs"));

    let report = workspace.json("audit sentinel-partition --seeds 1", &sound);
    assert_eq!(symptoms(&report, "regressions"), [""; 0]);
    assert!(
        report["expected"]["lost-write"].as_u64() > Some(0),
        "{report}"
    );
}

#[test]
#[ignore = "needs real servers"]
fn shards_a_resumed_audit_and_more_threads_give_the_same_report() {
    let (workspace, patched, sound) = patched();
    let audit = |options: &str| {
        let command = format!("audit link.json --baseline {} {options}", sound.display());
        workspace.json(&command, &patched)
    };
    let whole = audit("--seeds 2 --jobs 2");
    assert_eq!(whole["verdict"], "worse");
    audit("--seeds 2 --shard 1/2 --resume 1.json");
    audit("--seeds 2 --shard 2/2 --resume 2.json");
    let mut merge = std::process::Command::new(env!("CARGO_BIN_EXE_rebound"));
    merge.args(["merge", "2.json", "1.json", "--format", "json"]);
    let merged = merge.current_dir(workspace.path()).output().unwrap();
    assert_eq!(merged.status.code(), Some(1), "{merged:?}");
    assert_eq!(
        serde_json::from_slice::<Value>(&merged.stdout).unwrap(),
        whole
    );
    assert_eq!(audit("--seeds 2 --jobs 1 --resume 1.json"), whole);

    let other = workspace.run("audit link.json --seeds 2 --resume 1.json", &patched);
    let message = String::from_utf8_lossy(&other.stderr);
    assert!(message.contains("is for baseline none"), "{message}");
}

#[test]
#[ignore = "slow: confirms and shrinks a Sentinel scenario"]
fn a_known_hazard_is_named_and_fails_only_against_a_baseline_without_it() {
    let workspace = Workspace::new();
    let command = "audit sentinel-stale-reports --seeds 1";
    let alone = workspace.json(command, &server("9.1.0"));
    let hazard = json!("One Sentinel can replace a healthy primary");
    assert_eq!(alone["verdict"], "nothing-found", "{alone}");
    assert_eq!(alone["known"][0]["known_as"], hazard);
    let command = format!("{command} --baseline {}", server("9.0.3").display());
    let compared = workspace.json(&command, &server("9.1.0"));
    assert_eq!(compared["regressions"][0]["known_as"], hazard, "{compared}");
}

#[test]
#[ignore = "slow: audits a generated setup"]
fn an_interrupted_audit_prints_what_it_has() {
    let workspace = Workspace::new();
    let mut command = workspace.command("audit --resume state.json", &server("9.1.0"));
    let child = command.stdout(Stdio::piped()).spawn().unwrap();
    let state = workspace.path().join("state.json");
    let has_a_seed = || {
        let state = serde_json::from_slice::<Value>(&std::fs::read(&state).ok()?).ok()?;
        (state["content"]["finished"].as_u64()? > 0).then_some(())
    };
    for _ in (0..3_000).take_while(|_| has_a_seed().is_none()) {
        std::thread::sleep(Duration::from_millis(100));
    }
    kill_process(Pid::from_child(&child), Signal::INT).unwrap();
    let output = child.wait_with_output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(3), "{text}");
    assert!(
        text.contains("inconclusive") && text.contains("write commands sent"),
        "{text}"
    );
}

#[test]
fn bad_options_are_refused_before_a_server_starts() {
    let workspace = Workspace::new();
    for (options, expected) in [
        ("audit --shard 1/2 --resume a.json", "--seeds"),
        ("audit no-such-scenario", "no-such-scenario"),
        ("audit --resume a.json --junit a.json", "both name a.json"),
        ("audit", "missing-server"),
    ] {
        let output = workspace.run(options, "./missing-server".as_ref());
        let message = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{message}");
        assert!(message.contains(expected), "{options}: {message}");
    }
}
