//! A log of the packets that the network has lost at random.
//!
//! TCP turns a loss into a delay, so the trace has no event for it. The log is for views and
//! explanations. It is off by default, and never changes a run.

use rebound_engine::Time;

use crate::connection::TcpItemPayload;
use crate::network::Network;
use crate::trace::{LostPacket, PacketLoss};
use crate::types::ConnectionSide;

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
    pub fn log_losses(&mut self) {
        self.logs_losses = true;
    }

    /// Returns whether [`take_losses`](Self::take_losses) would return any.
    #[inline]
    pub fn has_losses(&self) -> bool {
        !self.losses.is_empty()
    }

    /// Removes and returns the logged losses, oldest first.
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
