//! Sentinel's handling of INFO replies (`sentinelRefreshInstanceInfo`, 8.0.1 and 9.0.5).

use super::failover::FailoverMode;
use super::instance::ReplicaReconfState;
use super::interface::{Context, Effect};
use super::{InstanceId, Sentinel, SentinelEvent, elapsed_exceeds};
use crate::valkey::{AddressBook, FailoverState, LinkState, Reply, Role};
use rebound_engine::Time;

impl Sentinel {
    /// Detects a restart by a change of `run_id`.
    fn detect_reboot(&mut self, index: usize, run_id: u32, ctx: &mut Context<'_>) {
        let limited = self.is_primary(index) && self.config.reboot_down_after.is_some();
        let instance = &mut self.instances[index];
        if (instance.run_id.replace(run_id)).is_some_and(|known| known != run_id) {
            if limited {
                instance.rebooted_at = Some(ctx.now);
            }
            let id = instance.id;
            self.emit(SentinelEvent::Reboot, id, ctx);
        }
    }

    /// Updates an instance from its INFO reply and, unless in TILT, acts on it.
    pub(super) fn refresh_instance_info(
        &mut self,
        index: usize,
        info: Reply,
        ctx: &mut Context<'_>,
    ) {
        let Reply::Info {
            belief: status,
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
        self.detect_reboot(index, particulars.run_id, ctx);

        // Sentinel discovers replicas from the primary's INFO.
        if self.is_primary(index) {
            for node in particulars.replicas.iter() {
                // Sentinel knows nodes by address, so a replica that has moved is a new instance.
                let replica =
                    InstanceId::Node(self.moved_replicas.get(&node).copied().unwrap_or(node));
                if self.index_of(replica).is_none() {
                    self.add_instance(replica, SentinelEvent::MetReplica, ctx);
                }
            }
        }

        let instance = &mut self.instances[index];
        instance.link_down_seconds = link_down_seconds;
        if status.role == Role::Replica {
            if instance.follows != primary {
                instance.follows = primary;
                instance.follows_since = now;
            }
            instance.offset = offset.bytes();
            instance.priority = particulars.priority;
        }

        let failing_over = status.failover != FailoverState::NoFailover;
        if failing_over != instance.failing_over {
            instance.failing_over = failing_over;
            instance.failing_over_since = now;
        }

        instance.info_at = Some(now);
        // Only a reply advances `info_refresh` (`sentinelRefreshInstanceInfo`, 8.0.1), so the first
        // INFO after time zero (`phases.info`) stays due until it is answered.
        instance.phases.info = instance.phases.info.filter(|at| *at > now);
        // These conditions shorten a replica's INFO period to a second, which supersedes that INFO.
        // A link that was never up (-1) does not count, because every run starts with one.
        instance.phases.info_superseded |=
            self.objectively_down || self.failover.is_in_progress() || link_down_seconds > 0;

        if status.role != instance.role {
            instance.role = status.role;
            instance.role_since = now;
            if status.role == Role::Replica {
                instance.follows_since = now;
            }
        }

        if self.tilt.is_some() || self.is_primary(index) {
            // `check_subjectively_down` handles a primary that keeps reporting the replica role.
            return;
        }
        match status.role {
            Role::Primary if self.failover.waits_for(self.instances[index].id) => {
                self.handle_promotion(index, ctx);
            }
            Role::Primary => self.convert_to_replica(index, ctx),
            Role::Replica => {
                self.fix_replica_config(index, ctx);
                self.track_reconfiguration(index, status.link, ctx);
            }
        }
    }

    /// Handles the selected replica's report that it is a primary. The election's epoch becomes the
    /// `config_epoch`, and is announced at once.
    fn handle_promotion(&mut self, index: usize, ctx: &mut Context<'_>) {
        self.config_epoch = self.failover.epoch;
        self.failover.confirm_promotion(ctx.now);
        self.flush_config(ctx);
        self.emit(SentinelEvent::Promoted, self.instances[index].id, ctx);
        self.force_hello_update();
        if self.failover.mode == FailoverMode::Coordinated {
            let sent = self.send_kill_clients(self.primary_index(), ctx);
            if !sent && self.config.release.dies_without_old_primary {
                ctx.effects.push(Effect::Die);
                return;
            }
            self.send_kill_clients(index, ctx);
        }
    }

    /// Demotes a known replica that has reported the primary role for four hello periods.
    fn convert_to_replica(&mut self, index: usize, ctx: &mut Context<'_>) {
        let wait = self.config.timers.publish_period.times(4);
        let instance = &self.instances[index];
        let id = instance.id;
        if !self.failover.has_selected(id)
            && self.primary_looks_sane(ctx.now)
            && instance.not_down_for(ctx.now, wait)
            && elapsed_exceeds(ctx.now, instance.role_since, wait)
            && self.send_replica_of(index, Some(self.primary), ctx)
        {
            self.emit(SentinelEvent::ConvertToReplica, id, ctx);
        }
    }

    /// Points a replica back to the primary if it has followed another node for `failover-timeout`.
    /// Since 9.0 this also applies to a replica that is stuck in a failover.
    fn fix_replica_config(&mut self, index: usize, ctx: &mut Context<'_>) {
        let wait = self.config.failover_timeout;
        let instance = &self.instances[index];
        let stuck = self.config.release.coordinates
            && instance.failing_over
            && elapsed_exceeds(ctx.now, instance.failing_over_since, wait);
        let wrong_primary = instance.follows != Some(AddressBook::of(self.primary))
            && elapsed_exceeds(ctx.now, instance.follows_since, wait);
        let settled = self.primary_looks_sane(ctx.now) && instance.not_down_for(ctx.now, wait);
        let id = instance.id;
        for reason in [stuck, wrong_primary] {
            if reason && settled && self.send_replica_of(index, Some(self.primary), ctx) {
                self.emit(SentinelEvent::FixReplica, id, ctx);
            }
        }
    }

    /// Tracks the progress of a replica that was pointed to the new primary.
    fn track_reconfiguration(&mut self, index: usize, link: LinkState, ctx: &mut Context<'_>) {
        let target = self.failover.promoted_replica.map(AddressBook::of);
        let instance = &mut self.instances[index];
        let id = instance.id;
        if matches!(instance.reconf, ReplicaReconfState::Sent(_)) && instance.follows == target {
            instance.reconf = ReplicaReconfState::InProgress;
            self.emit(SentinelEvent::ReconfInProgress, id, ctx);
        }
        let instance = &mut self.instances[index];
        if instance.reconf == ReplicaReconfState::InProgress && link == LinkState::Up {
            instance.reconf = ReplicaReconfState::Done;
            self.emit(SentinelEvent::ReconfDone, id, ctx);
        }
    }

    /// `sentinelPrimaryLooksSane`
    pub(super) fn primary_looks_sane(&self, now: Time) -> bool {
        let primary = &self.instances[self.primary_index()];
        primary.role == Role::Primary
            && !primary.is_sdown
            && !self.objectively_down
            && (primary.info_at)
                .is_some_and(|at| now.since(at) < self.config.timers.info_period.times(2))
    }
}
