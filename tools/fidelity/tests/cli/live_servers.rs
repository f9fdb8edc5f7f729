//! `fidelity live` and `fidelity random` with the real servers in `REBOUND_SERVERS`.

use std::path::{Path, PathBuf};
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use super::fake_servers::{children_of, left_in, temporary};
use super::lab::{CLEAN, Lab, SLOW, wait_until};

/// Returns at least one path.
fn real_servers() -> Vec<String> {
    let listed = std::env::var("REBOUND_SERVERS").expect("REBOUND_SERVERS lists real servers");
    listed.split(':').map(str::to_owned).collect()
}

/// Covers scenarios whose result is sensitive to the way the servers are driven.
#[test]
#[ignore = "needs real servers: run .ci/gates/real live_servers"]
fn the_live_driver_causes_no_differences() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cli/live");
    let scenarios = left_in(&folder);
    let lab = Lab::new();
    for server in real_servers() {
        let mut command = lab.command(&["live", "--jobs", "1", "--server", &server]);
        let ended = command.args(&scenarios).output().expect("an end");
        let said = String::from_utf8_lossy(&ended.stdout);
        assert_eq!(ended.status.code(), Some(0), "{said}");
    }
}

/// A server that is killed from outside ends the run with an error that quotes its log. It does not
/// count as a difference.
#[test]
#[ignore = "needs real servers: run .ci/gates/real live_servers"]
fn a_server_that_dies_during_a_run_is_reported() {
    let lab = Lab::new();
    let folder = temporary(&lab);
    let has_failover_begun = || {
        left_in(&folder).iter().any(|run| {
            let log = std::fs::read_to_string(run.join("old/log"));
            log.is_ok_and(|log| log.contains("FAILOVER requested"))
        })
    };

    // The load lasts long enough for a busy machine to send the signal.
    let mut scenario: Value = serde_json::from_str(&lab.read(CLEAN)).expect("a scenario");
    scenario["phases"]["load_until"] = "20s".into();
    lab.write(CLEAN, &scenario.to_string());

    for server in real_servers() {
        let child = lab
            .command(&[])
            .args(["live", "--server", &server, CLEAN])
            .env("TMPDIR", &folder)
            .stderr(Stdio::piped())
            .spawn()
            .expect("a program to run");

        wait_until("the failover begins", has_failover_begun);
        let one = i32::try_from(children_of(child.id())[0]).expect("a pid");
        kill_process(Pid::from_raw(one).expect("a pid"), Signal::KILL).expect("a signal");

        let ended = child.wait_with_output().expect("an end");
        let said = String::from_utf8_lossy(&ended.stderr);
        assert_eq!(ended.status.code(), Some(2), "{said}");
        assert!(said.contains("ended unexpectedly"), "{said}");
        assert!(said.contains("the last lines of"), "{said}");
    }
}

/// Agreements are reported. A reproducible difference is shrunk and saved.
#[test]
#[ignore = "needs real servers: run .ci/gates/real live_servers"]
fn random_scenarios_are_generated_run_live_and_shrunk() {
    let lab = Lab::new();
    for server in real_servers() {
        let random = |seeds: &str, more: &[&str]| {
            let mut arguments = vec!["random", "--server", &server, seeds];
            arguments.extend(["--json", "--out", "kept"]);
            arguments.extend(more);
            let ended = lab.run(&arguments);
            let report: Value = serde_json::from_str(&ended.stdout).expect("one object");
            (ended.code, report)
        };
        let (code, report) = random("0..2", &[]);
        assert_eq!((code, &report["agree"]), (0, &Value::from(2)), "{report:#}");
        // Redis does not redirect, so it differs from this version of the model.
        let (code, report) = random("0..1", &["--version", "8.0.0-rc1", "--tries", "3"]);
        assert_eq!(code, 1, "{report:#}");
        let smallest = &report["runs"][0]["random"]["smallest"];
        let file = smallest["file"].as_str().expect("a file");
        let (drawn, smaller) = (lab.read("kept/random-0.json"), lab.read(file));
        assert!(smaller.len() < drawn.len(), "{smaller}");
        assert_eq!(lab.run(&["list", file]).code, 0);
        let account = lab.read(&file.replace(".json", ".txt"));
        for part in ["differ", "Real servers:", "The model, seed 0:"] {
            assert!(account.contains(part), "{part}: {account}");
        }
    }
}

#[test]
#[ignore = "needs real servers: run .ci/gates/real live_servers"]
fn a_clean_failover_of_real_servers_agrees() {
    let lab = Lab::new();
    let folder = temporary(&lab);
    for server in real_servers() {
        let mut command = lab.command(&[
            "live", "--server", &server, CLEAN, "--json", "--record", "kept",
        ]);
        let ended = command
            .env("TMPDIR", &folder)
            .output()
            .expect("a program to run");
        let errors = String::from_utf8_lossy(&ended.stderr);
        let report: Value = serde_json::from_slice(&ended.stdout).expect("one object");
        assert_eq!(ended.status.code(), Some(0), "{errors}{report:#}");
        assert_eq!(report["agree"], 1, "{report:#}");
        assert_eq!(left_in(&folder), Vec::<PathBuf>::new());
        // The recording can be read back.
        let kept = report["runs"][0]["recording"]
            .as_str()
            .expect("a recording");
        assert!(lab.read(kept).lines().count() > 100, "{kept}");
    }
}

#[test]
#[ignore = "needs real servers: run .ci/gates/real live_servers"]
fn a_fixed_server_differs_from_the_buggy_model_in_real_time() {
    let lab = Lab::new();
    for server in real_servers() {
        let buggy = [SLOW, "--version", "8.0.0-rc1"];
        let ended = lab.run(&[&["live", "--server", &server], &buggy[..]].concat());
        assert_eq!(ended.code, 1, "{}", ended.stdout);
    }
}

/// Distributions are compared if there are enough runs. Otherwise the report says so.
#[test]
#[ignore = "needs real servers: run .ci/gates/real live_servers"]
fn several_runs_of_real_servers_are_aggregated() {
    let lab = Lab::new();
    for server in real_servers() {
        for (repeat, code) in [("2", "not_compared"), ("5", "agrees")] {
            let line = ["live", "--server", &server, CLEAN, "--repeat", repeat];
            let (ended, report) = lab.json(&line);
            assert_eq!(ended, 0, "{report:#}");
            let outcome = &report["together"][0]["observations"][0]["outcome"];
            assert!(outcome == code || outcome[code].is_object(), "{outcome}");
        }
    }
}
