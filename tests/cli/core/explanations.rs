//! The explanation of outages, the order of findings, and advice, on scenarios from public reports.

use serde_json::Value;

use crate::sampling::each_in_ci;
use crate::support::commands::assert_valid;
use crate::support::explanations::{assert_opens_with, input};
use crate::support::program::{Lab, with_advice_in_ci};

#[track_caller]
fn assert_says(name: &str, sentences: &[&str]) {
    assert_opens_with(&Lab::empty().run(&["run", &input(name)]).stdout, sentences);
}

fn report(name: &str) -> Value {
    Lab::empty().json(&["run", &input(name), "--no-advice"]).1
}

/// Returns the report of a run, and checks it against its schema.
fn valid_report(name: &str) -> Value {
    let lab = Lab::empty();
    let (_, report) = lab.json(&with_advice_in_ci(&["run", &input(name)]));
    assert_valid(&lab, "run", &report);
    report
}

fn longest_phase(outage: &Value) -> &Value {
    let phases = outage["phases"].as_array().unwrap().iter();
    phases.max_by_key(|it| it["length_ns"].as_u64()).unwrap()
}

#[test]
fn a_stale_slot_map_causes_most_of_an_outage() {
    let report = valid_report("stale-slot-map");
    let phase = longest_phase(&report["outages"][0]);
    assert_eq!(phase["cause"], "stale-client");
    assert!(phase["length_ns"].as_u64() > Some(80_000_000_000));
}

#[test]
fn an_outage_belongs_to_the_shard_that_has_the_slot_then() {
    let report = report("target-dies-after-migration");
    let outage = &report["outages"][0];
    assert_eq!(outage["shard"], "b");

    let phases = outage["phases"].to_string();
    assert!(
        phases.contains("waited for the unresponsive `b`"),
        "{phases}"
    );
}

#[test]
fn a_pause_that_outlasts_its_failover_belongs_to_the_servers() {
    let arguments = ["run", "cluster-pause-outlasts-failover", "--no-advice"];
    let (_, report) = Lab::empty().json(&arguments);

    let phase = longest_phase(&report["outages"][0]);
    assert_eq!(phase["owner"], "servers", "{phase}");
    assert!(phase["why"].to_string().contains("6.2.8"), "{phase}");
    assert_eq!(report["findings"][0]["owner"], "servers");
}

#[test]
fn a_redirect_loop_is_one_phase_that_counts_its_commands() {
    for name in ["moved-to-own-hostname", "ask-moved-loop-after-failover"] {
        let report = valid_report(name);
        let phase = longest_phase(&report["outages"][0]);
        assert_eq!(phase["cause"], "redirect-loop");
        assert!(phase["length_ns"].as_u64() > Some(8_000_000_000), "{phase}");
        let looped = format!("{} commands looped", report["commands"]["failed"]);
        assert!(phase["why"].to_string().contains(&looped), "{phase}");
    }
}

#[test]
fn the_new_owner_of_a_slot_is_not_the_wrong_node() {
    let outages = report("owners-disagree")["outages"].to_string();
    assert!(!outages.contains("still using `a`"), "{outages}");
}

#[test]
fn a_leader_names_the_old_primary_until_it_switches() {
    let outage = &report("leader-names-old-primary")["outages"][0];
    // The old primary serves writes until it is terminated.
    assert!(outage["since_ns"].as_u64() >= Some(7_000_000_000));
    let why = longest_phase(outage)["why"].to_string();
    assert!(why.contains("sentinel/0 still named `node-0`"), "{why}");
}

#[test]
fn a_replica_without_a_password_is_refused_at_each_attempt() {
    let story = Lab::empty().run(&["replay", &input("missing-masterauth"), "--all"]);
    let attempts = story.stdout.matches("handles PSYNC from `a`").count();
    let refusals = format!("`b` refused all {attempts} attempts with NOAUTH");
    assert_says(
        "missing-masterauth",
        &[&refusals, "`a` has no masterauth", "The operator made `a`"],
    );
    valid_report("missing-masterauth");
}

#[test]
fn a_worker_without_a_timeout_waits_at_the_silent_primary() {
    let findings = &report("worker-without-timeout")["findings"];
    let checks = findings.as_array().unwrap().iter().map(|it| &it["check"]);
    let checks: Vec<&Value> = checks.collect();
    assert_ne!(checks[0], "two-primaries");
    assert_eq!(checks[checks.len() - 1], "two-primaries");
}

#[test]
fn an_outage_that_never_ends_comes_before_a_shorter_one() {
    let first = &report("never-recovers")["findings"][0];
    assert!(first["why"].as_str().unwrap().contains("end of the run"));
}

#[test]
fn a_sweep_explains_an_outage_that_never_ends_and_gives_it_no_length() {
    let file = input("never-recovers");
    let text = Lab::empty()
        .run(&["sweep", &file, "--seeds", "0..2"])
        .stdout;
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(
        text.contains("Seed 0 is explained below")
            && text.contains("Writes of app never recovered"),
        "{text}"
    );
    assert!(text.contains("replicated each other"), "{text}");
    assert!(!text.contains("unavailable for up to"), "{text}");
}

#[test]
fn forgetting_a_primary_costs_its_replica_the_votes() {
    let report = report("forget-before-election");
    assert_eq!(
        report["required_steps"][0]["steps"],
        serde_json::json!([0, 1])
    );
}

#[test]
fn a_replicas_first_connection_is_no_resync() {
    let resyncs = &report("ignored-server-config")["resyncs"];
    assert_eq!(resyncs["shard-1-1"]["partial"], 0);
    assert_eq!(resyncs["shard-0-0"]["partial"], 1);
}

#[test]
fn a_page_draws_the_phases_and_the_lost_writes() {
    let lab = Lab::empty();
    lab.run(&["report", &input("loading-primary"), "--out", "page.html"]);
    let page = lab.read("page.html");
    for part in [
        "Longest outage, by owner",
        "area lost",
        "loading primary as alive",
    ] {
        assert!(page.contains(part), "{part}");
    }
}

#[test]
fn identical_scenarios_do_not_differ() {
    let (one, two) = (input("twin-1"), input("twin-2"));
    let arguments = ["compare", &one, &two, "--side-by-side", "--seeds", "20..30"];
    let figures = &Lab::empty().json(&arguments).1["variants"]["rows"][1]["figures"];
    let effects = figures
        .as_object()
        .unwrap()
        .values()
        .map(|it| &it["effect"]);
    let effects: Vec<&Value> = effects.collect();
    assert!(effects.contains(&&"within-noise".into()));
    assert!(effects.iter().all(|it| *it != "lower" && *it != "higher"));
}

/// Returns the rows of `compare --suggest`, and checks that it has screened on other seeds.
fn suggestions(lab: &Lab, scenario: &str) -> Value {
    let (_, mut report) = lab.json(&["compare", scenario, "--suggest", "--seeds", "0..10"]);
    let screening = report["variants"]["search"]["screening_seeds"].as_array();
    let mut screening = screening.unwrap().iter();
    assert!(screening.all(|seed| seed.as_str().unwrap().parse::<u64>().unwrap() >= 10));
    report["variants"]["rows"].take()
}

#[test]
fn suggestions_follow_the_phases_of_the_outage() {
    let cases = [
        ("worker-without-timeout", "worker:command_timeout"),
        ("loading-primary-redis-7", "master-reboot-down-after-period"),
        ("moved-to-own-hostname", "cluster.own_address=reconnect"),
    ];
    for (name, setting) in each_in_ci(3, cases) {
        let rows = suggestions(&Lab::empty(), &input(name));
        let outage = |row: usize| rows[row]["figures"]["write-outage"]["mean"].as_f64();
        let has_setting = |row: &usize| {
            rows[*row]["change"]["overrides"]
                .to_string()
                .contains(setting)
        };
        let row = (1..=2).find(has_setting).expect(name);
        // An outage without an end has no figure.
        let before = outage(0).unwrap_or(f64::INFINITY);
        assert!(outage(row).expect(name) < before / 2.0, "{name}");
    }
}

#[test]
fn a_primary_that_restarts_empty_gets_an_append_only_file() {
    let lab = Lab::empty();
    lab.write(
        "s.json",
        r#"{"name": "s", "version": "9.1", "nodes": [{"name": "a"}], "clients": [{"name": "app"}],
            "timeline": [{"at": "3s", "do": {"crash": {"node": "a", "restart_after": "100ms"}}}]}"#,
    );
    assert_eq!(suggestions(&lab, "s.json")[1]["label"], "appendonly=yes");
}

#[test]
fn a_malformed_step_is_quoted_as_written() {
    let lab = Lab::empty();
    let step = "{at: 1s, do: {command: {node: a, run: [FAILOVER TO b]}}}";
    lab.write(
        "s.yaml",
        &format!("name: s\nnodes: [{{name: a}}]\ntimeline: [{step}]"),
    );
    assert_opens_with(
        &lab.run(&["run", "s.yaml"]).stdout,
        &["(FAILOVER TO b on a)"],
    );
}

#[test]
fn a_higher_load_that_no_client_feels_is_not_a_cost() {
    let ended =
        Lab::empty().shell("rebound compare blocked-clients --seeds 0..10 --versions 8.1,9.1 -v");
    let text = Vec::from_iter(ended.stdout.split_whitespace()).join(" ");

    assert!(text.contains("Gone: error-surfaced"), "{text}");
    // The interval lies above zero, so only the kind of metric keeps it from being a cost.
    assert!(text.contains("busiest node +5.00 [+"), "{text}");
    assert!(!text.contains("Cost:"), "{text}");
}

#[test]
fn a_split_vote_names_the_candidates_and_their_votes() {
    let text = Lab::empty()
        .run(&["run", &input("split-vote"), "--seed", "24", "--no-advice"])
        .stdout;
    assert_opens_with(
        &text,
        &["`b2` and `c2` stood in epoch 12, and got 2 and 3 of the 4 votes needed"],
    );
}

#[test]
fn a_client_does_not_own_the_time_in_which_it_had_nothing_to_write() {
    let (_, run) = Lab::empty().json(&["run", &input("split-vote"), "--seed", "26", "--no-advice"]);
    let phases = run["outages"][0]["phases"].as_array().unwrap().iter();
    let owned: u64 = phases
        .filter(|it| it["owner"] == "client")
        .filter_map(|it| it["length_ns"].as_u64())
        .sum();
    assert!((1_200_000_000..2_000_000_000).contains(&owned), "{owned}");
}

#[test]
fn a_replica_is_outdated_by_the_leaders_own_sdown() {
    let outages = report("old-sdown-of-another-sentinel")["outages"].to_string();
    assert!(outages.contains("disconnected for too long"), "{outages}");
}
