//! What travels between clients and servers, and between servers. Small and `Copy`, so that a message
//! costs no allocation.

use std::fmt;

use super::command::{CallId, Command};
use super::error::ErrorKind;
use crate::sentinel::Answer;
use crate::valkey::{
    Addr, Epoch, MessageId, Offset, ParticularsId, Redirect, ReplId, SnapshotId, StreamEntry,
};
use rebound_engine::hashed;

/// A write that an application asked for, numbered over the whole run, so that it can be found
/// again on every node. [`WriteId::NONE`] marks what nobody asked for.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WriteId(pub u32);

hashed!(struct WriteId(number));

impl WriteId {
    /// No application's write.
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

/// The sender's own mark on a request, which comes back with the reply: the number of the command
/// for which a client's application waits, or whatever tells the sender's other requests apart.
/// (RESP has no such mark: replies come in order. The mark is what a library's queue of waiting
/// commands does.)
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub struct Tag(u32);

hashed!(struct Tag(word));

impl Tag {
    /// Set in the marks of requests that belong to no application's command.
    const OWN: u32 = 1 << 31;

    /// Set in the marks of requests that go ahead of a command.
    const AHEAD: u32 = 1 << 30;

    /// The mark on what a subscription brings, which nobody has asked for.
    pub const PUSHED: Tag = Tag(u32::MAX);

    /// The mark on the requests of an application's command, by its number with its client.
    #[inline]
    pub const fn command(number: u32) -> Tag {
        Tag(number & (Tag::AHEAD - 1))
    }

    /// The mark on what goes ahead of a command and has a reply of its own: `ASKING`.
    pub const fn ahead_of(number: u32) -> Tag {
        Tag(Tag::command(number).0 | Tag::AHEAD)
    }

    /// The mark on a request of the sender's own.
    #[inline]
    pub const fn own(mark: u32) -> Tag {
        Tag(mark | Tag::OWN)
    }

    /// The number of the command for which the request is sent, if an application has asked for
    /// one.
    #[inline]
    pub const fn number(self) -> Option<u32> {
        if self.0 < Tag::OWN {
            Some(self.0 & (Tag::AHEAD - 1))
        } else {
            None
        }
    }

    /// The number of the command of which the request is a part, so that its reply is an answer
    /// to the command.
    #[inline]
    pub const fn part_of(self) -> Option<u32> {
        if self.0 < Tag::AHEAD {
            Some(self.0)
        } else {
            None
        }
    }

    /// The whole of it.
    #[inline]
    pub const fn word(self) -> u32 {
        self.0
    }
}

/// A request.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub struct Request {
    /// The sender's mark.
    pub tag: Tag,
    /// What is asked.
    pub command: Command,
}

hashed!(struct Request { tag, command });

/// What a node believes of itself, carried with a redirect so that a finding can say why. No
/// client looks at it.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Belief {
    /// Its role.
    pub role: Role,
    /// Its part in a failover.
    pub failover: FailoverState,
    /// Its link to its primary.
    pub link: LinkState,
}

hashed!(struct Belief { role, failover, link });

/// `replica, failover-in-progress, link down`
impl fmt::Display for Belief {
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
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Role {
    /// `primary_host` is not set.
    #[default]
    Primary,
    /// `primary_host` is set.
    Replica,
}

hashed!(
    enum Role {
        Primary,
        Replica,
    }
);

impl Role {
    /// In a word.
    pub const fn name(self) -> &'static str {
        match self {
            Role::Primary => "primary",
            Role::Replica => "replica",
        }
    }
}

/// `failover_state` (8.0.1, server.h; names as `getFailoverStateString`, replication.c:4760).
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum FailoverState {
    /// `NO_FAILOVER`.
    #[default]
    NoFailover,
    /// `FAILOVER_WAIT_FOR_SYNC`.
    WaitForSync,
    /// `FAILOVER_IN_PROGRESS`.
    InProgress,
}

hashed!(
    enum FailoverState {
        NoFailover,
        WaitForSync,
        InProgress,
    }
);

impl FailoverState {
    /// As `INFO` prints it.
    pub const fn name(self) -> &'static str {
        match self {
            FailoverState::NoFailover => "no-failover",
            FailoverState::WaitForSync => "waiting-for-sync",
            FailoverState::InProgress => "failover-in-progress",
        }
    }
}

/// The link to the primary: `master_link_status`, a little finer.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum LinkState {
    /// The node is a primary.
    #[default]
    None,
    /// Not connected, or still shaking hands.
    Down,
    /// A full resynchronization is in progress.
    Sync,
    /// Connected.
    Up,
}

hashed!(
    enum LinkState {
        None,
        Down,
        Sync,
        Up,
    }
);

impl LinkState {
    /// In a word; nothing for a primary, which has no link.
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
    /// A string, known by the write that set it.
    Value(WriteId),
    /// An array of this many elements (`EXEC`, `BLPOP`).
    Array(u16),
    /// The values of keys (`MGET`); the driver keeps them.
    Elements(Elements),
    /// A subscription's confirmation.
    Subscribed,
    /// A published message reaches a subscriber; the reply to nothing.
    Published(MessageId),
    /// An error.
    Error(ErrorKind),
    /// `-REDIRECT host:port`, with the remedy `epoch-redirect` `-REDIRECT host:port epoch`; in a
    /// cluster `-MOVED slot host:port` or `-ASK slot host:port`.
    Redirect(Redirect),
    /// `INFO replication` or `ROLE`.
    Info {
        /// Role, failover state, link.
        belief: Belief,
        /// The primary, if it is a replica.
        primary: Option<Addr>,
        /// Its replication offset.
        offset: Offset,
        /// `master_link_down_since_seconds`: zero if the link is up, or was a moment ago; -1 if it
        /// never was.
        link_down_seconds: i16,
        /// What seldom changes.
        particulars: ParticularsId,
    },
    /// `+CONTINUE replid`, with the remedy `epoch-redirect` also the primary's epoch.
    Continue {
        /// The stream's replication id.
        replid: ReplId,
        /// The primary's epoch.
        epoch: Option<Epoch>,
    },
    /// `+FULLRESYNC replid offset`, with the remedy `epoch-redirect` also the primary's epoch.
    FullResync {
        /// The primary's epoch.
        epoch: Option<Epoch>,
        /// The stream's replication id.
        replid: ReplId,
        /// The offset at which the snapshot was taken.
        offset: Offset,
    },
    /// An empty line: "still here" while a full resynchronization is prepared.
    NewLine,
    /// `CLUSTER SLOTS`: whose each slot is.
    Topology(TopologyId),
    /// `+RESET`.
    Reset,
    /// `+BUMPED epoch` or `+STILL epoch`: the node's epoch after `CLUSTER BUMPEPOCH`.
    ConfigEpoch {
        /// Whether it is new.
        bumped: bool,
        /// `configEpoch`, which no run raises far.
        epoch: u32,
    },
    /// `OBJECT ENCODING`: how a value is stored.
    Encoding(Encoding),
    /// `+DUALCHANNELSYNC`: a full resynchronization, over a connection of its own.
    DualChannelSync,
    /// What a Sentinel answers, or publishes.
    Sentinel(Answer),
    /// What a [`Module`](crate::valkey::Module) has answered to a request, and keeps.
    Module(CallId),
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
    Info { belief, offset, primary; not link_down_seconds = 0, not particulars = ParticularsId::default() },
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
});

impl Reply {
    /// Whether it sends a client on to another node: `REDIRECT`, `MOVED` or `ASK`.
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
            (word @ ("BUMPED" | "STILL"), epoch) => Some(Reply::ConfigEpoch {
                bumped: word == "BUMPED",
                epoch: epoch.parse().ok()?,
            }),
            _ => None,
        }
    }
}

/// How a value is stored. Strings are numbers, as those of the real clients were that the model
/// is compared with.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum Encoding {
    /// A string that is a number.
    Int,
    /// A short list.
    ListPack,
    /// A stream.
    Stream,
}

hashed!(
    enum Encoding {
        Int,
        ListPack,
        Stream,
    }
);

impl Encoding {
    /// As the server names it.
    pub const fn name(self) -> &'static str {
        match self {
            Encoding::Int => "int",
            Encoding::ListPack => "listpack",
            Encoding::Stream => "stream",
        }
    }
}

/// What a node answers to `CLUSTER SLOTS`; the driver keeps the table.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub struct TopologyId(pub u32);

hashed!(struct TopologyId(number));

/// A packet of the cluster bus; the driver keeps what it says.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub struct PacketId(pub u32);

hashed!(struct PacketId(number));

/// A message of the cluster bus (`clusterMsg`).
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub struct BusMessage {
    /// What it is for.
    pub kind: BusKind,
    /// What it says.
    pub packet: PacketId,
    /// A checksum of what it says, which stands for it in a trace's hash.
    pub sum: u32,
}

hashed!(struct BusMessage { kind, packet, sum });

/// What a message of the cluster bus is for (`CLUSTERMSG_TYPE_…`, 8.0.1, cluster_legacy.h).
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum BusKind {
    /// Asks for a sign of life, and gossips.
    Ping,
    /// Gives it.
    Pong,
    /// A node is failed, says a majority.
    Fail,
    /// A replica asks for votes.
    FailoverAuthRequest,
    /// A vote.
    FailoverAuthAck,
    /// None (9.2).
    FailoverAuthNack,
    /// Somebody else claims those slots with a higher epoch.
    Update,
    /// A replica asks its primary to begin a manual failover.
    MfStart,
    /// A PING to one that does not know the sender, and is to.
    Meet,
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
    }
);

impl BusKind {
    /// As the specification of the bus names it.
    pub const fn name(self) -> &'static str {
        match self {
            BusKind::Ping => "PING",
            BusKind::Pong => "PONG",
            BusKind::Fail => "FAIL",
            BusKind::FailoverAuthRequest => "FAILOVER_AUTH_REQUEST",
            BusKind::FailoverAuthAck => "FAILOVER_AUTH_ACK",
            BusKind::FailoverAuthNack => "FAILOVER_AUTH_NACK",
            BusKind::Update => "UPDATE",
            BusKind::MfStart => "MFSTART",
            BusKind::Meet => "MEET",
        }
    }
}

/// Values that a reply carries, in the driver's [`ElementLog`](crate::valkey::ElementLog).
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub struct Elements {
    /// The place of the first.
    pub first: u32,
    /// How many.
    pub count: u16,
}

hashed!(struct Elements { first, count });

/// Everything that a connection can carry.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
#[repr(u32)] // A tag of its own is read faster than one in a niche.
pub enum Message {
    /// Towards the acceptor (and, on a replication link, from the replica).
    Request(Request),
    /// Towards the initiator.
    Reply {
        /// The request's mark.
        tag: Tag,
        /// The reply.
        reply: Reply,
    },
    /// Replication stream, from a primary to its replica.
    Stream(StreamEntry),
    /// The whole of the data, from a primary to its replica.
    Snapshot(SnapshotId),
    /// On the cluster bus.
    Bus(BusMessage),
    /// Bytes between two real servers. The driver keeps them.
    Bytes {
        /// How many.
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
    /// A request of the sender's own, which no application has asked for.
    pub(crate) const fn own(command: Command) -> Message {
        Message::Request(Request {
            tag: Tag::own(0),
            command,
        })
    }

    /// The number, with its client, of the command for which this is sent or with which it is
    /// answered; absent for all that no application has asked for.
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
        let parts = |tag: Tag| (tag.number(), tag.part_of());
        assert_eq!(parts(Tag::command(7)), (Some(7), Some(7)));
        assert_eq!(parts(Tag::ahead_of(7)), (Some(7), None));
        assert_eq!(parts(Tag::own(7)), (None, None));
        assert_eq!(parts(Tag::PUSHED), (None, None));
    }

    /// Messages are moved for every event.
    #[test]
    fn a_message_is_small() {
        assert!(size_of::<Message>() <= 28, "{}", size_of::<Message>());
    }
}
