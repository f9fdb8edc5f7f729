//! The commands that repeat a "without X" or a "with Y", and the nodes that keep their own version.
//! `tests/laws` tries the same on generated scenarios.

use serde_json::{Value, json};

use crate::support::commands::assert_valid;
use crate::support::deciding_facts::unwrapped;
use crate::support::program::Lab;

const LOSSY: &str = include_str!("counterfactuals/cause-without-loss.yaml");
const README: &str = include_str!("counterfactuals/failover.yaml");
const MIXED: &str = include_str!("counterfactuals/mixed-versions.yaml");

/// A slow client meets a slow hand-over. Its random fault and its losses belong to one path.
const FAULTY_PATH: &str = "
name: s
version: 8.0.0-rc1
nodes: [{name: old}, {name: new, replica_of: old}]
network:
  latency: 2ms
  paths: [{from: app, to: old, loss: 20%}]
clients: [{name: app, library: warm, workload: {mix: {get: 1}, pace: {closed: {workers: 1, think: 50ms}}}}]
timeline: [{at: 1s, do: {command: {node: old, run: [FAILOVER TIMEOUT 5000]}}}]
faults:
  may: [{between: [500ms, 501ms], lasts: [2s, 2s], do: {spike: {from: old, to: new, extra: 200ms}}}]
phases: {faults_until: 3s, load_until: 3s}";

fn lab_with(scenario: &str) -> Lab {
    let lab = Lab::empty();
    lab.write("s.yaml", scenario);
    lab
}

/// Returns the first command that follows `words` in a report.
fn command_after<'t>(text: &'t str, words: &str) -> &'t str {
    let (_, rest) = text
        .split_once(words)
        .unwrap_or_else(|| panic!("{words}: {text}"));
    let mut lines = rest.lines().map(str::trim);
    lines.find(|line| line.starts_with("rebound ")).expect(text)
}

fn report_of(lab: &Lab, command: &str) -> Value {
    let ended = lab.shell(&format!("{command} --json"));
    ended.stdout.parse().expect(&ended.stderr)
}

fn run_of(lab: &Lab, command: &str) -> Value {
    report_of(lab, &format!("{command} --no-advice"))
}

#[test]
fn cause_names_a_decisive_loss_although_the_run_without_all_of_them_loses_others() {
    let lab = lab_with(LOSSY);
    let text = lab.run(&["cause", "s.yaml", "--seed", "17"]).stdout;
    assert!(text.contains("the SYN-ACK from r1 to p"), "{text}");

    let lossless = command_after(&text, "Without any loss, it has no such finding:");
    assert!(lossless.contains("--set loss=0%"), "{text}");
    for command in [
        lossless,
        command_after(&text, "Without it, the run has no such finding"),
        command_after(&text, "The finding disappears without this step:"),
    ] {
        assert_eq!(run_of(&lab, command)["verdict"], "clean", "{command}");
    }
}

#[test]
#[ignore = "large: searches the lost packets of 50 clients"]
fn cause_agrees_with_a_lossless_run_of_the_readme() {
    let lab = lab_with(README);
    let text = lab.run(&["cause", "s.yaml", "--seed", "5"]).stdout;
    assert!(text.contains("this one is decisive"), "{text}");

    let lossless = run_of(&lab, "rebound run s.yaml --seed 5 --set loss=0%");
    let extent = &lossless["causes"]["bounce"]["hand-over"];
    let stated = format!("Without any loss, it has {} finding", extent["findings"]);
    assert!(text.contains(&stated), "{extent}: {text}");
}

#[test]
fn the_commands_of_cause_remove_the_losses_of_a_path_and_a_random_fault() {
    let lab = lab_with(FAULTY_PATH);
    let text = lab.run(&["cause", "s.yaml"]).stdout;

    let lossless = command_after(&text, "Without any loss");
    run_of(&lab, &format!("{lossless} --record lossless.json"));
    assert!(!lab.read("lossless.json").contains("-losses"), "{text}");

    let mut lines = text.lines().map(str::trim);
    let without_fault = lines
        .find(|line| line.contains(" happens 1'"))
        .expect(&text);
    let replay = lab.shell(&without_fault.replace("rebound run", "rebound replay"));
    let original = lab.run(&["replay", "s.yaml"]);
    assert!(original.stdout.contains("FAULT"), "{}", original.stdout);
    assert!(
        replay.stdout.contains("FAILOVER") && !replay.stdout.contains("FAULT"),
        "{}",
        replay.stdout
    );
}

#[test]
fn the_commands_of_cause_follow_its_schedule() {
    let lab = lab_with(FAULTY_PATH);
    lab.run(&[
        "run",
        "s.yaml",
        "--no-advice",
        "--record",
        "a schedule.json",
    ]);
    let (_, cause) = lab.json(&["cause", "s.yaml", "--schedule", "a schedule.json"]);
    assert_valid(&lab, "cause", &cause);

    let losses = &cause["losses"];
    let command = losses["without_any_command"].as_str().unwrap();
    assert!(
        command.ends_with("--schedule 'a schedule.json'"),
        "{command}"
    );
    let found = &run_of(&lab, command)["causes"]["bounce"]["hand-over"];
    assert_eq!(found, &losses["without_any"]);
}

#[test]
fn a_run_and_its_page_say_how_to_remove_the_step_that_it_depends_on() {
    let needless_step =
        "  - {at: 4s, do: {command: {node: new, run: [CONFIG SET repl-timeout 50]}}}\nphases:";
    let lab = lab_with(&MIXED.replace("phases:", needless_step));
    let text = lab.run(&["run", "s.yaml", "--no-advice", "--html", "page.html"]);
    let sentence = "`--set without=timeline.0` removes it.";
    assert!(
        unwrapped(&text.stdout).contains(sentence),
        "{}",
        text.stdout
    );

    let verbose = lab
        .run(&["run", "s.yaml", "--no-advice", "--verbose"])
        .stdout;
    let command = command_after(&verbose, "To run it without");
    assert_eq!(run_of(&lab, command)["verdict"], "clean");
    assert!(lab.read("page.html").contains(command));
}

#[test]
fn a_run_does_not_depend_on_a_step_for_which_another_stands_in() {
    let lab = lab_with(
        "
name: s
version: '9.1'
nodes: [{name: a}]
clients: [{name: app, library: valkey-py-redirect, workload: {mix: {set: 1}, commands: 3}, arrive: 1s}]
timeline:
  - {at: 100ms, do: {command: {node: a, run: [CONFIG SET min-replicas-to-write 1]}}}
  - {at: 200ms, do: {command: {node: a, run: [CONFIG SET min-replicas-to-write 2]}}}",
    );
    let text = lab.run(&["run", "s.yaml", "--no-advice"]).stdout;
    assert!(
        text.contains("NOREPLICAS") && !text.contains("depends on"),
        "{text}"
    );

    let cause = lab.run(&["cause", "s.yaml"]).stdout;
    for command in [
        command_after(&text, "To run it without the other steps:"),
        command_after(&cause, "No single step"),
    ] {
        assert!(command.contains("--set without=timeline."), "{command}");
        assert_eq!(run_of(&lab, command)["errors"]["NOREPLICAS"], 3);
    }
}

#[test]
fn bisect_names_a_node_with_its_own_version_and_the_command_that_varies_it() {
    let lab = lab_with(MIXED);
    let text = lab.run(&["bisect", "s.yaml", "--seed", "1"]).stdout;
    assert!(
        text.contains("`old` keeps its own version, 8.0.0-rc1"),
        "{text}"
    );
    assert!(text.contains("fix it       unknown"), "{text}");

    let varied = report_of(&lab, command_after(&text, "To vary the version"));
    assert_valid(&lab, "bisect", &varied);
    let row = |name: &str| {
        let mut rows = varied["tried"].as_array().unwrap().iter();
        rows.find(|row| row["behaviour"] == name).expect(name)
    };
    assert_eq!(row("8.0.0-rc1")["runs"], 1);
    assert_eq!(row("8.0.1")["runs"], 0);
    assert_eq!(varied["own_versions"], Value::Null);

    for (name, flagged) in [
        ("8.0.0-rc1 with while_in_progress of 8.0.0", 0),
        ("8.0.0 with while_in_progress of 8.0.0-rc1", 1),
    ] {
        let sweep = run_of(&lab, row(name)["command"].as_str().unwrap());
        assert_eq!(sweep["verdicts"]["flagged"], flagged, "{name}");
    }
}

#[test]
fn every_form_of_a_comparison_names_a_node_with_its_own_version() {
    let lab = lab_with(MIXED);
    let compare = "rebound compare s.yaml --seeds 0..1 --versions 8.0.1,9.1";
    let sentence = "keeps its own version, 8.0.0-rc1, in every row.";

    let text = lab.shell(&format!("{compare} --html page.html")).stdout;
    assert!(
        text.contains(sentence) && !text.contains("No version is clean"),
        "{text}"
    );
    let command = command_after(&text, "To vary the version");
    let page = lab.read("page.html");
    assert!(page.contains(sentence) && page.contains(command));

    let markdown = lab.shell(&format!("{compare} --table markdown")).stdout;
    assert!(
        markdown.contains(sentence) && markdown.contains(command),
        "{markdown}"
    );
    assert!(
        lab.shell(&format!("{compare} --table csv"))
            .stderr
            .contains(sentence)
    );

    let varied = lab.shell(command).stdout;
    assert!(
        varied.contains("Every run is clean under 8.0.1, 9.1."),
        "{varied}"
    );
}

#[test]
fn a_comparison_names_the_versions_of_overrides_restarts_and_sentinels() {
    let lab = lab_with(
        "
name: s
nodes: [{name: a}, {name: b, replica_of: a}]
sentinel: {version: '8.0'}
timeline:
  - {at: 100ms, do: {crash: {node: b}}}
  - {at: 200ms, do: {restart: {node: b, version: '9.1'}}}
phases: {faults_until: 1s, load_until: 1s}",
    );
    let compare = "rebound compare s.yaml --seeds 0..1 --versions 9.0,9.1 --set a:version=8.1";
    let report = report_of(&lab, compare);
    assert_valid(&lab, "compare", &report);

    let own = &report["tables"][0]["own_versions"];
    let sentinels = json!({"process": "sentinel", "version": "8.0", "source": "sentinels"});
    assert_eq!(
        own["processes"],
        json!([
            {"process": "a", "version": "8.1.13", "source": "node"},
            {"process": "b", "version": "9.1.5", "source": "restart"},
            sentinels,
        ])
    );

    let nodes = report_of(&lab, own["vary_nodes"].as_str().unwrap());
    assert_eq!(
        nodes["tables"][0]["own_versions"]["processes"],
        json!([sentinels])
    );
    let releases = report_of(&lab, own["vary_sentinels"].as_str().unwrap());
    assert_eq!(
        releases["tables"][0]["rows"][1]["label"],
        "sentinel:version=9.0"
    );
}

#[test]
fn an_unknown_part_or_rule_is_an_error_that_names_the_valid_ones() {
    let lab = lab_with(MIXED);
    for (options, expected) in [
        (
            ["--set", "without=timeline.1"],
            "expected timeline.0 to timeline.0",
        ),
        (["--set", "old:without=loss"], "expected it without a name"),
        (
            ["--version", "9.1 with speed of 8.0"],
            "a rule that `rebound bisect` prints",
        ),
    ] {
        let ended = lab.run(&[&["run", "s.yaml"], &options[..]].concat());
        assert_eq!(ended.code, 2, "{}", ended.stdout);
        assert!(ended.stderr.contains(expected), "{}", ended.stderr);
    }
}
