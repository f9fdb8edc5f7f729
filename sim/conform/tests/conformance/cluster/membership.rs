//! Nodes that are met, forgotten, and given to another shard.

use super::by_version::{planned, write};
use super::*;
use crate::conformance::wait::wait_until;
use rebound_sim::valkey::CannotFailOver;

/// Longer than it takes until everybody has been pinged.
const PINGED: Duration = Duration::secs(2);

fn met(bench: &Bench, node: NodeId, peer: NodeId) -> usize {
    saw(bench, node, |what| what == ClusterEvent::NodeMet { peer })
}

fn forgotten(bench: &Bench, node: NodeId, peer: NodeId) -> usize {
    saw(bench, node, |what| {
        what == ClusterEvent::NodeForgotten { peer }
    })
}

/// Measured with 7.0.15, 8.0.1, 8.1.1, 9.0.3 and 9.1.0: from 7.2 on all forget it within a second;
/// from 8.1 on it greets them again every two seconds, and is forgotten each time.
#[test]
fn others_forget_with_a_node_and_a_live_one_comes_back() {
    for (version, all, again) in [
        ("6.2", false, false),
        ("7.2.7", true, false),
        ("8.0.1", true, false),
        ("8.1.1", true, true),
        ("9.1", true, true),
    ] {
        let mut bench = cluster(version);
        bench.advance(PINGED);
        let reply = asked(&mut bench, A, Command::ClusterPeer(Relation::Forget, D));
        assert_eq!(reply, Some(Reply::Ok), "{version}");
        bench.advance(PINGED);
        assert_eq!(forgotten(&bench, C, D) > 0, all, "{version}");
        bench.advance(Duration::secs(10));
        assert_eq!(met(&bench, A, D) > 2, again, "{version}");
        // In the next minute nobody brings it back for long, and then it stays.
        bench.advance(Duration::secs(60));
        let slot = HashSlot::of_key(bench.key_of(D), 1);
        let owner = bench.server(A).slot_owner(slot);
        assert_eq!(owner, (again || !all).then_some(D), "{version}");
    }
}

#[test]
fn who_cannot_be_forgotten_or_followed() {
    let mut bench = cluster("8.0.1");
    for (node, command, error) in [
        (
            A,
            Command::ClusterPeer(Relation::Forget, A),
            ErrorKind::ForgetMyself,
        ),
        (
            B,
            Command::ClusterPeer(Relation::Forget, A),
            ErrorKind::ForgetPrimary,
        ),
        (
            A,
            Command::ClusterPeer(Relation::Replicate, A),
            ErrorKind::ReplicateMyself,
        ),
        (
            A,
            Command::ClusterPeer(Relation::Replicate, B),
            ErrorKind::ReplicateReplica,
        ),
        (
            A,
            Command::ClusterPeer(Relation::Replicate, C),
            ErrorKind::ReplicateNotEmpty,
        ),
    ] {
        let reply = asked(&mut bench, node, command);
        assert_eq!(reply, Some(Reply::Error(error)), "{command:?}");
    }
    assert_eq!(
        asked(&mut bench, A, Command::ClusterPeer(Relation::Forget, D)),
        Some(Reply::Ok)
    );
    let unknown = Some(Reply::Error(ErrorKind::UnknownNode));
    assert_eq!(
        asked(&mut bench, A, Command::ClusterPeer(Relation::Replicate, D)),
        unknown
    );
    // Somebody else may have forgotten it first.
    assert_eq!(
        asked(&mut bench, A, Command::ClusterPeer(Relation::Forget, D)),
        Some(Reply::Ok)
    );
    let mut old = cluster("6.2");
    asked(&mut old, A, Command::ClusterPeer(Relation::Forget, D));
    assert_eq!(
        asked(&mut old, A, Command::ClusterPeer(Relation::Forget, D)),
        unknown
    );
}

/// Whoever forgets a node frees its slots, and takes them for its own again when it has met it.
#[test]
fn a_forgotten_node_can_be_met_again() {
    let mut bench = cluster("6.2");
    bench.advance(PINGED);
    for node in [A, B, C] {
        asked(&mut bench, node, Command::ClusterPeer(Relation::Forget, D));
    }
    bench.advance(PINGED);
    let health = bench.server(A).cluster_health();
    assert_eq!(health, Some(ClusterHealth::NotCovered));
    asked(&mut bench, A, Command::ClusterPeer(Relation::Meet, D));
    // The others' ban ends before they hear of it.
    bench.advance(Duration::secs(65));
    assert_agreed(&bench, 4);
    assert_eq!(bench.server(C).cluster_health(), Some(ClusterHealth::Ok));
}

/// A with B, C with D and E, and one more primary.
fn with_an_orphan(version: &str, tune: impl Fn(&mut rebound_sim::valkey::Config)) -> Bench {
    let nodes = [None, Some(A), None, Some(C), Some(C), None];
    let mut bench = Bench::cluster(version, &nodes, |config| {
        config.cluster_node_timeout = TIMEOUT;
        tune(config);
    });
    bench.advance(PINGED);
    bench.kill(B);
    bench
}

fn joined(bench: &Bench, node: NodeId) -> bool {
    let joined = ClusterEvent::ShardJoined { formed_by: A };
    saw(bench, node, |what| what == joined) > 0
}

/// Five seconds after the FAIL, and only the one with the smallest id.
#[test]
fn a_replica_moves_to_a_primary_that_has_lost_its_own() {
    let mut bench = with_an_orphan("8.0.1", |_| {});
    let failed = |what| what == ClusterEvent::Failed { peer: B };
    wait_until(&mut bench, Duration::millis(10), |bench| {
        saw(bench, D, failed) > 0
    });
    bench.advance(Duration::millis(4_900));
    assert!(!joined(&bench, D));
    bench.advance(Duration::millis(400));
    assert!(joined(&bench, D) && !joined(&bench, E));
    bench.advance(Duration::secs(10));
    assert!(!joined(&bench, E));
}

#[test]
fn a_replica_stays_if_its_primary_needs_it_or_nobody_may_move() {
    let wait = Duration::secs(20);
    let mut kept = with_an_orphan("8.0.1", |config| config.cluster_migration_barrier = 2);
    kept.advance(wait);
    let mut forbidden = with_an_orphan("8.0.1", |config| {
        config.cluster_allow_replica_migration = false;
    });
    forbidden.advance(wait);
    assert!(!joined(&kept, D) && !joined(&forbidden, D));
}

/// Until it has the new shard's data, what it has is another's. Every version elects it all the
/// same; `stands-when-synced` does not.
#[test]
fn a_replica_without_its_shards_data_is_elected() {
    for (version, wins) in [
        ("7.2.7", true),
        ("8.0.1", true),
        ("9.1", true),
        ("8.0.1+stands-when-synced", false),
    ] {
        let mut bench = with_an_orphan(version, |config| {
            config.repl_diskless_sync_delay = Duration::secs(60);
        });
        wait_until(&mut bench, Duration::millis(100), |bench| joined(bench, D));
        bench.kill(A);
        bench.advance(Duration::secs(10));
        assert_eq!(bench.is_primary(D), wins, "{version}");
        let too_old = ClusterEvent::CannotFailOver {
            why: CannotFailOver::DataTooOld,
        };
        let refused = saw(&bench, D, |what| what == too_old) > 0;
        assert_eq!(refused, !wins, "{version}");
    }
}

/// PR 885. Seen on real servers: Redis 7.0.15 reckons with the place that the replica had in its old
/// shard's history, Valkey does not.
#[test]
fn a_replica_that_has_moved_ranks_last_from_8_0_1_on() {
    for (version, better) in [("7.2.7", 0), ("8.0.0-rc1", 0), ("8.0.1", 1), ("9.1", 1)] {
        let mut bench = with_an_orphan(version, |config| {
            config.repl_diskless_sync_delay = Duration::secs(60);
        });
        write(&mut bench, C);
        wait_until(&mut bench, Duration::millis(100), |bench| joined(bench, D));
        bench.kill(A);
        bench.advance(Duration::secs(10));
        let (_, rank, _) = planned(&bench, D)[0];
        assert_eq!(rank, better, "{version}");
    }
}

/// Redis PR 10798. B was the last to join, so its epoch is the greatest until it is started again.
#[test]
fn a_replica_that_was_started_again_takes_over_with_a_new_epoch() {
    for (version, again, epoch) in [
        ("8.0.1", false, 4),
        ("8.0.1", true, 5),
        ("7.2.7", true, 5),
        ("6.2", true, 4),
    ] {
        let mut bench = cluster(version);
        if again {
            bench.kill(B);
            bench.start(B);
            bench.advance(PINGED);
        }
        fail_over(&mut bench, B, ClusterFailover::Takeover);
        let taken = bench.server(B).config_epoch(B);
        assert_eq!(taken, Some(epoch), "{version}, {again}");
    }
}
