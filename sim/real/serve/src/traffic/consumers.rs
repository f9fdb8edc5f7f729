//! Finds consumers that stopped after a failure.
//!
//! A consumer is a client that waits for a key in a blocking command, or subscribes to a channel. One
//! that stops sends nothing, so it has no failed or unfinished command that would show its outage.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::{Duration, Time};
use rebound_sim::client::CommandOutcome;
use rebound_sim::results::ReadOrWrite;
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::wire_evidence::{ClientStall, StallReason};
use rebound_sim::trace::ClientOutage;

use super::commands::ClientCommands;
use super::outages::shard_of;
use super::resends::MAX_RESEND_DELAY;
use super::subjects;
use super::unanswered::was_blocked;
use crate::classify::is_subscription;
use crate::observer::{AttemptId, AttemptOutcome, RequestAttempt};
use crate::resp::Arg;

/// The time after a wake-up within which a consumer sends the script that fetches its job.
pub(super) const FETCH_DELAY: Duration = Duration::millis(20);

/// Returns the first stalled consumer of each client, and then those that resumed late, each with
/// its outage.
pub(super) fn find_stalled(plan: &Plan, all: &ClientCommands) -> Vec<(ClientOutage, ClientStall)> {
    let facts = &all.facts;

    // Group the waits by client and key.
    let mut consumers: BTreeMap<(usize, &Arg), Vec<AttemptId>> = BTreeMap::new();
    let mut latest_wait = BTreeMap::new();
    for (id, wait) in (0..)
        .zip(&facts.attempts)
        .filter(|(_, attempt)| attempt.is_wait())
    {
        for key in facts.consumed_keys(wait) {
            consumers
                .entry((all.owner_of(wait), key))
                .or_default()
                .push(id);
        }
        latest_wait.insert((all.owner_of(wait), wait.kind), wait.begun);
    }

    // Index the end of each lost subscription by its attempt and channel.
    let lost = facts
        .pubsub
        .subscriptions
        .iter()
        .filter(|subscription| subscription.is_lost);
    let losses: BTreeMap<_, _> = lost
        .map(|lost| ((lost.attempt, &lost.target.1), lost.until))
        .collect();

    let mut stalled = BTreeMap::new();
    let mut late = BTreeMap::new();
    for (&(client, key), waits) in &consumers {
        for (outage, stall) in find_late(plan, all, key, waits) {
            // One pop can wait for several keys.
            late.entry((client, outage.since))
                .or_insert((outage, stall));
        }

        let last_id = waits[waits.len() - 1];
        let last = facts.attempt(last_id);
        // A key that is waited for once, such as that of one reply, is finished when the next begins.
        let is_only_wait = all
            .command_of(last_id)
            .is_some_and(|command| command.first == waits[0]);
        let is_superseded =
            is_only_wait && latest_wait[&(client, last.kind)].since(last.begun) > MAX_RESEND_DELAY;
        if !is_superseded && !stalled.contains_key(&client) {
            let unsubscribed_at = losses.get(&(last_id, key)).copied();
            let consumer = ConsumerTraffic {
                all,
                key,
                waits,
                last,
                unsubscribed_at,
            };
            if let Some(stall) = consumer.find_stall(plan) {
                stalled.insert(client, stall);
            }
        }
    }

    stalled.into_values().chain(late.into_values()).collect()
}

/// Returns the unusually long pauses after a failed pop, during which the shard served other
/// commands of the process. Those end the client's outage, but not the consumer's.
fn find_late(
    plan: &Plan,
    all: &ClientCommands,
    key: &Arg,
    waits: &[AttemptId],
) -> Vec<(ClientOutage, ClientStall)> {
    let pairs = waits
        .windows(2)
        .map(|ids| [ids[0], ids[1]].map(|id| all.facts.attempt(id)));
    let pause = |[last, next]: [&RequestAttempt; 2]| next.begun.since(last.ended);
    let served = pairs.clone().filter(|[last, _]| last.is_served());
    // The shortest pause is the period of a polling loop. Longer ones are the work on jobs.
    let usual = served.map(pause).min().unwrap_or_default();

    let late = pairs.enumerate().filter(|&(_, [last, next])| {
        last.has_failed() && was_blocked(next) && pause([last, next]) > usual + MAX_RESEND_DELAY
    });
    late.filter_map(|(index, [last, _])| {
        let consumer = ConsumerTraffic {
            all,
            key,
            waits: &waits[..=index],
            last,
            unsubscribed_at: None,
        };
        consumer.find_late_resumption(plan)
    })
    .collect()
}

/// One client's waits for one key or channel, with the rest of the run.
struct ConsumerTraffic<'a> {
    all: &'a ClientCommands,
    key: &'a Arg,
    waits: &'a [AttemptId],
    last: &'a RequestAttempt,
    /// The time at which a server or the network ended its last subscription.
    unsubscribed_at: Option<Time>,
}

impl ConsumerTraffic<'_> {
    /// Returns the outage of a consumer that was interrupted and never resumed.
    fn find_stall(&self, plan: &Plan) -> Option<(ClientOutage, ClientStall)> {
        let (wait, since, what) = self.find_interruption()?;
        let until = self.all.present_until(self.last);
        // A program may stop its consumers once the load has ended.
        let remaining = until.min(plan.limits.load_until).since(since);
        if remaining <= MAX_RESEND_DELAY || self.resumed_at(since).is_some() {
            return None;
        }

        let write = self
            .own_attempts(since)
            .find(|attempt| attempt.is_served() && !attempt.writes.is_empty());
        let writable = write.map_or(String::new(), |write| {
            format!(
                ", although its process had a write served at {}",
                write.ended
            )
        });
        let description = format!(
            "The client waited for \"{}\", and {what} at {since}. The consumer never resumed in the remaining {}{writable}.",
            self.key,
            until.since(since)
        );

        let command @ (client, _, kind) = self.all.identify(self.all.command_of(wait)?);
        let mut stall = ClientStall::new(
            StallReason::NeverResumed,
            command,
            [since, until],
            description,
        );
        stall.writable_at = write.map(|write| write.ended);
        let shard = shard_of(plan, self.last);
        let mut outage =
            ClientOutage::new(client, ReadOrWrite::of(kind), shard, [since, until], false);
        outage.of_consumer = true;
        subjects::narrow(plan, self.all, &mut outage, wait);
        Some((outage, stall))
    }

    /// Returns the outage of a consumer that resumed long after its shard served its process again.
    fn find_late_resumption(&self, plan: &Plan) -> Option<(ClientOutage, ClientStall)> {
        let (wait, since, what) = self.find_interruption()?;
        let until = self.resumed_at(since)?;
        let shard = shard_of(plan, self.last);
        let served = self
            .own_attempts(self.last.ended)
            .find(|attempt| attempt.is_served() && shard_of(plan, attempt) == shard)?;
        // Until `MAX_RESEND_DELAY` has passed, the library may just be backing off.
        if until.since(served.ended) <= MAX_RESEND_DELAY {
            return None;
        }

        let description = format!(
            "The client waited for \"{}\", and {what} at {since}. The consumer resumed only after {}, although its process was served at {}.",
            self.key,
            until.since(since),
            served.ended
        );

        let command @ (client, _, kind) = self.all.identify(self.all.command_of(wait)?);
        let mut stall = ClientStall::new(
            StallReason::NoConnection,
            command,
            [since, until],
            description,
        );
        stall.has_ended = true;
        stall.writable_at = (!served.writes.is_empty()).then_some(served.ended);

        let mut outage =
            ClientOutage::new(client, ReadOrWrite::of(kind), shard, [since, until], true);
        outage.of_consumer = true;
        subjects::narrow(plan, self.all, &mut outage, wait);
        Some((outage, stall))
    }

    /// Returns the attempts of all clients that began before `time`, and the others.
    fn split_attempts(&self, time: Time) -> (&[RequestAttempt], &[RequestAttempt]) {
        let attempts = &self.all.facts.attempts;
        attempts.split_at(attempts.partition_point(|attempt| attempt.begun < time))
    }

    /// Returns true for an attempt of the consumer's client or process.
    fn is_own(&self, other: &RequestAttempt) -> bool {
        let process = self.all.connection_of(self.last).process;
        self.all.owner_of(other) == self.all.owner_of(self.last)
            || (process.is_some() && process == self.all.connection_of(other).process)
    }

    fn own_attempts(&self, from: Time) -> impl Iterator<Item = &RequestAttempt> {
        self.split_attempts(from)
            .1
            .iter()
            .filter(|attempt| self.is_own(attempt))
    }

    /// Returns the wait, the time and a description of a failure after which no wait succeeded.
    fn find_interruption(&self) -> Option<(AttemptId, Time, String)> {
        let facts = &self.all.facts;
        let last = self.last;

        let mut failed = self
            .waits
            .iter()
            .rev()
            .take_while(|id| facts.attempt(**id).has_failed());
        // A pop that a node has blocked shows that the consumer was working until that one failed.
        let earliest = failed.clone().last();
        let blocked = failed.find(|id| was_blocked(facts.attempt(**id)));
        if let Some(&first) = blocked.or(earliest) {
            let (at, what) = self.describe_failure(facts.attempt(first))?;
            return Some((first, at, what));
        }

        let (at, what) = if is_subscription(last.kind) {
            (self.unsubscribed_at?, "lost its subscription".to_owned())
        } else if self.waits.len() > 1 && last.is_served() {
            // A loop can also break between two waits, as when it acknowledges a job.
            // `MAX_RESEND_DELAY` is the longest expected backoff of a library.
            let is_soon = |at: &Time| at.since(last.ended) <= MAX_RESEND_DELAY;
            let lost_at = self.all.connection_of(last).lost_at().filter(is_soon);
            let next = self.split_attempts(last.ended).1.iter();
            next.take_while(|attempt| is_soon(&attempt.begun))
                .filter(|attempt| attempt.connection == last.connection)
                .find_map(|attempt| self.describe_failure(attempt))
                .map(|(at, what)| (at, format!("the work after that {what}")))
                .or(lost_at.map(|at| (at, "lost its connection".to_owned())))?
        } else {
            return None;
        };
        Some((*self.waits.last()?, at, what))
    }

    /// Returns when the consumer, or a new client in its place, first consumed after `since`.
    fn resumed_at(&self, since: Time) -> Option<Time> {
        let (earlier, later) = self.split_attempts(since);
        let old_clients: BTreeSet<usize> = earlier
            .iter()
            .map(|attempt| self.all.owner_of(attempt))
            .collect();

        let fetch = if is_subscription(self.last.kind) {
            None
        } else {
            self.find_fetch_script()
        };
        let resumed = later.iter().find(|attempt| {
            // A job that was under way may still end with a fetch.
            let is_fetch = fetch.is_some()
                && attempt.script() == fetch
                && attempt.begun.since(since) > MAX_RESEND_DELAY;
            let is_same_or_new_client =
                self.is_own(attempt) || !old_clients.contains(&self.all.owner_of(attempt));
            is_same_or_new_client
                && !attempt.has_failed()
                && (is_fetch || self.all.facts.consumed_keys(attempt).contains(self.key))
        });
        resumed.map(|attempt| attempt.begun)
    }

    /// Returns the script that follows most waits. A worker with a backlog calls it without waiting.
    fn find_fetch_script(&self) -> Option<u32> {
        let mut counts: BTreeMap<u32, usize> = BTreeMap::new();
        for woken in self
            .waits
            .iter()
            .map(|id| self.all.facts.attempt(*id).ended)
        {
            let next = self.own_attempts(woken).next();
            if let Some(script) = next
                .filter(|next| next.begun.since(woken) <= FETCH_DELAY)
                .and_then(RequestAttempt::script)
            {
                *counts.entry(script).or_default() += 1;
            }
        }
        counts
            .into_iter()
            .find_map(|(script, count)| (2 * count > self.waits.len()).then_some(script))
    }

    /// Returns the time of an attempt's failure, and a phrase for it.
    fn describe_failure(&self, attempt: &RequestAttempt) -> Option<(Time, String)> {
        let due = self.all.connection_of(attempt).held_until;
        if let AttemptOutcome::Redirected(_) = attempt.outcome {
            Some((attempt.ended, "was redirected".to_owned()))
        } else if attempt.outcome == AttemptOutcome::Failed(CommandOutcome::TimedOut)
            && due < attempt.ended
        {
            Some((due, "had no reply when one was overdue".to_owned()))
        } else if let AttemptOutcome::Failed(outcome) = attempt.outcome {
            Some((attempt.ended, format!("failed with {}", outcome.code()?)))
        } else {
            None
        }
    }
}
