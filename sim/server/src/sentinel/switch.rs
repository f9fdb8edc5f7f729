//! A new primary takes the old one's place in Sentinel's table.

use super::failover::Failover;
use super::instance::Instance;
use super::interface::{ConnSlot, Context, Effect};
use super::note::Note;
use super::talk::Party;
use super::{Sentinel, role_of};
use crate::valkey::NodeId;

impl Sentinel {
    /// `sentinelFailoverSwitchToPromotedReplica`: the end of a failover for who has led it.
    pub(super) fn switch_to_promoted(&mut self, ctx: &mut Context<'_>) {
        if let Some(promoted) = self.failover.promoted {
            self.switch_to(promoted, ctx);
        }
    }

    /// `+switch-master` and `sentinelResetPrimaryAndChangeAddress`: Sentinel connects to all nodes
    /// again, with the old primary among the replicas. The primary's entry keeps the times of its
    /// last INFO, hello message and dial.
    pub(super) fn switch_to(&mut self, primary: NodeId, ctx: &mut Context<'_>) {
        let entry = &self.instances[self.primary_place()];
        let kept = (entry.info_at, entry.published_at, entry.dialled_at);
        if self.place(Party::Node(primary)).is_none() {
            // A Sentinel that was reset learns of it from another.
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

    /// `SENTINEL RESET`: it forgets the replicas, the other Sentinels and a failover, but neither
    /// epochs nor for which it has voted.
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

    /// `sentinelResetPrimary`, but for the table.
    fn forget_failover(&mut self) {
        self.failover = Failover::default();
        self.vote.leader = None;
        self.objectively_down = false;
    }

    /// Its connections are closed, and it is a stranger again.
    fn meet_again(&mut self, place: usize, ctx: &mut Context<'_>) {
        let who = self.instances[place].who;
        close(who, ctx);
        self.instances[place].meet(role_of(who, self.primary), ctx.now);
    }
}

/// Closes the connections to somebody.
fn close(who: Party, ctx: &mut Context<'_>) {
    for slot in [ConnSlot::commands(who), ConnSlot::subscription(who)] {
        ctx.effects.push(Effect::Close(slot));
    }
}
