//! Expectations that name real servers, and the files that `rebound check` skips.

use serde_json::{Value, json};

use crate::support::commands::assert_valid;
use crate::support::overwriting::SCENARIO;
use crate::support::program::Lab;

const REASON: &str = "all expectations are about real servers; pass --server PATH";

fn write_scenario(lab: &Lab, name: &str, expect: Value) {
    let scenario = json!({
        "name": name,
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        "phases": {"faults_until": "100ms", "load_until": "100ms"},
        "expect": expect,
    });
    lab.write(&format!("scenarios/{name}.json"), &scenario.to_string());
}

/// Returns the exit code and the JSON of a `check`, which explains a doubt on standard error.
fn checked(lab: &Lab, line: &str) -> (i32, Value) {
    let ended = lab.shell(&format!("rebound {line} --json"));
    (ended.code, serde_json::from_str(&ended.stdout).unwrap())
}

#[test]
fn the_model_ignores_expectations_of_servers_and_every_format_names_what_was_skipped() {
    let lab = Lab::empty();
    let real = json!({"servers": ["valkey"], "reason": "a defect", "verdict": "flagged"});
    write_scenario(&lab, "real", json!([real]));
    let nothing = lab.run(&["check"]);
    assert_eq!(nothing.code, 4, "{}", nothing.stderr);
    let listed = format!("skipped  {REASON}\n         scenarios/real.json\n");
    assert!(nothing.stdout.contains(&listed), "{}", nothing.stdout);

    write_scenario(&lab, "both", json!([real, {"verdict": "clean"}]));
    let line = "check --junit out.xml --sarif out.sarif --summary out.md --html out.html";
    let (code, report) = checked(&lab, line);
    assert_eq!((code, &report["totals"]["passed"]), (3, &json!(1)));
    let skipped = json!([{"file": "scenarios/real.json", "reason": REASON}]);
    assert_eq!(report["skipped"], skipped);
    assert_valid(&lab, "check", &report);
    lab.write("check.json", &report.to_string());
    assert_eq!(
        lab.run(&["report", "check.json", "--out", "again.html"])
            .code,
        0
    );
    for file in ["out.xml", "out.sarif", "out.md", "out.html", "again.html"] {
        let text = lab.read(file);
        assert!(
            text.contains("expectations are about real servers"),
            "{file}: {text}"
        );
    }
    assert!(lab.read("out.xml").contains("<skipped "));
}

#[test]
fn a_wrong_expectation_of_servers_is_named() {
    let lab = Lab::empty();
    let valid = json!({"servers": ["valkey"], "reason": "a defect", "verdict": "clean"});
    for (field, value, message) in [
        (
            "servers",
            json!(["9.1"]),
            "expect[0].servers[0]: found \"9.1\"",
        ),
        ("servers", json!([]), "at least one server"),
        ("servers", Value::Null, "add \"servers\""),
        ("reason", Value::Null, "no \"reason\""),
        ("verdict", Value::Null, "no \"verdict\""),
        ("versions", json!(["9.1"]), "write an entry for each"),
        ("skip", json!(true), "no run to judge"),
    ] {
        let mut entry = valid.clone();
        entry[field] = value;
        write_scenario(&lab, "wrong", json!([entry]));
        let ended = lab.run(&["check"]);
        assert_eq!(ended.code, 2, "{entry}");
        assert!(ended.stderr.contains(message), "{}", ended.stderr);
    }
}

/// Runs a `check` that is left in doubt, and returns what it says in each format.
fn every_format(lab: &Lab) -> Vec<String> {
    let text = lab
        .shell("rebound check --junit out.xml --sarif out.sarif --summary out.md --html out.html");
    assert_eq!(text.code, 3, "{}", text.stderr);
    crate::support::validators::junit(&lab.read("out.xml"));
    crate::support::validators::sarif(&lab.read("out.sarif"));

    let json = lab.shell("rebound check --json --annotations");
    assert_valid(lab, "check", &serde_json::from_str(&json.stdout).unwrap());
    let annotations = json.stderr.lines().filter(|line| line.starts_with("::"));

    let mut outputs = vec![text.stdout, json.stdout, annotations.collect()];
    outputs.extend(["out.xml", "out.sarif", "out.md", "out.html"].map(|file| lab.read(file)));
    outputs
}

#[test]
fn a_file_with_nothing_to_check_is_named_in_every_format() {
    let lab = Lab::empty();
    write_scenario(&lab, "expecting", json!([{"verdict": "clean"}]));
    write_scenario(&lab, "forgotten", json!([]));
    write_scenario(&lab, "kept", json!([]));
    lab.write("scenarios/compose.yml", "services: {}\n");
    lab.shell("rebound check kept --keep --seed 1");

    for output in every_format(&lab) {
        assert!(
            output.contains("forgotten.json") && output.contains("compose.yml"),
            "{output}"
        );
    }
    assert_eq!(
        checked(&lab, "check").1["skipped"]
            .as_array()
            .unwrap()
            .len(),
        2
    );
}

#[test]
fn a_seed_of_another_version_has_a_warning_until_its_command_is_run() {
    let lab = Lab::empty();
    lab.write("my s.yaml", &SCENARIO.replace("8.0.0-rc1", "'9.1'"));
    lab.shell("rebound check 'my s.yaml' --keep --seed 1 --set hz=20");
    assert_eq!(lab.json(&["check"]).1["warnings"], Value::Null);

    lab.write("my s.yaml", SCENARIO);
    for output in every_format(&lab) {
        assert!(output.contains("8.0.0-rc1"), "{output}");
    }

    let (_, report) = checked(&lab, "check");
    lab.shell(report["warnings"][0]["command"].as_str().unwrap());
    let ended = lab.shell("rebound check --junit out.xml --summary out.md");
    assert!(!ended.stdout.contains("warning"), "{}", ended.stdout);
    assert_eq!(ended.code, 0, "{}", ended.stderr);
    let junit = lab.read("out.xml");
    assert_eq!(junit.matches("still flagged, as recorded").count(), 2);
    let summary = lab.read("out.md");
    assert!(summary.contains("Still flagged, as recorded: 2 seeds"));
}

#[test]
fn a_chosen_version_has_no_warning_until_the_scenario_changes() {
    let lab = Lab::empty();
    lab.write("s.yaml", SCENARIO);
    lab.shell("rebound check s.yaml --keep --seed 1 --version 9.1");
    assert_eq!(lab.json(&["check"]).1["warnings"], Value::Null);

    lab.write("s.yaml", &SCENARIO.replace("8.0.0-rc1", "8.0.1"));
    assert!(lab.run(&["check"]).stdout.contains("now names 8.0.1"));
}
