//! Takes real clients' requests, shows them to the observer, and sends them into the network.

use rebound_engine::Time;
use rebound_sim::client::ConnSlot;
use rebound_sim::scenario::wire_evidence::PossibleWrite;
use rebound_sim::valkey::{
    Command, CommandKind, ExternalRequestId, HashSlot, Message, Request, RequestTag,
};

use super::relay::opaque_message;
use super::{RealClientBridge, RealClientIo, is_http, loopback};
use crate::classify::{channels_of, describe_at_real_node};
use crate::commands::{CommandTableEntry, ServerKind, lookup};
use crate::observer::SentRequest;
use crate::resp::{Arg, RespFrame};

/// The approximate memory that a request occupies until the end of the run, without its arguments.
const REQUEST_BYTES: usize = 300;

/// A request whose reply has not been delivered.
#[derive(Debug)]
pub(super) struct OpenRequest {
    pub connection: u32,
    /// Empty for a protocol error.
    pub args: Vec<Arg>,
    pub spec: Option<&'static CommandTableEntry>,
    pub kind: CommandKind,
    pub sent_at: Time,
    /// The slot of its first key.
    pub slot: Option<HashSlot>,
    /// The IDs of its keys, in a modelled cluster.
    pub keys: Vec<u32>,
    /// The evidence of a write in a real server's reply.
    pub possible_write: Option<PossibleWrite>,
}

/// The state that `CLIENT REPLY` sets.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum ReplyMode {
    #[default]
    On,
    Off,
    SkipNext,
}

impl ReplyMode {
    /// Follows a request, and returns true if the server answers it (`clientCommand` and
    /// `resetClient`, 8.0.1, networking.c).
    fn admit(&mut self, args: &[Arg]) -> bool {
        let is = |words: &[&str]| {
            args.len() == words.len()
                && args
                    .iter()
                    .zip(words)
                    .all(|(arg, word)| arg.is_keyword(word))
        };
        let is_answered;
        (*self, is_answered) = if is(&["client", "reply", "on"]) || is(&["reset"]) {
            (ReplyMode::On, true)
        } else if is(&["client", "reply", "off"]) || *self == ReplyMode::Off {
            (ReplyMode::Off, false)
        } else if is(&["client", "reply", "skip"]) {
            (ReplyMode::SkipNext, false)
        } else {
            (ReplyMode::On, *self == ReplyMode::On)
        };
        is_answered
    }
}

impl<O: RealClientIo> RealClientBridge<'_, O> {
    /// Takes the bytes that a thread of a program has written.
    pub(super) fn write(&mut self, conn: u32, thread: u32, bytes: &[u8]) {
        let observed = self.observer.connection(conn);
        if observed.closed.is_some() {
            // No server sees this request, but the caller's outage begins with it.
            if observed.lost_at().is_some() {
                self.observer.add_setback(conn, self.observer.now);
            }
            return;
        }

        let connection = &mut self.connections[conn as usize];
        // A direct connection leads to a server's own address, so no address needs rewriting.
        let is_unchanged = self.is_real && connection.is_direct;
        let mut reader = connection.reader.take();
        let mut rest = bytes;
        if let Some(parser) = &mut reader {
            parser.feed(bytes);
            while !self.connections[conn as usize].is_quitting
                && let Some(request) = parser.request().transpose()
            {
                // A protocol error takes all the remaining bytes.
                let unread = if request.is_ok() { parser.unread() } else { 0 };
                let (piece, later) = rest.split_at(rest.len() - unread);
                self.request(conn, thread, request, is_unchanged.then_some(piece));
                rest = later;
            }
        }

        let connection = &mut self.connections[conn as usize];
        connection.reader = if connection.is_quitting { None } else { reader };

        // The model ignores an incomplete request, but it stays in the send buffer until it arrives.
        if connection.is_direct && !rest.is_empty() {
            if is_unchanged {
                connection.relay.outgoing.push_back(rest.to_vec());
            }
            self.forward(conn, opaque_message(rest));
        }
    }

    /// Takes a request or a protocol error. `last_piece` has the bytes that complete it, if they go
    /// to a real server as they are.
    pub(super) fn request(
        &mut self,
        conn: u32,
        thread: u32,
        request: Result<Vec<Arg>, String>,
        last_piece: Option<&[u8]>,
    ) {
        let (args, error) = match request {
            Ok(args) => (args, None),
            Err(error) => (Vec::new(), Some(error)),
        };
        self.size += REQUEST_BYTES;
        if last_piece.is_none() {
            // The model and the recording of a session keep the arguments.
            self.size += args.iter().map(Arg::size).sum::<usize>();
        }

        let observed = self.observer.connection(conn);
        let connection = &mut self.connections[conn as usize];
        if observed.closed.is_some() || connection.is_quitting {
            return;
        }

        // Find the command's kind and keys. A real node's command table overrides the model's.
        let spec = lookup(&args, observed.server_kind);
        let store = &mut self.model.store;
        let mut kind = spec.map_or(CommandKind::Unknown, |spec| store.request_kind(spec, &args));
        let mut keys: Vec<&Arg> = spec.iter().flat_map(|spec| spec.keys.of(&args)).collect();
        let is_modelled_cluster = !self.is_real && self.config.plan.cluster.is_some();
        let key_ids = if is_modelled_cluster {
            keys.iter().filter_map(|key| store.key(0, key)).collect()
        } else {
            Vec::new()
        };
        if self.is_real && observed.server_kind == ServerKind::Node {
            (kind, keys) =
                describe_at_real_node(self.catalog.as_deref(), spec.map(|_| kind), &args);
        }

        // Channels take the place of keys, but only sharded ones belong to a slot.
        let channels = channels_of(kind, &args);
        let has_slot = channels.is_none() || kind.is_sharded_pubsub();
        if let Some(channels) = channels {
            keys = channels.iter().collect();
        }
        let slot = match keys.first() {
            Some(key) if has_slot => Some(HashSlot::of(key)),
            _ => None,
        };

        let expects_reply = !self.is_real || connection.reply_mode.admit(&args);
        let sent = SentRequest {
            connection: conn,
            thread,
            args: &args,
            kind,
            keys: &keys,
            slot,
            expects_reply,
        };
        let call = self.observer.on_request(&sent);
        // Empty arguments mean a protocol error. It ends the connection, as `QUIT` and HTTP do.
        connection.is_quitting = args.is_empty() || kind == CommandKind::Quit || is_http(&args);

        if self.is_real {
            let piece = match last_piece {
                Some(piece) => piece.to_vec(),
                None => loopback::encode_request(self.config, &args),
            };
            if !expects_reply {
                let message = opaque_message(&piece);
                connection.relay.outgoing.push_back(piece);
                return self.forward(conn, message);
            }
            connection.relay.outgoing.push_back(piece);
        }

        connection.unanswered.push_back(call);
        let sent_at = self.observer.now;
        let open = OpenRequest {
            connection: conn,
            args,
            spec,
            kind,
            sent_at,
            slot,
            keys: key_ids,
            possible_write: None,
        };
        self.requests.insert(call, open);
        self.awaited_requests += usize::from(self.is_awaited(call));

        // The tag lets the trace name the request until its command is known.
        let tag = RequestTag::command(call.0);
        // `Command::Module` stands for a request whose arguments are kept outside the model.
        let command = Command::Module(kind, call);
        self.forward(conn, Message::Request(Request { tag, command }));
        if let Some(error) = error {
            self.prepare(
                call,
                RespFrame::Error(format!("ERR Protocol error: {error}")),
            );
        }
    }

    pub(super) fn is_awaited(&self, call: ExternalRequestId) -> bool {
        let request = &self.requests[&call];
        request.sent_at < self.config.plan.limits.load_until && !request.kind.is_blocking_pop()
    }

    /// Sends a message over the simulated network, as soon as its connection is established.
    pub(super) fn forward(&mut self, conn: u32, message: Message) {
        if self.observer.connection(conn).connected_at.is_some() {
            self.outbox.push_back((ConnSlot(conn), message));
        } else {
            self.connections[conn as usize].unsent.push(message);
        }
    }
}
