//! Pub/sub in a cluster: messages on the bus, and the end of subscriptions to shard channels.

use super::node::BusLinkState;
use super::packet::{PacketBody, PublishHeader};
use super::{BusDirection, Cluster, ClusterToServerAction};
use crate::valkey::{
    BusKind, Effect, EventLoopTurn, HashSlot, Message, MessageId, NodeId, Reply, RequestTag,
    Server, SlotRange, shard_channel_key,
};

impl Cluster {
    /// `clusterPropagatePublish` (8.0.1, cluster_legacy.c:4211) sends a message to every node, or
    /// for a shard channel to the nodes of this shard. A node without a link misses it.
    pub(super) fn propagate_publish(
        &mut self,
        channel: u32,
        message: MessageId,
        turn: &mut EventLoopTurn<'_>,
    ) {
        let sharded = shard_channel_key(channel).is_some();
        let kind = if sharded {
            BusKind::PublishShard
        } else {
            BusKind::Publish
        };
        // Peers that get the same header share a packet.
        let mut by_header = [None; 3];
        for peer in self.other_nodes() {
            if self.knows(peer) && (!sharded || self.in_my_shard(peer)) {
                let header = self.publish_header(peer, turn);
                let stored = *by_header[header as usize].get_or_insert_with(|| {
                    let packet =
                        self.build_packet(PacketBody::Publish(channel, message, header), turn);
                    turn.packets.store(kind, packet)
                });
                self.send_message(peer, BusDirection::Out, stored, turn);
            }
        }
    }

    /// Selects the header for a peer (`nodeSupportsLightMsgHdrForPubSub`, 9.1.2,
    /// cluster_legacy.c:5126).
    fn publish_header(&self, peer: NodeId, turn: &EventLoopTurn<'_>) -> PublishHeader {
        let node = self.node(peer);
        let rules = &turn.version.cluster;
        let awaits_pong =
            rules.light_header_awaits_pong && node.pong_received < node.link.opened_at;

        if !rules.light_publish_header || !node.supports_light_header || awaits_pong {
            PublishHeader::Full
        } else if node.link.state == BusLinkState::Connecting && node.link.queue.is_empty() {
            PublishHeader::LightOnNewLink
        } else {
            PublishHeader::Light
        }
    }

    /// `removeChannelsInSlot`, which `clusterDelSlot` calls at every change of owner, even within a
    /// shard (8.0.1, cluster_legacy.c:5248).
    pub(super) fn unsubscribe_from_slots(&mut self, slots: SlotRange) {
        if self.server_view.has_subscribers {
            self.actions.push(ClusterToServerAction::Unsubscribe(slots));
        }
    }

    /// `removeAllNotOwnedShardChannelSubscriptions` (8.0.1, cluster_legacy.c:5457)
    pub(super) fn unsubscribe_from_other_shards(&mut self) {
        let primary = Some(self.my_primary());
        let ranges: Vec<_> = self.owners.ranges_within(SlotRange::ALL).collect();
        for (slots, _) in ranges.into_iter().filter(|(_, owner)| *owner != primary) {
            self.unsubscribe_from_slots(slots);
        }
    }
}

impl Server {
    /// Sends a message that a client has published to the other nodes.
    pub(in crate::valkey::server) fn cluster_propagate_publish(
        &mut self,
        channel: u32,
        message: MessageId,
        turn: &mut EventLoopTurn<'_>,
    ) {
        self.with_cluster(turn, |cluster, turn| {
            cluster.propagate_publish(channel, message, turn);
        });
    }

    /// `pubsubShardUnsubscribeAllChannelsInSlot` (8.0.1, pubsub.c:332) notifies each subscriber. The
    /// connections stay open.
    pub(super) fn unsubscribe_shard_channels(
        &mut self,
        slots: SlotRange,
        turn: &mut EventLoopTurn<'_>,
    ) {
        let Some(cluster) = &self.cluster else { return };
        let in_slots = |key| slots.contains(HashSlot::of_key(key, cluster.spec.keys_per_tag));
        let ends = |channel| shard_channel_key(channel).is_some_and(in_slots);
        for (slot, channel) in self.subscribers.remove_topics(ends) {
            self.clients[slot.0 as usize].subscriptions -= 1;
            let message = Message::Reply {
                tag: RequestTag::PUSHED,
                reply: Reply::Unsubscribed(channel),
            };
            turn.effects.push(Effect::Send(slot, message));
        }
    }
}
