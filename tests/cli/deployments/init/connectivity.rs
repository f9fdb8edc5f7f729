//! A deployment whose processes cannot connect is never healthy, and one that works is judged.

use super::{LIGHT_LOAD, init, lab};
use crate::support::program::Lab;

const STOCK: &str = "bind 127.0.0.1 -::1\nprotected-mode yes\nport 6379";
const TLS: &str = "port 0\ntls-port 6379\ntls-replication yes";
const REMOTE: &str = "sentinel monitor s 10.0.0.1 6379 2";
const LOCAL: &str = "sentinel monitor s 127.0.0.1 6379 2";

/// Asserts that `files` give a known problem with the text `expected`, or none if that is empty.
fn assert_problem(lab: &Lab, files: &[&str], expected: &str) {
    let mut arguments = String::new();
    for (index, text) in files.iter().enumerate() {
        lab.write(&format!("file-{index}"), text);
        arguments += &format!(" file-{index}");
    }
    let problems = &init(lab, &arguments)["scenario"]["known_problems"];
    assert!(
        problems.is_null() == expected.is_empty() && problems.to_string().contains(expected),
        "{files:?}: {problems}"
    );
}

#[test]
fn files_have_known_problems_only_if_the_deployment_is_broken() {
    let lab = lab();
    let check = |files: &[&str], expected| assert_problem(&lab, files, expected);
    check(&[STOCK], "");
    check(&[STOCK, "port 6380\nreplicaof localhost 6379", LOCAL], "");
    check(&[STOCK, "bind *\nprotected-mode no", REMOTE], "");
    check(&[STOCK, REMOTE], "only loopback");
    check(&["protected-mode yes", "requirepass canary", REMOTE], "");
    check(
        &["protected-mode yes\nuser a on >canary", REMOTE],
        "Set requirepass",
    );
    check(&["replicaof 10.0.0.1 6379", LOCAL], "to itself");
    check(
        &["replicaof 10.0.0.2 6379", REMOTE],
        "No replica replicates",
    );
    check(&["port 7000", LOCAL], "does not listen");
    check(
        &[REMOTE, "sentinel monitor s 10.0.0.2 6379 2"],
        "different addresses",
    );
    check(&[REMOTE, "sentinel announce-ip 127.0.0.1"], "Announce the");
    check(
        &[
            "replicaof 10.0.0.1 6379\nreplica-announce-ip 10.0.0.1",
            "replica-announce-ip 10.0.0.1",
            REMOTE,
        ],
        "bind or announce 10.0.0.1:6379",
    );
    check(&[TLS, &format!("{TLS}\n{REMOTE}")], "");
    check(&[TLS, LOCAL], "Set tls-replication yes");
    check(&["hz 10", &format!("{TLS}\n{REMOTE}")], "without TLS");
    let by_name = "port 26379\nsentinel monitor s db 6379 2";
    check(&[by_name], "resolve-hostnames yes");
    check(&[by_name, "sentinel resolve-hostnames yes"], "");
}

#[test]
fn containers_have_known_problems_only_if_the_deployment_is_broken() {
    let lab = lab();
    for (address, field, expected) in [
        ("a 6379", "", ""),
        ("a 6379 --bind 127.0.0.1", "", "only loopback"),
        ("a 7000", "", "does not listen"),
        ("db 6379", "", "not the address"),
        ("db 6379", "links: ['a:db']", ""),
        ("127.0.0.1 6379", "", "to itself"),
        ("127.0.0.1 6379", "network_mode: service:a", ""),
    ] {
        let compose = format!(
            "services:\n  a:\n    image: redis\n  b:\n    image: redis\n    \
             command: --port 6380 --replicaof {address}\n    {field}\n"
        );
        assert_problem(&lab, &[&compose], expected);
    }
}

#[test]
fn a_known_problem_fails_the_drills_makes_a_run_inconclusive_and_names_the_fix() {
    let lab = lab();
    lab.write("stock", STOCK);
    let inputs = format!("stock sentinel-fast.conf {LIGHT_LOAD}");
    init(&lab, &format!("{inputs} --out drill.json"));
    for (command, code) in [
        ("run drill.json", 3),
        ("sweep drill.json --seeds 0..2", 3),
        (&format!("drill {inputs}"), 1),
    ] {
        let ended = lab.shell(&format!("rebound {command}"));
        assert_eq!(ended.code, code, "{command}: {}", ended.stderr);
        assert!(ended.stdout.contains("requirepass"), "{}", ended.stdout);
    }
}
