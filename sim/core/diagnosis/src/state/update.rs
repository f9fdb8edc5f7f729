//! Applies trace records and annotations to a [`DeploymentState`].

use rebound_engine::Time;
use rebound_net::{HostId, TcpEvent};
use rebound_scenario::scenario::HostRole;
use rebound_scenario::scenario::intervention::Intervention;
use rebound_server::sentinel::{InstanceId, SentinelEvent, SentinelId};
use rebound_server::valkey::{
    Addr, AddressBook, ClusterEvent, CommandKind, HashSlot, Message, MigrationStep, NodeId,
    ProcessEvent, Reply, RequestTag, ServerEvent,
};

use super::{
    ClientKnowledge, DeploymentState, ElectionState, FailureFlag, NameTarget, ReplicaOfSender,
    ReplicationRoleState, SentinelStall, SlotAssignment, TrackedNodeState, TrackedPathFault,
};
use crate::events::{Annotation, Event, FaultKind, Record};

impl DeploymentState {
    /// Applies the run's next record. A caller that needs no offsets, postponed commands or knowledge
    /// of clients may leave out the records of the network.
    pub fn observe(&mut self, &Record { at, ref event }: &Record) {
        self.changed.clear();
        match *event {
            Event::Net(ref event) => self.on_net_event(event),
            Event::Node(id, event) => self.on_server_event(at, id, event),
            Event::Sentinel {
                by, what, about, ..
            } => self.on_sentinel_event(at, by, what, about),
            Event::Fault { kind, of, from, to } => self.on_fault(at, kind, of, from, to),
            Event::Client(..) => {}
        }
    }

    pub fn annotate(&mut self, at: Time, host: HostId, annotation: &Annotation) {
        match (self.plan.names().role(host), annotation) {
            // NOAUTH follows a failed login, whose own error says more.
            (_, Annotation::RefusedSentinel(_, error))
                if !error.starts_with("NOAUTH") || !self.sentinel_refusals.contains_key(&host) =>
            {
                self.sentinel_refusals.insert(host, error.clone());
            }
            (HostRole::Sentinel(by), Annotation::Monitors(node)) => {
                self.on_sentinel_event(at, by, SentinelEvent::Monitor, InstanceId::Node(*node));
            }
            (HostRole::Sentinel(by), Annotation::LookupChanged(_, None)) => {
                self.sentinels[usize::from(by.0)].stall = Some(SentinelStall::UnansweredLookup);
            }
            (HostRole::Node(node), Annotation::WaitsToShutDown) => {
                self.node_mut(node).shuts_down = true;
            }
            (HostRole::Node(node), &Annotation::MigrateBlocks { target, .. }) => {
                self.node_mut(node).migrate_target = Some(target);
            }
            (HostRole::Node(node), Annotation::MigrateEnds) => {
                self.node_mut(node).migrate_target = None;
            }
            (_, Annotation::Intervention(Intervention::MoveSlots)) => self.moves_slots = true,
            // Opening a migration names no owner. Naming the known owner moves nothing.
            (_, &Annotation::Intervention(Intervention::SetSlot(slot, owner)))
                if owner.is_none() || owner != self.known_owner(slot) =>
            {
                self.moves_slots = true;
                self.set_slots.insert(slot);
                if let Some((by, owner)) = self.plan.node_at(host).zip(owner) {
                    self.on_slot_assigned(slot, SlotAssignment { at, by, owner });
                }
            }
            (_, &Annotation::ProxyRerouted { proxy, has_backend }) => {
                if has_backend {
                    self.refusing_proxies.remove(&proxy);
                } else {
                    self.refusing_proxies.insert(proxy);
                }
            }
            (HostRole::Client(_), Annotation::Lookup(name, answer)) => {
                let known = self.clients.entry(host).or_default();
                known.lookups.insert(*name, answer.clone());
            }
            _ => {}
        }
    }

    /// Returns the owner of a slot, unless it may have left its first shard.
    fn known_owner(&self, slot: HashSlot) -> Option<NodeId> {
        if self.moves_slots {
            return None;
        }
        let cluster = self.plan.cluster.as_ref()?;
        let shard = self.plan.shard_of(cluster.initial_owner(slot)?);
        self.primaries(shard).first().copied()
    }

    fn on_sentinel_event(
        &mut self,
        at: Time,
        by: SentinelId,
        what: SentinelEvent,
        about: InstanceId,
    ) {
        let sentinel = &mut self.sentinels[usize::from(by.0)];
        sentinel.apply(at, what, about);
        if let InstanceId::Node(node) = about
            && let Some(sender) =
                ReplicaOfSender::of_event(by, what, sentinel.monitored == Some(node))
        {
            self.node_mut(node).history.record_order(at, sender);
        }
        if what == SentinelEvent::SwitchPrimary {
            self.routing_changed_at = at;
        }
    }

    /// A name with several targets has an event for each.
    fn point_name(&mut self, at: Time, name: Addr, node: NodeId) {
        let target = self.names.entry(name).or_default();
        if target.since < at || at == Time::ZERO {
            *target = NameTarget {
                nodes: Vec::new(),
                since: at,
            };
        }
        target.nodes.push(node);
        self.routing_changed_at = at;
    }

    fn node_mut(&mut self, id: NodeId) -> &mut TrackedNodeState {
        &mut self.nodes[usize::from(id.0)]
    }

    fn on_net_event(&mut self, event: &TcpEvent<Message>) {
        let role = |host| self.plan.names().role(host);
        match *event {
            // A server never dials a Sentinel, so this is a script.
            TcpEvent::Dialled { from, to, .. } | TcpEvent::Connected { from, to, .. } => {
                if let (HostRole::Node(id), HostRole::Sentinel(_)) = (role(from), role(to))
                    && self.node(id).reported().is_none()
                {
                    let reached = &mut self.node_mut(id).history.reached_sentinel;
                    *reached.get_or_insert(false) |= matches!(event, TcpEvent::Connected { .. });
                }
            }
            TcpEvent::Closed { from, to, .. } => {
                for (end, peer) in [(role(from), to), (role(to), from)] {
                    if let HostRole::Node(id) = end
                        && self.node_mut(id).drop_postponed(peer)
                    {
                        self.changed.push(id);
                    }
                }
            }
            TcpEvent::Delivered {
                from,
                to,
                ref message,
                sent_at,
                ..
            } => {
                // The trace does not have the contents of a push to a real client.
                if let Message::Reply { tag, reply } = *message
                    && ClientKnowledge::is_news(role(from), reply)
                    && (tag != RequestTag::PUSHED || matches!(reply, Reply::Sentinel(_)))
                    && let HostRole::Client(_) = role(to)
                {
                    self.clients
                        .entry(to)
                        .or_default()
                        .learn(sent_at, role(from), reply);
                }
                self.follow_offsets((from, to), message);
            }
            TcpEvent::ConnectFailed { .. } => {}
        }
    }

    /// Role records carry an offset only when a role or a link changes. In between, the replication
    /// traffic shows how far each node has got.
    fn follow_offsets(&mut self, (from, to): (HostId, HostId), message: &Message) {
        let (offset, receiver) = match *message {
            Message::Stream(entry) => (entry.end, self.plan.node_at(to)),
            Message::Reply {
                reply: Reply::FullResync { offset, .. } | Reply::Info { offset, .. },
                ..
            } => (offset, None),
            Message::Reply { .. }
            | Message::Request(_)
            | Message::Snapshot(_)
            | Message::Bytes { .. }
            | Message::Bus(_) => return,
        };
        for node in self.plan.node_at(from).into_iter().chain(receiver) {
            self.nodes[usize::from(node.0)].advance_offset(offset.bytes());
        }
    }

    /// Applies an event of node `id`, and notes whether its state has changed.
    fn on_server_event(&mut self, at: Time, id: NodeId, event: ServerEvent) {
        let node = self.node_mut(id);
        let has_changed = match event {
            ServerEvent::Gate {
                peer,
                command,
                verdict,
                ..
            } => node.on_gate(peer, command, verdict),
            ServerEvent::Released {
                peer: Some(peer), ..
            } => node.drop_postponed(peer),
            ServerEvent::Released { peer: None, .. } => {
                // A command that is postponed again gets a new gate record.
                node.held.clear();
                node.write_gate = None;
                true
            }
            ServerEvent::Role {
                role,
                primary,
                link,
                replid,
                offset,
                claim,
            } => {
                let status = ReplicationRoleState {
                    role,
                    primary,
                    link,
                };
                node.on_role(at, status, (replid, offset));
                node.membership.update_claim(claim);
                true
            }
            ServerEvent::Failover { state, target, .. } => {
                node.on_failover(state, target);
                true
            }
            ServerEvent::Operator {
                command,
                reply,
                claim,
                ..
            } => {
                if command == CommandKind::ReplicaOf && reply == Reply::Ok {
                    node.history.record_order(at, ReplicaOfSender::Operator);
                }
                node.membership.update_claim(claim)
            }
            ServerEvent::Cluster(event) => self.on_cluster_event(id, event),
            ServerEvent::Process(event) => self.on_process_event(at, id, event),
            ServerEvent::Repeated { .. }
            | ServerEvent::Published { .. }
            | ServerEvent::Resync { .. } => false,
        };

        if has_changed {
            self.changed.push(id);
        }
    }

    fn on_process_event(&mut self, at: Time, id: NodeId, event: ProcessEvent) -> bool {
        if let ProcessEvent::Moves { to } = event {
            self.node_mut(id).moved_to = Some(to);
            self.point_name(at, to, id);
        } else if let ProcessEvent::ReachedBy { name } = event {
            self.point_name(at, name, id);
        } else if let ProcessEvent::OutputBufferFull { peer, .. } = event
            && let Some(replica) = self.plan.node_at(peer)
        {
            self.node_mut(replica).history.buffer_overflows += 1;
        }
        self.node_mut(id).on_process_event(event)
    }

    fn on_cluster_event(&mut self, id: NodeId, event: ClusterEvent) -> bool {
        self.on_decision_about_peer(id, event);

        if let ClusterEvent::ShardJoined { formed_by } = event {
            self.node_mut(id).shard = usize::from(formed_by.0);
        } else if let ClusterEvent::SlotMigration { slots, peer, step } = event
            && step == MigrationStep::Succeeds
        {
            self.on_migration_succeeded(id, peer, slots);
        } else if let ClusterEvent::Reachable { peer } = event
            && self.node(id).is.primary == Some(AddressBook::of(peer))
        {
            self.node_mut(id).membership.election = ElectionState::Idle;
            return true;
        }
        self.node_mut(id).membership.on_event(id, event)
    }

    /// Applies an event in which node `by` flags a peer, clears those flags or answers it in an election.
    fn on_decision_about_peer(&mut self, by: NodeId, event: ClusterEvent) {
        if let ClusterEvent::PossiblyFailing { peer } = event {
            self.set_flag(peer, by, Some(FailureFlag::PossiblyFailing));
        } else if let ClusterEvent::Failed { peer } = event {
            self.set_flag(peer, by, Some(FailureFlag::Failed));
        } else if let ClusterEvent::Reachable { peer } | ClusterEvent::NodeForgotten { peer } =
            event
        {
            self.set_flag(peer, by, None);
        } else if let ClusterEvent::Voted { to, epoch } = event {
            self.node_mut(to).membership.count_vote(epoch);
            self.changed.push(to);
        } else if let ClusterEvent::VoteRefused { to, why, .. } = event {
            let candidate = &mut self.node_mut(to).membership;
            candidate.refusal.get_or_insert((by, why));
        }
    }

    fn set_flag(&mut self, about: NodeId, by: NodeId, flag: Option<FailureFlag>) {
        if self.node_mut(about).membership.set_flag(by, flag) {
            self.changed.push(about);
        }
    }

    /// Applies a fault of the host `from`, or of the path to `to` if that is another host. If `kind`
    /// is `Healed`, `of` is the fault that ends.
    fn on_fault(&mut self, at: Time, kind: FaultKind, of: FaultKind, from: HostId, to: HostId) {
        if matches!(kind, FaultKind::Healed | FaultKind::HostUp) {
            self.healed_at.insert((from, to), at);
        }
        if kind == FaultKind::Healed {
            self.routing_changed_at = at;
        } else if matches!(kind, FaultKind::Restart | FaultKind::HostUp) {
            // A host's refusals are kept until it restarts, because those of a dead primary explain
            // why the Sentinels know no replica.
            self.sentinel_refusals.remove(&from);
        }

        if from != to {
            let faults = self.paths.entry(from).or_default();
            if kind == FaultKind::Healed {
                let ended = faults
                    .iter()
                    .position(|fault| fault.kind == of && fault.to == to);
                if let Some(index) = ended {
                    faults.remove(index);
                }
            } else if kind != FaultKind::Reset {
                // Unlike a reset of connections, this fault lasts until it is healed.
                faults.push_back(TrackedPathFault {
                    kind,
                    to,
                    since: at,
                });
            }
        } else if let HostRole::Node(id) = self.plan.names().role(from) {
            self.node_mut(id).on_fault(kind, of, at);
            self.changed.push(id);
            // The failure flags that it held for the others die with it.
            if !self.node(id).up {
                for peer in (0..self.nodes.len() as u16).map(NodeId) {
                    self.set_flag(peer, id, None);
                }
            }
        }
    }
}
