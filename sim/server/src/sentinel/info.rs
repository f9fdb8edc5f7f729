//! Sentinel's handling of INFO replies (`sentinelRefreshInstanceInfo`, 8.0.1 and 9.0.5).

use super::failover::Way;
use super::instance::Reconf;
use super::interface::{Context, Effect};
use super::note::Note;
use super::talk::Party;
use super::{Sentinel, longer_ago};
use crate::valkey::{AddressBook, FailoverState, LinkState, Reply, Role};
use rebound_engine::Time;

impl Sentinel {
    /// Detects a restart by a change of `run_id`.
    fn notice_reboot(&mut self, place: usize, run_id: u32, ctx: &mut Context<'_>) {
        let limited = self.is_primary(place) && self.config.reboot_down_after.is_some();
        let instance = &mut self.instances[place];
        if (instance.run_id.replace(run_id)).is_some_and(|known| known != run_id) {
            if limited {
                instance.rebooted_at = Some(ctx.now);
            }
            let who = instance.who;
            self.tell(Note::Reboot, who, ctx);
        }
    }

    /// Updates an instance from its INFO reply and, unless in TILT, acts on it.
    pub(super) fn refresh(&mut self, place: usize, info: Reply, ctx: &mut Context<'_>) {
        let Reply::Info {
            belief,
            primary,
            offset,
            link_down_seconds,
            particulars,
        } = info
        else {
            return;
        };
        let now = ctx.now;
        let particulars = ctx.particulars.get(particulars);
        self.notice_reboot(place, particulars.run_id, ctx);
        if self.is_primary(place) {
            for replica in particulars.replicas.iter().map(Party::Node) {
                if self.place(replica).is_none() {
                    self.take_in(replica, Note::MetReplica, ctx);
                }
            }
        }
        let instance = &mut self.instances[place];
        instance.link_down_seconds = link_down_seconds;
        if belief.role == Role::Replica {
            if instance.follows != primary {
                instance.follows = primary;
                instance.follows_since = now;
            }
            instance.offset = offset.bytes();
            instance.priority = particulars.priority;
        }
        let failing_over = belief.failover != FailoverState::NoFailover;
        if failing_over != instance.failing_over {
            instance.failing_over = failing_over;
            instance.failing_over_since = now;
        }
        instance.info_at = Some(now);
        if belief.role != instance.role {
            instance.role = belief.role;
            instance.role_since = now;
            if belief.role == Role::Replica {
                instance.follows_since = now;
            }
        }
        if self.tilt.is_some() || self.is_primary(place) {
            // `check_subjectively_down` handles a primary that keeps reporting the replica role.
            return;
        }
        match belief.role {
            Role::Primary if self.failover.waits_for(self.instances[place].who) => {
                self.promoted(place, ctx);
            }
            Role::Primary => self.convert(place, ctx),
            Role::Replica => {
                self.fix(place, ctx);
                self.note_reconfiguration(place, belief.link, ctx);
            }
        }
    }

    /// Handles the selected replica's report that it is a primary. The election's epoch becomes the
    /// `config_epoch`, and is announced at once.
    fn promoted(&mut self, place: usize, ctx: &mut Context<'_>) {
        self.config_epoch = self.failover.epoch;
        self.failover.succeed(ctx.now);
        self.save(ctx);
        self.tell(Note::Promoted, self.instances[place].who, ctx);
        self.say_hello_soon();
        if self.failover.way == Way::Coordinated {
            let told = self.send_kill_clients(self.primary_place(), ctx);
            if !told && self.config.release.dies_without_old_primary() {
                ctx.effects.push(Effect::Die);
                return;
            }
            self.send_kill_clients(place, ctx);
        }
    }

    /// Demotes a known replica that has reported the primary role for four hello periods.
    fn convert(&mut self, place: usize, ctx: &mut Context<'_>) {
        let wait = self.config.timers.publish_period.times(4);
        let instance = &self.instances[place];
        let who = instance.who;
        if !self.failover.has_chosen(who)
            && self.primary_looks_sane(ctx.now)
            && instance.not_down_for(ctx.now, wait)
            && longer_ago(ctx.now, instance.role_since, wait)
            && self.send_replica_of(place, Some(self.primary), ctx)
        {
            self.tell(Note::ConvertToReplica, who, ctx);
        }
    }

    /// Points a replica back to the primary if it has followed another node for `failover-timeout`.
    /// Since 9.0 this also applies to a replica that is stuck in a failover.
    fn fix(&mut self, place: usize, ctx: &mut Context<'_>) {
        let wait = self.config.failover_timeout;
        let instance = &self.instances[place];
        let stuck = self.config.release.coordinates()
            && instance.failing_over
            && longer_ago(ctx.now, instance.failing_over_since, wait);
        let astray = instance.follows != Some(AddressBook::of(self.primary))
            && longer_ago(ctx.now, instance.follows_since, wait);
        let settled = self.primary_looks_sane(ctx.now) && instance.not_down_for(ctx.now, wait);
        let who = instance.who;
        for reason in [stuck, astray] {
            if reason && settled && self.send_replica_of(place, Some(self.primary), ctx) {
                self.tell(Note::FixReplica, who, ctx);
            }
        }
    }

    /// Tracks the progress of a replica that was pointed to the new primary.
    fn note_reconfiguration(&mut self, place: usize, link: LinkState, ctx: &mut Context<'_>) {
        let target = self.failover.promoted.map(AddressBook::of);
        let instance = &mut self.instances[place];
        let who = instance.who;
        if matches!(instance.reconf, Reconf::Sent(_)) && instance.follows == target {
            instance.reconf = Reconf::InProgress;
            self.tell(Note::ReconfInProgress, who, ctx);
        }
        let instance = &mut self.instances[place];
        if instance.reconf == Reconf::InProgress && link == LinkState::Up {
            instance.reconf = Reconf::Done;
            self.tell(Note::ReconfDone, who, ctx);
        }
    }

    /// `sentinelPrimaryLooksSane`
    fn primary_looks_sane(&self, now: Time) -> bool {
        let primary = &self.instances[self.primary_place()];
        primary.role == Role::Primary
            && !primary.down
            && !self.objectively_down
            && (primary.info_at)
                .is_some_and(|at| now.since(at) < self.config.timers.info_period.times(2))
    }
}
