//! Joins each subscription with those that renew it after a failure.

use std::collections::BTreeSet;
use std::ops::Range;

use rebound_engine::Time;
use rebound_sim::client::ClientId;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::NodeId;

use super::deliveries::ChannelTraffic;
use crate::observer::{ObservedConnection, ObservedSubscription, RequestAttempt};
use crate::traffic::commands::ClientCommands;
use crate::traffic::outages::shard_of;
use crate::traffic::resends::MAX_RESEND_DELAY;
use crate::traffic::unanswered::REPLY_TIME;

/// The number of recent subscribers that a new subscription may continue.
const MAX_CANDIDATES: usize = 1_000;

/// One client's interest in one channel or pattern. It is owed the messages between its
/// subscriptions too, as a modelled client is.
pub(super) struct RealSubscriber<'a> {
    pub plan: &'a Plan,
    pub all: &'a ClientCommands,
    /// The first subscription and its renewals.
    pub parts: Vec<&'a ObservedSubscription>,
}

impl RealSubscriber<'_> {
    pub(super) fn first_attempt(&self) -> &RequestAttempt {
        self.all.facts.attempt(self.parts[0].attempt)
    }

    pub(super) fn last(&self) -> &ObservedSubscription {
        self.parts[self.parts.len() - 1]
    }

    pub(super) fn client(&self) -> ClientId {
        self.client_of(self.parts[0])
    }

    pub(super) fn client_of(&self, part: &ObservedSubscription) -> ClientId {
        let attempt = self.all.facts.attempt(part.attempt);
        self.all.client_id(self.all.owner_of(attempt))
    }

    pub(super) fn shard(&self) -> Option<NodeId> {
        shard_of(self.plan, self.first_attempt())
    }

    pub(super) fn connection(&self, part: &ObservedSubscription) -> &ObservedConnection {
        self.all.connection_of(self.all.facts.attempt(part.attempt))
    }

    /// Returns the node of its newest subscription that was open at a time.
    pub(super) fn node_at(&self, at: Time) -> Option<NodeId> {
        let part = self
            .parts
            .iter()
            .rfind(|part| (part.since..part.until).contains(&at))?;
        self.connection(part).node
    }

    /// Returns the node of its last subscription before a time, if only a timeout can have ended that.
    pub(super) fn abandoned_node(&self, at: Time) -> Option<NodeId> {
        let part = self.parts.iter().rfind(|part| part.until <= at)?;
        let has_died_silently = self
            .death_during(part)
            .is_some_and(|death| death + REPLY_TIME < part.until);
        let has_timed_out = !part.is_lost || has_died_silently;
        self.connection(part).node.filter(|_| has_timed_out)
    }

    /// Returns the time at which the node of a subscription died under it.
    pub(super) fn death_during(&self, part: &ObservedSubscription) -> Option<Time> {
        self.all
            .facts
            .servers
            .death_between(self.connection(part).node, part.since, part.until)
    }

    /// Returns the periods in which it had no subscription at a living node.
    pub(super) fn interruptions(&self) -> impl Iterator<Item = Range<Time>> {
        self.parts
            .windows(2)
            .map(|pair| self.death_during(pair[0]).unwrap_or(pair[0].until)..pair[1].since)
            .filter(|period| !period.is_empty())
    }
}

pub(super) struct SubscriptionJoiner<'a> {
    plan: &'a Plan,
    all: &'a ClientCommands,
    /// The connections that closed with an overdue request, such as a health check.
    timed_out: BTreeSet<u32>,
}

impl<'a> SubscriptionJoiner<'a> {
    pub(super) fn new(plan: &'a Plan, all: &'a ClientCommands) -> Self {
        let facts = &all.facts;
        let timed_out = facts
            .setbacks
            .iter()
            .filter(|setback| setback.until == facts.end_of(facts.connection(setback.connection)))
            .map(|setback| setback.connection)
            .collect();
        SubscriptionJoiner {
            plan,
            all,
            timed_out,
        }
    }

    /// Groups the subscriptions to one channel by the subscriber that kept them up.
    pub(super) fn join(
        &self,
        subscriptions: &[&'a ObservedSubscription],
        channel: &ChannelTraffic,
    ) -> Vec<RealSubscriber<'a>> {
        let mut joined: Vec<RealSubscriber<'a>> = Vec::new();
        for &next in subscriptions {
            let mut candidates = joined
                .iter()
                .enumerate()
                .rev()
                .take(MAX_CANDIDATES)
                .filter(|(_, subscriber)| subscriber.client() == subscriber.client_of(next));
            let continued = candidates
                .clone()
                .find(|(_, subscriber)| self.renews(subscriber, next, channel))
                .or_else(|| candidates.find(|(_, subscriber)| replaces(subscriber, next)));
            match continued {
                Some((index, _)) => joined[index].parts.push(next),
                None => joined.push(RealSubscriber {
                    plan: self.plan,
                    all: self.all,
                    parts: vec![next],
                }),
            }
        }
        joined
    }

    /// Returns whether `later` follows a subscription that a failure has ended.
    fn renews(
        &self,
        subscriber: &RealSubscriber<'_>,
        later: &ObservedSubscription,
        channel: &ChannelTraffic,
    ) -> bool {
        let facts = &self.all.facts;
        let earlier = subscriber.last();
        if later.since < earlier.until {
            return false;
        }

        let is_prompt = later.since.since(earlier.until) <= MAX_RESEND_DELAY;
        let has_failed = earlier.is_lost
            || self
                .timed_out
                .contains(&facts.attempt(earlier.attempt).connection)
            || subscriber.death_during(earlier).is_some();

        // A library may leave a node by itself, because it is silent or no longer the primary.
        let last_heard = earlier.received.last().map_or(earlier.since, |(at, _)| *at);
        let has_left_silence = earlier.is_dropped
            && earlier.until.since(last_heard) > REPLY_TIME
            && facts
                .servers
                .disturbed_at
                .is_some_and(|at| at < earlier.until);
        let has_missed_message = channel
            .accepted_between(last_heard, earlier.until)
            .first()
            .is_some_and(|message| {
                message.at + self.plan.checks.lost_message.within <= earlier.until
            });
        let has_role_changed = subscriber.connection(earlier).node.is_some_and(|node| {
            facts.servers.was_primary(node, earlier.since)
                != facts.servers.was_primary(node, later.since)
        });

        if is_prompt {
            has_failed || has_left_silence || has_role_changed
        } else {
            has_failed || (has_left_silence && has_missed_message)
        }
    }
}

/// Returns whether `later` takes the place of a subscription that stays open, but no longer works.
fn replaces(subscriber: &RealSubscriber<'_>, later: &ObservedSubscription) -> bool {
    let earlier = subscriber.last();
    let disturbed_at = subscriber.all.facts.servers.disturbed_at;
    if earlier.until <= later.since || disturbed_at.is_none_or(|at| later.since < at) {
        return false;
    }
    // A brief subscription beside it does other work, and must not hide a deaf subscriber.
    let wanted_until = earlier.until.min(subscriber.plan.limits.load_until);
    let has_failed = later.is_lost || subscriber.death_during(later).is_some();
    if later.until + MAX_RESEND_DELAY < wanted_until && !has_failed {
        return false;
    }

    let is_dead = subscriber
        .death_during(earlier)
        .is_some_and(|at| at <= later.since);
    let is_deaf = later.received.first().is_some_and(|&(heard_at, _)| {
        let due = heard_at + subscriber.plan.checks.lost_message.within;
        let next = earlier
            .received
            .partition_point(|(at, _)| *at < later.since);
        earlier
            .received
            .get(next)
            .map_or(earlier.until, |(at, _)| *at)
            > due
    });
    is_dead || is_deaf
}
