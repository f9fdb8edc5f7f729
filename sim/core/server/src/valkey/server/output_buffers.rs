//! `client-output-buffer-limit` for replicas and subscribers.
//!
//! The network has no flow control, so a server derives the size of an output buffer from what its
//! peer has not received. The kernel's socket buffers hold the first part of that.

use super::execute::stream_bytes;
use super::replicas::ReplicaState;
use super::{ConnSlot, Effect, EventLoopTurn, Server};
use crate::valkey::protocol::config_values::OutputBufferLimit;
use crate::valkey::{MessageId, ProcessEvent, ReplOp, ServerEvent};
use rebound_engine::Time;

/// The bytes that the kernel takes before a write blocks (the maximum of `net.ipv4.tcp_wmem`).
const SOCKET_BUFFER: u64 = 4 << 20;

/// The state of a connection's output buffer.
#[derive(Copy, Clone, Debug, Default, Hash)]
pub(super) struct OutputBufferUsage {
    /// An upper bound of the bytes published to a subscriber that it has not received.
    published_bytes: u64,
    /// `published_bytes` was exact at the start of this turn.
    is_measured: bool,
    /// `obuf_soft_limit_reached_time`
    over_soft_limit_since: Option<Time>,
}

impl Server {
    /// `closeClientOnOutputBufferLimitReached` (8.0.1, networking.c:4420), for a buffer of `used`
    /// bytes. Returns whether it closes the connection.
    fn close_if_over_limit(
        &mut self,
        slot: ConnSlot,
        used: u64,
        limit: OutputBufferLimit,
        turn: &mut EventLoopTurn<'_>,
    ) -> bool {
        let client = &mut self.clients[slot.0 as usize];
        let since = &mut client.output.over_soft_limit_since;
        if limit.soft > 0 && used >= limit.soft {
            since.get_or_insert(turn.now);
        } else {
            *since = None;
        }

        let hard = limit.hard > 0 && used >= limit.hard;
        let soft =
            since.is_some_and(|since| self.clock.longer_than(limit.soft_time(), since, turn.now));
        let is_over_limit = hard || soft;
        if !is_over_limit || client.closing {
            return false;
        }
        let Some(peer) = client.peer else {
            return false;
        };

        let event = ProcessEvent::OutputBufferFull { peer, hard };
        turn.effects.push(Effect::Note(ServerEvent::Process(event)));
        self.close_asap(slot);
        true
    }

    /// Disconnects the replicas whose unsent stream exceeds their limit. The stream accumulates
    /// from the start of a snapshot until the replica has loaded it.
    #[cold]
    pub(super) fn limit_replica_buffers(&mut self, turn: &mut EventLoopTurn<'_>) {
        let mut limit = turn.config.client_output_buffer_limit.replica();
        if limit.hard > 0 && turn.version.redis.history_is_kept {
            // Since 7.0 replicas share the backlog's memory, so a lower limit would save nothing
            // (`checkClientOutputBufferLimits`, 8.0.1, networking.c:4381).
            limit.hard = limit.hard.max(turn.backlog_size());
        }

        // In reverse, because the loop removes replicas.
        for index in (0..self.replicas.len()).rev() {
            let replica = &self.replicas[index];
            let used = match replica.state {
                ReplicaState::Saving { .. } | ReplicaState::WaitAck => {
                    self.offset - replica.sent_offset
                }
                ReplicaState::Online if !replica.keeps_up_with_stream(turn.now) => {
                    let received = replica.acked_offset.max(replica.stream_start);
                    self.offset.saturating_sub(received + SOCKET_BUFFER)
                }
                ReplicaState::Online | ReplicaState::WaitSave { .. } => 0,
            };

            // In a dual-channel resync the replica first buffers up to its own hard limit
            // (`bufferReplData`, 8.0.1, replication.c), which is taken to be the primary's.
            let is_dual_channel =
                replica.state != ReplicaState::Online && replica.format.is_dual_channel;
            let used = match (is_dual_channel, limit.hard) {
                (true, 0) => 0,
                (true, hard) => used.saturating_sub(hard),
                (false, _) => used,
            };

            if self.close_if_over_limit(replica.slot, used, limit, turn) {
                self.replicas.remove(index);
            }
        }
    }

    /// Returns the size of a published message, as a subscriber receives it.
    fn message_bytes(&self) -> u64 {
        stream_bytes(ReplOp::Publish(0, MessageId(0))) + u64::from(self.value_size)
    }

    /// Accounts for a message that has been published to the subscriber `slot`.
    pub(super) fn limit_subscriber_buffer(&mut self, slot: ConnSlot, turn: &mut EventLoopTurn<'_>) {
        let bytes = self.message_bytes();
        let output = &mut self.clients[slot.0 as usize].output;
        output.published_bytes += bytes;
        let used = output.published_bytes.saturating_sub(SOCKET_BUFFER);
        if output.is_measured {
            let limit = turn.config.client_output_buffer_limit.pubsub();
            self.close_if_over_limit(slot, used, limit, turn);
        } else if used > 0 && !self.backed_up.contains(&slot) {
            self.backed_up.push(slot);
        }
    }

    /// Tells the server how many messages each subscriber has yet to receive. Call this before a
    /// turn. `undelivered` is called only for subscribers whose socket buffer may be full.
    #[inline]
    pub fn measure_output_buffers(&mut self, undelivered: impl Fn(ConnSlot) -> u64) {
        if self.backed_up.is_empty() {
            return;
        }
        let bytes = self.message_bytes();
        self.backed_up.retain(|slot| {
            let output = &mut self.clients[slot.0 as usize].output;
            output.published_bytes = output.published_bytes.min(undelivered(*slot) * bytes);
            output.is_measured = output.published_bytes > SOCKET_BUFFER;
            if !output.is_measured {
                output.over_soft_limit_since = None;
            }
            output.is_measured
        });
    }
}
