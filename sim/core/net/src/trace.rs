//! The network's trace events.

use rebound_engine::{Duration, Time, hashed};

use crate::types::{CloseReason, ConnId, ConnectFailure, ConnectionSide, HostId};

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

/// A packet whose first transmission is lost.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct PacketLoss<M> {
    /// The time of the event that sent the packet.
    pub logged_at: Time,
    /// The send time, as in the trace. It is after `logged_at` if the sender was still busy.
    pub sent_at: Time,
    /// The connection.
    pub conn: ConnId,
    /// The sender's end of the connection.
    pub side: ConnectionSide,
    /// The sender.
    pub from: HostId,
    /// The receiver.
    pub to: HostId,
    /// The packet.
    pub packet: LostPacket<M>,
    /// The number of consecutive transmissions that are lost.
    pub times: u32,
}

/// The content of a lost packet.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum LostPacket<M> {
    /// The first packet of a handshake, with the delay of the SYN that gets through. There is none
    /// if the kernel gives up first.
    Syn(Option<Duration>),
    /// The answer to a SYN, with the same delay.
    SynAck(Option<Duration>),
    /// A segment that begins with this message.
    Message(M),
    /// An orderly close.
    Fin,
    /// A reset.
    Reset,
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
