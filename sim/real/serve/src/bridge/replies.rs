//! Encodes a reply as RESP for a real client, once it has crossed the simulated network.

use rebound_net::CloseReason;
use rebound_sim::scenario::external_clients::Effects;
use rebound_sim::valkey::{ExternalRequestId, Reply};

use super::relay::is_failure;
use super::{DeliveredReply, RealClientBridge, RealClientIo, is_http};
use crate::commands::event;
use crate::observer::{is_usage_error, slot_map_command};
use crate::resp::tokens::{RespToken, split_reply, summarize};
use crate::resp::{RespFrame, RespVersion};

/// A reply of more bytes closes its connection, like `client-output-buffer-limit`.
pub(super) const MAX_REPLY_BYTES: usize = 64 << 20;

impl<O: RealClientIo> RealClientBridge<'_, O> {
    fn send(&mut self, conn: u32, frame: &RespFrame) {
        let mut bytes = Vec::new();
        frame.encode(self.connections[conn as usize].mode.protocol, &mut bytes);
        self.send_bytes(conn, &bytes);
        let mut rest = &bytes[..];
        while self.observer.pubsub.is_subscriber(conn)
            && let Some((tokens, length)) = split_reply(rest)
        {
            self.observer
                .pubsub
                .on_frame(conn, &tokens, self.observer.now);
            rest = &rest[length..];
        }
    }

    /// Delivers a published message, a Sentinel event, or the error that rejects a connection.
    pub(super) fn deliver_push(&mut self, conn: u32, reply: Reply) {
        if self.is_real {
            let frame = self.deliver_relayed(conn);
            return self.observer.on_push(conn, &frame);
        }
        if let Reply::Error(error) = reply {
            // The model's text begins with `-`, which the encoder adds itself.
            let frame = RespFrame::Error(error.text()[1..].to_owned());
            self.send(conn, &frame);
            return self.observer.on_push(conn, &tokens_of(&frame));
        }

        let message = if let Reply::Published(message) = reply {
            self.model.store.messages.get(&message).cloned()
        } else if let Reply::Sentinel(answer) = reply {
            let client = &self.connections[conn as usize].client;
            event(client.announced(self.config), answer)
        } else {
            None
        };
        let Some((channel, text)) = message else {
            return;
        };
        self.size += size_of::<(u64, u64)>();

        // A publisher gets its own copy after the reply to its `PUBLISH`.
        let connection = &mut self.connections[conn as usize];
        if let Reply::Published(message) = reply
            && let Some(frames) = connection.client.own_messages.remove(&message)
        {
            connection.postponed.extend(frames);
            return;
        }

        for frame in connection.mode.deliveries(&channel, &text) {
            self.send(conn, &frame);
            if matches!(reply, Reply::Sentinel(_)) {
                self.observer.on_push(conn, &tokens_of(&frame));
            }
        }
    }

    /// Delivers the reply to a connection's oldest request.
    pub(super) fn deliver_reply(&mut self, conn: u32, reply: Reply, effects: &mut Effects) {
        let unanswered = &mut self.connections[conn as usize].unanswered;
        let call = unanswered.pop_front().expect("each reply has a request");
        self.awaited_requests -= usize::from(self.is_awaited(call));

        let (mut summary, nested) = if self.is_real {
            let frame = self.deliver_relayed(conn);
            self.observe_wait(call, frame.iter().filter_map(RespToken::to_integer));
            let nested = frame[1..].iter().find(|token| is_failure(token));
            (summarize(&frame), nested.map(RespToken::summary))
        } else {
            let frame = self.build_reply_frame(conn, call, reply);
            if frame.size() > MAX_REPLY_BYTES {
                return self.hang_up(conn, CloseReason::Reset, effects);
            }
            // Valkey closes the connection without a reply if a request looks like HTTP.
            if is_http(&self.requests[&call].args) {
                self.end_tls_session(conn);
                return self.hang_up(conn, CloseReason::Fin, effects);
            }
            if let RespFrame::Integer(count) = frame {
                self.observe_wait(call, [count].into_iter());
            }

            self.observe_slot_map(call, &frame);

            self.send(conn, &frame);
            let postponed = &mut self.connections[conn as usize].postponed;
            for message in std::mem::take(postponed) {
                self.send(conn, &message);
            }
            (
                summary_of(&frame),
                nested_failure(&frame).map(RespFrame::summary),
            )
        };
        if let Some(failure) = nested {
            self.observer.nested_errors.insert(call);
            summary = failure;
        }

        self.observer.on_reply(call, reply, &summary);
        if !summary.starts_with('-') {
            let request = &self.requests[&call];
            self.observer.on_accepted(call, request.kind, &request.args);
        }

        let connection = &self.connections[conn as usize];
        let kind = self.requests[&call].kind;
        let is_last = connection.unanswered.is_empty();
        let delivered = DeliveredReply {
            connection: conn,
            call,
            kind,
            reply,
            is_last,
        };
        self.frontend.on_reply(&self.observer, &delivered);

        // The model executes a queued request at `EXEC`.
        if reply != Reply::Queued {
            self.requests.remove(&call);
        }

        // A real server's own FIN follows, but stored sessions end the connection with the reply.
        let awaits_fin = self.is_real && self.connections[conn as usize].is_direct;
        if connection.is_quitting && is_last && !awaits_fin {
            self.end_tls_session(conn);
            self.hang_up(conn, CloseReason::Fin, effects);
        }
    }

    /// Shows a reply of the model to the observer, if it is a slot map.
    fn observe_slot_map(&mut self, call: ExternalRequestId, frame: &RespFrame) {
        let request = &self.requests[&call];
        let Some(command) = slot_map_command(&request.args) else {
            return;
        };

        let tokens = tokens_of(frame);
        self.observer
            .on_slot_map(self.config, call, request.sent_at, command, &tokens);
    }

    /// Builds the frame of a reply, and applies the change of mode that takes effect with it.
    fn build_reply_frame(&mut self, conn: u32, call: ExternalRequestId, reply: Reply) -> RespFrame {
        if reply == Reply::Queued {
            // `EXEC` may have prepared its result already.
            return RespFrame::Status("QUEUED");
        }

        let prepared = self.take_prepared(call);
        if let Some(mode) = prepared.mode {
            self.connections[conn as usize].mode = mode;
        }

        match (prepared.frame, reply) {
            (Some(frame), _) => frame,
            // The reply to `EXEC`, which holds the results of the queued requests.
            (None, Reply::Array(_)) => {
                let result = |call| {
                    self.requests.remove(&call);
                    self.build_reply_frame(conn, call, Reply::Module(call))
                };
                RespFrame::array(prepared.queued.into_iter().map(result))
            }
            (None, Reply::Nil) => RespFrame::NullArray,
            (None, Reply::Int(number)) => RespFrame::number(number),
            (None, Reply::Error(error)) => {
                // The model's errors for subscribers do not name the command.
                let spec = self.requests[&call].spec;
                let name = spec.map_or("", |spec| spec.name);
                RespFrame::Error(error.text()[1..].replace("this command", &format!("'{name}'")))
            }
            (None, Reply::Redirect(redirect)) => {
                // A redirect has an epoch under the remedy `epoch-redirect`.
                let epoch = redirect
                    .epoch
                    .map_or(String::new(), |epoch| format!(" {epoch}"));
                let client = &self.connections[conn as usize].client;
                let to = client.announced(self.config).host_and_port(redirect.to);
                RespFrame::Error(format!("{} {to}{epoch}", redirect.kind))
            }
            (None, other) => unreachable!("no real client's request is answered by {other:?}"),
        }
    }
}

/// Returns the tokens of a reply of the model, or of the first of several.
fn tokens_of(frame: &RespFrame) -> Vec<RespToken> {
    let mut bytes = Vec::new();
    frame.encode(RespVersion::Resp2, &mut bytes);
    split_reply(&bytes).unwrap_or_default().0
}

/// Describes a reply of the model as that of a real server would be described.
fn summary_of(frame: &RespFrame) -> String {
    const MAX_ENCODED_BYTES: usize = 4096;

    let is_array =
        matches!(frame, RespFrame::Array(items) | RespFrame::Push(items) if !items.is_empty());
    if is_array && frame.size() <= MAX_ENCODED_BYTES {
        summarize(&tokens_of(frame))
    } else {
        frame.summary()
    }
}

/// Returns the first result of `EXEC` that is a failure.
fn nested_failure(frame: &RespFrame) -> Option<&RespFrame> {
    let RespFrame::Array(results) = frame else {
        return None;
    };
    results
        .iter()
        .find(|result| matches!(result, RespFrame::Error(text) if !is_usage_error(text)))
}
