//! The stage of a Sentinel failover, derived from the events that each Sentinel logs.

use std::collections::BTreeSet;

use rebound_engine::Time;
use rebound_net::HostId;
use rebound_sim::scenario::{Plan, SentinelPlan};
use rebound_sim::sentinel::{InstanceId, SentinelEvent, SentinelId};
use rebound_sim::valkey::{LinkState, NodeId};

use super::report::Obstacle;
use super::state::DeploymentState;

/// The progress of one Sentinel's own failover attempt.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum FailoverAttempt {
    Electing,
    Selecting,
    Promoting(NodeId),
    /// It has ended with this event, at this time.
    Aborted(SentinelEvent, Time),
}

/// The state of one Sentinel.
#[derive(Clone, Debug)]
pub(super) struct SentinelState {
    pub(super) is_running: bool,
    /// The primary that it names, or `None` after `SENTINEL REMOVE`.
    pub(super) primary: Option<NodeId>,
    /// The primary in `SENTINEL MASTERS`. For a leader that is the old one until its failover ends.
    pub(super) monitored: Option<NodeId>,
    /// The last event at which it emptied its list of replicas.
    pub(super) relisted: Option<(Time, SentinelEvent)>,
    /// The replicas that it has added since then.
    replicas: BTreeSet<NodeId>,

    /// The nodes that it has in SDOWN.
    pub(super) sdown_nodes: BTreeSet<NodeId>,
    /// The last time at which it put its primary in SDOWN.
    primary_down_at: Time,
    has_odown: bool,
    is_in_tilt: bool,
    /// The last thing that has stalled it, as the end of a clause about TILT mode.
    stall: Option<&'static str>,
    /// The peers that it is known to have met.
    peers: BTreeSet<SentinelId>,
    /// The number of times that one of them has returned with a new ID.
    replaced_peers: u64,
    attempt: Option<FailoverAttempt>,
}

impl SentinelState {
    pub(super) fn all_of(plan: &Plan) -> Vec<SentinelState> {
        let state = SentinelState {
            is_running: true,
            primary: plan.sentinel.as_ref().map(|it| it.primary),
            monitored: plan.sentinel.as_ref().map(|sentinel| sentinel.primary),
            relisted: None,
            replicas: BTreeSet::new(),

            sdown_nodes: BTreeSet::new(),
            primary_down_at: Time::ZERO,
            has_odown: false,
            is_in_tilt: false,
            stall: None,
            peers: plan
                .sentinels()
                .filter(|_| plan.sentinel.as_ref().is_some_and(|sentinel| !sentinel.new))
                .collect(),
            replaced_peers: 0,
            attempt: None,
        };
        plan.sentinels().map(|_| state.clone()).collect()
    }

    /// Returns false if `node` is certainly not among its replicas.
    pub(super) fn may_list(&self, node: NodeId) -> bool {
        self.relisted.is_none() || self.replicas.contains(&node)
    }

    pub(super) fn record_unanswered_lookup(&mut self) {
        self.stall = Some(", after a DNS lookup without an answer had blocked it");
    }

    fn forget_failure(&mut self) {
        self.sdown_nodes.clear();
        (self.has_odown, self.attempt) = (false, None);
    }

    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "most events do not change why a failover waits"
    )]
    pub(super) fn apply(&mut self, at: Time, what: SentinelEvent, about: InstanceId) {
        use SentinelEvent as E;
        let node = match about {
            InstanceId::Node(node) => Some(node),
            InstanceId::Sentinel(_) => None,
        };
        if matches!(what, E::SwitchPrimary | E::Monitor) {
            self.monitored = node;
        }
        // At its start, a Sentinel logs `+monitor` and reads its replicas from its file.
        let is_starting = self.primary.is_some();
        if matches!(what, E::SwitchPrimary | E::Reset) || (what == E::Monitor && !is_starting) {
            self.relisted = Some((at, what));
            self.replicas.clear();
        }
        if matches!(what, E::Dies | E::HostDown | E::Reset | E::Removed) {
            (self.peers, self.replaced_peers) = (BTreeSet::new(), 0);
        } else if let (E::MetSentinel, InstanceId::Sentinel(peer)) = (what, about) {
            self.replaced_peers += u64::from(!self.peers.insert(peer));
        }
        match what {
            E::Stopped => {
                (self.is_running, self.stall) =
                    (false, Some(", after its process had been stopped"))
            }
            E::Dies | E::HostDown => {
                (self.is_running, self.is_in_tilt) = (false, false);
                self.forget_failure();
            }
            E::GoesOn | E::StartsAgain => self.is_running = true,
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
            E::TiltEnds => (self.is_in_tilt, self.stall) = (false, None),
            E::TryFailover => self.attempt = Some(FailoverAttempt::Electing),
            E::ElectedLeader => self.attempt = Some(FailoverAttempt::Selecting),
            E::Selected => self.attempt = node.map(FailoverAttempt::Promoting),
            // The leader names the new primary while it reconfigures the other replicas.
            E::Promoted | E::SwitchPrimary | E::Monitor => {
                self.primary = node;
                self.forget_failure();
            }
            E::Removed => (self.primary, self.monitored) = (None, None),
            E::Reset => self.forget_failure(),
            _ if what.aborts_failover() => self.attempt = Some(FailoverAttempt::Aborted(what, at)),
            _ => {}
        }
    }
}

impl DeploymentState<'_> {
    pub(super) fn running_sentinels(&self) -> impl Iterator<Item = (SentinelId, &SentinelState)> {
        self.plan
            .sentinels()
            .zip(&self.sentinels)
            .filter(|(_, sentinel)| sentinel.is_running)
    }

    /// Returns a clause on the error with which the process on `host` has refused a Sentinel.
    pub(super) fn describe_refusal(&self, host: HostId) -> Option<String> {
        let error = self.sentinel_refusals.get(&host)?;
        Some(format!(
            "{} had answered Sentinel with \"{error}\"",
            self.plan.names().host(host)
        ))
    }

    /// Returns a clause on what can keep a candidate from winning its election.
    fn describe_handicap(&self) -> Option<String> {
        let plan = self.plan;
        let mut candidates = self
            .running_sentinels()
            .filter(|(_, sentinel)| sentinel.attempt.is_some());
        candidates.find_map(|(id, sentinel)| {
            let name = plan.names().sentinel(id);
            let reached = self
                .running_sentinels()
                .filter(|(peer, _)| !self.is_cut(plan.sentinel_host(id), plan.sentinel_host(*peer)))
                .count() as u64;
            let (all, replaced) = (self.sentinels.len() as u64, sentinel.replaced_peers);
            if reached <= all / 2 {
                Some(format!("{name} was cut off from a majority"))
            } else {
                (reached <= (all + replaced) / 2).then(|| {
                    format!(
                        "{name} had known {} Sentinel IDs, of which it could reach only {reached}",
                        all + replaced
                    )
                })
            }
        })
    }

    /// Says why the Sentinels have not replaced `primary`, with the last refusal that they met.
    pub(super) fn sentinel_stage(&self, plan: &SentinelPlan, primary: NodeId) -> Obstacle {
        let chosen = self.running_sentinels().filter_map(|(_, sentinel)| {
            let FailoverAttempt::Promoting(replica) = sentinel.attempt? else {
                return None;
            };
            Some(self.plan.node_host(replica))
        });
        let mut hosts = chosen.chain(self.sentinel_refusals.keys().copied());
        self.failover_progress(plan, primary)
            .with_detail(hosts.find_map(|host| self.describe_refusal(host)))
    }

    /// Returns the end of a clause which says that a running node was marked down.
    pub(super) fn despite_running(&self, node: NodeId) -> String {
        let place = self.node(node).moved_to.map_or("", |_| " at a new address");
        format!(", although {} ran{place}", self.name(node))
    }

    /// Says what the last leader that found no replica knew of the `running` ones.
    fn describe_leaders_view(&self, running: &[NodeId]) -> Option<String> {
        let leaders = self.running_sentinels().filter_map(|(id, sentinel)| {
            let FailoverAttempt::Aborted(SentinelEvent::NoGoodReplica, at) = sentinel.attempt?
            else {
                return None;
            };
            Some((at, id, sentinel))
        });
        let (_, id, leader) = leaders.max_by_key(|(at, ..)| *at)?;
        let describe = |node: &NodeId| {
            let name = self.name(*node);
            if leader.sdown_nodes.contains(node) {
                Some(format!(
                    "still had {name} marked down{}",
                    self.despite_running(*node)
                ))
            } else {
                let replica = self.node(*node);
                let is_unsynced = replica.is_as_restarted
                    && replica.primary.is_some()
                    && replica.link != LinkState::Up
                    && replica.link_lost_at.is_none();
                if leader.may_list(*node) {
                    is_unsynced
                        .then(|| format!("knew {name}, which had not synced since its restart"))
                } else {
                    Some(format!("did not list {name} as a replica"))
                }
            }
        };
        let reasons: Vec<String> = running.iter().filter_map(describe).take(2).collect();
        (!reasons.is_empty()).then(|| {
            format!(
                ": the leader {} {}",
                self.plan.names().sentinel(id),
                reasons.join(", and ")
            )
        })
    }

    fn failover_progress(&self, plan: &SentinelPlan, primary: NodeId) -> Obstacle {
        let running = || self.sentinels.iter().filter(|it| it.is_running);
        let attempts = || running().filter_map(|it| it.attempt);
        let (count, all) = (running().count(), self.sentinels.len());
        let quorum = self.plan.lowest_quorum() as usize;
        let needed = quorum.max(all / 2 + 1);
        for attempt in attempts() {
            match attempt {
                FailoverAttempt::Promoting(replica) if !self.is_running(replica) => {
                    let name = self.name(replica);
                    let why = format!("Sentinel waited for {name}, the replica that it had chosen");
                    return Obstacle::describe_no_primary(why).governed_by("failover-timeout");
                }
                FailoverAttempt::Selecting => {
                    return Obstacle::describe_no_primary("Sentinel was looking for a replica");
                }
                FailoverAttempt::Promoting(replica)
                    if self
                        .sentinel_refusals
                        .contains_key(&self.plan.node_host(replica)) =>
                {
                    return Obstacle::describe_no_primary("Sentinel waited for a promotion");
                }
                FailoverAttempt::Promoting(_) => {
                    return Obstacle::describe_no_primary("Sentinel was promoting a replica");
                }
                FailoverAttempt::Electing | FailoverAttempt::Aborted(..) => {}
            }
        }
        if all < quorum {
            let why = format!("the quorum of {quorum} exceeds the number of Sentinels, {all}");
            return Obstacle::describe_no_primary(why).governed_by("quorum");
        }
        if count < needed {
            let verb = if count == 1 { "was" } else { "were" };
            let why = format!("only {count} of {all} Sentinels {verb} running");
            return if count < quorum {
                Obstacle::describe_no_primary(format!("{why}, fewer than the quorum of {quorum}"))
                    .governed_by("quorum")
            } else {
                Obstacle::describe_no_primary(format!("{why}, too few to elect a leader"))
            };
        }
        let watching = || running().filter(|it| it.primary == Some(primary));
        let is_odown = watching().any(|it| it.has_odown);
        let aborts = attempts().filter_map(|attempt| {
            let FailoverAttempt::Aborted(how, at) = attempt else {
                return None;
            };
            Some((at, how))
        });
        // Another Sentinel's lost election does not help a leader that has found no replica.
        let last_abort = aborts.max_by_key(|(at, how)| (*how == SentinelEvent::NoGoodReplica, *at));
        let last_abort = last_abort.map(|(_, how)| how).filter(|_| is_odown);
        let (why, setting) = if watching().next().is_none() {
            ("no Sentinel monitored it as the primary", None)
        } else if last_abort == Some(SentinelEvent::NoGoodReplica) {
            return self.why_no_good_replica(plan, primary);
        } else if attempts().any(|it| it == FailoverAttempt::Electing) {
            return Obstacle::describe_no_primary("the Sentinels were electing a leader")
                .with_detail(self.describe_handicap());
        } else if last_abort == Some(SentinelEvent::NotElected) {
            let why = "the Sentinels had elected no leader, and waited before the next attempt";
            return Obstacle::describe_no_primary(why)
                .with_detail(self.describe_handicap())
                .governed_by("failover-timeout");
        } else if watching().filter(|it| !it.is_in_tilt).count() < quorum
            && watching().any(|it| it.is_in_tilt)
        {
            let stall = watching()
                .filter(|sentinel| sentinel.is_in_tilt)
                .find_map(|sentinel| sentinel.stall);
            return Obstacle::describe_no_primary(format!(
                "Sentinel was in TILT mode{}",
                stall.unwrap_or_default()
            ));
        } else if is_odown {
            let why = "the Sentinels waited after an earlier failover attempt";
            (why, Some("failover-timeout"))
        } else if self.plan.access_restriction().is_some()
            && watching()
                .filter(|it| it.sdown_nodes.contains(&primary))
                .count()
                >= quorum
        {
            // Sentinels that cannot log in never find each other.
            (
                "the Sentinels had marked it down, but lacked each other's reports",
                None,
            )
        } else {
            let why = "too few Sentinels had marked it down";
            (why, Some("down-after-milliseconds"))
        };
        Obstacle {
            setting,
            ..Obstacle::describe_no_primary(why)
        }
    }

    /// Follows the conditions of `sentinelSelectReplica` (`sentinel.c`, 9.1).
    fn why_no_good_replica(&self, plan: &SentinelPlan, primary: NodeId) -> Obstacle {
        let replicas = self.nodes().map(|(id, _)| id).filter(|id| *id != primary);
        let running: Vec<NodeId> = replicas.filter(|id| self.is_running(*id)).collect();
        let is_excluded =
            |id: &NodeId| self.plan.nodes[usize::from(id.0)].config.replica_priority == 0;
        let watching = self
            .sentinels
            .iter()
            .filter(|it| it.sdown_nodes.contains(&primary));
        let down_at = watching.map(|it| it.primary_down_at).min();
        let is_outdated = |id: &NodeId| {
            let node = self.node(*id);
            let lost_at = node.link_lost_at.filter(|_| node.link != LinkState::Up);
            (lost_at.zip(down_at))
                .is_some_and(|(lost, down)| lost + plan.config.down_after.times(10) < down)
        };
        if running.is_empty() {
            Obstacle::describe_no_primary("no replica was running for Sentinel to promote")
        } else if running.iter().all(is_excluded) {
            Obstacle::describe_no_primary("every running replica had priority 0")
                .governed_by("replica-priority")
        } else if running.iter().all(|id| is_excluded(id) || is_outdated(id)) {
            Obstacle::describe_no_primary(
                "its replicas had been disconnected for too long to be promoted",
            )
            .governed_by("down-after-milliseconds")
        } else {
            let view = self.describe_leaders_view(&running).unwrap_or_default();
            Obstacle::describe_no_primary(format!(
                "Sentinel had found no replica that it could promote{view}"
            ))
        }
    }
}
