//! The names of libraries that only stored files may still have.

use rebound_sim::scenario::{hash_with, load};
use rebound_stored::checksum;
use serde_json::{Value, json};

use crate::support::program::Lab;
use crate::support::removed_libraries::{REMOVED, SCENARIO, lab};

fn run(lab: &Lab, options: &[&str]) -> Value {
    let line = [&["run", "s.yaml", "--no-advice"], options].concat();
    lab.json(&line).1
}

#[test]
fn a_stored_scenario_runs_with_the_successor_in_either_format() {
    for name in REMOVED {
        let expected = run(&lab(&name.replace("-plain", "")), &[]);
        assert_eq!(run(&lab(name), &[])["trace_hash"], expected["trace_hash"]);
    }

    let former = ["--set", "defaults=former"];
    let stated = [&former[..], &["--set", "library=valkey-go"]].concat();
    let report = run(&lab("valkey-go-plain"), &former);
    assert_eq!(
        report["trace_hash"],
        run(&lab("jedis"), &stated)["trace_hash"]
    );
}

#[test]
fn a_kept_seed_runs_with_the_successor_and_is_kept_once() {
    let lab = lab("valkey-go-redirect");
    let today = ["--set", "library=valkey-go"];
    let keep = [&["check", "s.yaml", "--keep", "--seed", "1"], &today[..]].concat();
    assert_eq!(lab.run(&keep).code, 0);

    let kept = lab.read("scenarios/regressions.json");
    let stored = kept.replace("library=valkey-go", "library=valkey-go-plain");
    assert_ne!(stored, kept);
    lab.write("scenarios/regressions.json", &stored);

    let (code, checked) = lab.json(&["check"]);
    assert_eq!(code, 0, "{checked}");
    assert_eq!(checked["totals"]["passed"], 1);

    assert_eq!(lab.run(&keep).code, 0);
    assert_eq!(
        lab.read("scenarios/regressions.json")
            .matches("library=")
            .count(),
        1
    );
}

#[test]
fn a_seed_that_was_kept_under_the_former_defaults_still_follows_no_redirect() {
    let lab = lab("jedis");
    let report = run(
        &lab,
        &["--set", "defaults=former", "--set", "library=valkey-go"],
    );
    let findings: Vec<_> = report["findings_total"]
        .as_object()
        .unwrap()
        .keys()
        .collect();
    let entry = json!({
        "scenario": "s.yaml", "set": ["library=valkey-go-plain"], "behaviour": "8.0.0-rc1",
        "seed": "1", "verdict": "flagged", "findings": findings,
        "trace_hash": report["trace_hash"], "note": "", "model": "21",
    });
    let file = json!({"schema": "rebound.regressions/1", "regressions": [entry]});
    lab.write("regressions.json", &file.to_string());

    let (code, checked) = lab.json(&["check", "--scenarios", "."]);
    assert_eq!(code, 0, "{checked}");
    assert_eq!(checked["totals"]["passed"], 1);
}

/// Rewrites the checkpoint of `--set library=valkey-go` as an earlier release wrote it for the name
/// `valkey-go-plain`. A stored one would not outlive the model version.
fn store_removed_name(lab: &Lab) {
    let plan = load(&lab.path("s.yaml")).expect("a scenario");
    let [current, stored] = ["library=valkey-go", "library=valkey-go-plain"];
    let hash = |text: &str| format!("{:032x}", hash_with(plan.hash, &[text]));

    let text = lab.read("state.json");
    let text = text
        .replace(current, stored)
        .replace(&hash(current), &hash(stored));
    let file: Value = serde_json::from_str(&text).expect("a checkpoint");
    let sum = checksum::of_text(Some(&file["origin"]), &text).expect("a content");
    lab.write(
        "state.json",
        &text.replace(file["checksum"].as_str().unwrap(), &sum),
    );
}

#[test]
fn a_checkpoint_is_resumed_with_the_successor_unless_its_scenario_has_changed() {
    for (library, code) in [("jedis", 1), ("ioredis", 2)] {
        let lab = lab("jedis");
        let sweep = |seeds| {
            let line =
                "sweep s.yaml --set library=valkey-go --resume state.json --no-advice --seeds";
            lab.run(&line.split(' ').chain([seeds]).collect::<Vec<_>>())
        };
        sweep("0..1");
        store_removed_name(&lab);

        lab.write("s.yaml", &SCENARIO.replace("LIBRARY", library));
        let ended = sweep("0..2");
        assert_eq!(ended.code, code, "{}", ended.stderr);
    }
}
