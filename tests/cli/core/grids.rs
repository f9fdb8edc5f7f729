//! End-to-end tests of `rebound compare` with several `--vary`, and with `--versions` beside them.

use serde_json::{Value, json};

use crate::support::commands::assert_valid;
use crate::support::program::Lab;

/// A hand-over that stalls for a second, while clients arrive.
const SCENARIO: &str = "
name: stalled
version: '9.1'
nodes: [{name: old}, {name: new, replica_of: old}]
clients:
  - name: app
    count: 12
    start: old
    library: warm
    arrive: {from: 1s, to: 2500ms}
    workload: {mix: {get: 1, set: 1}, pace: {closed: {workers: 1, think: 100ms}}}
timeline:
  - {at: 1s, do: {command: {node: old, run: ['FAILOVER TO new 6379']}}}
  - when: {node: old, failover_state: failover-in-progress}
    do: {clog: {from: old, to: new, lasts: 1s}}
phases: {faults_until: 4s, load_until: 6s}
rules:
  refuse: {hand-over: error TRYAGAIN}
  read: {hand-over reads: serve}
";

const GRID: &str = "compare s.yaml --vary library=warm,no-capa --vary rule=none,refuse \
                    --versions 8.0.0-rc1,9.1";

fn lab() -> Lab {
    let lab = Lab::empty();
    lab.write("s.yaml", SCENARIO);
    lab
}

fn report(lab: &Lab, command: &str) -> Value {
    lab.json(&command.split_whitespace().collect::<Vec<_>>()).1
}

/// Returns the output of a command, with one space between its words.
fn words(lab: &Lab, command: &str) -> String {
    let ended = lab.shell(&format!("rebound {command}"));
    assert_eq!(ended.stderr, "", "{command}");
    let words: Vec<&str> = ended.stdout.split_whitespace().collect();
    words.join(" ")
}

fn rows(report: &Value) -> &[Value] {
    report["tables"][0]["rows"].as_array().expect("rows")
}

#[test]
fn a_rule_competes_only_with_the_rules_for_the_same_library_and_version() {
    let lab = lab();
    let grid = report(&lab, &format!("{GRID} --seeds 0..10 --jobs 2"));
    assert_valid(&lab, "compare", &grid);
    assert_eq!(rows(&grid).len(), 8);

    // Each case is the comparison of its rules alone.
    let alone = "compare s.yaml --vary rule=none,refuse --set library=warm --seeds 0..10 --jobs 1";
    let alone = report(&lab, alone);
    for (in_grid, alone) in rows(&grid)[4..6].iter().zip(rows(&alone)) {
        assert_eq!(in_grid["standing"]["case"], "library=warm version=9.1.5");
        for field in ["/groups", "/against_first", "/standing/beaten_by"] {
            assert_eq!(in_grid.pointer(field), alone.pointer(field), "{field}");
        }
    }

    // The merged fix only waits. The release candidate bounces, so errors are a trade-off there.
    let beaten_by = |row: usize| &rows(&grid)[row]["standing"]["beaten_by"];
    assert_eq!(beaten_by(5), &json!(["rule=none"]));
    for row in [0, 1, 4] {
        assert_eq!(beaten_by(row), &json!([]), "{row}");
    }
}

#[test]
fn a_shorter_wait_of_reads_is_a_gain_and_a_risk_of_stale_reads_is_a_price() {
    let command = "compare s.yaml --vary rule=none,read,state-check --seeds 0..10";
    let report = report(&lab(), command);
    let beaten_by = |row: usize| &rows(&report)[row]["standing"]["beaten_by"];

    assert_eq!(beaten_by(0), &json!([]));
    // It has errors, but unlike the merged fix it answers reads at once.
    assert_eq!(beaten_by(2), &json!(["rule=read"]));
}

#[test]
fn every_format_leads_with_the_unbeaten_rows_and_their_prices() {
    let lab = lab();
    let grid = "compare s.yaml --vary rule=none,refuse,read --vary library=warm,no-capa --seeds 8";
    let terminal = words(&lab, &format!("{grid} --html page.html"));
    let markdown = words(&lab, &format!("{grid} --table markdown"));

    for text in [terminal, markdown, lab.read("page.html")] {
        let (lead, _) = text.split_once("bounced").expect("a table");
        assert!(lead.contains("No choice is clean in every case."), "{text}");
        let row = "rule=read: no finding in 8 runs. Price: read outage";
        assert!(lead.contains(row), "{text}");
        assert!(lead.contains("possible stale reads"), "{text}");
    }

    let csv = words(&lab, &format!("{grid} --table csv"));
    assert!(csv.contains("rule=read library=warm,beaten-by,count,0"));
    assert!(csv.contains("rule=refuse library=warm,beaten-by,count,1"));
}

#[test]
fn a_rule_that_no_request_met_is_not_called_clean() {
    let grid = "compare s.yaml --vary rule=none,refuse --versions 8.1,9.1 --seeds 2";
    let late = r#"--set 'arrive={"from":"4s","to":"4500ms"}'"#;
    let text = words(&lab(), &format!("{grid} {late}"));
    for part in [
        "It takes 6 seeds",
        "No choice is clean in every case",
        "Left out, because a part of the rule never ran: rule=refuse",
    ] {
        assert!(text.contains(part), "{text}");
    }
}

#[test]
fn a_grid_without_a_beaten_row_lists_none() {
    let text = words(&lab(), &format!("{GRID} --seeds 0..3"));
    assert!(text.contains("The seeds are too few to rank"), "{text}");
    assert!(
        !text.contains("unbeaten") && !text.contains("Price"),
        "{text}"
    );
}

#[test]
fn the_risk_of_stale_reads_depends_on_the_library_and_the_version() {
    let lab = lab();
    let grid = "compare s.yaml --vary rule=none,refuse --vary library=warm,no-capa \
                --versions 7.2.7,9.1 --seeds 0..1 --set stale-read=no";
    let report = report(&lab, grid);
    let risky = rows(&report)
        .iter()
        .filter(|row| row["allows_stale_reads"] == true);
    let labels: Vec<&str> = risky.filter_map(|row| row["label"].as_str()).collect();
    assert_eq!(labels.len(), 3, "{labels:?}");
    assert!(labels.contains(&"rule=none library=no-capa version=9.1.5"));

    let note = format!(
        "possible under {}: the demoted primary answers reads. These runs could not rule them out.",
        labels.join(", ")
    );
    let text = words(&lab, grid);
    assert!(text.contains(&note), "{text}");
}

#[test]
fn the_command_of_each_row_repeats_its_run() {
    let lab = lab();
    let grid = format!("{GRID} --seeds 3..4");
    let text = lab.shell(&format!("rebound {grid} --verbose")).stdout;
    let commands: Vec<&str> = (text.lines())
        .filter_map(|line| line.strip_prefix("  rebound "))
        .collect();
    assert_eq!(commands.len(), 8, "{text}");

    let compared = report(&lab, &grid);
    for (row, command) in commands.into_iter().enumerate() {
        let run = report(&lab, &format!("{command} --no-advice"));
        let results = &compared["scenarios"][row]["behaviours"][0];
        assert_eq!(run["groups"], results["groups"], "{command}");
    }
}

#[test]
fn a_grid_that_is_too_large_or_varies_a_key_twice_is_refused() {
    let lab = lab();
    let many = "=1,2,3,4,5,6,7,8,9,10";
    let keys = ["hz", "count", "repl-timeout"];
    let large = keys.map(|key| format!("--vary {key}{many}")).join(" ");
    for (options, expected) in [
        (&*large, "1,000 rows"),
        ("--vary hz=1,2 --vary hz=3,4", "hz is varied twice"),
        ("--vary hz=1,2 --versions 9.1,9.1", "named twice"),
    ] {
        let ended = lab.shell(&format!("rebound compare s.yaml {options}"));
        assert_eq!(ended.code, 2, "{options}");
        assert!(ended.stderr.contains(expected), "{}", ended.stderr);
    }
}
