//! The network's trace events.

use rebound_engine::{Time, hashed};

use crate::types::{CloseReason, ConnId, ConnectFailure, HostId};

/// A message at the moment when it is sent.
///
/// If no [`TcpEvent::Delivered`] follows, it was lost or was still in flight at the end of the run.
/// Messages of one connection and sender arrive in the order in which they were sent.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct OutgoingMessage<M> {
    /// The send time. It is after the latest trace event if the sender is still busy, and never
    /// before.
    pub at: Time,
    /// The connection.
    pub conn: ConnId,
    /// The sender.
    pub from: HostId,
    /// The receiver.
    pub to: HostId,
    /// The message.
    pub message: M,
}

/// A trace event of a connection or a message.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
#[repr(u8)] // A tag of its own is read faster than one in a niche.
pub enum TcpEvent<M> {
    /// A connection attempt begins.
    Dialled {
        /// The connection.
        conn: ConnId,
        /// The initiator.
        from: HostId,
        /// The acceptor.
        to: HostId,
    },
    /// A connection attempt succeeded, as its initiator sees it.
    Connected {
        /// The connection.
        conn: ConnId,
        /// The initiator.
        from: HostId,
        /// The acceptor.
        to: HostId,
    },
    /// A connection attempt failed.
    ConnectFailed {
        /// The initiator.
        from: HostId,
        /// The host that it dialled.
        to: HostId,
        /// The reason.
        why: ConnectFailure,
    },
    /// A message arrived.
    Delivered {
        /// The connection.
        conn: ConnId,
        /// The sender.
        from: HostId,
        /// The receiver.
        to: HostId,
        /// The message.
        message: M,
        /// The send time.
        sent_at: Time,
    },
    /// One end learns that the connection has ended.
    Closed {
        /// The connection.
        conn: ConnId,
        /// The peer.
        from: HostId,
        /// The end that learns of it.
        to: HostId,
        /// The reason.
        how: CloseReason,
    },
}

hashed!(enum TcpEvent<M> {
    Dialled { conn, from, to },
    Connected { conn, from, to },
    ConnectFailed { from, to, why },
    Delivered { conn, from, to, sent_at, message },
    Closed { conn, from, to, how },
});
