//! `rebound mutate`: the injected defects that scenarios detect.

use serde_json::{Value, json};

use crate::support::commands::assert_valid;
use crate::support::inputs::assert_refused;
use crate::support::program::{CLEAN, Lab, SLOW};

/// One defect for each outcome.
const FOUR: &[&str] = &[
    "--seeds",
    "0..2",
    "--broken",
    "never-promoted,version-unsaid,second-vote,thrown-out-early",
];

#[test]
fn the_defects_that_a_scenario_detects_are_listed() {
    let lab = Lab::light();
    // The latency bounds the redirect storm that a replica causes if it is never promoted.
    let mut scenario: Value = serde_json::from_str(&lab.read(CLEAN)).expect("JSON");
    scenario["network"] = json!({"latency": "10ms"});
    lab.write(CLEAN, &scenario.to_string());

    let (code, report) = lab.json(&[&["mutate", CLEAN], FOUR].concat());
    assert_eq!(code, 0);
    assert_valid(&lab, "mutate", &report);
    let broken = &report["scenarios"][0]["broken"];
    for (place, outcome) in ["noticed", "unseen", "not-reached", "not-broken"]
        .into_iter()
        .enumerate()
    {
        assert_eq!(broken[place]["outcome"], outcome, "{broken}");
    }
    let text = lab.run(&[&["mutate", CLEAN], FOUR].concat());
    assert_eq!((text.code, text.stderr.as_str()), (0, ""));
    let first = "clean-failover under 8.0.1, seeds 0..2: 1 detected, 1 survived, 1 not reached\n";
    assert!(text.stdout.starts_with(first), "{}", text.stdout);
    let quiet = lab.run(&[&["mutate", CLEAN, "--quiet"], FOUR].concat());
    assert_eq!(quiet.stdout, first);
    // A detected defect can be reproduced.
    let seed = broken[0]["seed"].as_str().expect("a seed");
    let version = "8.0.1 but never-promoted";
    let (code, run) = lab.json(&[
        "run",
        CLEAN,
        "--seed",
        seed,
        "--version",
        version,
        "--no-advice",
    ]);
    assert_eq!((code, &run["behaviour"]), (1, &Value::from(version)));
}

#[test]
fn the_results_of_several_scenarios_are_combined() {
    let lab = Lab::light();
    let both = ["mutate", CLEAN, SLOW, "--version", "8.0.1"];
    let ended = lab.run(&[&both, FOUR].concat());
    assert_eq!((ended.code, ended.stderr.as_str()), (0, ""));
    for part in [
        "2 scenarios, seeds 0..2: 1 of 3 defects detected\n",
        "\n  never-promoted               2, clean-failover\n",
        "\n  version-unsaid               The handshake omits `REPLCONF version`.\n",
        "\n  second-vote\n",
    ] {
        assert!(ended.stdout.contains(part), "{part}: {}", ended.stdout);
    }
}

/// A scenario detects no defect if it has no expectations, or if they allow any result.
#[test]
fn a_scenario_that_cannot_fail_says_so() {
    let lab = Lab::light();
    lab.write(
        "idle.json",
        r#"{"name": "idle", "version": "8.0.0-rc1", "nodes": [{"name": "a"}]}"#,
    );
    let mut lenient: Value = serde_json::from_str(&lab.read(CLEAN)).expect("JSON");
    let anything = json!({"share": {"least_per_mille": 0, "most_per_mille": 1000}});
    lenient["expect"] = json!([{"verdict": anything}]);
    lab.write("lenient.json", &lenient.to_string());
    for (scenario, part) in [
        (
            "idle.json",
            "0 detected, 0 survived, 3 not reached\n  The scenario has no",
        ),
        ("lenient.json", "0 detected, 2 survived, 1 not reached\n"),
    ] {
        let ended = lab.run(&[&["mutate", scenario], FOUR].concat());
        assert_eq!(ended.code, 1, "{scenario}: {}", ended.stderr);
        assert!(ended.stdout.contains(part), "{part}: {}", ended.stdout);
    }
}

#[test]
fn an_expectation_that_fails_without_any_defect_is_reported_first() {
    let lab = Lab::light();
    let mut wrong: Value = serde_json::from_str(&lab.read(SLOW)).expect("JSON");
    wrong["expect"] = json!([{"verdict": "clean"}]);
    lab.write("wrong.json", &wrong.to_string());
    let ended = lab.run(&[&["mutate", "wrong.json", CLEAN], FOUR].concat());
    assert_eq!(ended.code, 1, "{}", ended.stderr);
    let first = "handover-slow under 8.0.0-rc1, seeds 0..2: fails its expectations without any \
                 defect\n  \
                 expected every run clean\n  found 2 of 2 runs flagged";
    assert!(ended.stdout.starts_with(first), "{}", ended.stdout);
    assert!(
        ended
            .stdout
            .contains("\n1 scenario, seeds 0..2: 1 of 3 defects detected\n")
    );
}

#[test]
fn a_misspelt_defect_gets_the_nearest_name() {
    let lab = Lab::new();
    let ended = lab.run(&["mutate", CLEAN, "--broken", "never-promotd"]);
    assert_refused(&ended, &["never-promotd", "nearest: \"never-promoted\""]);
    let ended = lab.run(&["run", CLEAN, "--version", "8.0.1 but never-promotd"]);
    assert_refused(&ended, &["no defect", "nearest: \"never-promoted\""]);
}

#[test]
fn a_scenario_that_needs_real_servers_is_refused() {
    let lab = Lab::empty();
    let step = r#"{"when": {"node": "a", "logs": "Ready"}, "do": {"crash": {"node": "a"}}}"#;
    let scenario = format!(r#"{{"name": "s", "nodes": [{{"name": "a"}}], "timeline": [{step}]}}"#);
    lab.write("s.json", &scenario);
    let ended = lab.run(&["mutate", "s.json"]);
    assert_eq!(ended.code, 2);
    let said = &ended.stderr;
    assert!(
        said.contains("timeline[0]") && said.contains("only into the model"),
        "{said}"
    );
}
