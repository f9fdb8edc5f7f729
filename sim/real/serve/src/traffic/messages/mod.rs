//! Measures real subscribers, from the publication of each message to its delivery.
//!
//! `subscribers` joins each subscription with its renewals, and `deliveries` finds the fate of each
//! message. `losses` and `silences` draw the conclusions.

mod deliveries;
mod losses;
mod silences;
mod subscribers;

use std::collections::BTreeMap;

use rebound_engine::Time;
use rebound_sim::check::RawFinding;
use rebound_sim::observed::Attribution;
use rebound_sim::results::ReadOrWrite;
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::wire_evidence::{ClientStall, SubscriberSilence};
use rebound_sim::trace::ClientOutage;

use self::deliveries::{ChannelTraffic, DeliveryLog};
use self::subscribers::SubscriptionJoiner;
use super::commands::ClientCommands;

/// A message that one subscriber did not get.
pub(super) struct MessageLoss {
    pub published_at: Time,
    /// The subscriber's first connection.
    pub connection: u32,
}

/// The result for all subscribers.
#[derive(Default)]
pub(super) struct MissedMessages {
    pub findings: Vec<(RawFinding, Attribution)>,
    pub losses: Vec<MessageLoss>,
    pub silences: Vec<SubscriberSilence>,
    /// The periods between the end of a subscription and its renewal that no silence includes.
    pub interruptions: Vec<ClientOutage>,
    /// The connection of each interrupted subscription whose publisher is not a real client.
    pub unjudged: Vec<u32>,
}

/// Judges all subscribers. `stalls` has those that never subscribed again.
pub(super) fn find_missed(
    plan: &Plan,
    all: &ClientCommands,
    stalls: &[ClientStall],
) -> MissedMessages {
    let mut by_target: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for subscription in &all.facts.pubsub.subscriptions {
        by_target
            .entry(&subscription.target)
            .or_default()
            .push(subscription);
    }

    let joiner = SubscriptionJoiner::new(plan, all);
    let mut missed = MissedMessages::default();
    for (target, subscriptions) in by_target {
        let channel = ChannelTraffic::of(all, target);
        for subscriber in joiner.join(&subscriptions, &channel) {
            let log =
                DeliveryLog::new(&subscriber.parts, &channel, plan.checks.lost_message.within);
            let connection = subscriber.first_attempt().connection;
            // What an unseen publisher, such as a script, sent during an interruption is unknown.
            if log.has_other_publisher && subscriber.parts.len() > 1 {
                missed.unjudged.push(connection);
            }

            let losses = losses::find(&subscriber, &log, stalls);
            missed.findings.extend(losses.finding);
            for published_at in losses.times {
                missed.losses.push(MessageLoss {
                    published_at,
                    connection,
                });
            }

            let silences = silences::find(&subscriber, &log);
            for period in subscriber.interruptions() {
                if !silences
                    .iter()
                    .any(|silence| silence.period.contains(&period.start))
                {
                    missed.interruptions.push(ClientOutage::new(
                        subscriber.client(),
                        ReadOrWrite::Read,
                        subscriber.shard(),
                        [period.start, period.end],
                        true,
                    ));
                }
            }
            missed.silences.extend(silences);
        }
    }
    missed.silences = silences::select_notable(missed.silences);
    missed
}
