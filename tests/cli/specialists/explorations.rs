//! `rebound explore`: its verdicts, limits and output files.

use std::net::TcpListener;

use serde_json::json;

use crate::support::commands::assert_valid;
use crate::support::inputs::assert_refused;
use crate::support::program::{CLEAN, Lab, SLOW};

const SMALL: [&str; 4] = ["--clients", "1", "--commands", "1"];

#[test]
fn a_counterexample_replays_as_a_run() {
    let lab = Lab::new();
    let before = [
        "explore",
        CLEAN,
        "--version",
        "8.0.0-rc1",
        "--out",
        "found/here",
    ];
    let ended = lab.run(&[&before[..], &SMALL].concat());
    assert_eq!(ended.code, 1, "{}", ended.stderr);
    assert!(
        ended.stdout.contains("bounce is violated after 4 steps"),
        "{}",
        ended.stdout
    );
    let last = ended.stdout.lines().last().expect("a last line").trim();
    assert_eq!(last, "rebound run found/here/clean-failover-bounce.json");
    assert_eq!(lab.shell(last).code, 1);
    let value = serde_json::from_str(&lab.read("found/here/clean-failover-bounce.json"));
    assert_valid(&lab, "scenario", &value.expect("JSON"));
}

#[test]
fn a_fixed_version_has_no_counterexample() {
    let lab = Lab::new();
    let (code, report) = lab.json(&[&["explore", CLEAN][..], &SMALL].concat());
    assert_eq!(code, 0);
    assert_valid(&lab, "explore", &report);
    assert_eq!(report["complete"], json!(true));
    let broken = report["checks"].as_array().expect("checks").iter();
    assert!(broken.clone().count() > 3 && broken.clone().all(|check| check["broken"].is_null()));
    // The output lists the parts of the scenario that the search ignores.
    let ended = lab.run(&[&["explore", SLOW][..], &SMALL].concat());
    assert!(ended.stdout.contains("timeline[1]"), "{}", ended.stdout);
}

#[test]
fn a_search_that_reaches_its_limit_is_inconclusive() {
    let lab = Lab::new();
    let most = ["--clients", "8", "--commands", "8", "--states", "20"];
    let ended = lab.run(&[&["explore", CLEAN][..], &most].concat());
    assert_eq!(ended.code, 3, "{}", ended.stdout);
    assert!(ended.stdout.contains("stopped early"), "{}", ended.stdout);
}

#[test]
#[ignore = "slow: explores up to the memory limit"]
fn a_state_explosion_stops_at_the_memory_limit_with_an_estimate() {
    let bounds = ["explore", CLEAN, "--clients", "8", "--commands", "2"];
    let limits = ["--states", "3000000", "--memory", "80"];
    let (code, report) = Lab::new().json(&[&bounds[..], &limits].concat());
    assert_eq!(code, 3);
    assert_eq!(report["stopped"]["by"], "memory");
    assert!(report["stopped"]["estimate"].as_u64() > report["states"].as_u64());
}

#[test]
fn the_help_lists_only_the_supported_checks() {
    let help = Lab::new().run(&["explore", "--help"]).stdout;
    assert!(help.contains("error-surfaced"), "{help}");
    assert!(!help.contains("duplicate-write"), "{help}");
}

#[test]
fn input_that_cannot_be_explored_is_refused() {
    let lab = Lab::new();
    lab.write(
        "cluster.json",
        r#"{"name": "c", "cluster": {}, "nodes": [{"name": "a"}]}"#,
    );
    let taken = TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = taken.local_addr().expect("its address").port().to_string();
    for (arguments, words) in [
        (&["cluster.json"][..], "c has a cluster"),
        (
            &[CLEAN, "--check", "duplicate-write"],
            "model checking does not support duplicate-write",
        ),
        (&[CLEAN, "--clients", "9"], "--clients"),
        (&[CLEAN, "--browse", &port], "cannot be opened"),
    ] {
        assert_refused(&lab.run(&[&["explore"][..], arguments].concat()), &[words]);
    }
}
