//! The defects and the missing features of old releases, as `test` reports them.

use super::{assert_in_order, output};
use crate::support::program::Lab;

const TEST: &str = "test --duration 5s --max-time 0 --mode cluster";

fn lab() -> Lab {
    let lab = Lab::empty();
    lab.write("router.py", include_str!("router.py"));
    lab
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
