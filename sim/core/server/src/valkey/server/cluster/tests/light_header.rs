//! Unit tests of published messages with the light header.

use super::*;
use crate::valkey::MessageId;
use crate::valkey::server::cluster::packet::PublishHeader;

/// C publishes while it reconnects to D. Returns D after it has read the new link's messages.
fn publish_while_connecting(version: &str, has_heard_from_peer: bool) -> TestNode {
    let mut sender = TestNode::new(version, C, 4, Duration::secs(2));
    if has_heard_from_peer {
        let ping = sender.packet_from(D, PacketBody::Nothing);
        sender.receive(ping);
    }
    sender.effects.clear();
    sender.turn(|cluster, turn| {
        cluster.link_lost(D);
        cluster.handle_reconnect(D, &mut 1, turn);
        cluster.propagate_publish(4, MessageId(1), turn);
        cluster.link_connected(D, turn);
    });
    let mut receiver = TestNode::new(version, D, 4, Duration::secs(2));
    receiver.payloads = sender.payloads;
    for effect in sender.effects {
        if let Effect::BusSend(D, BusDirection::Out, message) = effect {
            receiver.turn(|cluster, turn| {
                cluster.receive_message(C, BusDirection::In, message, turn);
            });
        }
    }
    receiver
}

fn closes_inbound_link(node: &TestNode) -> bool {
    let closes = |effect: &Effect| matches!(effect, Effect::BusClose(C, BusDirection::In));
    node.effects.iter().any(closes)
}

/// The PING behind the message is lost with the link. PR 2817 avoids this with the full header.
#[test]
fn a_link_that_starts_with_a_light_publish_is_closed() {
    for (version, has_heard_from_peer, closes) in [
        ("7.2.7", true, false),
        ("8.0.1", true, true),
        ("8.0.1", false, false),
        ("8.1.1", true, true),
        ("8.1", true, false),
        ("9.1", true, false),
    ] {
        let node = publish_while_connecting(version, has_heard_from_peer);
        let case = format!("{version}, {has_heard_from_peer}");
        assert_eq!(closes_inbound_link(&node), closes, "{case}");
        assert_eq!(node.sent(BusKind::Pong).is_empty(), closes, "{case}");
        let peer = node.cluster.node(C);
        assert_eq!(peer.data_received < node.now, closes, "{case}");
        assert_eq!(peer.has_inbound_link, !closes, "{case}");
    }
}

#[test]
fn a_light_publish_from_a_forgotten_node_closes_its_link() {
    for forgotten in [false, true] {
        let mut node = TestNode::new("9.1", D, 4, Duration::secs(2));
        let body = PacketBody::Publish(4, MessageId(1), PublishHeader::Light);
        let packet = node.packet_from(C, body);
        let message = node.payloads.packets.store(BusKind::Publish, packet);
        if forgotten {
            let reply = node.turn(|cluster, turn| cluster.forget_command(C, turn));
            assert!(reply.is_ok());
            node.effects.clear();
        }
        node.turn(|cluster, turn| cluster.receive_message(C, BusDirection::In, message, turn));
        assert_eq!(closes_inbound_link(&node), forgotten);
    }
}
