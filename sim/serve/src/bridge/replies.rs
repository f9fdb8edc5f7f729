//! Encodes a reply as RESP for a real client, once it has crossed the simulated network.

use rebound_net::CloseReason;
use rebound_sim::scenario::external_clients::Effects;
use rebound_sim::valkey::{CommandKind, ExternalRequestId, Reply};

use super::evidence::is_wait_satisfied;
use super::{RealClientBridge, RealClientIo, is_http};
use crate::commands::event;
use crate::resp::RespFrame;
use crate::transcript::{ConnectionCloseCause, SubscriptionEvent};

/// A reply of more bytes closes its connection, like `client-output-buffer-limit`.
const MAX_REPLY_BYTES: usize = 64 << 20;

impl<O: RealClientIo> RealClientBridge<'_, O> {
    fn send(&mut self, conn: u32, frame: &RespFrame) {
        let mut bytes = Vec::new();
        frame.encode(self.transcript.connection(conn).mode.protocol, &mut bytes);
        self.send_bytes(conn, &bytes);
    }

    pub(super) fn send_bytes(&mut self, conn: u32, bytes: &[u8]) {
        self.digest
            .update(&self.transcript.latest.at.nanos().to_le_bytes());
        self.digest.update(&conn.to_le_bytes());
        self.digest.update(bytes);
        self.frontend.send(conn, bytes);
    }

    /// Delivers a published message, a Sentinel event, or the error that rejects a connection.
    pub(super) fn deliver_push(&mut self, conn: u32, reply: Reply) {
        if self.deliver_relayed(conn).is_some() {
            return;
        }
        if let Reply::Error(error) = reply {
            return self.send(conn, &RespFrame::Error(error.text()[1..].to_owned()));
        }
        let transcript = &mut self.transcript;
        let mode = &transcript.connections[conn as usize].mode;
        let message = if let Reply::Published(message) = reply {
            transcript.store.messages.get(&message).cloned()
        } else if let Reply::Sentinel(answer) = reply {
            event(self.config, answer)
        } else {
            None
        };
        let Some((channel, text)) = message else {
            return;
        };
        if let Reply::Published(message) = reply
            && mode.channels.contains(&channel)
        {
            let heard = (transcript.latest, conn, SubscriptionEvent::Heard(message));
            self.size += 4 * size_of_val(&heard);
            transcript.subscriptions.push(heard);
        }
        let connection = &mut transcript.connections[conn as usize];
        if let Reply::Published(message) = reply
            && let Some(frames) = connection.client.own_messages.remove(&message)
        {
            return connection.postponed.extend(frames);
        }
        for frame in connection.mode.deliveries(&channel, &text) {
            self.send(conn, &frame);
        }
    }

    /// Delivers the reply to a connection's oldest request.
    pub(super) fn deliver_reply(&mut self, conn: u32, reply: Reply, effects: &mut Effects) {
        let unanswered = &mut self.transcript.connections[conn as usize].unanswered;
        let call = unanswered.pop_front().expect("each reply has a request");
        self.awaited_requests -= usize::from(self.is_awaited(call));
        let summary = if let Some(summary) = self.deliver_relayed(conn) {
            summary
        } else {
            let frame = self.build_reply_frame(conn, call, reply);
            if frame.size() > MAX_REPLY_BYTES {
                return self.hang_up(conn, CloseReason::Reset, effects);
            }
            if is_http(&self.transcript.exchange(call).args) {
                return self.hang_up(conn, CloseReason::Fin, effects);
            }
            let exchange = &mut self.transcript.exchanges[call.0 as usize];
            if let (CommandKind::Wait, RespFrame::Integer(count)) = (exchange.kind, &frame) {
                exchange.is_wait_satisfied = is_wait_satisfied(&exchange.args, &[*count]);
            }
            self.send(conn, &frame);
            let postponed = &mut self.transcript.connections[conn as usize].postponed;
            for message in std::mem::take(postponed) {
                self.send(conn, &message);
            }
            frame.summary()
        };
        let exchange = &mut self.transcript.exchanges[call.0 as usize];
        exchange.answer = Some((self.transcript.latest, reply));
        exchange.reply_summary = summary;
        let connection = &self.transcript.connections[conn as usize];
        self.frontend.on_reply(connection, exchange);
        if connection.is_quitting && connection.unanswered.is_empty() {
            self.frontend.hang_up(conn, CloseReason::Fin);
            self.close(conn, ConnectionCloseCause::Client, effects);
        }
    }

    /// Builds the frame of a reply, and applies the change of mode that takes effect with it.
    fn build_reply_frame(&mut self, conn: u32, call: ExternalRequestId, reply: Reply) -> RespFrame {
        if reply == Reply::Queued {
            // `EXEC` may have prepared its result already.
            return RespFrame::Status("QUEUED");
        }
        let prepared = self.take_prepared(call);
        if let Some(mode) = prepared.mode {
            let own = &mut self.transcript.connections[conn as usize].mode;
            let before = std::mem::replace(own, mode.clone());
            self.record_channel_changes(conn, (&before, &mode), SubscriptionEvent::Left);
            self.record_channel_changes(conn, (&mode, &before), |channel| {
                SubscriptionEvent::Joined(channel, call)
            });
        }
        match (prepared.frame, reply) {
            (Some(frame), _) => frame,
            (None, Reply::Array(_)) => {
                let result = |call| self.build_reply_frame(conn, call, Reply::Module(call));
                RespFrame::array(prepared.queued.into_iter().map(result))
            }
            (None, Reply::Nil) => RespFrame::NullArray,
            (None, Reply::Int(number)) => RespFrame::number(number),
            (None, Reply::Error(error)) => {
                // The model's errors for subscribers do not name the command.
                let spec = self.transcript.exchange(call).spec;
                let name = spec.map_or("", |spec| spec.name);
                RespFrame::Error(error.text()[1..].replace("this command", &format!("'{name}'")))
            }
            (None, Reply::Redirect(redirect)) => {
                let epoch = redirect
                    .epoch
                    .map_or(String::new(), |epoch| format!(" {epoch}"));
                let to = self.config.socket(redirect.to);
                RespFrame::Error(format!("{} {to}{epoch}", redirect.kind))
            }
            (None, other) => unreachable!("no real client's request is answered by {other:?}"),
        }
    }
}
