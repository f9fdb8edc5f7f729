//! A pass says what it has tested, and no command passes what it has not.

use serde_json::Value;

use crate::support::program::Lab;

/// A failover whose hand-over lasts for about 100 ms.
const PAIR: &str = r#"
name: pair
version: "9.1"
nodes: [{name: old}, {name: new, replica_of: old}]
network: {latency: 50ms}
clients:
  - {name: web, count: 4, library: warm, workload: {mix: {get: 1}}}
  - {name: jobs, count: 2, library: warm, workload: {mix: {set: 1}}}
timeline: [{at: 1s, do: {command: {node: old, run: [FAILOVER TIMEOUT 5000]}}}]
phases: {faults_until: 2s, load_until: 3s}
"#;

fn lab_with(scenario: &str) -> Lab {
    let lab = Lab::empty();
    lab.write("scenarios/pair.yaml", scenario);
    lab
}

/// Runs Rebound, and returns what it prints as one line.
#[track_caller]
fn expect(lab: &Lab, line: &str, code: i32) -> String {
    let ended = lab.shell(&format!("rebound {line}"));
    let printed = ended.stdout + &ended.stderr;
    assert_eq!(ended.code, code, "{line}: {printed}");
    printed.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn report(lab: &Lab, line: &str) -> Value {
    let ended = lab.shell(&format!("rebound {line} --json"));
    serde_json::from_str(&ended.stdout).expect(&ended.stderr)
}

#[test]
fn the_requests_of_the_phases_add_up_to_the_commands() {
    let lab = lab_with(PAIR);
    let run = report(&lab, "run pair");
    let groups = run["coverage"]["groups"].as_array().unwrap();
    let kinds = groups.iter().flat_map(|it| [&it["reads"], &it["writes"]]);
    let phases = kinds.flat_map(|it| [&it["before"], &it["during"], &it["after"]]);

    let requests: u64 = phases.filter_map(Value::as_u64).sum();
    assert_eq!(requests, run["commands"]["issued"]);
    assert_eq!(groups[0]["reads"]["hand-over"], 4);
    assert_eq!(groups[0]["writes"], Value::Null);
    assert!(expect(&lab, "run pair", 0).contains("Tested: 1 failover, with "));
}

#[test]
fn shards_merge_their_coverage() {
    let lab = lab_with(PAIR);
    for shard in 1..=2 {
        let part = format!("--shard {shard}/2 --resume {shard}.json");
        expect(&lab, &format!("sweep pair --seeds 0..6 {part}"), 0);
    }

    let whole = report(&lab, "sweep pair --seeds 0..6");
    assert_eq!(whole["coverage"]["failovers"], 6);
    assert_eq!(
        report(&lab, "merge 1.json 2.json")["coverage"],
        whole["coverage"]
    );
}

#[test]
fn a_branch_that_never_ran_leaves_a_sample_inconclusive_but_not_a_single_run() {
    let lab = lab_with(&format!("{PAIR}rule: 'hand-over: hold 5s then serve'\n"));
    expect(&lab, "run pair", 0);

    let text = expect(&lab, "sweep pair --seeds 0..3", 3);
    let branch = r#""then serve" of "hand-over: hold 5s then serve" never ran"#;
    assert!(text.contains(branch), "{text}");
}

#[test]
fn an_expectation_about_bounces_needs_a_request_in_the_hand_over() {
    let expecting = format!("{PAIR}expect: [{{verdict: clean, never: [bounce]}}]\n");
    expect(&lab_with(&expecting), "check --seeds-per-scenario 3", 0);

    // Every writer is paused before the hand-over begins.
    let writers = expecting.replace(
        "{get: 1}",
        "{set: 1}, pace: {closed: {workers: 1, think: 0}}",
    );
    let writers = writers.replace("  - {name: jobs", "# ");
    let text = expect(&lab_with(&writers), "check --seeds-per-scenario 3", 3);
    assert!(text.contains("Bounces were not tested"), "{text}");
}

#[test]
fn a_kept_seed_fails_if_an_edit_empties_its_test() {
    let lab = lab_with(PAIR);
    expect(&lab, "check pair --keep --seed 1", 0);

    for (edited, lost) in [
        (
            PAIR.replace("[FAILOVER TIMEOUT 5000]", "[PING]"),
            "a failover",
        ),
        (PAIR.replace("  - {name: web", "# "), "the reads of `web`"),
        (
            PAIR.replace("count: 4,", "count: 4, arrive: 2500ms,"),
            "the reads of `web` in the hand-over",
        ),
        (PAIR.replace("get: 1", "ping: 1"), "the reads of `web`"),
        (
            PAIR.replace(
                "4, library: warm",
                "4, library: {preset: warm, readonly: true}",
            ),
            "the reads of `web`",
        ),
        (
            format!("{PAIR}checks: {{bounce: {{enabled: false}}}}\n"),
            "the check bounce",
        ),
    ] {
        lab.write("scenarios/pair.yaml", &edited);
        let text = expect(&lab, "check", 1);
        assert!(
            text.contains(&format!("No longer tested: {lost}")),
            "{text}"
        );
    }

    lab.write("scenarios/pair.yaml", &PAIR.replace("web", "shop"));
    expect(&lab, "check", 6);
}

#[test]
fn an_entry_without_coverage_gains_it_when_it_is_kept_again() {
    const FILE: &str = "scenarios/regressions.json";
    let lab = lab_with(PAIR);
    expect(&lab, "check pair --keep --seed 1", 0);
    let kept = lab.read(FILE);

    let mut file: Value = serde_json::from_str(&kept).unwrap();
    let entry = file["regressions"][0].as_object_mut().unwrap();
    for field in ["coverage", "covering_runs"] {
        entry.remove(field).expect(field);
    }
    lab.write(FILE, &file.to_string());

    expect(&lab, "check", 0);
    expect(&lab, "check --keep", 0);
    assert_eq!(lab.read(FILE), kept);
}

#[test]
fn a_client_that_gives_up_at_its_second_redirect_has_bounced() {
    let lab = lab_with(&PAIR.replace("warm", "cap-1"));
    let run = report(&lab, "run pair --version 8.0.0-rc1 --no-advice");
    assert_eq!(run["hops"]["max_chain"], 2);
    assert!(run["findings_total"]["bounce"].as_u64() > Some(0), "{run}");
}

#[test]
fn a_retest_accepts_a_shrunk_scenario() {
    let lab = lab_with(PAIR);
    expect(&lab, "shrink pair --version 8.0.0-rc1 --out small.yaml", 0);
    expect(&lab, "check small.yaml --version 8.0.0-rc1", 1);
    expect(&lab, "check small.yaml --version 9.1", 0);
}

#[test]
fn the_replica_is_connected_at_the_start_on_a_lossy_network() {
    let lossy = PAIR.replace("latency: 50ms", "latency: 1ms, loss: 20%");
    let lab = lab_with(&lossy.replace("at: 1s", "at: 0s"));
    let sweep = report(&lab, "sweep pair --seeds 0..20 --no-advice");
    assert_eq!(sweep["coverage"]["steps"][0]["runs"], 20);
}

#[test]
fn a_check_that_is_off_is_named_and_meets_no_expectation() {
    let off = "checks: {bounce: {enabled: false}}\nexpect: [{verdict: clean, never: [bounce]}]";
    let lab = lab_with(&format!("{PAIR}{off}\n"));
    assert!(expect(&lab, "run pair", 0).contains("Checks turned off: bounce."));

    let text = expect(&lab, "check --seeds-per-scenario 1", 3);
    assert!(text.contains("that check is off"), "{text}");
}

#[test]
fn a_kept_seed_keeps_its_random_faults() {
    let faults = "faults: {may: [{chance: 50%, between: [100ms, 200ms], lasts: [10ms, 20ms], \
                  do: {clog: {from: new, to: old}}}]}\n";
    let lab = lab_with(&format!("{PAIR}{faults}"));
    expect(&lab, "check pair --keep --seed 1", 0);

    lab.write("scenarios/pair.yaml", PAIR);
    assert!(expect(&lab, "check", 1).contains("No longer tested: a clog step"));
}

/// A cluster whose only key is not in the shard that fails over.
const CLUSTER: &str = r#"
name: pair
cluster: {}
nodes: [{name: a}, {name: a2, replica_of: a}, {name: b}, {name: c}]
clients: [{name: web, count: 2, library: warm-cluster, workload: {keys: 1}}]
timeline: [{at: 1s, do: {command: {node: a2, run: [CLUSTER FAILOVER]}}}]
phases: {faults_until: 2s, load_until: 2s}
"#;

#[test]
fn only_the_requests_of_its_shard_test_a_failover() {
    let lab = lab_with(CLUSTER);
    let text = expect(&lab, "run pair", 0);
    assert!(text.contains("0 requests during it and 0 after"), "{text}");

    lab.write(
        "scenarios/pair.yaml",
        &CLUSTER.replace("keys: 1", "keys: 99"),
    );
    expect(&lab, "check pair --keep --seed 1", 0);
    lab.write("scenarios/pair.yaml", CLUSTER);
    assert!(expect(&lab, "check", 1).contains("No longer tested"));
}
