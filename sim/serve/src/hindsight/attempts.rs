//! Attempts: each time that a client sent something that its application wanted.

use std::collections::BTreeMap;
use std::ops::Range;

use rebound_sim::client::CommandOutcome;
use rebound_sim::valkey::{CallId, CommandKind, ErrorKind, Redirect, Reply};

use crate::resp::Word;
use crate::transcript::{Closer, Moment, Subscription, Transcript};

/// A request about data, a whole transaction, or the subscription to a channel.
#[derive(Debug)]
pub(super) struct Attempt<'a> {
    pub connection: u32,
    pub calls: Vec<CallId>,
    pub kind: CommandKind,
    /// By which it is known when it comes again. A transaction may be given up halfway, so it is
    /// known by its first command.
    pub words: &'a [Word],
    pub channel: u32,
    pub begun: Moment,
    /// None if it still waited when its client or the session ended.
    pub ended: Option<(Moment, Fate)>,
    pub writes: Range<u32>,
}

impl Attempt<'_> {
    pub(super) fn has_failed(&self) -> bool {
        self.ended.is_some_and(|(_, fate)| fate != Fate::Served)
    }

    /// Whether it still waited when a later one began.
    pub(super) fn overlaps(&self, later: &Attempt) -> bool {
        self.ended.is_none_or(|(ended, _)| ended > later.begun)
    }
}

/// What an attempt came to.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    Served,
    Redirected(Redirect),
    Failed(CommandOutcome),
}

impl Fate {
    /// What a client would meet without a failover, too, counts as served.
    fn of(reply: Reply) -> Fate {
        use ErrorKind::{
            Arity, CrossSlot, ExecAbort, MultiInTransaction, NotInTransaction, SubscriberContext,
            SubscriberContextUnsharded, UnknownCommand, WatchInTransaction,
        };
        const OWN_MISTAKES: [ErrorKind; 9] = [
            Arity,
            CrossSlot,
            ExecAbort,
            MultiInTransaction,
            NotInTransaction,
            SubscriberContext,
            SubscriberContextUnsharded,
            UnknownCommand,
            WatchInTransaction,
        ];
        if let Reply::Redirect(redirect) = reply {
            Fate::Redirected(redirect)
        } else if let Reply::Error(error) = reply
            && !OWN_MISTAKES.contains(&error)
        {
            Fate::Failed(CommandOutcome::Error(error))
        } else {
            Fate::Served
        }
    }
}

/// All attempts, in the order in which they began.
pub(super) fn attempts(transcript: &Transcript) -> Vec<Attempt<'_>> {
    use CommandKind::{Discard, Exec, Multi, Reset};
    let mut attempts = Vec::new();
    let mut transactions: BTreeMap<u32, Vec<CallId>> = BTreeMap::new();
    for (call, exchange) in (0..).map(CallId).zip(&transcript.exchanges) {
        let on = exchange.connection;
        if let Some(calls) = transactions.get_mut(&on) {
            calls.push(call);
            if matches!(exchange.kind, Exec | Discard | Reset) {
                attempts.extend(
                    transactions
                        .remove(&on)
                        .map(|calls| attempt(transcript, calls, Exec)),
                );
            }
        } else if exchange.kind == Multi && exchange.error_code().is_none() {
            transactions.insert(on, vec![call]);
        } else if exchange.is_about_data() {
            attempts.push(attempt(transcript, vec![call], exchange.kind));
        }
    }
    attempts.extend(
        transactions
            .into_values()
            .map(|calls| attempt(transcript, calls, Exec)),
    );
    for &(moment, _, what) in &transcript.subscriptions {
        if let Subscription::Joined(channel, call) = what {
            attempts.push(Attempt {
                channel,
                ended: Some((moment, Fate::Served)),
                ..attempt(transcript, vec![call], CommandKind::Subscribe)
            });
        }
    }
    attempts.sort_by_key(|attempt| attempt.begun);
    attempts
}

fn attempt(transcript: &Transcript, calls: Vec<CallId>, kind: CommandKind) -> Attempt<'_> {
    let exchanges = || calls.iter().map(|call| transcript.exchange(*call));
    let first = transcript.exchange(calls[0]);
    let last = exchanges().next_back().unwrap_or(first);
    let connection = transcript.connection(first.connection);
    let mut fates = exchanges().filter_map(|exchange| Some(Fate::of(exchange.answer?.1)));
    let trouble = fates.find(|fate| *fate != Fate::Served);
    let lost = |outcome| trouble.unwrap_or(Fate::Failed(outcome));
    let ended = match (last.answer, connection.closed) {
        // 8.0.0-rc1 runs what is left of a transaction after a redirect: nothing, as a rule.
        (Some((moment, Reply::Array(1..))), _) => Some((moment, Fate::Served)),
        (Some((moment, reply)), _) if trouble.is_some() || reply != Reply::Queued => {
            Some((moment, trouble.unwrap_or(Fate::Served)))
        }
        (_, Some((moment, Closer::Server))) => Some(if connection.is_connected {
            (moment, lost(CommandOutcome::Disconnected))
        } else {
            (moment, lost(CommandOutcome::Unreachable))
        }),
        // Closing the connection is the usual way to end a blocking pop.
        (None, Some((moment, Closer::Client))) if !kind.is_blocking_pop() => {
            Some((moment, lost(CommandOutcome::TimedOut)))
        }
        (_, Some((_, Closer::Client | Closer::End)) | None) => None,
    };
    let writes = exchanges().map(|exchange| exchange.writes.clone());
    let writes = writes.filter(|writes| !writes.is_empty());
    Attempt {
        connection: first.connection,
        kind,
        words: &exchanges().nth(1).unwrap_or(first).words,
        channel: 0,
        begun: first.sent,
        ended,
        writes: writes
            .reduce(|one, next| one.start..next.end)
            .unwrap_or(0..0),
        calls,
    }
}
