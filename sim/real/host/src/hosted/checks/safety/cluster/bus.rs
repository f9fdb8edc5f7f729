//! Framing and parsing of cluster bus messages (`clusterMsg`, 9.1.2, cluster_legacy.h). The layout
//! is the same from Redis 6.2 on.

use derive_more::Display;

pub(in crate::hosted::checks) const SIGNATURE: &[u8] = b"RCmb";
pub(super) const HEADER_BYTES: usize = 2_256;
pub(super) const GOSSIP_BYTES: usize = 104;

/// The offsets of the fields of a message.
pub(super) mod offset {
    pub(in super::super) const LENGTH: usize = 4;
    pub(in super::super) const KIND: usize = 12;
    pub(in super::super) const GOSSIP_COUNT: usize = 14;
    pub(in super::super) const CURRENT_EPOCH: usize = 16;
    pub(in super::super) const CONFIG_EPOCH: usize = 24;
    pub(in super::super) const REPLICATION_OFFSET: usize = 32;
    pub(in super::super) const SENDER: usize = 40;
    pub(in super::super) const SLOTS: usize = 80;
    pub(in super::super) const PRIMARY: usize = 2_128;
    pub(in super::super) const NODE_FLAGS: usize = 2_250;
    pub(in super::super) const STATE: usize = 2_252;
    pub(in super::super) const MESSAGE_FLAGS: usize = 2_253;
    /// Within a gossip entry.
    pub(in super::super) const GOSSIP_PONG: usize = 44;
    /// Within a gossip entry.
    pub(in super::super) const GOSSIP_FLAGS: usize = 98;
}

/// The ID of a cluster node.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Display)]
#[display("{}", String::from_utf8_lossy(_0))]
pub(super) struct ClusterNodeName(pub(super) [u8; 40]);

impl ClusterNodeName {
    /// Reads the ID at the start of `bytes`. Zeros stand for no node.
    pub(super) fn parse(bytes: &[u8]) -> Option<ClusterNodeName> {
        let name = bytes.first_chunk().filter(|name| name[0] != 0);
        name.copied().map(ClusterNodeName)
    }
}

/// A set of hash slots.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SlotBitmap(pub(super) [u64; 256]);

impl SlotBitmap {
    pub(super) const EMPTY: SlotBitmap = SlotBitmap([0; 256]);

    fn parse(bytes: &[u8]) -> SlotBitmap {
        let mut slots = SlotBitmap::EMPTY;
        for (word, bytes) in slots.0.iter_mut().zip(bytes.as_chunks().0) {
            *word = u64::from_le_bytes(*bytes);
        }
        slots
    }

    pub(super) fn insert_range(&mut self, first: usize, last: usize) {
        for (index, word) in (self.0.iter_mut().enumerate().take(last / 64 + 1)).skip(first / 64) {
            let low = first.saturating_sub(index * 64);
            let high = (last - index * 64).min(63);
            *word |= (u64::MAX << low) & (u64::MAX >> (63 - high));
        }
    }

    /// Adds the slots of `all` that `kept` lacks.
    pub(super) fn insert_difference(&mut self, all: &SlotBitmap, kept: &SlotBitmap) {
        for (word, (all, kept)) in self.0.iter_mut().zip(all.0.iter().zip(&kept.0)) {
            *word |= all & !kept;
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        *self == SlotBitmap::EMPTY
    }

    /// Returns the first slot that is in both sets and not in `except`.
    pub(super) fn first_shared(&self, other: &SlotBitmap, except: &SlotBitmap) -> Option<usize> {
        (0..self.0.len()).find_map(|index| {
            let word = self.0[index] & other.0[index] & !except.0[index];
            (word != 0).then(|| index * 64 + word.trailing_zeros() as usize)
        })
    }
}

/// The type of a message, with the part of its body that the rules need.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum BusMessageBody {
    /// `PING`, `PONG` or `MEET`.
    Heartbeat(Vec<BusGossipEntry>),
    Fail(ClusterNodeName),
    VoteRequest,
    Vote,
    /// `UPDATE`, with the slots of a node.
    Update(ClusterNodeName, Box<SlotBitmap>),
    ManualFailoverStart,
    Other,
}

/// The sender's opinion of another node.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) struct BusGossipEntry {
    pub(super) node: ClusterNodeName,
    /// True for `PFAIL` and `FAIL`.
    pub(super) failing: bool,
    /// The time of the node's last `PONG`, in seconds.
    pub(super) pong: u32,
}

/// A message with a full header.
#[derive(Clone, Debug)]
pub(super) struct ParsedBusMessage {
    pub(super) body: BusMessageBody,
    pub(super) sender: ClusterNodeName,
    /// The sender's primary, if the sender is a replica.
    pub(super) primary: Option<ClusterNodeName>,
    pub(super) current_epoch: u64,
    /// The config epoch of the sender or of its primary.
    pub(super) config_epoch: u64,
    pub(super) offset: u64,
    /// The slots of the sender or of its primary.
    pub(super) slots: SlotBitmap,
    pub(super) no_failover: bool,
    pub(super) state_ok: bool,
    pub(super) paused: bool,
    pub(super) forced: bool,
}

fn read_field<const N: usize>(bytes: &[u8], at: usize) -> Option<[u8; N]> {
    bytes.get(at..)?.first_chunk().copied()
}

fn parse_gossip(entry: &[u8]) -> Option<BusGossipEntry> {
    const PFAIL_OR_FAIL: u16 = 0b1100;
    Some(BusGossipEntry {
        node: ClusterNodeName::parse(entry)?,
        failing: u16::from_be_bytes(read_field(entry, offset::GOSSIP_FLAGS)?) & PFAIL_OR_FAIL != 0,
        pong: u32::from_be_bytes(read_field(entry, offset::GOSSIP_PONG)?),
    })
}

impl ParsedBusMessage {
    /// Parses a whole message. Returns `None` if it has a light header or is malformed.
    pub(super) fn parse(bytes: &[u8]) -> Option<ParsedBusMessage> {
        const NO_FAILOVER: u16 = 1 << 9;
        const LIGHT: u16 = 1 << 15;
        let short = |at| read_field(bytes, at).map(u16::from_be_bytes);
        let long = |at| read_field(bytes, at).map(u64::from_be_bytes);

        let data = bytes.get(HEADER_BYTES..)?;
        let body = match short(offset::KIND)? {
            // `PING`, `PONG` and `MEET`.
            0..=2 => {
                let count = short(offset::GOSSIP_COUNT)?.into();
                let entries = data.chunks(GOSSIP_BYTES).take(count);
                BusMessageBody::Heartbeat(entries.filter_map(parse_gossip).collect())
            }
            3 => BusMessageBody::Fail(ClusterNodeName::parse(data)?),
            5 => BusMessageBody::VoteRequest,
            6 => BusMessageBody::Vote,
            // `clusterMsgDataUpdate` has an epoch of 8 bytes, a name of 40, and then the slots.
            7 => BusMessageBody::Update(
                ClusterNodeName::parse(data.get(8..)?)?,
                Box::new(SlotBitmap::parse(data.get(48..)?)),
            ),
            8 => BusMessageBody::ManualFailoverStart,
            LIGHT.. => return None,
            _ => BusMessageBody::Other,
        };

        Some(ParsedBusMessage {
            body,
            sender: ClusterNodeName::parse(&bytes[offset::SENDER..])?,
            primary: ClusterNodeName::parse(&bytes[offset::PRIMARY..]),
            current_epoch: long(offset::CURRENT_EPOCH)?,
            config_epoch: long(offset::CONFIG_EPOCH)?,
            offset: long(offset::REPLICATION_OFFSET)?,
            slots: SlotBitmap::parse(&bytes[offset::SLOTS..]),
            no_failover: short(offset::NODE_FLAGS)? & NO_FAILOVER != 0,
            state_ok: bytes[offset::STATE] == 0,
            // `CLUSTERMSG_FLAG0_PAUSED` and `CLUSTERMSG_FLAG0_FORCEACK`.
            paused: bytes[offset::MESSAGE_FLAGS] & 1 != 0,
            forced: bytes[offset::MESSAGE_FLAGS] & 2 != 0,
        })
    }

    /// Returns whether the sender describes itself as a primary with slots.
    pub(super) fn is_from_voter(&self) -> bool {
        self.primary.is_none() && !self.slots.is_empty()
    }
}

/// Splits one direction of a bus connection into messages.
#[derive(Debug, Default)]
pub(super) struct BusFramer(Vec<u8>);

impl BusFramer {
    pub(super) fn push(&mut self, bytes: &[u8]) {
        self.0.extend_from_slice(bytes);
    }

    /// Removes the next message if it is complete. The inner value is that of
    /// [`ParsedBusMessage::parse`].
    pub(super) fn next_message(&mut self) -> Option<Option<ParsedBusMessage>> {
        let length = u32::from_be_bytes(read_field(&self.0, offset::LENGTH)?) as usize;
        // A corrupt length must still consume bytes, or the caller's loop would never end.
        let message = ParsedBusMessage::parse(self.0.get(..length.max(8))?);
        self.0.drain(..length.max(8));
        Some(message)
    }
}
