//! Pub/sub subscriptions, and their renewal after a lost connection or a moved slot.

use super::Client;
use super::commands::NO_WORKER;
use super::generate::{CommandOrTransaction, GeneratedCommand};
use super::in_flight::LastReplyKind;
use crate::event::ClientEvent;
use crate::interface::{Context, Effect};
use crate::policy::SubscribeReplyPolicy;
use crate::spec::ClientSpec;
use crate::tables::pool::ConnectionPurpose;
use rebound_engine::Duration;
use rebound_server::valkey::{Command, CommandKind};

/// A confirmed subscription.
#[derive(Copy, Clone, Debug, Hash)]
pub(super) struct Subscription {
    pub channel: u32,
    /// With `generation`, identifies the subscription's connection.
    pub slot: u32,
    pub generation: u32,
}

fn subscribe_reply_policy(spec: &ClientSpec) -> SubscribeReplyPolicy {
    let cluster = spec.policy.cluster.as_ref();
    cluster.map_or(SubscribeReplyPolicy::Checked, |policy| policy.subscriptions)
}

/// Traces that no node serves a subscription, although the library believes that one does.
pub(super) fn trace_unnoticed_loss(ctx: &mut Context<'_>, channel: u32) {
    let again = true;
    (ctx.effects).push(Effect::Note(ClientEvent::SubscriptionLost {
        channel,
        again,
    }));
}

impl Client {
    /// Returns true if a node has refused a subscription and the library takes that for success.
    #[inline]
    pub(super) fn ignores_refusal(&self, spec: &ClientSpec, member: u32) -> bool {
        let member = &self.in_flight[member as usize];
        matches!(
            member.body,
            CommandOrTransaction::Single(Command::Subscribe(_))
        ) && matches!(
            member.answer,
            LastReplyKind::Failed(_) | LastReplyKind::Redirected(_)
        ) && subscribe_reply_policy(spec) != SubscribeReplyPolicy::Checked
    }

    /// Returns true if a batch is a subscription that the library renews at a random node.
    pub(super) fn renews_anywhere(&self, spec: &ClientSpec, batch: u16) -> bool {
        let entry = &self.batches.table[usize::from(batch)];
        subscribe_reply_policy(spec) == SubscribeReplyPolicy::UncheckedAnyNode
            && entry.class == ConnectionPurpose::Subscriber
            && self.in_flight[entry.members[entry.first] as usize].kind == CommandKind::SSubscribe
    }

    /// Ends or renews the subscriptions whose connections have closed.
    #[inline]
    pub(super) fn run_subscriptions(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        while std::mem::take(&mut self.conns.has_lost) {
            self.renew_subscriptions(spec, ctx);
        }
    }

    fn renew_subscriptions(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>) {
        let mut subscriptions = std::mem::take(&mut self.subscriptions);
        subscriptions.retain(|subscription| {
            let Subscription { channel, slot, .. } = *subscription;
            if self.conns.conn_mut(slot).generation == subscription.generation {
                return true;
            }
            self.lose_subscription(spec, ctx, channel);
            false
        });
        // Only a reply adds a subscription, so the list is still empty here.
        self.subscriptions = subscriptions;
    }

    /// Handles `sunsubscribe`, by which a node ends a subscription and keeps the connection.
    pub(super) fn on_unsubscribed(
        &mut self,
        spec: &ClientSpec,
        ctx: &mut Context<'_>,
        slot: u32,
        channel: u32,
    ) {
        if subscribe_reply_policy(spec) != SubscribeReplyPolicy::Checked {
            return trace_unnoticed_loss(ctx, channel);
        }

        let before = self.subscriptions.len();
        self.subscriptions
            .retain(|subscription| subscription.channel != channel || subscription.slot != slot);
        if self.subscriptions.len() < before {
            self.lose_subscription(spec, ctx, channel);
        }
    }

    fn lose_subscription(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, channel: u32) {
        let again = spec.policy.resubscribe && !self.draining;
        let lost = ClientEvent::SubscriptionLost { channel, again };
        ctx.effects.push(Effect::Note(lost));
        if again {
            self.resubscribe(spec, ctx, channel);
        }
    }

    fn resubscribe(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, channel: u32) {
        let batch = self
            .batches
            .take(ConnectionPurpose::Subscriber, self.primary, ctx.now);
        let subscribe = GeneratedCommand::subscribe(spec, channel, Duration::ZERO);
        self.add(spec, ctx, batch, subscribe, NO_WORKER, ctx.now);
        self.renewal_commands += 1;
        self.batches.batch_mut(batch).each = true;
        let anywhere = self.renews_anywhere(spec, batch);
        let detour = anywhere.then(|| self.random_node(ctx)).flatten();
        self.dispatch_to(spec, ctx, batch, detour);
    }
}
