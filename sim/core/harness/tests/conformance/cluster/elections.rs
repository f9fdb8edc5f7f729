//! Failure detection and automatic elections, as in cluster_legacy.c of 8.0.1.

use super::*;

/// No node notices the crash before the node timeout, and the election starts 0.5 to 1 s after the
/// FAIL.
#[test]
fn a_crashed_primary_is_replaced_after_the_node_timeout() {
    let mut harness = cluster("8.0.1");
    harness.kill(A);
    let crashed = harness.now;
    let mut failed_at = None;
    let mut won_at = None;
    for _ in 0..600 {
        harness.advance(Duration::millis(10));
        let failed = saw(&harness, B, |event| {
            event == ClusterEvent::Failed { peer: A }
        }) > 0;
        if failed && failed_at.is_none() {
            failed_at = Some(harness.now);
        }
        if harness.is_primary(B) && won_at.is_none() {
            won_at = Some(harness.now);
        }
    }
    let failed_at: Time = failed_at.expect("a majority agrees");
    let won_at: Time = won_at.expect("the replica takes over");
    let noticed = failed_at.since(crashed);
    assert!(noticed >= TIMEOUT, "{noticed}");
    assert!(
        noticed <= TIMEOUT.times(2) + Duration::millis(500),
        "{noticed}"
    );
    let election = won_at.since(failed_at);
    assert!(election >= Duration::millis(490), "{election}");
    assert!(election <= Duration::millis(1_300), "{election}");
    assert_eq!(harness.server(C).cluster_health(), Some(ClusterHealth::Ok));
}

#[test]
fn while_a_primary_is_failed_the_cluster_serves_nothing() {
    let mut harness = Harness::cluster("8.0.1", &[None, None, None], |config| {
        config.cluster_node_timeout = TIMEOUT;
    });
    let key = harness.key_of(A);
    harness.kill(B);
    harness.advance(TIMEOUT.times(2) + Duration::millis(500));
    let down = Some(Reply::Error(ErrorKind::ClusterDown));
    assert_eq!(asked(&mut harness, A, Command::Get(key)), down);
    assert_eq!(
        harness.server(A).cluster_health(),
        Some(ClusterHealth::NotCovered)
    );
    // After the restart its FAIL flag is cleared only after a delay, because it has slots.
    harness.start(B);
    harness.advance(TIMEOUT.times(3));
    assert_eq!(asked(&mut harness, A, Command::Get(key)), Some(Reply::Nil));
}

#[test]
fn without_full_coverage_the_rest_is_served_and_reads_may_be() {
    let mut harness = Harness::cluster("8.0.1", &[None, None, None], |config| {
        config.cluster_node_timeout = TIMEOUT;
        config.cluster_require_full_coverage = false;
    });
    let (own, lost) = (harness.key_of(A), harness.key_of(B));
    harness.kill(B);
    harness.advance(TIMEOUT.times(3));
    assert_eq!(asked(&mut harness, A, Command::Get(own)), Some(Reply::Nil));
    assert!(moved(lost, B, asked(&mut harness, A, Command::Get(lost))));
    let mut harness = Harness::cluster("8.0.1", &[None, None, None], |config| {
        config.cluster_node_timeout = TIMEOUT;
        config.cluster_allow_reads_when_down = true;
    });
    harness.kill(B);
    harness.advance(TIMEOUT.times(3));
    assert_eq!(asked(&mut harness, A, Command::Get(own)), Some(Reply::Nil));
    let set = harness.set_key(own);
    let refused = Some(Reply::Error(ErrorKind::ClusterDownReadOnly));
    assert_eq!(asked(&mut harness, A, set), refused);
}

#[test]
fn a_primary_that_comes_back_becomes_a_replica() {
    let mut harness = cluster("8.0.1");
    harness.kill(A);
    harness.advance(TIMEOUT.times(3));
    assert!(harness.is_primary(B));
    let key = harness.key_of(B);
    harness.start(A);
    // It considers the cluster down for two seconds, so that other nodes can update it.
    let down = Some(Reply::Error(ErrorKind::ClusterDown));
    assert_eq!(asked(&mut harness, A, Command::Get(key)), down);
    harness.advance(Duration::millis(1_500));
    assert!(!harness.is_primary(A));
    harness.advance(TIMEOUT);
    assert!(moved(key, B, asked(&mut harness, A, Command::Get(key))));
    harness.advance(TIMEOUT.times(2));
    assert_agreed(&harness, 4);
}

#[test]
fn of_two_replicas_one_wins_and_the_other_follows_it() {
    let mut harness = with_two_replicas();
    harness.kill(A);
    harness.advance(TIMEOUT.times(4));
    assert!(harness.is_primary(B) != harness.is_primary(E));
    let (winner, other) = if harness.is_primary(B) {
        (B, E)
    } else {
        (E, B)
    };
    assert_eq!(
        harness.server(other).primary(),
        Some(AddressBook::of(winner))
    );
    let won = |event| matches!(event, ClusterEvent::ElectionWon { .. });
    assert_eq!(saw(&harness, winner, won), 1);
    assert_eq!(saw(&harness, other, won), 0);
}

#[test]
fn a_replica_with_less_data_waits_a_second_longer() {
    let mut harness = with_two_replicas();
    // E lacks a write.
    harness.hold(E, A, false);
    let key = harness.key_of(A);
    let set = harness.set_key(key);
    assert_eq!(asked(&mut harness, A, set), Some(Reply::Ok));
    harness.kill(A);
    harness.advance(TIMEOUT.times(4));
    assert!(harness.is_primary(B) && !harness.is_primary(E));
}

#[test]
fn a_replica_that_has_been_cut_off_for_too_long_does_not_stand() {
    let mut harness = Harness::cluster("8.0.1", &[None, Some(A), None, None], |config| {
        config.cluster_node_timeout = TIMEOUT;
        config.cluster_replica_validity_factor = 1;
        config.repl_ping_replica_period = 1;
    });
    harness.refuse(A, true);
    harness.cut(B, A);
    harness.advance(TIMEOUT.times(4));
    harness.kill(A);
    harness.advance(TIMEOUT.times(4));
    assert!(!harness.is_primary(B));
    assert_eq!(
        saw(&harness, B, |event| event
            == ClusterEvent::Failed { peer: A }),
        1
    );
    assert_eq!(
        saw(&harness, B, |e| matches!(
            e,
            ClusterEvent::ElectionPlanned { .. }
        )),
        0
    );
    let why = rebound_server::valkey::CannotFailOver::DataTooOld;
    let said = |event| event == ClusterEvent::CannotFailOver { why };
    assert_eq!(saw(&harness, B, said), 1);
    // A manual failover is still possible.
    fail_over(&mut harness, B, ClusterFailover::Force);
    harness.advance(Duration::millis(300));
    assert!(harness.is_primary(B));
}

#[test]
fn a_node_told_not_to_stand_does_not() {
    let mut harness = Harness::cluster("8.0.1", &[None, Some(A), None, None], |config| {
        config.cluster_node_timeout = TIMEOUT;
        config.cluster_replica_no_failover = true;
    });
    harness.kill(A);
    harness.advance(TIMEOUT.times(5));
    assert!(!harness.is_primary(B));
    assert_eq!(
        harness.server(C).cluster_health(),
        Some(ClusterHealth::NotCovered)
    );
}

/// In 8.0.1 this also applies to manual failovers: a second one within twice the node timeout gets
/// no votes.
#[test]
fn a_primary_votes_once_in_twice_the_node_timeout_for_replicas_of_a_primary() {
    let mut harness = with_two_replicas();
    fail_over(&mut harness, B, ClusterFailover::Agreed);
    harness.advance(Duration::millis(300));
    assert!(harness.is_primary(B));
    harness.advance(TIMEOUT);
    fail_over(&mut harness, A, ClusterFailover::Agreed);
    harness.advance(Duration::millis(300));
    assert!(
        harness.is_primary(A),
        "it was not about B that they had voted"
    );
    harness.advance(Duration::millis(300));
    fail_over(&mut harness, B, ClusterFailover::Agreed);
    harness.advance(Duration::millis(300));
    assert!(!harness.is_primary(B));
    let refused = |event| {
        matches!(
            event,
            ClusterEvent::VoteRefused {
                why: VoteRefusal::VotedLately,
                ..
            }
        )
    };
    assert!(saw(&harness, C, refused) > 0);
}

/// Two replicas take over without a vote and choose the same epoch. The collision is resolved, and
/// one of them keeps the slots.
#[test]
fn epochs_that_collide_are_resolved() {
    // The last node has the greatest epoch, so neither replica has it.
    let last = NodeId(5);
    let roles = [None, Some(A), None, None, Some(A), Some(D)];
    let mut harness = Harness::cluster("8.0.1", &roles, |config| {
        config.cluster_node_timeout = TIMEOUT;
    });
    for one in [B, E] {
        for other in [A, C, D, last] {
            harness.partition_bus(one, other);
        }
    }
    harness.partition_bus(B, E);
    fail_over(&mut harness, B, ClusterFailover::Takeover);
    fail_over(&mut harness, E, ClusterFailover::Takeover);
    assert_eq!(
        harness.server(B).config_epoch(B),
        harness.server(E).config_epoch(E)
    );
    harness.heal_bus();
    harness.advance(TIMEOUT.times(5));
    assert_agreed(&harness, 6);
    assert!(!harness.is_primary(A));
    assert!(
        saw(&harness, B, |e| matches!(
            e,
            ClusterEvent::EpochTaken { .. }
        )) > 1
    );
}
