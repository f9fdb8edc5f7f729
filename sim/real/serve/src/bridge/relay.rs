//! Carries bytes between real clients and real servers.
//!
//! As between servers, the simulated network carries a small message for each piece of a stream,
//! and the bytes are released as the messages arrive. A piece that completes a request or a reply is
//! described as one, for the trace and the observer. That never changes or holds back a byte,
//! except behind a loopback port (`loopback`).

use std::collections::{BTreeSet, VecDeque};

use rebound_sim::client::ConnSlot;
use rebound_sim::scenario::external_clients::{RealReply, ReplyingRealServer};
use rebound_sim::scenario::intervention::{ExecutionEvidence, Intervention, InterventionReader};
use rebound_sim::scenario::wire_evidence::PossibleWrite;
use rebound_sim::valkey::{
    Command, CommandKind, ExternalRequestId, Flags, HashSlot, Message, Reply, Request,
};
use xxhash_rust::xxh3::xxh3_64;

use super::evidence::{is_wait_satisfied, max_changes, write_evidence};
use super::pushes::SubscriberMode;
use super::replicated::{self, ReplicatingRequest};
use super::{RealClientBridge, RealClientIo, loopback};
use crate::commands::ServerKind;
use crate::observer::{is_usage_error, slot_map_command};
use crate::resp::Arg;
use crate::resp::tokens::{RespToken, elements, join, split_reply};

/// A piece of a server's output on its way to the client.
#[derive(Debug)]
struct OutputPiece {
    bytes: Vec<u8>,
    /// The first tokens of the frame that it completes, if any, and its first later failure.
    frame: Vec<RespToken>,
}

/// The number of tokens in the longest frame that the observer reads, a `pmessage`.
const KEPT_TOKENS: usize = 5;

/// The state of one connection to a real server.
#[derive(Debug, Default)]
pub(super) struct RealServerConnectionState {
    /// The pieces on their way to the server.
    pub outgoing: VecDeque<Vec<u8>>,
    /// The requests that have reached the server and await a reply.
    pending: VecDeque<(Request, ExternalRequestId)>,
    /// The start of an incomplete reply.
    partial: Vec<u8>,
    /// The number of bytes of `partial` that have been sent on.
    sent_ahead: usize,
    subscriber: SubscriberMode,
    /// In a cluster, the slot of the last write, which is also that of an `EXEC` after it.
    last_slot: Option<HashSlot>,
    /// The requests of the open transaction, with their words.
    queued: Vec<(ExternalRequestId, Vec<Arg>)>,
    incoming: VecDeque<OutputPiece>,
    reader: InterventionReader,
    pub interventions: Vec<Intervention>,
}

impl RealServerConnectionState {
    /// Adds a piece for a message that carries only TLS. The model's connections have these too.
    pub(super) fn push_empty_piece(&mut self) {
        self.incoming.push_back(OutputPiece {
            bytes: Vec::new(),
            frame: Vec::new(),
        });
    }
}

/// Returns the message for a piece that completes no request or reply.
pub(crate) fn opaque_message(bytes: &[u8]) -> Message {
    Message::Bytes {
        len: bytes.len() as u32,
        sum: xxh3_64(bytes) as u32,
    }
}

/// Returns whether a token is an error other than the application's own. `EXEC` returns the errors
/// of its commands inside its array.
pub(super) fn is_failure(token: &RespToken) -> bool {
    matches!(token.kind, b'-' | b'!') && !is_usage_error(&String::from_utf8_lossy(&token.text))
}

impl<O: RealClientIo> RealClientBridge<'_, O> {
    /// Returns the bytes of the next piece that has reached a real server.
    pub(super) fn relay_piece(&mut self, conn: u32) -> Vec<u8> {
        self.connections[conn as usize]
            .relay
            .outgoing
            .pop_front()
            .unwrap_or_default()
    }

    /// Like [`relay_piece`](Self::relay_piece), for a piece that completes a request.
    pub(super) fn relay_request(&mut self, request: Request) -> Vec<u8> {
        let Command::Module(_, call) = request.command else {
            return Vec::new();
        };
        let conn = self.requests[&call].connection;
        self.connections[conn as usize]
            .relay
            .pending
            .push_back((request, call));
        self.relay_piece(conn)
    }

    /// Takes what a real server has written, and returns the replies that are whole now.
    pub(super) fn relay_output(
        &mut self,
        ConnSlot(conn): ConnSlot,
        bytes: &[u8],
        server: &ReplyingRealServer<'_>,
    ) -> Vec<RealReply> {
        let connection = &mut self.connections[conn as usize];
        let is_direct = connection.is_direct;
        let mut relay = std::mem::take(&mut connection.relay);
        let at_sentinel = self.observer.connection(conn).server_kind == ServerKind::Sentinel;
        relay.partial.extend(bytes);

        let mut replies = Vec::new();
        let mut used = 0;
        while let Some((mut frame, length)) = split_reply(&relay.partial[used..]) {
            // Match the frame with the oldest open request, unless the server pushed it.
            let args = relay
                .pending
                .front()
                .map_or(&[][..], |(_, call)| &self.requests[call].args);
            let is_one_of = |names: &[&str]| {
                args.first()
                    .is_some_and(|arg| names.iter().any(|name| arg.is_keyword(name)))
            };
            let names_servers = at_sentinel || is_one_of(&["cluster", "role", "info"]);
            let is_pushed = relay.subscriber.is_pushed(&frame, args);
            let answered = if is_pushed {
                None
            } else {
                relay.pending.pop_front()
            };

            if let Some((_, call)) = answered {
                // An intervention is a command, such as `CLIENT PAUSE`, that bears on the owner of
                // a finding and that the trace does not describe.
                let evidence = execution_evidence(&frame[0]);
                let interventions = relay.reader.read(args.iter().map(|arg| &**arg), evidence);
                relay.interventions.extend(interventions);
                if let Some(command) = slot_map_command(args) {
                    let asked_at = self.requests[&call].sent_at;
                    self.observer
                        .on_slot_map(self.config, call, asked_at, command, &frame);
                }
                self.record_evidence(call, &frame, &mut relay.last_slot);
                self.record_execution(call, &frame, &mut relay);
            }

            let is_error = frame[0].kind == b'-';
            let error = if is_error {
                (server.read_error)(&String::from_utf8_lossy(&frame[0].text))
            } else {
                None
            };

            // A direct connection leads to a server's own address, so it needs no rewriting.
            // Values that merely look like an address belong to the application.
            let bytes = if !is_direct && (names_servers || is_error) {
                loopback::rewrite_reply(self.config, &mut frame);
                join(&frame)
            } else {
                let start = used + std::mem::take(&mut relay.sent_ahead);
                relay.partial[start..used + length].to_vec()
            };
            used += length;
            self.size += bytes.len();

            // Keep the head of the frame, and the first failure in the rest.
            let failure = frame.drain(frame.len().min(KEPT_TOKENS)..).find(is_failure);
            if let Some(failure) = failure {
                frame.push(failure);
            }
            relay.incoming.push_back(OutputPiece { bytes, frame });

            // `Reply::Module` stands for a reply whose content is kept outside the model.
            replies.push(match answered {
                Some((request, call)) => (Some(request), error.unwrap_or(Reply::Module(call))),
                None => (None, Reply::Ok),
            });
        }

        relay.partial.drain(..used);
        self.connections[conn as usize].relay = relay;
        replies
    }

    /// Sends on the bytes of a reply that the server has not finished.
    pub(super) fn relay_partial_output(&mut self, conn: u32) -> Option<Message> {
        let connection = &mut self.connections[conn as usize];
        let relay = &mut connection.relay;
        if !connection.is_direct || relay.sent_ahead == relay.partial.len() {
            return None;
        }
        let bytes = relay.partial[relay.sent_ahead..].to_vec();
        relay.sent_ahead = relay.partial.len();
        self.size += bytes.len();
        let message = opaque_message(&bytes);
        relay.incoming.push_back(OutputPiece {
            bytes,
            frame: Vec::new(),
        });
        Some(message)
    }

    fn record_evidence(
        &mut self,
        call: ExternalRequestId,
        reply: &[RespToken],
        last_slot: &mut Option<HashSlot>,
    ) {
        let request = self.requests.get_mut(&call).expect("it is unanswered");
        if self.config.plan.cluster.is_some()
            && request.kind.may_change_data()
            && request.kind != CommandKind::Exec
        {
            *last_slot = request.slot;
        }
        let evidence = write_evidence(request.kind, &request.args, &reply[0]);
        request.possible_write = evidence.map(|evidence| {
            let mut write = PossibleWrite::new(evidence, *last_slot);
            write.max_changes = max_changes(evidence, &request.args, &reply[0]);
            write
        });
    }

    /// Shows a reply to the observer as the server writes it, and keeps the request for
    /// [`attribute_stream`](Self::attribute_stream).
    fn record_execution(
        &mut self,
        call: ExternalRequestId,
        reply: &[RespToken],
        relay: &mut RealServerConnectionState,
    ) {
        let request = &self.requests[&call];
        if reply[0].kind == b'+' && reply[0].text == b"QUEUED" {
            relay.queued.push((call, request.args.clone()));
            return;
        }
        self.observer.on_executed(call, reply);

        let mut words = BTreeSet::new();
        if request.kind == CommandKind::Multi {
            relay.queued.clear();
        } else if request.kind == CommandKind::Exec {
            for ((queued, args), result) in relay.queued.drain(..).zip(elements(reply)) {
                self.observer.on_executed(queued, result);
                words.extend(args);
            }
        } else if request.possible_write.is_some() || request.kind.flags().any(Flags::MAY_REPLICATE)
        {
            words.extend(request.args.iter().cloned());
        }

        if !words.is_empty() {
            self.replicating_requests
                .push(ReplicatingRequest { call, words });
        }
    }

    /// Ends a real server's turn, in which it has sent `stream` to a replica.
    pub(super) fn attribute_stream(&mut self, stream: &[u8]) {
        let requests = std::mem::take(&mut self.replicating_requests);
        let is_needed = requests.iter().any(|request| {
            self.observer
                .execution_mut(request.call)
                .is_some_and(|execution| execution.is_compound())
        });
        if !is_needed {
            return;
        }

        for (call, commands) in replicated::attribute(&requests, stream).unwrap_or_default() {
            self.observer.on_inner_writes(call, &commands);
        }
    }

    /// Hands the client the next piece of a real server's output. Returns the start of the frame that
    /// it completes.
    pub(super) fn deliver_relayed(&mut self, conn: u32) -> Vec<RespToken> {
        let incoming = &mut self.connections[conn as usize].relay.incoming;
        let OutputPiece { bytes, frame } = incoming.pop_front().expect("each message has a piece");
        self.size -= bytes.len();
        self.send_bytes(conn, &bytes);
        self.observer
            .pubsub
            .on_frame(conn, &frame, self.observer.now);
        frame
    }

    /// Tells the observer what a `WAIT` has counted, if `call` is one.
    pub(super) fn observe_wait(
        &mut self,
        call: ExternalRequestId,
        counts: impl Iterator<Item = i64>,
    ) {
        let request = &self.requests[&call];
        if request.kind != CommandKind::Wait {
            return;
        }

        let counts: Vec<i64> = counts.collect();
        if !counts.is_empty() {
            self.observer
                .on_wait_counted(call, is_wait_satisfied(&request.args, &counts));
        }
    }
}

/// Returns what the first token of a reply shows about the execution of its request.
fn execution_evidence(header: &RespToken) -> ExecutionEvidence {
    match (header.kind, &header.text[..]) {
        (b'+', b"QUEUED") => ExecutionEvidence::Queued,
        (b'-' | b'!' | b'_', _) | (b':', b"0") | (b'*', b"-1") => ExecutionEvidence::NoEffect,
        _ => ExecutionEvidence::Executed,
    }
}
