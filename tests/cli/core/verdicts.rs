//! Verdicts, figures and causes that users must be able to trust. The inputs are in `verdicts/`.

use serde_json::{Value, json};

use crate::sampling::{each_in_ci, few_or_more, one_in};
use crate::support::program::{Ended, Lab, SLOW};
use crate::support::verdicts::{assert_says, fixture};

const FILE: &str = "case.json";

fn case(name: &str) -> Value {
    let text = std::fs::read_to_string(fixture(&format!("{name}.json"))).expect("a fixture");
    serde_json::from_str(&text).expect("JSON")
}

/// Returns `scenario` with the top-level fields of `changes`.
fn with(mut scenario: Value, changes: Value) -> Value {
    for (field, value) in changes.as_object().expect("an object") {
        scenario[field] = value.clone();
    }
    scenario
}

/// Returns a scenario with the primary `a`, its replica `b`, a slow client and `fields`.
fn pair(fields: Value) -> Value {
    let base = json!({
        "name": "pair", "version": "9.0",
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        "clients": [{"name": "app", "library": "warm", "workload": slow_workload()}],
    });
    with(base, fields)
}

/// Returns a cluster of the primaries `a`, `b` and `c`, the replica `a2`, a client and `fields`.
fn cluster(fields: Value) -> Value {
    let base = json!({
        "name": "cluster", "version": "9.0", "cluster": {},
        "config": {"cluster-node-timeout": "2s", "cluster-require-full-coverage": false},
        "nodes": [{"name": "a"}, {"name": "b"}, {"name": "c"}, {"name": "a2", "replica_of": "a"}],
        "clients": [{"name": "app", "library": "warm-cluster", "workload": slow_workload()}],
    });
    with(base, fields)
}

fn slow_workload() -> Value {
    json!({"pace": {"closed": {"workers": 1, "think": "50ms"}}})
}

fn command(at: &str, node: &str, command: &str) -> Value {
    json!({"at": at, "do": {"command": {"node": node, "run": [command]}}})
}

fn crash(at: &str, node: &str) -> Value {
    json!({"at": at, "do": {"crash": {"node": node}}})
}

fn lab_with(scenario: &Value) -> Lab {
    let lab = Lab::empty();
    lab.write(FILE, &scenario.to_string());
    lab
}

fn run(scenario: &Value) -> Ended {
    lab_with(scenario).run(&["run", FILE])
}

fn report(scenario: &Value) -> Value {
    lab_with(scenario).json(&["run", FILE, "--no-advice"]).1
}

fn sweep(scenario: &Value, seeds: &str) -> Value {
    lab_with(scenario)
        .json(&["sweep", FILE, "--seeds", seeds, "--no-advice"])
        .1
}

fn write_outage_ms(report: &Value) -> u64 {
    let outage = &report["groups"][0]["writes"]["longest_outage_ns"];
    outage.as_u64().expect("an outage") / 1_000_000
}

/// Returns the lines that `text` takes on a terminal of 80 columns.
fn height(text: &str) -> usize {
    text.lines()
        .map(|line| line.chars().count().div_ceil(80).max(1))
        .sum()
}

#[test]
fn a_rejected_failover_is_inconclusive_and_quotes_the_error() {
    let ended = run(&case("typo-failover-target"));
    assert_eq!(ended.code, 3);
    assert!(
        ended
            .stdout
            .starts_with("my-handover under 8.0.1, seed 1: inconclusive\n")
    );
    let error = "ERR FAILOVER target HOST and PORT is not a replica";
    assert_says(&ended.stdout, 5, &[error, "Did you mean \"new\""]);

    let lab = lab_with(&case("typo-failover-target"));
    let swept = lab.run(&["sweep", FILE, "--seeds", "0..5"]);
    assert_eq!(swept.code, 3);
    assert_says(&swept.stdout, 6, &["took effect in 0 of 5 seeds", error]);
    let compared = lab.run(&["compare", FILE, "--seeds", "0..2", "--versions", "8.1,9.0"]);
    assert_eq!(compared.code, 3);
    assert_says(
        &compared.stdout,
        14,
        &["inconclusive under 8.1.13, 9.0.9", error],
    );
}

#[test]
fn a_step_that_never_triggers_is_named() {
    let ended = run(&case("step-never-fires"));
    assert_eq!(ended.code, 3);
    assert_says(
        &ended.stdout,
        4,
        &["timeline[0]", "`new` never became a primary"],
    );
}

#[test]
fn a_step_without_effect_never_leaves_a_run_clean() {
    let sentinel = |timeline| pair(json!({"sentinel": {}, "timeline": timeline}));
    let timeline = |timeline| pair(json!({"timeline": timeline}));
    let restart = json!({"at": "1s", "do": {"restart": {"node": "b"}}});
    let demoted = json!({"node": "a", "becomes": "replica"});
    let late_crash = json!({"when": demoted, "do": {"crash": {"node": "a"}}});
    let late_ping =
        json!({"when": demoted, "after": "5s", "do": {"command": {"node": "a", "run": ["PING"]}}});
    let no_candidate = json!({"config": {"replica-priority": 0}});
    let far_replica = json!({"network": {"latency": "20ms"}});
    let no_clients = json!({"clients": []});
    #[rustfmt::skip]
    let cases = [
        (timeline(json!([command("1s", "b", "FAILOVER")])), "rejected", "server is a replica"),
        (timeline(json!([command("1s", "a", "FAILOVER TO b 6380")])), "rejected", "port 6379"),
        (timeline(json!([command("1s", "a", "FAILOVER ABORT")])), "rejected", "No failover in"),
        (timeline(json!([command("1s", "b", "REPLICAOF aa 6379")])), "no-effect", "mean \"a\""),
        (timeline(json!([restart])), "no-effect", "`b` was still running"),
        (timeline(json!([crash("1s", "b"), crash("2s", "b")])), "no-effect", "`b` was not running"),
        (timeline(json!([crash("1s", "b"), command("2s", "b", "PING")])), "no-effect", "not running"),
        (with(timeline(json!([command("6s", "a", "FAILOVER"), late_crash])), no_clients.clone()), "no-effect", "faults_until"),
        (with(timeline(json!([command("6s", "a", "FAILOVER"), late_ping])), no_clients), "not-reached", "run ended before"),
        (with(timeline(json!([command("1500ms", "a", "SET 1 x"), command("1500ms", "a", "FAILOVER TIMEOUT 1")])), far_replica), "unfinished", "timed out"),
        (with(sentinel(json!([command("3s", "sentinel/0", "SENTINEL FAILOVER mymaster")])), no_candidate), "rejected", "NOGOODSLAVE"),
        (sentinel(json!([crash("1s", "sentinel/leader")])), "no-effect", "elected leader"),
        (sentinel(json!([crash("1s", "sentinel/0"), command("2s", "sentinel/0", "SENTINEL RESET *")])), "no-effect", "sentinel/0 was not running"),
        (cluster(json!({"timeline": [command("1s", "a", "CLUSTER FAILOVER")]})), "rejected", "to a replica"),
    ];
    for (mut scenario, outcome, reason) in each_in_ci(3, cases) {
        scenario["phases"] = json!({"faults_until": "5s", "load_until": "8s"});
        let found = report(&scenario);
        let last = found["steps"].as_array().expect("steps").len() - 1;
        let step = &found["steps"][last];
        assert_eq!(found["verdict"], "inconclusive", "{scenario}\n{step}");
        assert_eq!(step["outcome"], outcome, "{scenario}\n{step}");
        assert_says(step["reason"].as_str().expect("a reason"), 1, &[reason]);

        scenario["timeline"][last]["may_fail"] = json!(true);
        assert_eq!(report(&scenario)["verdict"], "clean", "{scenario}");
    }
}

#[test]
fn a_failover_that_the_scenario_interrupts_is_clean_and_says_so() {
    let timeline = [
        json!({"at": "900ms", "do": {"clog": {"from": "b", "to": "a", "lasts": "1s"}}}),
        command("1500ms", "a", "FAILOVER TO b 6379 TIMEOUT 100"),
    ];
    let ended = run(&pair(json!({"timeline": timeline})));
    assert_eq!(ended.code, 0, "{}", ended.stdout);
    assert_says(
        &ended.stdout,
        3,
        &["was interrupted. The failover timed out."],
    );
}

#[test]
fn a_sweep_counts_the_seeds_in_which_each_step_took_effect() {
    let may = json!({"chance": "50%", "between": ["1s", "1s"], "do": {"crash": {"node": "b"}}});
    let fields = json!({"faults": {"may": [may]}, "timeline": [command("2s", "a", "FAILOVER")], "clients": []});
    let swept = sweep(&pair(fields), "0..12");
    let (step, verdicts) = (&swept["steps"][0], &swept["verdicts"]);
    assert_eq!(step["runs"], 12);
    assert_eq!(step["applied"], verdicts["clean"]);
    assert_eq!(step["failed"], verdicts["inconclusive"]);
    assert!(step["applied"] != 0 && step["failed"] != 0, "{step}");
    assert_eq!(
        step["example"]["seed"],
        swept["inconclusive_seeds"]["first"][0]
    );
}

#[test]
fn a_stopped_run_says_first_that_it_is_incomplete() {
    let scenario = with(
        case("stopped-by-budget"),
        json!({"budget": {"max_events": 200_000}}),
    );
    let ended = run(&scenario);
    assert_eq!(ended.code, 3, "{}", ended.stdout);
    assert_says(&ended.stdout, 2, &["incomplete", "of 200s"]);
    assert_says(&ended.stdout, 4, &["budget.max_events"]);
    assert!(!ended.stdout.contains("lost"), "{}", ended.stdout);
    let swept = lab_with(&scenario).run(&["sweep", FILE, "--seeds", "0..1"]);
    assert_says(
        &swept.stdout,
        4,
        &["1 of 1 run was incomplete", "budget.max_events"],
    );
}

#[test]
fn a_disabled_check_is_not_reported_as_passed() {
    let ended = run(&pair(json!({"checks": {"lost-write": {"enabled": false}}})));
    assert_says(&ended.stdout, 4, &["The check for lost writes is off."]);
    assert!(!ended.stdout.contains("No writes lost"), "{}", ended.stdout);
}

#[test]
fn a_small_sample_refutes_a_share_or_does_not_judge_it() {
    let (lab, directory) = (Lab::empty(), fixture("share-not-judged"));
    let check = |seeds| {
        let arguments = ["--seeds-per-scenario", seeds, "--junit", "junit.xml"];
        lab.run(&[&["check", "--scenarios", &directory], &arguments[..]].concat())
    };
    let refuted = check("10");
    assert_eq!(refuted.code, 1, "{}", refuted.stdout);
    let open = check("2");
    assert_eq!(open.code, 0, "{}", open.stdout);
    assert!(
        open.stdout
            .ends_with("0 passed, 0 drifted, 0 failed, 1 not judged\n")
    );
    assert!(lab.read("junit.xml").contains("<skipped"));
}

#[test]
fn surprising_combinations_get_a_warning_that_names_the_fix() {
    let crash = json!({"at": "1s", "do": {"crash": {"node": "a"}}});
    let mut unverified = cluster(json!({"timeline": [crash]}));
    unverified["clients"][0]["library"] = json!("glide-cluster");
    let mut lettuce = case("lettuce-ignores-sentinel");
    lettuce["clients"][0]["count"] = json!(2);
    let cases = [
        (
            lettuce,
            ["never asks the Sentinels", "\"lettuce-sentinel\""],
        ),
        (unverified, ["nobody looked up", "dial_attempts"]),
    ];
    for (scenario, parts) in each_in_ci(2, cases) {
        let ended = lab_with(&scenario).run(&["run", FILE, "--no-advice"]);
        assert_says(&ended.stdout, usize::MAX, &parts);
    }
    let lab = lab_with(&case("no-version"));
    for arguments in [
        &["run", FILE, "--version", "6.2.5"][..],
        &["sweep", FILE, "--seeds", "0..1", "--version", "6.2.5"],
        &[
            "compare",
            FILE,
            "--seeds",
            "0..1",
            "--versions",
            "6.2.5,9.0",
        ],
    ] {
        let text = lab.run(arguments).stdout;
        assert_says(&text, usize::MAX, &["6.2.5 is simulated as 6.2.7"]);
    }
    for version in each_in_ci(2, ["8.1.3", "7.2", "8.0.0-rc1", "merged"]) {
        let text = lab.run(&["run", FILE, "--version", version]).stdout;
        assert!(!text.contains("warning"), "{text}");
    }
}

#[test]
fn a_replaced_cluster_primary_that_restarts_is_no_second_primary() {
    assert_eq!(
        sweep(&case("primary-restarts"), "0..10")["verdicts"]["clean"],
        10
    );
    let down = json!({"at": "1s", "do": {"host_down": {"node": "a", "lasts": "10s"}}});
    let scenario = with(case("primary-restarts"), json!({"timeline": [down]}));
    assert_eq!(sweep(&scenario, "0..5")["verdicts"]["clean"], 5);
}

#[test]
fn clients_get_noreplicas_only_if_replicas_are_missing() {
    let scenario = case("noreplicas-at-start");
    let seeds = few_or_more(3, 20);
    let swept = sweep(&scenario, &format!("0..{seeds}"));
    assert_eq!(swept["verdicts"]["clean"], seeds);
    for changes in [
        json!({"config": {"min-replicas-to-write": 2}}),
        json!({"config": {"min-replicas-to-write": 1, "requirepass": true}}),
        json!({"timeline": [crash("0s", "b")]}),
    ] {
        let found = report(&with(scenario.clone(), changes.clone()));
        assert!(found["errors"]["NOREPLICAS"].is_u64(), "{changes}");
    }
}

#[test]
fn outages_are_measured_per_shard() {
    let outage = write_outage_ms(&report(&case("one-shard-down")));
    assert!((7_500..8_100).contains(&outage), "{outage} ms");
    // Transactions have a shard too. `b` has no replica, and is down from 1 s to the end at 8 s.
    for mix in [json!({"set": 1}), json!({"multi": 1})] {
        let mut scenario =
            cluster(json!({"cluster": {"keys_per_tag": 4}, "timeline": [crash("1s", "b")]}));
        scenario["clients"][0]["library"] = json!({"preset": "warm-cluster", "dial_attempts": 1});
        scenario["clients"][0]["workload"]["mix"] = mix;
        scenario["phases"] = json!({"load_until": "8s"});
        let outage = write_outage_ms(&report(&scenario));
        assert!((6_000..7_500).contains(&outage), "{outage} ms: {scenario}");
    }
}

#[test]
fn restart_and_restart_after_both_take_the_boot_time() {
    let restart_after =
        json!({"at": "1s", "do": {"crash": {"node": "a", "restart_after": "500ms"}}});
    let other = with(case("boot-ignored"), json!({"timeline": [restart_after]}));
    let outage = write_outage_ms(&report(&case("boot-ignored")));
    assert!(outage >= 3_500, "{outage} ms");
    assert_eq!(outage, write_outage_ms(&report(&other)));
}

#[test]
fn a_comparison_separates_the_worst_seed_from_all_runs() {
    let lab = Lab::new();
    let arguments = [SLOW, "--seeds", "0..3", "--versions", "8.0.0-rc1"];
    let (_, compared) = lab.json(&[&["compare"], &arguments[..]].concat());
    let bounce = &compared["scenarios"][0]["behaviours"][0]["findings"]["bounce"];
    let seed = bounce["worst_seed"].as_str().expect("a seed");
    let in_seed =
        &lab.json(&["run", SLOW, "--seed", seed, "--no-advice"]).1["findings_total"]["bounce"];
    assert_eq!(&bounce["worst_seed_findings"], in_seed);
    assert_ne!(&bounce["findings"], in_seed);
    lab.write("compared.json", &compared.to_string());
    lab.run(&["report", "compared.json", "--out", "page.html"]);
    let page = lab.read("page.html");
    let all = &bounce["findings"];
    assert!(page.contains(&format!("seed {seed} has {in_seed} of {all} findings")));
}

#[test]
fn the_offset_of_a_primary_keeps_up_with_its_replicas() {
    let file = fixture("upgrade-20-clients.json");
    let (_, state) = Lab::empty().json(&["replay", &file, "--state", "--until", "125s"]);
    let offset = |node: usize| state["nodes"][node]["offset"].as_u64().expect("an offset");
    assert!(offset(1) > 100_000, "{state}");
    assert!(offset(0) >= offset(1).max(offset(2)), "{state}");
}

#[test]
fn a_run_names_the_causes_of_its_outage() {
    let crashed = cluster(json!({
        "timeline": [crash("1s", "a")], "checks": {"no-primary": {"allowed_for": "1s"}},
        "clients": [{"name": "app", "library": "jedis-cluster", "workload": slow_workload()}],
    }));
    let no_quorum = pair(json!({
        "sentinel": {"down_after": "1s"}, "phases": {"load_until": "10s"},
        "clients": [{"name": "app", "workload": slow_workload()}],
        "timeline": [crash("1s", "sentinel/1"), crash("1s", "sentinel/2"), crash("2s", "a")],
    }));
    #[rustfmt::skip]
    let cases = [
        (case("no-good-replica"), "no replica that it could promote"),
        (case("stays-at-old-primary"), "kept writing to `a`, which answered READONLY"),
        (crashed, "had not yet marked it as failed"),
        (no_quorum, "1 of 3 Sentinels was running, too few to elect a leader"),
    ];
    for (scenario, part) in cases {
        assert_says(&report(&scenario)["outages"].to_string(), 1, &[part]);
    }
    assert_eq!(
        report(&case("stays-at-old-primary"))["findings"][0]["node"],
        "a"
    );
}

#[test]
fn a_replica_that_does_not_replicate_is_a_finding() {
    let orphans = report(&case("orphaned-replicas"));
    assert_eq!(
        orphans["causes"]["orphaned-replica"]["dead-primary"]["findings"],
        2
    );
    let phases = json!({"load_until": "30s"});
    let locked_out = report(&pair(
        json!({"config": {"requirepass": true}, "phases": phases}),
    ));
    assert_eq!(locked_out["findings"][0]["cause"], "never-synced");
    assert_eq!(locked_out["findings"][0]["node"], "b");
    // A full resync that is still within its configured time is not stuck.
    let restart = json!({"at": "1s", "do": {"crash": {"node": "b", "restart_after": "1s"}}});
    let config = json!({"persistence": "none", "snapshot-save": "40s"});
    let slow = pair(json!({"config": config, "phases": phases, "timeline": [restart]}));
    assert_eq!(report(&slow)["verdict"], "clean");
}

#[test]
fn a_node_name_is_quoted_in_text_and_is_code_on_the_page() {
    let lab = Lab::empty();
    let crash = json!({"at": "1s", "do": {"crash": {"node": "a"}}});
    lab.write(FILE, &pair(json!({"timeline": [crash]})).to_string());
    let text = lab.run(&["run", FILE, "--no-advice"]).stdout;
    assert_says(&text, usize::MAX, &["`a` was down"]);
    lab.run(&["report", FILE, "--seed", "1", "--out", "run.html"]);
    let page = lab.read("run.html");
    assert!(page.contains("<code>a</code> was down"));
    assert!(!page.contains("`a`"));
}

#[test]
#[ignore = "large: runs, compares and sweeps full-size scenarios, with the search for their fixes"]
fn the_answer_comes_first_and_fits_a_screen() {
    let lab = Lab::with_originals();
    let text = lab.run(&["run", SLOW]).stdout;
    let answer = "13 of 35 clients were bounced between `old` and `new` within 2s (up to 6,921 redirects \
                  for one command).";
    assert_says(&text, 5, &["seed 1: flagged", answer, "No writes lost."]);
    assert_says(
        &text,
        24,
        &[
            "Upgrade to the latest 8.0 patch",
            "Bounces in 7 of 7 seeds (0..7) before",
        ],
    );
    assert!(height(&text) <= 40, "{text}");
    assert_says(
        &text,
        usize::MAX,
        &["outage lasted 2.32s.", "GET #136 (owner: servers)"],
    );
    assert!(!text.contains(" 0 lost") && !text.contains("p99"), "{text}");
    let verbose = lab.run(&["run", SLOW, "--verbose"]).stdout;
    assert_says(
        &verbose,
        usize::MAX,
        &[answer, "0 lost", "p99", "-REDIRECT"],
    );
    for (scenario, lines) in one_in(
        2,
        [
            (SLOW, 40),
            (&fixture("upgrade-20-clients.json"), 40),
            ("sentinel-libraries", 40),
            // This one does not fit: the command that tries its fix takes four lines.
            ("anything", 45),
        ],
    ) {
        let text = lab.run(&["run", scenario]).stdout;
        assert!(height(&text) <= lines, "{text}");
    }
    let compared = lab.run(&["compare", SLOW, "--seeds", "0..1"]).stdout;
    assert!(height(&compared) <= 50, "{compared}");
    assert_says(&compared, 10, &["readers", "8.0.0-rc1", "5 bounced"]);
    assert_says(
        &compared,
        4,
        &["Every run is clean under", "flagged under 8.0.0-rc1"],
    );
    let swept = lab.run(&["sweep", SLOW, "--seeds", "0..2"]).stdout;
    assert_says(
        &swept,
        5,
        &["2 of 2 runs were flagged", "clients were bounced"],
    );
}

#[test]
#[ignore = "slow: draws 200 clients for 130 simulated seconds"]
fn a_page_opens_with_the_answer_and_its_diagram_has_the_main_finding() {
    let mut scenario = case("upgrade-20-clients");
    // So many clients that the diagram is full long before the loss at 130 s.
    scenario["clients"][0]["count"] = json!(200);
    let lab = lab_with(&scenario);
    lab.run(&["report", FILE, "--out", "page.html"]);
    let page = lab.read("page.html");
    let position = |text| page.find(text).unwrap_or_else(|| panic!("no {text:?}"));
    assert!(position("acknowledged write commands were lost") < position("The run over time"));
    let start = &page[position("The timeline covers ")..];
    let start = start
        .split(' ')
        .nth(3)
        .and_then(|time| time.strip_suffix('s'));
    let start: f64 = start.expect("a time").parse().expect("seconds");
    assert!((60.0..130.5).contains(&start), "{start}");
}

#[test]
fn a_sentinel_that_names_a_replica_to_the_end_is_flagged() {
    let lab = Lab::empty();
    for (node, expected) in [("b", serde_json::json!(1)), ("a", serde_json::json!(null))] {
        let scenario = format!(
            "{{name: s, nodes: [{{name: a}}, {{name: b, replica_of: a}}], sentinel: {{down_after: 5s}}, phases: {{load_until: 90s}}, \
            timeline: [{{at: 2s, do: {{command: {{node: sentinel/2, run: [SENTINEL REMOVE mymaster, SENTINEL MONITOR mymaster {node} 6379 2]}}}}}}]}}"
        );
        lab.write("s.yaml", &scenario);
        let (_, run) = lab.json(&["run", "s.yaml"]);
        assert_eq!(
            run["findings_total"]["sentinel-disagreement"], expected,
            "{run}"
        );
    }
}

#[test]
fn a_step_that_crashes_real_servers_makes_any_scenario_inconclusive() {
    let lab = Lab::empty();
    for (commands, version, expected) in [
        ("MULTI, CLUSTER SETSLOT 0 STABLE, EXEC", "9.1.4", 3),
        ("MULTI, CLUSTER SETSLOT 0 STABLE, EXEC", "9.1.5", 0),
        ("MULTI, CLUSTER SETSLOT 0 STABLE, EXEC", "7.2.7", 0),
        ("MULTI, EXEC, CLUSTER SETSLOT 0 STABLE", "9.1.4", 0),
    ] {
        let scenario = format!(
            "{{name: s, cluster: {{}}, nodes: [{{name: a}}, {{name: a2, replica_of: a}}], \
            timeline: [{{at: 1s, do: {{command: {{node: a, run: [{commands}]}}}}}}]}}"
        );
        lab.write("s.yaml", &scenario);
        let (code, run) = lab.json(&["run", "s.yaml", "--version", version]);
        assert_eq!(code, expected, "{commands} under {version}: {run}");
    }
}

#[test]
fn stating_the_sentinels_of_mixed_versions_changes_no_run() {
    let lab = Lab::empty();
    let run = ["run", "sentinel-stale-reports", "--set", "new:version=9.0"];
    let (code, implied) = lab.json(&run);
    let (_, stated) = lab.json(&[&run[..], &["--set", "sentinel.version=9.0"]].concat());

    assert_eq!(code, 0, "{implied}");
    assert_eq!(implied["trace_hash"], stated["trace_hash"]);
}

#[test]
fn a_late_pong_leaves_a_shard_without_a_replica_before_its_fix() {
    let lab = Lab::empty();
    let run = ["run", "bug-stale-pong-after-failover", "--no-advice"];
    let (_, before) = lab.json(&[&run[..], &["--version", "8.0.1"]].concat());
    assert_eq!(before["findings"][0]["check"], "no-primary", "{before}");
    assert_eq!(lab.json(&run).0, 0);
}

#[test]
fn a_run_is_inconclusive_under_the_versions_whose_defect_the_model_lacks() {
    let lab = Lab::empty();
    let (code, run) = lab.json(&["run", "dual-channel-aof-gap"]);
    assert_eq!(code, 3, "{run}");
    assert_eq!(run["findings"][0]["cause"], "missing-defect");

    let (code, run) = lab.json(&["run", "dual-channel-aof-gap", "--version", "9.0"]);
    assert_eq!(code, 0, "{run}");

    // The scenario's own expectation says that the model finds nothing.
    let (code, checked) = lab.json(&["check", "dual-channel-aof-gap"]);
    assert_eq!(code, 0, "{checked}");
}

#[test]
fn a_downgraded_node_does_not_start_from_a_newer_rdb_file() {
    let lab = Lab::empty();
    for (version, starts) in [("8.1", false), ("9.0", true)] {
        let scenario = format!(
            "{{name: s, version: '9.1', nodes: [{{name: a}}], \
            timeline: [{{at: 1s, do: {{terminate: {{node: a}}}}}}, {{at: 1100ms, do: {{restart: {{node: a, version: '{version}'}}}}}}]}}"
        );
        lab.write("s.yaml", &scenario);
        let (code, run) = lab.json(&["run", "s.yaml"]);
        assert_eq!(code == 0, starts, "{run}");
    }
}
