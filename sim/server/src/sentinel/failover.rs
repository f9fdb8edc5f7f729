//! Sentinel's failover state machine (`sentinelFailoverStateMachine`, 8.0.1 and 9.0.5).

use std::cmp::Reverse;

use schemars::JsonSchema;
use serde::Deserialize;

use super::instance::{Instance, Reconf};
use super::interface::Context;
use super::note::Note;
use super::talk::Party;
use super::{Sentinel, longer_ago};
use crate::valkey::NodeId;
use rebound_engine::{Duration, Time};

/// How a primary is replaced.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Way {
    /// The replica is ordered to be a primary, whatever the old one does; that is converted later.
    #[default]
    Classic,
    /// The primary is ordered to hand over (`SENTINEL FAILOVER … COORDINATED`, since 9.0).
    Coordinated,
}

/// `failover_state`
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    /// No failover.
    #[default]
    None,
    /// Waiting to be elected leader.
    WaitStart,
    /// About to select a replica.
    SelectReplica,
    /// About to send `REPLICAOF NO ONE` to the replica, or `FAILOVER` to the primary
    /// (`SEND_REPLICAOF_NOONE`).
    SendOrder,
    /// Waiting for the selected replica's INFO to report that it is a primary.
    WaitPromotion,
    /// Pointing the other replicas to the promoted one.
    ReconfReplicas,
    /// About to replace the primary with the promoted replica in the instance table.
    UpdateConfig,
}

/// The failover in progress, or what remains of the last one.
#[derive(Debug, Default)]
pub(super) struct Failover {
    stage: Stage,
    /// `failover_state_change_time`
    since: Time,
    /// `failover_start_time`, or `None` if the next failover may start at once.
    pub(super) started: Option<Time>,
    /// `failover_epoch`
    pub(super) epoch: u32,
    pub(super) way: Way,
    /// `SRI_FORCE_FAILOVER`: an operator asked for the failover, so it needs no election.
    forced: bool,
    /// `promoted_replica`
    pub(super) promoted: Option<NodeId>,
}

impl Failover {
    fn enter(&mut self, stage: Stage, now: Time) {
        self.stage = stage;
        self.since = now;
    }

    /// `SRI_FAILOVER_IN_PROGRESS`
    pub(super) fn is_under_way(&self) -> bool {
        self.stage != Stage::None
    }

    /// Returns whether a coordinated failover is running and has not promoted a replica yet.
    pub(super) fn is_coordinating(&self) -> bool {
        self.way == Way::Coordinated
            && (Stage::WaitStart..=Stage::WaitPromotion).contains(&self.stage)
    }

    pub(super) fn is_to_switch(&self) -> bool {
        self.stage == Stage::UpdateConfig
    }

    pub(super) fn has_chosen(&self, who: Party) -> bool {
        self.promoted.map(Party::Node) == Some(who)
    }

    /// Returns whether the failover is waiting for this replica to report that it is a primary.
    pub(super) fn waits_for(&self, who: Party) -> bool {
        self.stage == Stage::WaitPromotion && self.has_chosen(who)
    }

    /// Returns the promoted replica, once it has reported that it is a primary.
    pub(super) fn replaced_by(&self) -> Option<NodeId> {
        self.promoted
            .filter(|_| self.stage >= Stage::ReconfReplicas)
    }

    /// Records that the promoted replica has reported that it is a primary.
    pub(super) fn succeed(&mut self, now: Time) {
        self.enter(Stage::ReconfReplicas, now);
    }
}

impl Sentinel {
    /// `SENTINEL FAILOVER name [COORDINATED]` (`sentinelCommand`).
    ///
    /// A classic failover needs no election. For a coordinated one the primary is marked down until
    /// the next tick, because peers are asked for votes only while it is down. Releases that can
    /// coordinate set that mark in both modes (9.0.0).
    pub(super) fn failover_command(&mut self, way: Way, ctx: &mut Context<'_>) {
        if way == Way::Coordinated && !self.config.release.coordinates() {
            // Older releases reject the extra argument.
            return;
        }
        let refused = if self.failover.is_under_way() {
            Some(Note::RefusedInProgress)
        } else if self.select_replica(ctx.now).is_none() {
            Some(Note::RefusedNoGoodReplica)
        } else {
            None
        };
        if let Some(refused) = refused {
            self.tell(refused, Party::Node(self.primary), ctx);
            return;
        }
        self.start_failover(way, ctx);
        if self.config.release.coordinates() {
            let place = self.primary_place();
            let primary = &mut self.instances[place];
            primary.down = true;
            primary.down_at = Some(ctx.now);
        }
        match way {
            Way::Classic => self.failover.forced = true,
            Way::Coordinated => self.ask_others(true, ctx),
        }
    }

    /// `sentinelStartFailoverIfNeeded`: starts a failover if the primary is `ODOWN` and the last
    /// attempt started more than twice `failover-timeout` ago.
    pub(super) fn start_failover_if_needed(&mut self, ctx: &mut Context<'_>) -> bool {
        let pause = self.config.failover_timeout.times(2);
        let lately =
            (self.failover.started).is_some_and(|at| ctx.now < at || ctx.now.since(at) < pause);
        let needed = self.objectively_down && !self.failover.is_under_way() && !lately;
        if needed {
            self.start_failover(Way::Classic, ctx);
        }
        needed
    }

    /// `sentinelStartFailover`
    fn start_failover(&mut self, way: Way, ctx: &mut Context<'_>) {
        let primary = Party::Node(self.primary);
        self.epoch += 1;
        self.failover.epoch = self.epoch;
        self.failover.way = way;
        self.failover.forced = false;
        self.failover.enter(Stage::WaitStart, ctx.now);
        self.tell(Note::NewEpoch, primary, ctx);
        self.tell(Note::TryFailover, primary, ctx);
        self.failover.started = Some(self.later(ctx));
    }

    /// Runs one step of the state machine. Called in every tick.
    pub(super) fn advance_failover(&mut self, ctx: &mut Context<'_>) {
        match self.failover.stage {
            Stage::None | Stage::UpdateConfig => {}
            Stage::WaitStart => self.wait_for_election(ctx),
            Stage::SelectReplica => match self.select_replica(ctx.now) {
                None => self.give_up(Note::NoGoodReplica, ctx),
                Some(node) => {
                    self.failover.promoted = Some(node);
                    self.failover.enter(Stage::SendOrder, ctx.now);
                    self.tell(Note::Selected, Party::Node(node), ctx);
                }
            },
            Stage::SendOrder => match self.failover.way {
                Way::Classic => self.order_promotion(ctx),
                Way::Coordinated => self.order_failover(ctx),
            },
            Stage::WaitPromotion => {
                if longer_ago(ctx.now, self.failover.since, self.config.failover_timeout) {
                    self.give_up(Note::ReplicaTimeout, ctx);
                }
            }
            Stage::ReconfReplicas => self.reconfigure_replicas(ctx),
        }
    }

    /// `sentinelFailoverWaitStart`. The election timeout counts from the desynchronised start time,
    /// which may be in the future.
    fn wait_for_election(&mut self, ctx: &mut Context<'_>) {
        let elected = self.leader_of(self.failover.epoch, ctx) == Some(self.id);
        let primary = Party::Node(self.primary);
        if elected || self.failover.forced {
            self.failover.enter(Stage::SelectReplica, ctx.now);
            self.tell(Note::ElectedLeader, primary, ctx);
            return;
        }
        let patience = self
            .config
            .failover_timeout
            .min(self.config.timers.election_timeout);
        let began = self.failover.started.unwrap_or(ctx.now);
        if ctx.now > began && longer_ago(ctx.now, began, patience) {
            self.give_up(Note::NotElected, ctx);
        }
    }

    /// `sentinelFailoverSendReplicaOfNoOne`
    fn order_promotion(&mut self, ctx: &mut Context<'_>) {
        let Some((place, node)) = self.promoted_place() else {
            return;
        };
        if self.instances[place].is_connected() && self.send_replica_of(place, None, ctx) {
            self.failover.enter(Stage::WaitPromotion, ctx.now);
            self.tell(Note::WaitPromotion, Party::Node(node), ctx);
        } else if longer_ago(ctx.now, self.failover.since, self.config.failover_timeout) {
            self.give_up(Note::ReplicaTimeout, ctx);
        }
    }

    /// `sentinelFailoverSendFailover`: sends `FAILOVER` with the rest of `failover-timeout`, which
    /// must be at least a second.
    fn order_failover(&mut self, ctx: &mut Context<'_>) {
        let Some((_, node)) = self.promoted_place() else {
            return;
        };
        let passed = ctx.now.since(self.failover.since);
        if self.config.failover_timeout < passed + Duration::secs(1) {
            self.give_up(Note::PrimaryTimeout, ctx);
            return;
        }
        let left = self.config.failover_timeout - passed;
        let primary = self.primary_place();
        if self.instances[primary].is_connected() && self.send_failover(primary, node, left, ctx) {
            self.failover.enter(Stage::WaitPromotion, ctx.now);
            self.tell(Note::WaitPromotion, Party::Node(node), ctx);
        }
    }

    fn promoted_place(&self) -> Option<(usize, NodeId)> {
        let node = self.failover.promoted?;
        Some((self.place(Party::Node(node))?, node))
    }

    /// `sentinelAbortFailover` only resets Sentinel's state. It notifies no node, not even a
    /// primary to which it has sent `FAILOVER`.
    fn give_up(&mut self, why: Note, ctx: &mut Context<'_>) {
        self.tell(why, Party::Node(self.primary), ctx);
        self.failover.promoted = None;
        self.failover.way = Way::Classic;
        self.failover.forced = false;
        self.failover.enter(Stage::None, ctx.now);
    }

    /// `sentinelSelectReplica`. A replica is eligible if it is reachable, its INFO is recent, and
    /// its link has not been down for long. The lowest priority wins, then the highest offset, then
    /// the lowest run ID.
    ///
    /// A Sentinel that starts long after the primary died finds every link down for too long.
    fn select_replica(&self, now: Time) -> Option<NodeId> {
        let primary = &self.instances[self.primary_place()];
        let down_since = primary.down_at.filter(|_| primary.down);
        let info_age = match down_since {
            Some(_) => self.config.timers.ping_period.times(5),
            None => self.config.timers.info_period.times(3),
        };
        let down_for = down_since.map_or(Duration::ZERO, |at| now.since(at));
        let link_down = self.config.down_after.times(10) + down_for;
        let good = self.replicas().filter(|replica| {
            let seconds = replica.link_down_seconds.max(0) as u64;
            !replica.down
                && replica.is_connected()
                && now.since(replica.available_at) <= self.config.timers.ping_period.times(5)
                && replica.priority != 0
                && (replica.info_at).is_some_and(|at| now.since(at) <= info_age)
                && Duration::secs(seconds) <= link_down
        });
        let best = good.min_by_key(|replica| {
            let run_id = replica.run_id.unwrap_or(u32::MAX);
            (replica.priority, Reverse(replica.offset), run_id)
        });
        match best?.who {
            Party::Node(node) => Some(node),
            Party::Sentinel(_) => None,
        }
    }

    /// Returns whether `instance` is a replica that must be pointed to the promoted one.
    fn is_to_follow(&self, instance: &Instance) -> bool {
        let primary = Party::Node(self.primary);
        let who = instance.who;
        !instance.is_sentinel() && who != primary && !self.failover.has_chosen(who)
    }

    /// `sentinelFailoverReconfNextReplica`: reconfigures the other replicas, `parallel-syncs` at a
    /// time.
    fn reconfigure_replicas(&mut self, ctx: &mut Context<'_>) {
        let Some(promoted) = self.failover.promoted else {
            return;
        };
        let busy = |reconf| matches!(reconf, Reconf::Sent(_) | Reconf::InProgress);
        let under_way = self.instances.iter().filter(|each| busy(each.reconf));
        let mut under_way = under_way.count() as u32;
        for turn in 0..self.order.len() {
            if under_way >= self.config.parallel_syncs {
                break;
            }
            let place = self.order[turn];
            let instance = &self.instances[place];
            let (who, reconf) = (instance.who, instance.reconf);
            if !self.is_to_follow(instance) || reconf == Reconf::Done {
                continue;
            }
            if let Reconf::Sent(at) = reconf
                && longer_ago(ctx.now, at, self.config.timers.replica_reconf_timeout)
            {
                self.instances[place].reconf = Reconf::Done;
                self.tell(Note::ReconfSentTimeout, who, ctx);
            }
            let instance = &self.instances[place];
            if busy(instance.reconf) || !instance.is_connected() {
                continue;
            }
            if self.send_replica_of(place, Some(promoted), ctx) {
                self.instances[place].reconf = Reconf::Sent(ctx.now);
                self.tell(Note::ReconfSent, who, ctx);
                under_way += 1;
            }
        }
        self.detect_end(promoted, ctx);
    }

    /// `sentinelFailoverDetectEnd`: the failover ends when all reachable replicas are reconfigured,
    /// or after `failover-timeout`. The remaining replicas then get a best-effort `REPLICAOF`.
    fn detect_end(&mut self, promoted: NodeId, ctx: &mut Context<'_>) {
        let promoted_down = self.place(Party::Node(promoted));
        if promoted_down.is_some_and(|place| self.instances[place].down) {
            return;
        }
        let mut others = self.instances.iter().filter(|each| self.is_to_follow(each));
        let missing = others.any(|each| !each.down && each.reconf != Reconf::Done);
        let late = longer_ago(ctx.now, self.failover.since, self.config.failover_timeout);
        let primary = Party::Node(self.primary);
        if late {
            self.tell(Note::FailoverEndTimeout, primary, ctx);
        }
        if late || !missing {
            self.tell(Note::FailoverEnd, primary, ctx);
            self.failover.enter(Stage::UpdateConfig, ctx.now);
        }
        if late {
            for place in 0..self.instances.len() {
                let instance = &self.instances[place];
                let who = instance.who;
                let told = matches!(instance.reconf, Reconf::Sent(_) | Reconf::Done);
                if !self.is_to_follow(instance) || told || !instance.is_connected() {
                    continue;
                }
                if self.send_replica_of(place, Some(promoted), ctx) {
                    self.instances[place].reconf = Reconf::Sent(ctx.now);
                    self.tell(Note::ReconfSentBestEffort, who, ctx);
                }
            }
        }
    }
}
