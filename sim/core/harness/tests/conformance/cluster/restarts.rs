//! The state of a cluster node after a restart.

use rebound_server::valkey::{Persistence, Resync, ServerEvent};

use super::*;

#[test]
fn a_cluster_replica_that_restarts_empty_offers_its_new_replication_id() {
    let mut harness = Harness::cluster("8.0.1", &[None, Some(A)], |config| {
        config.persistence = Persistence::None
    });
    harness.kill(B);
    harness.events.clear();
    harness.start(B);
    harness.advance(Duration::millis(10));
    let is_mismatch = |event| {
        matches!(
            event,
            ServerEvent::Resync {
                how: Resync::OtherHistory,
                ..
            }
        )
    };
    assert!(harness.events.iter().any(|(_, event)| is_mismatch(*event)));
}

#[test]
fn a_restarted_node_reports_that_its_cluster_is_down() {
    let mut harness = cluster("8.0.1");
    harness.kill(C);
    harness.start(C);
    let state = ClusterHealth::Starting;
    assert_eq!(
        saw(&harness, C, |what| what == ClusterEvent::State { state }),
        1
    );
}

/// Seen with 9.1.0. `B` and `C` have never had a replica.
#[test]
fn a_restarted_replica_may_migrate_to_any_primary_with_slots() {
    let mut harness = Harness::cluster("8.0.1", &[None, None, None, Some(A), Some(A)], |config| {
        config.cluster_node_timeout = TIMEOUT
    });
    let stays = |harness: &Harness| harness.server(D).primary() == Some(AddressBook::of(A));
    harness.advance(Duration::secs(7));
    assert!(stays(&harness));
    let migrates = (0..5).any(|_| {
        harness.kill(D);
        harness.start(D);
        harness.advance(Duration::secs(7));
        !stays(&harness)
    });
    assert!(migrates);
}

/// Seen with 9.0.3.
#[test]
fn a_migrated_replica_keeps_its_new_primary_across_a_restart() {
    let layout = [None, None, None, Some(A), Some(A), Some(B)];
    let mut harness = Harness::cluster("9.0", &layout, |config| {
        config.cluster_node_timeout = TIMEOUT
    });
    harness.kill(NodeId(5));
    let has_migrated = |harness: &Harness| harness.server(D).primary() == Some(AddressBook::of(B));
    let migrates = (0..15_000).any(|_| {
        harness.advance(Duration::millis(1));
        has_migrated(&harness)
    });
    assert!(migrates);
    harness.kill(D);
    harness.start(D);
    assert!(has_migrated(&harness));
}
