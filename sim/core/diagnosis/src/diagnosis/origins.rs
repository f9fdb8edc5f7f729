//! The origin of a bad state of the servers: the party that caused it, and the reason why it lasts.

use rebound_engine::Time;
use rebound_net::HostId;
use rebound_scenario::results::{Cause, CheckId, Finding, RunReport};
use rebound_server::sentinel::{InstanceId, SentinelEvent, SentinelId};
use rebound_server::valkey::{Addr, NodeId};

use super::DiagnosedOutage;
use super::obstacle::Obstacle;
use super::sentinel::SentinelRefusal;
use super::servers::ServerObstacle;
use crate::state::recording::OutageRecorder;
use crate::state::refusals::{LoggedComplaint, Refusals, SyncAttempts};
use crate::state::retransmissions::HandOverRecord;
use crate::state::{DeploymentState, ProcessState, ReplicaOfSender};

/// A bad state that lasts until the end of the run.
pub(crate) enum FinalBadState {
    Primaries(Vec<NodeId>),
    Orphan(NodeId),
}

/// One fact about the origin of a bad state. An `Option<Addr>` is the primary of the node.
pub(crate) enum OriginFact {
    FinalObstacle(ServerObstacle),
    Started(NodeId, Option<Addr>, Time),
    /// These nodes started as primaries, after their start scripts had dialled Sentinels in vain.
    ChoseThemselves(Vec<NodeId>),
    Reconfigured(NodeId, Option<Addr>, Time, ReplicaOfSender),
    /// A Sentinel has made its own primary a replica of itself.
    ListedTwice {
        node: NodeId,
        by: SentinelId,
        event: SentinelEvent,
        has_moved: bool,
    },
    StillMonitored(NodeId, Vec<SentinelId>),
    NotDemoted(NodeId, SentinelNeglect),
    NotReconfigured(NodeId, SentinelNeglect),
    BufferOverflows(u64),
    /// The replica's attempts to sync with the second node, of which some were rejected.
    RejectedSyncs(NodeId, NodeId, SyncAttempts),
    Complaint(LoggedComplaint),
    /// A hand-over that lost packets have prolonged.
    SlowHandOver(HandOverRecord),
}

/// The reason why no Sentinel sends `REPLICAOF` to a node.
pub(crate) enum SentinelNeglect {
    NoneRunning,
    Refused(SentinelRefusal),
    MarkedDown {
        has_moved: bool,
    },
    Unlisted {
        since: SentinelEvent,
        lacked_record: bool,
    },
}

/// Returns whether a finding reports a state whose origin is sought.
pub fn is_about_state(finding: &Finding) -> bool {
    matches!(
        finding.check,
        CheckId::NoPrimary | CheckId::TwoPrimaries | CheckId::OrphanedReplica
    )
}

/// A bad state at its last instant.
struct BadState<'a> {
    state: DeploymentState,
    refusals: &'a Refusals,
    since: Time,
    until: Time,
    /// It lasts until the end of the run.
    is_final: bool,
}

/// Returns the origin of a finding, as far as the run shows it and `outages` do not.
pub(crate) fn find(
    recorder: &OutageRecorder<'_>,
    finding: &Finding,
    report: &RunReport,
    outages: &[DiagnosedOutage],
) -> Option<(Option<FinalBadState>, Vec<OriginFact>)> {
    if let Some(fact) = slow_hand_over(recorder, finding) {
        return Some((None, vec![fact]));
    }
    if !is_about_state(finding) {
        return None;
    }
    let data = finding.data.as_ref()?;
    let node = data.node?;
    let (since, until) = data.period?;

    // Replay the run to the last instant at which the bad state still held.
    let mut cursor = recorder.cursor();
    cursor.advance(Time(until.0.saturating_sub(1)));
    let bad = BadState {
        state: cursor.state,
        refusals: &recorder.refusals,
        since,
        until,
        is_final: until.nanos() >= report.virtual_ns,
    };

    let (summary, facts) = if finding.check == CheckId::TwoPrimaries {
        bad.explain_two_primaries(node)?
    } else if finding.check == CheckId::OrphanedReplica {
        bad.explain_orphan(node)?
    } else {
        bad.explain_no_primary(node, outages)
    };

    let facts: Vec<OriginFact> = facts.into_iter().flatten().collect();
    if facts.is_empty() {
        return None;
    }
    let final_state = if bad.is_final { summary } else { None };
    Some((final_state, facts))
}

/// Returns the hand-over in which a command has bounced, if packets of that were lost.
fn slow_hand_over(recorder: &OutageRecorder<'_>, finding: &Finding) -> Option<OriginFact> {
    let data = finding.data.as_ref()?;
    let (since, until) = data.period.filter(|_| data.cause == Cause::HandOver)?;
    let hand_over = recorder.hand_overs.iter().find(|hand_over| {
        let overlaps = hand_over.period.start <= until && since <= hand_over.period.end;
        overlaps && !hand_over.losses.is_empty()
    })?;
    Some(OriginFact::SlowHandOver(hand_over.clone()))
}

type SummaryAndFacts = (Option<FinalBadState>, [Option<OriginFact>; 3]);

impl BadState<'_> {
    /// Says how a node got its role, if the trace shows that.
    fn reconfiguration(&self, node: NodeId) -> Option<OriginFact> {
        let node_state = self.state.node(node);
        let primary = node_state.is.primary;
        let at = node_state.history.reconfigured_at;
        if node_state.history.is_as_restarted {
            return Some(OriginFact::Started(node, primary, at));
        }

        let sender = node_state.history.reconfigured_by?;
        if let ReplicaOfSender::Sentinel {
            by,
            event,
            is_listed_twice: true,
        } = sender
            && primary.and_then(|primary| self.state.resolve(primary)) == Some(node)
        {
            return Some(OriginFact::ListedTwice {
                node,
                by,
                event,
                has_moved: node_state.moved_to.is_some(),
            });
        }
        Some(OriginFact::Reconfigured(node, primary, at, sender))
    }

    /// Returns the last complaint that `nodes` logged during the bad state. For a state of the
    /// whole shard, the Sentinels' logs count too.
    fn complaint(&self, nodes: &[NodeId], is_about_shard: bool) -> Option<OriginFact> {
        let plan = &self.state.plan;
        let mut hosts: Vec<HostId> = nodes.iter().map(|node| plan.node_host(*node)).collect();
        if is_about_shard {
            hosts.extend(plan.sentinels().map(|id| plan.sentinel_host(id)));
        }
        let logged = self
            .refusals
            .last_complaint(&hosts, self.since, self.until)?;

        // Every replica of a dead primary logs that it cannot connect.
        (!is_about_shard || (self.is_final && logged.gives_reason))
            .then(|| OriginFact::Complaint(logged.clone()))
    }

    fn explain_no_primary(&self, node: NodeId, outages: &[DiagnosedOutage]) -> SummaryAndFacts {
        let state = &self.state;
        let node_state = state.node(node);

        // The last obstacle is news only if no outage already shows it.
        let mut phases = outages.iter().flat_map(|outage| &outage.phases);
        let obstacle = state.why_no_primary(node_state.shard).filter(|last| {
            self.is_final && !phases.any(|(_, shown, _)| *shown == Obstacle::Servers(last.clone()))
        });

        let history = node_state.history;
        let has_restarted = node_state.up && history.is_as_restarted;
        let has_become_replica = history.demoted_at == Some(self.since)
            || (has_restarted && node_state.is.primary.is_some());
        let demotion = has_become_replica.then(|| self.reconfiguration(node));

        let members: Vec<NodeId> = state
            .shard_members(node_state.shard)
            .map(|(id, _)| id)
            .collect();
        let facts = [
            obstacle.map(OriginFact::FinalObstacle),
            demotion.flatten(),
            self.complaint(&members, true),
        ];
        (None, facts)
    }

    /// Says how `node` became a second primary, and why the shard keeps two.
    fn explain_two_primaries(&self, node: NodeId) -> Option<SummaryAndFacts> {
        let state = &self.state;
        let mut primaries = state.primaries(state.node(node).shard);
        primaries.retain(|id| state.node(*id).process() == ProcessState::Running);

        // The extra primary is one that no Sentinel monitors, or else the last.
        let monitors = |node: NodeId| -> Vec<SentinelId> {
            state
                .running_sentinels()
                .filter(|(_, sentinel)| sentinel.monitored == Some(node))
                .map(|(id, _)| id)
                .collect()
        };
        let unmonitored = primaries.iter().rfind(|id| monitors(**id).is_empty());
        let extra = *unmonitored.or(primaries.last())?;
        let persistence = match unmonitored {
            _ if !self.is_final => None,
            Some(_) => self
                .neglect(extra)
                .map(|why| OriginFact::NotDemoted(extra, why)),
            None => Some(OriginFact::StillMonitored(extra, monitors(extra))),
        };

        // These started as primaries because their start scripts reached no Sentinel.
        let mut unadvised = primaries.clone();
        unadvised.retain(|id| {
            let history = state.node(*id).history;
            history.is_as_restarted && history.reached_sentinel == Some(false)
        });
        let start = if unadvised.contains(&node) {
            Some(OriginFact::ChoseThemselves(unadvised))
        } else {
            self.reconfiguration(node)
        };

        let facts = [start, persistence, self.complaint(&[extra], true)];
        Some((Some(FinalBadState::Primaries(primaries)), facts))
    }

    /// Says why no Sentinel reconfigures `node`, if the Sentinels' state shows that.
    fn neglect(&self, node: NodeId) -> Option<SentinelNeglect> {
        let state = &self.state;
        let plan = &state.plan;
        plan.sentinel.as_ref()?;

        let sentinels = || state.running_sentinels();
        let mut aware = sentinels()
            .filter(|(_, sentinel)| sentinel.may_list(node))
            .peekable();
        if sentinels().next().is_none() {
            Some(SentinelNeglect::NoneRunning)
        } else if let Some(refusal) = state.refusal_by(plan.node_host(node)) {
            Some(SentinelNeglect::Refused(refusal))
        } else if aware.peek().is_some() {
            let has_moved = state.node(node).moved_to.is_some();
            let is_down = aware.all(|(_, sentinel)| sentinel.sdown_nodes.contains(&node));
            is_down.then_some(SentinelNeglect::MarkedDown { has_moved })
        } else {
            // No Sentinel has listed the node since it last emptied its list of replicas, at
            // `relisted`. The node's DNS record may have been missing at that time.
            let mut records = plan.dns.records.iter();
            let record = records.find(|record| record.process() == Some(InstanceId::Node(node)));
            let lacked_record = sentinels().all(|(id, sentinel)| {
                (record.zip(sentinel.relisted)).is_some_and(|(record, (at, _))| {
                    self.refusals
                        .lacked_record(plan.sentinel_host(id), &record.name, at)
                })
            });
            let (_, since) = sentinels()
                .filter_map(|(_, sentinel)| sentinel.relisted)
                .max_by_key(|(at, _)| *at)?;
            Some(SentinelNeglect::Unlisted {
                since,
                lacked_record,
            })
        }
    }

    fn explain_orphan(&self, replica: NodeId) -> Option<SummaryAndFacts> {
        let state = &self.state;
        let upstream = state.resolve(state.node(replica).is.primary?);
        let running = upstream.filter(|node| state.is_running(*node));
        let reason = match running {
            Some(primary) => self.sync_failure(replica, primary),
            None => (self.neglect(replica)).map(|why| OriginFact::NotReconfigured(replica, why)),
        };
        let nodes: Vec<NodeId> = [replica].into_iter().chain(running).collect();
        let facts = [
            self.reconfiguration(replica),
            reason,
            self.complaint(&nodes, false),
        ];
        Some((Some(FinalBadState::Orphan(replica)), facts))
    }

    fn sync_failure(&self, replica: NodeId, primary: NodeId) -> Option<OriginFact> {
        let attempts = (self.refusals).sync_attempts(&self.state.plan, replica, primary);
        let overflows = self.state.node(replica).history.buffer_overflows;
        match attempts.rejected {
            Some(_) => Some(OriginFact::RejectedSyncs(replica, primary, attempts)),
            None => (overflows > 0).then_some(OriginFact::BufferOverflows(overflows)),
        }
    }
}
