//! The replication stream as a replica reads it.

use super::handshake::ReplState;
use super::{Server, Turn};
use crate::valkey::command::Command;
use crate::valkey::defect::Defect;
use crate::valkey::replication::{ReplOp, StreamEntry};

impl Server {
    /// Applies an entry from the primary, unless a pause of this node holds it back.
    pub(super) fn stream_arrives(&mut self, entry: StreamEntry, turn: &mut Turn<'_>) {
        if self.link.repl_state != ReplState::Connected {
            return;
        }
        if !self.held_stream.is_empty() || self.stream_is_paused(entry.op) {
            self.held_stream.push_back(entry);
            return;
        }
        self.apply_stream(entry, turn);
    }

    /// Applies held-back entries, up to the first one that is still paused.
    pub(super) fn apply_held_stream(&mut self, turn: &mut Turn<'_>) {
        while let Some(entry) = self.held_stream.front().copied() {
            if self.stream_is_paused(entry.op) {
                return;
            }
            self.held_stream.pop_front();
            if !turn.has(Defect::PausedStreamLost) {
                self.apply_stream(entry, turn);
            }
        }
    }

    /// Executes a stream entry and forwards it unchanged to the node's own replicas.
    fn apply_stream(&mut self, entry: StreamEntry, turn: &mut Turn<'_>) {
        let end = entry.end.bytes();
        assert!(end > self.offset, "the stream has no repetitions");
        match entry.op {
            ReplOp::Ping
            | ReplOp::GetAck
            | ReplOp::HandOver(_)
            | ReplOp::HandOverOff
            | ReplOp::TakeOver(_) => {}
            ReplOp::ImportBegins(_) | ReplOp::Import(..) | ReplOp::ImportEnds(_) => {
                self.carry_out_import(entry.op, turn);
            }
            ReplOp::Publish(channel, message) => {
                self.publish(channel, message, turn);
            }
            ReplOp::Set(..)
            | ReplOp::Incr(..)
            | ReplOp::Del(..)
            | ReplOp::LPush(..)
            | ReplOp::LPop(..)
            | ReplOp::RPush(..)
            | ReplOp::XAdd(..)
            | ReplOp::FlushAll(_)
            | ReplOp::ExpireAt(..)
            | ReplOp::Expired(_) => {
                // On a writable replica the key may have another type, and then stays unchanged.
                let _ = self.data.apply(entry.op);
                if turn.has(Defect::WritesReplicatedTwice) {
                    let _ = self.data.apply(entry.op);
                }
                self.touch_watched(entry.op);
            }
        }
        let before = self.offset;
        self.offset = end;
        self.backlog.push(end, entry.op);
        if turn.has(Defect::AcknowledgedAtOnce) {
            self.send_ack(turn);
        }
        match entry.op {
            // `reploff` advances only after a command is processed (`commandProcessed`), and
            // `replicationSendAck` runs during GETACK. Recorded replicas accordingly replied with
            // the offset before GETACK, and acknowledged the rest a second later.
            ReplOp::GetAck => self.send_primary(Command::ReplConfAck(before.into()), turn),
            ReplOp::HandOver(target) => self.told_of_failover(target, turn),
            ReplOp::HandOverOff => self.stop_holding(turn),
            ReplOp::TakeOver(replica) => self.told_to_take_over(replica, turn),
            // A client can block in XREAD on a replica.
            ReplOp::XAdd(key, _) if !self.blocked.is_empty() => self.serve_stream(key, turn),
            ReplOp::Ping
            | ReplOp::Publish(..)
            | ReplOp::Set(..)
            | ReplOp::Incr(..)
            | ReplOp::Del(..)
            | ReplOp::LPush(..)
            | ReplOp::LPop(..)
            | ReplOp::RPush(..)
            | ReplOp::XAdd(..)
            | ReplOp::FlushAll(_)
            | ReplOp::ExpireAt(..)
            | ReplOp::Expired(_)
            | ReplOp::ImportBegins(_)
            | ReplOp::Import(..)
            | ReplOp::ImportEnds(_) => {}
        }
    }

    /// `replicationSendAck` (8.0.1, replication.c:4003)
    pub(super) fn send_ack(&mut self, turn: &mut Turn<'_>) {
        let offset = self.offset;
        self.send_primary(Command::ReplConfAck(offset.into()), turn);
    }
}
