//! Cluster bus packets (`clusterMsg`, 8.0.1, cluster_legacy.h).
//!
//! The driver stores the packets, and network messages carry only their IDs. Slot bitmaps take 2 KB
//! each, so they are interned.

use std::ops::Range;

use super::node::NodeFailureFlag;
use crate::valkey::slot_set::SlotSet;
use crate::valkey::{BusKind, BusMessage, MessageId, NodeId, PacketId, VoteRefusal};
use rebound_engine::memory;

/// The index of a slot bitmap in [`ClusterBusPackets`].
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct SlotBitmapId(u32);

/// An entry of the gossip section (`clusterMsgDataGossip`).
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) struct Gossip {
    pub(super) node: NodeId,
    /// The node's failure flag. The model gossips no other flags.
    pub(super) health: NodeFailureFlag,
    /// The time of the node's last PONG, in whole seconds.
    pub(super) pong_received: u32,
}

/// The payload of a packet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum PacketBody {
    Nothing,
    /// The gossip of a PING or PONG, as a range of entries in [`ClusterBusPackets`].
    Gossip(Range<u32>),
    /// The failed node.
    Fail(NodeId),
    /// A node, its config epoch and its slots.
    Update(NodeId, u64, SlotBitmapId),
    /// The epoch of a vote request, and the reason for refusing it (9.2).
    Refusal(u64, VoteRefusal),
    /// A channel and its message.
    Publish(u32, MessageId),
}

/// A packet: the common header (`clusterBuildMessageHdr`) and a payload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Packet {
    pub(super) sender: NodeId,
    /// The sender's shard (`CLUSTERMSG_EXT_TYPE_SHARDID`).
    pub(super) shard: NodeId,
    /// The sender's primary, or `None` if it claims to be one.
    pub(super) replicaof: Option<NodeId>,
    /// `CLUSTER_NODE_NOFAILOVER`
    pub(super) nofailover: bool,
    /// `CLUSTER_NODE_MY_PRIMARY_FAIL` (9.1)
    pub(super) primary_failed: bool,
    /// `CLUSTERMSG_FLAG0_PAUSED`
    pub(super) paused: bool,
    /// `CLUSTERMSG_FLAG0_FORCEACK`
    pub(super) force_ack: bool,
    /// The sender's `cluster_state` is ok.
    pub(super) up: bool,
    pub(super) current_epoch: u64,
    /// The config epoch of the sender or, for a replica, of its primary.
    pub(super) config_epoch: u64,
    /// The replication offset.
    pub(super) offset: u64,
    /// The slots of the sender or, for a replica, of its primary.
    pub(super) slots: SlotBitmapId,
    /// Blacklisted nodes with their remaining seconds (`CLUSTERMSG_EXT_TYPE_FORGOTTEN_NODE`).
    pub(super) forgotten: Box<[(NodeId, u32)]>,
    pub(super) body: PacketBody,
}

/// The packets of a run, by [`PacketId`].
#[derive(Debug, Default)]
pub struct ClusterBusPackets {
    packets: Vec<Packet>,
    gossip: Vec<Gossip>,
    slots: Vec<(SlotSet, u64)>,
}

impl ClusterBusPackets {
    /// Removes all packets and keeps the allocations.
    pub fn clear(&mut self) {
        self.packets.clear();
        self.gossip.clear();
        self.slots.clear();
    }

    /// Returns the memory in use, in bytes.
    pub fn memory(&self) -> u64 {
        const SLOTS: usize = size_of::<[u64; 256]>();
        memory::of_list::<Packet>(self.packets.len())
            + memory::of_list::<Gossip>(self.gossip.len())
            + (self.slots.len() * SLOTS) as u64
    }

    /// Interns a slot bitmap.
    pub(super) fn keep_slots(&mut self, set: &SlotSet) -> SlotBitmapId {
        let sum = set.sum();
        let known = |kept: &(SlotSet, u64)| kept.1 == sum && kept.0 == *set;
        let index = self.slots.iter().rposition(known).unwrap_or_else(|| {
            self.slots.push((set.clone(), sum));
            self.slots.len() - 1
        });
        SlotBitmapId(index as u32)
    }

    pub(super) fn slots(&self, id: SlotBitmapId) -> &SlotSet {
        &self.slots[id.0 as usize].0
    }

    /// Returns the index of the next gossip entry.
    pub(super) fn gossip_len(&self) -> u32 {
        self.gossip.len() as u32
    }

    pub(super) fn push_gossip(&mut self, gossip: Gossip) {
        self.gossip.push(gossip);
    }

    /// Returns the range of the gossip entries added since `begin`.
    pub(super) fn gossip_since(&self, begin: u32) -> Range<u32> {
        begin..self.gossip_len()
    }

    pub(super) fn gossip(&self, index: u32) -> Gossip {
        self.gossip[index as usize]
    }

    /// Stores a packet, and returns the message that refers to it.
    pub(super) fn store(&mut self, kind: BusKind, packet: Packet) -> BusMessage {
        let sum = self.sum(kind, &packet);
        self.packets.push(packet);
        BusMessage {
            kind,
            packet: PacketId((self.packets.len() - 1) as u32),
            sum,
        }
    }

    pub(super) fn get(&self, id: PacketId) -> &Packet {
        &self.packets[id.0 as usize]
    }

    /// Returns a checksum of the whole packet, which the trace hash includes.
    fn sum(&self, kind: BusKind, packet: &Packet) -> u32 {
        let node = |node: NodeId| u64::from(node.0) + 1;
        let flags = u64::from(packet.nofailover)
            | u64::from(packet.paused) << 1
            | u64::from(packet.force_ack) << 2
            | u64::from(packet.up) << 3
            | u64::from(packet.primary_failed) << 4;
        let mut sum = PacketChecksum(kind as u64);
        sum.add(node(packet.sender) | packet.replicaof.map_or(0, node) << 20 | flags << 40);
        sum.add(packet.current_epoch);
        sum.add(packet.config_epoch);
        sum.add(packet.offset);
        sum.add(self.slots[packet.slots.0 as usize].1);
        sum.add(node(packet.shard));
        for (peer, left) in &packet.forgotten {
            sum.add(node(*peer) | u64::from(*left) << 32);
        }
        match &packet.body {
            PacketBody::Nothing => {}
            PacketBody::Gossip(range) => {
                for index in range.clone() {
                    let entry = self.gossip(index);
                    sum.add(
                        node(entry.node)
                            | (entry.health as u64) << 20
                            | u64::from(entry.pong_received) << 32,
                    );
                }
            }
            PacketBody::Fail(about) => sum.add(node(*about)),
            PacketBody::Refusal(epoch, why) => sum.add(*epoch << 8 | *why as u64),
            PacketBody::Publish(channel, message) => {
                sum.add(u64::from(*channel) << 32 | u64::from(message.0))
            }
            PacketBody::Update(about, epoch, slots) => {
                sum.add(node(*about));
                sum.add(*epoch);
                sum.add(self.slots[slots.0 as usize].1);
            }
        }
        (sum.0 ^ sum.0 >> 32) as u32
    }
}

/// A running checksum.
struct PacketChecksum(u64);

impl PacketChecksum {
    fn add(&mut self, word: u64) {
        self.0 = (self.0.rotate_left(23) ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::valkey::hash_slot::HashSlot;

    fn packet(slots: SlotBitmapId) -> Packet {
        Packet {
            sender: NodeId(1),
            shard: NodeId(1),
            replicaof: None,
            nofailover: false,
            primary_failed: false,
            paused: false,
            force_ack: false,
            up: true,
            current_epoch: 4,
            config_epoch: 1,
            offset: 1_000,
            slots,
            forgotten: Box::default(),
            body: PacketBody::Nothing,
        }
    }

    /// Packets that differ in any field must hash differently in a trace.
    #[test]
    fn the_checksum_tells_packets_apart() {
        let mut packets = ClusterBusPackets::default();
        let none = packets.keep_slots(&SlotSet::default());
        let one = SlotSet::from_iter([HashSlot(7).into()]);
        let some = packets.keep_slots(&one);
        assert_ne!(none, some);
        assert_eq!(packets.keep_slots(&one), some, "a set is kept once");
        let plain = packet(none);
        let mut others = vec![packet(some)];
        for change in [
            |packet: &mut Packet| packet.sender = NodeId(2),
            |packet: &mut Packet| packet.shard = NodeId(2),
            |packet: &mut Packet| packet.forgotten = Box::new([(NodeId(0), 60)]),
            |packet: &mut Packet| packet.forgotten = Box::new([(NodeId(0), 59)]),
            |packet: &mut Packet| packet.replicaof = Some(NodeId(0)),
            |packet: &mut Packet| packet.paused = true,
            |packet: &mut Packet| packet.force_ack = true,
            |packet: &mut Packet| packet.primary_failed = true,
            |packet: &mut Packet| packet.up = false,
            |packet: &mut Packet| packet.current_epoch = 5,
            |packet: &mut Packet| packet.config_epoch = 5,
            |packet: &mut Packet| packet.offset = 5,
            |packet: &mut Packet| packet.body = PacketBody::Fail(NodeId(3)),
            |packet: &mut Packet| packet.body = PacketBody::Refusal(4, VoteRefusal::OldEpoch),
            |packet: &mut Packet| packet.body = PacketBody::Refusal(4, VoteRefusal::AlreadyVoted),
        ] {
            let mut other = plain.clone();
            change(&mut other);
            others.push(other);
        }
        let sum = packets.store(BusKind::Ping, plain.clone()).sum;
        assert_eq!(packets.store(BusKind::Ping, plain.clone()).sum, sum);
        assert_ne!(packets.store(BusKind::Pong, plain).sum, sum);
        for other in others {
            assert_ne!(
                packets.store(BusKind::Ping, other.clone()).sum,
                sum,
                "{other:?}"
            );
        }
    }
}
