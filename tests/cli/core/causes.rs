//! `rebound shrink`, `rebound cause`, and the commands that read their results.

use serde_json::Value;

use crate::sampling::each_in_ci;
use crate::support::commands::assert_valid;
use crate::support::inputs::assert_refused;
use crate::support::program::{CLEAN, Lab, SLOW};

/// A run that has the bounce by chance, as one in a few hundred seeds does.
const RARE: [&str; 4] = ["--seed", "25", "--version", "8.0.0-rc1"];

#[test]
fn every_command_takes_a_shrunk_run() {
    let lab = Lab::new();
    let ended = lab.run(&["shrink", SLOW, "--seed", "1", "--out", "small/one.json"]);
    assert_refused(&ended, &["cannot write small/one.json"]);
    lab.write("small/notes.txt", "");
    let ended = lab.run(&["shrink", SLOW, "--seed", "1", "--out", "small/one.json"]);
    assert_eq!(ended.code, 0, "{}", ended.stderr);
    assert!(
        ended
            .stdout
            .contains("after        1 client, 2 nodes, 1 step, 0 choices, 1 command")
    );
    let last = ended.stdout.lines().last().expect("a last line");
    assert_eq!(last, "rebound replay small/one.json --seed 1");
    assert_eq!(lab.shell(last).code, 1);
    let value = serde_json::from_str(&lab.read("small/one.json")).expect("JSON");
    assert_valid(&lab, "scenario", &value);
    let cases = [
        (&["run", "small/one.json", "--seed", "7"][..], 1),
        (&["sweep", "small/one.json", "--seeds", "0..3"], 1),
        (&["report", "small/one.json", "--out", "page.html"], 0),
        (
            &["check", "--scenarios", "small", "--seeds-per-scenario", "2"],
            0,
        ),
        (&["cause", "small/one.json", "--seed", "1"], 0),
        (&["shrink", "small/one.json", "--seed", "1"], 0),
    ];
    for (arguments, code) in each_in_ci(5, cases) {
        let ended = lab.run(arguments);
        assert_eq!(ended.code, code, "{arguments:?}: {}", ended.stderr);
    }
}

#[test]
#[ignore = "slow: searches for the cause of a rare run four times"]
fn a_cause_is_reported_and_marked() {
    let lab = Lab::new();
    let (code, cause) = lab.json(&[&["cause", CLEAN][..], &RARE].concat());
    assert_eq!(code, 0);
    assert_valid(&lab, "cause", &cause);
    assert_ne!(cause["turns"], serde_json::json!([]));
    let length = |list: &Value| list.as_array().map_or(0, Vec::len);
    let decisive = length(&cause["needed_steps"])
        + length(&cause["needed_choices"])
        + length(&cause["losses"]["decisive"]);
    assert!(decisive > 0, "{cause}");
    let (code, shrunk) = lab.json(&[&["shrink", CLEAN][..], &RARE].concat());
    assert_eq!(code, 0);
    assert_valid(&lab, "shrink", &shrunk);

    let story = lab.run(&[&["replay", CLEAN, "--cause"][..], &RARE].concat());
    let marks = story.stdout.lines().filter(|line| line.contains("DECIDES"));
    assert_eq!(marks.count(), decisive);
    let only = [
        &[
            "replay", CLEAN, "--cause", "--kind", "cause", "--format", "json",
        ][..],
        &RARE,
    ];
    let lines = lab.run(&only.concat()).stdout;
    assert_eq!(lines.lines().count(), decisive);
    for line in lines.lines() {
        let line: Value = serde_json::from_str(line).expect("JSON");
        assert_valid(&lab, "replay", &line);
    }
    let page = [
        &["report", CLEAN, "--cause", "--out", "page.html"][..],
        &RARE,
    ]
    .concat();
    assert_eq!(lab.run(&page).code, 0);
    let page = lab.read("page.html");
    assert!(page.contains("Cause of bounce"));
    assert!(page.contains("<a href=\"#t=1000000000ns\">at 1s, run FAILOVER"));
    assert!(!page.contains("continuations"));
}

#[test]
fn a_cause_leads_with_the_decisive_step_and_claims_no_certainty() {
    let text = Lab::new().run(&["cause", SLOW, "--seed", "1"]).stdout;
    let first_statement = text.split("\n\n").nth(1).expect(&text);
    assert!(
        first_statement.starts_with("The finding disappears without"),
        "{text}"
    );
    assert!(first_statement.contains("FAILOVER"), "{text}");
    for word in ["inevitable", "continuation", "not needed"] {
        assert!(!text.contains(word), "{text}");
    }
}

#[test]
fn a_run_without_a_finding_cannot_be_explained() {
    let lab = Lab::new();
    lab.run(&["run", SLOW, "--no-advice", "--record", "slow.json"]);
    lab.write(
        "other.json",
        r#"{"name": "other", "nodes": [{"name": "alone"}]}"#,
    );
    for (arguments, parts) in [
        (
            &["shrink", CLEAN, "--seed", "1"][..],
            &["seed 1 of clean-failover", "is clean"][..],
        ),
        (&["cause", CLEAN, "--seed", "1"], &["is clean"]),
        (&["replay", CLEAN, "--seed", "1", "--cause"], &["is clean"]),
        (
            &["shrink", SLOW, "--seed", "1", "--check", "lost-write"],
            &["no finding of lost-write: expected bounce"],
        ),
        (
            &["shrink", SLOW, "--seed", "1", "--check", "bonce"],
            &["bonce", "bounce"],
        ),
        (
            &["run", "other.json", "--schedule", "slow.json"],
            &[
                "none of the schedule's",
                "for handover-slow under 8.0.0-rc1",
            ],
        ),
    ] {
        assert_refused(&lab.run(arguments), parts);
    }
}

#[test]
fn a_schedule_of_another_version_reports_its_mismatches() {
    let lab = Lab::new();
    lab.run(&["run", SLOW, "--no-advice", "--record", "slow.json"]);
    let mut recorded: Value = serde_json::from_str(&lab.read("slow.json")).expect("JSON");
    recorded["choices"]["gone/0 think 1"] = "1ms".into();
    lab.write("slow.json", &recorded.to_string());
    let ended = lab.run(&["run", SLOW, "--no-advice", "--schedule", "slow.json"]);
    assert_eq!(ended.code, 1);
    assert!(
        ended.stdout.contains("never used: gone/0 think 1"),
        "{}",
        ended.stdout
    );
    recorded["choices"]["think"] = 1.into();
    lab.write("slow.json", &recorded.to_string());
    let ended = lab.run(&["run", SLOW, "--no-advice", "--schedule", "slow.json"]);
    assert_refused(&ended, &["slow.json is not a schedule", "names no choice"]);
}
