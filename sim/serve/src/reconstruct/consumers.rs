//! Finds consumers that stopped after a failure.
//!
//! A consumer is a client that waits for a key in a blocking command, or subscribes to a channel. One
//! that stops sends nothing, so it has no failed or unfinished command that would show its outage.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::{Duration, Time};
use rebound_sim::client::{ClientId, CommandOutcome};
use rebound_sim::scenario::wire_evidence::{ClientStall, StallReason};
use rebound_sim::valkey::CommandKind;

use super::attempts::{NumberedAttempt, RequestAttempt, RequestAttemptOutcome, is_subscription};
use super::resends::MAX_RESEND_DELAY;
use crate::classify::first_key;
use crate::resp::Arg;
use crate::step::ServeEndReason;
use crate::transcript::{ClientTrafficTranscript, ConnectionCloseCause, TranscriptConnection};

/// The time after a wake-up within which a consumer sends the script that fetches its job.
const FETCH_DELAY: Duration = Duration::millis(20);

/// The commands that consume without blocking, apart from scripts.
const POLLS: [&str; 10] = [
    "lmove",
    "lmpop",
    "lpop",
    "rpop",
    "rpoplpush",
    "xread",
    "xreadgroup",
    "zmpop",
    "zpopmax",
    "zpopmin",
];

fn is_wait(attempt: &RequestAttempt) -> bool {
    attempt.kind.is_blocking_pop() || is_subscription(attempt.kind)
}

/// Returns the script or function that an attempt calls.
fn script<'a>(attempt: &RequestAttempt<'a>) -> Option<&'a Arg> {
    let is_script = matches!(
        attempt.kind,
        CommandKind::Eval | CommandKind::EvalShebang | CommandKind::FCall
    );
    attempt.args.get(1).filter(|_| is_script)
}

/// Returns the first stalled consumer of each client. `attempts` are in the order in which they began.
pub(super) fn find_stalled(
    transcript: &ClientTrafficTranscript,
    attempts: &[NumberedAttempt],
) -> Vec<ClientStall> {
    let mut consumers: BTreeMap<(ClientId, &Arg), Vec<NumberedAttempt>> = BTreeMap::new();
    let mut latest_wait = BTreeMap::new();
    for wait in attempts.iter().filter(|it| is_wait(it.attempt)) {
        if let Some(key) = first_key(wait.attempt.args) {
            consumers.entry((wait.client, key)).or_default().push(*wait);
            latest_wait.insert((wait.client, wait.attempt.kind), wait.attempt.begun.at);
        }
    }
    let mut stalled = BTreeMap::new();
    for (&(client, key), waits) in &consumers {
        let (first, last) = (waits[0], waits[waits.len() - 1]);
        // A key that is waited for once, such as that of one reply, is finished when the next begins.
        let latest = latest_wait[&(client, last.attempt.kind)];
        let is_superseded =
            first.number == last.number && latest.since(last.attempt.begun.at) > MAX_RESEND_DELAY;
        if !is_superseded && !stalled.contains_key(&client) {
            let consumer = ConsumerTraffic {
                transcript,
                attempts,
                key,
                waits,
                last,
            };
            stalled.extend(consumer.find_stall().map(|stall| (client, stall)));
        }
    }
    stalled.into_values().collect()
}

/// One client's waits for one key or channel, with the rest of the session.
struct ConsumerTraffic<'a> {
    transcript: &'a ClientTrafficTranscript,
    attempts: &'a [NumberedAttempt<'a>],
    key: &'a Arg,
    waits: &'a [NumberedAttempt<'a>],
    last: NumberedAttempt<'a>,
}

impl ConsumerTraffic<'_> {
    fn find_stall(&self) -> Option<ClientStall> {
        let (wait, since, what) = self.find_interruption()?;
        let until = self.present_until();
        if until.since(since) <= MAX_RESEND_DELAY || self.has_resumed(since) {
            return None;
        }
        let writable_at = self.own_attempts(since).find_map(|attempt| {
            let (ended, _) = attempt.ended?;
            (!attempt.has_failed() && !attempt.writes.is_empty()).then_some(ended.at)
        });
        let command = (wait.client, wait.number, wait.attempt.kind);
        let writable = writable_at.map_or(String::new(), |at| {
            format!(", although its process had a write served at {at}")
        });
        let description = format!(
            "It waited for \"{}\", and {what} at {since}. The consumer never resumed in the remaining {}{writable}.",
            self.key,
            until.since(since)
        );
        let mut stall = ClientStall::new(
            StallReason::NeverResumed,
            command,
            [since, until],
            description,
        );
        stall.writable_at = writable_at;
        Some(stall)
    }

    fn connection(&self, attempt: &RequestAttempt) -> &TranscriptConnection {
        self.transcript.connection(attempt.connection)
    }

    fn attempts_from(&self, time: Time) -> &[NumberedAttempt<'_>] {
        &self.attempts[self
            .attempts
            .partition_point(|it| it.attempt.begun.at < time)..]
    }

    /// Returns true for an attempt of the consumer's client or process.
    fn is_own(&self, other: &NumberedAttempt) -> bool {
        let process = self.connection(self.last.attempt).process;
        other.client == self.last.client
            || (process.is_some() && process == self.connection(other.attempt).process)
    }

    fn own_attempts(&self, from: Time) -> impl Iterator<Item = &RequestAttempt<'_>> {
        self.attempts_from(from)
            .iter()
            .filter(|it| self.is_own(it))
            .map(|it| it.attempt)
    }

    /// Returns the wait, the time and a description of a failure after which no wait succeeded.
    fn find_interruption(&self) -> Option<(NumberedAttempt<'_>, Time, String)> {
        let failed = self
            .waits
            .iter()
            .rev()
            .take_while(|it| it.attempt.has_failed());
        if let Some(first) = failed.last() {
            let (at, what) = describe_failure(first.attempt)?;
            return Some((*first, at, what));
        }
        let last = self.last.attempt;
        let ended = last.ended?.0.at;
        let closed = self.connection(last).closed;
        let lost = closed.filter(|(_, by)| *by == ConnectionCloseCause::Server);
        let lost = lost.map(|(moment, _)| (moment.at, "lost its connection".to_owned()));
        let (at, what) = if is_subscription(last.kind) {
            lost.filter(|_| !self.has_unsubscribed())?
        } else if self.waits.len() > 1 {
            // A loop can also break between two waits, as when it acknowledges a job.
            let is_soon = |at: Time| at.since(ended) <= MAX_RESEND_DELAY;
            let next = self.attempts_from(ended).iter().map(|it| it.attempt);
            next.take_while(|it| is_soon(it.begun.at))
                .filter(|it| it.connection == last.connection)
                .find_map(describe_failure)
                .map(|(at, what)| (at, format!("the work after that {what}")))
                .or(lost.filter(|(at, _)| is_soon(*at)))?
        } else {
            return None;
        };
        Some((self.last, at, what))
    }

    fn has_unsubscribed(&self) -> bool {
        let last = self.last.attempt;
        self.transcript.exchanges[last.calls[0].0 as usize..]
            .iter()
            .any(|it| {
                it.connection == last.connection
                    && matches!(
                        it.kind,
                        CommandKind::Unsubscribe | CommandKind::PUnsubscribe | CommandKind::Reset
                    )
                    && (it.args.len() == 1 || it.args.contains(self.key))
            })
    }

    /// Returns the last time at which the consumer's program is known to have been running.
    fn present_until(&self) -> Time {
        let program = self.connection(self.last.attempt).program_index();
        let mut exits = self.transcript.program_exits.iter();
        if let Some((_, at)) =
            exits.find(|(index, at)| Some(*index) == program && *at >= self.last.attempt.begun.at)
        {
            return *at;
        }
        if program.is_none() && self.transcript.end == Some(ServeEndReason::Left) {
            return self.transcript.latest.at;
        }
        let ends = self
            .own_attempts(Time::ZERO)
            .map(|it| self.transcript.end_of(self.connection(it)).at);
        ends.max().unwrap_or_default()
    }

    /// Returns true if the consumer, or a new client in its place, consumed after `since`.
    fn has_resumed(&self, since: Time) -> bool {
        let earlier = self
            .attempts
            .iter()
            .take_while(|it| it.attempt.begun.at < since);
        let old_clients: BTreeSet<ClientId> = earlier.map(|it| it.client).collect();
        let fetch = self.find_fetch_script();
        // A job that was under way may still end with a fetch.
        let is_fetch = |it: &RequestAttempt| {
            fetch.is_some() && script(it) == fetch && it.begun.at.since(since) > MAX_RESEND_DELAY
        };
        let later = self.attempts_from(since).iter();
        later
            .filter(|it| self.is_own(it) || !old_clients.contains(&it.client))
            .map(|it| it.attempt)
            .any(|it| {
                let polls = |name: &Arg| POLLS.iter().any(|poll| name.is_keyword(poll));
                let takes = is_wait(it) || it.args.first().is_some_and(polls);
                !it.has_failed() && (is_fetch(it) || (takes && it.args.contains(self.key)))
            })
    }

    /// Returns the script that follows most waits. A worker with a backlog calls it without waiting.
    fn find_fetch_script(&self) -> Option<&Arg> {
        let mut counts: BTreeMap<&Arg, usize> = BTreeMap::new();
        for (woken, _) in self.waits.iter().filter_map(|it| it.attempt.ended) {
            let next = self.own_attempts(woken.at).next();
            if let Some(script) = next
                .filter(|it| it.begun.at.since(woken.at) <= FETCH_DELAY)
                .and_then(script)
            {
                *counts.entry(script).or_default() += 1;
            }
        }
        counts
            .into_iter()
            .find_map(|(script, count)| (2 * count > self.waits.len()).then_some(script))
    }
}

/// Returns the time of an attempt's failure, and a phrase for it.
fn describe_failure(attempt: &RequestAttempt) -> Option<(Time, String)> {
    let (ended, outcome) = attempt.ended?;
    let code = outcome.to_command_outcome().code()?;
    Some(
        if outcome == RequestAttemptOutcome::Failed(CommandOutcome::TimedOut)
            && attempt.due < ended.at
        {
            (attempt.due, "had no reply when one was overdue".to_owned())
        } else {
            (ended.at, format!("failed with {code}"))
        },
    )
}
