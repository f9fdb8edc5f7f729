//! `rebound check`: expectations, regression seeds, and keeping them.

use std::sync::LazyLock;

use serde_json::{Value, json};

use crate::support::commands::assert_valid;
use crate::support::program::{CANARY, Lab};

#[test]
#[ignore = "large: checks every expectation of three scenarios five times"]
fn every_expectation_is_one_item() {
    let lab = Lab::light();
    let arguments = ["check", "--seeds-per-scenario", "1"];
    let (code, report) = lab.json(&arguments);
    assert_valid(&lab, "check", &report);
    assert_eq!((code, &report["totals"]["failed"]), (0, &json!(0)));
    let items = report["items"].as_array().expect("a list");
    let of = |name: &str| {
        let named = |item: &&Value| item["scenario"].as_str().is_some_and(|s| s.contains(name));
        items.iter().filter(named).count()
    };
    // There is one item for each behaviour that a file's expectations name.
    for scenario in ["canary", "clean-failover", "handover-slow"] {
        let file: Value = serde_json::from_str(&lab.read(&format!("scenarios/{scenario}.json")))
            .expect("the scenario is JSON");
        let expectations = file["expect"].as_array().expect("expectations");
        let versions = expectations
            .iter()
            .map(|e| e["versions"].as_array().expect("versions").len());
        assert_eq!(of(scenario), versions.sum::<usize>(), "{scenario}");
    }
    let jobs = |n| lab.json(&[&arguments[..], &["--jobs", n]].concat());
    assert_eq!(jobs("1"), jobs("3"));
    let short = lab.run(&arguments);
    assert_eq!(short.code, code);
    assert!(!short.stdout.contains("passed  "), "{}", short.stdout);
    let text = lab.run(&[&arguments[..], &["--passed"]].concat());
    for item in items {
        assert_eq!(item["kind"], "expectation");
        assert!(
            text.stdout
                .contains(item["expected"].as_str().expect("words"))
        );
        assert_eq!(item["replay"].is_null(), item["outcome"] == "passed");
    }
}

/// Creates the folder `kept` with one regression seed that matches the current run, then applies
/// `change` to it.
fn with_regression(lab: &Lab, change: impl Fn(&mut Value)) {
    static RUN: LazyLock<Value> = LazyLock::new(|| {
        let arguments = ["run", CANARY, "--seed", "7", "--no-advice"];
        Lab::new().json(&arguments).1
    });

    let run = &*RUN;
    let findings = run["findings_total"].as_object().expect("counts");
    let mut entry = json!({
        "scenario": format!("../{CANARY}"),
        "behaviour": run["behaviour"],
        "seed": "7",
        "verdict": run["verdict"],
        "findings": findings.keys().collect::<Vec<_>>(),
        "trace_hash": run["trace_hash"],
        "note": "a test"
    });
    change(&mut entry);
    let file = json!({ "schema": "rebound.regressions/1", "regressions": [entry] });
    assert_valid(lab, "regressions", &file);
    lab.write("kept/regressions.json", &file.to_string());
}

#[test]
fn a_regression_passes_drifts_or_fails() {
    let lab = Lab::new();
    let check = ["check", "--scenarios", "kept"];
    with_regression(&lab, |_| {});
    let (code, report) = lab.json(&check);
    assert_eq!((code, &report["totals"]["passed"]), (0, &json!(1)));
    with_regression(&lab, |entry| entry["trace_hash"] = json!("0".repeat(32)));
    let (code, report) = lab.json(&check);
    assert_eq!(
        (code, &report["items"][0]["outcome"]),
        (6, &json!("drifted"))
    );
    with_regression(&lab, |entry| entry["verdict"] = json!("inconclusive"));
    let (code, report) = lab.json(&check);
    assert_eq!(
        (code, &report["items"][0]["outcome"]),
        (1, &json!("failed"))
    );
    let text = lab.run(&check);
    assert!(
        text.stdout.contains("replay  rebound replay"),
        "{}",
        text.stdout
    );
}

#[test]
fn keeping_makes_a_drifted_regression_pass() {
    let lab = Lab::new();
    with_regression(&lab, |entry| entry["trace_hash"] = json!(""));
    let kept = lab.run(&["check", "--scenarios", "kept", "--keep"]);
    assert_eq!(kept.code, 0);
    assert!(kept.stderr.contains("kept "), "{}", kept.stderr);
    let before = lab.read("kept/regressions.json");
    assert_eq!(lab.json(&["check", "--scenarios", "kept"]).0, 0);
    let again = lab.run(&["check", "--scenarios", "kept", "--keep"]);
    assert_eq!((again.code, again.stderr.as_str()), (0, ""));
    assert_eq!(lab.read("kept/regressions.json"), before);
}

#[test]
fn an_entry_of_another_model_version_says_so() {
    let lab = Lab::new();
    with_regression(&lab, |entry| {
        entry["trace_hash"] = json!("0".repeat(32));
        entry["model"] = json!("1");
    });
    let ended = lab.run(&["check", "--scenarios", "kept"]);
    assert_eq!(ended.code, 6);
    let note = "in model version 1 (now ";
    assert!(ended.stdout.contains(note), "{}", ended.stdout);
}

#[test]
fn a_kept_entry_reproduces_its_finding_after_the_seed_has_lost_it() {
    let lab = Lab::empty();
    // Only seeds that draw the crash have a finding.
    let scenario = json!({
        "name": "rare", "version": "8.0.1", "nodes": [{"name": "a"}],
        "faults": {"may": [{"chance": "50%", "between": ["1s", "2s"], "do": {"crash": {"node": "a"}}}]}
    });
    lab.write("scenarios/rare.json", &scenario.to_string());
    let first_seed_with = |code| {
        let mut seeds = (0..20).map(|seed| seed.to_string());
        let seed = seeds.find(|seed| lab.run(&["run", "rare", "--seed", seed, "-q"]).code == code);
        seed.unwrap_or_else(|| panic!("{}", lab.run(&["run", "rare"]).stderr))
    };
    let mut file = json!({"schema": "rebound.regressions/1", "regressions": [{
        "scenario": "rare.json", "behaviour": "8.0.1", "seed": first_seed_with(1),
        "verdict": "flagged", "findings": [], "trace_hash": "", "note": ""
    }]});
    lab.write("scenarios/regressions.json", &file.to_string());
    assert_eq!(lab.run(&["check", "--keep"]).code, 0);
    file = serde_json::from_str(&lab.read("scenarios/regressions.json")).expect("JSON");
    assert_valid(&lab, "regressions", &file);

    // A new model version gives a seed another run, as a change of seed does here.
    file["regressions"][0]["seed"] = json!(first_seed_with(0));
    file["regressions"][0]["trace_hash"] = json!("0".repeat(32));
    lab.write("scenarios/regressions.json", &file.to_string());
    let (code, report) = lab.json(&["check"]);
    assert_eq!(code, 6, "{report}");
    let replayed = lab.shell(report["items"][0]["replay"].as_str().expect("a command"));
    assert_eq!((replayed.code, &*replayed.stderr), (1, ""));
    assert_eq!(lab.run(&["check", "--keep"]).code, 0);
    assert!(
        lab.read("scenarios/regressions.json")
            .contains("no-primary")
    );
    assert_eq!(lab.run(&["check"]).code, 0);

    let entry = file["regressions"][0].as_object_mut().expect("an entry");
    entry.remove("schedule");
    entry.remove("further_runs");
    lab.write("scenarios/regressions.json", &file.to_string());
    assert_eq!(lab.run(&["check"]).code, 1);
}

/// A failed expectation names the seed to look at.
#[test]
fn a_broken_expectation_is_shown() {
    let lab = Lab::new();
    let mut scenario: Value = serde_json::from_str(&lab.read(CANARY)).expect("JSON");
    scenario["expect"] = json!([{"versions": ["8.0.1"], "verdict": "clean"}]);
    lab.write("kept/broken.json", &scenario.to_string());
    let ended = lab.run(&["check", "--scenarios", "kept", "--seeds-per-scenario", "2"]);
    assert_eq!((ended.code, ended.stderr.as_str()), (1, ""));
    let out = &ended.stdout;
    assert!(out.starts_with(
        "FAILED   kept/broken.json under 8.0.1, seeds 0..2: expected every run clean"
    ));
    assert!(out.contains("2 of 2 runs flagged, longest chain "), "{out}");
    assert!(
        out.contains("rebound replay kept/broken.json --seed 0 --version 8.0.1"),
        "{out}"
    );
    assert!(out.ends_with("0 passed, 0 drifted, 1 failed\n"), "{out}");
}

#[test]
fn nothing_to_check_is_not_a_success() {
    let lab = Lab::new();
    lab.write("empty/readme.txt", "");
    let ended = lab.run(&["check", "--scenarios", "empty"]);
    assert_eq!(ended.code, 4);
    assert!(ended.stderr.starts_with("rebound: nothing to check"));
}

/// If an entry names something that does not exist, the error points at the entry.
#[test]
fn mistakes_in_entries_name_the_regression_file() {
    let lab = Lab::new();
    lab.write("broken.json", "{\"nodes\": 5}");
    for (field, value, part) in [
        ("scenario", "none.json", "kept/none.json: cannot be read"),
        ("scenario", "", "is a directory"),
        ("scenario", "../broken.json", "kept/../broken.json:1:"),
        ("behaviour", "8.0.1b", "no version \"8.0.1b\""),
        ("seed", "seven", "found \"seven\", expected a seed"),
    ] {
        with_regression(&lab, |entry| entry[field] = json!(value));
        let ended = lab.run(&["check", "--scenarios", "kept"]);
        assert_eq!(ended.code, 2, "{field}: {}", ended.stderr);
        let text = lab.read("kept/regressions.json");
        let column = text.find(&format!("\"{field}\":")).expect("a field") + field.len() + 4;
        let place = format!("rebound: kept/regressions.json:1:{column}: regressions[0].{field}: ");
        assert!(
            ended.stderr.starts_with(&place),
            "{place}: {}",
            ended.stderr
        );
        assert!(ended.stderr.contains(part), "{part}: {}", ended.stderr);
    }
}

#[test]
fn a_broken_regression_file_is_an_error() {
    let lab = Lab::new();
    for (text, part) in [
        ("{}", "not a file of regression seeds"),
        (
            r#"{"schema":"x","regressions":[]}"#,
            "expected \"rebound.regressions/1\"",
        ),
    ] {
        lab.write("kept/regressions.json", text);
        let ended = lab.run(&["check", "--scenarios", "kept"]);
        assert_eq!(ended.code, 2);
        assert!(ended.stderr.contains(part), "{}", ended.stderr);
    }
}

#[test]
fn the_printed_command_keeps_one_run_that_a_plain_check_finds() {
    let lab = Lab::empty();
    lab.run(&["scenarios", "canary", "-o", "own.json"]);
    let options = "--seeds 5..6 --version 9.1 --set count=1 --set latency=20ms --set loss=1%";
    for scenario in ["canary", "own.json", "./own.json"] {
        let text = lab
            .shell(&format!("rebound sweep {scenario} {options} --no-advice"))
            .stdout;
        let keep = text.lines().find(|line| line.contains("--keep"));
        let kept = lab.shell(keep.expect(&text));
        assert!(kept.stdout.starts_with("1 passed"), "{}", kept.stderr);
    }
    let passed = |arguments: &[&str]| lab.json(arguments).1["totals"]["passed"].take();
    assert_eq!(passed(&["check"]), 2);
    lab.shell("cp -r scenarios copy");
    assert_eq!(passed(&["check", "scenarios", "copy"]), 4);
}

#[test]
fn a_long_schedule_has_its_own_file_for_as_long_as_it_is_needed() {
    let lab = Lab::new();
    let choices = Value::from_iter((1..20).map(|draw| (format!("a think {draw}"), "1ns")));
    with_regression(&lab, |entry| entry["schedule"] = choices.clone());
    assert_eq!(lab.run(&["check", "kept", "--keep"]).code, 0);
    let file: Value = serde_json::from_str(&lab.read("kept/regressions.json")).unwrap();
    let name = file["regressions"][0]["schedule_file"].as_str().unwrap();
    assert_eq!(lab.read(&format!("kept/{name}")), format!("{choices}\n"));
    for (name, code) in [("schedules/absent.json", 2), ("../s.json", 2), (name, 0)] {
        with_regression(&lab, |entry| {
            entry["scenario"] = json!("clean-failover");
            entry["behaviour"] = json!("9.1");
            entry["schedule_file"] = json!(name);
        });
        assert_eq!(lab.run(&["check", "kept", "--keep"]).code, code);
    }
    assert!(!lab.path("kept").join(name).exists());
}

#[test]
fn commands_that_keep_seeds_at_once_lose_none() {
    let lab = crate::support::overwriting::lab();
    let ended = lab.shell(
        "for seed in 1 2 3 4 4; do rebound check s.yaml --keep --seed $seed -j 1 & done; wait",
    );

    let file: Value = serde_json::from_str(&lab.read("scenarios/regressions.json")).unwrap();
    let entries = file["regressions"].as_array().unwrap();
    let mut seeds: Vec<_> = entries.iter().map(|entry| entry["seed"].as_str()).collect();
    seeds.sort_unstable();
    assert_eq!(seeds, ["1", "2", "3", "4"].map(Some), "{}", ended.stderr);
    assert_eq!(lab.json(&["check"]).1["totals"]["passed"], 4);
}
