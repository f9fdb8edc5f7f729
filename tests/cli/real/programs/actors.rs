//! The diagnosis of each role of a program, by what it last asked and heard.

use serde_json::{Value, json};

use super::{ONE_READ, assert_in_order, lab_with, output, report};
use crate::sampling::each_in_ci;
use crate::support::program::Lab;

/// Returns a folder whose scenario has a primary `a`, its replica `b`, and these `fields`.
fn lab(fields: &Value) -> Lab {
    let mut scenario = json!({
        "name": "s", "version": "9.1", "clients": [{"name": "app"}],
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        "phases": {"faults_until": "3s", "load_until": "16s", "settle_within": "15s"},
    });
    for (name, value) in fields.as_object().unwrap() {
        scenario[name] = value.clone();
    }
    let lab = Lab::empty();
    lab.write("s.json", &scenario.to_string());
    lab.write("app.py", include_str!("actors.py"));
    lab
}

fn run(actor: &str) -> String {
    format!("run s.json -- python3 -S app.py {actor}")
}

fn crash() -> Value {
    json!({"at": "2.2s", "do": {"crash": {"node": "a"}}})
}

fn promote() -> Value {
    json!({"at": "2.3s", "do": {"command": {"node": "b", "run": ["REPLICAOF NO ONE"]}}})
}

fn hand_over() -> Value {
    json!({"timeline": [promote(), {"at": "2.31s", "do": {"command": {"node": "a", "run": ["REPLICAOF b 6379"]}}}]})
}

fn sentinel_failover() -> Value {
    json!({"sentinel": {"down_after": "2s"}, "timeline": [crash()]})
}

fn longest_phase(run: &Value) -> &Value {
    let phases = run["outages"][0]["phases"].as_array().unwrap().iter();
    phases.max_by_key(|it| it["length_ns"].as_u64()).unwrap()
}

/// Returns the output of a passing `test` of a program that resends `request` after a lost reply.
pub fn test_with_resend(options: &str, request: &str) -> String {
    let lab = lab(&json!({}));
    lab.write("request", request);
    let test = format!("test {options} --duration 5s --max-time 0 --failover lost-reply");
    output(
        &lab,
        &format!("{test} -- python3 -S app.py retries \"$(cat request)\" 0.03"),
        0,
    )
}

/// Returns the output of a failing `test` of a program that resends `request` after a crash.
pub fn test_with_crash(options: &str, request: &str) -> String {
    let lab = lab(&json!({}));
    lab.write("request", request);
    let test = format!("test {options} --duration 5s --max-time 0 --failover crash");
    output(
        &lab,
        &format!("{test} -- python3 -S app.py retries_at_primary \"$(cat request)\""),
        1,
    )
}

/// Returns the causes of the findings of a program that resends `request` after a lost reply.
pub fn causes_after_resend(options: &str, request: &str, delay: f32) -> Vec<String> {
    let clog = json!({"from": "app", "to": "a", "direction": "backward", "lasts": "20ms"});
    let trigger = json!({"request": format!("{} k", request.split(' ').next().unwrap()), "stage": "before-reply"});
    let lab = lab(&json!({
        "timeline": [{"when": trigger, "not_before": "1s", "do": {"clog": clog}}, {"then": true, "after": "1ms", "do": {"reset": {"from": "app", "to": "a"}}}],
        "phases": {"faults_until": "2s", "load_until": "2s"},
    }));
    lab.write("request", request);
    let run = report(
        &lab,
        &format!("run s.json {options} -- python3 -S app.py retries \"$(cat request)\" {delay}"),
    );
    let findings = run["findings"].as_array().unwrap().iter();
    findings
        .map(|it| it["cause"].as_str().unwrap().to_owned())
        .collect()
}

#[test]
fn a_phase_has_the_stale_knowledge_and_its_remedy() {
    let dns = json!({
        "names": [{"name": "db", "leads_to": "a"}], "dns": {"records": [{"name": "db"}]},
        "clients": [{"name": "app", "start": "db"}],
        "timeline": [crash(), promote(), {"at": "2.9s", "do": {"point": {"name": "db", "to": "b"}}}],
    });
    let cluster = json!({
        "cluster": {}, "config": {"cluster-node-timeout": "1s"}, "timeline": [crash()],
        "nodes": [{"name": "a"}, {"name": "c"}, {"name": "d"}, {"name": "b", "replica_of": "a"}],
    });
    let cases = [
        (
            sentinel_failover(),
            "asks_once",
            "asked a Sentinel",
            "ask-sentinel-again",
        ),
        (dns, "resolves_once", "looked up `db`", "resolve-again"),
        (
            cluster,
            "fetches_once",
            "asked for the slot map",
            "refresh-slot-map",
        ),
    ];
    for (fields, actor, query, remedy) in each_in_ci(3, cases) {
        let run = report(&lab(&fields), &run(actor));
        let phase = longest_phase(&run);
        let why = phase["why"].as_str().unwrap();
        assert_in_order(why, &[query, "never again"]);
        assert_eq!([&phase["owner"], &phase["remedy"]], ["client", remedy]);
    }
}

#[test]
fn a_dead_consumer_does_not_hide_the_recovery_of_the_writer() {
    let run = report(&lab(&sentinel_failover()), &run("dead_consumer"));
    let outages = run["outages"].as_array().unwrap().iter();
    let roles: Value = outages
        .map(|it| json!([it["of_consumer"], it["ended"]]))
        .collect();
    assert_eq!(roles, json!([[true, false], [null, true]]));
    assert_eq!(longest_phase(&run)["remedy"], "restart-consumer");
}

#[test]
fn a_working_consumer_does_not_hide_a_stuck_writer() {
    let text = output(&lab(&hand_over()), &run("stuck_writer"), 1);
    assert_in_order(
        &text,
        &["Writes of app (SETEX k) never recovered", "READONLY"],
    );
    assert_in_order(&text, &["stuck-client", "SETEX #"]);
}

#[test]
fn a_pause_after_a_failure_is_an_outage_unless_it_is_the_usual_period() {
    let phases = json!({"faults_until": "2.4s", "load_until": "40s", "settle_within": "15s"});
    let lab = lab(&json!({"timeline": [crash(), promote()], "phases": phases}));
    let is_stuck = |actor| report(&lab, &run(actor))["causes"]["stuck-client"].is_object();
    assert!(!is_stuck("periodic"));
    assert!(is_stuck("periodic busy"));
}

#[test]
fn a_client_that_was_not_reading_has_no_outage_of_reads() {
    let lab = lab(
        &json!({"timeline": [{"at": "1.2s", "do": {"refuse": {"node": "a", "lasts": "1.5s"}}}]}),
    );
    let group = &report(&lab, &run("reads_last"))["groups"][0];
    assert_eq!(group["reads"]["longest_outage_ns"], 0);
    assert!(group["writes"]["longest_outage_ns"].as_u64() > Some(1_400_000_000));
}

#[test]
fn a_missing_script_fails_a_transaction() {
    let lab = lab(&hand_over());
    let arguments = run("script_in_transaction").replacen("run ", "run --verbose ", 1);
    assert_in_order(
        &output(&lab, &arguments, 1),
        &[
            "never recovered",
            "no write was served",
            "NOSCRIPT",
            "| 27 failed",
        ],
    );
}

#[test]
fn a_repeated_increment_is_a_duplicate_if_it_comes_before_its_turn() {
    assert_eq!(causes_after_resend("", "INCR k", 0.03), ["effect-again"]);
    assert_eq!(
        causes_after_resend("", "INCR k", 0.1),
        ["identical-requests"]
    );
}

#[test]
fn a_failed_call_names_no_healthy_key() {
    for (fields, is_sent) in [
        (hand_over(), true),
        (json!({"timeline": [crash(), promote()]}), false),
    ] {
        let findings = report(&lab(&fields), &run("two_keys"))["findings"].to_string();
        assert!(
            findings.contains("the caller got") && !findings.contains("healthy"),
            "{findings}"
        );
        assert_eq!(findings.contains("broken"), is_sent, "{findings}");
    }
}

#[test]
fn a_reported_call_needs_no_particular_line_end() {
    let lab = lab_with(json!([]));
    for end in ["\\n", "\\r", "\\r\\n"] {
        let pieces = format!(
            r#"printf '{{"call": 1, "kind": "read"}}{end}{{"call": 1, "error": "}}'; printf '"}}'"#
        );
        lab.write(
            "app.sh",
            &format!("({pieces}) >> $REBOUND_CALLS; {ONE_READ}"),
        );
        assert_eq!(
            report(&lab, "run s.json -- bash app.sh")["calls"]["failed"],
            1
        );
    }
}

fn cluster_failover(order: [&str; 3]) -> Value {
    let mut nodes = order.map(|name| json!({"name": name})).to_vec();
    nodes.push(json!({"name": "b", "replica_of": "a"}));
    json!({"cluster": {}, "config": {"cluster-node-timeout": "1s"}, "timeline": [crash()], "nodes": nodes})
}

#[test]
fn dials_to_a_rarely_used_shard_are_an_outage_if_they_displace_commands() {
    let lab = lab(&cluster_failover(["a", "c", "d"]));
    let is_stuck = |actor| report(&lab, &run(actor))["causes"]["stuck-client"].is_object();
    assert!(is_stuck("rare_shard blocking"));
    assert!(!is_stuck("rare_shard"));
}

#[test]
fn an_unsharded_subscriber_is_diagnosed_at_its_own_node() {
    let run = report(
        &lab(&cluster_failover(["c", "a", "d"])),
        &run("fixed_subscriber"),
    );
    let outages = run["outages"].to_string();
    assert_in_order(&outages, &["kept connecting to `a`"]);
    assert!(
        outages.contains("move-consumer") && !outages.contains("\"shard\""),
        "{outages}"
    );
}

#[test]
fn a_consumer_that_sleeps_after_an_error_has_its_own_outage() {
    let run = report(&lab(&sentinel_failover()), &run("late_consumer"));
    let (outage, phase) = (&run["outages"][0], longest_phase(&run));
    assert_eq!([&outage["of_consumer"], &outage["ended"]], [true, true]);
    assert!(
        outage["until_ns"].as_u64() > Some(15_200_000_000),
        "{outage}"
    );
    assert_eq!(phase["remedy"], "retry-sooner");
}

#[test]
fn other_writes_do_not_end_the_outage_of_a_missing_script() {
    let run = report(&lab(&hand_over()), &run("script_among_writes"));
    assert!(run["groups"][0]["writes"]["longest_outage_ns"].as_u64() > Some(13_000_000_000));
    assert_in_order(
        &run["findings"].to_string(),
        &["error: the client got", "NOSCRIPT"],
    );
}
