//! The causes that `test` gives: error replies after the recovery, and the servers' own defects.

use super::{assert_in_order, output, report};
use crate::program::Lab;

const TEST: &str = "test --duration 5s --max-time 0 --mode cluster";

fn lab() -> Lab {
    let lab = Lab::empty();
    lab.write("flusher.py", include_str!("flusher.py"));
    lab.write("router.py", include_str!("router.py"));
    lab
}

#[test]
#[ignore = "large: tests a cluster"]
fn errors_after_the_recovery_are_listed_by_node_and_command() {
    let lab = lab();
    let command = format!("{TEST} --version 9.1 --failover planned -- python3 -S flusher.py");
    let result = report(&lab, &command);
    let row = &result["programs"][0]["failovers"][0];
    let finding = [&row["failures"][0], &row["harms"][0]]
        .into_iter()
        .find(|finding| !finding.is_null());
    let errors = finding.unwrap()["diagnosis"]["late_errors"].as_array();

    let [errors] = &errors.unwrap()[..] else {
        panic!("{row}");
    };
    // The failover is placed at the first FLUSHALL, which goes to `a`.
    assert_eq!(errors["node"], "a");
    assert_eq!(errors["is_replica"], true);
    assert_eq!(errors["command"], "FLUSHALL");
    assert_eq!(errors["code"], "READONLY");

    // The program prints a line for each error, also for those of the 2 s in which it may react.
    let printed = row["new_output"][0]["count"].as_u64().unwrap();
    let listed = errors["count"].as_u64().unwrap();
    assert!((printed - 2..printed).contains(&listed), "{row}");
}

/// `servers` must have a release before 6.2.8.
pub fn check_leftover_pause(servers: &str) {
    let program = "-- python3 -S router.py read=none";
    let options = "--failover planned,moved-name --max-outage 5s";
    let command = format!("{TEST} {servers} {options} {program}");
    let text = output(&lab(), &command, 1);

    assert_in_order(
        &text,
        &[
            "paused writes for a manual failover that had already ended",
            "Upgrade the servers to the latest patch of Redis 6.2",
            "Skipped moved-name, because it needs cluster-announce-hostname",
        ],
    );
    assert!(!text.contains("the client adds"), "{text}");
}

#[test]
#[ignore = "large: tests a cluster"]
fn the_pause_of_an_old_release_is_not_the_clients() {
    check_leftover_pause("--version 6.2.7");
}

#[test]
fn a_test_whose_only_failover_would_be_skipped_does_not_pass() {
    let command = format!("{TEST} --version 6.2 --failover moved-name -- python3 -S router.py");
    let text = output(&lab(), &command, 2);
    assert!(text.contains("needs cluster-announce-hostname"), "{text}");
}
