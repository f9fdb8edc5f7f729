//! Sentinel's state as `SENTINEL MASTERS` and related commands report it to real clients
//! (`addReplySentinelValkeyInstance`, 8.0.1).

use super::instance::{MonitoredInstance, ReplicaReconfState};
use super::{InstanceId, Sentinel, SentinelConfig, SentinelId};
use crate::valkey::{Addr, NodeId, Role};
use rebound_engine::{Duration, Time};

/// A Sentinel's state at one instant.
#[derive(Clone, Debug)]
pub struct SentinelInfo<'a> {
    /// The reporting Sentinel.
    pub id: SentinelId,
    /// The Sentinel's configuration.
    pub config: &'a SentinelConfig,
    /// `config-epoch`
    pub config_epoch: u32,
    /// The Sentinel is in TILT mode.
    pub tilt: bool,
    /// The primary given to clients. Late in a failover this is already the promoted replica.
    pub address: NodeId,
    /// The monitored primary.
    pub primary: MonitoredInstanceInfo,
    /// The known replicas.
    pub replicas: Vec<MonitoredInstanceInfo>,
    /// The other Sentinels.
    pub sentinels: Vec<MonitoredInstanceInfo>,
}

/// A Sentinel's state for one monitored instance.
#[derive(Clone, Debug)]
pub struct MonitoredInstanceInfo {
    /// The node or Sentinel described.
    pub who: InstanceId,
    /// `runid`, once the node has reported it.
    pub run_id: Option<u32>,
    /// `flags`, in Valkey's order.
    pub flags: Vec<&'static str>,
    /// `link-pending-commands`
    pub pending: u32,
    /// `last-ok-ping-reply`
    pub silent_for: Duration,
    /// `role-reported`
    pub role: Role,
    /// `master-host` and `master-port`
    pub follows: Option<Addr>,
    /// `master-link-down-time`, in seconds.
    pub link_down_seconds: i16,
    /// `slave-priority`
    pub priority: u32,
    /// `slave-repl-offset`
    pub offset: u64,
}

impl Sentinel {
    /// Returns the state that `SENTINEL` queries report at `now`.
    pub fn report(&self, now: Time) -> SentinelInfo<'_> {
        let watched = |instance| self.instance_info(instance, now);
        SentinelInfo {
            id: self.id,
            config: &self.config,
            config_epoch: self.config_epoch,
            tilt: self.tilt.is_some(),
            address: self.current_primary(),
            primary: watched(&self.instances[self.primary_index()]),
            replicas: self.replicas().map(watched).collect(),
            sentinels: self.peers().map(watched).collect(),
        }
    }

    fn instance_info(&self, instance: &MonitoredInstance, now: Time) -> MonitoredInstanceInfo {
        let is_primary = instance.id == InstanceId::Node(self.primary);
        let reconf = instance.reconf;
        let failing_over = self.failover.is_in_progress();
        let flags = [
            ("s_down", instance.is_sdown),
            ("o_down", is_primary && self.objectively_down),
            ("master", is_primary),
            ("slave", !is_primary && !instance.is_sentinel()),
            ("sentinel", instance.is_sentinel()),
            ("disconnected", !instance.is_connected()),
            ("master_down", instance.vote_state.primary_down),
            ("failover_in_progress", is_primary && failing_over),
            ("promoted", self.failover.has_selected(instance.id)),
            ("reconf_sent", matches!(reconf, ReplicaReconfState::Sent(_))),
            ("reconf_inprog", reconf == ReplicaReconfState::InProgress),
            ("reconf_done", instance.is_reconf_done()),
        ];
        let set_flags = flags.into_iter().filter(|(_, is_set)| *is_set);

        MonitoredInstanceInfo {
            who: instance.id,
            run_id: instance.run_id,
            flags: set_flags.map(|(flag, _)| flag).collect(),
            pending: instance.pending_commands,
            silent_for: now.since(instance.available_at),
            role: instance.role,
            follows: instance.follows,
            link_down_seconds: instance.link_down_seconds,
            priority: instance.priority,
            offset: instance.offset,
        }
    }
}
