//! Pub/sub subscriptions, and their renewal after a lost connection or a moved slot.

use super::Client;
use super::commands::NO_WORKER;
use super::generate::GeneratedCommand;
use crate::event::ClientEvent;
use crate::interface::{Context, Effect};
use crate::spec::ClientSpec;
use crate::tables::pool::ConnectionPurpose;
use rebound_engine::Duration;

/// A confirmed subscription.
#[derive(Copy, Clone, Debug, Hash)]
pub(super) struct Subscription {
    pub channel: u32,
    /// With `generation`, identifies the subscription's connection.
    pub slot: u32,
    pub generation: u32,
}

impl Client {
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
            if self.conns.at(slot).generation == subscription.generation {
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
        let before = self.subscriptions.len();
        (self.subscriptions).retain(|it| (it.channel, it.slot) != (channel, slot));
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
        self.renewed += 1;
        self.batches.at(batch).each = true;
        self.dispatch(spec, ctx, batch);
    }
}
