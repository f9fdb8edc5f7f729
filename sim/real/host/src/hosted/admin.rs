//! A loopback connection to a real server, for admin commands and status queries.

use std::collections::VecDeque;
use std::net::Ipv4Addr;

use rebound_engine::{Duration, Time};
use rebound_kernel::{FileId, OpenFileTable};

use super::command_names::CommandNames;
use super::reply_count::{ReplyCounter, SurplusReply};
use crate::reply::Resp;
use crate::resp::RespDecoder;

/// A connection that is closed twice within this time backs off for as long. Under
/// `maxmemory-clients`, a server can evict each new connection at once.
const RECONNECT_DELAY: Duration = Duration::millis(20);

/// A pipelined loopback connection that reopens itself on demand. `T` says what a reply is for.
pub(super) struct AdminConnection<T> {
    port: u16,
    /// The `AUTH` command, if the server needs one.
    login: Option<Vec<String>>,
    names: CommandNames,
    pub(super) socket: Option<FileId>,
    decoder: RespDecoder,
    counter: ReplyCounter,
    unsent: Vec<u8>,
    /// The purpose of each outstanding reply. `None` is for the connection's own commands.
    awaited_replies: VecDeque<Option<T>>,
    /// `Some` once the connection has sent `MONITOR`, and `true` until it sends `RESET`.
    monitors: Option<bool>,
    /// True if it connects even without a command. It then keeps its place under `maxclients`, and
    /// a command runs in the first turn.
    pub(super) stays_open: bool,
    /// The time at which the server last closed it.
    closed_at: Option<Time>,
    /// True if the connection backs off. It then reconnects only to send a command.
    pub(super) is_backing_off: bool,
}

impl<T> AdminConnection<T> {
    pub(super) fn new(port: u16, login: Option<Vec<String>>) -> AdminConnection<T> {
        AdminConnection {
            port,
            login,
            names: CommandNames::default(),
            socket: None,
            decoder: RespDecoder::default(),
            counter: ReplyCounter::default(),
            unsent: Vec::new(),
            awaited_replies: VecDeque::new(),
            monitors: None,
            stays_open: false,
            closed_at: None,
            is_backing_off: false,
        }
    }

    pub(super) fn with_names(self, names: CommandNames) -> AdminConnection<T> {
        AdminConnection { names, ..self }
    }

    /// Returns whether every command has been answered.
    pub(super) fn is_idle(&self) -> bool {
        self.awaited_replies.is_empty()
    }

    /// Queues a command for the next [`flush`](Self::flush).
    pub(super) fn send(&mut self, words: &[impl AsRef<[u8]>], purpose: T) {
        self.unsent.extend(self.names.encode(words));
        self.awaited_replies.push_back(Some(purpose));
    }

    /// Returns whether the connection is a monitor, which cannot read keys.
    pub(super) fn is_exempt_from_pauses(&self) -> bool {
        self.monitors == Some(true)
    }

    /// Queues a command to which the server does not reply.
    pub(super) fn send_without_reply(&mut self, words: &[&str]) {
        self.unsent.extend(self.names.encode(words));
    }

    /// Exempts the connection from `CLIENT PAUSE`, or ends that. A monitor counts as a replica
    /// (`monitorCommand`, 8.0.1, server.c:6024), so it is never paused, but cannot read keys.
    pub(super) fn set_exempt_from_pauses(&mut self, exempt: bool) {
        if self.monitors.unwrap_or(false) == exempt {
            return;
        }

        self.monitors = Some(exempt);
        self.unsent.extend(
            self.names
                .encode(&[if exempt { "MONITOR" } else { "RESET" }]),
        );
        self.awaited_replies.push_back(None);

        // `RESET` also logs the connection out.
        if !exempt && let Some(login) = &self.login {
            self.unsent.extend(self.names.encode(login));
            self.awaited_replies.push_back(None);
        }
    }

    /// Delivers the queued commands, unless the server is not listening yet.
    pub(super) fn flush(&mut self, files: &mut OpenFileTable) {
        let reopens = self.socket.is_none() && self.stays_open && !self.is_backing_off;
        if self.unsent.is_empty() && !reopens {
            return;
        }

        if self.socket.is_none() {
            self.socket = files.queue_incoming(self.port, Ipv4Addr::LOCALHOST);
            if let (Some(socket), Some(login)) = (self.socket, &self.login) {
                let bytes = self.names.encode(login);
                self.counter.add_input(&bytes);
                files.receive(socket, &bytes, None);
                // `AUTH` goes out before the queued commands, so its reply comes first.
                self.awaited_replies.push_front(None);
            }
        }

        if let Some(socket) = self.socket
            && !self.unsent.is_empty()
        {
            self.counter.add_input(&self.unsent);
            files.receive(socket, &self.unsent, None);
            self.unsent.clear();
        }
    }

    /// Takes bytes from the server and returns the replies that they complete.
    ///
    /// # Errors
    /// If the bytes are not RESP.
    pub(super) fn receive(&mut self, bytes: &[u8]) -> Result<Vec<(T, Resp)>, String> {
        self.counter.add_output(bytes);
        self.decoder.push(bytes);
        let mut replies = Vec::new();
        while let Some(reply) = self.decoder.next_frame()? {
            // A monitor is sent every command, as a line that starts with the time.
            let is_timed = |line: &str| line.starts_with(|first: char| first.is_ascii_digit());
            if self.monitors.is_some() && matches!(&reply, Resp::Simple(line) if is_timed(line)) {
                continue;
            }
            // An unsolicited reply rejects the connection, and a retry would be rejected too.
            self.stays_open &= !self.awaited_replies.is_empty();
            replies.extend(
                self.awaited_replies
                    .pop_front()
                    .flatten()
                    .map(|purpose| (purpose, reply)),
            );
        }
        Ok(replies)
    }

    /// Returns a reply that [`receive`](Self::receive) has found to have no request.
    pub(super) fn take_surplus(&mut self) -> Option<SurplusReply> {
        self.counter.take_surplus()
    }

    fn was_just_closed(&self, now: Time) -> bool {
        self.closed_at
            .is_some_and(|at| (at..at + RECONNECT_DELAY).contains(&now))
    }

    /// Ends the backoff once [`RECONNECT_DELAY`] has passed.
    pub(super) fn begin_turn(&mut self, now: Time) {
        self.is_backing_off &= self.was_just_closed(now);
    }

    /// Like [`reset`](Self::reset), for a connection that may stay open.
    pub(super) fn on_closed(&mut self, now: Time) {
        let is_repeated = self.was_just_closed(now);
        self.reset();
        self.is_backing_off = is_repeated;
        self.closed_at = Some(now);
    }

    /// Forgets the connection and its outstanding commands. `CLIENT KILL` and `timeout` close it.
    pub(super) fn reset(&mut self) {
        *self = AdminConnection {
            stays_open: self.stays_open,
            names: std::mem::take(&mut self.names),
            ..AdminConnection::new(self.port, self.login.take())
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_connection_that_is_closed_again_and_again_pauses() {
        let at = |millis| Time::ZERO + Duration::millis(millis);
        let mut connection = AdminConnection::<()>::new(6379, None);
        connection.on_closed(at(100));
        assert!(!connection.is_backing_off);
        connection.on_closed(at(101));
        connection.begin_turn(at(120));
        assert!(connection.is_backing_off);
        connection.begin_turn(at(121));
        assert!(!connection.is_backing_off);
        connection.on_closed(at(122));
        assert!(!connection.is_backing_off);
    }
}
