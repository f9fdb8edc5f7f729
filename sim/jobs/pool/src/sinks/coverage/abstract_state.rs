//! Reduces the servers' state to roles and failover progress, so the fuzzer can detect new states.

use std::sync::Arc;

use rebound_diagnosis::state::DeploymentState;
use rebound_engine::Time;
use rebound_generate::swarm::{SENTINEL_DECISIONS, StableRoleInterval};
use rebound_sim::scenario::{Plan, StepTiming, Trigger};
use rebound_sim::sentinel::{InstanceId, SentinelEvent, SentinelId};
use rebound_sim::trace::{Event, FaultKind, Record};
use rebound_sim::valkey::{ClusterEvent, FailoverState, LinkState, NodeId, Role, ServerEvent};

use super::point::{CoveragePhase, InFlightMessageKind};

/// The abstract state of one node.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct AbstractNodeState {
    is_dead: bool,
    role: Role,
    /// True if the node started in the other role.
    has_changed: bool,
    link: LinkState,
    failover: FailoverState,
    candidacy: ReplicaElectionProgress,
}

/// The progress of a cluster replica in replacing its primary.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum ReplicaElectionProgress {
    #[default]
    None,
    Waits,
    AsksForVotes,
}

/// The abstract state of all servers. The search treats scenes with equal states as equivalent.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct AbstractDeploymentState {
    /// Sorted, so that states which differ only by a permutation of nodes are equal.
    nodes: Vec<AbstractNodeState>,
    in_flight: InFlightMessageKind,
    /// The latest decision of a Sentinel.
    latest_decision: Option<SentinelEvent>,
    /// True while a fault affects a server or a link between servers.
    has_fault: bool,
    phase: CoveragePhase,
}

impl AbstractDeploymentState {
    /// Returns whether a failover or an election is in progress.
    pub fn in_failover(&self) -> bool {
        match self.phase {
            CoveragePhase::WaitingForSync | CoveragePhase::InProgress | CoveragePhase::Election => {
                true
            }
            CoveragePhase::Usual
            | CoveragePhase::TooFewPrimaries
            | CoveragePhase::TooManyPrimaries => self
                .nodes
                .iter()
                .any(|node| node.candidacy == ReplicaElectionProgress::Waits),
        }
    }
}

/// The scenes of a run, in order.
pub type AbstractStateSequence = Vec<(AbstractDeploymentState, StableRoleInterval)>;

/// A run with more scenes than this is repeating itself.
const MAX_SCENES: usize = 100;

/// The tracker of a run's abstract state.
pub(super) struct AbstractStateTracker<'p> {
    plan: &'p Plan,
    state: DeploymentState,
    candidacies: Vec<ReplicaElectionProgress>,
    /// The template for the next scene.
    scene: StableRoleInterval,
    /// A bit for each Sentinel that is attempting a failover.
    failover_attempt_bits: u64,
    latest_decision: Option<SentinelEvent>,
    active_faults: u32,
    /// The latest firing of each trigger.
    latest_firings: Vec<(Trigger, Time)>,
    pub(super) phase: CoveragePhase,
    pub(super) in_flight: InFlightMessageKind,
    pub(super) route: AbstractStateSequence,
}

impl<'p> AbstractStateTracker<'p> {
    pub(super) fn new(plan: &'p Arc<Plan>) -> AbstractStateTracker<'p> {
        let mut servers = AbstractStateTracker {
            plan,
            state: DeploymentState::new(plan, plan.version),
            candidacies: vec![ReplicaElectionProgress::None; plan.nodes.len()],
            scene: StableRoleInterval::opening(plan),
            failover_attempt_bits: 0,
            latest_decision: None,
            active_faults: 0,
            latest_firings: Vec::new(),
            phase: CoveragePhase::default(),
            in_flight: InFlightMessageKind::default(),
            route: Vec::new(),
        };
        servers.start_scene_if_changed(Time::ZERO, None);
        servers
    }

    pub(super) fn role(&self, node: NodeId) -> Role {
        self.state.node(node).is.role
    }

    fn nodes(&self) -> impl Iterator<Item = AbstractNodeState> {
        self.state.nodes().map(|(id, node)| {
            let index = usize::from(id.0);
            AbstractNodeState {
                is_dead: node.reported().is_none() && node.history.reconfigured_at > Time::ZERO,
                role: node.is.role,
                has_changed: (node.is.role == Role::Replica)
                    != self.plan.nodes[index].replica_of.is_some(),
                link: node.reported().map(|is| is.link).unwrap_or_default(),
                failover: node.failover,
                candidacy: self.candidacies[index],
            }
        })
    }

    /// Applies a record of a node, a Sentinel or a fault.
    pub(super) fn observe(&mut self, record: &Record) {
        self.state.observe(record);
        match record.event {
            Event::Node(node, event) => self.on_node_event(record.at, node, &event),
            Event::Sentinel {
                by, what, about, ..
            } => self.on_sentinel_event(record.at, by, what, about),
            Event::Fault { kind, from, to, .. } => {
                if let [Some(from), Some(to)] = [from, to].map(|host| self.plan.node_at(host)) {
                    self.on_fault(record.at, kind, [from, to]);
                }
            }
            Event::Net(_) | Event::Client(..) => {}
        }
    }

    /// Applies a node's event: the nodes that the failover concerns, and the progress of elections.
    fn on_node_event(&mut self, at: Time, id: NodeId, event: &ServerEvent) {
        let index = usize::from(id.0);
        let node_at = |addr| self.plan.addresses.node(addr);
        let mut trigger = None;
        match *event {
            ServerEvent::Role { role, primary, .. } => {
                let primary = primary.and_then(node_at);
                let former = std::mem::replace(&mut self.scene.primaries[index], primary);
                let before = self.state.node(id).previous_report;
                // A first report at time zero is the node's initial role, not a change.
                let has_new_role = before.map_or(at > Time::ZERO, |before| before.role != role);
                if has_new_role {
                    // `about` is the old primary and then the new one, at which faults are aimed.
                    (trigger, self.scene.about) = match role {
                        Role::Primary => (Some(Trigger::Promoted(id)), [former, Some(id)]),
                        Role::Replica => (Some(Trigger::Demoted(id)), [Some(id), primary]),
                    };
                    self.candidacies[index] = ReplicaElectionProgress::None;
                }
            }
            ServerEvent::Failover { state, target, .. } => {
                let target = target.and_then(node_at).or(self.scene.primaries[index]);
                self.scene.about = [Some(id), target];
                trigger = Some(Trigger::FailoverState(id, state));
            }
            ServerEvent::Cluster(
                ClusterEvent::ElectionPlanned { .. } | ClusterEvent::ElectionReset { .. },
            ) => self.set_candidacy(id, ReplicaElectionProgress::Waits),
            ServerEvent::Cluster(ClusterEvent::ManualFailoverStarted { replica }) => {
                self.set_candidacy(replica, ReplicaElectionProgress::Waits);
            }
            ServerEvent::Cluster(ClusterEvent::ElectionStarted { .. }) => {
                self.set_candidacy(id, ReplicaElectionProgress::AsksForVotes);
            }
            ServerEvent::Cluster(
                ClusterEvent::CannotFailOver { .. } | ClusterEvent::ManualFailoverEnded { .. },
            ) => self.candidacies[index] = ReplicaElectionProgress::None,
            ServerEvent::Gate { .. }
            | ServerEvent::Released { .. }
            | ServerEvent::Operator { .. }
            | ServerEvent::Cluster(_)
            | ServerEvent::Repeated { .. }
            | ServerEvent::Published { .. }
            | ServerEvent::Resync { .. }
            | ServerEvent::Process(_) => return,
        }

        self.start_scene_if_changed(at, trigger);
    }

    fn set_candidacy(&mut self, node: NodeId, candidacy: ReplicaElectionProgress) {
        let index = usize::from(node.0);
        self.candidacies[index] = candidacy;
        self.scene.about = [self.scene.primaries[index], Some(node)];
    }

    /// Applies the start or end of a fault at one node or between two.
    fn on_fault(&mut self, at: Time, kind: FaultKind, [from, to]: [NodeId; 2]) {
        match kind {
            FaultKind::Crash | FaultKind::Shutdown | FaultKind::HostDown => {
                self.candidacies[usize::from(to.0)] = ReplicaElectionProgress::None;
            }
            FaultKind::Cut
            | FaultKind::Clog
            | FaultKind::Spike
            | FaultKind::Loss
            | FaultKind::Refuse
            | FaultKind::Pause
            | FaultKind::Slow => self.active_faults += 1,
            FaultKind::Healed => self.active_faults = self.active_faults.saturating_sub(1),
            FaultKind::Reset | FaultKind::Restart | FaultKind::HostUp => return,
        }
        // During a failover, injections stay aimed at its old and new primary.
        if self.phase == CoveragePhase::Usual {
            self.scene.about = [Some(to), Some(from)];
        }
        self.start_scene_if_changed(at, None);
    }

    /// Applies a Sentinel's event.
    fn on_sentinel_event(
        &mut self,
        at: Time,
        by: SentinelId,
        what: SentinelEvent,
        about: InstanceId,
    ) {
        let bit = 1_u64 << (by.0 % 64);
        let ends_attempt = [
            SentinelEvent::ElectedLeader,
            SentinelEvent::NotElected,
            SentinelEvent::SwitchPrimary,
            SentinelEvent::Dies,
            SentinelEvent::HostDown,
        ];
        if what == SentinelEvent::TryFailover {
            self.failover_attempt_bits |= bit;
        } else if ends_attempt.contains(&what) {
            self.failover_attempt_bits &= !bit;
        }

        let decides = SENTINEL_DECISIONS.contains(&what);
        if decides && let InstanceId::Node(node) = about {
            self.latest_decision = Some(what);
            if !self.scene.about.contains(&Some(node)) {
                self.scene.about = [self.scene.primaries[usize::from(node.0)], Some(node)];
            }
        }
        self.start_scene_if_changed(at, decides.then_some(Trigger::Says(None, what)));
    }

    /// Starts a scene, which is an interval with one abstract state, if that state has changed.
    /// A timeline can wait for it with `trigger`.
    pub(super) fn start_scene_if_changed(&mut self, at: Time, trigger: Option<Trigger>) {
        self.phase = self.phase_now();
        // A firing counts even if it starts no scene, because a later scene must skip it.
        let mut occasion = trigger.map(|trigger| self.timing_of_firing(trigger, at));
        if at >= self.scene.until || self.route.len() >= MAX_SCENES {
            return;
        }

        // No injection fits between two changes at the same instant, so they form one scene.
        if let Some((_, last)) = self.route.pop_if(|(_, last)| last.from >= at)
            && let StepTiming::When { .. } = last.occasion
        {
            occasion = occasion.or(Some(last.occasion));
        }

        // Sorted, so that it does not matter which node is in which state.
        let mut nodes: Vec<_> = self.nodes().collect();
        nodes.sort_unstable();
        let state = AbstractDeploymentState {
            nodes,
            in_flight: self.in_flight,
            latest_decision: self.latest_decision,
            has_fault: self.active_faults > 0,
            phase: self.phase,
        };
        match self.route.last_mut() {
            Some((same, last)) if *same == state => {
                // A scene that was popped above had cut this one short.
                last.until = self.scene.until;
                return;
            }
            Some((_, last)) => last.until = at,
            None => {}
        }

        let scene = StableRoleInterval {
            from: at,
            occasion: occasion.unwrap_or(StepTiming::At(next_microsecond(at))),
            ..self.scene.clone()
        };
        self.route.push((state, scene));
    }

    /// Returns the condition that waits for this firing of `trigger` and for no earlier one.
    fn timing_of_firing(&mut self, trigger: Trigger, at: Time) -> StepTiming {
        let not_before = match self
            .latest_firings
            .iter_mut()
            .find(|(one, _)| *one == trigger)
        {
            Some((_, last)) => next_microsecond(std::mem::replace(last, at)).min(at),
            None => {
                self.latest_firings.push((trigger, at));
                Time::ZERO
            }
        };
        StepTiming::When {
            trigger,
            not_before,
        }
    }

    fn phase_now(&self) -> CoveragePhase {
        let any = |is: fn(AbstractNodeState) -> bool| self.nodes().any(is);
        if any(|node| node.failover == FailoverState::InProgress) {
            return CoveragePhase::InProgress;
        } else if any(|node| node.failover == FailoverState::WaitForSync) {
            return CoveragePhase::WaitingForSync;
        } else if self.failover_attempt_bits != 0
            || any(|node| node.candidacy == ReplicaElectionProgress::AsksForVotes)
        {
            return CoveragePhase::Election;
        }
        let now = self
            .nodes()
            .filter(|node| !node.is_dead && node.role == Role::Primary);
        let initial_primaries = (self.plan.nodes.iter()).filter(|node| node.replica_of.is_none());
        match now.count().cmp(&initial_primaries.count()) {
            std::cmp::Ordering::Less => CoveragePhase::TooFewPrimaries,
            std::cmp::Ordering::Equal => CoveragePhase::Usual,
            std::cmp::Ordering::Greater => CoveragePhase::TooManyPrimaries,
        }
    }
}

/// Returns the next whole microsecond. A timeline item runs before other events at its instant.
fn next_microsecond(time: Time) -> Time {
    match time.nanos() {
        0 => time,
        nanos => Time::ZERO + rebound_engine::Duration::micros(nanos / 1_000 + 1),
    }
}
