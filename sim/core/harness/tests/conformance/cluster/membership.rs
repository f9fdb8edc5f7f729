//! `CLUSTER MEET`, `CLUSTER FORGET` and replica migration.

use super::by_version::{planned, write};
use super::*;
use crate::wait::wait_until;
use rebound_server::valkey::CannotFailOver;

/// Long enough for every node to be pinged.
const PINGED: Duration = Duration::secs(2);

fn met(harness: &Harness, node: NodeId, peer: NodeId) -> usize {
    saw(harness, node, |what| what == ClusterEvent::NodeMet { peer })
}

fn forgotten(harness: &Harness, node: NodeId, peer: NodeId) -> usize {
    saw(harness, node, |what| {
        what == ClusterEvent::NodeForgotten { peer }
    })
}

/// Measured with 7.0.15, 8.0.1, 8.1.1, 9.0.3 and 9.1.0: from 7.2 on all nodes forget the node
/// within a second. From 8.1 on it sends MEET again every two seconds, and is forgotten each time.
#[test]
fn others_forget_with_a_node_and_a_live_one_comes_back() {
    for (version, all, again) in [
        ("6.2", false, false),
        ("7.2.7", true, false),
        ("8.0.1", true, false),
        ("8.1.1", true, true),
        ("9.1", true, true),
    ] {
        let mut harness = cluster(version);
        harness.advance(PINGED);
        let reply = asked(
            &mut harness,
            A,
            Command::ClusterPeer(MembershipSubcommand::Forget, D),
        );
        assert_eq!(reply, Some(Reply::Ok), "{version}");
        harness.advance(PINGED);
        assert_eq!(forgotten(&harness, C, D) > 0, all, "{version}");
        harness.advance(Duration::secs(10));
        assert_eq!(met(&harness, A, D) > 2, again, "{version}");
        // It cannot rejoin for good during the next minute, and after that it stays.
        harness.advance(Duration::secs(60));
        let slot = HashSlot::of_key(harness.key_of(D), 1);
        let owner = harness.server(A).slot_owner(slot);
        assert_eq!(owner, (again || !all).then_some(D), "{version}");
    }
}

/// `clusterNodeCronHandleReconnect` (9.1.2, cluster_legacy.c:6091)
#[test]
fn a_forgotten_node_waits_for_the_handshake_timeout_before_it_sends_meet() {
    let mut harness = cluster("9.1");
    harness.advance(PINGED.times(2));
    let before = met(&harness, A, D);
    let forget = Command::ClusterPeer(MembershipSubcommand::Forget, D);
    assert_eq!(asked(&mut harness, A, forget), Some(Reply::Ok));
    harness.advance(Duration::millis(1_900));
    assert_eq!(met(&harness, A, D), before);
    harness.advance(TIMEOUT);
    assert!(met(&harness, A, D) > before);
}

/// Seen with 8.0.1 and Redis 7.0.15.
#[test]
fn a_node_before_7_2_ignores_that_a_newer_peer_has_forgotten_a_node() {
    let mut harness = cluster("8.0.1");
    harness.install(C, "7.0");
    harness.advance(PINGED);
    let forget = Command::ClusterPeer(MembershipSubcommand::Forget, D);
    assert_eq!(asked(&mut harness, A, forget), Some(Reply::Ok));
    harness.advance(PINGED.times(2));
    assert!(forgotten(&harness, B, D) > 0);
    assert_eq!(forgotten(&harness, C, D), 0);
}

/// Seen with 9.0.3 among 8.0.1, and with 9.1.0 among 8.1.1.
#[test]
fn a_forgotten_9_x_node_sends_no_meet_to_peers_before_8_1() {
    for (peers, rejoins) in [("8.0.1", false), ("8.1.1", true)] {
        let mut harness = cluster(peers);
        harness.install(D, "9.1");
        harness.advance(PINGED);
        let before = met(&harness, A, D);
        let forget = Command::ClusterPeer(MembershipSubcommand::Forget, D);
        assert_eq!(asked(&mut harness, A, forget), Some(Reply::Ok));
        harness.advance(Duration::secs(10));
        assert_eq!(met(&harness, A, D) > before, rejoins, "{peers}");
    }
}

/// Seen with 8.0.1.
#[test]
fn a_forgotten_node_is_unknown_once_its_ban_has_expired() {
    let mut harness = cluster("8.0.1");
    harness.kill(B);
    let forget = Command::ClusterPeer(MembershipSubcommand::Forget, B);
    for _ in 0..2 {
        assert_eq!(asked(&mut harness, A, forget), Some(Reply::Ok));
        harness.advance(Duration::secs(32));
    }
    let unknown = Reply::Error(ErrorKind::UnknownNode);
    assert_eq!(asked(&mut harness, A, forget), Some(unknown));
}

#[test]
fn forget_and_replicate_reject_invalid_nodes() {
    let mut harness = cluster("8.0.1");
    for (node, command, error) in [
        (
            A,
            Command::ClusterPeer(MembershipSubcommand::Forget, A),
            ErrorKind::ForgetMyself,
        ),
        (
            B,
            Command::ClusterPeer(MembershipSubcommand::Forget, A),
            ErrorKind::ForgetPrimary,
        ),
        (
            A,
            Command::ClusterPeer(MembershipSubcommand::Replicate, A),
            ErrorKind::ReplicateMyself,
        ),
        (
            A,
            Command::ClusterPeer(MembershipSubcommand::Replicate, B),
            ErrorKind::ReplicateReplica,
        ),
        (
            A,
            Command::ClusterPeer(MembershipSubcommand::Replicate, C),
            ErrorKind::ReplicateNotEmpty,
        ),
    ] {
        let reply = asked(&mut harness, node, command);
        assert_eq!(reply, Some(Reply::Error(error)), "{command:?}");
    }
    assert_eq!(
        asked(
            &mut harness,
            A,
            Command::ClusterPeer(MembershipSubcommand::Forget, D)
        ),
        Some(Reply::Ok)
    );
    let unknown = Some(Reply::Error(ErrorKind::UnknownNode));
    assert_eq!(
        asked(
            &mut harness,
            A,
            Command::ClusterPeer(MembershipSubcommand::Replicate, D)
        ),
        unknown
    );
    // Another node may have forgotten it first.
    assert_eq!(
        asked(
            &mut harness,
            A,
            Command::ClusterPeer(MembershipSubcommand::Forget, D)
        ),
        Some(Reply::Ok)
    );
    let mut old = cluster("6.2");
    asked(
        &mut old,
        A,
        Command::ClusterPeer(MembershipSubcommand::Forget, D),
    );
    assert_eq!(
        asked(
            &mut old,
            A,
            Command::ClusterPeer(MembershipSubcommand::Forget, D)
        ),
        unknown
    );
}

/// Forgetting a node frees its slots, and meeting it again reassigns them to it.
#[test]
fn a_forgotten_node_can_be_met_again() {
    let mut harness = cluster("6.2");
    harness.advance(PINGED);
    for node in [A, B, C] {
        asked(
            &mut harness,
            node,
            Command::ClusterPeer(MembershipSubcommand::Forget, D),
        );
    }
    harness.advance(PINGED);
    let health = harness.server(A).cluster_health();
    assert_eq!(health, Some(ClusterHealth::NotCovered));
    asked(
        &mut harness,
        A,
        Command::ClusterPeer(MembershipSubcommand::Meet, D),
    );
    // The other nodes' bans expire before they hear of it.
    harness.advance(Duration::secs(65));
    assert_agreed(&harness, 4);
    assert_eq!(harness.server(C).cluster_health(), Some(ClusterHealth::Ok));
}

/// A with replica B, C with replicas D and E, and one more primary.
fn with_an_orphan(version: &str, tune: impl Fn(&mut rebound_server::valkey::Config)) -> Harness {
    let nodes = [None, Some(A), None, Some(C), Some(C), None];
    let mut harness = Harness::cluster(version, &nodes, |config| {
        config.cluster_node_timeout = TIMEOUT;
        tune(config);
    });
    harness.advance(PINGED);
    harness.kill(B);
    harness
}

fn joined(harness: &Harness, node: NodeId) -> bool {
    let joined = ClusterEvent::ShardJoined { formed_by: A };
    saw(harness, node, |what| what == joined) > 0
}

/// The replica with the smallest ID migrates, five seconds after the FAIL.
#[test]
fn a_replica_moves_to_a_primary_that_has_lost_its_own() {
    let mut harness = with_an_orphan("8.0.1", |_| {});
    let failed = |what| what == ClusterEvent::Failed { peer: B };
    wait_until(&mut harness, Duration::millis(10), |harness| {
        saw(harness, D, failed) > 0
    });
    harness.advance(Duration::millis(4_900));
    assert!(!joined(&harness, D));
    harness.advance(Duration::millis(400));
    assert!(joined(&harness, D) && !joined(&harness, E));
    harness.advance(Duration::secs(10));
    assert!(!joined(&harness, E));
}

/// Seen with 9.0.3 and 9.1.0. A primary ignores MFSTART unless it knows the sender as its replica.
#[test]
fn a_replica_broadcasts_its_migration_since_9_0() {
    for version in ["9.0", "9.1"] {
        let mut harness = with_an_orphan(version, |_| {});
        let failed = |what| what == ClusterEvent::Failed { peer: B };
        wait_until(&mut harness, Duration::millis(10), |harness| {
            saw(harness, D, failed) > 0
        });
        harness.advance(Duration::millis(4_900));
        wait_until(&mut harness, Duration::millis(10), |harness| {
            joined(harness, D)
        });
        fail_over(&mut harness, D, ClusterFailover::Agreed);
        harness.advance(Duration::millis(10));
        let started = ClusterEvent::ManualFailoverStarted { replica: D };
        assert_eq!(saw(&harness, A, |what| what == started), 1, "{version}");
    }
}

#[test]
fn no_replica_migrates_to_a_primary_whose_last_replica_is_forgotten() {
    let mut harness = with_an_orphan("8.0.1", |_| {});
    let failed = |what| what == ClusterEvent::Failed { peer: B };
    wait_until(&mut harness, Duration::millis(10), |harness| {
        saw(harness, D, failed) > 0
    });
    let forget = Command::ClusterPeer(MembershipSubcommand::Forget, B);
    assert_eq!(asked(&mut harness, D, forget), Some(Reply::Ok));
    harness.advance(Duration::secs(20));
    assert!(!joined(&harness, D));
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

/// Until it has synced with its new shard, the replica holds another shard's data. Every version
/// elects it anyway, but `stands-when-synced` does not.
#[test]
fn a_replica_without_its_shards_data_is_elected() {
    for (version, wins) in [
        ("7.2.7", true),
        ("8.0.1", true),
        ("9.1", true),
        ("8.0.1+stands-when-synced", false),
    ] {
        let mut harness = with_an_orphan(version, |config| {
            config.repl_diskless_sync_delay = Duration::secs(60);
        });
        wait_until(&mut harness, Duration::millis(100), |harness| {
            joined(harness, D)
        });
        harness.kill(A);
        harness.advance(Duration::secs(10));
        assert_eq!(harness.is_primary(D), wins, "{version}");
        let too_old = ClusterEvent::CannotFailOver {
            why: CannotFailOver::DataTooOld,
        };
        let refused = saw(&harness, D, |what| what == too_old) > 0;
        assert_eq!(refused, !wins, "{version}");
    }
}

/// PR 885. Seen on real servers: Redis 7.0.15 ranks the replica by its offset in its old shard, and
/// Valkey does not.
#[test]
fn a_replica_that_has_moved_ranks_last_from_8_0_1_on() {
    for (version, better) in [("7.2.7", 0), ("8.0.0-rc1", 0), ("8.0.1", 1), ("9.1", 1)] {
        let mut harness = with_an_orphan(version, |config| {
            config.repl_diskless_sync_delay = Duration::secs(60);
        });
        write(&mut harness, C);
        wait_until(&mut harness, Duration::millis(100), |harness| {
            joined(harness, D)
        });
        harness.kill(A);
        harness.advance(Duration::secs(10));
        let (_, rank, _) = planned(&harness, D)[0];
        assert_eq!(rank, better, "{version}");
    }
}

/// Redis PR 10798. B joined last, so its epoch is the greatest until it restarts.
#[test]
fn a_replica_that_was_started_again_takes_over_with_a_new_epoch() {
    for (version, again, epoch) in [
        ("8.0.1", false, 4),
        ("8.0.1", true, 5),
        ("7.2.7", true, 5),
        ("6.2", true, 4),
    ] {
        let mut harness = cluster(version);
        if again {
            harness.kill(B);
            harness.start(B);
            harness.advance(PINGED);
        }
        fail_over(&mut harness, B, ClusterFailover::Takeover);
        let taken = harness.server(B).config_epoch(B);
        assert_eq!(taken, Some(epoch), "{version}, {again}");
    }
}
