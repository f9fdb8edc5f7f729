//! Sentinel's state for a monitored node or peer (`sentinelValkeyInstance` and its `instanceLink`).

use super::InstanceId;
use super::election::SentinelVoteState;
use super::interface::ConnSlot;
use crate::valkey::{Addr, Request, Role};
use rebound_engine::{Duration, Time};

/// The state of an outgoing connection.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum InstanceLinkState {
    #[default]
    Closed,
    /// Connecting since this time.
    Connecting(Time),
    /// Established. The time is when connecting started.
    Open(Time),
}

impl InstanceLinkState {
    /// Returns the time when connecting started.
    pub(super) fn dialled_at(self) -> Option<Time> {
        match self {
            InstanceLinkState::Closed => None,
            InstanceLinkState::Connecting(at) | InstanceLinkState::Open(at) => Some(at),
        }
    }
}

/// A replica's progress in switching to the new primary (`SRI_RECONF_…`).
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum ReplicaReconfState {
    /// No `REPLICAOF` has been sent.
    #[default]
    No,
    /// `REPLICAOF` was sent at this time.
    Sent(Time),
    /// The replica reports the new primary.
    InProgress,
    /// The replica's link is up, or its reconfiguration has timed out.
    Done,
}

/// The times at which a Sentinel that was running before time zero next sends each periodic
/// command. Each is used once, and the command's period counts from then on.
#[derive(Copy, Clone, Debug, Default)]
pub(super) struct FirstPeriodicSendTimes {
    pub(super) info: Option<Time>,
    /// An INFO of the one-second period has been answered. A real Sentinel counts from that reply,
    /// so the INFO at `info` is not repeated if it gets none.
    pub(super) info_superseded: bool,
    pub(super) ping: Option<Time>,
    pub(super) hello: Option<Time>,
}

/// A monitored node or a peer Sentinel.
#[derive(Debug)]
pub(super) struct MonitoredInstance {
    pub(super) id: InstanceId,
    pub(super) commands: InstanceLinkState,
    /// Always closed for a Sentinel.
    pub(super) subscription: InstanceLinkState,
    /// Requests that wait for the command connection.
    pub(super) queued: Vec<Request>,
    /// Requests that have no reply yet (`pending_commands`).
    pub(super) pending_commands: u32,
    /// `last_reconn_time`
    pub(super) dialled_at: Option<Time>,
    /// The next connection stands for one that was made before time zero.
    pub(super) was_connected: bool,
    /// `act_ping_time`: the send time of the oldest unanswered PING.
    pub(super) ping_since: Option<Time>,
    /// `last_ping_time`
    pub(super) pinged_at: Option<Time>,
    /// `last_pong_time`: the last reply to PING, including errors.
    pub(super) pong_at: Time,
    /// `last_avail_time`: the last acceptable reply to PING.
    pub(super) available_at: Time,
    /// `pc_last_activity`
    pub(super) heard_at: Option<Time>,
    /// `last_pub_time`, or `None` to force a hello message.
    pub(super) published_at: Option<Time>,
    /// `info_refresh`
    pub(super) info_at: Option<Time>,
    pub(super) phases: FirstPeriodicSendTimes,
    /// `runid`
    pub(super) run_id: Option<u32>,
    /// `SRI_PRIMARY_REBOOT`: the time when the primary's restart was detected. `PONG` clears it.
    pub(super) rebooted_at: Option<Time>,
    /// `role_reported`, and the time of its last change.
    pub(super) role: Role,
    pub(super) role_since: Time,
    /// `replica_primary_host` and port, and the time of their last change
    /// (`replica_conf_change_time`).
    pub(super) follows: Option<Addr>,
    pub(super) follows_since: Time,
    /// `primary_link_down_time`, in seconds.
    pub(super) link_down_seconds: i16,
    /// `replica_priority`
    pub(super) priority: u32,
    /// `replica_repl_offset`
    pub(super) offset: u64,
    /// The node reports a failover (`monitored_instance_failover_state`). The time is that of the
    /// last change.
    pub(super) failing_over: bool,
    pub(super) failing_over_since: Time,
    /// `SRI_S_DOWN`, and the time when it was last set (`s_down_since_time`).
    pub(super) is_sdown: bool,
    pub(super) down_at: Option<Time>,
    pub(super) reconf: ReplicaReconfState,
    /// The timeout has set `SRI_RECONF_DONE`, which stays set when `REPLICAOF` is sent again
    /// (`sentinelFailoverReconfNextReplica`, 8.0.1).
    pub(super) reconf_timed_out: bool,
    /// A peer's vote and its report on the primary.
    pub(super) vote_state: SentinelVoteState,
}

impl MonitoredInstance {
    pub(super) fn new(id: InstanceId) -> MonitoredInstance {
        MonitoredInstance {
            id,
            commands: InstanceLinkState::Closed,
            subscription: InstanceLinkState::Closed,
            queued: Vec::new(),
            pending_commands: 0,
            dialled_at: None,
            was_connected: false,
            ping_since: None,
            pinged_at: None,
            pong_at: Time::ZERO,
            available_at: Time::ZERO,
            heard_at: None,
            published_at: None,
            info_at: None,
            phases: FirstPeriodicSendTimes::default(),
            run_id: None,
            rebooted_at: None,
            role: Role::Primary,
            role_since: Time::ZERO,
            follows: None,
            follows_since: Time::ZERO,
            link_down_seconds: 0,
            priority: 100,
            offset: 0,
            failing_over: false,
            failing_over_since: Time::ZERO,
            is_sdown: false,
            down_at: None,
            reconf: ReplicaReconfState::No,
            reconf_timed_out: false,
            vote_state: SentinelVoteState::default(),
        }
    }

    /// Resets the instance as newly discovered (`createSentinelValkeyInstance`,
    /// `createInstanceLink`). If it never replies, it is down after `down-after`.
    pub(super) fn reinit(&mut self, role: Role, now: Time) {
        *self = MonitoredInstance {
            ping_since: Some(now),
            pong_at: now,
            available_at: now,
            published_at: Some(now),
            role,
            role_since: now,
            follows_since: now,
            failing_over_since: now,
            vote_state: SentinelVoteState {
                answered_at: now,
                ..SentinelVoteState::default()
            },
            ..MonitoredInstance::new(self.id)
        };
    }

    pub(super) fn is_sentinel(&self) -> bool {
        matches!(self.id, InstanceId::Sentinel(_))
    }

    /// The inverse of `link->disconnected`. A connection that is still being established counts.
    pub(super) fn is_connected(&self) -> bool {
        self.commands != InstanceLinkState::Closed
            && (self.is_sentinel() || self.subscription != InstanceLinkState::Closed)
    }

    /// `SRI_RECONF_DONE`: the failover no longer waits for this replica.
    pub(super) fn is_reconf_done(&self) -> bool {
        self.reconf == ReplicaReconfState::Done || self.reconf_timed_out
    }

    /// Marks a connection closed and drops its pending requests.
    pub(super) fn disconnect(&mut self, slot: ConnSlot) {
        if slot.is_subscription() {
            self.subscription = InstanceLinkState::Closed;
        } else {
            self.commands = InstanceLinkState::Closed;
            self.pending_commands = 0;
            self.queued.clear();
        }
    }

    /// Records a PING that is sent or queued (`sentinelSendPing`).
    pub(super) fn record_ping(&mut self, now: Time) {
        self.pinged_at = Some(now);
        self.ping_since.get_or_insert(now);
    }

    /// `sentinelValkeyInstanceNoDownFor`: returns whether it was not marked down in the last
    /// `span`.
    pub(super) fn not_down_for(&self, now: Time, span: Duration) -> bool {
        self.down_at.is_none_or(|at| now.since(at) > span)
    }
}
