//! A claim names its process and its request, and an explanation reads the state on the wire.
//! `tests/ground_truth/claims.py` compares many generated programs with their own logs.

use serde_json::Value;

use super::observing::ground_truth;
use super::{assert_in_order, output, report};
use crate::support::program::Lab;

const MODEL: &str = "test --version 9.1 --max-time 0";
const TASKS: &str = "-- python3 -S claims_client.py";
const STATEFUL: &str = "-- python3 -S wire_state.py";

fn lab() -> Lab {
    let lab = Lab::empty();
    lab.write("wire.py", include_str!("../../../ground_truth/wire.py"));
    lab.write(
        "claims_client.py",
        include_str!("../../../ground_truth/claims_client.py"),
    );
    lab.write("wire_state.py", include_str!("wire_state.py"));
    lab
}

/// Returns the row of one failover.
fn row(arguments: &str) -> Value {
    report(&lab(), &format!("{MODEL} {arguments}"))["programs"][0]["failovers"][0].take()
}

/// Returns the report of a test that has this exit code, with all its explanations.
#[track_caller]
fn text(arguments: &str, code: i32) -> String {
    output(&lab(), &format!("{MODEL} --verbose {arguments}"), code)
}

#[test]
#[ignore = "large: tests twelve generated programs"]
fn claims_agree_with_the_logs_of_generated_programs() {
    let summary = ground_truth("claims.py", "0..4,11,12,29,71,76,89,90,153", None);
    assert_in_order(&summary, &["12 of 12 cases agree"]);
}

#[test]
fn a_dead_process_does_not_speak_for_its_program() {
    let tasks = "0,mailer,write,exits,none,0.3,0,0 / 1,checkout,write,reconnects,none,0.5,0,0";
    let text = text(&format!("--failover crash {TASKS} {tasks}"), 1);

    assert_in_order(&text, &["Writes of app/program never recovered"]);
    assert!(!text.contains("Writes of app never"), "{text}");
    assert!(!text.contains("The client never"), "{text}");
}

#[test]
#[ignore = "large: follows two processes through a longer run"]
fn a_process_that_exits_in_its_outage_has_stopped_its_work() {
    let tasks = "0,search,read,reconnects,none,0.9,0,0 / 1,mailer,write,exits,none,0.9,3.3,0";
    let row = row(&format!("--failover silent-host {TASKS} {tasks}"));

    assert_eq!(row["result"], "failed", "{row}");
    assert_eq!(row["worst"]["write_outage"], "never-ends");
}

#[test]
fn one_kind_of_request_has_its_own_outage() {
    let tasks = "0,mailer,write,stays,none,0.3,0,0 1,checkout,write,reconnects,none,0.5,0,0";
    let text = text(&format!("--failover planned {TASKS} {tasks}"), 1);

    assert_in_order(&text, &["Writes of app (SET {b}mailer) never recovered"]);
}

#[test]
#[ignore = "large: tests a cluster"]
fn a_reader_that_wrote_once_has_no_outage_of_writes() {
    let tasks = "0,search,read,reconnects,readonly,0.5,0,0 1,metrics,mark,reconnects,none,0.9,0,1";
    let options = "--mode cluster --failover client-partition";
    let row = row(&format!("{options} {TASKS} {tasks}"));

    assert_eq!(row["result"], "harm", "{row}");
    assert_eq!(row["worst"]["write_outage"]["ns"], 0);
    assert!(row["worst"]["read_outage"]["ns"].as_u64() > Some(29_000_000_000));
}

#[test]
fn a_late_recovery_is_a_recovery() {
    let row = row(&format!("--failover crash {STATEFUL} recovers-late"));
    let nanos = row["worst"]["write_outage"]["ns"].as_u64();

    assert_eq!(nanos.map(|nanos| nanos / 1_000_000_000), Some(34), "{row}");
    assert!(!row.to_string().contains("stopped-early"), "{row}");
}

#[test]
#[ignore = "large: restarts each node of a cluster"]
fn an_old_address_comes_from_the_slot_map_and_a_last_sleep_is_no_outage() {
    let options = "--mode cluster --failover rolling-restart";
    let text = text(&format!("{options} {STATEFUL} refreshes-rarely"), 0);

    assert_in_order(
        &text,
        &["moved to a new address: it asked for the slot map"],
    );
    assert!(!text.contains("never recovered"), "{text}");
    assert!(!text.contains("it looked up"), "{text}");
}

#[test]
fn one_of_several_merged_messages_is_quoted_whole() {
    let tasks = "0,janitor,write,reconnects,none,0.3,0,0 1,metrics,write,reconnects,none,0.5,0,0";
    let text = text(&format!("--failover crash {TASKS} {tasks}"), 0);

    assert_in_order(
        &text,
        &[
            "failed: the database did not serve this call (",
            "times with variations",
        ],
    );
    assert!(!text.contains("* failed"), "{text}");
}

#[test]
fn only_a_database_that_a_reconnect_has_changed_fails_a_program() {
    let program =
        |setup| format!("--failover crash {TASKS} 0,mailer,write,reconnects,{setup},0.3,0,0");

    assert_in_order(
        &text(&program("select-once"), 1),
        &[
            "changed-database",
            "SET {b}mailer of app ran in database 1 before a reconnect",
            "in database 0",
            "no SELECT 1",
        ],
    );
    assert_eq!(row(&program("select"))["result"], "ok");
    assert_eq!(row(&program("rotates"))["result"], "ok");
}

#[test]
fn an_error_is_explained_by_the_capability_that_a_new_connection_lacks() {
    let options = "--mode standalone --failover planned";
    assert_in_order(
        &text(&format!("{options} {STATEFUL} announces-once"), 1),
        &["had not sent CLIENT CAPA redirect", "It got READONLY there"],
    );
}

#[test]
#[ignore = "large: tests a cluster"]
fn a_read_that_a_replica_redirects_lacks_readonly() {
    let options = "--mode cluster --failover failback";
    assert_in_order(
        &text(&format!("{options} {STATEFUL} reads-without-readonly"), 1),
        &["a replica redirected GET", "without READONLY"],
    );
}

/// `server` must be a release whose `CLUSTER SHARDS` omits the slots of a failed primary's shard.
pub fn check_wrong_slot_map(server: &str) {
    let options = format!("--server {server} --max-time 0 --mode cluster --failover crash");
    let command = format!("test {options} {STATEFUL} goes-by-shards");

    assert_in_order(
        &output(&lab(), &command, 1),
        &[
            "it had fetched the slot map again, but the server's reply to CLUSTER SHARDS",
            "inconsistent-slots: CLUSTER SHARDS on",
        ],
    );
}

#[test]
#[ignore = "slow: a program makes 400,000 system calls"]
fn a_loop_that_reads_byte_by_byte_is_ended_soon_after_the_failover() {
    let row = row(&format!("--failover planned {STATEFUL} spins-by-the-byte"));
    let failures = row["failures"].as_array().expect("failures");

    assert!(
        failures
            .iter()
            .any(|failure| failure["cause"] == "busy-loop"),
        "{row}"
    );
    assert!(
        row["worst"]["outage_ns"].as_u64() < Some(3_000_000_000),
        "{row}"
    );
}

#[test]
fn a_key_that_ends_without_the_fault_too_is_no_stopped_worker() {
    let row = row(&format!("--failover crash {STATEFUL} uses-sessions"));
    assert_eq!(row["failures"], serde_json::json!([]), "{row}");
}
