//! `drill` starts the files as they are, and so finds the mistakes that no scenario can have.

use std::path::Path;
use std::process::Command;

use serde_json::Value;

use super::{Workspace, server};

const DRILL: &str = "drill --drill crash --seeds 1 --clients 1 --no-advice --no-variations --json";

const SERVER: &str = "bind 10.0.0.HOST
appendonly yes
dir /no/such/folder
requirepass canary-secret
masterauth canary-secret
";

const SENTINEL: &str = "bind 10.0.0.HOST
sentinel monitor shop 10.0.0.1 6379 2
sentinel auth-pass shop canary-secret
sentinel down-after-milliseconds shop 3000
sentinel failover-timeout shop 10000
";

/// Returns the files of three hosts, each with a server and a Sentinel that have these further lines.
fn with_sentinels(server_lines: &str, sentinel_lines: &str) -> Vec<String> {
    let mut files = Vec::new();
    for host in ["1", "2", "3"] {
        let role = if host == "1" {
            ""
        } else {
            "replicaof 10.0.0.1 6379"
        };
        files.push(format!("{SERVER}{role}\n{server_lines}\n").replace("HOST", host));
        files.push(format!("{SENTINEL}{sentinel_lines}\n").replace("HOST", host));
    }
    files
}

fn cluster(lines: &str) -> Vec<String> {
    let text = format!("{SERVER}cluster-enabled yes\ncluster-node-timeout 3000\n{lines}\n");
    (1..=6)
        .map(|host| text.replace("HOST", &host.to_string()))
        .collect()
}

/// Runs a drill with Valkey 9.1 in `PATH`, and returns its exit code and its report.
fn drill(files: &[String], options: &[&str]) -> (i32, Value) {
    drill_with_path(files, options, &server("9.1.0").with_file_name(""))
}

fn drill_with_path(files: &[String], options: &[&str], path: &Path) -> (i32, Value) {
    let workspace = Workspace::new();
    let mut command = Command::new(crate::support::program::binary());
    command.current_dir(workspace.path()).env("PATH", path);
    command.args(DRILL.split(' ')).args(options);
    for (index, text) in files.iter().enumerate() {
        let name = format!("{index}.conf");
        workspace.write(&name, text);
        command.arg(name);
    }

    let ended = command.output().unwrap();
    let text = String::from_utf8_lossy(&ended.stdout);
    assert!(!text.contains("canary"), "{text}");
    let report = serde_json::from_str(&text).unwrap_or_else(|_| panic!("{ended:?}"));
    (ended.status.code().unwrap(), report)
}

fn assert_fails(files: &[String], evidence: &str) {
    let (code, report) = drill(files, &[]);

    let why = report["risks"][0]["why"].as_str().unwrap_or_default();
    assert!(why.contains(evidence), "{evidence}: {}", report["start"]);
    assert_eq!(code, 1);
    assert_ne!(report["drills"][0]["result"], "ok");
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn sound_files_survive_a_crash_and_a_failback() {
    for files in [with_sentinels("", ""), cluster("")] {
        let (code, report) = drill(&files, &[]);

        let start = &report["start"];
        assert_eq!((code, &start["result"]), (0, &"passed".into()), "{start}");
        assert_eq!(
            start["replaced"],
            serde_json::json!(["dir", "the passwords"])
        );
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn one_file_is_the_template_of_the_other_processes_even_with_tls() {
    let tls = "port 0\ntls-replication yes\ntls-cert-file /no/such/file";
    let files = with_sentinels(
        &format!("{tls}\ntls-port 6379"),
        &format!("{tls}\ntls-port 26379"),
    );
    for template in [&files[..2], &cluster("")[..1]] {
        let (_, report) = drill(template, &[]);
        assert_eq!(report["start"]["result"], "passed", "{}", report["start"]);
    }

    let wrong_port = with_sentinels("replica-announce-port 6380", "");
    assert_fails(&wrong_port[..2], ":6380 with the flags s_down");
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_wrong_identity_or_address_is_the_first_risk() {
    let id = format!("sentinel myid {}", "a".repeat(40));
    assert_fails(
        &with_sentinels("", &id),
        "SENTINEL SENTINELS shop with 0 of 2",
    );
    assert_fails(
        &with_sentinels("replica-announce-port 6380", ""),
        ":6380 with the flags s_down",
    );
    assert_fails(
        &cluster("cluster-preferred-endpoint-type hostname"),
        "gives a client ?:6379",
    );
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_process_that_cannot_listen_fails_on_any_version() {
    assert_fails(&with_sentinels("", "port 6379"), "both need port 6379");
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_second_name_for_a_server_fails() {
    for (host, evidence) in [
        ("10.0.0.2", "which is a replica"),
        ("10.0.0.1", "which has another name too"),
    ] {
        let monitor =
            format!("sentinel monitor other {host} 6379 2\nsentinel auth-pass other canary-secret");
        assert_fails(&with_sentinels("", &monitor), evidence);
    }
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_primary_on_other_machines_is_left_out() {
    let files = with_sentinels("", "sentinel monitor other 10.9.9.9 6379 2");
    let (_, report) = drill(&files, &["--service", "shop"]);
    assert_eq!(report["start"]["result"], "passed", "{}", report["start"]);
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_refused_setting_fails_only_on_the_stated_version_and_is_not_quoted() {
    let files = with_sentinels("requirepas canary-secret", "");

    let (code, report) = drill(&files, &["--from", "9.1"]);
    let evidence = report["start"]["evidence"].as_str().unwrap_or_default();
    assert!(
        evidence.starts_with("0.conf exits at `requirepas`"),
        "{evidence}"
    );
    assert_eq!(code, 1);

    let (code, report) = drill(&files, &[]);
    assert_eq!(
        (code, &report["start"]["result"]),
        (3, &"inconclusive".into())
    );
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn forwarded_ports_and_another_version_are_not_started() {
    let files = with_sentinels("replica-announce-port 6380", "");
    for (options, expected) in [(["--ignore", "nat"], 0), (["--from", "8.0"], 3)] {
        let (code, report) = drill(&files, &options);
        assert_eq!(
            (code, &report["start"]["result"]),
            (expected, &"not-started".into())
        );
    }
}

#[test]
fn without_a_server_the_report_says_how_to_get_one() {
    let (_, report) = drill_with_path(&with_sentinels("", ""), &[], Path::new("/no/such/folder"));
    assert_eq!(
        report["start"]["summary"],
        "The files were not started, because PATH has no valkey-server. Install one, or pass it with --server."
    );
}
