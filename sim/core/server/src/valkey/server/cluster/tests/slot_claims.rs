//! Unit tests of the slot claims in heartbeats around a failover.

use super::*;

/// The epoch under which E replaces A.
const FAILOVER_EPOCH: u64 = 9;

/// Returns the node `me` of a cluster in which B and E are replicas of A.
fn with_two_replicas(version: &str, me: NodeId) -> TestNode {
    let mut node = TestNode::new(version, me, 5, Duration::secs(2));
    node.cluster.del_node_slots(E);
    node.cluster.set_replicaof(E, Some(A));
    node.cluster.node_mut(E).shard = A;
    node
}

/// Builds the heartbeat that `sender`, a node of A's shard, sends after E has replaced A. Call this
/// before `node` learns of the failover.
fn after_failover(node: &mut TestNode, sender: NodeId) -> Packet {
    let mut packet = node.packet_from(sender, PacketBody::Nothing);
    packet.replicaof = (sender != E).then_some(E);
    packet.config_epoch = FAILOVER_EPOCH;
    packet
}

/// Seen with Redis 7.4.7, 8.6.2 and 8.8.0. A's heartbeat moves the slots to E, and a late one from
/// E makes E a replica again. E's promotion then changes no slot, so B remains a sub-replica.
#[test]
fn redis_ignores_a_promotion_that_changes_no_slot() {
    for version in ["redis-7.4", "redis-8.6", "redis-8.8"] {
        let mut node = with_two_replicas(version, B);
        let demotion = after_failover(&mut node, A);
        let late = node.packet_from(E, PacketBody::Nothing);
        let promotion = after_failover(&mut node, E);
        node.receive(demotion);
        node.receive(late);
        assert!(!node.cluster.node(E).is_primary(), "{version}");
        node.receive(promotion);
        assert!(node.cluster.node(E).is_primary(), "{version}");
        assert_eq!(node.cluster.myself().replicaof, Some(A), "{version}");
    }
}

/// PR 754: in a shard without slots, only the change of role reveals a failover.
#[test]
fn a_promotion_without_slots_is_a_claim_since_8_0() {
    for (version, primary) in [("7.2.7", A), ("8.0.0-rc1", E), ("9.1", E)] {
        let mut node = with_two_replicas(version, B);
        node.cluster.del_node_slots(A);
        let promotion = after_failover(&mut node, E);
        node.receive(promotion);
        assert_eq!(node.cluster.myself().replicaof, Some(primary), "{version}");
    }
}

/// B still reports A's slots and epoch to C, which knows that E has replaced A.
#[test]
fn a_stale_replica_gets_an_update_except_in_valkey_8_and_later() {
    for (version, updates) in [
        ("6.2", 1),
        ("7.2.7", 1),
        ("redis-8.8", 1),
        ("8.0.0-rc1", 0),
        ("9.1", 0),
    ] {
        let mut node = with_two_replicas(version, C);
        let stale = node.packet_from(B, PacketBody::Nothing);
        let current = after_failover(&mut node, B);
        let promotion = after_failover(&mut node, E);
        node.receive(promotion);
        node.receive(stale);
        assert_eq!(node.sent(BusKind::Update).len(), updates, "{version}");
        node.effects.clear();
        node.receive(current);
        assert!(node.sent(BusKind::Update).is_empty(), "{version}");
    }
}

/// Seen with Redis 7.0.15, 7.4.7 and 8.8.0. B hears of the demotion before the promotion.
#[test]
fn a_sub_replica_waits_for_a_slot_claim_except_in_valkey_8_and_later() {
    for (version, at_demotion, at_claim) in [("7.0", A, E), ("redis-7.4", A, A), ("8.0.1", E, E)] {
        let mut node = with_two_replicas(version, B);
        let demotion = after_failover(&mut node, A);
        let promotion = after_failover(&mut node, E);
        for (packet, primary) in [(demotion, at_demotion), (promotion, at_claim)] {
            node.receive(packet);
            assert_eq!(node.cluster.myself().replicaof, Some(primary), "{version}");
        }
    }
}
