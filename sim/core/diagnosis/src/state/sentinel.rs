//! The state of a Sentinel, derived from the events that it logs.

use std::collections::BTreeSet;

use rebound_engine::Time;
use rebound_scenario::scenario::Plan;
use rebound_server::sentinel::{InstanceId, SentinelEvent, SentinelId};
use rebound_server::valkey::NodeId;

/// The progress of one Sentinel's own failover attempt.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum FailoverAttempt {
    Electing,
    Selecting,
    Promoting(NodeId),
    /// It has ended with this event, at this time.
    Aborted(SentinelEvent, Time),
}

/// Something that keeps a Sentinel's timer from running, and so leads to TILT mode.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum SentinelStall {
    Stopped,
    UnansweredLookup,
}

/// The state of one Sentinel.
#[derive(Clone, Debug)]
pub struct SentinelState {
    /// `true` while it has no process.
    pub is_dead: bool,
    /// `false` also while its process is stopped.
    pub(crate) is_running: bool,
    /// The time since which its process has been stopped.
    pub(crate) frozen_since: Option<Time>,
    /// The primary that it names, or `None` after `SENTINEL REMOVE`.
    pub(crate) primary: Option<NodeId>,
    /// The primary in `SENTINEL MASTERS`. For a leader that is the old one until its failover ends.
    pub(crate) monitored: Option<NodeId>,
    /// The last event at which it emptied its list of replicas.
    pub(crate) relisted: Option<(Time, SentinelEvent)>,
    /// The replicas that it has added since then.
    replicas: BTreeSet<NodeId>,

    /// The nodes that it has in SDOWN.
    pub(crate) sdown_nodes: BTreeSet<NodeId>,
    /// The last time at which it put its primary in SDOWN.
    pub(crate) primary_down_at: Time,
    pub(crate) has_odown: bool,
    pub(crate) is_in_tilt: bool,
    /// The last thing that has stalled it.
    pub(crate) stall: Option<SentinelStall>,
    /// The peers that it is known to have met.
    peers: BTreeSet<SentinelId>,
    /// The number of times that one of them has returned with a new ID.
    pub(crate) replaced_peers: u64,
    /// The candidate for which it last voted, since its primary last changed.
    pub(crate) vote: Option<InstanceId>,
    pub(crate) attempt: Option<FailoverAttempt>,
}

impl SentinelState {
    /// Returns the state of each Sentinel at the start of a run.
    pub(crate) fn all_of(plan: &Plan) -> Vec<SentinelState> {
        let primary = plan.sentinel.as_ref().map(|sentinel| sentinel.primary);
        let knows_peers = plan.sentinel.as_ref().is_some_and(|sentinel| !sentinel.new);
        let peers = if knows_peers {
            plan.sentinels().collect()
        } else {
            BTreeSet::new()
        };

        let state = SentinelState {
            is_dead: false,
            is_running: true,
            frozen_since: None,
            primary,
            monitored: primary,
            relisted: None,
            replicas: BTreeSet::new(),
            sdown_nodes: BTreeSet::new(),
            primary_down_at: Time::ZERO,
            has_odown: false,
            is_in_tilt: false,
            stall: None,
            peers,
            replaced_peers: 0,
            vote: None,
            attempt: None,
        };
        plan.sentinels().map(|_| state.clone()).collect()
    }

    /// Returns false if `node` is certainly not among its replicas.
    pub(crate) fn may_list(&self, node: NodeId) -> bool {
        self.relisted.is_none() || self.replicas.contains(&node)
    }

    fn forget_failure(&mut self) {
        self.sdown_nodes.clear();
        self.vote = None;
        self.has_odown = false;
        self.attempt = None;
    }

    /// Applies an event that this Sentinel has logged about a node or a peer.
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "most events do not change why a failover waits"
    )]
    pub(crate) fn apply(&mut self, at: Time, what: SentinelEvent, about: InstanceId) {
        use SentinelEvent as E;
        let node = match about {
            InstanceId::Node(node) => Some(node),
            InstanceId::Sentinel(_) => None,
        };

        if matches!(what, E::SwitchPrimary | E::Monitor) {
            self.monitored = node;
        }

        // At its start, a Sentinel logs `+monitor` and reads its replicas from its file.
        // `SENTINEL MONITOR` logs that too, but after a `SENTINEL REMOVE` has cleared `primary`.
        let is_starting = self.primary.is_some();
        if matches!(what, E::SwitchPrimary | E::Reset) || (what == E::Monitor && !is_starting) {
            self.relisted = Some((at, what));
            self.replicas.clear();
        }

        if matches!(what, E::Dies | E::HostDown | E::Reset | E::Removed) {
            self.peers.clear();
            self.replaced_peers = 0;
        } else if let (E::MetSentinel, InstanceId::Sentinel(peer)) = (what, about) {
            let is_met_again = !self.peers.insert(peer);
            self.replaced_peers += u64::from(is_met_again);
        }

        if what.is_process_event() {
            self.frozen_since = (what == E::Stopped).then_some(at);
        }

        match what {
            E::Stopped => {
                self.is_running = false;
                self.stall = Some(SentinelStall::Stopped);
            }
            E::Dies | E::HostDown => {
                self.is_dead = true;
                self.is_running = false;
                self.is_in_tilt = false;
                self.forget_failure();
            }
            E::GoesOn | E::StartsAgain => {
                self.is_dead = false;
                self.is_running = true;
            }
            E::MetReplica => self.replicas.extend(node),
            E::Down => {
                self.sdown_nodes.extend(node);
                if node == self.primary {
                    self.primary_down_at = at;
                }
            }
            E::Up => self.sdown_nodes.retain(|down| Some(*down) != node),
            E::ObjectivelyDown | E::ObjectivelyUp => self.has_odown = what == E::ObjectivelyDown,
            E::TiltBegins => self.is_in_tilt = true,
            E::TiltEnds => {
                self.is_in_tilt = false;
                self.stall = None;
            }
            E::TryFailover => self.attempt = Some(FailoverAttempt::Electing),
            E::VoteForLeader => self.vote = Some(about),
            E::ElectedLeader => self.attempt = Some(FailoverAttempt::Selecting),
            E::Selected => self.attempt = node.map(FailoverAttempt::Promoting),
            // The leader names the new primary while it reconfigures the other replicas.
            E::Promoted | E::SwitchPrimary | E::Monitor => {
                self.primary = node;
                self.forget_failure();
            }
            E::Removed => {
                self.primary = None;
                self.monitored = None;
            }
            E::Reset => self.forget_failure(),
            _ if what.aborts_failover() => self.attempt = Some(FailoverAttempt::Aborted(what, at)),
            _ => {}
        }
    }
}
