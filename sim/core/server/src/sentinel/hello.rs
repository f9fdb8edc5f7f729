//! Hello messages, by which Sentinels discover each other and learn of a new primary.

use super::instance::MonitoredInstance;
use super::interface::Context;
use super::monitor::SentinelRequestKind;
use super::{InstanceId, Sentinel, SentinelEvent, SentinelHello, role_of};
use crate::valkey::{Command, NodeId, Role};

/// The way by which a hello has reached a Sentinel.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum HelloRoute {
    /// A peer has sent it.
    Direct,
    /// A server has relayed it to its subscribers, so any client could have published it.
    Relayed,
}

impl Sentinel {
    /// `sentinelGetCurrentPrimaryAddress`: returns the promoted replica as soon as it reports that
    /// it is a primary.
    pub(super) fn current_primary(&self) -> NodeId {
        self.failover.confirmed_primary().unwrap_or(self.primary)
    }

    /// `sentinelSendHello`
    pub(super) fn send_hello(&mut self, index: usize, ctx: &mut Context<'_>) {
        let hello = ctx.hellos.intern(SentinelHello {
            from: self.id,
            epoch: self.epoch,
            primary: self.current_primary(),
            config_epoch: self.config_epoch,
        });
        self.send(
            index,
            SentinelRequestKind::Hello,
            Command::Hello(hello),
            ctx,
        );
    }

    /// `sentinelForceHelloUpdateForPrimary`: makes the next tick send a hello to every instance.
    pub(super) fn force_hello_update(&mut self) {
        for instance in &mut self.instances {
            instance.published_at = None;
        }
    }

    /// `sentinelProcessHelloMessage`: adds an unknown sender, and adopts a higher epoch or a
    /// primary with a higher `config_epoch`. This also runs in TILT.
    pub(super) fn process_hello(
        &mut self,
        hello: SentinelHello,
        route: HelloRoute,
        ctx: &mut Context<'_>,
    ) {
        if hello.from == self.id || !self.monitors {
            return;
        }
        let sender = InstanceId::Sentinel(hello.from);
        if self.index_of(sender).is_none() {
            self.add_instance(sender, SentinelEvent::MetSentinel, ctx);
        }
        self.adopt_epoch(hello.epoch, ctx);

        let is_trusted = route == HelloRoute::Direct
            || !self.config.release.distrusts_relayed_hellos
            || hello.primary == self.primary
            || self.has_seen_replacement_by(hello.primary, ctx);
        if hello.config_epoch > self.config_epoch && is_trusted {
            self.config_epoch = hello.config_epoch;
            if hello.primary != self.primary {
                self.emit(SentinelEvent::ConfigUpdateFrom, sender, ctx);
                self.switch_to(hello.primary, ctx);
            }
        }
    }

    /// `sentinelPubSubHelloNewPrimary` (9.1.5): returns whether the primary no longer looks healthy,
    /// and `node` is a known replica that reports its promotion.
    fn has_seen_replacement_by(&self, node: NodeId, ctx: &Context<'_>) -> bool {
        let replica = self.index_of(InstanceId::Node(node));
        !self.primary_looks_sane(ctx.now)
            && replica.is_some_and(|index| self.instances[index].role == Role::Primary)
    }

    /// Adds a newly discovered replica or Sentinel to the instance table.
    pub(super) fn add_instance(
        &mut self,
        id: InstanceId,
        discovery_event: SentinelEvent,
        ctx: &mut Context<'_>,
    ) {
        let mut instance = MonitoredInstance::new(id);
        instance.reinit(role_of(id, self.primary), ctx.now);
        self.insert_at_random(self.instances.len(), ctx);
        self.instances.push(instance);
        self.emit(discovery_event, id, ctx);
        self.flush_config(ctx);
    }
}
