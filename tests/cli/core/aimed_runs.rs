//! A default `sweep` or `check` aims runs at coincidences, and reports their findings as rare.

use serde_json::Value;

use crate::support::commands::assert_valid;
use crate::support::program::Lab;
use crate::support::stated_rules::rebound;

/// The reader meets the hand-over in about one seed of 40,000.
const RARE: &str = r#"
name: rare
version: 8.0.0-rc1
nodes: [{name: old}, {name: new, replica_of: old}]
network: {latency: 20us}
clients: [{name: reader, library: warm, workload: {mix: {get: 1}, pace: {closed: {think: 10s}}}}]
timeline: [{at: 200ms, do: {command: {node: old, run: [FAILOVER TIMEOUT 10000]}}}]
phases: {load_until: 1400ms}
"#;

fn lab_with(scenario: &str) -> Lab {
    let lab = Lab::empty();
    lab.write("rare.yaml", scenario);
    lab
}

fn report(lab: &Lab, line: &str) -> Value {
    let ended = lab.shell(&format!("rebound {line} --json"));
    serde_json::from_str(&ended.stdout).expect(&ended.stderr)
}

#[test]
fn every_command_takes_the_aimed_run_of_a_sweep() {
    let lab = lab_with(RARE);
    let swept = lab.shell("rebound sweep rare.yaml --no-advice");
    assert_eq!(swept.code, 1, "{}", swept.stdout);
    let text = swept.stdout.replace('\n', " ");
    assert!(text.contains("a rare finding, bounce, which none of 700 ordinary seeds has"));
    assert!(text.contains("the GET of reader/0 reaches a server, 1us after `old` begins"));

    let replay = swept.stdout.lines().last().unwrap();
    let run = replay.strip_prefix("rebound replay ").unwrap();
    for (command, code, expected) in [
        ("replay", 1, "BOUNCE"),
        ("cause", 0, "without=reader/0 think 1"),
        ("shrink --out small.json", 0, "BOUNCE"),
        ("check --keep", 0, "Still flagged"),
    ] {
        let ended = lab.shell(&format!("rebound {command} {run}"));
        assert_eq!(ended.code, code, "{command}: {}", ended.stderr);
        assert!(ended.stdout.contains(expected), "{}", ended.stdout);
    }
    assert_eq!(rebound(&lab, "run small.json --no-advice").0, 1);
    assert_eq!(rebound(&lab, "check --version 9.1").0, 0);
}

#[test]
fn named_seeds_have_no_aimed_runs_and_the_same_figures() {
    let lab = lab_with(RARE);
    let aimed = report(&lab, "sweep rare.yaml --no-advice");
    let plain = report(&lab, "sweep rare.yaml --seeds 0..700");
    assert_valid(&lab, "sweep", &aimed);

    assert_eq!(aimed["aimed"]["findings"][0]["check"], "bounce");
    assert_eq!(plain["aimed"], Value::Null);
    for field in ["digest", "verdicts", "findings", "commands"] {
        assert_eq!(aimed[field], plain[field], "{field}");
    }
}

#[test]
fn shards_and_jobs_give_the_report_of_one_sweep() {
    let lab = lab_with(RARE);
    let whole = report(&lab, "sweep rare.yaml --no-advice -j1");
    for shard in [1, 2] {
        let line =
            format!("sweep rare.yaml --no-advice -j3 --shard {shard}/2 --resume {shard}.json");
        assert_eq!(rebound(&lab, &line).0, i32::from(shard == 1));
    }
    assert_eq!(report(&lab, "merge 2.json 1.json --no-advice"), whole);
}

#[test]
fn a_rare_finding_counts_like_others_for_owners_baselines_and_junit() {
    let lab = lab_with(RARE);
    let sweep = |options| rebound(&lab, &format!("sweep rare.yaml --no-advice {options}")).0;
    assert_eq!(sweep("--fail-on client"), 0);
    assert_eq!(sweep("--fail-on servers --junit out.xml"), 1);
    assert!(lab.read("out.xml").contains("choose=reader/0 think 1="));

    lab.write(
        "known.json",
        &report(&lab, "sweep rare.yaml --no-advice").to_string(),
    );
    lab.write(
        "clean.json",
        &report(&lab, "sweep rare.yaml --seeds 0..700").to_string(),
    );
    assert_eq!(sweep("--since known.json"), 0);
    assert_eq!(sweep("--since clean.json"), 1);
}

#[test]
fn an_aimed_run_breaks_never_and_clean_but_no_share() {
    let share = "verdict: {share: {least_per_mille: 0, most_per_mille: 0}}";
    for (expectation, code) in [
        (format!("{{{share}}}"), 0),
        (format!("{{{share}, never: [lost-write]}}"), 0),
        (format!("{{{share}, never: [bounce]}}"), 1),
        ("{verdict: clean}".to_owned(), 1),
        (
            "{versions: ['9.1'], verdict: clean, never: [bounce]}".to_owned(),
            0,
        ),
    ] {
        let lab = lab_with(&format!("{RARE}expect: [{expectation}]"));
        let (actual, text) = rebound(&lab, "check rare.yaml");
        assert_eq!(actual, code, "{expectation}: {text}");
        assert_eq!(
            text.contains("choose=reader/0 think 1="),
            code == 1,
            "{text}"
        );
    }
}

#[test]
fn a_window_that_no_allowed_run_meets_stays_untested() {
    // A pause lasts for at most twelve times its mean.
    let scenario = RARE.replace("{think: 10s}}", "{think: 1ms}}, commands: 2");
    let lab = lab_with(&format!(
        "{scenario}expect: [{{verdict: clean, never: [bounce]}}]"
    ));

    let (code, text) = rebound(&lab, "check rare.yaml");
    assert_eq!(code, 3, "{text}");
    assert!(
        text.contains("no rare run that the scenario allows"),
        "{text}"
    );
}

#[test]
fn an_aimed_run_can_be_the_only_test_of_a_rule() {
    let lab = lab_with(&format!("{RARE}rule: {{hand-over reads: hold}}"));
    assert_eq!(rebound(&lab, "sweep rare.yaml --seeds 0..700").0, 3);
    assert_eq!(rebound(&lab, "sweep rare.yaml").0, 0);
}

#[test]
fn a_malformed_chosen_value_is_refused() {
    let lab = lab_with(RARE);
    for value in [
        "reader/0 think 1",
        "reader/0 think=1s",
        "reader/0 think 1=soon",
    ] {
        let ended = lab.run(&["run", "rare.yaml", "--set", &format!("choose={value}")]);
        assert_eq!(ended.code, 2, "{value}");
        assert!(ended.stderr.contains("--set choose"), "{}", ended.stderr);
    }
}
