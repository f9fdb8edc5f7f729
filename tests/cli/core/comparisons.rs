//! End-to-end tests of `rebound compare`.

use serde_json::Value;

use crate::ROOT;
use crate::sampling::few_or_more;
use crate::support::commands::assert_valid;
use crate::support::program::{CLEAN, Lab, SLOW, wait_until};

const PAIR: [&str; 2] = ["--versions", "8.0.0-rc1,merged"];

#[test]
fn a_comparison_matches_its_schema_and_is_the_same_for_any_number_of_threads() {
    let lab = Lab::new();
    let arguments = |jobs| {
        let fixed = ["compare", SLOW, CLEAN, "--seeds", "0..3"];
        [&fixed[..], &PAIR, &["--jobs", jobs]].concat()
    };
    let (code, one) = lab.json(&arguments("1"));
    assert_valid(&lab, "compare", &one);
    assert_eq!(code, 0, "a comparison judges nothing");
    let (_, two) = lab.json(&arguments("3"));
    assert_eq!(one, two);
    assert_eq!(one["schema"], "rebound.compare/1");
    assert_eq!(one["seeds"]["done"], 3);
    let slow = &one["scenarios"][0];
    assert_eq!(slow["scenario"], "handover-slow");
    let [first, merged] = [0, 1].map(|index| &slow["behaviours"][index]);
    assert_eq!(first["behaviour"], "8.0.0-rc1");
    assert_eq!(first["verdicts"]["flagged"], 3);
    assert_eq!(first["against_first"], Value::Null);
    assert_eq!(merged["verdicts"]["clean"], 3);
    assert_eq!(merged["against_first"]["flagged"]["mean"], -1.0);
    assert_eq!(merged["worst_seed"], Value::Null);
    assert_eq!(merged["findings"], serde_json::json!({}));
    let found = &first["findings"]["bounce"];
    assert_eq!(found["runs"], 3);
    let counts = (0..3).map(|seed| {
        let (_, run) = lab.json(&["run", SLOW, "--no-advice", "--seed", &format!("{seed}")]);
        run["findings_total"]["bounce"].as_u64().expect("a number")
    });
    let counts: Vec<u64> = counts.collect();
    let most = counts.iter().max().expect("three of them");
    let worst = counts.iter().position(|count| count == most);
    assert_eq!(found["findings"], counts.iter().sum::<u64>());
    assert_eq!(
        found["worst_seed"],
        worst.map(|seed| seed.to_string()).expect("a seed")
    );
}

/// A single behaviour gets the same metrics as several, but no differences.
#[test]
fn a_single_version_is_measured() {
    let lab = Lab::new();
    let arguments = ["compare", CLEAN, "--seeds", "0..2", "--versions", "8.1.3"];
    let (code, report) = lab.json(&arguments);
    assert_valid(&lab, "compare", &report);
    assert_eq!(code, 0);
    let columns = report["scenarios"][0]["behaviours"].as_array();
    let [column] = &columns.expect("columns")[..] else {
        panic!("{columns:?}");
    };
    assert_eq!(column["behaviour"], "8.1.3");
    assert_eq!(column["against_first"], Value::Null);
}

/// Returns the rows of a comparison of one seed.
fn rows(lab: &Lab, arguments: &[&str]) -> String {
    let (_, report) = lab.json(&[&["compare", "--seeds", "0..1"], arguments].concat());
    let columns = report["scenarios"][0]["behaviours"].as_array();
    let names = columns.expect("columns").iter();
    let names: Vec<&str> = names
        .filter_map(|column| column["behaviour"].as_str())
        .collect();
    names.join(",")
}

/// Writes a scenario in which a script swaps two nodes of `version`, and returns its path.
fn write_swap(lab: &Lab, version: &str) -> String {
    let path = format!("swap-{version}.yaml");
    let scenario = format!(
        r#"
name: swap
version: "{version}"
nodes: [{{name: a}}, {{name: b, replica_of: a}}]
clients: [{{name: web, library: valkey-go-redirect}}]
timeline:
  - {{at: 1s, do: {{command: {{node: b, run: [REPLICAOF NO ONE]}}}}}}
  - {{at: 1s, do: {{command: {{node: a, run: [REPLICAOF b 6379]}}}}}}
"#
    );
    lab.write(&path, &scenario);
    path
}

#[test]
fn the_default_rows_suit_the_version_of_the_scenario() {
    let lab = Lab::empty();
    for (version, expected) in [
        (
            "8.0.0-rc1",
            "8.0.0-rc1,state-check,pause-first,combined,merged,9.2.2",
        ),
        ("7.2", "7.2.17,9.2.2"),
        ("9.2", "9.2.2,9.2.2+epoch-redirect,9.2.2+bounce-guard"),
        // Without a cluster, the newest Redis has the same rules.
        ("redis-7.4", "redis-7.4,9.2.2"),
    ] {
        assert_eq!(rows(&lab, &[&write_swap(&lab, version)]), expected);
    }
}

#[test]
fn the_default_rows_repeat_no_version() {
    let lab = Lab::empty();
    let candidate = write_swap(&lab, "8.0.0-rc1");
    let release = write_swap(&lab, "8.0.1");
    assert_eq!(
        rows(&lab, &[&candidate, &release]),
        "8.0.0-rc1,8.0.1,state-check,pause-first,combined,9.2.2,8.0.14"
    );
}

/// A comparison and `run` report the same figures for a seed.
#[test]
fn figures_are_those_of_the_runs() {
    let lab = Lab::new();
    let arguments = ["compare", SLOW, "--seeds", "4..5"];
    let (_, report) = lab.json(&[&arguments[..], &PAIR].concat());
    for column in report["scenarios"][0]["behaviours"]
        .as_array()
        .expect("columns")
    {
        let name = column["behaviour"].as_str().expect("a name");
        let (_, run) = lab.json(&["run", SLOW, "--no-advice", "--seed", "4", "--version", name]);
        let figure = |name: &str| column["figures"][name]["max"].clone();
        assert_eq!(figure("redirects"), Value::Null, "no such figure");
        assert_eq!(figure("hops"), run["hops"]["total"], "{name}");
        assert_eq!(figure("bounces"), run["bounces"]["total"], "{name}");
        assert_eq!(figure("longest-chain"), run["hops"]["max_chain"], "{name}");
        assert_eq!(
            figure("flagged-clients"),
            run["clients"]["flagged"],
            "{name}"
        );
        assert_eq!(
            figure("connections-opened"),
            run["connections_opened"],
            "{name}"
        );
    }
}

#[test]
fn tables_are_laid_out_for_people_documents_and_spreadsheets() {
    let lab = Lab::new();
    let with = |layout| {
        let fixed = [
            "compare",
            SLOW,
            "--seeds",
            "0..2",
            "--table",
            layout,
            "--verbose",
        ];
        let ended = lab.run(&[&fixed[..], &PAIR].concat());
        assert_eq!((ended.code, ended.stderr.as_str()), (0, ""), "{layout}");
        ended.stdout
    };
    let terminal = with("terminal");
    for part in [
        "handover-slow, seeds 0..2\n",
        "runs flagged",
        "Difference from 8.0.0-rc1\n",
        "-100.0%",
        "(paired t)",
        "runs flagged by",
        "  merged: no finding in 2 runs. ",
    ] {
        assert!(terminal.contains(part), "{part}: {terminal}");
    }
    let markdown = with("markdown");
    assert!(markdown.contains("\n|  | 8.0.0-rc1 | merged |\n|---|--:|--:|\n"));
    assert!(
        markdown.contains("\n| runs flagged | 100% | 0% |\n"),
        "{markdown}"
    );
    let csv = with("csv");
    let mut lines = csv.lines();
    assert_eq!(
        lines.next(),
        Some("scenario,behaviour,figure,statistic,value")
    );
    assert!(
        lines.clone().all(|line| line.split(',').count() == 5),
        "{csv}"
    );
    let flagged = "handover-slow,merged,flagged,difference,-1";
    assert!(lines.any(|line| line == flagged), "{csv}");
}

/// A run that stopped early must not count as clean.
#[test]
fn a_run_that_exceeds_its_budget_is_not_reported_as_clean() {
    let lab = Lab::new();
    let mut plan: Value = serde_json::from_str(&lab.read(CLEAN)).expect("JSON");
    plan["budget"] = serde_json::json!({"max_events": 100});
    lab.write("short.json", &plan.to_string());
    let ended = lab.run(&[
        "compare",
        "short.json",
        "--seeds",
        "0..2",
        "--versions",
        "8.0.1,9.1",
    ]);
    let said = "  8.0.1: 2 runs, all inconclusive";
    assert!(ended.stdout.contains(said), "{}", ended.stdout);
}

const RESUME: [&str; 2] = ["--resume", "state.json"];

/// Compares two scenarios under two behaviours.
fn comparison(lab: &Lab, seeds: &str, more: &[&str]) -> Value {
    let fixed = ["compare", SLOW, CLEAN, "--seeds", seeds];
    let (code, report) = lab.json(&[&fixed[..], &PAIR, more].concat());
    assert_eq!(code, 0, "{report}");
    report
}

#[test]
fn a_resumed_comparison_equals_an_uninterrupted_one() {
    let lab = Lab::new();
    let seeds = few_or_more("3..6", "3..9");
    let whole = comparison(&lab, seeds, &[]);
    comparison(&lab, "3..5", &RESUME);
    assert_eq!(comparison(&lab, seeds, &RESUME), whole);
    // The checkpoint is complete, so nothing runs and the report is the same.
    assert_eq!(comparison(&lab, seeds, &RESUME), whole);
}

#[test]
fn a_checkpoint_of_another_comparison_is_refused() {
    let lab = Lab::new();
    comparison(&lab, "0..3", &RESUME);
    let state = lab.read("state.json");
    let refused = |arguments: &[&str], part: &str| {
        let ended = lab.run(&[&["compare"], arguments, &RESUME].concat());
        assert_eq!(ended.code, 2, "{part}: {}", ended.stderr);
        let begin = "rebound: cannot resume from state.json: ";
        assert!(ended.stderr.starts_with(begin), "{}", ended.stderr);
        assert!(ended.stderr.contains(part), "{part}: {}", ended.stderr);
    };
    let with = |seeds| [&[SLOW, CLEAN, "--seeds", seeds], &PAIR[..]].concat();
    refused(
        &[&[SLOW, "--seeds", "0..3"], &PAIR[..]].concat(),
        "for scenarios",
    );
    refused(
        &[SLOW, CLEAN, "--seeds", "0..3"],
        "for versions 8.0.0-rc1,merged",
    );
    refused(
        &with("1..9"),
        "for seeds 0..3, but this comparison is for seeds 1..9",
    );
    refused(&with("0..2"), "for seeds 0..3");
    let changed = |change: &dyn Fn(&mut Value)| {
        let mut other: Value = serde_json::from_str(&state).expect("JSON");
        change(&mut other);
        lab.write("state.json", &other.to_string());
    };
    changed(&|state| state["origin"]["model"] = Value::from("0"));
    refused(&with("0..3"), "the checksum does not match");
    let verdicts = "/content/scenarios/0/figures/columns/1/verdicts/clean";
    changed(&|state| *state.pointer_mut(verdicts).expect("there") = Value::from(7));
    refused(&with("0..3"), "the checksum does not match");
}

/// A comparison resumes to the same report, however it was stopped.
#[cfg(unix)]
#[test]
#[ignore = "large: compares seeds until the first periodic checkpoint, and then all of them again"]
fn an_interrupted_comparison_can_resume() {
    let lab = Lab::new();
    let mut command = std::process::Command::new(crate::support::program::binary());
    command.current_dir(lab.path(""));
    command.args(["compare", CLEAN, "--seeds", "0..1000000", "--jobs", "1"]);
    command.args(PAIR).args(RESUME);
    command
        .stdout(std::process::Stdio::piped())
        .stderr(std::process::Stdio::piped());
    let child = command.spawn().expect("a program to run");
    let verdicts = |state: &Value| {
        let verdicts = &state["content"]["scenarios"][0]["figures"]["columns"][0]["verdicts"];
        ["clean", "flagged"].map(|verdict| verdicts[verdict].as_u64().expect("a number"))
    };
    let state = || -> Value { serde_json::from_str(&lab.read("state.json")).expect("JSON") };
    wait_until("seeds are kept", || {
        lab.path("state.json").is_file() && verdicts(&state()) != [0, 0]
    });
    let kill = std::process::Command::new("kill")
        .args(["-INT", &child.id().to_string()])
        .status();
    assert!(kill.expect("kill").success());
    let ended = child.wait_with_output().expect("an end");
    let said = String::from_utf8_lossy(&ended.stderr);
    assert_eq!(ended.status.code(), Some(3), "{said}");
    assert!(
        said.contains("the same command continues from there"),
        "{said}"
    );
    let done: u64 = verdicts(&state()).iter().sum();
    assert!(done > 0);
    let text = String::from_utf8_lossy(&ended.stdout).replace(',', "");
    assert!(text.starts_with("The comparison stopped after"), "{text}");
    assert!(text.contains(&format!(" {done} run")), "{text}");
    let seeds = format!("0..{}", done + 2);
    let arguments = ["compare", CLEAN, "--seeds", &seeds];
    let whole = lab.json(&[&arguments[..], &PAIR].concat());
    assert_eq!(lab.json(&[&arguments[..], &PAIR, &RESUME].concat()), whole);
}

#[test]
fn stale_reads_are_counted_and_flagged_although_the_scenario_omits_the_check() {
    let lab = Lab::new();
    let own = std::path::Path::new(ROOT).join("scenarios/stale-reads.json");
    let text = std::fs::read_to_string(own).expect("a scenario");
    lab.write("shown.json", &text);
    let (code, run) = lab.json(&[
        "run",
        "shown.json",
        "--no-advice",
        "--seed",
        "2",
        "--version",
        "combined",
    ]);
    assert_eq!(code, 1);
    let found = run["findings_total"]["stale-read"].clone();
    assert!(found.as_u64() > Some(0), "{run}");
    let quiet = text.replace(r#""stale-read": {"enabled": true}"#, r#""stale-read": {}"#);
    assert_ne!(quiet, text);
    // No behaviour expects the check any more.
    let mut quiet: Value = serde_json::from_str(&quiet).expect("JSON");
    quiet["expect"] = Value::Array(Vec::new());
    lab.write("quiet.json", &quiet.to_string());
    for scenario in ["shown.json", "quiet.json"] {
        let pair = ["--versions", "combined,8.0.1"];
        let arguments = ["compare", scenario, "--seeds", "2..3"];
        let (_, report) = lab.json(&[&arguments[..], &pair].concat());
        let columns = &report["scenarios"][0]["behaviours"];
        let figure = |index: usize, name: &str| columns[index]["figures"][name]["max"].clone();
        assert_eq!(figure(0, "stale-reads"), found, "{scenario}");
        assert_eq!(figure(0, "runs-with-stale-reads"), 1);
        assert_eq!(figure(1, "stale-reads"), 0);
        assert_eq!(columns[0]["verdicts"]["flagged"], 1, "{scenario}");
        assert_eq!(columns[0]["findings"]["stale-read"]["runs"], 1);
    }

    let text = lab.shell("rebound compare quiet.json --seeds 2..3 --versions combined,8.0.1");
    let (_, next) = text.stdout.split_once("Next:\n").expect("a command");
    let repeated = lab.shell(next.lines().next().unwrap().trim());
    assert_eq!(repeated.code, 1, "{}", repeated.stdout);
}

#[test]
fn a_client_that_is_given_a_replica_may_read_stale_values() {
    let lab = Lab::empty();
    lab.write(
        "s.yaml",
        "name: s
nodes: [{name: a}, {name: b, replica_of: a}]
clients:
  - {name: reader, start: b, library: ioredis, workload: {mix: {get: 1}, keys: 1}}
  - {name: writer, start: a, library: ioredis, workload: {mix: {set: 1}, keys: 1}}
timeline: [{at: 1s, do: {clog: {from: b, to: a, both_ways: true, lasts: 1s}}}]
",
    );
    let (_, report) = lab.json(&["compare", "s.yaml", "--seeds", "1", "--versions", "8.1,9.1"]);
    let column = &report["scenarios"][0]["behaviours"][1];
    assert_eq!(column["verdicts"]["clean"], 1, "{column}");
    assert_eq!(column["figures"]["stale-reads"]["max"], 0);

    let replay = ["run", "s.yaml", "--no-advice"];
    assert_eq!(lab.json(&replay).0, 0);

    let stated = lab.read("s.yaml") + "checks: {stale-read: {enabled: true}}";
    lab.write("s.yaml", &stated);
    let (code, run) = lab.json(&replay);
    assert_eq!(code, 1, "{run}");
    assert_eq!(run["findings"][0]["check"], "stale-read");
}

#[test]
fn quiet_prints_the_verdicts_alone() {
    let lab = Lab::new();
    let arguments = ["compare", SLOW, "--seeds", "0..2", "--quiet"];
    let ended = lab.run(&[&arguments[..], &PAIR].concat());
    assert_eq!(
        ended.stdout,
        "handover-slow under 8.0.0-rc1, seeds 0..2: 0 clean, 2 flagged (100%: seeds 0, 1), 0 inconclusive\n\
         handover-slow under merged, seeds 0..2: 2 clean, 0 flagged (0%), 0 inconclusive\n"
    );

    let markdown = lab.run(&[&arguments[..], &PAIR, &["--table", "markdown"]].concat());
    assert_eq!(markdown.stdout.lines().count(), 2, "{}", markdown.stdout);
}

#[test]
fn a_finding_that_only_one_side_has_is_never_called_no_cost() {
    let lab = Lab::new();
    let (plain, fixed) = ("9.1", "9.1+idempotent-promotion");
    for (versions, is_worse) in [
        (format!("{fixed},{plain}"), true),
        (format!("{plain},{fixed}"), false),
    ] {
        let arguments = ["compare", "psync-reply-lost", "--seeds", "0..3"];
        let ran = lab.run(&[&arguments[..], &["--versions", &versions]].concat());
        let text = ran.stdout.split_whitespace().collect::<Vec<_>>().join(" ");
        assert_eq!(
            text.contains("new: two-primaries (0 seeds to 3"),
            is_worse,
            "{text}"
        );
    }
}
