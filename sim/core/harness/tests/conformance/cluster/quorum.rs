//! Cases in which a primary marks a node `FAIL` without reports from other primaries.

use super::*;

#[test]
fn a_sole_primary_marks_a_replica_as_failed_only_from_7_2_on() {
    for (version, fails) in [("7.0", false), ("7.2.7", true)] {
        let mut harness = Harness::cluster(version, &[None, Some(A)], |config| {
            config.cluster_node_timeout = TIMEOUT
        });
        harness.kill(B);
        harness.advance(TIMEOUT.times(3));
        assert_eq!(marks_fail(&harness, A, B), fails, "{version}");
    }
}

/// Seen with 9.1.0.
#[test]
fn a_restarted_primary_needs_no_quorum_to_mark_a_node_as_failed() {
    for restarts in [true, false] {
        let mut harness = Harness::cluster("9.1", &[None, Some(A), None, None], |config| {
            config.cluster_node_timeout = Duration::millis(500)
        });
        harness.partition_bus(A, C);
        if restarts {
            harness.kill(C);
            harness.start(C);
        }
        harness.advance(Duration::millis(1_500));
        assert_eq!(marks_fail(&harness, D, A), restarts);
    }
}
