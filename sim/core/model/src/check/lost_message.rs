//! The `lost-message` check: a subscriber missed a message that was published while it believed it
//! was subscribed.
//!
//! An application believes so from the confirmation of its `SUBSCRIBE` until its library reports
//! that the connection is lost. A library that resubscribes by itself reports nothing.

use std::collections::BTreeMap;
use std::ops::Range;

use super::event_kind::{EventKind, EventKinds};
use super::{Cause, Check, CheckState, Findings, RawFinding, RunEnd};
use crate::trace::Event;
use rebound_client::{ClientEvent, ClientId, CommandOutcome};
use rebound_diagnosis::diagnosis::owners::{FailureKind, UnservedRequest};
use rebound_engine::{Duration, Time, memory};
use rebound_scenario::scenario::Plan;
use rebound_server::text::grouped;
use rebound_server::valkey::{
    Addr, Command, CommandKind, MessageId, NodeId, ServerEvent, shard_channel_key,
};

/// A `PUBLISH` that a node accepted.
#[derive(Copy, Clone, Debug)]
struct PublishedMessage {
    at: Time,
    node: NodeId,
}

/// A subscription, as the application sees it.
#[derive(Clone, Debug)]
struct TrackedSubscription {
    client: ClientId,
    channel: u32,
    /// The number of the command that first subscribed.
    command: u32,
    since: Time,
    /// The time at which the library reported the subscription lost.
    until: Option<Time>,
    /// Each change of the serving node, with its time. `None` means that the connection was lost.
    servers: Vec<(Time, Option<Addr>)>,
    /// The received messages, as indices into the channel's list.
    received_messages: Vec<u32>,
}

#[derive(Default)]
pub(super) struct LostMessageCheck {
    within: Duration,
    /// By channel, in the order in which nodes accepted them.
    published: BTreeMap<u32, Vec<PublishedMessage>>,
    /// The channel of each message, and its index in that channel's list.
    indices: BTreeMap<MessageId, (u32, u32)>,
    /// The number of messages that all subscribers have received.
    received_count: usize,
    /// The active subscriptions, by client and channel.
    active_subscriptions: BTreeMap<(ClientId, u32), TrackedSubscription>,
    /// The subscriptions that were reported lost.
    lost_subscriptions: Vec<TrackedSubscription>,
}

impl Check for LostMessageCheck {
    const SUBSCRIPTIONS: EventKinds = EventKinds::of(&[EventKind::PubSub, EventKind::Ended]);

    fn new(plan: &Plan) -> LostMessageCheck {
        LostMessageCheck {
            within: plan.checks.lost_message.within,
            ..LostMessageCheck::default()
        }
    }

    fn applies_to(plan: &Plan) -> bool {
        let mut mixes = plan.groups.iter().map(|group| group.workload.mix);
        plan.visit.is_some() || mixes.any(|mix| mix.subscribe > 0 || mix.ssubscribe > 0)
    }

    fn memory(&self) -> u64 {
        let subscribers = self.active_subscriptions.len() + self.lost_subscriptions.len();
        memory::of_list::<(PublishedMessage, MessageId, (u32, u32))>(self.indices.len())
            + memory::of_list::<TrackedSubscription>(subscribers)
            + memory::of_list::<u32>(self.received_count)
    }

    fn observe(&mut self, now: Time, event: &Event, state: &CheckState, _findings: &mut Findings) {
        if let Event::Node(
            by,
            ServerEvent::Published {
                channel, message, ..
            },
        ) = *event
        {
            let published = self.published.entry(channel).or_default();
            self.indices
                .insert(message, (channel, published.len() as u32));
            published.push(PublishedMessage { at: now, node: by });
        } else if let Event::Client(client, ClientEvent::Heard { message }) = *event {
            self.on_message_received(client, message);
        } else if let Event::Client(client, ClientEvent::SubscriptionLost { channel, again }) =
            *event
        {
            self.on_subscription_lost(now, (client, channel), again);
        } else if let Event::Client(
            client,
            ClientEvent::Ended {
                command,
                kind: CommandKind::Subscribe | CommandKind::SSubscribe,
                outcome,
                key: channel,
                from,
                ..
            },
        ) = *event
            // The observer of real clients has judged their subscriptions already.
            && !state.plan.is_observed(client)
        {
            if outcome == CommandOutcome::Served {
                self.on_subscribed(now, (client, channel), command, from);
            } else {
                // The library failed to resubscribe, and has told the application.
                self.on_subscription_lost(now, (client, channel), false);
            }
        }
    }

    fn end(&mut self, ending: &RunEnd<'_>, state: &CheckState, findings: &mut Findings) {
        let mut subscribers = std::mem::take(&mut self.lost_subscriptions);
        subscribers.extend(std::mem::take(&mut self.active_subscriptions).into_values());
        subscribers
            .sort_by_key(|subscriber| (subscriber.since, subscriber.client, subscriber.channel));
        for subscriber in &mut subscribers {
            let Some(published) = self.published.get(&subscriber.channel) else {
                continue;
            };
            let until = subscriber.until.unwrap_or(ending.at);
            // A message gets `within` to arrive, so the last ones before `until` are not owed.
            let owed = published.partition_point(|message| message.at <= subscriber.since) as u32
                ..published.partition_point(|message| message.at + self.within <= until) as u32;
            let all = owed.len();
            let missed = subscriber.missed_messages(owed.clone());
            for index in &missed {
                findings.count_lost_message(published[*index as usize].at);
            }

            if let Some(&first) = missed.first() {
                // The first gap lasts until the next message that did arrive.
                let resumed = subscriber
                    .received_messages
                    .iter()
                    .find(|index| **index > first);
                let last = &published[*resumed.unwrap_or(&owed.end) as usize - 1];
                let first = &published[first as usize];
                let cause = match subscriber.server_at(first.at) {
                    Some((_, Some(_))) => Cause::OtherNode,
                    Some((_, None)) | None => Cause::ConnectionLost,
                };
                findings.mark_affected(cause, subscriber.client);
                let command = (
                    subscriber.client,
                    subscriber.command,
                    Command::Subscribe(subscriber.channel).kind(),
                );
                let server = subscriber
                    .server_at(last.at)
                    .and_then(|(_, server)| *server);
                let gap = UnservedRequest {
                    demand: state.demand_of(command, None),
                    period: first.at..last.at,
                    kind: FailureKind::Unanswered,
                    node: server.and_then(|address| state.plan.addresses.node(address)),
                };
                let owner = state.service.owner_of_missed_messages(&gap, None);
                findings.add_owned(cause, owner, || {
                    let why = describe(&state.plan, subscriber, (missed.len(), all), first);
                    RawFinding::of_command(cause, first.at, command, why)
                });
            }
        }
    }
}

impl LostMessageCheck {
    fn on_message_received(&mut self, client: ClientId, message: MessageId) {
        if let Some(&(channel, index)) = self.indices.get(&message)
            && let Some(subscriber) = self.active_subscriptions.get_mut(&(client, channel))
        {
            subscriber.received_messages.push(index);
            self.received_count += 1;
        }
    }

    fn on_subscribed(&mut self, now: Time, subscription: (ClientId, u32), command: u32, at: Addr) {
        let (client, channel) = subscription;
        let subscriber = self
            .active_subscriptions
            .entry(subscription)
            .or_insert_with(|| TrackedSubscription {
                client,
                channel,
                command,
                since: now,
                until: None,
                servers: Vec::new(),
                received_messages: Vec::new(),
            });
        subscriber.servers.push((now, Some(at)));
    }

    fn on_subscription_lost(&mut self, now: Time, subscription: (ClientId, u32), again: bool) {
        if again {
            if let Some(subscriber) = self.active_subscriptions.get_mut(&subscription) {
                subscriber.servers.push((now, None));
            }
        } else if let Some(mut subscriber) = self.active_subscriptions.remove(&subscription) {
            subscriber.until = Some(now);
            self.lost_subscriptions.push(subscriber);
        }
    }
}

/// Says how many of `all` messages a subscriber missed, and where it was for the `first`.
fn describe(
    plan: &Plan,
    subscriber: &TrackedSubscription,
    (missed, all): (usize, usize),
    first: &PublishedMessage,
) -> String {
    let host = |at: Addr| &plan.addresses.entry(at).host;
    // A node ends a subscription to a shard channel without closing the connection.
    let lost = match shard_channel_key(subscriber.channel) {
        Some(_) => "subscription",
        None => "connection",
    };
    let then = match subscriber.server_at(first.at) {
        Some((_, Some(at))) => format!("the client was subscribed at {}", host(*at)),
        Some((since, None)) => {
            format!("the client had lost its {lost} at {since} and had not subscribed again")
        }
        None => "the client was not subscribed anywhere".to_owned(),
    };

    let until = match subscriber.until {
        Some(until) => format!("until {until}"),
        None => "to the end".to_owned(),
    };
    format!(
        "The client believed it was subscribed to channel {} from {} {until}, and missed {} of \
         {} messages. When {} accepted the first of them, {then}.",
        plan.names().channel(subscriber.channel),
        subscriber.since,
        grouped(missed as u64),
        grouped(all as u64),
        plan.quoted_node(first.node)
    )
}

impl TrackedSubscription {
    /// Returns the entry of `servers` that was in effect at `at`.
    fn server_at(&self, at: Time) -> Option<&(Time, Option<Addr>)> {
        self.servers.iter().rfind(|(since, _)| *since < at)
    }

    /// Returns the indices in `owed` that were not received.
    fn missed_messages(&mut self, owed: Range<u32>) -> Vec<u32> {
        self.received_messages.retain(|index| owed.contains(index));
        self.received_messages.sort_unstable();
        owed.filter(|index| self.received_messages.binary_search(index).is_err())
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::check::testing::served;
    use crate::check::{CheckId, Checks};
    use rebound_client::{ReadResult, WriteRange};

    fn at(millis: u64) -> Time {
        Time::ZERO + Duration::millis(millis)
    }

    fn subscribed(millis: u64) -> (Time, Event) {
        let kind = CommandKind::Subscribe;
        let now = at(millis);
        let event = served(kind, 0, now, now, WriteRange::NONE, 3, ReadResult::Nothing);
        (now, event)
    }

    fn published(millis: u64, message: u32) -> (Time, Event) {
        let event = ServerEvent::Published {
            peer: rebound_net::HostId(2),
            channel: 3,
            message: MessageId(message),
        };
        (at(millis), Event::Node(NodeId(0), event))
    }

    fn heard(millis: u64, message: u32) -> (Time, Event) {
        let message = MessageId(message);
        (
            at(millis),
            Event::Client(ClientId(0), ClientEvent::Heard { message }),
        )
    }

    fn lost(millis: u64, again: bool) -> (Time, Event) {
        let event = ClientEvent::SubscriptionLost { channel: 3, again };
        (at(millis), Event::Client(ClientId(0), event))
    }

    /// Returns the findings of a ten-second run.
    fn found(records: &[(Time, Event)]) -> Vec<RawFinding> {
        checked(records).take_findings()
    }

    fn checked(records: &[(Time, Event)]) -> Checks {
        let text = r#"{"name": "test", "nodes": [{"name": "old"}], "clients": [{"name": "app", "workload": {"mix": {"subscribe": 1}}}]}"#;
        let plan = rebound_scenario::scenario::parse(text, "test.json").expect("right");
        let mut checks = Checks::new(&Arc::new(plan), |check| check == CheckId::LostMessage);
        for (at, event) in records {
            checks.observe(*at, event);
        }
        checks.end(&RunEnd {
            at: at(10_000),
            healed_at: at(5_000),
            nodes: Vec::new(),
            unfinished: Vec::new(),
        });
        checks
    }

    #[test]
    fn only_what_was_published_to_a_subscriber_is_missed() {
        let all = [
            published(1, 0),
            subscribed(2),
            published(3, 1),
            heard(4, 1),
            published(9_500, 2),
        ];
        assert!(found(&all).is_empty());
        // One that was told that it is over is no subscriber any more.
        let told = [subscribed(2), lost(5, false), published(6, 0)];
        assert!(found(&told).is_empty());
    }

    /// One from before the subscription, and one that two servers have sent.
    #[test]
    fn a_message_that_was_not_owed_or_came_twice_makes_up_for_no_other() {
        let all = [
            published(1, 0),
            subscribed(2),
            published(3, 1),
            published(4, 2),
            published(5, 3),
            heard(6, 0),
            heard(7, 3),
            heard(8, 1),
            heard(9, 3),
        ];
        let found = found(&all);
        assert_eq!(found[0].at, at(4));
        assert!(found[0].why.contains("1 of 3"), "{}", found[0].why);
        assert_eq!(checked(&all).findings.lost_messages, [(at(4), 1)].into());
    }

    #[test]
    fn a_library_that_subscribes_again_hides_what_was_missed() {
        let all = [
            subscribed(2),
            published(3, 0),
            heard(4, 0),
            lost(5, true),
            published(6, 1),
            subscribed(7),
            published(8, 2),
            heard(9, 2),
        ];
        let found = found(&all);
        assert_eq!(found.len(), 1);
        assert_eq!(found[0].at, at(6));
        assert_eq!(
            found[0].why,
            "The client believed it was subscribed to channel 3 from 0.002000s to the end, and missed \
             1 of 3 messages. When `old` accepted the first of them, the client had lost its connection \
             at 0.005000s and had not subscribed again."
        );
    }
}
