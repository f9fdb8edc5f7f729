//! Records replies as they reach the client's socket, and as the client reads them.

use crate::classify::is_subscription;
use rebound_sim::client::CommandOutcome;
use rebound_sim::valkey::{CommandKind, ErrorKind, ExternalRequestId, Reply};

use super::loops::{Refusal, RepeatedAction};
use super::{AttemptId, AttemptOutcome, TrafficObserver};

/// The errors that a client would get without a failover too.
const USAGE_ERRORS: [ErrorKind; 9] = [
    ErrorKind::Arity,
    ErrorKind::CrossSlot,
    ErrorKind::ExecAbort,
    ErrorKind::MultiInTransaction,
    ErrorKind::NotInTransaction,
    ErrorKind::SubscriberContext,
    ErrorKind::SubscriberContextUnsharded,
    ErrorKind::UnknownCommand,
    ErrorKind::WatchInTransaction,
];

/// The starts of the errors with which a healthy server answers a request that makes no sense for
/// its data. Applications provoke some on purpose, as when they create a group that may exist.
const USAGE_ERROR_TEXTS: [&str; 21] = [
    "BUSYGROUP",
    "BUSYKEY",
    "CROSSSLOT",
    "EXECABORT Transaction discarded because of previous",
    "WRONGTYPE",
    "ERR Can't execute",
    "ERR Command not allowed inside",
    "ERR Library ",
    "ERR MULTI calls",
    "ERR The ID specified",
    "ERR WATCH inside",
    "ERR hash value is not",
    "ERR increment",
    "ERR index out of range",
    "ERR invalid expire time",
    "ERR no such key",
    "ERR syntax error",
    "ERR unknown command",
    "ERR unknown subcommand",
    "ERR value is",
    "ERR wrong number of arguments",
];

/// Returns whether an error, without its dash, is known to be the proper answer to its request.
pub(crate) fn is_usage_error(text: &str) -> bool {
    USAGE_ERROR_TEXTS
        .iter()
        .any(|start| text.starts_with(start))
}

/// Returns the outcome of a command with an error that the trace does not describe.
fn outcome_of_error(text: &str) -> Option<AttemptOutcome> {
    // Whether `NOSCRIPT` is a failure depends on what the client does next.
    if is_usage_error(text) || text.starts_with("NOSCRIPT") {
        return None;
    }
    let error = ErrorKind::from_text(text).unwrap_or(ErrorKind::Other);
    (!USAGE_ERRORS.contains(&error)).then_some(AttemptOutcome::Failed(CommandOutcome::Error(error)))
}

impl TrafficObserver {
    /// Records that bytes have reached a client's socket.
    pub(crate) fn on_delivered(&mut self, connection: u32, bytes: usize) {
        self.note_input(connection);
        if let Some(state) = self.open.get_mut(&connection) {
            state.delivered_bytes += bytes as u64;
        }
    }

    /// Records that a program has read bytes from its socket.
    pub(crate) fn on_read(&mut self, connection: u32, bytes: usize) {
        if let Some(program) = self.connection(connection).program {
            self.loops.on_read(program, self.now);
        }

        let Some(state) = self.open.get_mut(&connection) else {
            return;
        };
        state.read_bytes += bytes as u64;
        let read = state
            .unread
            .partition_point(|(end, _)| *end <= state.read_bytes);
        for (_, id) in state.unread.drain(..read) {
            self.attempts[id as usize].is_read = true;
        }
    }

    /// Records that the bytes delivered so far complete the reply to a connection's oldest request.
    /// `text` is the summary of the reply, or of the first failure among the results of `EXEC`.
    pub(crate) fn on_reply(&mut self, request: ExternalRequestId, reply: Reply, text: &str) {
        let number = self.texts.connection_of(request);
        self.texts.set_reply(self.now, request, text);
        if let Some(map) = self.slot_maps.get_mut(&request) {
            map.received_at = self.now;
        }
        let code = text
            .strip_prefix('-')
            .and_then(|error| error.split(' ').next());
        let failure = self.count_failure(number, reply, code);
        self.end_wait(number, false);

        let state = self
            .open
            .get_mut(&number)
            .expect("only an open connection gets replies");
        let awaited = state.awaited.pop_front().expect("each reply has a request");
        let held_until = state.held_until(&awaited);
        state.last_reply_at = self.now;
        let refuses_multi = awaited.kind == CommandKind::Multi && failure.is_some();
        if refuses_multi && state.transaction == awaited.attempt {
            state.transaction = None;
        }

        // A request outside any attempt is housekeeping, which matters only as a setback.
        let Some(id) = awaited.attempt else {
            if failure.is_some() || self.is_late(number, held_until) {
                self.add_setback(number, held_until.min(self.now));
            }
            if text.strip_prefix('-').and_then(outcome_of_error).is_some() {
                self.note_refusal(RepeatedAction::Housekeeping, request, request);
            }
            return;
        };

        // Other errors count only for commands, because libraries ignore them in a handshake.
        let mut failure = failure.or_else(|| outcome_of_error(text.strip_prefix('-')?));
        // A subscriber gets no messages after an error, whatever its reason.
        if code.is_some() && is_subscription(awaited.kind) {
            failure.get_or_insert(AttemptOutcome::OTHER_ERROR);
        }

        let attempt = &mut self.attempts[id as usize];
        if awaited.ends_attempt {
            // The reads of a client in real time cannot be seen.
            attempt.is_read = self.connections[number as usize].program.is_none();
            if !attempt.is_read {
                state.unread.push_back((state.delivered_bytes, id));
            }
        }

        // 8.0.0-rc1 executes the rest of a transaction after a redirect, which is usually nothing.
        let is_open =
            attempt.outcome == AttemptOutcome::Unanswered || matches!(reply, Reply::Array(1..));
        if is_open && (awaited.ends_attempt || failure.is_some()) {
            let is_aborted = attempt.kind == CommandKind::Exec && (code.is_some() || text == "nil");
            // A healthy server also aborts transactions and lacks scripts. `fail_unloaded` decides
            // later whether a `NOSCRIPT` was a failure.
            let healthy = if is_aborted || code == Some("NOSCRIPT") {
                AttemptOutcome::Declined
            } else if attempt.kind == CommandKind::OtherWrite
                && text.starts_with("-ERR unknown command")
            {
                // A request that the server does not know counts as no command.
                AttemptOutcome::Withdrawn
            } else {
                AttemptOutcome::Served
            };
            attempt.outcome = failure.unwrap_or(healthy);
            attempt.ended = self.now;
            attempt.deciding_request = request;
            self.note_outcome(id);
        }

        if self.is_late(number, held_until) {
            self.delays.entry(id).or_insert(held_until);
        }
    }

    /// Tells the detector of loops how an attempt has ended.
    fn note_outcome(&mut self, id: AttemptId) {
        let attempt = self.attempt(id);
        let kind = attempt.kind;

        if attempt.has_failed() {
            let action = RepeatedAction::Command(kind);
            self.note_refusal(action, attempt.request, attempt.deciding_request);
        } else if let Some(program) = self.connection(attempt.connection).program {
            self.loops.on_served(program, kind, self.now);
        }
    }

    /// Tells the detector of loops that `request` has failed with the reply to its part `refused`.
    fn note_refusal(
        &mut self,
        action: RepeatedAction,
        request: ExternalRequestId,
        refused: ExternalRequestId,
    ) {
        let connection = self.texts.connection_of(refused);
        let Some(program) = self.connection(connection).program else {
            return;
        };

        let reply = self.texts.reply(refused).unwrap_or_default();
        let refusal = Refusal {
            at: self.now,
            connection,
            requests: Some((request, refused)),
            is_loading: reply.starts_with("-LOADING"),
        };
        self.loops.on_refusal(program, action, refusal);
    }

    /// Counts an error or a redirect. Returns its outcome, unless it is the client's own mistake.
    fn count_failure(
        &mut self,
        connection: u32,
        reply: Reply,
        code: Option<&str>,
    ) -> Option<AttemptOutcome> {
        if let Reply::Redirect(redirect) = reply {
            self.connections[connection as usize].redirects += 1;
            self.redirects.push(redirect);
            return Some(AttemptOutcome::Redirected(self.redirects.len() as u32 - 1));
        }
        *self
            .error_replies
            .entry((connection, code?.to_owned()))
            .or_default() += 1;
        let Reply::Error(error) = reply else {
            return None;
        };
        (!USAGE_ERRORS.contains(&error))
            .then_some(AttemptOutcome::Failed(CommandOutcome::Error(error)))
    }

    /// Records whether the reply to a `WAIT` counts the copies that it asked for.
    pub(crate) fn on_wait_counted(&mut self, request: ExternalRequestId, is_satisfied: bool) {
        if let Some(wait) = self.waits.get_mut(&request) {
            wait.is_satisfied = Some(is_satisfied);
        }
    }
}
