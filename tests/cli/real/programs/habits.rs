//! Programs that differ in one habit get different results. Their own counts are the truth.

use serde_json::{Value, json};

use super::{assert_in_order, output, report};
use crate::sampling::each_in_ci;
use crate::support::program::Lab;

const PROGRAM: &str = "-- python3 -S habits.py";

const SECOND: u64 = 1_000_000_000;

fn lab() -> Lab {
    let lab = Lab::empty();
    lab.write("habits.py", include_str!("habits.py"));
    lab
}

/// Returns the row of one failover of `test`.
fn row(options: &str, habit: &str) -> Value {
    let command = format!("test --version 9.1 --max-time 0 {options} {PROGRAM} {habit}");
    report(&lab(), &command)["programs"][0]["failovers"][0].take()
}

/// Returns the report of `test --on-request`.
fn on_request(options: &str, habit: &str) -> Value {
    let command = format!("test --version 9.1 --on-request {options} {PROGRAM} {habit}");
    report(&lab(), &command)
}

#[track_caller]
fn assert_result(row: &Value, expected: &str) {
    let reasons = ["failures", "doubts", "harms", "remarks", "not_judged"].map(|list| &row[list]);
    assert_eq!(row["result"], expected, "{reasons:?}");
}

#[test]
fn a_redirect_that_is_never_followed_is_harm() {
    let options = "--mode cluster --failover planned --duration 5s";

    let dropped = row(options, "moved drops");
    assert_result(&dropped, "harm");
    assert_in_order(
        &dropped["harms"][0].to_string(),
        &["did not follow 1 redirect", "MOVED 3300"],
    );
    assert_in_order(&dropped.to_string(), &["dropped=1"]);

    assert_result(&row(options, "moved resends"), "ok");
}

#[test]
fn a_redirect_that_is_never_followed_is_harm_on_request() {
    for (habit, expected) in [("drops", "harm"), ("resends", "ok")] {
        let result = on_request("--mode cluster", &format!("moved {habit} planned"));
        assert_result(&result["failovers"][0], expected);
    }
}

#[test]
fn a_bounce_is_harm_and_a_redirect_to_a_dead_node_is_not() {
    let options = "--mode cluster --failover crash --duration 5s";

    let bounced = row(options, "asks_neighbour asks_again");
    assert_result(&bounced, "harm");
    let repeats = format!("repeats={}", bounced["worst"]["bounces"]);
    assert_in_order(&bounced.to_string(), &[&repeats]);
    assert_eq!(bounced["harms"][0]["check"], "bounce");

    assert_result(&row(options, "asks_neighbour gives_up"), "ok");
}

#[test]
#[ignore = "large: a storm needs thousands of connection attempts"]
fn a_storm_below_the_limit_of_the_check_is_harm() {
    let storm = row("--failover crash", "redials 0.001");
    assert_result(&storm, "harm");
    assert_eq!(storm["harms"][0]["check"], "connection-storm");

    assert_result(&row("--failover crash", "redials 0.02"), "ok");
}

#[test]
#[ignore = "large: follows two workers through a partition of 30 s and its prolongation, twice"]
fn other_work_does_not_end_the_outage_of_a_connection_that_is_still_used() {
    let stuck = row("--failover client-partition", "two_workers 0");
    assert_result(&stuck, "failed");
    assert_eq!(stuck["failures"][0]["check"], "stuck-client");
    let seconds = stuck["worst"]["outage_ns"].as_u64().unwrap() / SECOND;
    let text = stuck.to_string();
    let is_gap = |gap| text.contains(&format!("gap={gap}"));
    assert!((seconds..=seconds + 2).any(is_gap), "{seconds}: {text}");

    assert_result(&row("--failover client-partition", "two_workers 1"), "harm");
}

#[test]
fn a_pause_is_an_outage_only_if_the_fault_has_caused_it() {
    for pool in each_in_ci(2, ["pool", "alone"]) {
        let delayed = row("--failover crash", &format!("sleeps error {pool}"));
        assert_result(&delayed, "failed");
        let seconds = delayed["worst"]["outage_ns"].as_u64().unwrap() / SECOND;
        assert_eq!(seconds, 15, "{pool}");

        assert_result(
            &row("--failover crash", &format!("sleeps batch {pool}")),
            "ok",
        );
    }
}

#[test]
fn work_on_other_shards_is_no_delay_unless_calls_are_missing() {
    let options = "--mode cluster --failover crash";
    let delay = |habit| {
        row(options, habit)["worst"]["client_outage_ns"]
            .as_u64()
            .unwrap()
    };

    assert!(delay("other_shards keys") < SECOND);
    assert!(delay("other_shards skips") > 4 * SECOND);
}

#[test]
fn the_sleep_of_a_test_is_no_delay() {
    let result = on_request("", "expects_error");
    assert_result(&result["failovers"][0], "ok");
}

#[test]
fn a_test_that_ends_at_its_first_error_gets_that_errors_diagnosis() {
    for pause in [0, 5] {
        let result = on_request("", &format!("first_error planned {pause}"));
        let row = &result["failovers"][0];
        assert_result(row, "failed");

        let remarks = row["remarks"].to_string();
        assert_in_order(&remarks, &["answered READONLY", "kept its connection"]);
        assert!(!remarks.contains("paused writes"), "{remarks}");
        assert_eq!(row["outage"]["ended"], false);
    }

    let result = on_request("", "first_error crash 5");
    let row = &result["failovers"][0];
    assert_in_order(
        &row["remarks"].to_string(),
        &["before its client was served again"],
    );
    assert_eq!(row["exchange"]["entries"][0]["server"], "old");
}

#[test]
fn a_deployment_without_sentinel_gets_no_word_about_one() {
    for mode in each_in_ci(2, ["standalone", "dns"]) {
        let row = row(&format!("--mode {mode} --failover planned"), "probes");
        let failure = &row["failures"][0];

        assert_eq!(failure["check"], "stuck-client");
        assert!(!failure.to_string().contains("Sentinel"), "{failure}");
    }
}

/// Loses the reply to one `pop` of a queue, and asserts that the run is flagged only for a lost job.
#[track_caller]
pub fn assert_only_lost_job_is_flagged(servers: &str, pop: &str, design: &str, missing: i32) {
    let trigger = json!({"request": format!("{pop} wake"), "stage": "before-reply"});
    let scenario = json!({
        "name": "s", "version": "9.1", "clients": [{"name": "app"}],
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        "timeline": [{"when": trigger, "not_before": "1s", "do": {"reset": {"from": "app", "to": "a"}}}],
        "phases": {"faults_until": "3s", "load_until": "5s"},
    });
    let lab = lab();
    lab.write("s.json", &scenario.to_string());

    let command = format!("run s.json -v --fail-on client {servers} {PROGRAM} queue {design}");
    let text = output(&lab, &command, missing);
    assert_in_order(&text, &[&format!("missing={missing}")]);
    assert_eq!(text.contains("the element is gone"), missing > 0, "{text}");
}

#[test]
fn a_lost_wake_up_is_no_lost_job() {
    let designs = [("drains", 0), ("counts", 1), ("identical", 1)];
    for (design, missing) in each_in_ci(2, designs) {
        assert_only_lost_job_is_flagged("", "BLPOP", design, missing);
    }
}
