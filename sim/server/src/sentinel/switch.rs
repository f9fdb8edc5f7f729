//! Updates of Sentinel's instance table on `+switch-master` and `SENTINEL RESET`.

use super::failover::Failover;
use super::instance::Instance;
use super::interface::{ConnSlot, Context, Effect};
use super::note::Note;
use super::talk::Party;
use super::{Sentinel, role_of};
use crate::valkey::NodeId;

impl Sentinel {
    /// `sentinelFailoverSwitchToPromotedReplica`: the leader's last step of a failover.
    pub(super) fn switch_to_promoted(&mut self, ctx: &mut Context<'_>) {
        if let Some(promoted) = self.failover.promoted {
            self.switch_to(promoted, ctx);
        }
    }

    /// `+switch-master` and `sentinelResetPrimaryAndChangeAddress`: Sentinel reconnects to all
    /// nodes, and lists the old primary as a replica. The primary's entry keeps the times of its
    /// last INFO, hello and connection attempt.
    pub(super) fn switch_to(&mut self, primary: NodeId, ctx: &mut Context<'_>) {
        let entry = &self.instances[self.primary_place()];
        let kept = (entry.info_at, entry.published_at, entry.dialled_at);
        if self.place(Party::Node(primary)).is_none() {
            // After `SENTINEL RESET`, a peer's hello can name a node that is not in the table.
            self.instances.push(Instance::new(Party::Node(primary)));
        }
        let old = std::mem::replace(&mut self.primary, primary);
        self.log(Note::SwitchPrimary, Party::Node(primary), ctx);
        self.publish(Note::SwitchPrimary, Party::Node(old), ctx);
        self.forget_failover();
        for place in 0..self.instances.len() {
            if !self.instances[place].is_sentinel() {
                self.meet_again(place, ctx);
            }
        }
        let place = self.primary_place();
        let entry = &mut self.instances[place];
        (entry.info_at, entry.published_at, entry.dialled_at) = kept;
        for place in 0..self.instances.len() {
            let instance = &self.instances[place];
            if !instance.is_sentinel() && !self.is_primary(place) {
                self.tell(Note::MetReplica, instance.who, ctx);
            }
        }
        self.save(ctx);
    }

    /// `SENTINEL RESET` forgets the replicas, the peers and any failover. It keeps the epochs,
    /// including that of the last vote.
    pub(super) fn reset_command(&mut self, ctx: &mut Context<'_>) {
        let primary = Party::Node(self.primary);
        for instance in self.instances.iter().filter(|each| each.who != primary) {
            close(instance.who, ctx);
        }
        self.instances.retain(|instance| instance.who == primary);
        self.order_anew(ctx);
        self.forget_failover();
        let entry = &self.instances[0];
        let kept = (entry.info_at, entry.published_at, entry.dialled_at);
        self.meet_again(0, ctx);
        let entry = &mut self.instances[0];
        (entry.info_at, entry.published_at, entry.dialled_at) = kept;
        self.tell(Note::Reset, primary, ctx);
    }

    /// The part of `sentinelResetPrimary` that does not touch the instance table.
    fn forget_failover(&mut self) {
        self.failover = Failover::default();
        self.vote.leader = None;
        self.objectively_down = false;
    }

    /// Closes an instance's connections and resets its state.
    fn meet_again(&mut self, place: usize, ctx: &mut Context<'_>) {
        let who = self.instances[place].who;
        close(who, ctx);
        self.instances[place].meet(role_of(who, self.primary), ctx.now);
    }
}

/// Closes both connections to an instance.
fn close(who: Party, ctx: &mut Context<'_>) {
    for slot in [ConnSlot::commands(who), ConnSlot::subscription(who)] {
        ctx.effects.push(Effect::Close(slot));
    }
}
