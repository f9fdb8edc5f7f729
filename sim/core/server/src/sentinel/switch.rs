//! Updates of Sentinel's instance table on `+switch-master` and `SENTINEL RESET`.

use super::failover::SentinelFailoverProgress;
use super::instance::MonitoredInstance;
use super::interface::{ConnSlot, Context, Effect};
use super::{InstanceId, Sentinel, SentinelEvent, role_of};
use crate::valkey::NodeId;

impl Sentinel {
    /// `sentinelFailoverSwitchToPromotedReplica`: the leader's last step of a failover.
    pub(super) fn switch_to_promoted(&mut self, ctx: &mut Context<'_>) {
        if let Some(promoted) = self.failover.promoted_replica {
            self.switch_to(promoted, ctx);
        }
    }

    /// `+switch-master` and `sentinelResetPrimaryAndChangeAddress`: Sentinel reconnects to all
    /// nodes, and lists the old primary as a replica. The primary's entry keeps the times of its
    /// last INFO, hello and connection attempt.
    pub(super) fn switch_to(&mut self, primary: NodeId, ctx: &mut Context<'_>) {
        let entry = &self.instances[self.primary_index()];
        let kept_times = (entry.info_at, entry.published_at, entry.dialled_at);
        let phases = entry.phases;

        if self.index_of(InstanceId::Node(primary)).is_none() {
            // After `SENTINEL RESET`, a peer's hello can name a node that is not in the table.
            self.instances
                .push(MonitoredInstance::new(InstanceId::Node(primary)));
        }
        let old_primary = std::mem::replace(&mut self.primary, primary);
        self.log(SentinelEvent::SwitchPrimary, InstanceId::Node(primary), ctx);
        self.publish(
            SentinelEvent::SwitchPrimary,
            InstanceId::Node(old_primary),
            ctx,
        );

        self.reset_failover();
        for index in 0..self.instances.len() {
            if !self.instances[index].is_sentinel() {
                self.reset_instance(index, ctx);
            }
        }

        let index = self.primary_index();
        let entry = &mut self.instances[index];
        (entry.info_at, entry.published_at, entry.dialled_at) = kept_times;
        entry.phases = phases;

        for index in 0..self.instances.len() {
            let instance = &self.instances[index];
            if !instance.is_sentinel() && !self.is_primary(index) {
                self.emit(SentinelEvent::MetReplica, instance.id, ctx);
            }
        }
        self.flush_config(ctx);
    }

    /// `SENTINEL RESET` forgets the replicas, the peers and any failover. It keeps the epochs,
    /// including that of the last vote.
    pub(super) fn reset_command(&mut self, ctx: &mut Context<'_>) {
        let primary = InstanceId::Node(self.primary);
        for instance in self.instances.iter().filter(|each| each.id != primary) {
            close(instance.id, ctx);
        }
        self.instances.retain(|instance| instance.id == primary);
        self.reshuffle(ctx);
        self.reset_failover();
        let entry = &self.instances[0];
        let times = (entry.info_at, entry.published_at, entry.dialled_at);
        let phases = entry.phases;
        self.reset_instance(0, ctx);
        let entry = &mut self.instances[0];
        (entry.info_at, entry.published_at, entry.dialled_at) = times;
        entry.phases = phases;
        self.emit(SentinelEvent::Reset, primary, ctx);
    }

    /// The part of `sentinelResetPrimary` that does not touch the instance table.
    pub(super) fn reset_failover(&mut self) {
        self.failover = SentinelFailoverProgress::default();
        self.vote.leader = None;
        self.objectively_down = false;
    }

    /// Closes an instance's connections and resets its state.
    fn reset_instance(&mut self, index: usize, ctx: &mut Context<'_>) {
        let id = self.instances[index].id;
        close(id, ctx);
        self.instances[index].reinit(role_of(id, self.primary), ctx.now);
    }
}

/// Closes both connections to an instance.
pub(super) fn close(id: InstanceId, ctx: &mut Context<'_>) {
    for slot in [ConnSlot::commands(id), ConnSlot::subscription(id)] {
        ctx.effects.push(Effect::Close(slot));
    }
}
