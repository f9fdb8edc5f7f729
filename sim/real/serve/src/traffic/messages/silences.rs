//! Finds the periods in which messages were published, and a subscriber did not get them.
//!
//! Only a lost or late message begins a silence, so a subscriber to a quiet channel has none.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

use rebound_engine::{CompactSort, Duration, Time};
use rebound_sim::scenario::wire_evidence::SubscriberSilence;

use super::deliveries::{DeliveryLog, OwedMessage};
use super::subscribers::RealSubscriber;
use crate::traffic::resends::MAX_RESEND_DELAY;
use crate::traffic::unanswered::REPLY_TIME;

/// A shorter silence is reported only if it is its client's longest, as for other outages.
const NOTABLE_LENGTH: Duration = Duration::secs(1);

struct SilenceFinder<'a> {
    subscriber: &'a RealSubscriber<'a>,
    log: &'a DeliveryLog<'a>,
    /// A message that takes longer is late.
    allowed_delay: Duration,
}

/// Returns the silences of one subscriber in order of time.
pub(super) fn find(
    subscriber: &RealSubscriber<'_>,
    log: &DeliveryLog<'_>,
) -> Vec<SubscriberSilence> {
    let finder = SilenceFinder {
        subscriber,
        log,
        allowed_delay: allowed_delay(subscriber, log),
    };
    let overdue: Vec<OwedMessage> = log
        .messages
        .iter()
        .filter(|message| delay_of(message).is_none_or(|delay| delay > finder.allowed_delay))
        .copied()
        .collect();

    let mut silences = Vec::new();
    let mut remaining = &overdue[..];
    while let [first, ..] = remaining {
        let next_arrival = log.arrivals.partition_point(|at| *at <= first.published.at);
        let heard_at = first
            .delivered_at
            .or(log.arrivals.get(next_arrival).copied());
        let count = remaining
            .partition_point(|message| heard_at.is_none_or(|at| message.published.at < at));
        silences.push(finder.describe(&remaining[..count], heard_at));
        remaining = &remaining[count..];
    }
    silences.retain(|silence| !silence.period.is_empty());
    silences
}

/// Keeps the worst of the silences that a client had at one time, on any of its channels.
pub(super) fn select_notable(mut silences: Vec<SubscriberSilence>) -> Vec<SubscriberSilence> {
    let length = |silence: &SubscriberSilence| silence.period.end.since(silence.period.start);
    silences.compact_sort_by_key(|silence| Reverse(length(silence)));

    let mut kept: BTreeMap<_, Vec<Range<Time>>> = BTreeMap::new();
    silences.retain(|silence| {
        let longer = kept
            .entry((silence.client, silence.shard, silence.has_ended))
            .or_default();
        let is_distinct = !longer.iter().any(|period| overlap(period, &silence.period));
        let is_notable = longer.is_empty() || (is_distinct && length(silence) >= NOTABLE_LENGTH);
        if is_notable {
            longer.push(silence.period.clone());
        }
        is_notable
    });
    silences
}

fn overlap(one: &Range<Time>, other: &Range<Time>) -> bool {
    one.start < other.end && other.start < one.end
}

fn delay_of(message: &OwedMessage) -> Option<Duration> {
    Some(message.delivered_at?.since(message.published.at))
}

/// A message may cross slow links between nodes, so those before the first fault set the standard.
fn allowed_delay(subscriber: &RealSubscriber<'_>, log: &DeliveryLog<'_>) -> Duration {
    let facts = &subscriber.all.facts;
    let disturbed_at = facts.servers.disturbed_at.unwrap_or(Time::NEVER);
    let usual = log
        .messages
        .iter()
        .filter(|message| message.delivered_at.is_some_and(|at| at < disturbed_at))
        .filter_map(delay_of)
        .max()
        .unwrap_or_default();
    let latency = facts.healthy_latency(subscriber.first_attempt().connection);
    usual.times(2) + latency.max(REPLY_TIME)
}

impl SilenceFinder<'_> {
    /// Describes the wait for `overdue`, which are the messages before the delivery at `heard_at`.
    fn describe(&self, overdue: &[OwedMessage], heard_at: Option<Time>) -> SubscriberSilence {
        let subscriber = self.subscriber;
        let last = overdue[overdue.len() - 1].published;
        let recovered_at = if overdue.iter().any(|message| message.delivered_at.is_some()) {
            heard_at
        } else {
            self.recovery_after_loss(last.at, heard_at)
        };

        let until = recovered_at.unwrap_or_else(|| self.known_deaf_until(last.at));
        let mut period = self.start_before(overdue[0].published.at)..until;
        for interruption in subscriber.interruptions() {
            if overlap(&interruption, &period) {
                period = period.start.min(interruption.start)..period.end.max(interruption.end);
            }
        }

        let subscriptions = subscriber
            .parts
            .iter()
            .filter(|part| period.start <= part.until && part.since < period.end)
            .filter_map(|part| Some((part.since..part.until, subscriber.connection(part).node?)))
            .collect();
        let publisher = subscriber
            .all
            .connection_of(subscriber.all.facts.attempt(last.attempt));
        SubscriberSilence {
            client: subscriber.client(),
            shard: subscriber.shard(),
            period,
            has_ended: recovered_at.is_some() || self.has_moved_on(),
            subscriptions,
            publishing_node: publisher.node,
        }
    }

    /// Returns the start of a silence whose first message was accepted at `accepted_at`. A frozen or
    /// dead node accepts nothing, so a `PUBLISH` that hung at the subscriber's node counts too.
    fn start_before(&self, accepted_at: Time) -> Time {
        let all = self.subscriber.all;
        let arrivals = &self.log.arrivals;
        let earlier = &arrivals[..arrivals.partition_point(|at| *at <= accepted_at)];
        let last_heard = earlier
            .last()
            .copied()
            .unwrap_or(self.subscriber.parts[0].since);

        let sent = &self.log.channel.attempts;
        let first = sent.partition_point(|id| all.facts.attempt(*id).begun < last_heard);
        sent[first..]
            .iter()
            .map(|id| all.facts.attempt(*id))
            .take_while(|attempt| attempt.begun < accepted_at)
            .find(|attempt| {
                attempt.ended.since(attempt.begun) > self.allowed_delay
                    && all.connection_of(attempt).node == self.subscriber.node_at(attempt.begun)
            })
            .map_or(accepted_at, |attempt| attempt.begun)
    }

    /// Returns the end of a silence whose last message was lost. The time until the publisher next
    /// has something to say is not the subscriber's.
    fn recovery_after_loss(&self, lost_at: Time, heard_at: Option<Time>) -> Option<Time> {
        let renewed_at = self
            .subscriber
            .parts
            .iter()
            .map(|part| part.since)
            .find(|at| lost_at < *at);
        let Some(heard_at) = heard_at else {
            return renewed_at;
        };

        Some(match renewed_at {
            Some(at) if at <= heard_at => at,
            Some(_) | None if heard_at.since(lost_at) > MAX_RESEND_DELAY => lost_at,
            Some(_) | None => heard_at,
        })
    }

    /// Returns the last time at which a subscriber that never heard anything again is known to have
    /// been deaf. At a living node, it may have recovered after the publisher had stopped.
    fn known_deaf_until(&self, lost_at: Time) -> Time {
        let last = self.subscriber.last();
        if self.subscriber.death_during(last).is_some() {
            last.until
        } else {
            last.until
                .min(lost_at + self.subscriber.plan.checks.lost_message.within)
        }
    }

    /// Returns whether the client gave the channel up, and went on working. Unsubscribing at its
    /// exit is no recovery.
    fn has_moved_on(&self) -> bool {
        let RealSubscriber { plan, all, .. } = self.subscriber;
        let last = self.subscriber.last();
        if last.is_lost {
            return false;
        }

        if last.is_dropped {
            // A thread that dies closes its connection too, so only another message shows that it lives.
            all.facts.pubsub.subscriptions.iter().any(|other| {
                last.until <= other.since
                    && !other.received.is_empty()
                    && self.subscriber.client_of(other) == self.subscriber.client()
            })
        } else {
            let present_until = all.present_until(all.facts.attempt(last.attempt));
            last.until + MAX_RESEND_DELAY < present_until.min(plan.limits.load_until)
        }
    }
}
