//! A report says nothing false about a program whose traffic only resembles that of a known mistake.

use serde_json::{Value, json};

use super::{assert_in_order, output, report};
use crate::support::program::Lab;

const TEST: &str = "test --version 9.1 --max-time 0 --duration 5s";
const PROGRAM: &str = "python3 -S near_misses.py";

fn lab() -> Lab {
    let lab = Lab::empty();
    lab.write("wire.py", include_str!("../../../ground_truth/wire.py"));
    lab.write("near_misses.py", include_str!("near_misses.py"));
    lab
}

#[track_caller]
fn test(options: &str, program: &str, code: i32) -> String {
    let command = format!("{TEST} {options} -- {PROGRAM} {program}");
    output(&lab(), &command, code)
}

/// Returns the report of a run without faults.
fn calm_run(mut scenario: Value, program: &str) -> Value {
    scenario["name"] = json!("s");
    scenario["clients"] = json!([{"name": "app"}]);
    scenario["phases"] = json!({"faults_until": "1s", "load_until": "5s"});

    let lab = lab();
    lab.write("s.json", &scenario.to_string());
    report(&lab, &format!("run s.json -- {PROGRAM} {program}"))
}

#[test]
fn a_silent_client_gets_no_cause_and_no_connection_that_it_has_closed() {
    let text = test("--failover crash --verbose", "leaves-handshake", 1);

    assert_in_order(&text, &["app had sent no request of the affected kind"]);
    assert_in_order(&text, &["closes its connection to new"]);
    assert!(!text.contains("since `old`"), "{text}");
    assert!(!text.contains("working connection"), "{text}");
}

#[test]
fn a_client_awaits_no_reply_on_a_connection_that_it_has_closed() {
    let text = test("--failover silent-host --verbose", "leaves-handshake", 1);

    assert_in_order(&text, &["stuck-client", "had not sent its next command"]);
    assert!(!text.contains("waited for the unresponsive"), "{text}");
}

#[test]
fn a_planned_failover_that_sentinel_aborts_is_not_ok() {
    let options = "--mode sentinel --failover planned-failover";
    let aborted = format!("{options} --set failover-timeout=300ms");

    let text = test(&aborted, "asks-each-time", 3);
    assert_in_order(&text, &["became a replica again"]);
    test(options, "asks-each-time", 0);
}

#[test]
fn only_a_wait_in_another_database_leaves_the_outage_open() {
    let text = test("--failover crash", "pops-elsewhere", 1);
    assert_in_order(&text, &["Longest outage: at least", "changed-database"]);

    let text = test("--failover crash", "writes-elsewhere", 1);
    assert_in_order(&text, &["Longest outage: ", "changed-database"]);
    assert!(!text.contains("at least"), "{text}");
}

#[test]
fn a_replica_that_redirects_every_read_after_a_reconnect_is_harm() {
    let options = "--mode cluster --failover closed-connection";
    let text = test(options, "readonly-once", 0);
    assert_in_order(&text, &["1 caused harm", "reads without READONLY"]);

    let text = test(options, "readonly-always", 0);
    assert_in_order(&text, &["1 failover: ok"]);
}

#[test]
#[ignore = "large: restarts each node of a cluster"]
fn an_old_address_is_not_blamed_on_the_lookup_of_another_node() {
    let options = "--mode cluster --failover rolling-restart";
    let text = test(options, "readonly-always", 1);

    assert_in_order(&text, &["moved to a new address", "never reaches it"]);
    assert!(!text.contains("it looked up"), "{text}");
}

#[test]
fn a_chain_counts_the_redirect_at_which_its_client_gave_up() {
    let cluster = json!({"cluster": {}, "nodes": [{"name": "a"}, {"name": "b"}, {"name": "c"}]});
    for program in ["bounces-and-gives-up", "bounces-and-arrives"] {
        let findings = calm_run(cluster.clone(), program)["findings"].to_string();
        assert_in_order(&findings, &["got 6 redirects in a row"]);
    }
}

#[test]
fn loading_a_script_excuses_only_the_call_that_is_repeated() {
    let run = calm_run(json!({"nodes": [{"name": "a"}]}), "loads-late");
    assert_eq!(run["harm"]["failed_commands"], 10, "{run}");
}

#[test]
fn a_program_that_cannot_start_is_quoted_without_advice_on_connecting() {
    let lab = lab();
    let failure = |script| {
        lab.write("start.sh", script);
        let ended = lab.shell(&format!("rebound {TEST} -- bash start.sh"));
        ended.stderr.replace('\n', " ")
    };

    let text = failure("printf 'Error: no module\\nRequire stack:\\n- /app/main.js\\n'; exit 1");
    assert_in_order(&text, &["Its last message was: Error: no module"]);
    assert!(!text.contains("The program must"), "{text}");

    let text = failure("exec 3<>/dev/tcp/10.9.8.7/6379; exit 1");
    assert_in_order(&text, &["The program must connect"]);
}
