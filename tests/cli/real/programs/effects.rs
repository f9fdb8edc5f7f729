//! Outages and lost messages, compared with what a program says that it experienced.

use serde_json::{Value, json};

use super::{assert_in_order, output, report};
use crate::sampling::each_in_ci;
use crate::support::program::Lab;

/// The program sends a request every 0.2 s, which blurs each end of a gap.
const TOLERANCE_SECONDS: f64 = 0.45;

/// Returns a folder with a Sentinel deployment, in which `faults` strike at once.
fn lab(faults: &[Value]) -> Lab {
    let timeline: Vec<_> = faults
        .iter()
        .map(|fault| json!({"at": "2s", "do": fault}))
        .collect();
    let scenario = json!({
        "name": "s", "version": "9.1", "clients": [{"name": "app"}],
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        "sentinel": {"down_after": "2s"}, "timeline": timeline,
        "phases": {"faults_until": "11s", "load_until": "24s", "settle_within": "15s"},
    });
    let lab = Lab::empty();
    lab.write("s.json", &scenario.to_string());
    lab.write("app.py", include_str!("effects.py"));
    lab
}

fn host_down(node: &str) -> Value {
    json!({"host_down": {"node": node}})
}

fn crash(node: &str) -> Value {
    json!({"crash": {"node": node}})
}

fn freeze() -> Value {
    json!({"pause": {"node": "a", "lasts": "8s"}})
}

fn run(faults: &[Value], habits: &str) -> Value {
    report(
        &lab(faults),
        &format!("run s.json -- python3 -S app.py {habits}"),
    )
}

/// Returns the figures that the program printed.
fn truth(run: &Value) -> Value {
    let line = &run["programs"][0]["executions"][0]["last_message"];
    serde_json::from_str(line.as_str().unwrap()).unwrap()
}

#[track_caller]
fn assert_outage_is_gap(run: &Value, habits: &str) {
    let outage = &run["outages"][0];
    let nanos = outage["until_ns"].as_f64().unwrap() - outage["since_ns"].as_f64().unwrap();
    let gap = truth(run)["gap"].as_f64().unwrap();
    assert!(
        (nanos / 1e9 - gap).abs() < TOLERANCE_SECONDS,
        "{habits}: {gap} against {outage}"
    );
}

fn blames_client(run: &Value) -> bool {
    let findings = run["findings"].as_array().unwrap();
    findings.iter().any(|finding| finding["owner"] == "client")
}

fn test_command(options: &str, habits: &str) -> String {
    format!(
        "test --version 9.1 --mode sentinel --max-time 0 {options} -- python3 -S app.py {habits}"
    )
}

#[test]
fn an_outage_ends_when_another_connection_is_served() {
    for habits in each_in_ci(2, ["writer", "writer keeps", "writer keeps closes-late"]) {
        let run = run(&[host_down("a")], habits);
        assert_outage_is_gap(&run, habits);
        assert!(!blames_client(&run), "{habits}: {}", run["findings"]);

        let beside_outage = run["outages"][0]["unanswered_requests"]
            .as_u64()
            .unwrap_or(0);
        assert_eq!(truth(&run)["abandoned"], beside_outage, "{habits}");
        assert_eq!(run["traffic"][0]["unanswered_requests"], beside_outage);
    }
}

#[test]
fn a_late_reply_on_an_abandoned_connection_does_not_lengthen_the_outage() {
    let run = run(&[freeze()], "writer keeps");
    assert_outage_is_gap(&run, "writer keeps");
    assert_eq!(run["traffic"][0]["unanswered_requests"], 0);
}

#[test]
fn a_kept_socket_passes_but_a_consumer_that_hangs_on_one_fails() {
    let test = |habits| test_command("--failover silent-host", habits);
    output(&lab(&[]), &test("writer keeps"), 0);

    let text = output(&lab(&[]), &test("writer keeps hung-consumer"), 1);
    assert_in_order(
        &text,
        &[
            "stuck-client",
            "BLPOP",
            "Consumers of app",
            "waited for the unresponsive",
        ],
    );
}

#[test]
fn a_recovered_writer_does_not_end_the_outage_of_a_consumer() {
    let run = run(&[host_down("a")], "slow_consumer");

    assert_outage_is_gap(&run, "slow_consumer");
    assert_eq!(run["outages"][0]["of_consumer"], true);
}

#[test]
fn a_subscriber_has_the_silence_and_the_losses_that_it_counted() {
    let cases = [
        (host_down("a"), "subscriber", false),
        (host_down("a"), "subscriber pings", true),
        (host_down("a"), "subscriber pings keeps", true),
        (freeze(), "subscriber", true),
        (crash("a"), "subscriber", true),
        (crash("a"), "subscriber dies", false),
    ];
    for (fault, habits, recovers) in each_in_ci(4, cases) {
        let label = format!("{habits} after {fault}");
        let run = run(&[fault], habits);
        assert_outage_is_gap(&run, &label);
        assert_eq!(run["outages"][0]["ended"], recovers, "{label}");
        assert_eq!(
            run["traffic"][0]["lost_messages"],
            truth(&run)["missed"],
            "{label}"
        );
    }
}

#[test]
fn a_subscriber_that_awaits_no_message_has_no_outage() {
    let cases = [
        (vec![], "subscriber"),
        (vec![crash("b")], "subscriber"),
        (vec![host_down("a")], "subscriber idle"),
        (vec![host_down("a")], "subscriber unsubscribes"),
    ];
    for (faults, habits) in each_in_ci(3, cases) {
        let run = run(&faults, habits);
        assert_eq!(
            run["groups"][0]["reads"]["longest_outage_ns"], 0,
            "{habits}"
        );
        assert_eq!(run["traffic"][0]["lost_messages"], 0, "{habits}");
    }
}

#[test]
fn a_silence_counts_against_the_limit_until_the_subscriber_pings() {
    let test = |habits| test_command("--failover silent-host --max-outage 8s", habits);
    let text = output(&lab(&[]), &test("subscriber"), 1);
    assert_in_order(&text, &["the limit is 8s"]);
    assert_in_order(&text, &["stayed subscribed at the unresponsive `old`"]);

    output(&lab(&[]), &test("subscriber pings"), 0);
}

#[test]
fn the_dead_sentinel_that_a_consumer_keeps_dialling_is_named() {
    let run = run(&[crash("a"), crash("sentinel/0")], "first_sentinel");
    assert_in_order(
        &run["outages"].to_string(),
        &[
            "kept dialling sentinel/0, which was down",
            "try-other-sentinels",
        ],
    );
}

#[test]
fn each_stuck_process_has_its_own_cause() {
    let lab = lab(&[host_down("a"), host_down("sentinel/0")]);
    let test = test_command("--failover silent-host-and-sentinel", "two_processes");
    for command in each_in_ci(2, ["run s.json -- python3 -S app.py two_processes", &test]) {
        let text = output(&lab, command, 1);
        assert_in_order(&text, &["waited for the unresponsive"]);
        assert_in_order(&text, &["had no answer from sentinel/0"]);
    }
}

#[test]
fn a_dropped_job_fails_and_its_remedy_removes_it() {
    for (habits, expected) in [("worker", 1), ("worker insists", 0)] {
        let result = report(&lab(&[]), &test_command("--failover crash", habits));
        let row = &result["programs"][0]["failovers"][0];

        let own_count = row["execution"]["output_tail"][0].as_str().unwrap();
        assert_eq!(own_count, format!("{{\"dropped\": {expected}}}"));

        let failures = row["failures"].as_array().into_iter().flatten();
        let reported = failures.filter(|failure| failure["check"] == "dropped-job");
        assert_eq!(reported.count(), expected, "{row}");
    }
}
