//! Cluster bus packets (`clusterMsg`, 8.0.1, cluster_legacy.h).
//!
//! The driver stores the packets, and network messages carry only their IDs. Slot bitmaps take 2 KB
//! each, so they are interned. A heartbeat has one recipient, which frees it after reading it.

use super::node::NodeFailureFlag;
use crate::valkey::slot_set::SlotSet;
use crate::valkey::{BusKind, BusMessage, BusPacketId, MessageId, NodeId, SlotRange, VoteRefusal};
use rebound_engine::memory;

/// The index of a slot bitmap in [`BusPacketStore`].
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct SlotBitmapId(u32);

/// An entry of the gossip section (`clusterMsgDataGossip`).
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) struct GossipEntry {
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
    /// The gossip of a PING or PONG. [`BusPacketStore`] has the entries.
    Gossip,
    /// The failed node.
    Fail(NodeId),
    /// A node, its config epoch and its slots.
    Update(NodeId, u64, SlotBitmapId),
    /// The epoch of a vote request, and the reason for refusing it (9.2).
    Refusal(u64, VoteRefusal),
    /// A channel, its message, and the header with which it is sent.
    Publish(u32, MessageId, PublishHeader),
}

/// The header of a published message.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum PublishHeader {
    Full,
    /// `clusterMsgLight`, which has neither the sender's ID nor its epochs and offset.
    Light,
    /// A light header on the first message of a link. The sender marks this case, because the
    /// driver does not tell a node when an inbound link is replaced.
    LightOnNewLink,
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
    /// `CLUSTER_NODE_MULTI_MEET_SUPPORTED` (8.1)
    pub(super) multi_meet: bool,
    /// `CLUSTER_NODE_LIGHT_HDR_SUPPORTED` (8.0)
    pub(super) supports_light_header: bool,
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

/// A stored packet, or a free place for one.
#[derive(Debug)]
struct StoredPacket {
    packet: Packet,
    gossip: Vec<GossipEntry>,
}

/// An interned slot bitmap.
#[derive(Debug)]
struct InternedSlotBitmap {
    set: SlotSet,
    sum: u64,
    ranges: Vec<SlotRange>,
}

/// The gossip section of the next heartbeat.
#[derive(Debug, Default)]
pub(super) struct GossipSectionBuilder {
    entries: Vec<GossipEntry>,
    /// The number of sections so far (`cluster_pings_sent`).
    number: u32,
    /// By node: the last section that [claimed](Self::claim) it (`last_in_ping_gossip`).
    claimed_in: Vec<u32>,
}

impl GossipSectionBuilder {
    /// Starts a section of a cluster with this many nodes.
    pub(super) fn begin(&mut self, nodes: usize) {
        self.entries.clear();
        self.number += 1;
        self.claimed_in.resize(nodes, 0);
    }

    /// Returns whether this is the section's first claim of `node`.
    #[inline]
    pub(super) fn claim(&mut self, node: NodeId) -> bool {
        std::mem::replace(&mut self.claimed_in[usize::from(node.0)], self.number) != self.number
    }

    #[inline]
    pub(super) fn push(&mut self, entry: GossipEntry) {
        self.entries.push(entry);
    }
}

/// The place of a packet that has been released.
const RELEASED: u32 = u32::MAX;

/// The packets of a run, by [`BusPacketId`].
#[derive(Debug, Default)]
pub struct BusPacketStore {
    /// By ID: the packet's index in `stored`. IDs are part of the trace, and are never reused.
    places: Vec<u32>,
    stored: Vec<StoredPacket>,
    /// The number of places in `stored` that this run has used.
    used_places: usize,
    free: Vec<u32>,
    /// The gossip entries of all packets that have not been released.
    gossip_entries: usize,
    pub(super) draft: GossipSectionBuilder,
    slots: Vec<InternedSlotBitmap>,
}

impl BusPacketStore {
    /// Removes all packets and keeps the allocations.
    pub(crate) fn clear(&mut self) {
        let BusPacketStore {
            places,
            stored: _,
            used_places,
            free,
            gossip_entries,
            draft,
            slots,
        } = self;
        places.clear();
        *used_places = 0;
        free.clear();
        *gossip_entries = 0;
        draft.number = 0;
        draft.claimed_in.clear();
        slots.clear();
    }

    /// Returns the memory in use, in bytes.
    pub fn memory(&self) -> u64 {
        const SLOTS: usize = size_of::<[u64; 256]>();
        memory::of_list::<u32>(self.places.len())
            + memory::of_list::<StoredPacket>(self.used_places)
            + memory::of_list::<GossipEntry>(self.gossip_entries)
            + (self.slots.len() * SLOTS) as u64
    }

    /// Interns a slot bitmap.
    pub(super) fn keep_slots(&mut self, set: &SlotSet) -> SlotBitmapId {
        let sum = set.checksum();
        let known = |bitmap: &InternedSlotBitmap| bitmap.sum == sum && bitmap.set == *set;
        let index = self.slots.iter().rposition(known).unwrap_or_else(|| {
            let ranges = set.ranges().collect();
            let set = set.clone();
            self.slots.push(InternedSlotBitmap { set, sum, ranges });
            self.slots.len() - 1
        });
        SlotBitmapId(index as u32)
    }

    pub(super) fn slots(&self, id: SlotBitmapId) -> &SlotSet {
        &self.slots[id.0 as usize].set
    }

    /// Returns a slot bitmap as maximal ranges, in order.
    pub(super) fn slot_ranges(&self, id: SlotBitmapId) -> &[SlotRange] {
        &self.slots[id.0 as usize].ranges
    }

    /// Stores a packet, and returns the message that refers to it. A heartbeat gets the gossip of
    /// the draft.
    pub(super) fn store(&mut self, kind: BusKind, packet: Packet) -> BusMessage {
        let sum = self.checksum(kind, &packet);
        let place = self.free.pop().unwrap_or_else(|| {
            self.used_places += 1;
            self.used_places as u32 - 1
        });
        match self.stored.get_mut(place as usize) {
            Some(stored) => stored.packet = packet,
            None => self.stored.push(StoredPacket {
                packet,
                gossip: Vec::new(),
            }),
        }
        let stored = &mut self.stored[place as usize];
        stored.gossip.clear();
        if stored.packet.body == PacketBody::Gossip {
            stored.gossip.extend_from_slice(&self.draft.entries);
            self.gossip_entries += stored.gossip.len();
        }
        self.places.push(place);
        BusMessage {
            kind,
            packet: BusPacketId((self.places.len() - 1) as u32),
            sum,
        }
    }

    fn stored_packet(&self, id: BusPacketId) -> Option<&StoredPacket> {
        self.stored.get(self.places[id.0 as usize] as usize)
    }

    /// Returns a packet, unless it has been released.
    pub(super) fn get(&self, id: BusPacketId) -> Option<&Packet> {
        self.stored_packet(id).map(|stored| &stored.packet)
    }

    /// Returns a packet's gossip section.
    #[inline]
    pub(super) fn gossip(&self, id: BusPacketId) -> &[GossipEntry] {
        self.stored_packet(id).map_or(&[], |stored| &stored.gossip)
    }

    /// Frees a heartbeat that its recipient has read. Other packets can have several recipients.
    pub(super) fn release(&mut self, id: BusPacketId) {
        if self
            .get(id)
            .is_some_and(|packet| packet.body == PacketBody::Gossip)
        {
            self.gossip_entries -= self.gossip(id).len();
            let place = std::mem::replace(&mut self.places[id.0 as usize], RELEASED);
            self.free.push(place);
        }
    }

    /// Returns a checksum of the whole packet, which the trace hash includes.
    fn checksum(&self, kind: BusKind, packet: &Packet) -> u32 {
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
        sum.add(self.slots[packet.slots.0 as usize].sum);
        sum.add(node(packet.shard));
        for (peer, left) in &packet.forgotten {
            sum.add(node(*peer) | u64::from(*left) << 32);
        }

        match &packet.body {
            PacketBody::Nothing => {}
            PacketBody::Gossip => {
                for entry in &self.draft.entries {
                    sum.add(
                        node(entry.node)
                            | (entry.health as u64) << 20
                            | u64::from(entry.pong_received) << 32,
                    );
                }
            }
            PacketBody::Fail(about) => sum.add(node(*about)),
            PacketBody::Refusal(epoch, why) => sum.add(*epoch << 8 | *why as u64),
            PacketBody::Publish(channel, message, header) => {
                sum.add(u64::from(*channel) << 32 | u64::from(message.0));
                sum.add(*header as u64);
            }
            PacketBody::Update(about, epoch, slots) => {
                sum.add(node(*about));
                sum.add(*epoch);
                sum.add(self.slots[slots.0 as usize].sum);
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
            multi_meet: true,
            supports_light_header: true,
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

    #[test]
    fn heartbeats_reuse_their_memory_and_broadcasts_stay() {
        let mut packets = BusPacketStore::default();
        let plain = packet(packets.keep_slots(&SlotSet::default()));
        let broadcast = packets.store(BusKind::FailoverAuthRequest, plain.clone());
        packets.release(broadcast.packet);
        for _ in 0..100 {
            let body = PacketBody::Gossip;
            let ping = packets.store(
                BusKind::Ping,
                Packet {
                    body,
                    ..plain.clone()
                },
            );
            packets.release(ping.packet);
            assert_eq!(packets.get(ping.packet), None);
        }
        assert_eq!(packets.stored.len(), 2);
        assert_eq!(packets.get(broadcast.packet), Some(&plain));
    }

    /// Packets that differ in any field must hash differently in a trace.
    #[test]
    fn the_checksum_tells_packets_apart() {
        let mut packets = BusPacketStore::default();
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
