//! `rebound audit`. A wrapper script that changes a setting stands in for a patch.

use std::ops::ControlFlow;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use rebound_batch::{ProgressListener, Seeds};
use rebound_host::ServerBinarySelection;
use rebound_real_jobs::audit::{AuditOptions, AuditProgress, audit};
use rebound_sim::scenario;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use super::exercise::{server_with_code, server_without};
use super::{Workspace, assert_has, server};

/// A replica misses about 50 kB of writes, which the default backlog holds.
pub(super) const BROKEN_LINK: &str = r#"{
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

    let story = |build: &str| evidence["stories"][build].to_string();
    assert!(story("server").contains("lack of backlog"), "{evidence}");
    assert!(story("baseline").contains("accepted"), "{evidence}");

    let replay = found["replay"].as_str().unwrap();
    let program = crate::support::program::binary();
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
    assert!(read("a.html").contains("from where they diverge"));
    assert!(read("a.html").contains("full resync"));
    let page = read("a.html");
    let marked = page.lines().find(|line| line.contains("first difference"));
    assert!(marked.unwrap().contains("lack of backlog"));
    assert_eq!(evidence["unshrunk"], Value::Null);
    let replica = &evidence["diagram"]["processes"][1];
    for build in ["server", "baseline"] {
        let states = replica[build]
            .as_array()
            .unwrap()
            .iter()
            .map(|change| &change[1]);
        assert_eq!(Vec::from_iter(states.take(2)), ["replica", "unlinked"]);
    }
    assert!(read("a.html").contains("link-down instead of replica"));
    assert_eq!(workspace.servers_running(), 0);

    // The saved scenario becomes a regression seed that tells the builds apart.
    let check = "check --scenarios rebound-audit";
    for (kept, other) in [(&patched, &sound), (&sound, &patched)] {
        workspace.text(&format!("{check} --keep"), kept);
        assert_eq!(workspace.run(check, kept).status.code(), Some(0));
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
#[ignore = "slow: confirms and shrinks a regression four times"]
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
    let mut merge = std::process::Command::new(crate::support::program::binary());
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

/// Interrupts an audit as soon as its progress has a suspect.
struct StopAtSuspect;

impl ProgressListener<AuditProgress> for StopAtSuspect {
    fn progress(&mut self, progress: &AuditProgress) -> ControlFlow<()> {
        match progress.suspect {
            Some(_) => ControlFlow::Break(()),
            None => ControlFlow::Continue(()),
        }
    }

    fn warn(&mut self, message: &str) {
        panic!("{message}");
    }
}

#[test]
#[ignore = "needs real servers"]
fn an_interrupted_audit_names_its_suspect_and_the_seed() {
    let (_workspace, patched, sound) = patched();
    let build = |path| ServerBinarySelection::new(path).behaviour().unwrap();
    let mut options = AuditOptions::new(build(patched));
    options.baseline = Some(build(sound));
    options.scenarios = vec![scenario::parse(BROKEN_LINK, "link.json").unwrap().into()];
    options.seeds = Some(Seeds(7..8));

    let report = audit(&options, &mut StopAtSuspect).unwrap().report;
    let suspect = &report.suspects[0];
    assert_eq!((&*suspect.symptom, &*suspect.seed), ("full-resyncs", "7"));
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
        text.contains("inconclusive (interrupted)") && text.contains("write commands sent"),
        "{text}"
    );
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn a_command_that_hangs_is_a_regression_and_no_improvement() {
    let workspace = Workspace::new();
    let scenario = json!({
        "name": "wait",
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        "timeline": [{"at": "100ms", "do": {"send": {"node": "a", "run": ["FAILOVER", "WAIT 2 0"]}}}],
        "phases": {"faults_until": "1500ms", "load_until": "2s"},
    });
    workspace.write("wait.json", &scenario.to_string());
    let patched = server_without("disconnectOrRedirectAllBlockedClients", &workspace);
    let command = format!(
        "audit wait.json --seeds 1 --baseline {}",
        server("9.1.0").display()
    );
    let report = workspace.json(&command, &patched);
    assert!(
        symptoms(&report, "regressions").contains(&"missing-reply"),
        "{report}"
    );
    assert_eq!(symptoms(&report, "improvements"), [""; 0]);
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn a_library_scenario_is_skipped_only_if_the_baseline_cannot_run_it() {
    let (workspace, sound) = (Workspace::new(), server("9.1.0"));
    let broken = workspace.server_with(&sound, "--no-such-setting yes");
    let audit = |seeds, baseline: &PathBuf| {
        let command = format!("audit --seeds {seeds} --baseline {}", baseline.display());
        workspace.json(&command, &broken)
    };
    let report = audit("1..3", &sound);
    assert_eq!(symptoms(&report, "regressions"), ["run-error"]);
    assert_eq!(report["coverage"]["skipped_scenarios"], json!([]));
    assert_eq!(
        report["coverage"]["deployments"],
        json!({"cluster": 1, "sentinel": 1})
    );
    let also_broken = workspace.path().join("also-broken");
    std::fs::copy(&broken, &also_broken).unwrap();
    let script = std::fs::read_to_string(&broken).unwrap();
    workspace.write("also-broken", &format!("{script}# another wrapper\n"));
    let report = audit("1..2", &also_broken);
    assert_eq!(report["verdict"], "inconclusive");
    assert_ne!(report["coverage"]["skipped_scenarios"], json!([]));
}

#[test]
#[ignore = "slow: audits three scenarios"]
fn a_hazard_is_known_by_what_happened_and_not_by_a_setting() {
    let (workspace, server) = (Workspace::new(), server("9.1.0"));
    let report = workspace.json(
        "audit copy-expired-hash dual-channel-chained-database --seeds 2",
        &server,
    );
    assert_eq!(report["verdict"], "nothing-found", "{report}");
    for symptom in [
        "server-crash by server-crashed",
        "diverged-replica by different-data",
    ] {
        assert!(symptoms(&report, "known").contains(&symptom), "{report}");
    }

    // This release does not replicate a consumer that has read nothing.
    let commands = [
        "SELECT 5",
        "XGROUP CREATE s g $ MKSTREAM",
        "XREADGROUP GROUP g w STREAMS s >",
    ];
    let scenario = json!({
        "name": "consumer",
        "config": {"dual-channel-replication-enabled": true},
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}, {"name": "c", "replica_of": "a"}],
        "timeline": [{"at": "100ms", "do": {"send": {"node": "a", "run": commands}}}],
        "phases": {"faults_until": "500ms", "load_until": "1s"},
    });
    workspace.write("consumer.json", &scenario.to_string());
    let report = workspace.json("audit consumer.json --seeds 1", &server);
    assert_eq!(report["verdict"], "worse", "{report}");
    assert_eq!(symptoms(&report, "known"), [""; 0]);
}

#[test]
#[ignore = "slow: audits three clusters"]
fn an_unrouted_msetex_and_an_empty_claim_are_known_hazards() {
    let workspace = Workspace::new();
    let claim = ["XGROUP CREATE b g 0 MKSTREAM", "XCLAIM b g idle 0 1"];
    for (node, run, symptom) in [
        (
            "a2",
            &["MSETEX 1 b 1"][..],
            "missing-redirect by readonly-error",
        ),
        ("b", &["MSETEX 1 b 1"], "inconsistent-slots by stray-keys"),
        ("a", &claim, "diverged-replica by different-data"),
    ] {
        let scenario = json!({
            "name": "s",
            "cluster": {},
            "config": {"cluster-node-timeout": "2s"},
            "nodes": [{"name": "a"}, {"name": "b"}, {"name": "a2", "replica_of": "a"}],
            "timeline": [{"at": "1ms", "may_fail": true, "do": {"send": {"node": node, "run": run}}}],
            "phases": {"faults_until": "100ms", "load_until": "5s"},
        });
        workspace.write("s.json", &scenario.to_string());
        let report = workspace.json("audit s.json --seeds 1", &server("9.1.0"));
        assert!(symptoms(&report, "known").contains(&symptom), "{report}");
    }
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn a_defect_that_the_baseline_never_reaches_is_no_regression() {
    // This release cannot send a hash field's TTL in a dual-channel resync. Once that is avoided,
    // it turns out not to replicate a consumer that has read nothing.
    let (workspace, baseline) = (Workspace::new(), server("9.1.0"));
    let fixed = workspace.server_with(&baseline, "--dual-channel-replication-enabled no");
    let commands = [
        "XGROUP CREATE s g $ MKSTREAM",
        "XREADGROUP GROUP g w STREAMS s >",
    ];
    let scenario = json!({
        "name": "masked",
        "config": {"repl-diskless-sync-delay": "0s", "dual-channel-replication-enabled": true, "persistence": "none"},
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        "timeline": [
            {"at": "10ms", "do": {"send": {"node": "a", "run": ["HSETEX h EX 1000 FIELDS 1 f v"]}}},
            {"at": "100ms", "do": {"crash": {"node": "b", "restart_after": "10ms"}}},
            {"at": "2s", "do": {"send": {"node": "a", "run": commands}}},
        ],
        "phases": {"faults_until": "2500ms", "load_until": "3s"},
    });
    workspace.write("masked.json", &scenario.to_string());
    let command = format!(
        "audit masked.json --seeds 1 --baseline {}",
        baseline.display()
    );
    let report = workspace.json(&command, &fixed);
    assert_eq!(report["verdict"], "nothing-found", "{report}");
    assert!(symptoms(&report, "improvements").contains(&"orphaned-replica"));
    assert!(report["masked"]["diverged-replica by different-data"].is_string());
}

#[test]
#[ignore = "slow: audits a Sentinel scenario"]
fn the_crash_of_a_sentinel_at_a_promotion_is_a_known_hazard() {
    let workspace = Workspace::new();
    workspace.write(
        "s.json",
        include_str!("sentinel-coordinated-primary-dies.json"),
    );
    let report = workspace.json("audit s.json --seeds 1", &server("9.1.0"));
    assert_eq!(report["verdict"], "nothing-found", "{report}");
    assert_eq!(
        symptoms(&report, "known"),
        ["server-crash by server-crashed"]
    );
}

#[test]
fn a_build_is_not_audited_against_itself_or_its_copy() {
    let workspace = Workspace::new();
    let server = workspace.fake_server("serve", "-rdynamic");
    let copy = workspace.path().join("copy");
    std::fs::copy(&server, &copy).unwrap();

    for baseline in [&server, &copy] {
        let command = format!("audit --seeds 1 --baseline {}", baseline.display());
        let output = workspace.run(&command, &server);
        let message = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{message}");
        assert!(message.contains("are the same build"), "{message}");
    }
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

#[test]
#[ignore = "needs real servers"]
fn snapshot() {
    let (workspace, patched, sound) = patched();
    let command = format!(
        "audit link.json --baseline {} --seeds 1 -j 1",
        sound.display()
    );
    let text = String::from_utf8(workspace.run(&command, &patched).stdout).unwrap();
    // Hashes, paths and figures depend on the build of the server.
    let is_stable = |word: &&str| !word.contains(|it: char| it.is_ascii_digit() || it == '/');
    let lines = text.lines().map(|line| {
        let words = line
            .split(' ')
            .map(|it| Some(it).filter(is_stable).unwrap_or("…"));
        Vec::from_iter(words).join(" ")
    });
    crate::all_parts::snapshots::assert_snapshot("audit", &Vec::from_iter(lines).join("\n"));
}

#[test]
#[ignore = "slow: disassembles a server"]
fn a_replay_shows_a_crash_in_the_final_inspection() {
    const UD2: [u8; 2] = [0x0f, 0x0b];
    let workspace = Workspace::new();
    // Without a replica, only the inspection runs a script to read the keys.
    workspace.write(
        "one.json",
        r#"{"name": "one", "cluster": {}, "nodes": [{"name": "a"}]}"#,
    );
    let broken = server_with_code("evalRoCommand", &UD2, &workspace);
    let story = workspace.text("replay one.json", &broken);
    assert_has(
        &story,
        &[
            "BUG REPORT START",
            "server-crash: During the final inspection",
        ],
    );
}
