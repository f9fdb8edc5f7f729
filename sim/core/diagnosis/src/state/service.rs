//! The history that answers one question: could a correct client have been served at this time?
//!
//! A correct client knows only what the deployment tells it: the address that it was given, the DNS
//! record, the answer of any Sentinel that it can reach, or the slot map.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;

use rebound_client::{ClientId, CommandOutcome};
use rebound_engine::{Duration, Time};
use rebound_net::HostId;
use rebound_scenario::results::ReadOrWrite;
use rebound_scenario::scenario::Plan;
use rebound_scenario::scenario::intervention::Intervention;
use rebound_server::sentinel::SentinelId;
use rebound_server::valkey::{
    Addr, ClusterHealth, CommandKind, ErrorKind, FailoverState, GateVerdict, HashSlot, LinkState,
    NodeId, ProcessEvent, ServerEvent,
};
use smallvec::{SmallVec, smallvec};

use super::denials::{Denial, DenialHistory};
use super::elections::ElectionHistory;
use super::impositions::Impositions;
use super::leftover_pauses::LeftoverPauses;
use super::pauses::PauseHistory;
use super::reconfiguration::REPLY_DELAY;
use super::setslot_waits::SetSlotWaits;
use super::stalls::StallHistory;
use super::{DeploymentState, ProcessState, SlotAssignment};
use crate::events::{Annotation, ErrorTexts, Event, FailureKind, FaultKind, Record};

/// The time that a correct client may take to act on a change. It covers one backoff and one
/// refresh of the topology: the default backoff of ioredis, for example, grows to two seconds.
pub const REACTION_TIME: Duration = Duration::secs(2);

/// The nodes that can serve a command.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Route {
    /// The primary of the shard that this node has formed.
    Shard(NodeId),
    /// Any node of a cluster.
    AnyNode,
    /// One primary, but the run does not show which. It counts as available only if all are.
    UnknownShard,
}

/// The service that a command needs.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Demand {
    pub client: ClientId,
    pub route: Route,
    pub writes: bool,
}

impl Demand {
    /// Describes a command. `shard` is the first owner of its slot, if that is known.
    pub fn new(client: ClientId, kind: CommandKind, shard: Option<NodeId>) -> Demand {
        use CommandKind::{PSubscribe, Ping, Publish, Subscribe};
        let route = if matches!(kind, Subscribe | PSubscribe | Publish | Ping) {
            Route::AnyNode
        } else {
            shard.map_or(Route::UnknownShard, Route::Shard)
        };
        let writes = ReadOrWrite::of(kind) == ReadOrWrite::Write;
        Demand {
            client,
            route,
            writes,
        }
    }

    /// Describes a command that never reached the wire, given that of a command like it. It may need
    /// a primary even if any node could serve that one.
    pub fn of_unsent_command(mut self) -> Demand {
        if self.route == Route::AnyNode {
            self.route = Route::UnknownShard;
        }
        self
    }
}

/// The successive values of one variable. It has its default before the first.
#[derive(Clone, Default)]
struct History<T>(Vec<(Time, T)>);

impl<T: Copy + Default + PartialEq> History<T> {
    fn entry_at(&self, time: Time) -> (Time, T) {
        let known = self.0.partition_point(|(since, _)| *since <= time);
        self.0[..known].last().copied().unwrap_or_default()
    }

    fn at(&self, time: Time) -> T {
        self.entry_at(time).1
    }

    fn set(&mut self, now: Time, value: T, changes: &mut BTreeSet<Time>) {
        if self.at(now) != value {
            self.0.push((now, value));
            changes.insert(now);
        }
    }
}

/// A list that seldom allocates, because every failed command needs several.
pub(crate) type InlineList<T> = SmallVec<[T; 8]>;

/// The part of a node's state that decides whether it serves.
#[derive(Copy, Clone, Default, PartialEq)]
struct NodeService {
    answers: bool,
    is_cluster_down: bool,
    pauses_writes: bool,
    /// The time of its promotion, if it is a primary or was one when it died.
    primary_since: Option<Time>,
    lacks_slots: bool,
    has_moved: bool,
    shard: usize,
}

/// The part of a Sentinel's state that clients see.
#[derive(Copy, Clone, Default, PartialEq)]
struct SentinelService {
    answers: bool,
    /// The primary that all its replies name, unless it considers that node down.
    recommends: Option<NodeId>,
}

/// Returns the changes of role that a `REPLICAOF` can have caused, given the time of its reply.
fn around_order(id: NodeId, at: Time) -> RangeInclusive<(NodeId, Time)> {
    (id, Time(at.0.saturating_sub(REPLY_DELAY.0)))..=(id, at + REPLY_DELAY)
}

/// The service of a deployment from the start of a run to its latest record.
pub struct ServiceHistory {
    pub(crate) state: DeploymentState,
    nodes: Vec<History<NodeService>>,
    /// By shard: the nodes that have ever been in it.
    members: BTreeMap<usize, BTreeSet<NodeId>>,
    sentinels: Vec<History<SentinelService>>,
    names: BTreeMap<Addr, History<Option<NodeId>>>,
    /// The number of faults on each path from a client.
    path_faults: BTreeMap<(HostId, HostId), History<u32>>,
    /// By path: the time until which it is [degraded](Annotation::Degraded).
    degraded_until: BTreeMap<(HostId, HostId), History<Time>>,
    /// The end of each [interruption](Self::interrupt), by its host and its start. None overlap.
    interruptions: BTreeMap<(HostId, Time), Time>,
    pauses: Vec<PauseHistory>,
    /// Every time at which one of the above changes.
    changes: BTreeSet<Time>,
    /// The time of the first fault or change of service, apart from pauses.
    disturbed_at: Option<Time>,
    /// Each `REPLICAOF` that a node has accepted from an operator or a program.
    role_orders: Vec<(NodeId, Time)>,
    role_changes: BTreeSet<(NodeId, Time)>,
    /// The time at which the last fault of a server began or ended.
    pub last_fault_at: Time,
    pub(crate) has_node_died: bool,
    pub(crate) elections: ElectionHistory,
    pub(crate) impositions: Impositions,
    pub error_texts: ErrorTexts,
    pub(crate) stalls: StallHistory,
    pub(crate) leftover_pauses: LeftoverPauses,
    pub(crate) denials: DenialHistory,
    pub setslot_waits: SetSlotWaits,
}

impl ServiceHistory {
    pub fn new(plan: &Arc<Plan>) -> ServiceHistory {
        let mut history = ServiceHistory {
            state: DeploymentState::new(plan, plan.version),
            nodes: vec![History::default(); plan.nodes.len()],
            members: BTreeMap::new(),
            sentinels: vec![History::default(); plan.sentinels().count()],
            names: BTreeMap::new(),
            path_faults: BTreeMap::new(),
            degraded_until: BTreeMap::new(),
            interruptions: BTreeMap::new(),
            changes: BTreeSet::new(),
            pauses: vec![PauseHistory::default(); plan.nodes.len()],
            disturbed_at: None,
            role_orders: Vec::new(),
            role_changes: BTreeSet::new(),
            last_fault_at: Time::ZERO,
            has_node_died: false,
            elections: ElectionHistory::default(),
            impositions: Impositions::new(plan),
            error_texts: ErrorTexts::default(),
            stalls: StallHistory::default(),
            leftover_pauses: LeftoverPauses::default(),
            denials: DenialHistory::default(),
            setslot_waits: SetSlotWaits::default(),
        };

        for id in plan.sentinels() {
            history.update_sentinel(Time::ZERO, id);
        }
        // At these times, a node refused a real client as it would have refused any other.
        for (node, time) in plan.visit.iter().flat_map(|clients| clients.refusals()) {
            history.interrupt(plan.node_host(*node), *time..*time);
        }
        // The addresses of host names follow those of the nodes.
        for index in 0..plan.names.len() {
            history.update_name(Time::ZERO, Addr((plan.nodes.len() + index) as u16));
        }
        history
    }

    /// Applies a record of a node, a Sentinel or a fault.
    #[inline(never)]
    pub fn observe(&mut self, record: &Record) {
        let now = record.at;
        self.elections.observe(&self.state, record);
        self.impositions.observe(&self.state, record);
        self.disturb_if(matches!(record.event, Event::Fault { .. }), now);

        match record.event {
            Event::Node(
                id,
                ServerEvent::Gate {
                    peer,
                    verdict: GateVerdict::Rejected(_, error),
                    ..
                },
            ) => self.on_rejection(now, id, peer, error),
            Event::Net(_) | Event::Client(..) | Event::Node(_, ServerEvent::Gate { .. }) => {}
            // A fault on the path between two hosts.
            Event::Fault { kind, of, from, to } if from != to => {
                if self.state.plan.client_at(from).is_none() {
                    self.last_fault_at = now;
                } else if matches!(of, FaultKind::Cut | FaultKind::Clog) {
                    let faults = self.path_faults.entry((from, to)).or_default();
                    let change = if kind == FaultKind::Healed { -1 } else { 1 };
                    faults.set(
                        now,
                        faults.at(now).saturating_add_signed(change),
                        &mut self.changes,
                    );
                }
            }
            // A fault of one host.
            Event::Fault { kind, from, .. } => {
                self.state.observe(record);
                self.last_fault_at = now;
                self.has_node_died |= matches!(kind, FaultKind::Crash | FaultKind::HostDown);
                if let Some(id) = self.state.plan.node_at(from) {
                    self.update_node(now, id);
                    if matches!(kind, FaultKind::Crash | FaultKind::HostDown) {
                        self.setslot_waits.on_process_ended(now, id);
                    }
                }
            }
            Event::Node(id, event) => {
                let primary = self.state.node(id).is.primary;
                self.state.observe(record);
                if self.state.node(id).is.primary != primary {
                    self.role_changes.insert((id, now));
                    self.disturb_if(self.state.node(id).previous_report.is_some(), now);
                }
                self.update_node(now, id);
                if let ServerEvent::Process(ProcessEvent::ReachedBy { name }) = event {
                    self.update_name(now, name);
                } else if let ServerEvent::Cluster(event) = event {
                    let node = self.state.node(id);
                    self.leftover_pauses.on_cluster_event(now, id, node, event);
                } else if let ServerEvent::Operator {
                    command: CommandKind::ClusterSetSlot,
                    reply,
                    ..
                } = event
                {
                    self.setslot_waits.on_reply(now, id, reply);
                }
            }
            Event::Sentinel { by, what, .. } => {
                self.state.observe(record);
                self.update_sentinel(now, by);
                if what.is_process_event() {
                    self.last_fault_at = now;
                }
            }
        }
    }

    /// Applies an annotation that affects whether a client can be served.
    pub fn annotate(&mut self, now: Time, host: HostId, annotation: &Annotation) {
        self.disturb_if(matches!(annotation, Annotation::DiskFaultBegins(_)), now);
        self.impositions.annotate(now, annotation);
        self.error_texts.observe(annotation);

        if let Annotation::OutdatedAck(replica) = *annotation {
            self.on_outdated_ack(now, host, replica);
        } else if let Annotation::SetSlotSent(slot) = *annotation {
            self.on_setslot_sent(now, host, slot);
        } else if let Annotation::MigrateBlocks { .. } = *annotation {
            self.on_migrate_blocks(now, host, annotation);
        } else if let Annotation::RefusedConnection(peer) = *annotation {
            self.on_refused_connection(now, host, peer);
        } else if let Annotation::Intervention(intervention) = *annotation {
            self.state.annotate(now, host, annotation);
            self.on_intervention(now, host, intervention);
        } else if let Annotation::Degraded(to, until) = *annotation {
            let history = self.degraded_until.entry((host, to)).or_default();
            history.set(now, until.max(history.at(now)), &mut self.changes);
            self.changes.insert(until);
        } else if let Annotation::Lookup(name, answer) = annotation {
            self.disturb_if(
                answer.iter().any(|answer| answer.latency > Duration::ZERO),
                now,
            );

            // A missing or outdated answer misdirects even a correct client for a while.
            let is_current = |found: &Addr| self.state.resolve(*found) == self.state.resolve(*name);
            let useless_for = match answer {
                None => REACTION_TIME,
                Some(answer) if answer.addresses.iter().any(is_current) => return,
                Some(answer) => answer.latency + answer.ttl,
            };
            self.interrupt(host, now..now + useless_for);
            self.disturbed_at.get_or_insert(now);
        } else if matches!(
            annotation,
            Annotation::Monitors(_) | Annotation::WaitsToShutDown | Annotation::MigrateEnds
        ) {
            self.state.annotate(now, host, annotation);
            if let Some(id) = self.state.plan.node_at(host) {
                self.update_node(now, id);
            } else {
                for id in self.state.plan.sentinels() {
                    self.update_sentinel(now, id);
                }
            }
        }
    }

    /// Records evidence that a node would not serve, or that a client was misdirected. Such a
    /// state shows only in replies, so it is taken to last between two that are close together.
    pub fn interrupt(&mut self, host: HostId, period: Range<Time>) {
        let mut since = period.start;
        let mut until = period.end + Duration(1);
        while let Some((&key, &end)) = self
            .interruptions
            .range((host, Time::ZERO)..=(host, until + REACTION_TIME))
            .next_back()
            && since <= end + REACTION_TIME
        {
            self.interruptions.remove(&key);
            since = since.min(key.1);
            until = until.max(end);
        }
        self.interruptions.insert((host, since), until);
    }

    /// Records a refusal by a node that otherwise seems to serve. The state of any other node
    /// already explains its errors, and a replaced primary does not excuse a client that stays.
    fn on_rejection(&mut self, at: Time, by: NodeId, peer: HostId, error: ErrorKind) {
        let node = self.node(by, at);
        let is_newest = self.newest_primary(node.shard, at) == Some(by);
        let seems_to_serve = is_newest && node.answers && !node.is_cluster_down;
        let kind = FailureKind::of(CommandOutcome::Error(error), None);
        if seems_to_serve && kind == Some(FailureKind::Refused) {
            let denial = Denial {
                at,
                by,
                peer,
                error,
            };
            self.denials.add(denial, false);
        }
    }

    fn on_refused_connection(&mut self, at: Time, host: HostId, peer: HostId) {
        let plan = &self.state.plan;
        let Some(by) = plan.node_at(host) else {
            return;
        };
        let is_of_hand_over = plan
            .node_at(peer)
            .is_some_and(|id| self.state.node(id).failover == FailoverState::InProgress);
        let error = ErrorKind::MaxClients;
        let denial = Denial {
            at,
            by,
            peer,
            error,
        };
        self.denials.add(denial, is_of_hand_over);
    }

    fn on_outdated_ack(&mut self, now: Time, host: HostId, replica: NodeId) {
        let Some(primary) = self.state.plan.node_at(host) else {
            return;
        };
        // `FAILOVER TO` does not wait for the other replicas.
        let target = self.state.node(primary).target;
        if target.is_none_or(|target| self.state.resolve(target) == Some(replica)) {
            self.stalls.on_outdated_ack(now, primary, replica);
        }
    }

    fn on_migrate_blocks(&mut self, now: Time, host: HostId, annotation: &Annotation) {
        let Some(id) = self.state.plan.node_at(host) else {
            return;
        };
        // A pause of writes postpones `MIGRATE` too, and the node goes on serving reads.
        let is_postponed =
            self.node(id, now).pauses_writes || self.pauses[usize::from(id.0)].postpones(true, now);
        if !is_postponed {
            self.state.annotate(now, host, annotation);
            self.update_node(now, id);
        }
    }

    fn on_intervention(&mut self, now: Time, host: HostId, intervention: Intervention) {
        let is_disruption = intervention == Intervention::Disruption;
        self.disturb_if(is_disruption || self.state.moves_slots, now);
        let Some(id) = self.state.plan.node_at(host) else {
            return;
        };
        let pauses = &mut self.pauses[usize::from(id.0)];
        match intervention {
            Intervention::Pause(kind, length) => {
                pauses.begin(now..now + length, kind);
                self.changes.insert(now + length);
            }
            Intervention::Unpause => {
                pauses.end(now);
                self.leftover_pauses.lift(now, id);
            }
            Intervention::ReplicaOf => return self.role_orders.push((id, now)),
            Intervention::SetSlot(..) | Intervention::MoveSlots | Intervention::Disruption => {
                return;
            }
        }
        self.changes.insert(now);
    }

    fn disturb_if(&mut self, is_disturbed: bool, now: Time) {
        self.disturbed_at = self.disturbed_at.or(is_disturbed.then_some(now));
    }

    /// Returns whether anything that can make a request fail had happened by `time`.
    pub(crate) fn was_disturbed(&self, time: Time) -> bool {
        self.disturbed_at.is_some_and(|at| at <= time)
            || self
                .pauses
                .iter()
                .any(|pauses| !pauses.begun_by(time).is_empty())
    }

    /// Returns whether a `REPLICAOF` of an operator or a program has changed a node's primary.
    pub(crate) fn has_assigned_roles(&self) -> bool {
        let mut orders = self.role_orders.iter();
        orders.any(|&(id, at)| {
            self.role_changes
                .range(around_order(id, at))
                .next()
                .is_some()
        })
    }

    /// Returns whether such a `REPLICAOF` has given a node the primary that it had at `time`.
    pub(crate) fn follows_order(&self, id: NodeId, time: Time) -> bool {
        let mut changes = self.role_changes.range((id, Time::ZERO)..=(id, time));
        changes.next_back().is_some_and(|change| {
            let mut orders = self.role_orders.iter();
            orders.any(|&(of, at)| around_order(of, at).contains(change))
        })
    }

    /// Returns whether `CLUSTER SETSLOT` has opened or reassigned this slot, or with `None` any.
    pub(crate) fn has_set_slot(&self, slot: Option<HashSlot>) -> bool {
        let slots = &self.state.set_slots;
        slot.map_or(!slots.is_empty(), |slot| slots.contains(&slot))
    }

    /// Returns each `CLUSTER SETSLOT` that has named a new owner of a slot, in order of time.
    pub fn slot_assignments(&self, slot: HashSlot) -> &[SlotAssignment] {
        self.state.slot_assignments(slot)
    }

    fn on_setslot_sent(&mut self, now: Time, host: HostId, slot: HashSlot) {
        let Some(id) = self.state.plan.node_at(host) else {
            return;
        };
        // A pause or a frozen process delays the command too, and then the replicas are not the reason.
        let waits = self.state.node(id).version.cluster.replicates_setslot
            && self.state.is_running(id)
            && !self.pauses[usize::from(id.0)].postpones(true, now);
        // The primary also waits for a replica that is frozen, or whose machine is down.
        let replicas = self.state.nodes().filter_map(|(replica, node)| {
            let is_linked = node.process() != ProcessState::Dead && node.is.link == LinkState::Up;
            (waits && is_linked && self.state.resolve(node.is.primary?)? == id).then_some(replica)
        });
        self.setslot_waits
            .on_sent(now, id, slot, replicas.collect());
    }

    fn update_node(&mut self, now: Time, id: NodeId) {
        let node = self.state.node(id);
        let host = self.state.plan.node_host(id);
        let is_mild =
            |kind: &FaultKind| *kind == FaultKind::Slow && !self.is_degraded((host, host), now);
        let service = NodeService {
            answers: node.process() == ProcessState::Running
                && node.migrate_target.is_none()
                && node.faults.iter().all(|(kind, _)| is_mild(kind)),
            is_cluster_down: node.membership.health != ClusterHealth::Ok,
            pauses_writes: node.failover != FailoverState::NoFailover
                || node.manual_failover()
                || node.shuts_down,
            primary_since: node.is.primary.is_none().then_some(node.promoted_at),
            lacks_slots: node.membership.is_empty,
            has_moved: node.moved_to.is_some(),
            shard: node.shard,
        };

        self.members.entry(node.shard).or_default().insert(id);
        self.impositions.update_node(&self.state, now, id);
        if node.failover != FailoverState::WaitForSync {
            self.stalls.on_wait_ended(now, id);
        }
        if !node.up {
            self.pauses[usize::from(id.0)].end(now);
            self.leftover_pauses.lift(now, id);
        }

        // A node that is still starting has no service to disturb.
        let before = self.node(id, now);
        let has_served = now > Time::ZERO && before.answers && !before.is_cluster_down;
        self.disturb_if(has_served && service != before, now);
        self.nodes[usize::from(id.0)].set(now, service, &mut self.changes);
    }

    fn update_sentinel(&mut self, now: Time, id: SentinelId) {
        let sentinel = &self.state.sentinels[usize::from(id.0)];
        let is_usable = |node: &NodeId| {
            sentinel.monitored == Some(*node) && !sentinel.sdown_nodes.contains(node)
        };
        let service = SentinelService {
            answers: sentinel.is_running && sentinel.primary.is_some(),
            recommends: sentinel
                .primary
                .filter(is_usable)
                .and_then(|node| self.state.plan.addresses.node(Addr(node.0))),
        };
        self.impositions.update_sentinel(now, id, service.answers);
        let before = self.sentinels[usize::from(id.0)].at(now);
        self.disturb_if(before.answers && service != before, now);
        self.sentinels[usize::from(id.0)].set(now, service, &mut self.changes);
    }

    fn update_name(&mut self, now: Time, name: Addr) {
        // A name with several targets may lead any client to a wrong one.
        let target = self
            .state
            .name_target(name)
            .filter(|target| target.nodes.len() == 1);
        let target = target.map(|target| target.nodes[0]);
        let history = self.names.entry(name).or_default();
        let has_moved = now > Time::ZERO && history.at(now) != target;
        history.set(now, target, &mut self.changes);
        self.disturb_if(has_moved, now);
    }

    /// Returns the address that each running Sentinel names now, and the time of its last change.
    pub fn sentinel_answers(&self) -> impl Iterator<Item = (SentinelId, NodeId, Time)> {
        self.state.running_sentinels().filter_map(|(id, sentinel)| {
            let (since, _) = self.sentinels[usize::from(id.0)].entry_at(Time::NEVER);
            Some((id, sentinel.primary?, since))
        })
    }

    fn node(&self, id: NodeId, time: Time) -> NodeService {
        self.nodes[usize::from(id.0)].at(time)
    }

    fn is_interrupted(&self, host: HostId, time: Time) -> bool {
        let mut begun = self.interruptions.range((host, Time::ZERO)..=(host, time));
        begun.next_back().is_some_and(|(_, until)| time < *until)
    }

    /// Returns whether replies show that some node refused all clients.
    pub(crate) fn is_any_node_refusing(&self, time: Time) -> bool {
        let first_client = (HostId(self.state.plan.servers()), Time::ZERO);
        let mut of_nodes = self.interruptions.range(..first_client);
        of_nodes.any(|((_, since), until)| (*since..*until).contains(&time))
    }

    /// Returns whether a name, a lookup or a redirect loop keeps a client from the primary.
    pub(crate) fn is_misdirected(&self, client: ClientId, time: Time) -> bool {
        let plan = &self.state.plan;
        let is_primary = |id| self.node(id, time).primary_since.is_some();
        let name = self.names.get(&plan.start_of(client));
        self.is_interrupted(plan.client_host(client), time)
            || name.is_some_and(|name| !name.at(time).is_some_and(is_primary))
    }

    fn is_degraded(&self, path: (HostId, HostId), time: Time) -> bool {
        (self.degraded_until.get(&path)).is_some_and(|until| time < until.at(time))
    }

    fn reaches(&self, client: ClientId, host: HostId, time: Time) -> bool {
        let path = (self.state.plan.client_host(client), host);
        !self.is_degraded(path, time)
            && (self.path_faults.get(&path)).is_none_or(|faults| faults.at(time) == 0)
    }

    /// Returns whether a node answers a client promptly, with anything.
    pub(crate) fn answers(&self, client: ClientId, id: NodeId, time: Time) -> bool {
        self.node(id, time).answers && self.reaches(client, self.state.plan.node_host(id), time)
    }

    /// Returns whether a client that asks one of the Sentinels may get no answer.
    pub(crate) fn has_silent_sentinel(&self, client: ClientId, time: Time) -> bool {
        let plan = &self.state.plan;
        plan.sentinels().zip(&self.sentinels).any(|(id, sentinel)| {
            !sentinel.at(time).answers || !self.reaches(client, plan.sentinel_host(id), time)
        })
    }

    fn serves_as_primary(&self, demand: Demand, id: NodeId, time: Time) -> bool {
        let node = self.node(id, time);
        let is_paused = demand.writes && node.pauses_writes
            || self.pauses[usize::from(id.0)].postpones(demand.writes, time);
        node.primary_since.is_some()
            && self.answers(demand.client, id, time)
            && !node.is_cluster_down
            && !is_paused
            && !self.is_interrupted(self.state.plan.node_host(id), time)
    }

    fn newest_primary(&self, shard: usize, time: Time) -> Option<NodeId> {
        let members = self
            .members
            .get(&shard)?
            .iter()
            .map(|id| (*id, self.node(*id, time)));
        let primaries =
            members.filter(|(_, node)| node.shard == shard && node.primary_since.is_some());
        Some(
            primaries
                .max_by_key(|(_, node)| (node.primary_since, node.answers))?
                .0,
        )
    }

    /// Returns the node to which a deployment without a cluster directs a client.
    fn advertised_primary(&self, client: ClientId, time: Time) -> Option<NodeId> {
        let plan = &self.state.plan;
        let address = plan.groups[plan.group_of(client.0).0].start[0];
        if let Some(name) = self.names.get(&address) {
            return name.at(time);
        }

        // The Sentinels that the client can ask must agree.
        if plan.sentinel.is_some() {
            let mut answers = plan
                .sentinels()
                .zip(&self.sentinels)
                .filter_map(|(id, sentinel)| {
                    let sentinel = sentinel.at(time);
                    (sentinel.answers && self.reaches(client, plan.sentinel_host(id), time))
                        .then_some(sentinel.recommends)
                });
            let first = answers.next()?;
            return if answers.all(|other| other == first) {
                first
            } else {
                None
            };
        }

        let id = plan.addresses.node(address)?;
        let node = self.node(id, time);
        if node.has_moved && plan.dns.record_at(address).is_none() {
            // The client knows only the old address, and no DNS record follows the node.
            None
        } else if node.primary_since.is_some() {
            Some(id)
        } else {
            // A replica names its primary, in `REDIRECT` or in the reply to `ROLE`.
            let primary = self.newest_primary(0, time)?;
            self.answers(client, id, time).then_some(primary)
        }
    }

    /// Returns the nodes at which a correct client could be served. There may be none.
    pub(crate) fn servers(&self, demand: Demand, time: Time) -> InlineList<NodeId> {
        let plan = &self.state.plan;
        // The primaries on which the demand depends. `None` stands for one that is missing.
        let needed = match demand.route {
            _ if self.is_interrupted(plan.client_host(demand.client), time) => InlineList::new(),
            _ if plan.cluster.is_none() => smallvec![self.advertised_primary(demand.client, time)],
            Route::AnyNode => {
                return plan
                    .buses()
                    .filter(|id| self.answers(demand.client, *id, time))
                    .collect();
            }
            Route::Shard(id) if !self.state.moves_slots => {
                smallvec![self.newest_primary(plan.shard_of(id), time)]
            }
            // A slot that may have moved, or is unknown, can need any shard that has slots.
            Route::Shard(_) | Route::UnknownShard => {
                let exists = |shard: &&usize| {
                    self.members[shard]
                        .iter()
                        .any(|id| self.node(*id, time).shard == **shard)
                };
                (self.members.keys().filter(exists))
                    .map(|shard| self.newest_primary(*shard, time))
                    .filter(|primary| primary.is_none_or(|id| !self.node(id, time).lacks_slots))
                    .collect()
            }
        };

        // The client is served only if all of them serve.
        let serving = needed
            .into_iter()
            .map(|primary| primary.filter(|id| self.serves_as_primary(demand, *id, time)));
        serving.collect::<Option<_>>().unwrap_or_default()
    }

    /// Returns the first time in a period at which a primary could serve a client that has found it.
    /// No client is served earlier, so this is a lower bound of any client's outage.
    pub fn first_service(&self, demand: Demand, period: Range<Time>) -> Option<Time> {
        let plan = &self.state.plan;
        let is_served_at = |time: &Time| {
            let mut nodes = self.state.nodes().map(|(id, _)| id);
            nodes.any(|id| {
                let has_the_data = match demand.route {
                    Route::Shard(first) if plan.cluster.is_some() && !self.state.moves_slots => {
                        self.node(id, *time).shard == plan.shard_of(first)
                    }
                    Route::Shard(_) | Route::AnyNode | Route::UnknownShard => true,
                };
                has_the_data && self.serves_as_primary(demand, id, *time)
            })
        };

        let interruption_ends = self.interruptions.values().copied();
        let mut times: Vec<Time> = interruption_ends.filter(|at| period.contains(at)).collect();
        times.push(period.start);
        times.extend(
            self.changes
                .range(period.start..period.end.max(period.start)),
        );
        times.sort_unstable();
        times.into_iter().find(is_served_at)
    }

    /// Splits a period into spans with the same [`servers`](Self::servers). There is at least one.
    pub(crate) fn spans(
        &self,
        demand: Demand,
        period: Range<Time>,
    ) -> InlineList<(Range<Time>, InlineList<NodeId>)> {
        let plan = &self.state.plan;
        let period = period.start..period.end.max(period.start);

        // The servers can change at a recorded change, or at either end of an interruption.
        let client_host = plan.client_host(demand.client);
        // The hosts of servers have the lowest IDs.
        let of_nodes = self
            .interruptions
            .range(..(HostId(plan.servers()), Time::ZERO));
        let of_client = self
            .interruptions
            .range((client_host, Time::ZERO)..(client_host, Time::NEVER));
        let bounds = of_nodes
            .chain(of_client)
            .flat_map(|((_, since), until)| [*since, *until]);
        let mut times: InlineList<Time> = bounds.filter(|time| period.contains(time)).collect();
        times.extend(self.changes.range(period.clone()).copied());
        times.sort_unstable();

        let mut spans = InlineList::new();
        let mut since = period.start;
        let mut servers = self.servers(demand, period.start);
        for time in times {
            let next = self.servers(demand, time);
            if next != servers {
                spans.push((since..time, servers));
                since = time;
                servers = next;
            }
        }
        spans.push((since..period.end, servers));
        spans
    }
}
