//! Pub/sub commands (pubsub.c).

use rebound_sim::valkey::Base;
use rpds::RedBlackTreeSet;

use super::{CommandCall, CommandError, HandlerResult, Node, glob};
use crate::resp::{Arg, RespFrame, RespVersion};

/// A connection's protocol and subscriptions. It is cheap to clone, and travels with the reply that
/// changes it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ProtocolAndSubscriptions {
    pub protocol: RespVersion,
    pub channels: RedBlackTreeSet<Arg>,
    patterns: RedBlackTreeSet<Arg>,
}

impl ProtocolAndSubscriptions {
    fn subscriptions(&self) -> usize {
        self.channels.size() + self.patterns.size()
    }

    pub(crate) fn is_subscriber(&self) -> bool {
        self.subscriptions() > 0
    }

    /// Returns one frame for each subscription that matches a message.
    pub(crate) fn deliveries(&self, channel: &Arg, text: &Arg) -> Vec<RespFrame> {
        let push = |kind: &str, args: &[&Arg]| {
            let args = args.iter().map(|arg| RespFrame::Bulk((*arg).clone()));
            RespFrame::Push([RespFrame::text(kind)].into_iter().chain(args).collect())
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

/// Returns the patterns or the channels, depending on the command's name.
fn subscription_set<'a>(call: &'a mut CommandCall) -> &'a mut RedBlackTreeSet<Arg> {
    if call.args[0].to_keyword().starts_with('p') {
        &mut call.client.mode.patterns
    } else {
        &mut call.client.mode.channels
    }
}

fn confirmation(call: &CommandCall, name: Option<Arg>) -> RespFrame {
    let left = RespFrame::number(call.client.mode.subscriptions());
    RespFrame::Push(vec![
        RespFrame::text(call.args[0].to_keyword()),
        name.into(),
        left,
    ])
}

/// `SUBSCRIBE` and `PSUBSCRIBE`
pub(super) fn subscribe(call: &mut CommandCall) -> HandlerResult {
    let confirmations = call.args[1..].iter().map(|name| {
        subscription_set(call).insert_mut(name.clone());
        confirmation(call, Some(name.clone()))
    });
    Ok(RespFrame::Several(confirmations.collect()))
}

/// `UNSUBSCRIBE` and `PUNSUBSCRIBE`
pub(super) fn unsubscribe(call: &mut CommandCall) -> HandlerResult {
    // Recorded from 8.0.1. 8.1.1 sends a confirmation, as Redis does.
    if call.server.version.base == Base::V8_0_1 && !call.client.mode.is_subscriber() {
        let name = call.args[0].to_keyword();
        return Err(CommandError::Usage(format!(
            "NOSUB '{name}' command executed not in subscribed mode"
        )));
    }
    let names: Vec<Arg> = match &call.args[1..] {
        [] => subscription_set(call).iter().cloned().collect(),
        names => names.to_vec(),
    };
    if names.is_empty() {
        return Ok(confirmation(call, None));
    }
    let confirmations = names.into_iter().map(|name| {
        subscription_set(call).remove_mut(&name);
        confirmation(call, Some(name))
    });
    Ok(RespFrame::Several(confirmations.collect()))
}

pub(super) fn publish(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let channel = &call.args[1];
    let text = &call.args[2];
    let (message, subscribers) = node.publish(call.store.intern_channel(channel));
    call.store
        .messages
        .insert(message, (channel.clone(), text.clone()));

    let (node_id, publisher) = node.connection();
    // `_addReplyToBufferOrList` (7.2.7, networking.c:420) sends the publisher's copy after the reply.
    if call.server.version.base >= Base::V7_0 && subscribers.contains(&publisher) {
        let frames = call.client.mode.deliveries(channel, text);
        call.client.own_messages.insert(message, frames);
    }

    let modes =
        (subscribers.iter()).filter_map(|slot| call.store.subscribers.get(&(node_id, *slot)));
    let deliveries = modes.flat_map(|mode| mode.deliveries(channel, text));
    Ok(RespFrame::number(deliveries.count()))
}
