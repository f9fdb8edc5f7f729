//! The owner and the explanation of findings that a stall or one reply has decided.

use serde_json::json;

use crate::support::deciding_facts::{
    assert_client_owns_loop, assert_refused_at_maxclients, assert_servers_own_all, assert_stalled,
    input, phases,
};
use crate::support::program::Lab;

const FAIL_ON: [&str; 2] = ["--fail-on", "servers,client"];

/// The truth is the length of the outage: a failover without a stall takes a second and some round
/// trips, and no client gives up in that time.
#[test]
fn the_servers_own_every_stalled_failover_and_a_timeout_ends_it() {
    let lab = Lab::empty();
    let far = input("far");
    let arguments = ["sweep", &far, "--seeds", "0..70", "--no-advice"];
    let (code, sweep) = lab.json(&[&arguments[..], &FAIL_ON].concat());
    assert_eq!(code, 1);
    let owners = sweep["owners"].as_array().unwrap();
    assert!(owners.iter().all(|found| found["owner"] == "servers"));

    let seed = sweep["flagged_seeds"]["first"][0].as_str().unwrap();
    let (code, report) =
        lab.json(&[&["run", &far, "--seed", seed, "--no-advice"][..], &FAIL_ON].concat());
    assert_eq!(code, 1);
    assert_stalled(&report);

    let text = std::fs::read_to_string(&far).unwrap();
    lab.write(
        "timed.yaml",
        &text.replace("FAILOVER", "FAILOVER TIMEOUT 10000"),
    );
    let (code, report) = lab.json(&["run", "timed.yaml", "--seed", seed]);
    assert_eq!(code, 0);
    assert!(phases(&report).all(|phase| phase["owner"] != "servers"));
}

#[test]
fn a_failover_that_waits_for_a_partition_has_not_stalled() {
    let lab = Lab::empty();
    let partition = "  - {at: 2s, do: {partition: {groups: [[old], [new]], lasts: 15s}}}\nphases";
    let text = std::fs::read_to_string(input("far-long")).unwrap();
    lab.write(
        "cut.yaml",
        &text
            .replace("phases", partition)
            .replace("120s", "40s, faults_until: 20s"),
    );
    let (code, report) = lab.json(&[&["run", "cut.yaml"][..], &FAIL_ON].concat());
    assert_eq!(report["verdict"], "flagged");
    assert_eq!(code, 0, "{}", report["findings"]);
}

#[test]
fn a_redirect_inside_multi_is_the_cause_of_lost_transactions() {
    let lab = Lab::empty();
    let scenario = input("transactions");
    for version in ["8.0.0-rc1", "merged"] {
        let arguments = ["run", &scenario, "--version", version, "--no-advice"];
        let (code, report) = lab.json(&[&arguments[..], &FAIL_ON].concat());
        assert_eq!(code, 1);
        assert_servers_own_all(&report, "the commands inside MULTI with REDIRECT");
        let explained = &report["causes"]["lost-write"]["redirect-in-multi"]["findings"];
        assert_eq!(*explained, report["writes"]["lost"]);
    }

    let (_, fixed) = lab.json(&["run", &scenario, "--version", "8.0.1"]);
    assert_eq!(fixed["writes"]["lost"], 0);
}

#[test]
fn a_client_that_maxclients_keeps_out_is_not_blamed() {
    let lab = Lab::empty();
    let full = input("full");
    assert_refused_at_maxclients(&lab.json(&["run", &full, "--no-advice"]).1);

    let ended = lab.run(&["run", &full, "--no-advice", "--fail-on", "client"]);
    assert_eq!(ended.code, 0);
    assert!(ended.stdout.contains("(maxclients)"), "{}", ended.stdout);
    assert_eq!(lab.run(&["run", &full, "--set", "maxclients=21"]).code, 0);
}

#[test]
fn a_hand_over_that_maxclients_keeps_out_names_the_refusal() {
    let lab = Lab::empty();
    let scenario = json!({
        "name": "s",
        "version": "9.1",
        "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old", "config": {"maxclients": 3}}],
        "clients": [{"name": "readers", "count": 5, "start": "new",
                     "library": {"preset": "valkey-go-redirect", "readonly": true}, "workload": {"mix": {"get": 1}}}],
        "timeline": [{"at": "1s", "may_fail": true, "do": {"command": {"node": "old", "run": ["FAILOVER"]}}}],
    });
    lab.write("s.json", &scenario.to_string());
    let (_, report) = lab.json(&["run", "s.json", "--no-advice"]);
    let findings = report["findings"].as_array().unwrap();
    let finding = findings.iter().find(|it| it["check"] == "no-primary");
    let why = finding.unwrap()["why"].as_str().unwrap();
    assert!(why.contains("`new` refused `old` with"), "{why}");
}

#[test]
fn a_client_owns_a_loop_on_a_connection_that_the_name_has_left() {
    let scenario = crate::support::explanations::input("moved-to-own-hostname");
    assert_client_owns_loop(&Lab::empty().json(&["run", &scenario, "--no-advice"]).1);
}
