//! Records published messages, subscriptions, and the messages that each subscription received.

use std::collections::BTreeMap;

use rebound_engine::Time;
use rebound_sim::valkey::CommandKind;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::{AttemptId, SentRequest};
use crate::resp::Arg;
use crate::resp::tokens::RespToken;

/// The kind of name that a subscription has.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SubscriptionKind {
    Channel,
    Pattern,
    ShardChannel,
}

type SubscriptionTarget = (SubscriptionKind, Arg);

/// A `PUBLISH` or an `SPUBLISH`.
#[derive(Copy, Clone, Debug)]
pub(crate) struct ObservedPublish {
    pub attempt: AttemptId,
    /// A hash of the channel and the message.
    pub content: u64,
}

/// One connection's subscription to one channel or pattern, from its confirmation on.
#[derive(Debug)]
pub(crate) struct ObservedSubscription {
    pub attempt: AttemptId,
    pub target: SubscriptionTarget,
    pub since: Time,
    pub until: Time,
    /// True if a server or the network ended it.
    pub is_lost: bool,
    /// True if its connection closed, and the client had not unsubscribed.
    pub is_dropped: bool,
    /// The arrival time and the [content](ObservedPublish::content) of each message.
    pub received: Vec<(Time, u64)>,
}

/// A connection that has asked for a subscription.
#[derive(Debug, Default)]
struct SubscriberConnection {
    /// The subscriptions that it has asked for and has not asked to end.
    wanted: BTreeMap<SubscriptionTarget, AttemptId>,
    /// The confirmed ones, as indices into [`PubSubFacts::subscriptions`].
    active: BTreeMap<SubscriptionTarget, usize>,
}

/// The pub/sub traffic between real clients and nodes.
#[derive(Debug, Default)]
pub(crate) struct PubSubFacts {
    pub publishes: BTreeMap<SubscriptionTarget, Vec<ObservedPublish>>,
    /// In the order of their confirmations.
    pub subscriptions: Vec<ObservedSubscription>,
    subscribers: BTreeMap<u32, SubscriberConnection>,
}

fn content_hash(channel: &[u8], message: &[u8]) -> u64 {
    xxh3_64_with_seed(message, xxh3_64(channel))
}

/// Returns the kind of a command or a push whose name is `verb` after a prefix, as in `pmessage`.
fn kind_of(name: &[u8], verb: &str) -> Option<SubscriptionKind> {
    let (prefix, rest) = name.split_at(name.len().checked_sub(verb.len())?);
    let kind = match prefix {
        b"" => SubscriptionKind::Channel,
        b"p" | b"P" => SubscriptionKind::Pattern,
        b"s" | b"S" => SubscriptionKind::ShardChannel,
        _ => return None,
    };
    rest.eq_ignore_ascii_case(verb.as_bytes()).then_some(kind)
}

impl PubSubFacts {
    /// Returns true if [`on_frame`](Self::on_frame) needs the frames of a connection.
    pub(crate) fn is_subscriber(&self, connection: u32) -> bool {
        self.subscribers.contains_key(&connection)
    }

    /// Records a request that publishes, or that changes the channels that a connection wants.
    pub(super) fn on_request(
        &mut self,
        request: &SentRequest<'_>,
        attempt: Option<AttemptId>,
        now: Time,
    ) {
        let Some((name, args)) = request.args.split_first() else {
            return;
        };

        if let (Some(kind), Some(attempt), [channel, message]) =
            (kind_of(name, "publish"), attempt, args)
        {
            let content = content_hash(channel, message);
            let publishes = self.publishes.entry((kind, channel.clone())).or_default();
            publishes.push(ObservedPublish { attempt, content });
        } else if let (Some(kind), Some(attempt)) = (kind_of(name, "subscribe"), attempt) {
            let subscriber = self.subscribers.entry(request.connection).or_default();
            for channel in args {
                subscriber.wanted.insert((kind, channel.clone()), attempt);
            }
        } else if let Some(kind) = kind_of(name, "unsubscribe")
            && let Some(subscriber) = self.subscribers.get_mut(&request.connection)
        {
            // Without arguments, the command ends all subscriptions of its kind.
            let is_named = |channel: &Arg| args.is_empty() || args.contains(channel);
            subscriber
                .wanted
                .retain(|target, _| target.0 != kind || !is_named(&target.1));

            // The client wants no more messages, even if a dead node never confirms that.
            for (target, index) in &subscriber.active {
                if !subscriber.wanted.contains_key(target) {
                    let subscription = &mut self.subscriptions[*index];
                    subscription.until = subscription.until.min(now);
                }
            }
        } else if request.kind == CommandKind::Reset {
            self.on_close(request.connection, now, false);
        }
    }

    /// Records a whole frame that has reached a subscriber.
    pub(crate) fn on_frame(&mut self, connection: u32, frame: &[RespToken], now: Time) {
        let (Some(subscriber), [_, name, channel, .., last]) =
            (self.subscribers.get_mut(&connection), frame)
        else {
            return;
        };

        let target_of = |verb| Some((kind_of(&name.text, verb)?, Arg::new(&channel.text)));
        if let Some(target) = target_of("message") {
            if let Some(index) = subscriber.active.get(&target) {
                // Both `message` and `pmessage` end with the channel and the payload.
                let content = content_hash(&frame[frame.len() - 2].text, &last.text);
                self.subscriptions[*index].received.push((now, content));
            }
        } else if let Some(target) = target_of("unsubscribe") {
            if let Some(index) = subscriber.active.remove(&target) {
                let subscription = &mut self.subscriptions[index];
                // A node ends the subscriptions of a slot that it loses.
                subscription.is_lost =
                    subscriber.wanted.get(&target) == Some(&subscription.attempt);
                subscription.until = subscription.until.min(now);
            }
        } else if let Some(target) = target_of("subscribe")
            && let Some(&attempt) = subscriber.wanted.get(&target)
            && !subscriber.active.contains_key(&target)
        {
            subscriber
                .active
                .insert(target.clone(), self.subscriptions.len());
            self.subscriptions.push(ObservedSubscription {
                attempt,
                target,
                since: now,
                until: Time::NEVER,
                is_lost: false,
                is_dropped: false,
                received: Vec::new(),
            });
        }
    }

    pub(super) fn on_close(&mut self, connection: u32, now: Time, is_lost: bool) {
        let subscriber = self.subscribers.remove(&connection).unwrap_or_default();
        for (target, index) in subscriber.active {
            let subscription = &mut self.subscriptions[index];
            subscription.is_dropped = subscriber.wanted.contains_key(&target);
            subscription.is_lost = is_lost && subscription.is_dropped;
            subscription.until = subscription.until.min(now);
        }
    }
}
