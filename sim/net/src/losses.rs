//! A log of the packets that the network has lost at random.
//!
//! TCP turns a loss into a delay, so the trace has no event for it. The log is for views and
//! explanations. It is off by default, and never changes a run.

use rebound_engine::{Duration, Time};

use crate::connection::TcpItemPayload;
use crate::network::Network;
use crate::types::{ConnId, ConnectionSide, HostId};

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

impl<M> From<TcpItemPayload<M>> for LostPacket<M> {
    fn from(payload: TcpItemPayload<M>) -> LostPacket<M> {
        match payload {
            TcpItemPayload::Message(message) => LostPacket::Message(message),
            TcpItemPayload::Fin => LostPacket::Fin,
            TcpItemPayload::Rst => LostPacket::Reset,
        }
    }
}

impl<M: Copy> Network<M> {
    /// Logs lost packets until the next [`reset`](Self::reset).
    #[doc(hidden)]
    pub fn log_losses(&mut self) {
        self.logs_losses = true;
    }

    /// Returns whether [`take_losses`](Self::take_losses) would return any.
    #[doc(hidden)]
    #[inline]
    pub fn has_losses(&self) -> bool {
        !self.losses.is_empty()
    }

    /// Removes and returns the logged losses, oldest first.
    #[doc(hidden)]
    pub fn take_losses(&mut self) -> Vec<PacketLoss<M>> {
        std::mem::take(&mut self.losses)
    }

    /// Logs that a packet from `side` of the connection in slot `index` is lost `times` times.
    #[cold]
    pub(super) fn log_loss(
        &mut self,
        logged_at: Time,
        sent_at: Time,
        index: usize,
        side: ConnectionSide,
        packet: LostPacket<M>,
        times: u32,
    ) {
        if !self.logs_losses {
            return;
        }
        let hosts = self.connections[index].hosts;
        self.losses.push(PacketLoss {
            logged_at,
            sent_at,
            conn: self.id(index),
            side,
            from: hosts[side.index()],
            to: hosts[side.other().index()],
            packet,
            times,
        });
    }
}
