//! Replicas that change primary or restart.

use rebound_server::valkey::ServerEvent;

use super::*;

fn replicate(harness: &mut Harness, node: NodeId, primary: NodeId) {
    let command = Command::ClusterPeer(MembershipSubcommand::Replicate, primary);
    assert_eq!(asked(harness, node, command), Some(Reply::Ok));
}

/// `E` cannot reach its own shard on the bus, so only an UPDATE can tell it of the failover.
#[test]
fn other_shards_tell_a_replica_of_a_failover_except_in_valkey_8_and_later() {
    for (version, primary) in [("7.0", B), ("redis-7.4", B), ("8.0.1", A)] {
        let mut harness = two_replicas(version);
        harness.advance(TIMEOUT);
        harness.partition_bus(A, E);
        harness.partition_bus(B, E);
        fail_over(&mut harness, B, ClusterFailover::Agreed);
        harness.advance(TIMEOUT.times(3));
        assert!(harness.is_primary(B), "{version}");
        let expected = Some(AddressBook::of(primary));
        assert_eq!(harness.server(E).primary(), expected, "{version}");
    }
}

/// Seen with Redis 7.0.15, 7.4.7 and 8.6.2. A primary ignores MFSTART unless it knows the sender as
/// its replica.
#[test]
fn replicate_is_broadcast_since_8_0_and_redis_8_6() {
    for (version, requests) in [("7.0", 0), ("redis-7.4", 0), ("redis-8.6", 1), ("8.0.1", 1)] {
        let mut harness = cluster(version);
        harness.advance(TIMEOUT);
        replicate(&mut harness, B, C);
        fail_over(&mut harness, B, ClusterFailover::Agreed);
        harness.advance(Duration::millis(10));
        let started = ClusterEvent::ManualFailoverStarted { replica: B };
        let seen = saw(&harness, C, |what| what == started);
        assert_eq!(seen, requests, "{version}");
    }
}

/// Seen with Redis 7.0.15 and 8.8.0.
#[test]
fn replicate_reconnects_to_the_current_primary_except_in_valkey_8_and_later() {
    for (version, reconnects) in [("7.0", true), ("redis-8.6", true), ("8.0.1", false)] {
        let mut harness = cluster(version);
        harness.advance(TIMEOUT);
        harness.events.clear();
        replicate(&mut harness, B, A);
        harness.advance(Duration::millis(100));
        let mut events = harness.events.iter();
        let resyncs = events.any(|(_, event)| matches!(event, ServerEvent::Resync { .. }));
        assert_eq!(resyncs, reconnects, "{version}");
    }
}

#[test]
fn a_restarted_replica_redirects_before_its_first_cron() {
    let mut harness = cluster("8.0.1");
    let key = harness.key_of(A);
    harness.kill(B);
    harness.start(B);
    assert!(moved(key, A, asked(&mut harness, B, Command::Get(key))));
}
