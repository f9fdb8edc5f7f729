//! The trace events of a client: the commands that its application issues, and their outcomes.

use rebound_engine::{Duration, hashed};
use rebound_server::valkey::{
    Addr, CommandKind, Epoch, ErrorKind, MessageId, NodeId, RedirectKind, ReplicationStatus,
    ReplyValuesRef, StoredValue, WriteId,
};

/// The outcome of a command.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
#[repr(u8)] // An explicit tag is faster to read than a niche.
pub enum CommandOutcome {
    /// The command succeeded.
    Served,
    /// An error reply reached the application.
    Error(ErrorKind),
    /// A redirect reached the application.
    Redirect,
    /// The reply timed out, and the policy allows no more attempts.
    TimedOut,
    /// The connection was lost, and the policy allows no more attempts.
    Disconnected,
    /// Connecting failed, and the policy allows no more attempts.
    Unreachable,
}

hashed!(
    enum CommandOutcome {
        Served,
        Error(error),
        Redirect,
        TimedOut,
        Disconnected,
        Unreachable,
    }
);

impl CommandOutcome {
    /// Returns the error code under which reports count this outcome, or `None` for success.
    pub fn code(self) -> Option<&'static str> {
        match self {
            CommandOutcome::Served => None,
            CommandOutcome::Error(error) => Some(error.code()),
            CommandOutcome::Redirect => Some("REDIRECT"),
            CommandOutcome::TimedOut => Some("TIMEOUT"),
            CommandOutcome::Disconnected => Some("DISCONNECTED"),
            CommandOutcome::Unreachable => Some("UNREACHABLE"),
        }
    }
}

/// A range of consecutive write IDs.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub struct WriteRange {
    /// The ID of the first write.
    pub first: WriteId,
    /// The number of writes; zero for a command that writes nothing.
    pub count: u16,
}

impl WriteRange {
    /// The empty range.
    pub const NONE: WriteRange = WriteRange {
        first: WriteId::NONE,
        count: 0,
    };
}

hashed!(struct WriteRange { first, count });

/// The keys that a command writes.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct WrittenKeys {
    /// The first key of the key space.
    pub base: u32,
    /// The offset of the first written key in the key space.
    pub at: u32,
    /// The size of the key space, at which a transaction wraps around. Never zero.
    pub of: u32,
}

impl WrittenKeys {
    /// Describes the key of a single command.
    pub const fn one(key: u32) -> WrittenKeys {
        WrittenKeys {
            base: key,
            at: 0,
            of: 1,
        }
    }

    /// Returns the key of the write at `index`. A transaction alternates `SET` and `GET`, so it
    /// writes every other key.
    pub const fn key(self, index: u16) -> u32 {
        let offset = self.at.wrapping_add(index as u32 * 2) % self.of;
        self.base.wrapping_add(offset)
    }
}

/// The data that a reply contained.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
pub enum ReadResult {
    /// There was no reply, or it had no value.
    #[default]
    Nothing,
    /// A key's value: the current one for `GET`, the new one for `INCR`.
    Value(StoredValue),
    /// The values of several keys. Each is also reported as a [`ClientEvent::Element`].
    Elements(ReplyValuesRef),
}

/// A trace event of a client.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
#[repr(u8)] // An explicit tag is faster to read than a niche.
pub enum ClientEvent {
    /// An application issues a command.
    Issued {
        /// The command's sequence number within its client.
        command: u32,
        /// The kind of command.
        kind: CommandKind,
        /// The command's writes. Left out of the trace hash, which covers the requests.
        writes: WriteRange,
        /// The keys of those writes. Left out of the trace hash.
        keys: WrittenKeys,
        /// Microseconds spent in the application's backlog because of `max_open`. Left out of the
        /// trace hash, since it follows from the random arrival times.
        queued_us: u32,
    },
    /// One value of a successful `MGET`, just before its `Ended`. The value is left out of the
    /// trace hash, which covers the replies.
    Element {
        /// The command's sequence number within its client.
        command: u32,
        /// The node that replied.
        from: Addr,
        /// The key.
        key: u32,
        /// Its value.
        value: StoredValue,
        /// The time since the command was issued.
        took: Duration,
    },
    /// A command has received a redirect.
    Hop {
        /// The command's sequence number within its client.
        command: u32,
        /// The kind of command.
        kind: CommandKind,
        /// The node that redirected.
        from: NodeId,
        /// The redirect's target.
        to: Addr,
        /// The kind of redirect.
        via: RedirectKind,
        /// The number of redirects that this command has received, including this one.
        hops: u32,
        /// True if the target had already redirected this command.
        bounce: bool,
        /// The replication status of the redirecting node.
        belief: ReplicationStatus,
        /// False if the client gives up, or discards the redirect. Left out of the trace hash,
        /// which covers the next request.
        is_followed: bool,
    },
    /// A client ignores a redirect with a stale epoch. It resends to the same node later.
    Ignored {
        /// The command's sequence number within its client.
        command: u32,
        /// The kind of command.
        kind: CommandKind,
        /// The node that redirected.
        from: NodeId,
        /// The redirect's target.
        to: Addr,
        /// The redirect's epoch.
        said: Epoch,
        /// The epoch that the client knows.
        known: Epoch,
    },
    /// An application receives a published message.
    Heard {
        /// The message's ID.
        message: MessageId,
    },
    /// The connection of a subscription has closed, or the node has ended the subscription.
    SubscriptionLost {
        /// The channel.
        channel: u32,
        /// True if the application is not told, because the library resubscribes or has not noticed.
        /// A new `SUBSCRIBE` is traced like any other.
        again: bool,
    },
    /// A command completes.
    Ended {
        /// The kind of command.
        kind: CommandKind,
        /// The outcome.
        outcome: CommandOutcome,
        /// The command's sequence number within its client.
        command: u32,
        /// The number of redirects that it received.
        hops: u32,
        /// The number of redirects to a node that had already redirected it.
        bounces: u32,
        /// The time from issue to completion.
        took: Duration,
        /// The command's writes.
        writes: WriteRange,
        /// The sender of the last reply. Left out of the trace hash, which covers the replies.
        from: Addr,
        /// The key, the first key of an `MGET` or a transaction, or the channel of a `SUBSCRIBE`.
        /// Left out of the trace hash.
        key: u32,
        /// The data in the reply. Left out of the trace hash.
        saw: ReadResult,
    },
}

hashed!(enum ClientEvent {
    Issued { command, kind; not writes = WriteRange::NONE, not keys = WrittenKeys::one(0), not queued_us = 0 },
    Element { command, key; not from = Addr(0), not value = StoredValue::Absent, not took = Duration::ZERO },
    Hop { command, kind, from, to, hops, bounce, belief, via; not is_followed = true },
    Ignored { command, kind, from, to, said, known },
    Ended {
        command, kind, hops, bounces, took, writes, outcome;
        not from = Addr(0), not key = 0, not saw = ReadResult::Nothing
    },
    Heard { message },
    SubscriptionLost { channel, again },
});

/// Returns whether a command that goes to `target` after a redirect bounces: it returns to a node that
/// has already redirected it. Modelled and real clients share this definition.
#[inline(always)]
pub fn is_bounce(target: Option<NodeId>, has_redirected: impl FnOnce(NodeId) -> bool) -> bool {
    target.is_some_and(has_redirected)
}
