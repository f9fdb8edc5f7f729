//! The failovers that replace all servers, and the aim of a fault at the Sentinel in use. The counts of
//! `router.py` are the truth.

use serde_json::Value;

use super::{assert_in_order, output, report};
use crate::sampling::each_in_ci;
use crate::support::program::Lab;

const MODEL: &str = "--version 9.1";
const TEST: &str = "test --max-time 0 --duration 5s";
const ROUTER: &str = "-- python3 -S router.py";

fn lab() -> Lab {
    let lab = Lab::empty();
    lab.write("router.py", include_str!("router.py"));
    lab
}

fn row<'a>(report: &'a Value, failover: &str) -> &'a Value {
    let mut rows = report["programs"][0]["failovers"]
        .as_array()
        .unwrap()
        .iter();
    rows.find(|row| row["failover"] == failover).unwrap()
}

/// The program must feel each failover, and survive it.
pub fn check_correct_program(servers: &str, mode: &str) {
    let mut failovers = vec!["rolling-restart", "all-pods-restart"];
    if mode == "cluster" {
        failovers.extend(["crash-in-migration", "scale-out"]);
    }

    let options = format!("{servers} --mode {mode} --failover {}", failovers.join(","));
    let tested = report(&lab(), &format!("{TEST} {options} {ROUTER} ask=follows"));
    assert_eq!(tested["verdict"], "clean", "{tested}");
    for failover in failovers {
        let truth = row(&tested, failover)["execution"]["last_message"]
            .as_str()
            .unwrap();
        // A resharding without a fault only redirects, which cuts no round short.
        let is_cut_short = !truth.starts_with("truth: 0 ");
        assert_eq!(
            is_cut_short,
            failover != "scale-out",
            "{mode}, {failover}: {truth}"
        );
        assert_ne!(row(&tested, failover)["result"], "not-tested");
    }
}

#[test]
#[ignore = "large: runs two or three long failovers in each mode"]
fn a_correct_program_survives_the_replacement_of_all_servers() {
    for mode in each_in_ci(2, ["dns", "sentinel", "standalone", "cluster"]) {
        check_correct_program(MODEL, mode);
    }
}

/// A program that survives every failover but one that gives a node a new address.
const GIVES_UP_AT_NEW_ADDRESS: &str = r#"
import os, socket, sys, time
known = {socket.gethostbyname(node.split(":")[0]) for node in os.environ["REBOUND_NODES"].split(",")}
end, number = time.monotonic() + float(os.environ["REBOUND_SECONDS"]), 0
while time.monotonic() < end:
    number += 1
    try:
        address = socket.gethostbyname(os.environ["REBOUND_HOST"])
        if address not in known:
            sys.exit("unknown address")
        with socket.create_connection((address, 6379), 1) as link:
            link.sendall(b"SET k:%d v\r\n" % number)
            link.recv(99)
    except OSError:
        pass
    time.sleep(0.3)
"#;

#[test]
#[ignore = "large: runs every failover"]
fn each_failover_counts() {
    let lab = lab();
    lab.write("app.py", GIVES_UP_AT_NEW_ADDRESS);

    let test = format!("{TEST} {MODEL} --junit all.xml -- python3 -S app.py");
    assert_in_order(&output(&lab, &test, 1), &["rolling-restart", "FAILED"]);
    assert!(lab.read("all.xml").contains("<failure"));
}

#[test]
#[ignore = "large: tries each Sentinel in turn"]
fn a_lost_sentinel_is_one_that_the_program_uses() {
    let options = format!("{MODEL} --mode sentinel --failover silent-host-and-sentinel");
    let text = output(&lab(), &format!("{TEST} {options} {ROUTER} knows=2"), 1);
    assert_in_order(&text, &["FAILED", "sentinel/2"]);

    output(&lab(), &format!("{TEST} {options} {ROUTER} first=2"), 0);
}
