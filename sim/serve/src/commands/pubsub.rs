//! Channels and patterns (pubsub.c).

use rebound_sim::valkey::Base;
use rpds::RedBlackTreeSet;

use super::{Answer, Call, Halt, Node, glob};
use crate::resp::{Frame, Protocol, Word};

/// What a connection is sent, and how. A copy is cheap, and travels with the reply that changes it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Mode {
    pub protocol: Protocol,
    pub channels: RedBlackTreeSet<Word>,
    patterns: RedBlackTreeSet<Word>,
}

impl Mode {
    fn subscriptions(&self) -> usize {
        self.channels.size() + self.patterns.size()
    }

    pub(crate) fn is_subscriber(&self) -> bool {
        self.subscriptions() > 0
    }

    /// What it gets of a message: one frame for each subscription that fits.
    pub(crate) fn deliveries(&self, channel: &Word, text: &Word) -> Vec<Frame> {
        let push = |kind: &str, words: &[&Word]| {
            let words = words.iter().map(|word| Frame::Bulk((*word).clone()));
            Frame::Push([Frame::text(kind)].into_iter().chain(words).collect())
        };
        let direct = (self.channels.contains(channel)).then(|| push("message", &[channel, text]));
        let fitting = self
            .patterns
            .iter()
            .filter(|pattern| glob::matches(pattern, channel));
        let fitting = fitting.map(|pattern| push("pmessage", &[pattern, channel, text]));
        direct.into_iter().chain(fitting).collect()
    }
}

/// The channels or the patterns, as the command's name says.
fn subscribed<'a>(call: &'a mut Call) -> &'a mut RedBlackTreeSet<Word> {
    if call.words[0].keyword().starts_with('p') {
        &mut call.client.mode.patterns
    } else {
        &mut call.client.mode.channels
    }
}

fn confirmation(call: &Call, name: Option<Word>) -> Frame {
    let left = Frame::number(call.client.mode.subscriptions());
    Frame::Push(vec![
        Frame::text(call.words[0].keyword()),
        name.into(),
        left,
    ])
}

/// `SUBSCRIBE` and `PSUBSCRIBE`
pub(super) fn subscribe(call: &mut Call) -> Answer {
    let confirmations = call.words[1..].iter().map(|name| {
        subscribed(call).insert_mut(name.clone());
        confirmation(call, Some(name.clone()))
    });
    Ok(Frame::Several(confirmations.collect()))
}

/// `UNSUBSCRIBE` and `PUNSUBSCRIBE`
pub(super) fn unsubscribe(call: &mut Call) -> Answer {
    // Recorded of 8.0.1; 8.1.1 confirms it again, as Redis does.
    if call.server.behaviour.base == Base::V8_0_1 && !call.client.mode.is_subscriber() {
        let name = call.words[0].keyword();
        return Err(Halt::Mistake(format!(
            "NOSUB '{name}' command executed not in subscribed mode"
        )));
    }
    let names: Vec<Word> = match &call.words[1..] {
        [] => subscribed(call).iter().cloned().collect(),
        names => names.to_vec(),
    };
    if names.is_empty() {
        return Ok(confirmation(call, None));
    }
    let confirmations = names.into_iter().map(|name| {
        subscribed(call).remove_mut(&name);
        confirmation(call, Some(name))
    });
    Ok(Frame::Several(confirmations.collect()))
}

pub(super) fn publish(call: &mut Call, node: &mut Node) -> Answer {
    let (channel, text) = (&call.words[1], &call.words[2]);
    let (message, subscribers) = node.publish(call.store.channel(channel));
    call.store
        .messages
        .insert(message, (channel.clone(), text.clone()));
    let (here, _) = node.connection();
    let modes = (subscribers.iter()).filter_map(|slot| call.store.subscribers.get(&(here, *slot)));
    let deliveries = modes.flat_map(|mode| mode.deliveries(channel, text));
    Ok(Frame::number(deliveries.count()))
}
