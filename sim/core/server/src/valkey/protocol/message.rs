//! The messages between clients and servers, and between servers. They are small and `Copy`, so
//! that sending one does not allocate.

use std::fmt;

use super::command::{Command, ExternalRequestId};
use super::error::ErrorKind;
use crate::valkey::sentinel_messages::SentinelReply;
use crate::valkey::{
    Addr, Epoch, MessageId, Redirect, ReplId, ReplOffset, ReplStreamEntry, SnapshotId,
    StableInfoFieldsId,
};
use rebound_engine::hashed;
use strum::{IntoStaticStr, VariantArray};

/// The ID of an application's write, unique within a run, by which checks trace it across nodes.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WriteId(pub u32);

hashed!(struct WriteId(number));

impl WriteId {
    /// The ID of a write that no application issued, such as an operator's.
    pub const NONE: WriteId = WriteId(u32::MAX);

    /// Returns the value that this write stores on a real server: its number, so that a read
    /// identifies the write, or `x` for [`WriteId::NONE`].
    pub fn payload(self) -> String {
        if self == WriteId::NONE {
            "x".to_owned()
        } else {
            self.0.to_string()
        }
    }
}

/// A correlation ID that the sender puts on a request and gets back with the reply. It is the
/// number of an application's command, or else identifies an internal request.
///
/// RESP has no such ID, because replies arrive in order. The tag stands for a client library's
/// queue of pending commands.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub struct RequestTag(u32);

hashed!(struct RequestTag(word));

impl RequestTag {
    /// Set for internal requests, which belong to no application's command.
    const OWN: u32 = 1 << 31;

    /// Set for a request that precedes a command.
    const AHEAD: u32 = 1 << 30;

    /// The tag of a message that a subscription pushes.
    pub const PUSHED: RequestTag = RequestTag(u32::MAX);

    /// Returns the tag of an application's command, given its number within its client.
    #[inline]
    pub const fn command(number: u32) -> RequestTag {
        RequestTag(number & (RequestTag::AHEAD - 1))
    }

    /// Returns the tag of the `ASKING` that precedes a command and has a reply of its own.
    pub const fn ahead_of(number: u32) -> RequestTag {
        RequestTag(RequestTag::command(number).0 | RequestTag::AHEAD)
    }

    /// Returns the tag of an internal request.
    #[inline]
    pub const fn own(mark: u32) -> RequestTag {
        RequestTag(mark | RequestTag::OWN)
    }

    /// Returns the number of the application's command that the request belongs to or precedes.
    #[inline]
    pub const fn number(self) -> Option<u32> {
        if self.0 < RequestTag::OWN {
            Some(self.0 & (RequestTag::AHEAD - 1))
        } else {
            None
        }
    }

    /// Returns the number of the application's command that the reply answers. Unlike
    /// [`number`](Self::number), this excludes `ASKING`.
    #[inline]
    pub const fn part_of(self) -> Option<u32> {
        if self.0 < RequestTag::AHEAD {
            Some(self.0)
        } else {
            None
        }
    }

    /// Returns the raw bits.
    #[inline]
    pub const fn word(self) -> u32 {
        self.0
    }
}

/// A command with its tag.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub struct Request {
    /// The tag, which the reply echoes.
    pub tag: RequestTag,
    /// The command.
    pub command: Command,
}

hashed!(struct Request { tag, command });

/// A node's own view of its role, failover and link. A redirect carries it so that a finding can
/// explain the redirect; clients ignore it.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ReplicationStatus {
    /// The role.
    pub role: Role,
    /// The state of a `FAILOVER` on this node.
    pub failover: FailoverState,
    /// The link to the primary.
    pub link: LinkState,
}

hashed!(struct ReplicationStatus { role, failover, link });

/// `replica, failover-in-progress, link down`
impl fmt::Display for ReplicationStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.role.name())?;
        if self.failover != FailoverState::NoFailover {
            write!(f, ", {}", self.failover.name())?;
        }
        match self.link.name() {
            None => Ok(()),
            Some(link) => write!(f, ", link {link}"),
        }
    }
}

/// `role` of `INFO replication`.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, VariantArray)]
pub enum Role {
    /// `primary_host` is not set.
    #[default]
    Primary,
    /// `primary_host` is set.
    Replica,
}

hashed!(list Role::VARIANTS);

impl Role {
    /// Returns `primary` or `replica`.
    pub const fn name(self) -> &'static str {
        match self {
            Role::Primary => "primary",
            Role::Replica => "replica",
        }
    }
}

/// `failover_state` (8.0.1, server.h; names as `getFailoverStateString`, replication.c:4760).
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, VariantArray)]
pub enum FailoverState {
    /// `NO_FAILOVER`.
    #[default]
    NoFailover,
    /// `FAILOVER_WAIT_FOR_SYNC`.
    WaitForSync,
    /// `FAILOVER_IN_PROGRESS`.
    InProgress,
}

hashed!(list FailoverState::VARIANTS);

impl FailoverState {
    /// Returns the name in `INFO`.
    pub const fn name(self) -> &'static str {
        match self {
            FailoverState::NoFailover => "no-failover",
            FailoverState::WaitForSync => "waiting-for-sync",
            FailoverState::InProgress => "failover-in-progress",
        }
    }
}

/// The state of the link to the primary: `master_link_status`, with a third value for a full
/// resync.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, VariantArray)]
pub enum LinkState {
    /// The node is a primary.
    #[default]
    None,
    /// Disconnected, or in the handshake.
    Down,
    /// A full resync is in progress.
    Sync,
    /// Connected.
    Up,
}

hashed!(list LinkState::VARIANTS);

impl LinkState {
    /// Returns the name in stories, or `None` for a primary.
    pub const fn name(self) -> Option<&'static str> {
        match self {
            LinkState::None => None,
            LinkState::Down => Some("down"),
            LinkState::Sync => Some("synchronizing"),
            LinkState::Up => Some("up"),
        }
    }
}

/// A reply.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
#[repr(u8)] // A tag of its own is read faster than one in a niche.
pub enum Reply {
    /// `+OK`.
    Ok,
    /// `+PONG`.
    Pong,
    /// `+QUEUED`.
    Queued,
    /// Nil.
    Nil,
    /// An integer.
    Int(u32),
    /// A string, identified by the write that set it.
    Value(WriteId),
    /// An array of this many elements (`EXEC`, `BLPOP`).
    Array(u16),
    /// The values of keys (`MGET`); the driver keeps them.
    Elements(ReplyValuesRef),
    /// A subscription's confirmation.
    Subscribed,
    /// A message pushed to a subscriber, which answers no request.
    Published(MessageId),
    /// An error.
    Error(ErrorKind),
    /// `-REDIRECT host:port`, with the remedy `epoch-redirect` `-REDIRECT host:port epoch`; in a
    /// cluster `-MOVED slot host:port` or `-ASK slot host:port`.
    Redirect(Redirect),
    /// `INFO replication` or `ROLE`.
    Info {
        /// The role, failover state and link state.
        belief: ReplicationStatus,
        /// The primary, if it is a replica.
        primary: Option<Addr>,
        /// Its replication offset.
        offset: ReplOffset,
        /// `master_link_down_since_seconds`: zero if the link is up, or was a moment ago; -1 if it
        /// never was.
        link_down_seconds: i16,
        /// The fields of `INFO` that seldom change.
        particulars: StableInfoFieldsId,
    },
    /// `+CONTINUE replid`, with the remedy `epoch-redirect` also the primary's epoch.
    Continue {
        /// The replication ID.
        replid: ReplId,
        /// The primary's epoch.
        epoch: Option<Epoch>,
    },
    /// `+FULLRESYNC replid offset`, with the remedy `epoch-redirect` also the primary's epoch.
    FullResync {
        /// The primary's epoch.
        epoch: Option<Epoch>,
        /// The replication ID.
        replid: ReplId,
        /// The offset at which the snapshot was taken.
        offset: ReplOffset,
    },
    /// The empty line that keeps a replica's link alive while a full resync is prepared.
    NewLine,
    /// The slot map of `CLUSTER SLOTS`.
    Topology(ClusterSlotsReplyId),
    /// `+RESET`.
    Reset,
    /// `+BUMPED epoch` or `+STILL epoch`: the node's epoch after `CLUSTER BUMPEPOCH`.
    ConfigEpoch {
        /// `true` for `+BUMPED`.
        bumped: bool,
        /// The `configEpoch`. No run raises it beyond 32 bits.
        epoch: u32,
    },
    /// The reply to `OBJECT ENCODING`.
    Encoding(Encoding),
    /// `+DUALCHANNELSYNC`: a full resync over a second connection.
    DualChannelSync,
    /// A Sentinel's reply or event.
    Sentinel(SentinelReply),
    /// The reply to an external client's request, which an [`ExternalCommandHandler`](crate::valkey::ExternalCommandHandler) stores.
    Module(ExternalRequestId),
    /// `sunsubscribe`, pushed to a subscriber of this shard channel when its slot changes owner.
    Unsubscribed(u32),
}

hashed!(enum Reply {
    Ok,
    Pong,
    Queued,
    Nil,
    Int(number),
    Value(write),
    Array(number),
    Elements(elements),
    Subscribed,
    Published(message),
    Error(error),
    Redirect(redirect),
    Info { belief, offset, primary; not link_down_seconds = 0, not particulars = StableInfoFieldsId::default() },
    Continue { replid, epoch },
    FullResync { replid, offset, epoch },
    NewLine,
    Topology(id),
    Reset,
    Encoding(encoding),
    DualChannelSync,
    ConfigEpoch { bumped, epoch },
    Sentinel(answer),
    Module(call),
    Unsubscribed(channel),
});

impl Reply {
    /// Returns `true` for `-REDIRECT`, `-MOVED` and `-ASK`.
    pub const fn is_redirect(&self) -> bool {
        matches!(self, Reply::Redirect(_))
    }

    /// Returns `true` if a primary accepts a `PSYNC` with this reply.
    pub const fn accepts_psync(&self) -> bool {
        matches!(
            self,
            Reply::Continue { .. } | Reply::FullResync { .. } | Reply::DualChannelSync
        )
    }

    /// Returns the first line of the reply in RESP2, or a label where a comparison with a real
    /// server ignores the contents. `address` formats the target of a redirect.
    pub fn summary(self, address: impl Fn(Addr) -> String) -> String {
        match self {
            Reply::Ok => "+OK".to_owned(),
            Reply::Pong => "+PONG".to_owned(),
            Reply::Queued => "+QUEUED".to_owned(),
            Reply::Nil => "$-1".to_owned(),
            Reply::Int(number) => format!(":{number}"),
            Reply::Value(write) => format!("${}", write.payload()),
            Reply::Array(count) => format!("*{count}"),
            Reply::Elements(elements) => format!("*{}", elements.count),
            Reply::Subscribed => "subscribed".to_owned(),
            Reply::Published(_) => "message".to_owned(),
            Reply::Unsubscribed(_) => "sunsubscribe".to_owned(),
            Reply::Error(error) => error.text().to_owned(),
            Reply::Redirect(Redirect { kind, to, .. }) => format!("-{kind} {}", address(to)),
            Reply::Info { .. } => "what the node is".to_owned(),
            Reply::Sentinel(_) => "what a Sentinel says".to_owned(),
            Reply::Continue { .. } => "+CONTINUE".to_owned(),
            Reply::FullResync { .. } => "+FULLRESYNC".to_owned(),
            Reply::NewLine => "newline".to_owned(),
            Reply::Module(_) => "module".to_owned(),
            Reply::DualChannelSync => "+DUALCHANNELSYNC".to_owned(),
            Reply::Reset => "+RESET".to_owned(),
            Reply::ConfigEpoch { bumped, epoch } => {
                format!("+{} {epoch}", if bumped { "BUMPED" } else { "STILL" })
            }
            Reply::Encoding(encoding) => format!("${}", encoding.name()),
            Reply::Topology(_) => "slots".to_owned(),
        }
    }

    /// Parses the simple string that a client receives, without its `+`.
    pub fn from_status(text: &str) -> Option<Reply> {
        match text.split_once(' ').unwrap_or((text, "")) {
            // The second form answers a `REPLICAOF` that changes nothing.
            ("OK", "" | "Already connected to specified master") => Some(Reply::Ok),
            ("PONG", "") => Some(Reply::Pong),
            ("QUEUED", "") => Some(Reply::Queued),
            ("RESET", "") => Some(Reply::Reset),
            ("NOKEY", "") => Some(Reply::Nil),
            (word @ ("BUMPED" | "STILL"), epoch) => Some(Reply::ConfigEpoch {
                bumped: word == "BUMPED",
                epoch: epoch.parse().ok()?,
            }),
            _ => None,
        }
    }
}

/// A value's encoding. Every string is an integer, as in the recordings of real clients with which
/// the model is compared.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash, VariantArray)]
pub enum Encoding {
    /// A string that is a number.
    Int,
    /// A short list.
    ListPack,
    /// A stream.
    Stream,
}

hashed!(list Encoding::VARIANTS);

impl Encoding {
    /// Returns the name in `OBJECT ENCODING`.
    pub const fn name(self) -> &'static str {
        match self {
            Encoding::Int => "int",
            Encoding::ListPack => "listpack",
            Encoding::Stream => "stream",
        }
    }
}

/// The ID of a `CLUSTER SLOTS` reply, whose table the driver stores.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub struct ClusterSlotsReplyId(pub u32);

hashed!(struct ClusterSlotsReplyId(number));

/// The ID of a cluster bus packet, whose contents the driver stores.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub struct BusPacketId(pub u32);

hashed!(struct BusPacketId(number));

/// A message of the cluster bus (`clusterMsg`).
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub struct BusMessage {
    /// The message type.
    pub kind: BusKind,
    /// The contents.
    pub packet: BusPacketId,
    /// A checksum that stands for the contents in the trace hash.
    pub sum: u32,
}

hashed!(struct BusMessage { kind, packet, sum });

/// The type of a cluster bus message (`CLUSTERMSG_TYPE_…`, 8.0.1, cluster_legacy.h).
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, IntoStaticStr)]
#[strum(serialize_all = "SCREAMING_SNAKE_CASE")]
pub enum BusKind {
    /// A heartbeat with gossip.
    Ping,
    /// The reply to a heartbeat.
    Pong,
    /// Announces that a majority considers a node failed.
    Fail,
    /// A replica asks for votes.
    FailoverAuthRequest,
    /// A vote.
    FailoverAuthAck,
    /// A refused vote (9.2).
    FailoverAuthNack,
    /// Tells a node that another owns its slots with a higher epoch.
    Update,
    /// A replica asks its primary to begin a manual failover.
    #[strum(serialize = "MFSTART")]
    MfStart,
    /// A `PING` that makes the receiver add the unknown sender to its node table.
    Meet,
    /// A published message, sent to every node.
    Publish,
    /// A message of a shard channel, sent to the nodes of the shard.
    #[strum(serialize = "PUBLISHSHARD")]
    PublishShard,
}

hashed!(
    enum BusKind {
        Ping,
        Pong,
        Fail,
        FailoverAuthRequest,
        FailoverAuthAck,
        Update,
        MfStart,
        FailoverAuthNack,
        Meet,
        Publish,
        PublishShard,
    }
);

impl BusKind {
    /// Returns the name in the cluster specification.
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// Values that a reply carries, in the driver's [`MgetValueTable`](crate::valkey::MgetValueTable).
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub struct ReplyValuesRef {
    /// The index of the first value.
    pub first: u32,
    /// The number of values.
    pub count: u16,
}

hashed!(struct ReplyValuesRef { first, count });

/// Everything that a connection can carry.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
#[repr(u32)] // A tag of its own is read faster than one in a niche.
pub enum Message {
    /// A request to the accepting side. On a replication link it comes from the replica.
    Request(Request),
    /// A reply to the connecting side.
    Reply {
        /// The request's tag.
        tag: RequestTag,
        /// The reply.
        reply: Reply,
    },
    /// Replication stream, from a primary to its replica.
    Stream(ReplStreamEntry),
    /// The dataset, from a primary to its replica. A long transfer sends parts before the whole
    /// ([`SnapshotId::is_part`]).
    Snapshot(SnapshotId),
    /// A cluster bus message.
    Bus(BusMessage),
    /// Bytes between two real servers. The driver keeps them.
    Bytes {
        /// The number of bytes.
        len: u32,
        /// Their checksum, which stands for them in the trace hash.
        sum: u32,
    },
}

hashed!(enum Message {
    Request(request),
    Reply { tag, reply },
    Stream(stream_entry),
    Snapshot(snapshot_id),
    Bus(bus_message),
    Bytes { len, sum },
});

impl Message {
    /// Wraps an internal request.
    pub(crate) const fn internal_request(command: Command) -> Message {
        Message::Request(Request {
            tag: RequestTag::own(0),
            command,
        })
    }

    /// Returns the number, within its client, of the application's command that this message
    /// belongs to.
    pub const fn number(&self) -> Option<u32> {
        match self {
            Message::Request(Request { tag, .. }) | Message::Reply { tag, .. } => tag.number(),
            Message::Stream(_) | Message::Snapshot(_) | Message::Bus(_) | Message::Bytes { .. } => {
                None
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tag_knows_its_command() {
        let parts = |tag: RequestTag| (tag.number(), tag.part_of());
        assert_eq!(parts(RequestTag::command(7)), (Some(7), Some(7)));
        assert_eq!(parts(RequestTag::ahead_of(7)), (Some(7), None));
        assert_eq!(parts(RequestTag::own(7)), (None, None));
        assert_eq!(parts(RequestTag::PUSHED), (None, None));
    }

    /// Messages are moved for every event.
    #[test]
    fn a_message_is_small() {
        assert!(size_of::<Message>() <= 28, "{}", size_of::<Message>());
    }
}
