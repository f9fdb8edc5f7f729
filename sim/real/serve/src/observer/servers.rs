//! Reads the servers' end of the traffic from the trace: the node behind each connection, the time
//! at which each request executed, and the nodes' roles.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::Time;
use rebound_net::{HostId, TcpEvent};
use rebound_sim::client::ConnSlot;
use rebound_sim::observed::UnjudgedRun;
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::wire_log::{OperatorRequest, RecoveryKind};
use rebound_sim::trace::{Annotation, ErrorTexts, Event, FaultKind, Record, Sink};
use rebound_sim::valkey::{CommandKind, ExternalRequestId, GateVerdict, NodeId, Role, ServerEvent};
use rebound_view::OperatorCommandTracker;

use super::{ConnectionCloseCause, TrafficObserver};

/// The events of servers that bear on clients.
#[derive(Debug, Default)]
pub(crate) struct ServerHistory {
    roles: BTreeMap<(NodeId, Time), Role>,
    deaths: BTreeSet<(NodeId, Time)>,
    /// In order of time.
    pub promotions: Vec<(Time, NodeId)>,
    /// The promotions and the restarts, in order of time.
    pub recoveries: Vec<(Time, NodeId, RecoveryKind)>,
    /// The commands of the scenario's steps, in order of time.
    pub operator_requests: Vec<OperatorRequest>,
    /// The time of the first fault, operator command or promotion.
    pub disturbed_at: Option<Time>,
    /// The program and the time of each lookup of a scenario's name that returned no address.
    pub failed_lookups: Vec<(usize, Time)>,
}

impl ServerHistory {
    fn role_at(&self, node: NodeId, at: Time) -> Option<Role> {
        let mut earlier = self.roles.range((node, Time::ZERO)..=(node, at));
        earlier.next_back().map(|(_, role)| *role)
    }

    pub(crate) fn was_primary(&self, node: NodeId, at: Time) -> bool {
        self.role_at(node, at) != Some(Role::Replica)
    }

    /// Returns the first time after `since` at which a matching node started as a primary or became one.
    pub(crate) fn next_primary(
        &self,
        since: Time,
        matches: impl Fn(NodeId) -> bool,
    ) -> Option<(Time, NodeId)> {
        let reports = self.roles.iter();
        reports
            .filter(|((node, at), role)| **role == Role::Primary && *at > since && matches(*node))
            .map(|((node, at), _)| (*at, *node))
            .min()
    }

    /// Returns the first time in a period at which a node's process died.
    pub(crate) fn death_between(
        &self,
        node: Option<NodeId>,
        since: Time,
        until: Time,
    ) -> Option<Time> {
        let (dead, at) = self.deaths.range((node?, since)..).next()?;
        (Some(*dead) == node && *at <= until).then_some(*at)
    }
}

struct ServerEndReader<'a> {
    /// The plan of the execution.
    plan: &'a Plan,
    observer: &'a mut TrafficObserver,
    announced: Option<ConnSlot>,
    operator: OperatorCommandTracker,
    errors: ErrorTexts,
}

impl TrafficObserver {
    /// Completes the facts from the finished execution of `plan`.
    pub(crate) fn finish(&mut self, plan: &Plan, run: &UnjudgedRun) {
        for connection in 0..self.connections.len() as u32 {
            self.on_close(connection, ConnectionCloseCause::End);
        }
        run.play(&mut ServerEndReader {
            plan,
            observer: self,
            announced: None,
            operator: OperatorCommandTracker::default(),
            errors: ErrorTexts::default(),
        });
    }
}

impl ServerEndReader<'_> {
    /// Records the execution of a real client's request, a change of role or an operator's command.
    fn on_server_event(&mut self, at: Time, node: NodeId, event: ServerEvent) {
        let TrafficObserver {
            servers,
            attempts,
            texts,
            ..
        } = &mut *self.observer;

        if let ServerEvent::Gate {
            peer,
            number: Some(request),
            command,
            verdict: GateVerdict::Passed,
            ..
        } = event
            && self
                .plan
                .client_at(peer)
                .is_some_and(|client| self.plan.is_external(client))
            && let Some(id) = texts.attempt_of(ExternalRequestId(request))
        {
            let attempt = &mut attempts[id as usize];
            // A transaction executes with its `EXEC`, not with the commands that it queues.
            if attempt.kind != CommandKind::Exec || command == CommandKind::Exec {
                attempt.executed = attempt.executed.min(at);
            }
        } else if let ServerEvent::Role { role, .. } = event {
            let was_replica = servers.role_at(node, at) == Some(Role::Replica);
            if was_replica && role == Role::Primary {
                servers.promotions.push((at, node));
                servers.recoveries.push((at, node, RecoveryKind::Promoted));
                // A failover that the operator asks of a Sentinel has no other event on a node.
                servers.disturbed_at.get_or_insert(at);
            }
            servers.roles.insert((node, at), role);
        } else if let ServerEvent::Operator { command, reply, .. } = event {
            servers.disturbed_at.get_or_insert(at);
            let request = self
                .operator
                .on_reply(self.plan, &self.errors, at, node, command, reply);
            servers.operator_requests.push(request);
        }
    }
}

impl Sink for ServerEndReader<'_> {
    fn record(&mut self, record: &Record) {
        match (record.event, self.announced.take()) {
            (Event::Net(TcpEvent::Dialled { to, .. }), Some(ConnSlot(connection))) => {
                self.observer.connections[connection as usize].node = self.plan.node_at(to);
            }
            (Event::Node(node, event), _) => self.on_server_event(record.at, node, event),
            (Event::Fault { kind, from, .. }, _) => {
                let servers = &mut self.observer.servers;
                servers.disturbed_at.get_or_insert(record.at);
                if matches!(kind, FaultKind::Crash | FaultKind::HostDown) {
                    servers
                        .deaths
                        .extend(self.plan.node_at(from).map(|node| (node, record.at)));
                } else if kind == FaultKind::Restart
                    && let Some(node) = self.plan.node_at(from)
                {
                    let restart = (record.at, node, RecoveryKind::Restarted);
                    servers.recoveries.push(restart);
                }
            }
            (Event::Net(_) | Event::Client(..) | Event::Sentinel { .. }, _) => {}
        }
    }

    fn step(&mut self, _: Time, index: usize) {
        self.operator.on_step(self.plan, index);
    }

    fn annotate(&mut self, at: Time, host: HostId, annotation: &Annotation) {
        self.errors.observe(annotation);
        if let Some(program) = self.plan.program_at(host)
            && let Annotation::Lookup(_, answer) = annotation
            && answer
                .as_ref()
                .is_none_or(|answer| answer.addresses.is_empty())
        {
            self.observer.servers.failed_lookups.push((program, at));
        }
    }

    fn external_connection(&mut self, slot: ConnSlot) {
        self.announced = Some(slot);
    }
}
