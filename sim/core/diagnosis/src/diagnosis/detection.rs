//! The failure timers of cluster nodes and Sentinels, which split the detection of a failure.
//!
//! A timer starts with an unanswered PING, not with the failure. No server reports that start when it
//! happens, so it is read from later events of the recording.

use std::collections::BTreeMap;

use rebound_engine::{Duration, Time};
use rebound_net::HostId;
use rebound_scenario::scenario::{ActionKind, ActionTarget, Plan};
use rebound_server::sentinel::{InstanceId, SentinelEvent};
use rebound_server::valkey::{ClusterEvent, Command, NodeId, Parameter, ServerEvent};

use super::cluster::{ClusterDownReason, ClusterStage};
use super::sentinel::SentinelStage;
use super::servers::{FailoverStage, ServerObstacle};
use crate::events::{Annotation, Event, FaultKind, Record};
use crate::state::DeploymentState;
use crate::state::recording::OutageRecorder;

/// One process's wait for a reply from one node.
struct FailureTimer {
    watcher: InstanceId,
    /// The last time before its start at which the node, the watcher or their path recovered. The
    /// timer says nothing about a failure before that.
    valid_from: Time,
    started_at: Time,
    expired_at: Time,
    /// The next recovery of the node or the path after its expiry.
    valid_until: Time,
}

/// A part of the detection of a failure.
enum DetectionPart {
    BeforePing,
    Timeout,
    AfterTimeout,
}

/// The timers that a recording proves.
pub(super) struct FailureTimers<'a> {
    plan: &'a Plan,
    /// The ends of faults, by the hosts of their path. The fault of a process has its host twice.
    recoveries: BTreeMap<[HostId; 2], Vec<Time>>,
    /// The timers, by the index of the node that they wait for.
    by_node: Vec<Vec<FailureTimer>>,
}

impl<'a> FailureTimers<'a> {
    pub(super) fn new(recorder: &'a OutageRecorder<'_>) -> FailureTimers<'a> {
        let plan: &Plan = recorder.plan;
        let mut timers = FailureTimers {
            plan,
            recoveries: BTreeMap::new(),
            by_node: plan.nodes.iter().map(|_| Vec::new()).collect(),
        };
        // A timer's start and expiry are derived from each other with the plan's timeouts.
        if may_change_timeouts(plan) {
            return timers;
        }

        for record in &recorder.events {
            if let Some(hosts) = as_recovery(plan, record) {
                timers.recoveries.entry(hosts).or_default().push(record.at);
            }
        }

        let mut has_reported_pings = false;
        for (_, host, annotation) in &recorder.annotations {
            if let Annotation::UnansweredPing(node, sent_at) = *annotation
                && let Some(watcher) = plan.node_at(*host)
            {
                timers.add_from_ping(InstanceId::Node(watcher), node, sent_at);
                has_reported_pings = true;
            }
        }

        // A real primary does not log PFAIL, so the trace has that flag late or not at all.
        if !has_reported_pings {
            for record in &recorder.events {
                if let Some((watcher, node)) = as_suspicion(record) {
                    timers.add_from_expiry(watcher, node, record.at);
                }
            }
        }
        timers
    }

    fn timeout_of(&self, watcher: InstanceId) -> Duration {
        match watcher {
            InstanceId::Node(id) => {
                self.plan.nodes[usize::from(id.0)]
                    .config
                    .cluster_node_timeout
            }
            InstanceId::Sentinel(id) => {
                let sentinel_plan = self.plan.sentinel_plan(id);
                sentinel_plan
                    .expect("the plan has Sentinels")
                    .config
                    .down_after
            }
        }
    }

    /// Returns the times at which a fault of either process, or of the path between them, ended.
    fn recoveries_of(&self, processes: [InstanceId; 2]) -> Vec<Time> {
        let [first, second] = processes.map(|process| self.plan.names().party_host(process));
        let paths = [
            [first, first],
            [first, second],
            [second, first],
            [second, second],
        ];
        let known = paths.iter().filter_map(|path| self.recoveries.get(path));

        let mut times: Vec<Time> = known.flatten().copied().collect();
        times.sort_unstable();
        times
    }

    fn add_from_ping(&mut self, watcher: InstanceId, node: NodeId, sent_at: Time) {
        let known = &self.by_node[usize::from(node.0)];
        let is_known = known
            .iter()
            .any(|timer| timer.watcher == watcher && timer.started_at == sent_at);
        if is_known {
            return;
        }

        let expired_at = sent_at + self.timeout_of(watcher);
        let recoveries = self.recoveries_of([watcher, InstanceId::Node(node)]);
        let before = recoveries.iter().copied().rfind(|at| *at <= sent_at);
        // A watcher that resumes has not heard from the node, so its timer stays expired.
        let resumptions = self.recoveries_of([watcher; 2]);
        let after = recoveries
            .into_iter()
            .find(|at| *at > expired_at && !resumptions.contains(at));

        self.by_node[usize::from(node.0)].push(FailureTimer {
            watcher,
            valid_from: before.unwrap_or(Time::ZERO),
            started_at: sent_at,
            expired_at,
            valid_until: after.unwrap_or(Time::NEVER),
        });
    }

    /// The result is late by up to one cron period, in which the watcher checks its timers.
    fn add_from_expiry(&mut self, watcher: InstanceId, node: NodeId, expired_at: Time) {
        let sent_at = Time(expired_at.0.saturating_sub(self.timeout_of(watcher).0));

        // A watcher that was stalled notices the expiry late, by an unknown time.
        let resumptions = self.recoveries_of([watcher; 2]);
        if !resumptions
            .iter()
            .any(|at| (sent_at..=expired_at).contains(at))
        {
            self.add_from_ping(watcher, node, sent_at);
        }
    }

    /// Returns the instants at which [`refine`](Self::refine) can change its answer.
    pub(super) fn instants(&self) -> impl Iterator<Item = Time> {
        let timers = self.by_node.iter().flatten();
        timers.flat_map(|timer| [timer.started_at, timer.expired_at])
    }

    /// The timer that completes the quorum decides. A voter without a known timer has none that
    /// expired in time to matter.
    fn part_at(
        &self,
        now: Time,
        node: NodeId,
        counts: impl Fn(InstanceId) -> bool,
        quorum: usize,
    ) -> Option<DetectionPart> {
        let timers = self.by_node[usize::from(node.0)].iter();
        let current: Vec<&FailureTimer> = timers
            .filter(|timer| (timer.valid_from..timer.valid_until).contains(&now))
            .filter(|timer| counts(timer.watcher))
            .collect();
        let started = current.iter().filter(|timer| timer.started_at <= now);
        let expired = current.iter().filter(|timer| timer.expired_at <= now);

        if expired.count() >= quorum {
            Some(DetectionPart::AfterTimeout)
        } else if started.count() >= quorum {
            Some(DetectionPart::Timeout)
        } else {
            (current.len() >= quorum).then_some(DetectionPart::BeforePing)
        }
    }

    /// Replaces an undetected failure in `obstacle` with a more exact stage, if the timers prove one.
    pub(super) fn refine(&self, obstacle: &mut ServerObstacle, state: &DeploymentState, now: Time) {
        if let ServerObstacle::ClusterDown(_, ClusterDownReason::Uncovered(Some(owner))) = obstacle
        {
            return self.refine(owner, state, now);
        }
        let ServerObstacle::Unavailable(node, _, Some(failover)) = obstacle else {
            return;
        };

        if let FailoverStage::Cluster(stage @ ClusterStage::NotMarkedFailed) = failover {
            let voters = state.voting_primaries();
            let is_voter = |watcher| matches!(watcher, InstanceId::Node(id) if voters.binary_search(&id).is_ok());
            match self.part_at(now, *node, is_voter, voters.len() / 2 + 1) {
                Some(DetectionPart::BeforePing) => *stage = ClusterStage::NotPinged,
                Some(DetectionPart::Timeout) => *stage = ClusterStage::TimingOut,
                Some(DetectionPart::AfterTimeout) => *stage = ClusterStage::AwaitingReports,
                None => {}
            }
        } else if let FailoverStage::Sentinel(stage @ SentinelStage::NotMarkedDown, _) = failover {
            let quorum = self.plan.lowest_quorum() as usize;
            match self.part_at(now, *node, |_| true, quorum) {
                Some(DetectionPart::BeforePing) => *stage = SentinelStage::NotPinged,
                Some(DetectionPart::Timeout) => *stage = SentinelStage::TimingOut,
                Some(DetectionPart::AfterTimeout) | None => {}
            }
        }
    }
}

/// Returns whether the plan's timeouts may not hold for the whole run.
fn may_change_timeouts(plan: &Plan) -> bool {
    let sets_node_timeout = plan.operators_commands().any(|command| {
        matches!(command, Command::ConfigSet(setting) if setting.parameter == Parameter::ClusterNodeTimeout)
    });
    let instructs_sentinel = plan.timeline.iter().any(|step| {
        matches!(step.action.kind(), ActionKind::Command | ActionKind::Send)
            && matches!(step.action.target(), ActionTarget::Sentinel(_))
    });
    sets_node_timeout || instructs_sentinel
}

/// Returns the watcher and the node, if the record is a `PFAIL` or an `SDOWN`.
fn as_suspicion(record: &Record) -> Option<(InstanceId, NodeId)> {
    match record.event {
        Event::Node(by, ServerEvent::Cluster(ClusterEvent::PossiblyFailing { peer })) => {
            Some((InstanceId::Node(by), peer))
        }
        Event::Sentinel {
            by,
            what: SentinelEvent::Down,
            about: InstanceId::Node(node),
            ..
        } => Some((InstanceId::Sentinel(by), node)),
        Event::Node(..)
        | Event::Sentinel { .. }
        | Event::Net(_)
        | Event::Client(..)
        | Event::Fault { .. } => None,
    }
}

fn as_recovery(plan: &Plan, record: &Record) -> Option<[HostId; 2]> {
    use SentinelEvent::{GoesOn, StartsAgain, TiltEnds};

    let hosts = match record.event {
        Event::Fault {
            kind: FaultKind::Healed | FaultKind::Restart | FaultKind::HostUp,
            from,
            to,
            ..
        } => [from, to],
        Event::Sentinel {
            by,
            what: GoesOn | StartsAgain | TiltEnds,
            ..
        } => [plan.sentinel_host(by); 2],
        Event::Node(..)
        | Event::Sentinel { .. }
        | Event::Net(_)
        | Event::Client(..)
        | Event::Fault { .. } => return None,
    };

    // The bus of a node is a host of its own.
    Some(hosts.map(|host| plan.node_at(host).map_or(host, |node| plan.node_host(node))))
}
