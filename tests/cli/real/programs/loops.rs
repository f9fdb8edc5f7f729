//! Programs that do too much: loops without a pause, and the bounds of a run.
//! `tests/system/busy_loops.py` compares many more programs with their own counts.

use serde_json::{Value, json};

use super::{assert_in_order, output, report};
use crate::support::program::Lab;

const CLIENT: &str = "python3 -S client.py --command 'SET cart'";

/// Returns a folder whose scenario demotes the primary. A loop is overdue 1 s after it has begun.
fn lab_with_demotion(budget: &Value) -> Lab {
    let lab = Lab::empty();
    let scenario = json!({
        "name": "s",
        "version": "9.1",
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        "clients": [{"name": "app"}],
        "network": {"latency": "500us"},
        "timeline": [{"at": "1s", "do": {"command": {"node": "a", "run": ["FAILOVER"]}}}],
        "checks": {"stuck-client": {"within": "1s"}},
        "phases": {"faults_until": "1100ms", "load_until": "4s", "settle_within": "2s"},
        "budget": budget,
    });
    lab.write("s.json", &scenario.to_string());
    lab.write(
        "client.py",
        include_str!("../../../system/retrying_client.py"),
    );
    lab
}

fn loop_finding(run: &Value) -> Option<&Value> {
    let mut findings = run["findings"].as_array().expect("findings").iter();
    findings.find(|finding| finding["cause"] == "busy-loop")
}

#[test]
#[ignore = "large: a program makes thousands of requests"]
fn a_loop_ends_its_run_and_is_named_with_its_request_reply_and_rate() {
    let lab = lab_with_demotion(&json!({}));
    let arguments = format!("run s.json --no-advice -- {CLIENT} --keeps-connection");

    let run = report(&lab, &arguments);
    let found = loop_finding(&run).expect("a loop");
    assert!(found["at_ns"].as_u64() < Some(2_500_000_000), "{found}");
    assert_in_order(
        found["why"].as_str().expect("a text"),
        &["times a second", "SET cart", "`a`", "READONLY", "ended"],
    );

    let patient = report(&lab, &format!("{arguments} --backoff 0.005"));
    assert_eq!(loop_finding(&patient), None);
}

#[test]
#[ignore = "large: a program makes thousands of requests"]
fn a_seed_of_an_earlier_release_is_compared_with_the_whole_run() {
    let lab = lab_with_demotion(&json!({}));
    // Only a run that goes on sees the program fail.
    let program = format!("sh -c \"{CLIENT} --keeps-connection; exit 1\"");
    output(
        &lab,
        &format!("check --keep s.json --seed 1 -- {program}"),
        0,
    );

    let mut kept: Value =
        serde_json::from_str(&lab.read("scenarios/regressions.json")).expect("JSON");
    let findings = &mut kept["regressions"][0]["findings"];
    assert_eq!(*findings, json!(["error-surfaced", "stuck-client"]));
    *findings = json!(["error-surfaced", "program-failed", "stuck-client"]);

    for (model, exit_code) in [
        (kept["regressions"][0]["model"].clone(), 1),
        (json!("19"), 0),
    ] {
        kept["regressions"][0]["model"] = model;
        lab.write("scenarios/regressions.json", &kept.to_string());
        output(&lab, &format!("check scenarios -- {program}"), exit_code);
    }
}

#[test]
fn a_run_that_exceeds_a_budget_names_its_busiest_request() {
    let lab = lab_with_demotion(&json!({"max_memory": 3_000_000}));
    let value = "x".repeat(20_000);
    let program = format!("python3 -S client.py --command 'RPUSH jobs {value}' --think 0");

    let text = output(&lab, &format!("run s.json --no-advice -- {program}"), 3);
    assert_in_order(
        &text,
        &["The busiest request was RPUSH", "budget.max_memory"],
    );
}

#[test]
#[ignore = "slow: a program wakes up half a million times"]
fn a_program_that_polls_without_end_is_stopped_by_default() {
    let lab = lab_with_demotion(&json!({}));
    lab.write(
        "poll.py",
        "import time\nwhile True:\n    time.sleep(1e-6)\n",
    );

    let text = output(&lab, "test --version 9.1 -- python3 -S poll.py", 3);
    assert_in_order(&text, &["does too much", "woke up more than"]);
}
