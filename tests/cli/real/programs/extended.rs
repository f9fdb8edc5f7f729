//! Long faults, an orderly close and a failback.

use super::advice::lab;
use super::{assert_in_order, output, report};
use crate::sampling::each_in_ci;
use crate::support::program::Lab;

const ADDED: &str = "long-outage, client-partition, closed-connection, failback";
const PATIENT: &str = "-- python3 -S patient.py read=1 connect=1";

#[test]
#[ignore = "large: runs every failover"]
fn only_the_long_faults_exhaust_a_programs_retries() {
    let test = format!("test --version 9.1 --max-time 0 {PATIENT} retries=15");
    let all = report(&lab(), &test);
    assert_eq!(all.get("left_out"), None);

    let rows = all["programs"][0]["failovers"].as_array().unwrap();
    let failed: Vec<_> = rows
        .iter()
        .filter(|row| row["verdict"] != "clean")
        .map(|row| &row["failover"])
        .collect();
    assert_eq!(
        failed,
        ["all-pods-restart", "long-outage", "client-partition"]
    );
}

fn assert_only_orderly_close_repeats_write(lab: &Lab, servers: &str) {
    let test = |failover| format!("test -v {servers} --failover {failover} {PATIENT} resend=eof");

    let reset = output(lab, &test("lost-reply"), 0);
    assert!(!reset.contains("the counter is"), "{reset}");

    let closed = output(lab, &test("closed-connection"), 1);
    assert_in_order(&closed, &["FAILED: duplicate-write", "the counter is :2"]);
}

pub fn check_orderly_close(servers: &str) {
    let lab = lab();
    assert_only_orderly_close_repeats_write(&lab, servers);

    let shrink =
        format!("rebound shrink rebound-test/closed-* {servers} -o s.json {PATIENT} resend=eof");
    let ended = lab.shell(&shrink);
    assert!(lab.read("s.json").contains("orderly"), "{}", ended.stderr);
}

#[test]
fn only_an_orderly_close_makes_the_program_repeat_its_write() {
    assert_only_orderly_close_repeats_write(&lab(), "--version 9.1 --max-time 0 --duration 5s");
}

#[test]
#[ignore = "large: tries every placement of two failovers, and shrinks the run of a program"]
fn a_shrunk_run_keeps_its_orderly_close() {
    check_orderly_close("--version 9.1");
}

pub fn check_correct_client(servers: &str, mode: &str) {
    let lab = lab();
    lab.write("follower.py", include_str!("follower.py"));
    let failovers = ADDED.replace(' ', "");
    let command = format!(
        "test {servers} --mode {mode} --max-time 0 --failover {failovers} -- python3 -S follower.py"
    );

    let result = report(&lab, &command);
    let rows = result["programs"][0]["failovers"].as_array().unwrap();
    assert_eq!(rows.len(), 4);

    for (row, expected) in rows.iter().zip([29..33, 29..33, 0..1, 0..6]) {
        let seconds = row["worst"]["outage_ns"].as_u64().unwrap() / 1_000_000_000;
        assert_eq!(row["verdict"], "clean", "{mode}: {row}");
        assert!(expected.contains(&seconds), "{mode}: {row}");
    }
}

#[test]
fn a_correct_client_survives_the_added_failovers_in_each_mode() {
    for mode in each_in_ci(4, ["standalone", "dns", "sentinel", "cluster"]) {
        check_correct_client("--version 9.1", mode);
    }
}
