//! Matches the messages that nodes accepted with those that reached a subscriber.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::{CompactSort, Duration, Time};

use crate::commands::matches_pattern;
use crate::observer::{AttemptId, AttemptOutcome, ObservedSubscription, SubscriptionKind};
use crate::resp::Arg;
use crate::traffic::commands::ClientCommands;
use crate::traffic::unanswered::REPLY_TIME;

/// One execution of a `PUBLISH`.
#[derive(Copy, Clone)]
pub(super) struct Publication {
    pub at: Time,
    pub attempt: AttemptId,
    /// The first attempt of its command, which all copies of a resent message share.
    pub original: AttemptId,
    content: u64,
}

/// The `PUBLISH` requests for one channel or pattern.
#[derive(Default)]
pub(super) struct ChannelTraffic {
    /// All of them, in the order in which they were sent.
    pub attempts: Vec<AttemptId>,
    /// Those that a node accepted, in that order.
    accepted: Vec<Publication>,
}

impl ChannelTraffic {
    pub(super) fn of(all: &ClientCommands, target: &(SubscriptionKind, Arg)) -> ChannelTraffic {
        let facts = &all.facts;
        let publishes = &facts.pubsub.publishes;
        let lists: Vec<_> = if let (SubscriptionKind::Pattern, pattern) = target {
            let matching = publishes.iter().filter(|((kind, channel), _)| {
                *kind == SubscriptionKind::Channel && matches_pattern(pattern, channel)
            });
            matching.map(|(_, list)| list).collect()
        } else {
            publishes.get(target).into_iter().collect()
        };

        let mut traffic = ChannelTraffic::default();
        for publish in lists.into_iter().flatten() {
            traffic.attempts.push(publish.attempt);
            let attempt = facts.attempt(publish.attempt);
            let reply = facts.texts.reply(attempt.request);
            let is_error = reply.is_some_and(|reply| reply.starts_with('-'));
            if attempt.was_executed() && attempt.outcome != AttemptOutcome::Declined && !is_error {
                traffic.accepted.push(Publication {
                    at: attempt.executed,
                    attempt: publish.attempt,
                    original: all
                        .command_of(publish.attempt)
                        .map_or(publish.attempt, |command| command.first),
                    content: publish.content,
                });
            }
        }
        traffic.attempts.sort_unstable();
        traffic.accepted.compact_sort_by_key(|message| message.at);
        traffic
    }

    /// Returns the messages that nodes accepted after `since`, up to and including `until`.
    pub(super) fn accepted_between(&self, since: Time, until: Time) -> &[Publication] {
        let later = &self.accepted[self.accepted.partition_point(|message| message.at <= since)..];
        &later[..later.partition_point(|message| message.at <= until)]
    }
}

/// A publication that a subscriber got, or should have got.
#[derive(Copy, Clone)]
pub(super) struct OwedMessage {
    pub published: Publication,
    pub delivered_at: Option<Time>,
}

/// The messages of one subscriber.
pub(super) struct DeliveryLog<'a> {
    pub channel: &'a ChannelTraffic,
    /// In order of publication.
    pub messages: Vec<OwedMessage>,
    /// The times of all deliveries, in order.
    pub arrivals: Vec<Time>,
    /// True if it got a message that no real client had published.
    pub has_other_publisher: bool,
}

impl<'a> DeliveryLog<'a> {
    /// `parts` are a subscription and its renewals, and `within` is the time that a message may take.
    pub(super) fn new(
        parts: &[&ObservedSubscription],
        channel: &'a ChannelTraffic,
        within: Duration,
    ) -> Self {
        let since = parts[0].since;
        let last = parts[parts.len() - 1];
        let candidates =
            channel.accepted_between(Time(since.0.saturating_sub(within.0)), last.until + within);
        let mut messages: Vec<_> = candidates
            .iter()
            .map(|&published| OwedMessage {
                published,
                delivered_at: None,
            })
            .collect();
        let mut received: Vec<_> = parts.iter().flat_map(|part| &part.received).collect();
        received.sort_unstable();

        // Each delivery belongs to the latest message with its content that had been published.
        let mut undelivered: BTreeMap<u64, Vec<usize>> = BTreeMap::new();
        let mut upcoming = candidates.iter().enumerate().peekable();
        let mut has_other_publisher = false;
        for (arrival, content) in &received {
            while let Some((index, message)) =
                upcoming.next_if(|(_, message)| message.at <= *arrival)
            {
                undelivered.entry(message.content).or_default().push(index);
            }
            let alike = undelivered.get_mut(content);
            // A message without an observed `PUBLISH` has another source, such as a script.
            has_other_publisher |= alike.is_none();
            if let Some(index) = alike.and_then(Vec::pop) {
                messages[index].delivered_at = Some(*arrival);
            }
        }

        // A node that wakes up may execute a `PUBLISH` whose resend was delivered long ago.
        let mut delivered = BTreeSet::new();
        messages.retain(|message| {
            if message.delivered_at.is_some() {
                delivered.insert(message.published.original);
                return true;
            }
            !delivered.contains(&message.published.original)
        });

        // A message near the end may still have been on its way, unless the one before it was lost.
        let mut follows_loss = false;
        messages.retain(|message| {
            let at = message.published.at;
            let allowed = if follows_loss {
                within.min(REPLY_TIME)
            } else {
                within
            };
            let is_due = since < at && (at + allowed <= last.until || at < last.since);
            follows_loss = is_due && message.delivered_at.is_none() && last.since <= at;
            is_due || message.delivered_at.is_some()
        });

        DeliveryLog {
            channel,
            messages,
            arrivals: received.iter().map(|(at, _)| *at).collect(),
            has_other_publisher,
        }
    }
}
