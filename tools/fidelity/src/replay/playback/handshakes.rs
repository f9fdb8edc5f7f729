//! Tracks the progress of replication handshakes between the model's servers during a replay.

use std::collections::BTreeMap;

use rebound_harness::{TimedServerLinkEvent, WireEvent};
use rebound_sim::valkey::{Command, Message, NodeId, Request};

/// The progress of the latest handshake between each pair of servers.
#[derive(Clone, Debug, Default)]
pub(super) struct ReplHandshakeTracker {
    /// The numbers of requests and replies, by (opener, accepter).
    latest: BTreeMap<(NodeId, NodeId), (usize, usize)>,
    /// The number of wire records processed so far.
    processed_records: usize,
    /// True once any server has sent `PSYNC … FAILOVER`.
    pub(super) asked_failover: bool,
}

impl ReplHandshakeTracker {
    /// Processes the wire records that were added since the last call.
    pub(super) fn receive(&mut self, wire: &[TimedServerLinkEvent]) {
        for passed in &wire[self.processed_records..] {
            let ends = (passed.from, passed.to);
            match passed.what {
                WireEvent::Made => {
                    self.latest.insert(ends, (0, 0));
                }
                WireEvent::Sent(Message::Request(Request { command, .. })) => {
                    self.asked_failover |= matches!(command, Command::Psync { failover: true, .. });
                    if let Some((asked, _)) = self.latest.get_mut(&ends)
                        && !matches!(command, Command::ReplConfAck(_) | Command::ReplNewline)
                    {
                        *asked += 1;
                    }
                }
                WireEvent::Answered(Message::Reply { .. }) => {
                    if let Some((_, answered)) = self.latest.get_mut(&ends) {
                        *answered += 1;
                    }
                }
                WireEvent::Refused | WireEvent::Sent(_) | WireEvent::Answered(_) => {}
            }
        }
        self.processed_records = wire.len();
    }

    /// Returns the numbers of requests and replies on the latest connection from `from` to `to`, or
    /// zeros if it was cut.
    pub(super) fn request_and_reply_counts(&self, from: NodeId, to: NodeId) -> (usize, usize) {
        self.latest.get(&(from, to)).copied().unwrap_or_default()
    }

    /// Forgets a connection that was cut.
    pub(super) fn forget_connection(&mut self, from: NodeId, to: NodeId) {
        self.latest.remove(&(from, to));
    }
}
