//! The externally observable behaviour of a live or modelled run: the operator's replies, each
//! node's states, replication handshakes and command outcomes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rebound_conform::virtual_time::{NOT_RUNNING, address_name, incomparable_type};
use rebound_engine::Time;
use rebound_net::TcpEvent;
use rebound_sim::client::{ClientEvent, ClientId, CommandOutcome};
use rebound_sim::scenario::Plan;
use rebound_sim::trace::{Event, FaultKind, Record, Sink};
use rebound_sim::valkey::{
    Command, CommandKind, FailoverState, LinkState, Message, NodeId, Reply, Role, ServerEvent,
};
use rebound_view::{
    ReplicationRoleState, RunState, TrackedCommand as OpenCommand, TrackedNodeState,
};

/// The occurrences of one command outcome.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct CommandOutcomeStats {
    /// The number of commands.
    pub count: u32,
    /// The time of the first.
    pub first: Time,
    /// The total of their redirects, counting at most three for each command.
    pub redirects: u64,
}

/// The replication handshake on one connection between two nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObservedHandshake {
    /// The time of its first message.
    pub at: Time,
    /// The requests of the connecting node, in order.
    pub asks: Vec<String>,
    /// The replies in order. Consecutive equal replies count as one.
    pub answers: Vec<String>,
}

/// The observable behaviour of one run. Trace records enter through [`Sink`], and the handshakes of
/// real servers through [`ObservedRun::record_request`] and [`ObservedRun::record_reply`].
#[derive(Clone, Debug)]
pub struct ObservedRun {
    plan: Arc<Plan>,
    /// The end of the warm-up, which differs between runs and is not compared.
    pub(crate) begins_at: Time,
    /// Each node's operator commands, with their replies.
    pub operator: BTreeMap<NodeId, Vec<(Time, String)>>,
    /// Each node's states, with their start times.
    pub states: Vec<Vec<(Time, String)>>,
    /// The handshakes, by connecting node, accepting node and connection number.
    pub exchanges: BTreeMap<(NodeId, NodeId, u64), ObservedHandshake>,
    /// The command outcomes, by client group and description.
    pub commands: BTreeMap<(usize, String), CommandOutcomeStats>,
    run: RunState,
    /// Connections that were opened during the warm-up.
    early: BTreeSet<(NodeId, NodeId, u64)>,
}

impl ObservedRun {
    /// Starts an empty observation. The nodes' warm-up before `begins` is ignored.
    pub fn new(plan: &Arc<Plan>, begins: Time) -> ObservedRun {
        ObservedRun {
            begins_at: begins,
            operator: BTreeMap::new(),
            states: vec![Vec::new(); plan.nodes.len()],
            exchanges: BTreeMap::new(),
            commands: BTreeMap::new(),
            run: RunState::new(plan, plan.version),
            early: BTreeSet::new(),
            plan: plan.clone(),
        }
    }

    /// Records a handshake request on connection `link`.
    pub fn record_request(&mut self, at: Time, ends: (NodeId, NodeId), link: u64, what: &str) {
        if let Some(exchange) = self.handshake_mut(at, ends, link) {
            exchange.asks.push(what.to_owned());
            // Real servers send the port and the address as two commands, and the model as one.
            exchange.asks.dedup();
        }
    }

    /// Records a handshake reply on connection `link`.
    pub fn record_reply(&mut self, at: Time, ends: (NodeId, NodeId), link: u64, what: String) {
        if let Some(exchange) = self.handshake_mut(at, ends, link) {
            exchange.answers.push(what);
            exchange.answers.dedup();
        }
    }

    fn handshake_mut(
        &mut self,
        at: Time,
        ends: (NodeId, NodeId),
        link: u64,
    ) -> Option<&mut ObservedHandshake> {
        let key = (ends.0, ends.1, link);
        if at < self.begins_at {
            self.early.insert(key);
        }
        if self.early.contains(&key) {
            return None;
        }
        let new = || ObservedHandshake {
            at,
            ..ObservedHandshake::default()
        };
        Some(self.exchanges.entry(key).or_insert_with(new))
    }

    /// Returns the state of the run after the records so far.
    pub(crate) fn run(&self) -> &RunState {
        &self.run
    }

    /// Ends the run, and counts the open commands as unfinished.
    pub fn end(&mut self) {
        let clients = self.run.clients();
        let open = clients.flat_map(|(id, client)| client.open().map(move |open| (id, open)));
        let open = open.map(|(id, command)| (id, command.kind, self.path(command)));
        for (client, kind, path) in open.collect::<Vec<_>>() {
            self.count_outcome(self.run.at(), client, kind, "unfinished", &path);
        }
    }

    /// Returns each node's final state.
    pub(crate) fn last_states(&self) -> Vec<String> {
        let nodes = (0..self.plan.nodes.len() as u16).map(NodeId);
        nodes
            .map(|node| describe_state(self.run.node(node)))
            .collect()
    }

    fn count_outcome(
        &mut self,
        at: Time,
        whose: ClientId,
        kind: CommandKind,
        how: &str,
        path: &[NodeId],
    ) {
        let group = self.plan.group_of(whose.0).0;
        let way = match path {
            [] => String::new(),
            [_, _] => format!(" after 1 redirect, {}", self.describe_path(path)),
            [_, _, _] => format!(" after 2 redirects, {}", self.describe_path(path)),
            [..] => " after 3 redirects or more".to_owned(),
        };
        let class = format!("{} {how}{way}", kind.name());
        let outcome = self
            .commands
            .entry((group, class))
            .or_insert(CommandOutcomeStats {
                count: 0,
                first: at,
                redirects: 0,
            });
        outcome.count += 1;
        outcome.redirects += path.len().saturating_sub(1) as u64;
    }

    fn describe_path(&self, path: &[NodeId]) -> String {
        let names: Vec<&str> = path.iter().map(|node| self.plan.node_name(*node)).collect();
        names.join(" > ")
    }

    /// Returns the nodes that a command has visited, up to its third redirect.
    fn path(&self, command: &OpenCommand) -> Vec<NodeId> {
        let from = command.path.first().map(|hop| hop.from);
        let to = command
            .path
            .iter()
            .filter_map(|hop| self.plan.addresses.node(hop.to));
        from.into_iter().chain(to).take(4).collect()
    }

    fn record_state(&mut self, at: Time, node: NodeId) {
        let index = usize::from(node.0);
        let state = describe_state(self.run.node(node));
        let states = &mut self.states[index];
        if at < self.begins_at {
            states.clear();
        }
        // A state of zero duration is invisible, except `waiting-for-sync`: another client's
        // request can be served between `FAILOVER` and the `beforeSleep` that ends the wait.
        let waits = FailoverState::WaitForSync.name();
        let passed = |(since, state): &(Time, String)| *since == at && !state.ends_with(waits);
        if states.last().is_some_and(passed) {
            states.pop();
        }
        if states.last().is_none_or(|(_, last)| *last != state) {
            states.push((at, state));
        }
    }

    fn record_operator_reply(
        &mut self,
        at: Time,
        node: NodeId,
        command: CommandKind,
        reply: Reply,
    ) {
        if let Reply::Info { .. } = reply {
            return;
        }
        let text = match incomparable_type(command, reply) {
            Some(kind) => kind.to_owned(),
            None => reply.summary(|addr| address_name(&self.plan, addr)),
        };
        let description = format!("{} {text}", command.name());
        self.operator
            .entry(node)
            .or_default()
            .push((at, description));
    }

    fn record_message(&mut self, at: Time, ends: (NodeId, NodeId), link: u64, message: Message) {
        match message {
            Message::Request(request) => {
                if let Some(what) = handshake_step(request.command) {
                    self.record_request(at, ends, link, what);
                }
            }
            Message::Reply { reply, .. } => {
                if reply != Reply::NewLine {
                    let text = reply.summary(|addr| address_name(&self.plan, addr));
                    self.record_reply(at, (ends.1, ends.0), link, text);
                }
            }
            Message::Stream(_) | Message::Snapshot(_) | Message::Bus(_) | Message::Bytes { .. } => {
            }
        }
    }
}

/// Returns the name of a handshake step, or `None` for a command of the replication stream.
fn handshake_step(command: Command) -> Option<&'static str> {
    if command == Command::Ping {
        Some("PING")
    } else if let Command::ReplConfAddress(_) = command {
        Some("REPLCONF address")
    } else if command == Command::ReplConfCapa {
        Some("REPLCONF capa")
    } else if let Command::ReplConfVersion | Command::ReplConfRdbVersion(_) = command {
        Some("REPLCONF version")
    } else if let Command::Psync { failover, .. } = command {
        Some(if failover { "PSYNC FAILOVER" } else { "PSYNC" })
    } else {
        None
    }
}

/// Describes a node's role, link and failover state.
fn describe_state(node: &TrackedNodeState) -> String {
    let Some(ReplicationRoleState { role, link, .. }) = node.reported() else {
        return NOT_RUNNING.to_owned();
    };
    let role = match (role, link) {
        (Role::Primary, _) => "primary",
        (Role::Replica, LinkState::Up) => "replica, link up",
        (Role::Replica, LinkState::None | LinkState::Down | LinkState::Sync) => {
            "replica, link down"
        }
    };
    match node.failover {
        FailoverState::NoFailover => role.to_owned(),
        FailoverState::WaitForSync | FailoverState::InProgress => {
            // During a hand-over the link state changes with each handshake step.
            let role = role.split(',').next().unwrap_or(role);
            format!("{role}, {}", node.failover.name())
        }
    }
}

impl Sink for ObservedRun {
    fn record(&mut self, record: &Record) {
        let at = record.at;
        self.run.observe(record);

        match record.event {
            Event::Node(node, ServerEvent::Operator { command, reply, .. }) => {
                self.record_operator_reply(at, node, command, reply)
            }
            Event::Node(node, ServerEvent::Role { .. } | ServerEvent::Failover { .. }) => {
                self.record_state(at, node);
            }
            Event::Fault {
                kind: FaultKind::Crash,
                from,
                ..
            } => self.record_state(at, NodeId(from.0 as u16)),
            Event::Client(
                client,
                ClientEvent::Ended {
                    command,
                    kind,
                    outcome,
                    ..
                },
            ) => {
                let command = self.run.client(client).command(command);
                let path = command.map(|command| self.path(command));
                let how = match outcome {
                    CommandOutcome::Served => "served",
                    CommandOutcome::Error(error) => error.text(),
                    CommandOutcome::Redirect => "fails with a redirect",
                    CommandOutcome::TimedOut => "times out",
                    CommandOutcome::Disconnected => "loses its connection",
                    CommandOutcome::Unreachable => "cannot connect",
                };
                self.count_outcome(at, client, kind, how, &path.unwrap_or_default());
            }
            Event::Net(TcpEvent::Delivered {
                conn,
                from,
                to,
                message,
                ..
            }) => {
                // The first hosts are the nodes. Only messages between them can be handshakes.
                let nodes = self.plan.nodes.len() as u32;
                if from.0 < nodes && to.0 < nodes {
                    // Connections reuse indices, so it takes the generation to tell them apart.
                    let link = u64::from(conn.index) | (u64::from(conn.generation) << 32);
                    let ends = (NodeId(from.0 as u16), NodeId(to.0 as u16));
                    self.record_message(at, ends, link, message);
                }
            }
            Event::Net(
                TcpEvent::Dialled { .. }
                | TcpEvent::Connected { .. }
                | TcpEvent::ConnectFailed { .. }
                | TcpEvent::Closed { .. },
            )
            | Event::Node(
                _,
                ServerEvent::Gate { .. }
                | ServerEvent::Released { .. }
                | ServerEvent::Cluster(_)
                | ServerEvent::Process(_)
                | ServerEvent::Repeated { .. }
                | ServerEvent::Published { .. }
                | ServerEvent::Resync { .. },
            )
            | Event::Sentinel { .. }
            | Event::Client(
                _,
                ClientEvent::Issued { .. }
                | ClientEvent::Hop { .. }
                | ClientEvent::Element { .. }
                | ClientEvent::Heard { .. }
                | ClientEvent::SubscriptionLost { .. }
                | ClientEvent::Ignored { .. },
            )
            | Event::Fault { .. } => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use rebound_sim::valkey::{Behaviour, WriteId};

    use super::*;
    use crate::ReferenceModelRuns;

    /// Without writes, the wait ends in the event loop iteration in which it starts.
    #[test]
    fn an_instant_waiting_for_sync_is_observable() {
        let text = r#"{"name": "idle", "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
            "timeline": [{"at": "1s", "do": {"command": {"node": "a", "run": ["FAILOVER"]}}}]}"#;
        let plan = rebound_sim::scenario::parse(text, "idle.json").expect("a scenario");
        let version = Behaviour::named("9.1").expect("a version");
        let envelope = ReferenceModelRuns::new(Arc::new(plan), version, 5);
        for seen in envelope.observed_runs() {
            let states = seen.states[0].iter().map(|(_, state)| state.as_str());
            let passed = [
                "primary",
                "primary, waiting-for-sync",
                "replica, failover-in-progress",
            ];
            assert_eq!(states.take(3).collect::<Vec<_>>(), passed);
        }
    }

    #[test]
    fn replies_that_depend_on_clients_are_compared_by_type() {
        assert_eq!(incomparable_type(CommandKind::Get, Reply::Nil), None);
        assert_eq!(incomparable_type(CommandKind::Wait, Reply::Int(1)), None);
        let value = |write| incomparable_type(CommandKind::Get, Reply::Value(write));
        assert!(value(WriteId(7)).is_some() && value(WriteId(7)) == value(WriteId::NONE));
        let killed = |count| incomparable_type(CommandKind::ClientKill, Reply::Int(count));
        assert!(killed(0).is_some() && killed(0) == killed(1));
    }
}
