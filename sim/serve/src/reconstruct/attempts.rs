//! Extracts from real clients' recorded traffic each attempt to execute a command: its first
//! sending or a retry.

use std::collections::BTreeMap;
use std::ops::Range;

use rebound_engine::{CompactSort, Duration, Time};
use rebound_sim::client::{ClientId, CommandOutcome};
use rebound_sim::valkey::{CommandKind, ErrorKind, ExternalRequestId, Redirect, Reply};

use crate::classify::blocking_limit;
use crate::commands::ServerKind;
use crate::resp::Arg;
use crate::transcript::{
    ClientTrafficTranscript, ConnectionCloseCause, SubscriptionEvent, TranscriptPosition,
};

/// The time within which a reply may still be on its way when its client exits.
const REPLY_TIME: Duration = Duration::millis(50);
/// The time by which a server may overrun the timeout of a blocking command, at the lowest `hz`.
const TIMEOUT_RESOLUTION: Duration = Duration::secs(1);
/// A connection that closes within this time of its program's last one closes because of the exit.
const EXIT_TIME: Duration = Duration::secs(1);

/// A data request, a whole transaction, or a subscription to one channel.
#[derive(Debug)]
pub(super) struct RequestAttempt<'a> {
    pub connection: u32,
    pub calls: Vec<ExternalRequestId>,
    pub kind: CommandKind,
    /// The arguments that identify a resend. For a transaction they are those of its first queued
    /// command, since it may be abandoned halfway.
    pub args: &'a [Arg],
    pub channel: u32,
    pub begun: TranscriptPosition,
    /// The time by which a healthy server would have answered.
    pub due: Time,
    /// `None` if the attempt was still waiting when its client or the session ended.
    pub ended: Option<(TranscriptPosition, RequestAttemptOutcome)>,
    pub writes: Range<u32>,
}

impl RequestAttempt<'_> {
    pub(super) fn last_call(&self) -> ExternalRequestId {
        self.calls[self.calls.len() - 1]
    }

    pub(super) fn has_failed(&self) -> bool {
        self.ended
            .is_some_and(|(_, outcome)| outcome != RequestAttemptOutcome::Served)
    }

    /// Returns true if this attempt was still waiting when `later` began.
    pub(super) fn overlaps(&self, later: &RequestAttempt) -> bool {
        self.ended.is_none_or(|(ended, _)| ended > later.begun)
    }
}

/// An attempt with its client and the number of its command.
#[derive(Copy, Clone)]
pub(super) struct NumberedAttempt<'a> {
    pub client: ClientId,
    pub number: u32,
    pub attempt: &'a RequestAttempt<'a>,
}

/// The outcome of an attempt.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum RequestAttemptOutcome {
    Served,
    Redirected(Redirect),
    Failed(CommandOutcome),
}

impl RequestAttemptOutcome {
    /// Returns the outcome of a command whose last attempt ended like this.
    pub(super) fn to_command_outcome(self) -> CommandOutcome {
        match self {
            RequestAttemptOutcome::Served => CommandOutcome::Served,
            RequestAttemptOutcome::Redirected(_) => CommandOutcome::Redirect,
            RequestAttemptOutcome::Failed(outcome) => outcome,
        }
    }

    /// Classifies a reply. An error that would occur without a failover too counts as served.
    fn of(reply: Reply) -> RequestAttemptOutcome {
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
        if let Reply::Redirect(redirect) = reply {
            RequestAttemptOutcome::Redirected(redirect)
        } else if let Reply::Error(error) = reply
            && !USAGE_ERRORS.contains(&error)
        {
            RequestAttemptOutcome::Failed(CommandOutcome::Error(error))
        } else {
            RequestAttemptOutcome::Served
        }
    }
}

/// Returns all attempts in the order in which they began.
pub(super) fn collect_attempts(transcript: &ClientTrafficTranscript) -> Vec<RequestAttempt<'_>> {
    use CommandKind::{Discard, Exec, Multi, Reset};
    let deadlines = reply_deadlines(transcript);
    let mut attempts = Vec::new();
    let mut transactions: BTreeMap<u32, Vec<ExternalRequestId>> = BTreeMap::new();
    for (call, exchange) in (0..).map(ExternalRequestId).zip(&transcript.exchanges) {
        let conn = exchange.connection;
        if let Some(calls) = transactions.get_mut(&conn) {
            calls.push(call);
            if matches!(exchange.kind, Exec | Discard | Reset) {
                let finished = transactions.remove(&conn);
                attempts.extend(
                    finished.map(|calls| build_attempt(transcript, &deadlines, calls, Exec)),
                );
            }
        } else if exchange.kind == Multi && exchange.error_code().is_none() {
            transactions.insert(conn, vec![call]);
        } else if exchange.is_data_command() {
            attempts.push(build_attempt(
                transcript,
                &deadlines,
                vec![call],
                exchange.kind,
            ));
        } else if is_subscription(exchange.kind)
            && (exchange.kind != CommandKind::Subscribe || transcript.subscriptions.is_empty())
            && transcript.connection(conn).server_kind == ServerKind::Node
            && exchange.answer.is_some()
            && exchange.error_code().is_none()
        {
            // Only plain channels on the model have subscription events.
            attempts.push(build_attempt(
                transcript,
                &deadlines,
                vec![call],
                exchange.kind,
            ));
        }
    }
    let unfinished = transactions.into_values();
    attempts.extend(unfinished.map(|calls| build_attempt(transcript, &deadlines, calls, Exec)));
    for &(moment, _, what) in &transcript.subscriptions {
        if let SubscriptionEvent::Joined(channel, call) = what {
            attempts.push(RequestAttempt {
                channel,
                ended: Some((moment, RequestAttemptOutcome::Served)),
                ..build_attempt(transcript, &deadlines, vec![call], CommandKind::Subscribe)
            });
        }
    }
    end_abandoned(transcript, &mut attempts);
    attempts.compact_sort_by_key(|attempt| attempt.begun);
    attempts
}

/// Ends the waiting attempts whose connection closed although their program went on or restarted.
fn end_abandoned(transcript: &ClientTrafficTranscript, attempts: &mut Vec<RequestAttempt>) {
    let mut last_close: BTreeMap<Option<usize>, Time> = BTreeMap::new();
    for connection in &transcript.connections {
        let latest = last_close.entry(connection.program_index()).or_default();
        *latest = transcript.end_of(connection).at.max(*latest);
    }
    attempts.retain_mut(|attempt| {
        let connection = transcript.connection(attempt.connection);
        let closed = transcript.end_of(connection);
        if attempt.ended.is_some()
            || last_close[&connection.program_index()].since(closed.at) <= EXIT_TIME
        {
            return true;
        }
        let last = transcript.exchange(attempt.last_call());
        let gave_up = matches!(connection.closed, Some((_, ConnectionCloseCause::Client)))
            || closed.at > attempt.due;
        // Closing the connection is the usual way to cancel a blocking pop.
        let outcome = if attempt.kind.is_blocking_pop()
            && last.has_reached_server
            && closed.at <= attempt.due
        {
            RequestAttemptOutcome::Served
        } else if gave_up && last.answer.is_none() {
            RequestAttemptOutcome::Failed(CommandOutcome::TimedOut)
        } else {
            // The program was killed or left a transaction open, so no application saw an outcome.
            return false;
        };
        attempt.ended = Some((closed, outcome));
        true
    });
}

pub(super) fn is_subscription(kind: CommandKind) -> bool {
    kind.subscribes() || kind == CommandKind::PSubscribe
}

/// Returns for each request the time by which a healthy server would have answered it. A request
/// waits for a blocking command before it on its connection.
fn reply_deadlines(transcript: &ClientTrafficTranscript) -> Vec<Time> {
    let mut busy_until = vec![Time::ZERO; transcript.connections.len()];
    let after = |time: Time, wait: Duration| Time(time.0.saturating_add(wait.0));
    let deadlines = transcript.exchanges.iter().map(|exchange| {
        let busy_until = &mut busy_until[exchange.connection as usize];
        let start = exchange.sent.at.max(*busy_until);
        let end = match blocking_limit(exchange.kind, &exchange.args) {
            Some(Duration::ZERO) => start,
            Some(limit) => after(start, limit + TIMEOUT_RESOLUTION),
            None => Time::NEVER,
        };
        *busy_until = exchange.answer.map_or(end, |(moment, _)| moment.at);
        after(end, REPLY_TIME)
    });
    deadlines.collect()
}

fn build_attempt<'a>(
    transcript: &'a ClientTrafficTranscript,
    deadlines: &[Time],
    calls: Vec<ExternalRequestId>,
    kind: CommandKind,
) -> RequestAttempt<'a> {
    let due = deadlines[calls[calls.len() - 1].0 as usize];
    let exchanges = || calls.iter().map(|call| transcript.exchange(*call));
    let first = transcript.exchange(calls[0]);
    let last = exchanges().next_back().unwrap_or(first);
    let connection = transcript.connection(first.connection);
    let mut outcomes =
        exchanges().filter_map(|exchange| Some(RequestAttemptOutcome::of(exchange.answer?.1)));
    let trouble = outcomes.find(|outcome| *outcome != RequestAttemptOutcome::Served);
    let lost = |outcome| trouble.unwrap_or(RequestAttemptOutcome::Failed(outcome));
    // A program that exits has not timed out, however long it has waited.
    let is_exit = |closed: Time| {
        transcript.program_exits.iter().any(|(program, at)| {
            Some(*program) == connection.program_index()
                && (closed..closed + REPLY_TIME).contains(at)
        })
    };
    let ended = match (last.answer, connection.closed) {
        // 8.0.0-rc1 executes the rest of a transaction after a redirect, which is usually nothing.
        (Some((moment, Reply::Array(1..))), _) => Some((moment, RequestAttemptOutcome::Served)),
        (Some((moment, reply)), _) if trouble.is_some() || reply != Reply::Queued => {
            Some((moment, trouble.unwrap_or(RequestAttemptOutcome::Served)))
        }
        (_, Some((moment, ConnectionCloseCause::Server))) => Some(if connection.is_connected {
            (moment, lost(CommandOutcome::Disconnected))
        } else {
            (moment, lost(CommandOutcome::Unreachable))
        }),
        (None, Some((moment, ConnectionCloseCause::Client)))
            if moment.at > due && !is_exit(moment.at) =>
        {
            Some((moment, lost(CommandOutcome::TimedOut)))
        }
        (_, Some((_, ConnectionCloseCause::Client | ConnectionCloseCause::End)) | None) => None,
    };
    let writes = exchanges().map(|exchange| exchange.writes.clone());
    let writes = writes.filter(|writes| !writes.is_empty());
    RequestAttempt {
        connection: first.connection,
        kind,
        args: &exchanges().nth(1).unwrap_or(first).args,
        channel: 0,
        begun: first.sent,
        due,
        ended,
        writes: writes
            .reduce(|one, next| one.start..next.end)
            .unwrap_or(0..0),
        calls,
    }
}
