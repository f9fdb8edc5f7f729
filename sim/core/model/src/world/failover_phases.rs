//! Tracks the phase of each shard's failover, and counts the failovers that complete.

use crate::trace::{Event, FaultKind};
use rebound_engine::Time;
use rebound_scenario::results::FailoverPhase;
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{ClusterEvent, FailoverEnd, FailoverState, NodeId, Role, ServerEvent};

/// The phases in which a shard can be. If several apply, it is in the first.
const SHARD_PHASES: [FailoverPhase; 4] = [
    FailoverPhase::HandOver,
    FailoverPhase::TwoPrimaries,
    FailoverPhase::Pause,
    FailoverPhase::NoPrimary,
];

#[derive(Copy, Clone, PartialEq, Eq)]
struct TrackedNode {
    shard: usize,
    /// `None` while it is down.
    role: Option<Role>,
    /// The pause or the hand-over of its own manual failover.
    phase: Option<FailoverPhase>,
    /// True from its hand-over until that has succeeded. Its promotion is then no failover.
    may_revert: bool,
}

#[derive(Clone, Default)]
struct TrackedShard {
    /// The index of the current phase in [`SHARD_PHASES`], and its start.
    current: Option<(usize, Time)>,
    /// The time at which each of those phases last ended.
    ended_at: [Time; SHARD_PHASES.len()],
    has_failed_over: bool,
}

pub(super) struct FailoverPhases {
    nodes: Vec<TrackedNode>,
    shards: Vec<TrackedShard>,
    /// A request that is issued from this time on meets no phase that has begun so far.
    pub(super) unsettled_until: Time,
    pub(super) failovers: u64,
}

impl FailoverPhases {
    pub(super) fn new(plan: &Plan) -> FailoverPhases {
        let nodes = (0..).map(NodeId).zip(&plan.nodes);
        let nodes = nodes.map(|(id, node)| TrackedNode {
            shard: plan.shard_of(id),
            role: Some(node.replica_of.map_or(Role::Primary, |_| Role::Replica)),
            phase: None,
            may_revert: false,
        });
        FailoverPhases {
            nodes: nodes.collect(),
            shards: vec![TrackedShard::default(); plan.nodes.len()],
            unsettled_until: Time::ZERO,
            failovers: 0,
        }
    }

    /// Returns the period of a request that has met no phase, and that `node` has answered.
    #[inline(always)]
    pub(super) fn settled_period(&self, node: Option<NodeId>) -> FailoverPhase {
        let shard_of = |id: NodeId| &self.shards[self.nodes[usize::from(id.0)].shard];
        if self.failovers == 0 {
            FailoverPhase::Before
        } else if node.is_none_or(|id| shard_of(id).has_failed_over) {
            FailoverPhase::After
        } else {
            FailoverPhase::OtherShard
        }
    }

    /// Returns the phases in which `shard` has been since `issued`. `None` stands for any shard.
    pub(super) fn met_since(
        &self,
        issued: Time,
        shard: Option<usize>,
    ) -> impl Iterator<Item = FailoverPhase> {
        let shards = shard.map_or(&self.shards[..], |shard| &self.shards[shard..=shard]);
        let mut was_met = [false; SHARD_PHASES.len()];
        for shard in shards {
            for (was_met, ended_at) in was_met.iter_mut().zip(shard.ended_at) {
                *was_met |= ended_at > issued;
            }
            if let Some((index, _)) = shard.current {
                was_met[index] = true;
            }
        }

        let phases = SHARD_PHASES.into_iter().zip(was_met);
        phases.filter_map(|(phase, was_met)| was_met.then_some(phase))
    }

    /// Takes an event that may change a node's role or its failover.
    #[cold]
    pub(super) fn observe(&mut self, now: Time, event: &Event) {
        let (id, after) = if let Event::Node(id, event) = event {
            (*id, self.node_after(*id, event))
        } else if let Event::Fault { kind, from, .. } = *event
            && matches!(kind, FaultKind::Crash | FaultKind::HostDown)
        {
            let dead = TrackedNode {
                role: None,
                phase: None,
                may_revert: false,
                ..self.nodes[from.0 as usize]
            };
            (NodeId(from.0 as u16), dead)
        } else {
            return;
        };

        let before = std::mem::replace(&mut self.nodes[usize::from(id.0)], after);
        if before == after {
            return;
        }
        let is_promoted = before.role == Some(Role::Replica) && after.role == Some(Role::Primary);
        if is_promoted && !before.may_revert {
            self.failovers += 1;
            self.shards[after.shard].has_failed_over = true;
        }
        self.update_shard(now, after.shard);
    }

    fn node_after(&self, id: NodeId, event: &ServerEvent) -> TrackedNode {
        let mut node = self.nodes[usize::from(id.0)];
        if let ServerEvent::Role { role, .. } = *event
            && node.role != Some(role)
        {
            node.role = Some(role);
            node.may_revert &= role == Role::Replica;
            if node.phase == Some(FailoverPhase::Pause) {
                node.phase = None;
            }
        } else if let ServerEvent::Failover { state, how, .. } = *event {
            node.phase = match state {
                FailoverState::NoFailover => None,
                FailoverState::WaitForSync => Some(FailoverPhase::Pause),
                FailoverState::InProgress => Some(FailoverPhase::HandOver),
            };
            node.may_revert |= state == FailoverState::InProgress;
            node.may_revert &= how != FailoverEnd::Success;
        } else if let ServerEvent::Cluster(event) = *event {
            if matches!(event, ClusterEvent::ManualFailoverStarted { replica } if replica != id) {
                node.phase = Some(FailoverPhase::Pause);
            } else if let ClusterEvent::ManualFailoverEnded { .. } = event {
                node.phase = None;
            } else if let ClusterEvent::ShardJoined { formed_by } = event {
                node.shard = usize::from(formed_by.0);
            }
        }
        node
    }

    fn update_shard(&mut self, now: Time, shard: usize) {
        let members = self.nodes.iter().filter(|node| node.shard == shard);
        let is_primary = |node: &&TrackedNode| node.role == Some(Role::Primary);
        let primaries = members.clone().filter(is_primary).count();
        let applies = |phase: &FailoverPhase| {
            members.clone().any(|node| node.phase == Some(*phase))
                || (*phase == FailoverPhase::NoPrimary && primaries == 0)
                || (*phase == FailoverPhase::TwoPrimaries && primaries > 1)
        };
        let next = SHARD_PHASES.iter().position(applies);

        let tracked = &mut self.shards[shard];
        if tracked.current.map(|(index, _)| index) == next {
            return;
        }
        // One change of roles takes several events, between which no request can meet a phase.
        if let Some((index, since)) = tracked.current
            && since < now
        {
            tracked.ended_at[index] = now;
        }
        tracked.current = next.map(|index| (index, now));

        let is_unsettled = self.shards.iter().any(|shard| shard.current.is_some());
        self.unsettled_until = if is_unsettled { Time::NEVER } else { now };
    }
}
