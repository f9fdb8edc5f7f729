//! The main finding, the outage and the cause of runs whose outputs are prone to disagree.

use serde_json::{Value, json};

use crate::ROOT;
use crate::support::deciding_facts::unwrapped;
use crate::support::program::Lab;

fn input(name: &str) -> String {
    format!("{ROOT}/tests/cli/core/findings/{name}.yaml")
}

/// Returns the text and the JSON of a run.
fn run(name: &str, options: &[&str]) -> (String, Value) {
    let lab = Lab::empty();
    let path = input(name);
    let arguments = [&["run", &path, "--no-advice"], options].concat();
    (
        unwrapped(&lab.run(&arguments).stdout),
        lab.json(&arguments).1,
    )
}

fn identity(report: &Value) -> [&Value; 4] {
    let main = &report["findings"][0];
    let harm = &report["harm"]["of_main_finding"];
    [&main["check"], &main["cause"], &main["owner"], harm]
}

#[test]
fn the_outage_of_a_slow_client_lasts_from_its_failure_until_the_server_is_back() {
    let (text, report) = run("slow-client", &[]);
    let error = &report["findings"][0];
    let no_primary = &report["findings"][1];
    assert_eq!(error["check"], "error-surfaced");
    assert_eq!(no_primary["check"], "no-primary");

    let seconds = |nanos: &Value| nanos.as_f64().unwrap() / 1e9;
    let outage = seconds(&report["harm"]["outage_ns"]);
    assert!((outage - (7.7 - seconds(&error["at_ns"]))).abs() < 0.01);
    assert!(text.contains(&format!("The longest outage lasted {outage:.2}s.")));

    let sweep = Lab::empty().run(&["sweep", &input("slow-client"), "--seeds", "1..2"]);
    let sweep = unwrapped(&sweep.stdout);
    assert!(sweep.contains(&format!("up to {outage:.2}s.")), "{sweep}");
}

/// Returns the JSON of a sweep and of a comparison, each of the seed that [`run`] runs.
fn sweep_and_compare(name: &str) -> [Value; 2] {
    let lab = Lab::empty();
    let path = input(name);
    [
        lab.json(&["sweep", &path, "--seeds", "1..2", "--no-advice", "--detail"])
            .1,
        lab.json(&["compare", &path, "--seeds", "1..2", "--versions", "9.1"])
            .1,
    ]
}

#[test]
fn an_outage_has_one_length_in_all_outputs() {
    // Each has a client that sends nothing for many seconds after its last failure.
    for (name, group, tenths) in [("idle", 0, 6), ("small-target", 1, 61)] {
        let (_, run) = run(name, &[]);
        let [sweep, comparison] = sweep_and_compare(name);
        let compared = &comparison["scenarios"][0]["behaviours"][0];

        let outage = &run["groups"][group]["writes"]["longest_outage_ns"];
        assert_eq!(
            (outage.as_f64().unwrap() / 1e8).round(),
            f64::from(tenths),
            "{name}"
        );
        for report in [&sweep, compared] {
            assert_eq!(
                &report["groups"][group]["writes"]["longest_outage_ns"], outage,
                "{name}"
            );
        }
        let row = &comparison["tables"][0]["rows"][0];
        assert_eq!(&row["groups"][group]["write_wait_ns"], outage, "{name}");

        let longest = run["harm"]["outage_ns"].as_u64();
        let figures =
            ["read-outage", "write-outage"].map(|kind| compared["figures"][kind]["max"].as_u64());
        assert_eq!(figures.into_iter().max().unwrap(), longest, "{name}");
        assert_eq!(
            sweep["notable_runs"]["outage"]["value"].as_u64(),
            longest,
            "{name}"
        );
    }
}

#[test]
fn an_explained_outage_ends_before_the_idle_time() {
    let (_, run) = run("idle", &[]);
    let outage = &run["outages"][0];
    let length = outage["until_ns"].as_u64().unwrap() - outage["since_ns"].as_u64().unwrap();
    assert_eq!(run["harm"]["outage_ns"], length);
    assert!(outage["measured"]["idle_ns"].as_u64() > Some(10_000_000_000));
}

#[test]
fn a_chain_without_a_loop_has_one_count_of_bounces_in_all_outputs() {
    let (text, run) = run("chain", &["--verbose"]);
    assert!(text.contains("2 of 2 clients were bounced"), "{text}");
    assert!(text.contains("2 bounces (up to 1 per command)"), "{text}");

    let [sweep, comparison] = sweep_and_compare("chain");
    let compared = &comparison["scenarios"][0]["behaviours"][0];
    assert_eq!(run["harm"]["repeated_redirects"], 2);
    assert_eq!(run["bounces"]["total"], 2);
    assert_eq!(sweep["bounces"]["total"], 2);
    assert_eq!(
        sweep["detail"]["bounces"][1],
        json!({"from": 1, "to": 2, "count": 2})
    );
    assert_eq!(compared["figures"]["bounces"]["max"], 2);
}

#[test]
fn redirects_that_the_check_allows_are_no_bounces() {
    let (_, run) = run("allowed-chain", &[]);
    assert_eq!(run["hops"]["max_chain"], 2);
    assert_eq!(run["bounces"]["total"], 0);
    assert_eq!(run["harm"]["repeated_redirects"], 0);
}

#[test]
fn a_client_that_has_stopped_trying_has_not_failed_to_recover() {
    let (text, report) = run("two-recoveries", &[]);
    assert_eq!(report["harm"]["unrecovered_clients"], 0);
    assert!(!text.contains("never recovered"), "{text}");
    assert!(text.contains("lasted at least 1.32s"), "{text}");
    assert!(text.contains("the length of this outage is unknown"));
}

#[test]
fn the_main_finding_is_a_command_that_failed_if_commands_failed() {
    let (_, report) = run("lossy-hand-over", &["--seed", "1005"]);
    assert_eq!(report["harm"]["worst"], "failed-commands");
    assert_eq!(
        identity(&report),
        ["bounce", "hand-over", "servers", "failed-commands"]
    );
}

#[test]
fn a_crowded_report_has_the_command_that_keeps_it() {
    let ended = Lab::empty().run(&["run", &input("fix-adds-errors")]);
    assert!(ended.stdout.contains("--keep --seed 1"), "{}", ended.stdout);
}

#[test]
fn the_fix_of_a_needless_failover_is_the_patch_that_omits_it() {
    for (scenario, line) in [
        ("sentinel-stale-reports", "9.1"),
        ("cluster-retried-election", "9.2"),
    ] {
        let text = unwrapped(&Lab::empty().run(&["run", scenario]).stdout);
        let advice = format!("Upgrade to the latest {line} patch");
        assert!(text.contains(&advice), "{text}");
    }
}

#[test]
fn the_fix_changes_the_clients_that_were_harmed() {
    let (_, report) = Lab::empty().json(&["run", &input("fix-not-tried")]);
    let overrides = &report["fix"]["change"]["overrides"];
    assert_eq!(
        *overrides,
        serde_json::json!(["app:preset=valkey-swift-sentinel"])
    );
    assert_eq!(report["fix"]["status"], "confirmed");
}

#[test]
fn a_shrunk_run_is_the_same_bug_and_all_its_steps_take_effect() {
    let lab = Lab::empty();
    let (_, original) = run("shrink-changes-the-bug", &[]);
    let shrunk = lab.run(&["shrink", &input("shrink-changes-the-bug"), "-o", "s.yaml"]);
    assert_eq!(shrunk.code, 0, "{}", shrunk.stderr);

    let (_, small) = lab.json(&["run", "s.yaml", "--no-advice"]);
    assert_eq!(identity(&small), identity(&original));
    assert_eq!(small["findings"][0]["owner"], "client");
    for step in small["steps"].as_array().unwrap() {
        assert_eq!(step["outcome"], "applied");
    }
}

#[test]
fn a_cancelled_migration_is_not_the_cause_of_a_later_bounce() {
    let (_, report) = run("old-setslot", &[]);
    let causes = report["causes"]["bounce"].as_object().unwrap();
    assert_eq!(causes.keys().collect::<Vec<_>>(), ["late-news"]);
}

#[test]
fn a_bounce_is_blamed_on_the_setslot_that_moved_its_slot() {
    let (text, report) = run("missed-setslot", &[]);
    assert_eq!(report["findings"][0]["cause"], "set-slot");
    assert!(
        text.contains("`b` had taken slot 13907 with CLUSTER SETSLOT"),
        "{text}"
    );
}

#[test]
fn a_blocked_client_is_not_said_to_have_asked_a_replica() {
    let (text, _) = run("first-asked-a-replica", &[]);
    assert!(text.contains("`a` became a replica at"), "{text}");
    assert!(!text.contains("`a`, a replica"), "{text}");
}

#[test]
fn a_write_that_an_operator_deletes_is_not_lost() {
    let (text, report) = run("overwritten-is-lost", &[]);
    assert_eq!(report["verdict"], "clean", "{text}");
}

#[test]
fn the_servers_do_not_own_the_loop_of_a_wrong_replicaof() {
    let (_, report) = run("servers-blamed", &[]);
    assert_eq!(report["findings"][0]["cause"], "own-name");
    assert_eq!(report["findings"][0]["owner"], "scenario");

    let path = input("servers-blamed");
    let ended = Lab::empty().run(&["run", &path, "--no-advice", "--fail-on", "servers"]);
    assert_eq!(ended.code, 0);
}

#[test]
fn a_known_cause_with_a_new_owner_is_a_new_finding() {
    let lab = Lab::empty();
    let sweep = |scenario: &str, options: &[&str]| {
        lab.write("s.yaml", scenario);
        lab.run(
            &[
                &["sweep", "s.yaml", "--seeds", "0..2", "--no-advice"],
                options,
            ]
            .concat(),
        )
    };

    // The client gets READONLY either way, but only here does it stay with a replica for long.
    let stuck = std::fs::read_to_string(input("shrink-changes-the-bug")).unwrap();
    let brief = stuck.replace(
        "node: b, run: [REPLICAOF NO ONE]",
        "node: a, run: [REPLICAOF NO ONE]",
    );
    lab.write("last.json", &sweep(&brief, &["--json"]).stdout);

    let gate = ["--since", "last.json"];
    assert_eq!(sweep(&brief, &gate).code, 0);
    let ended = sweep(&stuck, &gate);
    assert_eq!(ended.code, 1, "{}", ended.stdout);
    assert!(unwrapped(&ended.stdout).contains("new error-surfaced"));
}
