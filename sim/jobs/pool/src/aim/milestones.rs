//! The milestones of a run: the instants at which a failover, a fault or a resharding advances.

use std::collections::BTreeSet;
use std::mem::discriminant;

use rebound_engine::{Duration, Time};
use rebound_net::{HostId, TcpEvent};
use rebound_sim::scenario::Plan;
use rebound_sim::sentinel::SentinelEvent;
use rebound_sim::trace::{Annotation, Event, FaultKind, Record, Sink};
use rebound_sim::valkey::{
    ClusterEvent, CommandKind, FailoverState, HashSlot, LinkState, Message, NodeId, Role,
    ServerEvent, SlotRange,
};

/// The most milestones of one kind that a run keeps.
const MAX_OF_KIND: usize = 5;

/// The event of a milestone.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum MilestoneKind {
    HandOver,
    Promotion,
    Demotion,
    Fault(FaultKind),
    KeysMigrated,
    SetSlot,
    AtomicMigration,
    Pause,
    FailoverEnd,
    Step(usize),
    SentinelSwitch,
    Election,
    FaultEnd,
    LinkUp,
}

impl MilestoneKind {
    /// Returns 1 for the kinds at which most goes wrong, and more for the others.
    pub fn rank(self) -> u64 {
        use MilestoneKind::*;
        match self {
            HandOver | KeysMigrated => 1,
            Promotion | Demotion | Fault(_) | SetSlot | AtomicMigration => 2,
            Pause | FailoverEnd | Step(_) | SentinelSwitch => 4,
            Election | FaultEnd | LinkUp => 6,
        }
    }
}

#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) struct Milestone {
    pub at: Time,
    pub kind: MilestoneKind,
    /// The node at which it happens.
    pub node: Option<NodeId>,
    /// The slots that it concerns, unless it concerns the node's whole shard.
    pub slots: Option<SlotRange>,
}

impl Milestone {
    /// Returns whether a request for `slot` can notice it.
    pub fn concerns(&self, plan: &Plan, slot: HashSlot) -> bool {
        if let Some(slots) = self.slots {
            return slots.contains(slot);
        }
        let owner = plan.cluster.as_ref().and_then(|it| it.initial_owner(slot));
        match self.node.zip(owner) {
            Some((node, owner)) => plan.shard_of(node) == plan.shard_of(owner),
            None => true,
        }
    }

    /// Describes it as a clause.
    pub fn describe(&self, plan: &Plan) -> String {
        let node = match self.node {
            Some(node) => plan.quoted_node(node).to_string(),
            None => "a host".to_owned(),
        };
        let of_slot = self
            .slots
            .map(|slots| format!(" of slot {}", slots.first.0));
        let of_slot = of_slot.unwrap_or_default();

        match self.kind {
            MilestoneKind::HandOver => format!("{node} begins the hand-over"),
            MilestoneKind::Promotion => format!("{node} becomes a primary"),
            MilestoneKind::Demotion => format!("{node} becomes a replica"),
            MilestoneKind::Fault(FaultKind::Crash) => format!("{node} crashes"),
            MilestoneKind::Fault(FaultKind::HostDown) => format!("{node} loses power"),
            MilestoneKind::Fault(FaultKind::Cut) => format!("a path of {node} is cut"),
            MilestoneKind::Fault(FaultKind::Reset) => format!("a connection of {node} is reset"),
            MilestoneKind::Fault(FaultKind::Pause) => format!("{node} freezes"),
            MilestoneKind::Fault(_) => format!("a fault hits {node}"),
            MilestoneKind::KeysMigrated => format!("{node} ends a MIGRATE{of_slot}"),
            MilestoneKind::SetSlot => format!("{node} answers a CLUSTER SETSLOT{of_slot}"),
            MilestoneKind::AtomicMigration => format!("a slot migration advances on {node}"),
            MilestoneKind::Pause => format!("{node} pauses writes"),
            MilestoneKind::FailoverEnd => format!("{node} ends its failover"),
            MilestoneKind::Step(index) => format!("timeline[{index}] is due"),
            MilestoneKind::SentinelSwitch => "a Sentinel announces the new primary".to_owned(),
            MilestoneKind::Election if self.node.is_none() => {
                "a Sentinel asks for votes".to_owned()
            }
            MilestoneKind::Election => format!("{node} asks for votes"),
            MilestoneKind::FaultEnd => format!("a fault of {node} ends"),
            MilestoneKind::LinkUp => format!("{node} has resynced"),
        }
    }
}

/// Returns the time from the milestone at `index` to the next one, if there is one.
pub(super) fn window_after(milestones: &[Milestone], index: usize) -> Option<Duration> {
    Some(milestones.get(index + 1)?.at.since(milestones[index].at))
}

/// The request with which a client begins a command.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) struct WatchedRequest {
    pub host: HostId,
    pub command: u32,
}

/// The parts of a run by which it is aimed.
#[derive(Clone, Debug, Default)]
pub(super) struct ObservedCourse {
    /// In order of time, with at most one for each instant.
    pub milestones: Vec<Milestone>,
    /// The time at which the watched request first reached a server.
    pub arrival: Option<Time>,
}

#[derive(Copy, Clone)]
struct NodeState {
    role: Role,
    has_changed_role: bool,
    is_linked: bool,
}

/// A sink that finds the [`ObservedCourse`] of a run.
pub(super) struct CourseWatcher<'a> {
    plan: &'a Plan,
    /// The slots for which clients have keys. The others move unnoticed.
    used_slots: &'a BTreeSet<HashSlot>,
    request: Option<WatchedRequest>,
    nodes: Vec<NodeState>,
    /// The slot of the latest `CLUSTER SETSLOT`, which the trace does not have.
    open_slot: Option<HashSlot>,
    pub course: ObservedCourse,
}

impl<'a> CourseWatcher<'a> {
    pub fn new(
        plan: &'a Plan,
        used_slots: &'a BTreeSet<HashSlot>,
        request: Option<WatchedRequest>,
    ) -> CourseWatcher<'a> {
        let nodes = plan.nodes.iter().map(|node| NodeState {
            role: node.replica_of.map_or(Role::Primary, |_| Role::Replica),
            has_changed_role: false,
            is_linked: false,
        });
        CourseWatcher {
            plan,
            used_slots,
            request,
            nodes: nodes.collect(),
            open_slot: None,
            course: ObservedCourse::default(),
        }
    }

    fn add(&mut self, at: Time, kind: MilestoneKind, node: Option<NodeId>) {
        self.add_milestone(Milestone {
            at,
            kind,
            node,
            slots: None,
        });
    }

    fn add_milestone(&mut self, milestone: Milestone) {
        let milestones = &mut self.course.milestones;
        let is_alike = |it: &&Milestone| discriminant(&it.kind) == discriminant(&milestone.kind);
        if milestones.iter().filter(is_alike).count() >= MAX_OF_KIND {
            return;
        }

        match milestones.last_mut() {
            Some(last) if last.at >= milestone.at => {
                if milestone.kind < last.kind {
                    *last = Milestone {
                        at: last.at,
                        ..milestone
                    };
                }
            }
            Some(_) | None => milestones.push(milestone),
        }
    }

    fn observe_node(&mut self, at: Time, node: NodeId, event: &ServerEvent) {
        if let ServerEvent::Role { role, link, .. } = *event {
            self.observe_role(at, node, role, link == LinkState::Up);
        } else if let ServerEvent::Failover { state, .. } = *event {
            let kind = match state {
                FailoverState::WaitForSync => MilestoneKind::Pause,
                FailoverState::InProgress => MilestoneKind::HandOver,
                FailoverState::NoFailover => MilestoneKind::FailoverEnd,
            };
            self.add(at, kind, Some(node));
        } else if let ServerEvent::Operator { command, .. } = *event {
            self.observe_operator(at, node, command);
        } else if let ServerEvent::Cluster(event) = *event {
            self.observe_cluster(at, node, event);
        }
    }

    fn observe_role(&mut self, at: Time, node: NodeId, role: Role, is_linked: bool) {
        let state = &mut self.nodes[usize::from(node.0)];
        let before = *state;
        state.role = role;
        state.has_changed_role |= role != before.role;
        state.is_linked = is_linked;

        if role != before.role {
            let kind = match role {
                Role::Primary => MilestoneKind::Promotion,
                Role::Replica => MilestoneKind::Demotion,
            };
            self.add(at, kind, Some(node));
        } else if before.has_changed_role && is_linked && !before.is_linked {
            self.add(at, MilestoneKind::LinkUp, Some(node));
        }
    }

    fn observe_operator(&mut self, at: Time, node: NodeId, command: CommandKind) {
        let kind = if command == CommandKind::Migrate {
            MilestoneKind::KeysMigrated
        } else if command == CommandKind::ClusterSetSlot {
            MilestoneKind::SetSlot
        } else {
            return;
        };

        if let Some(slot) = self.open_slot
            && self.used_slots.contains(&slot)
        {
            self.add_milestone(Milestone {
                at,
                kind,
                node: Some(node),
                slots: Some(SlotRange {
                    first: slot,
                    last: slot,
                }),
            });
        }
    }

    fn observe_cluster(&mut self, at: Time, node: NodeId, event: ClusterEvent) {
        if let ClusterEvent::SlotMigration { slots, .. } = event {
            self.add_milestone(Milestone {
                at,
                kind: MilestoneKind::AtomicMigration,
                node: Some(node),
                slots: Some(slots),
            });
        } else if let ClusterEvent::ElectionStarted { .. } = event {
            self.add(at, MilestoneKind::Election, Some(node));
        } else if matches!(event, ClusterEvent::ManualFailoverStarted { replica } if replica != node)
        {
            self.add(at, MilestoneKind::Pause, Some(node));
        }
    }
}

impl Sink for CourseWatcher<'_> {
    fn record(&mut self, record: &Record) {
        let at = record.at;
        match &record.event {
            Event::Net(TcpEvent::Delivered {
                from,
                message: Message::Request(request),
                ..
            }) => {
                if let Some(watched) = self.request
                    && watched.host == *from
                    && request.tag.number() == Some(watched.command)
                {
                    self.course.arrival.get_or_insert(at);
                }
            }
            Event::Node(node, event) => self.observe_node(at, *node, event),
            Event::Sentinel {
                what: SentinelEvent::SwitchPrimary,
                ..
            } => self.add(at, MilestoneKind::SentinelSwitch, None),
            Event::Sentinel {
                what: SentinelEvent::TryFailover,
                ..
            } => self.add(at, MilestoneKind::Election, None),
            Event::Fault { kind, from, to, .. } => {
                let node = self.plan.node_at(*from).or(self.plan.node_at(*to));
                if matches!(
                    kind,
                    FaultKind::Healed | FaultKind::Restart | FaultKind::HostUp
                ) {
                    self.add(at, MilestoneKind::FaultEnd, node);
                } else {
                    self.add(at, MilestoneKind::Fault(*kind), node);
                }
            }
            Event::Net(_) | Event::Client(..) | Event::Sentinel { .. } => {}
        }
    }

    fn annotate(&mut self, _: Time, _: HostId, annotation: &Annotation) {
        if let Annotation::SetSlotSent(slot) = annotation {
            self.open_slot = Some(*slot);
        }
    }

    fn step(&mut self, at: Time, index: usize) {
        self.add(at, MilestoneKind::Step(index), None);
    }
}
