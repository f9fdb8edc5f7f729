//! Timeline steps that run one after another, and the node states that they wait for.
//!
//! A waiting step polls, as a readiness probe does. The states are derived from trace events, so
//! they mean the same for modelled and real servers.

use super::{ActiveRun, ScheduledEvent, Scheduler};
use rebound_engine::{Duration, Time};
use rebound_scenario::scenario::{AwaitedState, StepTiming, StepWait};
use rebound_server::sentinel::InstanceId;
use rebound_server::valkey::{
    ClusterEvent, ClusterHealth, LinkState, NodeId, ProcessEvent, Role, ServerEvent,
};

const PROBE_PERIOD: Duration = Duration::millis(10);

/// The facts that a node has reported, beyond its role.
pub(super) struct NodeReadiness {
    /// `true` once the process has reported its role, unless it is loading.
    is_loaded: bool,
    link_is_up: bool,
    health: ClusterHealth,
    /// The primary with which its shard was formed.
    shard: NodeId,
    /// `true` if it has started alone, and has not been introduced to another node since.
    is_alone: bool,
}

impl NodeReadiness {
    pub(super) fn new(shard: NodeId, is_alone: bool) -> NodeReadiness {
        NodeReadiness {
            is_loaded: false,
            link_is_up: false,
            health: if is_alone {
                ClusterHealth::NotCovered
            } else {
                ClusterHealth::Ok
            },
            shard,
            is_alone,
        }
    }

    pub(super) fn forget_process(&mut self) {
        *self = NodeReadiness::new(self.shard, self.is_alone);
    }

    /// Records that the node has begun to join the cluster.
    pub(super) fn join(&mut self) {
        self.is_alone = false;
    }

    #[inline]
    pub(super) fn observe(&mut self, event: &ServerEvent) {
        if let ServerEvent::Role { link, .. } = *event {
            (self.is_loaded, self.link_is_up) = (true, link == LinkState::Up);
        } else if let ServerEvent::Process(ProcessEvent::Loads { .. }) = *event {
            self.is_loaded = false;
        } else if let ServerEvent::Cluster(ClusterEvent::State { state }) = *event {
            self.health = state;
        } else if let ServerEvent::Cluster(ClusterEvent::ShardJoined { formed_by }) = *event {
            self.shard = formed_by;
        } else if let ServerEvent::Cluster(ClusterEvent::NodeMet { peer }) = *event {
            // A lone node forms its own shard, and a real one also reports itself.
            self.is_alone &= peer == self.shard;
        }
    }
}

impl ActiveRun<'_> {
    /// Schedules the step at `item`, if there is one and it follows its predecessor.
    pub(super) fn schedule_sequence_step(&mut self, item: u16, sched: &mut Scheduler) {
        if let Some(step) = self.state.plan.timeline.get(usize::from(item))
            && let StepTiming::Then(_) = step.occasion
        {
            sched.schedule(sched.now() + step.after, ScheduledEvent::Probe(item).into());
        }
    }

    /// Runs a step if its state holds. Otherwise checks again later, or gives up.
    #[cold]
    pub(super) fn probe_step(&mut self, item: u16, sched: &mut Scheduler) {
        let now = sched.now();
        let step = &self.state.plan.timeline[usize::from(item)];
        let may_fail = step.may_fail;
        let StepTiming::Then(Some(wait)) = step.occasion else {
            return self.run_timeline_step(item, sched);
        };

        // The time limit counts from the step's first probe.
        let waiting = &mut self.state.waiting_steps;
        let earlier = waiting.iter().position(|(other, _)| *other == item);
        let since = earlier.map_or(now, |index| waiting.remove(index).1);
        let deadline = wait.within.map_or(Time::NEVER, |within| since + within);

        let steps = &self.state.recorder.steps;
        // `Accepted` waits until the commands of the previous step have had their replies.
        let holds = if wait.state == AwaitedState::Accepted {
            match usize::from(item).checked_sub(1) {
                // A failed step ends the sequence, even with `may_fail`.
                Some(previous) if !steps.is_applied(previous) => return,
                Some(previous) => !steps.awaits_reply(previous),
                None => true,
            }
        } else {
            self.is_wait_satisfied(wait, now)
        };

        if holds {
            self.run_timeline_step(item, sched);
        } else if now < deadline {
            self.state.waiting_steps.push((item, since));
            sched.schedule(
                deadline.min(now + PROBE_PERIOD),
                ScheduledEvent::Probe(item).into(),
            );
        } else {
            (self.state.recorder.steps).give_up(usize::from(item), since, now);
            if may_fail {
                self.schedule_sequence_step(item + 1, sched);
            }
        }
    }

    /// Returns whether the awaited process, or without one the cluster, is in the awaited state.
    fn is_wait_satisfied(&self, wait: StepWait, now: Time) -> bool {
        let wants_stopped = wait.state == AwaitedState::Stopped;
        match wait.process {
            None => self.is_cluster_healthy(now),
            Some(InstanceId::Sentinel(id)) => {
                let sentinel = &self.state.sentinels[usize::from(id.0)];
                let host = self.state.plan.sentinel_host(id);
                match sentinel.life.running_generation() {
                    None => wants_stopped,
                    Some(_) => {
                        !wants_stopped
                            && !sentinel.life.is_stopped()
                            && self.state.net.listening()[host.0 as usize]
                    }
                }
            }
            Some(InstanceId::Node(id)) => {
                let node = &self.state.nodes[usize::from(id.0)];
                let Some(role) = self.ready_role(id) else {
                    return wants_stopped && !node.has_process(now);
                };

                let in_role = match role {
                    Role::Primary => AwaitedState::Primary,
                    Role::Replica => AwaitedState::Replica,
                };
                let is_in_sync = role == Role::Primary || node.readiness.link_is_up;
                [AwaitedState::Ready, in_role].contains(&wait.state)
                    || (wait.state == AwaitedState::InSync && is_in_sync)
            }
        }
    }

    /// Returns the role of a node that answers `PING` with `PONG`.
    pub(super) fn ready_role(&self, id: NodeId) -> Option<Role> {
        let node = &self.state.nodes[usize::from(id.0)];
        let role = node.role?;
        let serves = role == Role::Primary
            || node.readiness.link_is_up
            || node.config.replica_serve_stale_data;
        (serves && node.is_running() && node.readiness.is_loaded).then_some(role)
    }

    fn is_cluster_healthy(&self, now: Time) -> bool {
        let Some(cluster) = &self.state.plan.cluster else {
            return false;
        };
        let nodes = || (0..).map(NodeId).zip(&self.state.nodes);
        let has_primary = |shard| {
            nodes().any(|(id, node)| {
                node.readiness.shard == shard && self.ready_role(id) == Some(Role::Primary)
            })
        };
        // A shard that has lost all its slots has no members, since they follow the slots.
        let exists = |shard| nodes().any(|(_, node)| node.readiness.shard == shard);
        nodes()
            .filter(|(_, node)| !node.readiness.is_alone)
            .all(|(id, node)| {
                let is_ok =
                    self.ready_role(id).is_some() && node.readiness.health == ClusterHealth::Ok;
                let formed_shard = !cluster.slots[usize::from(id.0)].is_empty() && exists(id);
                (is_ok || !node.has_process(now)) && (!formed_shard || has_primary(id))
            })
    }
}
