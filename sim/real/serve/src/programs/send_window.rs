//! TCP flow control for the bytes that a program sends.

use std::collections::VecDeque;

use rebound_engine::Time;
use rebound_sim::scenario::programs::sockets::DeliveryProgress;

/// The bytes that a kernel takes for a process that does not read: the default of `tcp_rmem`.
const RECEIVE_BUFFER: usize = 128 << 10;

/// The progress of one direction of a connection. The counts are bytes since its start.
#[derive(Default)]
pub(super) struct SendWindow {
    /// The time and length of each write that has not arrived.
    in_flight: VecDeque<(Time, usize)>,
    delivered: usize,
    read: usize,
    acknowledged: usize,
}

impl SendWindow {
    pub(super) fn on_write(&mut self, now: Time, count: usize) {
        self.in_flight.push_back((now, count));
    }

    pub(super) fn on_peer_read(&mut self, count: usize) {
        self.read += count;
    }

    pub(super) fn is_drained(&self) -> bool {
        self.in_flight.is_empty() && self.acknowledged == self.delivered
    }

    /// Returns the number of bytes that have left the send buffer since the last call.
    pub(super) fn advance(&mut self, progress: DeliveryProgress) -> usize {
        let arrived = self
            .in_flight
            .partition_point(|(at, _)| *at < progress.delivered_before);
        self.delivered += self
            .in_flight
            .drain(..arrived)
            .map(|(_, count)| count)
            .sum::<usize>();
        if progress.is_read {
            self.read = self.read.max(self.delivered);
        }
        let acknowledged = self.delivered.min(self.read + RECEIVE_BUFFER);
        acknowledged - std::mem::replace(&mut self.acknowledged, acknowledged)
    }
}
