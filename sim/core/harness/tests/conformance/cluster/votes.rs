//! Votes and refusals, by version (`clusterSendFailoverAuthIfNeeded`, cluster_legacy.c).

use super::by_version::{forget, until_seen};
use super::*;

fn refused(why: VoteRefusal) -> impl Fn(ClusterEvent) -> bool {
    move |what| matches!(what, ClusterEvent::VoteRefused { why: w, .. } if w == why)
}

/// PR 1305: B, A and B again fail over manually within twice the node timeout.
#[test]
fn a_primary_votes_again_at_once_from_8_1_on() {
    for (version, votes) in [
        ("8.0.1", false),
        ("8.0.9", false),
        ("8.1.1", true),
        ("8.1", true),
        ("9.0", true),
        ("9.1", true),
        ("9.2", true),
    ] {
        let mut harness = cluster(version);
        for node in [B, A, B] {
            fail_over(&mut harness, node, ClusterFailover::Agreed);
            harness.advance(Duration::millis(1_200));
        }
        assert_eq!(harness.is_primary(B), votes, "{version}");
        let lately = saw(&harness, C, refused(VoteRefusal::VotedLately));
        assert_eq!(lately == 0, votes, "{version}");
    }
}

/// PR 1032: C has only just started.
#[test]
fn a_primary_that_has_just_started_does_not_vote_from_9_1_on() {
    for (version, votes) in [
        ("8.0.1", true),
        ("9.0", true),
        ("9.1", false),
        ("9.2", false),
    ] {
        let mut harness = cluster(version);
        harness.kill(C);
        harness.start(C);
        harness.advance(Duration::millis(500));
        fail_over(&mut harness, B, ClusterFailover::Force);
        harness.advance(Duration::millis(300));
        assert!(harness.is_primary(B), "{version}: A and D are a majority");
        let voted = saw(&harness, C, |what| {
            matches!(what, ClusterEvent::Voted { .. })
        });
        let joined = saw(&harness, C, refused(VoteRefusal::JustStarted));
        assert_eq!(
            (voted, joined),
            (usize::from(votes), usize::from(!votes)),
            "{version}"
        );
        // Two seconds after its start it votes like any other primary.
        harness.advance(Duration::secs(3));
        forget(&mut harness);
        fail_over(&mut harness, A, ClusterFailover::Force);
        harness.advance(Duration::millis(300));
        assert!(
            saw(&harness, C, |what| matches!(
                what,
                ClusterEvent::Voted { .. }
            )) > 0
        );
    }
}

/// Returns a cluster in which E, the only replica of B, does not know B's latest epoch. B and F
/// took over with the same epoch, and E could not hear B while they resolved the collision.
fn with_an_unknown_epoch(version: &str) -> Harness {
    const F: NodeId = NodeId(5);
    const G: NodeId = NodeId(6);
    let roles = [None, Some(A), None, None, Some(A), Some(D), Some(D)];
    let mut harness = Harness::cluster(version, &roles, |config| {
        config.cluster_node_timeout = TIMEOUT;
    });
    harness.kill(A);
    for other in [A, B, C, D, E, G] {
        harness.partition_bus(F, other);
    }
    for other in [C, D, G] {
        harness.partition_bus(B, other);
        harness.partition_bus(E, other);
    }
    fail_over(&mut harness, B, ClusterFailover::Takeover);
    fail_over(&mut harness, F, ClusterFailover::Takeover);
    let epochs = [B, F].map(|node| harness.server(node).config_epoch(node));
    assert_eq!(epochs[0], epochs[1]);
    harness.settle();
    harness.delay_bus(Duration::millis(2));
    harness.heal_bus();
    harness.partition_bus(B, E);
    let taken = |node, what| node == B && matches!(what, ClusterEvent::EpochTaken { .. });
    forget(&mut harness);
    until_seen(&mut harness, TIMEOUT.times(2), taken);
    harness.advance(TIMEOUT);
    let known = |node| harness.server(node).config_epoch(B);
    assert!(known(E) < known(C), "{:?}, {:?}", known(E), known(C));
    assert_eq!(known(C), known(F));
    harness
}

/// PR 2178, and NACK in 9.2. Measured with a node timeout of 2 s: on 8.0.1 the replica is refused
/// forever, and on the others it wins its second election, at least 8 s after the first. 9.2 was
/// not measured.
#[test]
fn a_replica_with_an_old_epoch_is_told_or_refused_for_ever() {
    for (version, won_after) in [
        ("8.0.1", None),
        ("8.0.9", Some(7_000..10_000)),
        ("8.1.1", None),
        ("8.1", Some(7_000..10_000)),
        ("9.0", Some(7_000..10_000)),
        ("9.1", Some(7_000..10_000)),
        ("9.2", Some(0..1_000)),
    ] {
        let mut harness = with_an_unknown_epoch(version);
        harness.kill(B);
        let starts = |node, what| node == E && matches!(what, ClusterEvent::ElectionStarted { .. });
        until_seen(&mut harness, TIMEOUT.times(3), starts);
        let first = harness.now;
        while !harness.is_primary(E) && harness.now.since(first) < Duration::secs(20) {
            harness.advance(Duration::millis(10));
        }
        let after = harness.now.since(first).0 / 1_000_000;
        assert_eq!(harness.is_primary(E), won_after.is_some(), "{version}");
        assert!(
            won_after.is_none_or(|range| range.contains(&after)),
            "{version}: {after}"
        );
        assert!(
            saw(&harness, C, refused(VoteRefusal::OldSlots)) > 0,
            "{version}"
        );
    }
}
