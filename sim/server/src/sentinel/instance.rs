//! What Sentinel knows of a node or of another Sentinel (`sentinelValkeyInstance` and its
//! `instanceLink`).

use super::election::Ballot;
use super::interface::ConnSlot;
use super::talk::Party;
use crate::valkey::{Addr, Request, Role};
use rebound_engine::{Duration, Time};

/// A connection that Sentinel has opened.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum Link {
    /// None.
    #[default]
    Closed,
    /// Being opened since then.
    Dialling(Time),
    /// Open; dialled then.
    Open(Time),
}

impl Link {
    /// When it was dialled, if it was.
    pub(super) fn dialled_at(self) -> Option<Time> {
        match self {
            Link::Closed => None,
            Link::Dialling(at) | Link::Open(at) => Some(at),
        }
    }
}

/// How far a replica has been pointed to the new primary (`SRI_RECONF_…`).
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum Reconf {
    /// Not at all.
    #[default]
    No,
    /// It was told, then.
    Sent(Time),
    /// It says that the new primary is its own.
    InProgress,
    /// It is connected to it, or has been given up.
    Done,
}

/// A node or another Sentinel, as Sentinel sees it.
#[derive(Debug)]
pub(super) struct Instance {
    pub(super) who: Party,
    pub(super) commands: Link,
    /// Only to nodes.
    pub(super) subscription: Link,
    /// Requests that are sent as soon as the connection for commands is there.
    pub(super) queued: Vec<Request>,
    /// Requests that have no reply yet (`pending_commands`).
    pub(super) pending: u32,
    /// `last_reconn_time`
    pub(super) dialled_at: Option<Time>,
    /// `act_ping_time`: when the PING was sent that has no reply yet.
    pub(super) ping_since: Option<Time>,
    /// `last_ping_time`
    pub(super) pinged_at: Option<Time>,
    /// `last_pong_time`: the last reply to PING, whatever it was.
    pub(super) pong_at: Time,
    /// `last_avail_time`: the last good reply to PING.
    pub(super) available_at: Time,
    /// `pc_last_activity`
    pub(super) heard_at: Option<Time>,
    /// `last_pub_time`; none if a hello message is due whenever that was.
    pub(super) published_at: Option<Time>,
    /// `info_refresh`
    pub(super) info_at: Option<Time>,
    /// When INFO and a hello message are due because of what was before the run.
    pub(super) info_by: Option<Time>,
    pub(super) hello_by: Option<Time>,
    /// `runid`
    pub(super) run_id: Option<u32>,
    /// `SRI_PRIMARY_REBOOT`: when the primary was seen to have been started again, until it
    /// answers `PONG`.
    pub(super) rebooted_at: Option<Time>,
    /// `role_reported`, and since when.
    pub(super) role: Role,
    pub(super) role_since: Time,
    /// `replica_primary_host` and port, and since when (`replica_conf_change_time`).
    pub(super) follows: Option<Addr>,
    pub(super) follows_since: Time,
    /// `primary_link_down_time`, in seconds.
    pub(super) link_down_seconds: i16,
    /// `replica_priority`
    pub(super) priority: u32,
    /// `replica_repl_offset`
    pub(super) offset: u64,
    /// Whether it reports a failover (`monitored_instance_failover_state`), and since when it has
    /// or has not.
    pub(super) failing_over: bool,
    pub(super) failing_over_since: Time,
    /// `SRI_S_DOWN`, and when that was last set (`s_down_since_time`).
    pub(super) down: bool,
    pub(super) down_at: Option<Time>,
    pub(super) reconf: Reconf,
    /// What another Sentinel has said of the primary.
    pub(super) ballot: Ballot,
}

impl Instance {
    pub(super) fn new(who: Party) -> Instance {
        Instance {
            who,
            commands: Link::Closed,
            subscription: Link::Closed,
            queued: Vec::new(),
            pending: 0,
            dialled_at: None,
            ping_since: None,
            pinged_at: None,
            pong_at: Time::ZERO,
            available_at: Time::ZERO,
            heard_at: None,
            published_at: None,
            info_at: None,
            info_by: None,
            hello_by: None,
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
            down: false,
            down_at: None,
            reconf: Reconf::No,
            ballot: Ballot::default(),
        }
    }

    /// Takes it into the table as `role` (`createSentinelValkeyInstance`, `createInstanceLink`): who
    /// never answers is down `down-after` from now.
    pub(super) fn meet(&mut self, role: Role, now: Time) {
        *self = Instance {
            ping_since: Some(now),
            pong_at: now,
            available_at: now,
            published_at: Some(now),
            role,
            role_since: now,
            follows_since: now,
            failing_over_since: now,
            ballot: Ballot {
                answered_at: now,
                ..Ballot::default()
            },
            ..Instance::new(self.who)
        };
    }

    pub(super) fn is_sentinel(&self) -> bool {
        matches!(self.who, Party::Sentinel(_))
    }

    /// Whether no connection is missing (`link->disconnected`). One that is being made counts.
    pub(super) fn is_connected(&self) -> bool {
        self.commands != Link::Closed && (self.is_sentinel() || self.subscription != Link::Closed)
    }

    /// A connection is gone, with all that waited for it.
    pub(super) fn lost(&mut self, slot: ConnSlot) {
        if slot.is_subscription() {
            self.subscription = Link::Closed;
        } else {
            self.commands = Link::Closed;
            self.pending = 0;
            self.queued.clear();
        }
    }

    /// PING is sent, or will be as soon as the connection is there (`sentinelSendPing`).
    pub(super) fn note_ping(&mut self, now: Time) {
        self.pinged_at = Some(now);
        self.ping_since.get_or_insert(now);
    }

    /// `sentinelValkeyInstanceNoDownFor`: not found down within the last `span`.
    pub(super) fn not_down_for(&self, now: Time, span: Duration) -> bool {
        self.down_at.is_none_or(|at| now.since(at) > span)
    }
}
