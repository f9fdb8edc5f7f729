//! The life of a real client's connection, from its dial to its close.

use std::collections::VecDeque;

use rebound_engine::{Duration, Time};
use rebound_net::{ConnectFailure, TcpKeepalive};
use rebound_sim::client::CommandOutcome;
use rebound_sim::scenario::programs::ConnectionWaits;
use rebound_sim::valkey::{Addr, AddressBook, CommandKind, NodeId};

use super::loops::{Refusal, RepeatedAction};
use super::session::SettingsChange;
use super::{AttemptId, AttemptOutcome, TrafficObserver};
use crate::commands::ServerKind;
use crate::resp::Arg;
use crate::resp::tokens::{RespToken, summarize};

/// A real client's connection, or its attempt at one.
#[derive(Debug)]
pub(crate) struct ObservedConnection {
    /// The address that the client dialled.
    pub address: Addr,
    /// The client's own port.
    pub port: u16,
    pub server_kind: ServerKind,
    /// The index of its program, or `None` under `serve`.
    pub program: Option<usize>,
    /// The number of the process that opened it, if that is known.
    pub process: Option<u32>,
    /// The node that the address led to.
    pub node: Option<NodeId>,
    pub identity: DeclaredIdentity,
    /// True if the client has ever sent `READONLY`.
    pub is_readonly: bool,
    /// The settings that its server has accepted, in order.
    pub settings: Vec<SettingsChange>,
    pub opened_at: Time,
    pub connected_at: Option<Time>,
    pub failure: Option<ConnectFailure>,
    pub closed: Option<(Time, ConnectionCloseCause)>,
    /// If requests were open at its close: the time until which a healthy server may hold them.
    pub held_until: Time,
    pub waits: ConnectionWaits,
    pub keepalive: Option<TcpKeepalive>,
    pub requests: u32,
    pub redirects: u32,
}

impl ObservedConnection {
    /// Returns the address of its node, or else the one that was dialled.
    pub(crate) fn server(&self) -> Addr {
        self.node.map_or(self.address, AddressBook::of)
    }

    /// Returns the time at which a server or the network ended it after it was established.
    pub(crate) fn lost_at(&self) -> Option<Time> {
        let (at, cause) = self.closed?;
        (cause == ConnectionCloseCause::Server && self.connected_at.is_some()).then_some(at)
    }
}

/// The cause of a connection's close.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum ConnectionCloseCause {
    Client,
    /// The server, or the network.
    Server,
    /// The end of the session, or of the connection's program.
    End,
}

/// An event on a connection other than a request and its reply.
#[derive(Debug)]
pub(crate) enum ConnectionMark {
    Dial,
    Push(String),
    Close(ConnectionCloseCause),
}

/// A dial or a housekeeping request, such as `HELLO` or `PING`, that failed or was slow.
#[derive(Copy, Clone, Debug)]
pub(crate) struct ConnectionSetback {
    pub connection: u32,
    pub since: Time,
    pub until: Time,
}

/// A request that awaits its reply.
#[derive(Copy, Clone, Debug)]
pub(super) struct AwaitedReply {
    pub kind: CommandKind,
    pub attempt: Option<AttemptId>,
    /// False for a request of a transaction other than its last.
    pub ends_attempt: bool,
    pub sent: Time,
    /// The time for which a healthy server may hold it, or `None` if there is no limit.
    pub may_block_for: Option<Duration>,
}

/// The state that a connection needs only while it is open.
#[derive(Debug, Default)]
pub(super) struct OpenConnectionState {
    pub awaited: VecDeque<AwaitedReply>,
    /// The transaction whose `EXEC` has not been sent.
    pub transaction: Option<AttemptId>,
    pub last_reply_at: Time,
    /// True if its last request was `ASKING`.
    pub is_asking: bool,
    pub delivered_bytes: u64,
    pub read_bytes: u64,
    /// The answered attempts, each with the value of `read_bytes` at which its reply is read.
    pub unread: VecDeque<(u64, AttemptId)>,
}

impl OpenConnectionState {
    /// Returns the time from which a request is late, apart from the latency. A server answers in
    /// order, so a request's turn begins with the reply before it.
    pub(super) fn held_until(&self, request: &AwaitedReply) -> Time {
        /// The time by which a server may overrun a blocking command's timeout, at the lowest `hz`.
        const TIMEOUT_RESOLUTION: Duration = Duration::secs(1);
        let turn = request.sent.max(self.last_reply_at);
        match request.may_block_for {
            Some(Duration::ZERO) => turn,
            Some(limit) => turn + limit + TIMEOUT_RESOLUTION,
            None => Time::NEVER,
        }
    }
}

impl TrafficObserver {
    /// Records a dial. Connections are numbered in this order.
    pub(crate) fn on_dial(
        &mut self,
        (address, server_kind): (Addr, ServerKind),
        port: u16,
        program: Option<usize>,
        process: Option<u32>,
    ) {
        self.open.insert(
            self.connections.len() as u32,
            OpenConnectionState::default(),
        );
        self.connections.push(ObservedConnection {
            address,
            port,
            server_kind,
            program,
            process,
            node: None,
            identity: DeclaredIdentity::default(),
            is_readonly: false,
            settings: Vec::new(),
            opened_at: self.now,
            connected_at: None,
            failure: None,
            closed: None,
            held_until: Time::NEVER,
            waits: ConnectionWaits::default(),
            keepalive: None,
            requests: 0,
            redirects: 0,
        });
        let number = self.connections.len() as u32 - 1;
        self.note_output(number);
        self.mark(number, ConnectionMark::Dial);
    }

    fn mark(&mut self, number: u32, mark: ConnectionMark) {
        self.marks
            .push((self.texts.next_id(), self.now, number, mark));
    }

    /// Records a frame that answers no request, if it tells the client of a change.
    pub(crate) fn on_push(&mut self, number: u32, frame: &[RespToken]) {
        let is_news = |token: &RespToken| {
            token.kind == b'-' || matches!(&*token.text, b"+switch-master" | b"sunsubscribe")
        };
        if frame.iter().any(is_news) {
            self.mark(number, ConnectionMark::Push(summarize(frame)));
        }
    }

    pub(crate) fn on_connect(&mut self, number: u32, outcome: Result<(), ConnectFailure>) {
        self.end_wait(number, false);

        let connection = &mut self.connections[number as usize];
        connection.failure = outcome.err();
        connection.connected_at = outcome.ok().map(|()| self.now);
        let since = connection.opened_at;
        if outcome.is_err() || self.is_late(number, since) {
            self.add_setback(number, since);
        }
        self.note_dial_outcome(number, outcome);
    }

    fn note_dial_outcome(&mut self, number: u32, outcome: Result<(), ConnectFailure>) {
        let connection = self.connection(number);
        let Some(program) = connection.program else {
            return;
        };
        let action = RepeatedAction::Dial(connection.address);

        self.loops.on_input(program, self.now);
        match outcome {
            Ok(()) => self.loops.on_connected(program),
            Err(ConnectFailure::Refused) => {
                let refusal = Refusal {
                    at: self.now,
                    connection: number,
                    requests: None,
                    is_loading: false,
                };
                self.loops.on_refusal(program, action, refusal);
            }
            Err(ConnectFailure::TimedOut) => {}
        }
    }

    /// Records the close of a connection, and ends the attempts that still awaited a reply on it.
    pub(crate) fn on_close(&mut self, number: u32, cause: ConnectionCloseCause) {
        self.end_wait(number, cause == ConnectionCloseCause::Client);

        let connection = self.connection(number);
        if connection.closed.is_some() {
            return;
        }
        let is_connected = connection.connected_at.is_some();
        // A dial that is still overdue at its close counts as timed out.
        if !is_connected
            && connection.failure.is_none()
            && self.is_late(number, connection.opened_at)
        {
            self.on_connect(number, Err(ConnectFailure::TimedOut));
        }
        self.connections[number as usize].closed = Some((self.now, cause));
        self.mark(number, ConnectionMark::Close(cause));
        let mut state = self.open.remove(&number).unwrap_or_default();
        let is_lost = cause == ConnectionCloseCause::Server;
        if is_lost {
            self.note_input(number);
        }
        self.end_handshake(number, cause);
        if let Some(first) = state.awaited.front() {
            let held_until = state.held_until(first);
            self.connections[number as usize].held_until = held_until;
            // A request outside any attempt is housekeeping, which matters only as a setback.
            if first.attempt.is_none() && (is_lost || self.is_late(number, held_until)) {
                self.add_setback(number, held_until.min(self.now));
            }
        }
        let waiting = state
            .awaited
            .drain(..)
            .filter_map(|request| request.attempt);
        for id in waiting.chain(state.transaction.take()) {
            let attempt = &mut self.attempts[id as usize];
            if attempt.outcome != AttemptOutcome::Unanswered {
                continue;
            }
            attempt.ended = self.now;
            // After any other close, `unanswered::settle` decides the outcome.
            if is_lost {
                attempt.outcome = AttemptOutcome::Failed(if is_connected {
                    CommandOutcome::Disconnected
                } else {
                    CommandOutcome::Unreachable
                });
            }
        }
        self.pubsub.on_close(number, self.now, is_lost);
        // A program can still read the replies that arrived before the server's close.
        if is_lost && !state.unread.is_empty() {
            self.open.insert(number, state);
        }
    }

    /// Returns true if more than a healthy latency has passed since `since`.
    pub(super) fn is_late(&self, connection: u32, since: Time) -> bool {
        self.now > since && self.now.since(since) > self.healthy_latency(connection)
    }

    pub(crate) fn add_setback(&mut self, connection: u32, since: Time) {
        let until = self.now;
        self.setbacks.push(ConnectionSetback {
            connection,
            since,
            until,
        });
    }
}

/// The first name and library that a connection has declared, whether or not a server heard it.
#[derive(Debug, Default)]
pub(crate) struct DeclaredIdentity {
    pub name: Option<Arg>,
    pub library: Option<Arg>,
    pub version: Option<Arg>,
}

impl DeclaredIdentity {
    /// Records a request, if it is `CLIENT SETNAME`, `CLIENT SETINFO` or `HELLO … SETNAME`.
    pub(crate) fn observe(&mut self, args: &[Arg]) {
        let is = |index: usize, word| args.get(index).is_some_and(|arg| arg.is_keyword(word));
        let (field, index) = if is(0, "hello") && is(2, "setname") {
            (&mut self.name, 3)
        } else if is(0, "hello") && is(2, "auth") && is(5, "setname") {
            (&mut self.name, 6)
        } else if is(0, "client") && is(1, "setname") {
            (&mut self.name, 2)
        } else if is(0, "client") && is(1, "setinfo") && is(2, "lib-name") {
            (&mut self.library, 3)
        } else if is(0, "client") && is(1, "setinfo") && is(2, "lib-ver") {
            (&mut self.version, 3)
        } else {
            return;
        };
        let is_valid = |value: &&Arg| !value.is_empty() && value.iter().all(u8::is_ascii_graphic);
        *field = field
            .take()
            .or_else(|| args.get(index).filter(is_valid).cloned());
    }

    /// Returns the connection's name, or else its library's name.
    pub(crate) fn label(&self) -> Option<&Arg> {
        self.name.as_ref().or(self.library.as_ref())
    }
}
