//! Summaries say each thing once, and start with what matters.

use serde_json::json;

use crate::sampling::each_in_ci;
use crate::support::program::Lab;

#[test]
fn a_finding_that_lasted_is_dated_by_its_start() {
    let text = Lab::empty()
        .run(&["run", "target-crash-in-progress", "--fail-on", "scenario"])
        .stdout;
    assert!(
        text.contains("\nno-primary from 1.32s for 13.7s (owner: scenario)\n"),
        "{text}"
    );
    assert_eq!(text.matches("stuck-client").count(), 1, "{text}");
}

#[test]
fn a_shard_is_not_said_to_lose_the_primary_of_another() {
    let (_, report) = Lab::empty().json(&["run", "cluster-refused-after-restart", "--no-advice"]);
    let mut findings = report["findings"]
        .as_array()
        .unwrap()
        .iter()
        .map(|finding| finding["why"].as_str().unwrap());
    let why = findings
        .find(|why| why.starts_with("The shard of `c` "))
        .unwrap();
    assert!(why.contains("when `c` died"), "{why}");
}

#[test]
fn a_diagram_has_one_row_for_the_lost_writes_of_a_client() {
    let lab = Lab::empty();
    let rows = |extent| {
        let line = format!(
            "rebound replay sentinel-classic --format mermaid --client app/1 --from 3s --until 4s {extent}"
        );
        lab.shell(&line).stdout.matches("lost-write").count()
    };
    assert_eq!(rows("--story"), 1);
    assert!(rows("--all") > 1);
}

#[test]
fn a_stored_run_is_drawn_after_its_built_in_scenario_was_reworded() {
    let lab = Lab::empty();
    for (field, value, is_drawn) in [
        ("description", json!("Older words."), true),
        ("network", json!({"latency": "3ms"}), false),
    ] {
        let (_, mut scenario) = lab.json(&["scenarios", "counter-sent-twice"]);
        scenario[field] = value;
        lab.write("old.json", &scenario.to_string());
        lab.write("run.json", &lab.json(&["run", "old.json"]).1.to_string());
        let draw = "rebound report run.json --out run.html";
        assert_eq!(lab.shell(draw).code, 0);
        assert_eq!(
            lab.read("run.html").contains("What happened to"),
            is_drawn,
            "{field}"
        );
        let named = lab.shell(&format!("{draw} --scenario counter-sent-twice"));
        assert_eq!(named.code, if is_drawn { 0 } else { 2 }, "{}", named.stderr);
    }
}

#[test]
fn a_restart_that_only_delays_the_decisive_step_is_no_cause() {
    let lab = Lab::empty();
    let scenario = "
name: s
version: '9.1'
nodes: [{name: a}, {name: b, replica_of: a}]
clients: [{name: app, count: 1, library: valkey-java-redirect}]
timeline:
  - {at: 1s, do: {terminate: {node: b}}}
  - {then: true, wait_for: {node: b, is: stopped}, do: {restart: {node: b}}}
  - {then: true, after: 1s, do: {command: {node: a, run: [REPLICAOF b 6379]}}}
phases: {faults_until: 3s, load_until: 4s}";
    lab.write("s.yaml", scenario);

    let (_, report) = lab.json(&["run", "s.yaml", "--no-advice"]);
    assert_eq!(report["required_steps"][0]["steps"], serde_json::json!([2]));
}

#[test]
fn the_steps_of_a_finding_are_those_of_its_own_shard() {
    let text = Lab::empty()
        .run(&[
            "run",
            "cluster-refused-after-restart",
            "--fail-on",
            "scenario",
        ])
        .stdout;
    assert!(text.contains("The shard of `b` had no primary"), "{text}");
    let steps = text
        .lines()
        .find(|line| line.contains("with only this step"));
    assert!(steps.unwrap().contains("`crash b`"), "{text}");
}

#[test]
fn a_heading_covers_the_longest_outage_that_its_finding_names() {
    let text = Lab::empty()
        .run(&["run", "cluster-forgotten-alive", "--no-advice"])
        .stdout;
    assert!(text.contains("no-primary from 1.00s for 10.1s"), "{text}");
    assert!(text.contains("no commands for up to 10.1s"), "{text}");
}

#[test]
fn only_a_client_that_kept_trying_has_never_recovered() {
    let cases = [
        ("cluster-blocked-clients", false),
        ("name-moves", true),
        ("target-crash-in-progress", true),
    ];
    for (scenario, kept_trying) in each_in_ci(2, cases) {
        let (_, report) = Lab::empty().json(&["run", scenario, "--no-advice"]);
        let text = Lab::empty().run(&["run", scenario]).stdout;
        assert_eq!(text.contains("never recovered"), kept_trying, "{text}");
        assert_eq!(report["harm"]["unrecovered_clients"] != 0, kept_trying);
    }
}

#[test]
fn check_says_that_a_passing_seed_is_still_flagged() {
    let lab = Lab::empty();
    lab.write("s.json", &Lab::new().read(crate::support::program::CANARY));
    let text = lab.shell("rebound check s.json --keep --seed 1").stdout;
    assert!(
        text.contains("Still flagged, as recorded: 1 seed."),
        "{text}"
    );

    // A stored result has that fact in a field, so its page does not depend on the item's wording.
    let (_, mut report) = lab.json(&["check", "s.json"]);
    assert_eq!(report["still_flagged"], json!([0]));
    report["items"][0]["found"] = json!("reworded");
    lab.write("check.json", &report.to_string());
    lab.run(&["report", "check.json", "--out", "check.html"]);
    let page = lab.read("check.html");
    assert!(page.contains("Still flagged, as recorded: 1 seed."));
}
