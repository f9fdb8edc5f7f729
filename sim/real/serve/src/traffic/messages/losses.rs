//! Counts the messages that a subscriber never got, and words its `lost-message` finding.

use std::collections::BTreeSet;

use rebound_engine::Time;
use rebound_sim::check::RawFinding;
use rebound_sim::observed::{Attribution, Demand, FailureKind, UnservedRequest};
use rebound_sim::results::Cause;
use rebound_sim::scenario::QuotedName;
use rebound_sim::scenario::wire_evidence::{ClientStall, StallReason};
use rebound_sim::text::grouped;

use super::deliveries::{DeliveryLog, Publication};
use super::subscribers::RealSubscriber;
use crate::observer::{ObservedConnection, SubscriptionKind};

/// The losses of one subscriber.
pub(super) struct SubscriberLosses {
    /// The publication time of each lost message.
    pub times: Vec<Time>,
    pub finding: Option<(RawFinding, Attribution)>,
}

pub(super) fn find(
    subscriber: &RealSubscriber<'_>,
    log: &DeliveryLog<'_>,
    stalls: &[ClientStall],
) -> SubscriberLosses {
    // A resent `PUBLISH` is one message, and is lost only if none of its copies arrived.
    let mut counted: BTreeSet<_> = log
        .messages
        .iter()
        .filter(|message| message.delivered_at.is_some())
        .map(|message| message.published.original)
        .collect();
    let mut lost = Vec::new();
    for message in &log.messages {
        if counted.insert(message.published.original) {
            lost.push(message.published);
        }
    }
    let has_missed_while_subscribed = !lost.is_empty();

    // A subscriber that never comes back goes on losing messages. `stuck-client` reports it.
    let last = subscriber.last();
    let stall = stalls.iter().find(|stall| {
        stall.cause == StallReason::NeverResumed && stall.command.0 == subscriber.client()
    });
    if let Some(stall) = stall
        && last.is_lost
    {
        for message in log.channel.accepted_between(last.until, stall.until) {
            if counted.insert(message.original) {
                lost.push(*message);
            }
        }
    }

    let finding = if has_missed_while_subscribed {
        describe(subscriber, &lost, counted.len()).zip(longest_gap(subscriber, log))
    } else {
        None
    };
    SubscriberLosses {
        times: lost.iter().map(|message| message.at).collect(),
        finding,
    }
}

/// Returns the longest series of lost messages, which decides the owner.
fn longest_gap(subscriber: &RealSubscriber<'_>, log: &DeliveryLog<'_>) -> Option<Attribution> {
    let period = log
        .messages
        .split(|message| message.delivered_at.is_some())
        .filter_map(|gap| Some(gap.first()?.published.at..gap.last()?.published.at))
        .max_by_key(|gap| gap.end.since(gap.start))?;
    let middle = Time(period.start.0.midpoint(period.end.0));

    let gap = UnservedRequest {
        demand: Demand::new(
            subscriber.client(),
            subscriber.first_attempt().kind,
            subscriber.shard(),
        ),
        period,
        kind: FailureKind::Unanswered,
        node: subscriber.node_at(middle),
    };
    let abandoned = subscriber.abandoned_node(middle);
    Some(Attribution::MissedMessages { gap, abandoned })
}

fn describe(
    subscriber: &RealSubscriber<'_>,
    lost: &[Publication],
    owed: usize,
) -> Option<RawFinding> {
    let RealSubscriber { plan, all, parts } = subscriber;
    let name =
        |connection: &ObservedConnection| QuotedName(plan.names().host_at(connection.server()));
    let Publication { at, attempt, .. } = *lost.first()?;
    let current = parts.iter().rfind(|part| part.since < at)?;
    let subscribed = subscriber.connection(current);
    let publisher = all.connection_of(all.facts.attempt(attempt));

    let (cause, state) = if current.until <= at {
        (
            Cause::ConnectionLost,
            format!(
                "the subscription had ended at {} and had not been renewed",
                current.until
            ),
        )
    } else if subscribed.node == publisher.node {
        (
            Cause::ConnectionLost,
            format!(
                "the client was subscribed at {}, but that connection ended before the message arrived",
                name(subscribed)
            ),
        )
    } else {
        (
            Cause::OtherNode,
            format!("the client was subscribed at {}", name(subscribed)),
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
        grouped(lost.len() as u64),
        grouped(owed as u64),
        name(publisher)
    );
    let command = all.identify(all.command_of(parts[0].attempt)?);
    Some(RawFinding::of_command(cause, at, command, why))
}
