//! Unit tests of the MEET that a node sends to a peer without an inbound link.

use super::*;

/// Returns C, which has long had no inbound link from D.
fn without_inbound_link(version: &str) -> TestNode {
    let mut node = TestNode::new(version, C, 4, Duration::secs(2));
    node.cluster.node_mut(D).multi_meet = true;
    node
}

#[test]
fn only_a_peer_in_normal_state_gets_another_meet() {
    for version in ["8.1.1", "9.1"] {
        for (health, meet_pending, meets) in [
            (NodeFailureFlag::Reachable, false, 1),
            (NodeFailureFlag::Reachable, true, 0),
            (NodeFailureFlag::PossiblyFailing, false, 0),
            (NodeFailureFlag::Failing, false, 0),
        ] {
            let mut node = without_inbound_link(version);
            let peer = node.cluster.node_mut(D);
            peer.health = health;
            peer.meet_pending = meet_pending;
            assert!(node.turn(|cluster, turn| cluster.check_handshake(D, turn)));
            let sent = node.sent(BusKind::Meet).len();
            assert_eq!(sent, meets, "{version}, {health:?}, {meet_pending}");
        }
    }
}

/// One MEET waits in the link's queue, and another replaces the link's first PING.
#[test]
fn a_meet_is_queued_on_a_connecting_link() {
    for version in ["8.1.1", "9.1"] {
        let mut node = without_inbound_link(version);
        node.cluster.node_mut(D).link.state = BusLinkState::Connecting;
        assert!(node.turn(|cluster, turn| cluster.check_handshake(D, turn)));
        node.turn(|cluster, turn| cluster.link_connected(D, turn));
        assert_eq!(node.sent(BusKind::Meet).len(), 2, "{version}");
        assert!(node.sent(BusKind::Ping).is_empty(), "{version}");
    }
}
