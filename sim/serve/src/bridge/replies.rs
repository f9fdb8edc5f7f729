//! The clients' side: a reply has come through the simulated network, and becomes bytes.

use rebound_net::Closing;
use rebound_sim::guests::Effects;
use rebound_sim::valkey::{CallId, Reply};

use super::{Bridge, Outside};
use crate::commands::event;
use crate::resp::Frame;
use crate::transcript::{Closer, Subscription};

/// Bytes of one reply above which its connection is closed, as by `client-output-buffer-limit`.
const LARGEST_REPLY: usize = 64 << 20;

impl<O: Outside> Bridge<'_, O> {
    fn send(&mut self, on: u32, frame: &Frame) {
        let mut bytes = Vec::new();
        frame.encode(self.transcript.connection(on).mode.protocol, &mut bytes);
        self.send_bytes(on, &bytes);
    }

    pub(super) fn send_bytes(&mut self, on: u32, bytes: &[u8]) {
        self.digest
            .update(&self.transcript.latest.at.nanos().to_le_bytes());
        self.digest.update(&on.to_le_bytes());
        self.digest.update(bytes);
        self.outside.send(on, bytes);
    }

    /// A published message, an event of a Sentinel, or why a connection is turned away.
    pub(super) fn pushed(&mut self, on: u32, reply: Reply) {
        if self.deliver_relayed(on).is_some() {
            return;
        }
        if let Reply::Error(error) = reply {
            return self.send(on, &Frame::Error(error.text()[1..].to_owned()));
        }
        let transcript = &mut self.transcript;
        let mode = &transcript.connections[on as usize].mode;
        let message = if let Reply::Published(message) = reply {
            transcript.store.messages.get(&message).cloned()
        } else if let Reply::Sentinel(answer) = reply {
            event(self.setting, answer)
        } else {
            None
        };
        let Some((channel, text)) = message else {
            return;
        };
        if let Reply::Published(message) = reply
            && mode.channels.contains(&channel)
        {
            let heard = (transcript.latest, on, Subscription::Heard(message));
            self.size += 4 * size_of_val(&heard);
            transcript.subscriptions.push(heard);
        }
        for frame in mode.deliveries(&channel, &text) {
            self.send(on, &frame);
        }
    }

    /// The reply to the oldest request of a connection.
    pub(super) fn replied(&mut self, on: u32, reply: Reply, effects: &mut Effects) {
        let unanswered = &mut self.transcript.connections[on as usize].unanswered;
        let call = unanswered.pop_front().expect("each reply has a request");
        self.awaited -= usize::from(self.is_awaited(call));
        let summary = if let Some(summary) = self.deliver_relayed(on) {
            summary
        } else {
            let frame = self.frame(on, call, reply);
            if frame.size() > LARGEST_REPLY {
                return self.hang_up(on, Closing::Reset, effects);
            }
            self.send(on, &frame);
            frame.brief()
        };
        let exchange = &mut self.transcript.exchanges[call.0 as usize];
        exchange.answer = Some((self.transcript.latest, reply));
        exchange.told = summary;
        let connection = &self.transcript.connections[on as usize];
        self.outside.answered(connection, exchange);
        if connection.is_quitting && connection.unanswered.is_empty() {
            self.outside.hang_up(on, Closing::Fin);
            self.close(on, Closer::Client, effects);
        }
    }

    /// A reply in full. What it says of the connection's mode holds from it on.
    fn frame(&mut self, on: u32, call: CallId, reply: Reply) -> Frame {
        if reply == Reply::Queued {
            // `EXEC` may have prepared its result already.
            return Frame::Status("QUEUED");
        }
        let prepared = self.take_prepared(call);
        if let Some(mode) = prepared.mode {
            let own = &mut self.transcript.connections[on as usize].mode;
            let before = std::mem::replace(own, mode.clone());
            self.note_channels(on, (&before, &mode), Subscription::Left);
            self.note_channels(on, (&mode, &before), |channel| {
                Subscription::Joined(channel, call)
            });
        }
        match (prepared.frame, reply) {
            (Some(frame), _) => frame,
            (None, Reply::Array(_)) => {
                let result = |call| self.frame(on, call, Reply::Module(call));
                Frame::array(prepared.queued.into_iter().map(result))
            }
            (None, Reply::Nil) => Frame::NullArray,
            (None, Reply::Int(number)) => Frame::number(number),
            (None, Reply::Error(error)) => {
                // The model's texts for subscribers do not name the command.
                let name = self
                    .transcript
                    .exchange(call)
                    .spec
                    .map_or("", |spec| spec.name);
                Frame::Error(error.text()[1..].replace("this command", &format!("'{name}'")))
            }
            (None, Reply::Redirect(redirect)) => {
                let epoch = redirect
                    .epoch
                    .map_or(String::new(), |epoch| format!(" {epoch}"));
                let to = self.setting.socket(redirect.to);
                Frame::Error(format!("{} {to}{epoch}", redirect.kind))
            }
            (None, other) => unreachable!("no real client's request is answered by {other:?}"),
        }
    }
}
