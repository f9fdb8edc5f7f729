//! Subscriptions: what a client hears, and what becomes of a subscription whose connection is over.

use super::commands::NO_WORKER;
use super::generate::Generated;
use super::interface::{Context, Effect};
use super::note::{Note, WriteRange};
use super::pool::Class;
use super::spec::ClientSpec;
use super::state::Client;
use rebound_engine::Duration;
use rebound_server::valkey::{Command, CommandKind};

/// A channel that a server sends messages of.
#[derive(Copy, Clone, Debug, Hash)]
pub(super) struct Subscription {
    pub channel: u32,
    /// The connection's slot, and which of that slot's connections it is.
    pub slot: u32,
    pub generation: u32,
}

impl Client {
    /// Deals with subscriptions whose connections are over.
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
            let again = spec.policy.resubscribe && !self.draining;
            let lost = Note::SubscriptionLost { channel, again };
            ctx.effects.push(Effect::Note(lost));
            if again {
                self.subscribe_again(spec, ctx, channel);
            }
            false
        });
        // Only a reply adds one.
        self.subscriptions = subscriptions;
    }

    fn subscribe_again(&mut self, spec: &ClientSpec, ctx: &mut Context<'_>, channel: u32) {
        let unit = self.units.take(Class::Subscriber, self.primary, ctx.now);
        let subscribe = Generated {
            kind: CommandKind::Subscribe,
            body: Command::Subscribe(channel).into(),
            key: 0,
            slot: None,
            writes: WriteRange::NONE,
            think: Duration::ZERO,
        };
        self.add(spec, ctx, unit, subscribe, NO_WORKER, ctx.now);
        self.renewed += 1;
        self.units.at(unit).each = true;
        self.dispatch(spec, ctx, unit);
    }
}
