//! Finds the messages that a node accepted and a real subscriber did not receive.
//!
//! A client that subscribes again after a failure is owed the messages in between, as a modelled
//! one is. One that unsubscribes, or never comes back, is owed none afterwards.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::{CompactSort, Time};
use rebound_sim::check::RawFinding;
use rebound_sim::observed::{Attribution, Demand, FailureKind, UnservedRequest};
use rebound_sim::results::{Cause, ReadOrWrite};
use rebound_sim::scenario::{Plan, QuotedName};
use rebound_sim::text::grouped;
use rebound_sim::trace::ClientOutage;

use super::commands::ClientCommands;
use super::outages::shard_of;
use super::resends::MAX_RESEND_DELAY;
use super::unanswered::REPLY_TIME;
use crate::commands::matches_pattern;
use crate::observer::{
    AttemptOutcome, ObservedConnection, ObservedPublish, ObservedSubscription, SubscriptionKind,
};
use crate::resp::Arg;

/// The result for all subscribers.
#[derive(Default)]
pub(super) struct MissedMessages {
    pub findings: Vec<(RawFinding, Attribution)>,
    /// The periods between the end of a subscription and its renewal.
    pub outages: Vec<ClientOutage>,
    /// The connection of each interrupted subscription whose publisher is not a real client.
    pub unjudged: Vec<u32>,
}

struct SubscriptionJudge<'a> {
    plan: &'a Plan,
    all: &'a ClientCommands,
    /// The connections that closed with an overdue request, such as a health check.
    timed_out: BTreeSet<u32>,
}

pub(super) fn find_missed(plan: &Plan, all: &ClientCommands) -> MissedMessages {
    let facts = &all.facts;
    let at_close = facts
        .setbacks
        .iter()
        .filter(|setback| setback.until == facts.end_of(facts.connection(setback.connection)));
    let judge = SubscriptionJudge {
        plan,
        all,
        timed_out: at_close.map(|setback| setback.connection).collect(),
    };
    let mut by_target: BTreeMap<_, Vec<&ObservedSubscription>> = BTreeMap::new();
    for subscription in &facts.pubsub.subscriptions {
        by_target
            .entry(&subscription.target)
            .or_default()
            .push(subscription);
    }
    let mut missed = MissedMessages::default();
    for (target, subscriptions) in by_target {
        let published = judge.accepted_messages(target);
        for parts in judge.join_resubscriptions(&subscriptions) {
            judge.judge(&parts, &published, &mut missed);
            missed.outages.extend(
                parts
                    .windows(2)
                    .map(|pair| judge.outage_between(pair[0], pair[1])),
            );
        }
    }
    missed
}

impl<'a> SubscriptionJudge<'a> {
    fn connection(&self, subscription: &ObservedSubscription) -> &ObservedConnection {
        self.all
            .connection_of(self.all.facts.attempt(subscription.attempt))
    }

    /// Returns the messages for a channel or a pattern, in the order in which nodes accepted them.
    fn accepted_messages(&self, target: &(SubscriptionKind, Arg)) -> Vec<(Time, ObservedPublish)> {
        let facts = &self.all.facts;
        let lists = if let (SubscriptionKind::Pattern, pattern) = target {
            let matching = facts
                .pubsub
                .publishes
                .iter()
                .filter(|((kind, channel), _)| {
                    *kind == SubscriptionKind::Channel && matches_pattern(pattern, channel)
                });
            matching.map(|(_, list)| list).collect()
        } else {
            Vec::from_iter(facts.pubsub.publishes.get(target))
        };
        let accepted = lists.into_iter().flatten().filter_map(|publish| {
            let attempt = facts.attempt(publish.attempt);
            let is_error = facts
                .texts
                .reply(attempt.request)
                .is_some_and(|reply| reply.starts_with('-'));
            (attempt.was_executed() && attempt.outcome != AttemptOutcome::Declined && !is_error)
                .then_some((attempt.executed, *publish))
        });
        let mut accepted = Vec::from_iter(accepted);
        accepted.compact_sort_by_key(|(at, _)| *at);
        accepted
    }

    /// Groups the subscriptions to one target by the subscriber that kept them up.
    fn join_resubscriptions(
        &self,
        subscriptions: &[&'a ObservedSubscription],
    ) -> Vec<Vec<&'a ObservedSubscription>> {
        /// The number of recent subscribers that a new subscription may continue.
        const MAX_CANDIDATES: usize = 1_000;
        let mut joined: Vec<Vec<&ObservedSubscription>> = Vec::new();
        for &next in subscriptions {
            let mut recent = joined.iter_mut().rev().take(MAX_CANDIDATES);
            match recent.find(|parts| self.continues(parts[parts.len() - 1], next)) {
                Some(parts) => parts.push(next),
                None => joined.push(vec![next]),
            }
        }
        joined
    }

    fn continues(&self, earlier: &ObservedSubscription, later: &ObservedSubscription) -> bool {
        let facts = &self.all.facts;
        let [old, new] = [earlier, later].map(|subscription| facts.attempt(subscription.attempt));
        let node = self.connection(earlier).node;
        let was_primary = |at| node.map(|node| facts.servers.was_primary(node, at));
        // A library may leave a node by itself, because it is silent or no longer the primary.
        let last_heard = earlier.received.last().map_or(earlier.since, |(at, _)| *at);
        let has_left_silence = earlier.is_dropped
            && earlier.until.since(last_heard) > REPLY_TIME
            && facts
                .servers
                .disturbed_at
                .is_some_and(|at| at < earlier.until);
        let is_interrupted = || {
            earlier.is_lost
                || self.timed_out.contains(&old.connection)
                || facts
                    .servers
                    .death_between(node, earlier.since, earlier.until)
                    .is_some()
                || (later.since.since(earlier.until) <= MAX_RESEND_DELAY
                    && (has_left_silence || was_primary(earlier.since) != was_primary(later.since)))
        };
        earlier.until <= later.since
            && self.all.owner_of(old) == self.all.owner_of(new)
            && is_interrupted()
    }

    fn outage_between(
        &self,
        earlier: &ObservedSubscription,
        later: &ObservedSubscription,
    ) -> ClientOutage {
        let (facts, node) = (&self.all.facts, self.connection(earlier).node);
        let attempt = facts.attempt(later.attempt);
        let death = facts
            .servers
            .death_between(node, earlier.since, earlier.until);
        let period = [death.unwrap_or(earlier.until), later.since];
        let client = self.all.client_id(self.all.owner_of(attempt));
        ClientOutage::new(
            client,
            ReadOrWrite::Read,
            shard_of(self.plan, attempt),
            period,
            true,
        )
    }

    fn judge(
        &self,
        parts: &[&ObservedSubscription],
        published: &[(Time, ObservedPublish)],
        missed: &mut MissedMessages,
    ) {
        let (since, until) = (parts[0].since, parts[parts.len() - 1].until);
        let within = self.plan.checks.lost_message.within;
        let start = published.partition_point(|(at, _)| *at + within < since);
        let published = &published[start..published.partition_point(|(at, _)| *at <= until)];
        // Each delivery belongs to the latest message with its content that had been published.
        let mut undelivered: BTreeMap<u64, Vec<usize>> = BTreeMap::new();
        let mut upcoming = published.iter().enumerate().peekable();
        let (mut is_received, mut has_other_publisher) = (vec![false; published.len()], false);
        for (arrival, content) in parts.iter().flat_map(|part| &part.received) {
            while let Some((index, (_, publish))) = upcoming.next_if(|(_, (at, _))| at <= arrival) {
                undelivered.entry(publish.content).or_default().push(index);
            }
            match undelivered.get_mut(content).and_then(Vec::pop) {
                Some(index) => is_received[index] = true,
                None => has_other_publisher = true,
            }
        }
        if has_other_publisher && parts.len() > 1 {
            missed
                .unjudged
                .push(self.all.facts.attempt(parts[0].attempt).connection);
        }
        // A message near the end may still have been on its way, unless it preceded the subscription.
        let resumed = self
            .all
            .facts
            .attempt(parts[parts.len() - 1].attempt)
            .executed;
        let is_owed = |at: Time| since < at && (at + within <= until || at < resumed);
        let owed = Vec::from_iter(
            published
                .iter()
                .zip(is_received)
                .filter(|((at, _), is_received)| *is_received || is_owed(*at)),
        );
        let mut lost = owed.iter().filter(|(_, is_received)| !is_received);
        let gaps = owed.split(|(_, is_received)| *is_received);
        let gaps = gaps.filter_map(|gap| Some(gap.first()?.0.0..gap.last()?.0.0));
        if let Some((first, _)) = lost.next()
            && let Some(period) = gaps.max_by_key(|gap| gap.end.since(gap.start))
            && let Some(found) = self.describe(parts, **first, [1 + lost.count(), owed.len()])
        {
            let attempt = self.all.facts.attempt(parts[0].attempt);
            let client = self.all.client_id(self.all.owner_of(attempt));
            // The subscription that it has had for most of that time, if any.
            let middle = Time(period.start.0.midpoint(period.end.0));
            let current = parts
                .iter()
                .find(|part| (part.since..part.until).contains(&middle));
            let gap = UnservedRequest {
                demand: Demand::new(client, attempt.kind, shard_of(self.plan, attempt)),
                period,
                kind: FailureKind::Unanswered,
                node: current.and_then(|part| self.connection(part).node),
            };
            missed
                .findings
                .push((found, Attribution::MissedMessages(gap)));
        }
    }

    fn describe(
        &self,
        parts: &[&ObservedSubscription],
        (at, first): (Time, ObservedPublish),
        [lost, owed]: [usize; 2],
    ) -> Option<RawFinding> {
        let name = |it: &ObservedConnection| QuotedName(self.plan.names().host_at(it.server()));
        let current = parts.iter().rfind(|part| part.since < at)?;
        let (own, publisher) = (
            self.connection(current),
            self.all
                .connection_of(self.all.facts.attempt(first.attempt)),
        );
        let (cause, state) = if current.until <= at {
            (
                Cause::ConnectionLost,
                format!(
                    "the subscription had ended at {} and had not been renewed",
                    current.until
                ),
            )
        } else if own.node == publisher.node {
            (
                Cause::ConnectionLost,
                format!(
                    "the client was subscribed at {}, but that connection ended before the message arrived",
                    name(own)
                ),
            )
        } else {
            (
                Cause::OtherNode,
                format!("the client was subscribed at {}", name(own)),
            )
        };
        let (kind, target) = &current.target;
        let noun = if *kind == SubscriptionKind::Pattern {
            "pattern"
        } else {
            "channel"
        };
        let why = format!(
            "The client subscribed to {noun} {target} at {}, and missed {} of {} messages. When {} accepted the first of them, {state}.",
            parts[0].since,
            grouped(lost as u64),
            grouped(owed as u64),
            name(publisher)
        );
        let command = self.all.identify(self.all.command_of(parts[0].attempt)?);
        Some(RawFinding::of_command(cause, at, command, why))
    }
}
