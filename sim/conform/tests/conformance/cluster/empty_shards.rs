//! Shards without slots, and restarted nodes.

use rebound_net::HostId;
use rebound_sim::valkey::{Config, InitialClusterLayout, Persistence, Resync, ServerEvent};

use super::*;

/// Two primaries with slots, `A` and `B`, a primary `C` without, and its replica `D`.
fn with_empty_shard(version: &str) -> Harness {
    let half = HASH_SLOTS / 2;
    let slots = [(0, half - 1), (half, HASH_SLOTS - 1)];
    let slots = slots.map(|(first, last)| vec![(HashSlot(first), HashSlot(last))]);
    let spec = InitialClusterLayout {
        slots: slots.into_iter().chain([Vec::new(), Vec::new()]).collect(),
        replica_of: vec![None, None, None, Some(C)],
        alone: vec![false; 4],
        loaded: false,
        keys_per_tag: 1,
        slots_move: false,
    };
    Harness::cluster_of(version, spec, |config| {
        config.cluster_node_timeout = TIMEOUT
    })
}

fn marks_fail(harness: &Harness, node: NodeId, failed: NodeId) -> bool {
    saw(harness, node, |what| {
        what == ClusterEvent::Failed { peer: failed }
    }) > 0
}

#[test]
fn a_shard_without_slots_fails_over_only_from_8_0_on() {
    for (version, fails_over) in [
        ("7.0", false),
        ("7.2.7", false),
        ("redis-7.4", false),
        ("8.0.1", true),
    ] {
        let mut harness = with_empty_shard(version);
        harness.kill(C);
        harness.advance(TIMEOUT.times(3));
        assert!(marks_fail(&harness, D, C), "{version}");
        assert_eq!(harness.is_primary(D), fails_over, "{version}");
    }
}

#[test]
fn in_redis_a_primary_without_slots_reports_failures() {
    for (version, fails) in [
        ("7.0", true),
        ("redis-7.4", true),
        ("7.2.7", false),
        ("8.0.1", false),
    ] {
        let mut harness = with_empty_shard(version);
        harness.kill(A);
        harness.advance(TIMEOUT.times(3));
        assert_eq!(marks_fail(&harness, B, A), fails, "{version}");
    }
}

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

#[test]
fn the_bus_and_the_link_to_the_primary_count_towards_maxclients() {
    let harness = cluster("8.0.1");
    let config = Config {
        maxclients: 10,
        ..Config::default()
    };
    let room = |node| {
        let mut server = harness.server(node).clone();
        std::iter::from_fn(|| server.accept(HostId(100), &config)).count()
    };
    // The bus reserves two connections for each of the three peers.
    assert_eq!((room(C), room(B)), (4, 3));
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

/// Seen with 8.0.1.
#[test]
fn a_script_cannot_write_while_the_cluster_only_allows_reads() {
    let mut harness = Harness::cluster("8.0.1", &[None, None], |config| {
        config.cluster_allow_reads_when_down = true
    });
    harness.kill(A);
    harness.start(A);
    let (client, key) = (harness.connect(A), harness.key_of(A));
    let mut run = |script| harness.ask(client, Command::Script(script, key));
    assert_eq!(run(Script::Get), Some(Reply::Nil));
    let refused = Reply::Error(ErrorKind::ScriptClusterDown);
    assert_eq!(run(Script::Set(WriteId(1))), Some(refused));
}
