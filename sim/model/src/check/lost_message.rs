//! `lost-message`: a subscriber did not hear what was published while it took itself for subscribed.
//!
//! An application takes itself for subscribed from the confirmation of its `SUBSCRIBE` until its
//! library tells it that the connection is over. A library that subscribes again by itself tells it
//! nothing.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::topic::{Topic, Topics};
use super::{Cause, Check, Ending, Findings, Found, Known};
use crate::client::{ClientId, CommandOutcome, Note as ClientNote};
use crate::scenario::Plan;
use crate::trace::Event;
use crate::valkey::{Addr, CommandKind, MessageId, NodeId, Note as NodeNote};
use rebound_engine::{Duration, Time, memory};

/// A message, in the order in which nodes took them.
#[derive(Copy, Clone, Debug)]
struct Published {
    at: Time,
    by: NodeId,
    channel: u32,
}

/// An application that takes itself for subscribed.
#[derive(Clone, Debug)]
struct Listener {
    client: ClientId,
    channel: u32,
    /// The command by which it first subscribed.
    command: u32,
    since: Time,
    /// When it was told that the subscription is over.
    until: Option<Time>,
    /// From when on which server sent it messages; none while its library had lost the connection.
    stays: Vec<(Time, Option<Addr>)>,
    /// One bit per message that it has heard, in the order of messages.
    heard: Vec<u64>,
}

/// The check.
pub(super) struct LostMessage {
    plan: Arc<Plan>,
    within: Duration,
    published: Vec<Published>,
    places: BTreeMap<MessageId, u32>,
    /// Who listens now, by client and channel.
    listening: BTreeMap<(ClientId, u32), Listener>,
    /// Who has been told that it is over.
    ended: Vec<Listener>,
}

impl Check for LostMessage {
    const LISTENS: Topics = Topics::of(&[Topic::PubSub, Topic::Ended]);

    fn new(plan: &Arc<Plan>) -> LostMessage {
        LostMessage {
            plan: plan.clone(),
            within: plan.checks.lost_message.within,
            published: Vec::new(),
            places: BTreeMap::new(),
            listening: BTreeMap::new(),
            ended: Vec::new(),
        }
    }

    fn concerns(plan: &Plan) -> bool {
        let mut groups = plan.groups.iter();
        plan.visit.is_some() || groups.any(|group| group.workload.mix.subscribe > 0)
    }

    fn memory(&self) -> u64 {
        let listeners = self.listening.len() + self.ended.len();
        let words = self.published.len().div_ceil(64) * listeners;
        memory::of_list::<Published>(self.published.len())
            + memory::of_list::<(MessageId, u32)>(self.places.len())
            + memory::of_list::<Listener>(listeners)
            + memory::of_list::<u64>(words)
    }

    fn reset(&mut self) {
        self.published.clear();
        self.places.clear();
        self.listening.clear();
        self.ended.clear();
    }

    fn observe(&mut self, now: Time, event: &Event, _known: &Known, _findings: &mut Findings) {
        if let Event::Node(
            by,
            NodeNote::Published {
                channel, message, ..
            },
        ) = *event
        {
            self.places.insert(message, self.published.len() as u32);
            self.published.push(Published {
                at: now,
                by,
                channel,
            });
        } else if let Event::Client(client, ClientNote::Heard { message }) = *event {
            self.heard(client, message);
        } else if let Event::Client(client, ClientNote::SubscriptionLost { channel, again }) =
            *event
        {
            self.lost(now, (client, channel), again);
        } else if let Event::Client(
            client,
            ClientNote::Ended {
                command,
                kind: CommandKind::Subscribe,
                outcome,
                key: channel,
                from,
                ..
            },
        ) = *event
        {
            if outcome == CommandOutcome::Served {
                self.subscribed(now, (client, channel), command, from);
            } else {
                // A library that could not subscribe again has said so.
                self.lost(now, (client, channel), false);
            }
        }
    }

    fn end(&mut self, ending: &Ending<'_>, _known: &Known, findings: &mut Findings) {
        let mut listeners = std::mem::take(&mut self.ended);
        listeners.extend(std::mem::take(&mut self.listening).into_values());
        listeners.sort_by_key(|listener| (listener.since, listener.client, listener.channel));
        for listener in &listeners {
            let until = listener.until.unwrap_or(ending.at);
            let (mut all, mut missed, mut first) = (0, 0, None);
            for (place, message) in self.published.iter().enumerate() {
                let counts = message.channel == listener.channel
                    && message.at > listener.since
                    && message.at + self.within <= until;
                if counts {
                    all += 1;
                    if !listener.has_heard(place) {
                        missed += 1;
                        first.get_or_insert(message);
                    }
                }
            }
            if let Some(first) = first {
                let cause = match listener.stay(first.at) {
                    Some((_, Some(_))) => Cause::OtherNode,
                    Some((_, None)) | None => Cause::ConnectionLost,
                };
                findings.harmed(cause, listener.client);
                findings.add(cause, || {
                    let why = self.why(listener, (missed, all), first);
                    let command = (listener.client, listener.command, CommandKind::Subscribe);
                    Found::of_command(cause, first.at, command, why)
                });
            }
        }
    }
}

impl LostMessage {
    fn heard(&mut self, client: ClientId, message: MessageId) {
        let Some(place) = self.places.get(&message).copied() else {
            return;
        };
        let channel = self.published[place as usize].channel;
        if let Some(listener) = self.listening.get_mut(&(client, channel)) {
            let word = place as usize / 64;
            if listener.heard.len() <= word {
                listener.heard.resize(word + 1, 0);
            }
            listener.heard[word] |= 1 << (place % 64);
        }
    }

    fn subscribed(&mut self, now: Time, who: (ClientId, u32), command: u32, at: Addr) {
        let (client, channel) = who;
        let listener = self.listening.entry(who).or_insert_with(|| Listener {
            client,
            channel,
            command,
            since: now,
            until: None,
            stays: Vec::new(),
            heard: Vec::new(),
        });
        listener.stays.push((now, Some(at)));
    }

    fn lost(&mut self, now: Time, who: (ClientId, u32), again: bool) {
        if again {
            if let Some(listener) = self.listening.get_mut(&who) {
                listener.stays.push((now, None));
            }
        } else if let Some(mut listener) = self.listening.remove(&who) {
            listener.until = Some(now);
            self.ended.push(listener);
        }
    }

    fn why(&self, listener: &Listener, (missed, all): (usize, usize), first: &Published) -> String {
        let host = |at: Addr| &self.plan.addresses.entry(at).host;
        let then = match listener.stay(first.at) {
            Some((_, Some(at))) => format!("it was subscribed at {} then", host(*at)),
            Some((since, None)) => format!(
                "its library had lost the connection at {since} and was not subscribed again then"
            ),
            None => "it was not subscribed anywhere then".to_owned(),
        };
        let until = match listener.until {
            Some(until) => format!("until {until}"),
            None => "to the end".to_owned(),
        };
        format!(
            "It took itself for subscribed to channel {} from {} {until}, and did not hear {missed} of \
             {all} messages. {} took the first of them; {then}.",
            self.plan.names().channel(listener.channel),
            listener.since,
            self.plan.node_name(first.by)
        )
    }
}

impl Listener {
    /// Since when, and by which server, it is sent messages at this time.
    fn stay(&self, at: Time) -> Option<&(Time, Option<Addr>)> {
        self.stays.iter().rfind(|(since, _)| *since < at)
    }

    fn has_heard(&self, place: usize) -> bool {
        let word = self.heard.get(place / 64);
        word.is_some_and(|word| word & (1 << (place % 64)) != 0)
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::served;
    use super::super::{CheckId, Checks};
    use super::*;
    use crate::client::{Saw, WriteRange};

    fn at(millis: u64) -> Time {
        Time::ZERO + Duration::millis(millis)
    }

    fn subscribed(millis: u64) -> (Time, Event) {
        let kind = CommandKind::Subscribe;
        let now = at(millis);
        let event = served(kind, 0, now, now, WriteRange::NONE, 3, Saw::Nothing);
        (now, event)
    }

    fn published(millis: u64, message: u32) -> (Time, Event) {
        let note = NodeNote::Published {
            peer: rebound_net::HostId(2),
            channel: 3,
            message: MessageId(message),
        };
        (at(millis), Event::Node(NodeId(0), note))
    }

    fn heard(millis: u64, message: u32) -> (Time, Event) {
        let message = MessageId(message);
        (
            at(millis),
            Event::Client(ClientId(0), ClientNote::Heard { message }),
        )
    }

    fn lost(millis: u64, again: bool) -> (Time, Event) {
        let note = ClientNote::SubscriptionLost { channel: 3, again };
        (at(millis), Event::Client(ClientId(0), note))
    }

    /// What is found in a run of ten seconds.
    fn found(records: &[(Time, Event)]) -> Vec<Found> {
        let text = r#"{"name": "test", "nodes": [{"name": "old"}], "clients": [{"name": "app", "workload": {"mix": {"subscribe": 1}}}]}"#;
        let plan = crate::scenario::parse(text, "test.json").expect("right");
        let mut checks = Checks::new(&Arc::new(plan), |check| check == CheckId::LostMessage);
        for (at, event) in records {
            checks.observe(*at, event);
        }
        checks.end(&Ending {
            at: at(10_000),
            healed_at: at(5_000),
            nodes: Vec::new(),
            unfinished: Vec::new(),
        });
        checks.take_found()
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
            "It took itself for subscribed to channel 3 from 0.002000s to the end, and did not hear \
             1 of 3 messages. old took the first of them; its library had lost the connection at \
             0.005000s and was not subscribed again then."
        );
    }
}
