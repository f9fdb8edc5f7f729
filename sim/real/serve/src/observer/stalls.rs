//! Measures the longest waits of each connection, as evidence for advice about timeouts.

use std::ops::Range;

use rebound_engine::{Duration, Time};
use rebound_net::TcpKeepalive;
use rebound_sim::scenario::programs::{ConnectionStall, ConnectionWaits, StallKind};

use super::TrafficObserver;
use crate::commands::ServerKind;

/// A wait is a stall if it is overdue by this much. A server ends a blocking command up to 100 ms late.
const SHORTEST_STALL: Duration = Duration::millis(150);

impl TrafficObserver {
    /// Records the end of a connection's current wait. Call it before the answer or the close is applied.
    pub(super) fn end_wait(&mut self, number: u32, is_abandoned: bool) {
        self.connections[number as usize].waits = self.waits_until_now(number, is_abandoned);
    }

    /// Returns the waits of a connection, including one that is still open.
    pub(crate) fn waits_of(&self, number: u32) -> ConnectionWaits {
        self.waits_until_now(number, false)
    }

    pub(crate) fn on_keepalive(&mut self, number: u32, timers: Option<TcpKeepalive>) {
        self.connections[number as usize].keepalive = timers;
    }

    /// Returns the longest time that keepalive needs to end one of a program's connections to a
    /// node, or `None` if one of them lacks keepalive.
    pub(crate) fn slowest_keepalive(&self, program: usize) -> Option<Duration> {
        let mut slowest = None;
        for connection in &self.connections {
            // A library may set its options only after it has connected.
            let is_in_use = connection.program == Some(program) && connection.requests > 0;
            if is_in_use && connection.server_kind != ServerKind::Sentinel {
                let timers = connection.keepalive?;
                let probing = timers.interval().times(timers.count().into());
                slowest = slowest.max(Some(timers.idle() + probing));
            }
        }
        slowest
    }

    fn waits_until_now(&self, number: u32, is_abandoned: bool) -> ConnectionWaits {
        let connection = self.connection(number);
        let mut waits = connection.waits.clone();
        let Some((mut kind, period)) = self.current_stall(number) else {
            return waits;
        };

        if connection.server_kind == ServerKind::Sentinel {
            kind = StallKind::Sentinel;
        }
        let stall = ConnectionStall {
            kind,
            period,
            is_abandoned,
        };

        if waits
            .longest_stall
            .as_ref()
            .is_none_or(|longest| longest.length() < stall.length())
        {
            waits.longest_stall = Some(stall);
        }
        waits
    }

    fn current_stall(&self, number: u32) -> Option<(StallKind, Range<Time>)> {
        let connection = self.connection(number);
        if connection.closed.is_some() || connection.failure.is_some() {
            return None;
        }

        let Some(connected_at) = connection.connected_at else {
            let is_overdue = self.now > connection.opened_at + SHORTEST_STALL;
            return is_overdue.then_some((StallKind::Dial, connection.opened_at..self.now));
        };

        // Most libraries count a TLS handshake as a part of the dial.
        if let Some(since) = self.handshake_wait(number) {
            let is_overdue = self.now > since + SHORTEST_STALL;
            return is_overdue.then_some((StallKind::Dial, connection.opened_at..self.now));
        }

        let state = self.open.get(&number)?;
        let oldest = state.awaited.front()?;
        let since = oldest.sent.max(state.last_reply_at).max(connected_at);
        if self.now <= since + oldest.may_block_for.unwrap_or_default() + SHORTEST_STALL {
            return None;
        }

        let kind = if oldest.may_block_for.is_none() {
            StallKind::EndlessBlock
        } else if state.awaited.back()?.sent > since + SHORTEST_STALL {
            StallKind::QueuedReplies
        } else {
            StallKind::Reply
        };
        Some((kind, since..self.now))
    }
}
