//! The time and the data loss for which the scenario's faults and commands can account.
//!
//! The owner `scenario` needs such a proof. A fault accounts for the time in which it lasts, and a
//! command for the instant of its execution. The deployment's time to recover follows both.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::OnceLock;

use rebound_engine::{Duration, Time};
use rebound_net::HostId;
use rebound_scenario::scenario::Plan;
use rebound_scenario::scenario::intervention::Intervention;
use rebound_server::sentinel::{SentinelEvent, SentinelId};
use rebound_server::valkey::{
    AddressBook, CommandKind, FailoverEnd, FailoverState, LinkState, NodeId, ProcessEvent, Role,
    ServerEvent,
};

use super::{DeploymentState, ProcessState};
use crate::events::{Annotation, Event, FaultKind, Record};

/// The time that an election may take once a failure has been detected.
pub const ELECTION_TIME: Duration = Duration::secs(5);

/// The time in which Sentinel demotes a returning primary: one `INFO` period, and four periods of
/// hello messages (`sentinelRefreshInstanceInfo`, 9.1, sentinel.c).
pub const DEMOTION_TIME: Duration = Duration::secs(18);

/// The time for which Sentinel keeps a primary that has become a replica, beyond its detection time:
/// one `INFO` period to notice, and two more (`sentinelCheckSubjectivelyDown`, 8.0.1, sentinel.c).
const DEMOTED_PRIMARY_GRACE: Duration = Duration::secs(30);

/// The longest gap between two retransmissions (Linux `TCP_RTO_MAX`).
const LONGEST_RETRANSMISSION_GAP: Duration = Duration::secs(120);

/// The most messages that follow each other in a failover, with the handshakes of the nodes and of
/// a client.
const MESSAGES_IN_SERIES: u64 = 32;

/// The faults and commands of a run so far.
pub(crate) struct Impositions {
    /// Each time at which the imposed period has changed, with its new end.
    ends: Vec<(Time, Time)>,
    /// The latest end of anything that is over, or whose end is known.
    known_end: Time,
    /// The number of faults and other states whose end is not known yet.
    lasting: u64,
    lasting_since: Time,
    /// By node: it is down, starting, under a fault, or in a state that a setting limits.
    is_impaired: Vec<bool>,
    silent_sentinels: BTreeSet<SentinelId>,
    recovery_time: OnceLock<Duration>,
    /// `true` once something has happened after which correct servers can lose writes. A graceful
    /// failover is not such a thing, whatever the network does.
    pub(crate) can_lose_writes: bool,
}

impl Impositions {
    pub(super) fn new(plan: &Plan) -> Impositions {
        // Packet loss can prolong anything, and is a part of the scenario.
        let profiles = &plan.network.profiles;
        let is_lossy = profiles.iter().any(|profile| profile.loss.raw() > 0);
        Impositions {
            ends: vec![(Time::ZERO, Time::NEVER)],
            known_end: Time::ZERO,
            // Every node has yet to start.
            lasting: plan.nodes.len() as u64 + u64::from(is_lossy),
            lasting_since: Time::ZERO,
            is_impaired: vec![true; plan.nodes.len()],
            silent_sentinels: BTreeSet::new(),
            recovery_time: OnceLock::new(),
            can_lose_writes: false,
        }
    }

    /// Returns the parts of `period` for which nothing accounts.
    pub(crate) fn gaps(&self, plan: &Plan, period: Range<Time>) -> Vec<Range<Time>> {
        let recovery_time = *self.recovery_time.get_or_init(|| recovery_time(plan));
        let begun = self.ends.partition_point(|(at, _)| *at <= period.start);
        let ends = &self.ends[begun - 1..];
        let next_changes = ends.iter().skip(1).map(|(at, _)| *at).chain([Time::NEVER]);

        let mut gaps = Vec::new();
        for ((at, end), next_change) in ends.iter().zip(next_changes) {
            if *at >= period.end {
                break;
            }
            let recovered_at = Time(end.0.saturating_add(recovery_time.0));
            let gap = recovered_at.max(period.start)..next_change.min(period.end);
            if !gap.is_empty() {
                gaps.push(gap);
            }
        }
        gaps
    }

    /// Applies a record that `state` has not observed yet.
    pub(super) fn observe(&mut self, state: &DeploymentState, record: &Record) {
        let now = record.at;
        match record.event {
            Event::Fault { kind, from, to, .. } if from != to => self.on_path_fault(now, kind),
            Event::Fault { kind, from, .. } => self.on_host_fault(state, now, kind, from),
            Event::Node(id, event) => self.on_server_event(state, now, id, event),
            // The trace does not tell a commanded failover from an automatic one.
            Event::Sentinel {
                what:
                    SentinelEvent::TryFailover
                    | SentinelEvent::Reset
                    | SentinelEvent::Monitor
                    | SentinelEvent::Set,
                ..
            } => self.impose_until(now, now),
            Event::Sentinel { .. } | Event::Net(_) | Event::Client(..) => {}
        }
    }

    pub(super) fn annotate(&mut self, now: Time, annotation: &Annotation) {
        if let Annotation::Intervention(intervention) = *annotation {
            match intervention {
                Intervention::Pause(_, length) => self.impose_until(now, now + length),
                Intervention::Unpause | Intervention::Disruption => self.impose_until(now, now),
                // These stay in force until another command corrects them.
                Intervention::ReplicaOf | Intervention::SetSlot(..) | Intervention::MoveSlots => {
                    self.begin(now);
                    self.can_lose_writes = true;
                }
            }
        } else if matches!(annotation, Annotation::DiskFaultBegins(_)) {
            self.begin(now);
        } else if matches!(annotation, Annotation::DiskFaultEnds(_)) {
            self.end(now);
        }
    }

    /// Follows a change in the state of a node.
    pub(super) fn update_node(&mut self, state: &DeploymentState, now: Time, id: NodeId) {
        let node = state.node(id);
        let is_impaired = node.process() != ProcessState::Running
            || !node.faults.is_empty()
            || node.is.link == LinkState::Sync
            || node.manual_failover()
            || node.migrate_target.is_some()
            || node.shuts_down;
        let was_impaired = std::mem::replace(&mut self.is_impaired[usize::from(id.0)], is_impaired);

        if is_impaired && !was_impaired {
            self.begin(now);
        } else if was_impaired && !is_impaired {
            self.end(now);
        }
    }

    pub(super) fn update_sentinel(&mut self, now: Time, id: SentinelId, answers: bool) {
        if !answers && self.silent_sentinels.insert(id) {
            self.begin(now);
        } else if answers && self.silent_sentinels.remove(&id) {
            self.end(now);
        }
    }

    fn on_path_fault(&mut self, now: Time, kind: FaultKind) {
        if kind == FaultKind::Healed {
            self.end(now);
        } else if kind == FaultKind::Reset {
            self.impose_until(now, now);
        } else {
            self.begin(now);
        }
    }

    fn on_host_fault(&mut self, state: &DeploymentState, now: Time, kind: FaultKind, host: HostId) {
        self.impose_until(now, now);
        let is_death = matches!(kind, FaultKind::Crash | FaultKind::HostDown);
        if !is_death || state.plan.node_at(host).is_none() {
            return;
        }
        self.can_lose_writes = true;

        // Without Sentinel or a cluster, nothing repairs the roles that a restart leaves wrong.
        if state.plan.sentinel.is_none() && state.plan.cluster.is_none() {
            let mut nodes = state.nodes();
            if nodes.any(|(id, node)| {
                node.failover == FailoverState::InProgress
                    || node.is.primary != state.plan.names().first_primary(id)
            }) {
                self.begin(now);
            }
        }
    }

    fn on_server_event(
        &mut self,
        state: &DeploymentState,
        now: Time,
        id: NodeId,
        event: ServerEvent,
    ) {
        match event {
            // These stay in force until another command corrects them.
            ServerEvent::Operator {
                command:
                    CommandKind::ConfigSet | CommandKind::ClusterForget | CommandKind::ClusterReplicate,
                ..
            }
            | ServerEvent::Process(ProcessEvent::Moves { .. }) => self.begin(now),
            ServerEvent::Operator { .. }
            | ServerEvent::Process(ProcessEvent::ReachedBy { .. })
            | ServerEvent::Failover {
                state: FailoverState::WaitForSync,
                ..
            } => self.impose_until(now, now),
            // The hand-over is a part of the command, however long that has waited.
            ServerEvent::Failover {
                state: FailoverState::InProgress,
                how,
                ..
            } => {
                self.can_lose_writes |= how == FailoverEnd::Forced;
                match state.plan.sentinel {
                    Some(_) => self.impose_until(now, now + DEMOTED_PRIMARY_GRACE),
                    None => self.impose_until(now, now),
                }
            }
            // The target may have promoted itself.
            ServerEvent::Failover {
                how: FailoverEnd::Aborted | FailoverEnd::Rejected,
                ..
            } => self.can_lose_writes = true,
            ServerEvent::Role {
                role: Role::Primary,
                ..
            } if state.node(id).is.primary.is_some() => {
                self.can_lose_writes |= !is_awaited(state, id);
            }
            ServerEvent::Role { .. }
            | ServerEvent::Failover { .. }
            | ServerEvent::Process(_)
            | ServerEvent::Cluster(_)
            | ServerEvent::Gate { .. }
            | ServerEvent::Released { .. }
            | ServerEvent::Repeated { .. }
            | ServerEvent::Published { .. }
            | ServerEvent::Resync { .. } => {}
        }
    }

    fn impose_until(&mut self, now: Time, end: Time) {
        self.known_end = self.known_end.max(end);
        if self.lasting == 0 {
            self.ends.push((now, self.known_end));
        }
    }

    fn begin(&mut self, now: Time) {
        if self.lasting == 0 {
            self.lasting_since = now;
            self.ends.push((now, Time::NEVER));
        }
        self.lasting += 1;
    }

    fn end(&mut self, now: Time) {
        self.lasting = self.lasting.saturating_sub(1);
        if self.lasting == 0 {
            // TCP doubles its timeout, so it can stay silent for as long again as a fault lasted.
            let silence = now.since(self.lasting_since);
            self.impose_until(now, now + silence.min(LONGEST_RETRANSMISSION_GAP));
        }
    }
}

/// Returns whether the primary of `replica` has paused writes to hand over to it.
fn is_awaited(state: &DeploymentState, replica: NodeId) -> bool {
    state.nodes().any(|(_, node)| {
        let hands_over = node.failover == FailoverState::InProgress
            && node.is.primary == Some(AddressBook::of(replica));
        hands_over || node.membership.paused_for == Some(replica)
    })
}

/// Returns the time in which a correct deployment serves again after a fault or a command.
fn recovery_time(plan: &Plan) -> Duration {
    let detection = plan.detection_time().unwrap_or_default();
    let repair = match plan.sentinel {
        Some(_) => ELECTION_TIME + DEMOTION_TIME,
        None => ELECTION_TIME,
    };
    let profiles = plan.network.profiles.iter();
    let latency = profiles.map(|profile| profile.latency.longest()).max();
    detection + repair + latency.unwrap_or_default().times(MESSAGES_IN_SERIES)
}
