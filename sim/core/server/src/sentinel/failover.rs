//! Sentinel's failover state machine (`sentinelFailoverStateMachine`, 8.0.1 and 9.0.5).

use std::cmp::Reverse;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::instance::{MonitoredInstance, ReplicaReconfState};
use super::interface::Context;
use super::{InstanceId, Sentinel, SentinelEvent, elapsed_exceeds};
use crate::valkey::NodeId;
use rebound_engine::{Duration, Time};

/// The kind of Sentinel failover.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum FailoverMode {
    /// Sentinel promotes a replica with `REPLICAOF NO ONE`, and demotes the old primary later.
    #[default]
    Classic,
    /// Sentinel sends `FAILOVER` to the primary (`SENTINEL FAILOVER … COORDINATED`, since 9.0).
    Coordinated,
}

/// `failover_state`
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum SentinelFailoverStage {
    /// No failover.
    #[default]
    None,
    /// Waiting to be elected leader.
    WaitStart,
    /// About to select a replica.
    SelectReplica,
    /// About to send `REPLICAOF NO ONE` to the replica, or `FAILOVER` to the primary
    /// (`SEND_REPLICAOF_NOONE`).
    SendCommand,
    /// Waiting for the selected replica's INFO to report that it is a primary.
    WaitPromotion,
    /// Pointing the other replicas to the promoted one.
    ReconfReplicas,
    /// About to replace the primary with the promoted replica in the instance table.
    UpdateConfig,
}

/// The failover in progress, or what remains of the last one.
#[derive(Debug, Default)]
pub(super) struct SentinelFailoverProgress {
    stage: SentinelFailoverStage,
    /// `failover_state_change_time`
    since: Time,
    /// `failover_start_time`, or `None` if the next failover may start at once.
    pub(super) started_at: Option<Time>,
    /// `failover_epoch`
    pub(super) epoch: u32,
    pub(super) mode: FailoverMode,
    /// `SRI_FORCE_FAILOVER`: an operator asked for the failover, so it needs no election.
    forced: bool,
    /// `promoted_replica`
    pub(super) promoted_replica: Option<NodeId>,
}

impl SentinelFailoverProgress {
    fn enter(&mut self, stage: SentinelFailoverStage, now: Time) {
        self.stage = stage;
        self.since = now;
    }

    /// `SRI_FAILOVER_IN_PROGRESS`
    pub(super) fn is_in_progress(&self) -> bool {
        self.stage != SentinelFailoverStage::None
    }

    /// Returns whether a coordinated failover is running and has not promoted a replica yet.
    pub(super) fn is_coordinating(&self) -> bool {
        self.mode == FailoverMode::Coordinated
            && (SentinelFailoverStage::WaitStart..=SentinelFailoverStage::WaitPromotion)
                .contains(&self.stage)
    }

    pub(super) fn is_ready_to_switch(&self) -> bool {
        self.stage == SentinelFailoverStage::UpdateConfig
    }

    pub(super) fn has_selected(&self, id: InstanceId) -> bool {
        self.promoted_replica.map(InstanceId::Node) == Some(id)
    }

    /// Returns whether the failover is waiting for this replica to report that it is a primary.
    pub(super) fn waits_for(&self, id: InstanceId) -> bool {
        self.stage == SentinelFailoverStage::WaitPromotion && self.has_selected(id)
    }

    /// Returns the promoted replica, once it has reported that it is a primary.
    pub(super) fn confirmed_primary(&self) -> Option<NodeId> {
        if self.stage >= SentinelFailoverStage::ReconfReplicas {
            self.promoted_replica
        } else {
            None
        }
    }

    /// Records that the promoted replica has reported that it is a primary.
    pub(super) fn confirm_promotion(&mut self, now: Time) {
        self.enter(SentinelFailoverStage::ReconfReplicas, now);
    }
}

impl Sentinel {
    /// `SENTINEL FAILOVER name [COORDINATED]` (`sentinelCommand`).
    ///
    /// A classic failover needs no election. For a coordinated one the primary is marked down until
    /// the next tick, because peers are asked for votes only while it is down. Releases that can
    /// coordinate set that mark in both modes (9.0.0).
    pub(super) fn failover_command(&mut self, mode: FailoverMode, ctx: &mut Context<'_>) {
        let refused = if self.failover.is_in_progress() {
            Some(SentinelEvent::RefusedInProgress)
        } else if self.select_replica(ctx.now).is_none() {
            Some(SentinelEvent::RefusedNoGoodReplica)
        } else {
            None
        };
        if let Some(refused) = refused {
            self.emit(refused, InstanceId::Node(self.primary), ctx);
            return;
        }
        self.start_failover(mode, ctx);
        if self.config.release.coordinates {
            let index = self.primary_index();
            let primary = &mut self.instances[index];
            primary.is_sdown = true;
            primary.down_at = Some(ctx.now);
        }
        match mode {
            FailoverMode::Classic => self.failover.forced = true,
            FailoverMode::Coordinated => self.ask_peers(true, ctx),
        }
    }

    /// `sentinelStartFailoverIfNeeded`: starts a failover if the primary is `ODOWN` and the last
    /// attempt started more than twice `failover-timeout` ago.
    pub(super) fn start_failover_if_needed(&mut self, ctx: &mut Context<'_>) -> bool {
        let pause = self.config.failover_timeout.times(2);
        let recent =
            (self.failover.started_at).is_some_and(|at| ctx.now < at || ctx.now.since(at) < pause);
        let needed = self.objectively_down && !self.failover.is_in_progress() && !recent;
        if needed {
            self.start_failover(FailoverMode::Classic, ctx);
        }
        needed
    }

    /// `sentinelStartFailover`
    fn start_failover(&mut self, mode: FailoverMode, ctx: &mut Context<'_>) {
        let primary = InstanceId::Node(self.primary);
        self.epoch += 1;
        self.failover.epoch = self.epoch;
        self.failover.mode = mode;
        self.failover.forced = false;
        self.failover
            .enter(SentinelFailoverStage::WaitStart, ctx.now);
        self.emit(SentinelEvent::NewEpoch, primary, ctx);
        self.emit(SentinelEvent::TryFailover, primary, ctx);
        self.failover.started_at = Some(self.desynced_now(ctx));
    }

    /// Runs one step of the state machine. Called in every tick.
    pub(super) fn advance_failover(&mut self, ctx: &mut Context<'_>) {
        match self.failover.stage {
            SentinelFailoverStage::None | SentinelFailoverStage::UpdateConfig => {}
            SentinelFailoverStage::WaitStart => self.wait_for_election(ctx),
            SentinelFailoverStage::SelectReplica => match self.select_replica(ctx.now) {
                None => self.abort_failover(SentinelEvent::NoGoodReplica, ctx),
                Some(node) => {
                    self.failover.promoted_replica = Some(node);
                    self.failover
                        .enter(SentinelFailoverStage::SendCommand, ctx.now);
                    self.emit(SentinelEvent::Selected, InstanceId::Node(node), ctx);
                }
            },
            SentinelFailoverStage::SendCommand => match self.failover.mode {
                FailoverMode::Classic => self.send_promotion(ctx),
                FailoverMode::Coordinated => self.send_coordinated_failover(ctx),
            },
            SentinelFailoverStage::WaitPromotion => {
                if elapsed_exceeds(ctx.now, self.failover.since, self.config.failover_timeout) {
                    self.abort_failover(SentinelEvent::ReplicaTimeout, ctx);
                }
            }
            SentinelFailoverStage::ReconfReplicas => self.reconfigure_replicas(ctx),
        }
    }

    /// `sentinelFailoverWaitStart`. The election timeout counts from the desynchronised start time,
    /// which may be in the future.
    fn wait_for_election(&mut self, ctx: &mut Context<'_>) {
        let elected = self.get_leader(self.failover.epoch, ctx) == Some(self.id);
        let primary = InstanceId::Node(self.primary);
        if elected || self.failover.forced {
            self.failover
                .enter(SentinelFailoverStage::SelectReplica, ctx.now);
            self.emit(SentinelEvent::ElectedLeader, primary, ctx);
            return;
        }
        let config = &self.config;
        let timeout = config.failover_timeout.min(config.timers.election_timeout);
        let began = self.failover.started_at.unwrap_or(ctx.now);
        if ctx.now > began && elapsed_exceeds(ctx.now, began, timeout) {
            self.abort_failover(SentinelEvent::NotElected, ctx);
        }
    }

    /// `sentinelFailoverSendReplicaOfNoOne`
    fn send_promotion(&mut self, ctx: &mut Context<'_>) {
        let Some((index, node)) = self.promoted_index() else {
            return;
        };
        if self.instances[index].is_connected() && self.send_replica_of(index, None, ctx) {
            self.failover
                .enter(SentinelFailoverStage::WaitPromotion, ctx.now);
            self.emit(SentinelEvent::WaitPromotion, InstanceId::Node(node), ctx);
        } else if elapsed_exceeds(ctx.now, self.failover.since, self.config.failover_timeout) {
            self.abort_failover(SentinelEvent::ReplicaTimeout, ctx);
        }
    }

    /// `sentinelFailoverSendFailover`: sends `FAILOVER` with the rest of `failover-timeout`, which
    /// must be at least a second.
    fn send_coordinated_failover(&mut self, ctx: &mut Context<'_>) {
        let Some((_, node)) = self.promoted_index() else {
            return;
        };
        let passed = ctx.now.since(self.failover.since);
        if self.config.failover_timeout < passed + Duration::secs(1) {
            self.abort_failover(SentinelEvent::PrimaryTimeout, ctx);
            return;
        }
        let left = self.config.failover_timeout - passed;
        let primary = self.primary_index();
        if self.instances[primary].is_connected() && self.send_failover(primary, node, left, ctx) {
            self.failover
                .enter(SentinelFailoverStage::WaitPromotion, ctx.now);
            self.emit(SentinelEvent::WaitPromotion, InstanceId::Node(node), ctx);
        }
    }

    fn promoted_index(&self) -> Option<(usize, NodeId)> {
        let node = self.failover.promoted_replica?;
        Some((self.index_of(InstanceId::Node(node))?, node))
    }

    /// `sentinelAbortFailover` only resets Sentinel's state. It notifies no node, not even a
    /// primary to which it has sent `FAILOVER`.
    fn abort_failover(&mut self, why: SentinelEvent, ctx: &mut Context<'_>) {
        self.emit(why, InstanceId::Node(self.primary), ctx);
        self.failover.promoted_replica = None;
        self.failover.mode = FailoverMode::Classic;
        self.failover.forced = false;
        self.failover.enter(SentinelFailoverStage::None, ctx.now);
    }

    /// `sentinelSelectReplica`. A replica is eligible if it is reachable, its INFO is recent, and
    /// its link has not been down for long. The lowest priority wins, then the highest offset, then
    /// the lowest run ID.
    ///
    /// A Sentinel that starts long after the primary died finds every link down for too long.
    fn select_replica(&self, now: Time) -> Option<NodeId> {
        let primary = &self.instances[self.primary_index()];
        let down_since = if primary.is_sdown {
            primary.down_at
        } else {
            None
        };
        let max_info_age = match down_since {
            Some(_) => self.config.timers.ping_period.times(5),
            None => self.config.timers.info_period.times(3),
        };
        let down_for = down_since.map_or(Duration::ZERO, |at| now.since(at));
        let max_link_down = self.config.down_after.times(10) + down_for;

        let eligible = self.replicas().filter(|replica| {
            // A link that was never up reports -1.
            let seconds = replica.link_down_seconds.max(0) as u64;
            !replica.is_sdown
                && replica.is_connected()
                && now.since(replica.available_at) <= self.config.timers.ping_period.times(5)
                && replica.priority != 0
                && (replica.info_at).is_some_and(|at| now.since(at) <= max_info_age)
                && Duration::secs(seconds) <= max_link_down
        });

        let best = eligible.min_by_key(|replica| {
            let run_id = replica.run_id.unwrap_or(u32::MAX);
            (replica.priority, Reverse(replica.offset), run_id)
        });
        match best?.id {
            InstanceId::Node(node) => Some(node),
            InstanceId::Sentinel(_) => None,
        }
    }

    /// Returns whether `instance` is a replica that must be pointed to the promoted one.
    fn needs_reconf(&self, instance: &MonitoredInstance) -> bool {
        let primary = InstanceId::Node(self.primary);
        let id = instance.id;
        !instance.is_sentinel() && id != primary && !self.failover.has_selected(id)
    }

    /// `sentinelFailoverReconfNextReplica`: reconfigures the other replicas, `parallel-syncs` at a
    /// time.
    fn reconfigure_replicas(&mut self, ctx: &mut Context<'_>) {
        let Some(promoted) = self.failover.promoted_replica else {
            return;
        };

        let is_syncing = |reconf| {
            matches!(
                reconf,
                ReplicaReconfState::Sent(_) | ReplicaReconfState::InProgress
            )
        };
        let syncing = self
            .instances
            .iter()
            .filter(|instance| is_syncing(instance.reconf));
        let mut in_progress = syncing.count() as u32;

        // `order` is that of Valkey's hash table, which decides which replica goes first.
        for position in 0..self.order.len() {
            if in_progress >= self.config.parallel_syncs {
                break;
            }

            let index = self.order[position];
            let instance = &self.instances[index];
            let id = instance.id;
            let reconf = instance.reconf;
            if !self.needs_reconf(instance) || instance.is_reconf_done() {
                continue;
            }

            if let ReplicaReconfState::Sent(at) = reconf
                && elapsed_exceeds(ctx.now, at, self.config.timers.replica_reconf_timeout)
            {
                // `REPLICAOF` is sent again below. The flag keeps the replica done regardless, as
                // `SRI_RECONF_DONE` stays set in Valkey.
                self.instances[index].reconf = ReplicaReconfState::Done;
                self.instances[index].reconf_timed_out = true;
                self.emit(SentinelEvent::ReconfSentTimeout, id, ctx);
            }

            let instance = &self.instances[index];
            let due = !is_syncing(instance.reconf) && instance.is_connected();
            if due && self.send_replica_of(index, Some(promoted), ctx) {
                self.instances[index].reconf = ReplicaReconfState::Sent(ctx.now);
                self.emit(SentinelEvent::ReconfSent, id, ctx);
                in_progress += 1;
            }
        }

        self.detect_end(promoted, ctx);
    }

    /// `sentinelFailoverDetectEnd`: the failover ends when all reachable replicas are reconfigured,
    /// or after `failover-timeout`. The remaining replicas are then sent a best-effort `REPLICAOF`,
    /// which the switch in the same tick discards.
    fn detect_end(&mut self, promoted: NodeId, ctx: &mut Context<'_>) {
        let promoted_index = self.index_of(InstanceId::Node(promoted));
        if promoted_index.is_some_and(|index| self.instances[index].is_sdown) {
            return;
        }

        let mut others = self
            .instances
            .iter()
            .filter(|replica| self.needs_reconf(replica));
        let has_pending_replica =
            others.any(|replica| !replica.is_sdown && !replica.is_reconf_done());
        let timed_out = elapsed_exceeds(ctx.now, self.failover.since, self.config.failover_timeout);
        let primary = InstanceId::Node(self.primary);

        if timed_out {
            self.emit(SentinelEvent::FailoverEndTimeout, primary, ctx);
        }
        if timed_out || !has_pending_replica {
            self.emit(SentinelEvent::FailoverEnd, primary, ctx);
            self.failover
                .enter(SentinelFailoverStage::UpdateConfig, ctx.now);
        }

        if timed_out {
            for index in 0..self.instances.len() {
                let instance = &self.instances[index];
                let id = instance.id;
                let sent = matches!(instance.reconf, ReplicaReconfState::Sent(_))
                    || instance.is_reconf_done();
                let due = self.needs_reconf(instance) && !sent && instance.is_connected();
                if due && self.send_replica_of(index, Some(promoted), ctx) {
                    self.instances[index].reconf = ReplicaReconfState::Sent(ctx.now);
                    self.emit(SentinelEvent::ReconfSentBestEffort, id, ctx);
                }
            }
        }
    }
}
