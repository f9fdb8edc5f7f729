//! Computes a run's metrics from its trace and report, to compare real servers with the model.
//!
//! It reads only what `rebound-host` can derive from a real server's replies, log and `INFO`. For
//! example, a server does not log `PFAIL`, so that is no metric.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rebound_diagnosis::state::{DeploymentState, TrackedNodeState};
use rebound_engine::{Duration, Time};
use rebound_net::TcpEvent;
use rebound_sim::client::{ClientEvent, ClientId, CommandOutcome};
use rebound_sim::results::{CheckId, ReadOrWrite, RunReport, can_judge};
use rebound_sim::scenario::Plan;
use rebound_sim::sentinel::{InstanceId, SentinelEvent};
use rebound_sim::trace::{Event, FaultKind, Record, Sink};
use rebound_sim::valkey::{
    Addr, ClusterEvent, ClusterHealth, Command, CommandKind, FailoverEnd, FailoverState, LinkState,
    ManualFailoverOutcome, Message, NodeId, ProcessEvent, Reply, Resync, Role, ServerEvent,
};

use super::metric::{ComparedMetricUnit, ComparedRunMetrics, MetricSubsystem};

/// The state of a node without a process.
pub const NOT_RUNNING: &str = "not running";

fn state_name(node: &TrackedNodeState) -> &'static str {
    match (node.reported().map(|is| (is.role, is.link)), node.failover) {
        (None, _) => NOT_RUNNING,
        (Some(_), FailoverState::WaitForSync | FailoverState::InProgress) => node.failover.name(),
        (Some((Role::Primary, _)), FailoverState::NoFailover) => "primary",
        (Some((Role::Replica, LinkState::Up)), FailoverState::NoFailover) => "replica, link up",
        (Some((Role::Replica, _)), FailoverState::NoFailover) => "replica, link down",
    }
}

/// A class of clients' commands: the group, whether they write, the outcome, and the node that
/// served or redirected them.
type CommandClass = (usize, bool, &'static str, Option<NodeId>);

/// A sink that measures one run.
pub(super) struct RunMetricsTraceSink<'a> {
    plan: &'a Plan,
    begins_at: Time,
    metrics: ComparedRunMetrics,
    /// The state up to the end of the load.
    deployment: DeploymentState,
    /// Each node's states, with their start times.
    states: Vec<Vec<(Time, &'static str)>>,
    /// Counted by class, because a run has too many commands to describe each.
    commands: BTreeMap<CommandClass, u64>,
    /// Pairs of a node and a peer that it has marked `FAIL`.
    fail_marks: BTreeSet<(NodeId, NodeId)>,
    /// The nodes that consider the cluster down.
    cluster_down_nodes: BTreeSet<NodeId>,
    /// The servers' events of the latest instant, which count unless their server crashes at it. A
    /// triggered crash interrupts a turn of the model, but a real server logs all of its turn.
    held_events: Vec<(Time, NodeId, ServerEvent)>,
    /// For each node that is loading, its last change of each peer's `FAIL` flag. A real server
    /// shows its node table only after the load.
    loading: BTreeMap<NodeId, BTreeMap<NodeId, ClusterEvent>>,
}

impl<'a> RunMetricsTraceSink<'a> {
    pub(super) fn new(plan: &'a Arc<Plan>, begins: Time) -> RunMetricsTraceSink<'a> {
        RunMetricsTraceSink {
            plan,
            begins_at: begins,
            metrics: ComparedRunMetrics::default(),
            deployment: DeploymentState::new(plan, plan.version),
            states: vec![Vec::new(); plan.nodes.len()],
            commands: BTreeMap::new(),
            fail_marks: BTreeSet::new(),
            cluster_down_nodes: BTreeSet::new(),
            held_events: Vec::new(),
            loading: BTreeMap::new(),
        }
    }

    /// Returns the time since the scenario's start, if `at` is measured. After the load a run lasts
    /// only while commands are open, so later events would depend on that.
    fn measured_time(&self, at: Time) -> Option<Duration> {
        let window = self.begins_at..=self.plan.limits.load_until;
        window.contains(&at).then(|| at.since(self.begins_at))
    }

    fn count_event(&mut self, at: Time, topic: MetricSubsystem, subject: &str, kind: &str) {
        if let Some(at) = self.measured_time(at) {
            self.metrics
                .writer_for(topic, subject)
                .count_event(kind, at);
        }
    }

    fn pair_name(&self, node: NodeId, peer: NodeId) -> String {
        let node = self.plan.node_name(node);
        let peer = self.plan.node_name(peer);
        format!("{node} > {peer}")
    }

    fn on_state_change(&mut self, at: Time, node: NodeId, event: Event) {
        if at > self.plan.limits.load_until {
            return;
        }

        let index = usize::from(node.0);
        self.deployment.observe(&Record { at, event });
        let name = state_name(self.deployment.node(node));
        let states = &mut self.states[index];
        let at = at.max(self.begins_at);

        // A real server is observed only between two iterations of its event loop. It always shows
        // the role in which it restarts, because it accepts the waiting bus connections in one
        // iteration and reads them in the next. The model does both in the turn that ends the load.
        let has_just_restarted = matches!(states[..], [.., (_, NOT_RUNNING), _]);
        if !has_just_restarted && states.last().is_some_and(|(since, _)| *since == at) {
            states.pop();
        }
        if states.last().is_none_or(|(_, last)| *last != name) {
            states.push((at, name));
        }
    }

    fn count_held_events(&mut self) {
        for (at, node, event) in std::mem::take(&mut self.held_events) {
            self.on_server_event(at, node, event);
        }
    }

    /// Counts a server's event, if a real server would show it too.
    fn on_server_event(&mut self, at: Time, node: NodeId, event: ServerEvent) {
        let name = self.plan.node_name(node);
        if let ServerEvent::Role { .. } = event {
            self.on_state_change(at, node, Event::Node(node, event));
            // A change of role ends a load, so the `FAIL` changes held during it count now.
            for event in self.loading.remove(&node).unwrap_or_default().into_values() {
                self.on_cluster_event(at, node, event);
            }
        } else if let ServerEvent::Process(
            ProcessEvent::Loads { .. } | ProcessEvent::LoadsFromSocket { .. },
        ) = event
        {
            self.loading.entry(node).or_default();
        } else if let ServerEvent::Failover { how, .. } = event {
            self.on_state_change(at, node, Event::Node(node, event));
            if let Some(kind) = describe_failover_end(how) {
                self.count_event(at, MetricSubsystem::State, name, kind);
            }
        } else if let ServerEvent::Resync { peer, how } = event
            && let Some(replica) = self.plan.node_at(peer)
        {
            let pair = self.pair_name(replica, node);
            self.count_event(
                at,
                MetricSubsystem::Replication,
                &pair,
                &describe_resync(how),
            );
        } else if let ServerEvent::Operator { command, reply, .. } = event {
            self.on_operator_reply(at, node, command, reply);
        } else if let ServerEvent::Cluster(event) = event {
            self.on_cluster_event(at, node, event);
        }
    }

    fn on_operator_reply(&mut self, at: Time, node: NodeId, command: CommandKind, reply: Reply) {
        let text = match incomparable_type(command, reply) {
            Some(kind) => kind.to_owned(),
            None => reply.summary(|_| "to a node".to_owned()),
        };
        let kind = format!("{} replies {text}", command.name());
        self.count_event(
            at,
            MetricSubsystem::Operator,
            self.plan.node_name(node),
            &kind,
        );
    }

    /// Counts a cluster event that real servers log. While a node is loading, only the last change
    /// of each peer's `FAIL` flag is held for later.
    fn on_cluster_event(&mut self, at: Time, node: NodeId, event: ClusterEvent) {
        if let ClusterEvent::Failed { peer } | ClusterEvent::Reachable { peer } = event
            && let Some(changes) = self.loading.get_mut(&node)
        {
            changes.insert(peer, event);
            return;
        }

        #[expect(
            clippy::wildcard_enum_match_arm,
            reason = "some versions do not log the other events"
        )]
        let (peer, kind) = match event {
            ClusterEvent::Failed { peer } if self.fail_marks.insert((node, peer)) => {
                (Some(peer), "marks FAIL")
            }
            ClusterEvent::Reachable { peer } if self.fail_marks.remove(&(node, peer)) => {
                (Some(peer), "clears FAIL")
            }
            ClusterEvent::State {
                state: ClusterHealth::Ok,
            } if self.cluster_down_nodes.remove(&node) => (None, "cluster_state becomes ok"),
            // A node's initial state is not a state change.
            ClusterEvent::State {
                state: ClusterHealth::NotCovered | ClusterHealth::InMinority,
            } if self.cluster_down_nodes.insert(node) => (None, "cluster_state becomes fail"),
            ClusterEvent::ElectionPlanned { delay, rank, .. } => {
                let kind = format!("plans an election at rank {rank}");
                if self.measured_time(at).is_some() {
                    let mut any = self.metrics.writer_for(MetricSubsystem::Cluster, ANY_NODE);
                    any.record_first_duration(&format!("{kind}, first delay"), delay);
                }
                return self.record_cluster_milestone(at, node, None, &kind);
            }
            ClusterEvent::ElectionStarted { .. } => (None, "starts an election"),
            ClusterEvent::ElectionWon { .. } => (None, "wins an election"),
            ClusterEvent::Voted { to, .. } => (Some(to), "votes"),
            ClusterEvent::EpochTaken { .. } => (None, "takes an epoch without a vote"),
            // On the replica, the operator's reply shows this.
            ClusterEvent::ManualFailoverStarted { replica } if replica != node => {
                (Some(replica), "pauses for a manual failover")
            }
            ClusterEvent::ManualFailoverEnded {
                how: ManualFailoverOutcome::TimedOut,
            } => (None, "a manual failover times out"),
            _ => return,
        };
        self.record_cluster_milestone(at, node, peer, kind);
    }

    /// Records an event for its node, and for the whole cluster, where it varies less.
    fn record_cluster_milestone(
        &mut self,
        at: Time,
        node: NodeId,
        peer: Option<NodeId>,
        kind: &str,
    ) {
        let subject = match peer.filter(|peer| *peer != node) {
            Some(peer) => self.pair_name(node, peer),
            None => self.plan.node_name(node).to_owned(),
        };
        self.count_event(at, MetricSubsystem::Cluster, &subject, kind);
        self.count_event(at, MetricSubsystem::Cluster, ANY_NODE, kind);
    }

    /// Records an event for all Sentinels together, because their leader is random.
    fn on_sentinel_event(&mut self, at: Time, what: SentinelEvent, about: InstanceId) {
        if !what.is_observable() {
            return;
        }
        let has_subject = !what.is_refusal() && what != SentinelEvent::NewEpoch;
        let subject = match about {
            InstanceId::Node(node) if has_subject => {
                format!("Sentinels > {}", self.plan.node_name(node))
            }
            InstanceId::Node(_) | InstanceId::Sentinel(_) => "Sentinels".to_owned(),
        };
        self.count_event(at, MetricSubsystem::Sentinel, &subject, what.name());
    }

    fn on_client_event(&mut self, client: ClientId, event: ClientEvent) {
        let (kind, outcome, node) = if let ClientEvent::Hop { kind, from, .. } = event {
            (kind, "redirected", Some(from))
        } else if let ClientEvent::Ended {
            kind,
            outcome,
            from,
            ..
        } = event
        {
            let node = if outcome == CommandOutcome::Served {
                self.plan.addresses.node(from)
            } else {
                None
            };
            (kind, describe_outcome(outcome), node)
        } else {
            return;
        };

        let writes = ReadOrWrite::of(kind) == ReadOrWrite::Write;
        let class = (self.plan.group_of(client.0).0, writes, outcome, node);
        *self.commands.entry(class).or_default() += 1;
    }

    /// Records each node's changes of state, its time in each state, and its last state.
    fn finish_states(&mut self) {
        let end = self.plan.limits.load_until;
        for (index, states) in self.states.iter().enumerate() {
            let name = &self.plan.nodes[index].name;
            let final_state = self.deployment.node(NodeId(index as u16));
            let primary = final_state.reported().and_then(|is| is.primary);
            if let Some(primary) = primary {
                let subject = format!("{name} > {}", address_name(self.plan, primary));
                let mut link = self.metrics.writer_for(MetricSubsystem::State, &subject);
                link.set_flag("replicates it at the end");
            }
            let mut node = self.metrics.writer_for(MetricSubsystem::State, name);
            node.set_flag(&format!("ends as {}", state_name(final_state)));
            for (visit, (since, state)) in states.iter().enumerate() {
                let next = states.get(visit + 1);
                let lasts = next.map_or(end, |(at, _)| *at).since(*since);
                let total = format!("time as {state}");
                node.add(&total, ComparedMetricUnit::Nanoseconds, lasts.0);
                if let Some((at, next)) = next {
                    node.count_event(&format!("{state} > {next}"), at.since(self.begins_at));
                }
            }
        }
    }

    /// Adds the clients' metrics: commands by outcome, longest outages, and the run's totals.
    fn finish_clients(&mut self, report: &RunReport) {
        for (&(group, writes, outcome, node), &count) in &self.commands {
            let mut subject = self.plan.groups[group].name.clone();
            if let Some(node) = node {
                subject = format!("{subject} > {}", self.plan.node_name(node));
            }
            let kind = format!("{} {outcome}", if writes { "writes" } else { "reads" });
            let mut clients = self.metrics.writer_for(MetricSubsystem::Clients, &subject);
            clients.add(&kind, ComparedMetricUnit::Commands, count);
        }

        for group in &report.groups {
            let mut clients = self
                .metrics
                .writer_for(MetricSubsystem::Clients, &group.group);
            for (kind, service) in [("reads", group.reads), ("writes", group.writes)] {
                if service.latency.count > 0 || service.longest_outage_ns > 0 {
                    let longest = Duration(service.longest_outage_ns);
                    clients.record_first_duration(&format!("longest outage of {kind}"), longest);
                }
            }
        }

        if !report.groups.is_empty() {
            let mut all = self
                .metrics
                .writer_for(MetricSubsystem::Clients, "all clients");
            let longest = report.hops.max_chain;
            all.add(
                "longest redirect chain",
                ComparedMetricUnit::Events,
                longest,
            );
            let unfinished = report.commands.unfinished;
            all.add(
                "unfinished commands",
                ComparedMetricUnit::Commands,
                unfinished,
            );
        }
    }

    fn finish_checks(&mut self, report: &RunReport) {
        let judged = |check: &CheckId| can_judge(self.plan, *check);
        for check in CheckId::ALL.into_iter().filter(judged) {
            let Some(&total) = report.findings_total.get(check.name()) else {
                continue;
            };
            let first = report.findings.iter().find(|found| found.check == check);
            let why = first.map(|found| found.why.clone()).unwrap_or_default();
            self.metrics.findings.insert(check, (total, why));
            let mut checks = self.metrics.writer_for(MetricSubsystem::Check, "findings");
            checks.add(check.name(), ComparedMetricUnit::Commands, total);
        }
    }

    /// Returns the metrics of the run that `report` describes.
    pub(super) fn finish(mut self, report: &RunReport) -> ComparedRunMetrics {
        self.count_held_events();
        self.finish_states();
        self.finish_clients(report);
        self.finish_checks(report);
        for step in &report.steps {
            let subject = format!("timeline[{}]", step.index);
            let outcome = serde_json::to_value(step.outcome).unwrap_or_default();
            let kind = format!("outcome {}", outcome.as_str().unwrap_or_default());
            self.metrics
                .writer_for(MetricSubsystem::Step, &subject)
                .set_flag(&kind);
        }
        self.metrics
    }
}

/// The subject of metrics about a whole cluster.
const ANY_NODE: &str = "any node";

fn describe_failover_end(how: FailoverEnd) -> Option<&'static str> {
    match how {
        FailoverEnd::Underway => None,
        FailoverEnd::Success => Some("FAILOVER succeeds"),
        FailoverEnd::Aborted => Some("FAILOVER is aborted"),
        FailoverEnd::TimedOut => Some("FAILOVER times out"),
        FailoverEnd::Rejected => Some("FAILOVER is rejected"),
        FailoverEnd::Forced => Some("FAILOVER is forced"),
    }
}

fn describe_resync(how: Resync) -> String {
    match how {
        Resync::Partial => "partial resync".to_owned(),
        // A server logs both in the same words.
        Resync::NoBacklog | Resync::NotInBacklog => "full resync (backlog)".to_owned(),
        Resync::NoHistory | Resync::OtherHistory | Resync::AheadOfHistory => {
            format!("full resync ({})", how.name())
        }
    }
}

fn describe_outcome(outcome: CommandOutcome) -> &'static str {
    match outcome {
        CommandOutcome::Served => "served",
        CommandOutcome::Error(error) => error.code(),
        CommandOutcome::Redirect => "fail with a redirect",
        CommandOutcome::TimedOut => "time out",
        CommandOutcome::Disconnected => "lose their connection",
        CommandOutcome::Unreachable => "cannot connect",
    }
}

impl Sink for RunMetricsTraceSink<'_> {
    fn record(&mut self, record: &Record) {
        let at = record.at;

        // The servers' events of one instant are counted only once that instant is over.
        let is_later_instant = self
            .held_events
            .first()
            .is_some_and(|(held_at, ..)| *held_at < at);
        if is_later_instant {
            self.count_held_events();
        }

        match record.event {
            Event::Node(node, event) => self.held_events.push((at, node, event)),
            Event::Client(client, event) => self.on_client_event(client, event),
            Event::Sentinel { what, about, .. } => self.on_sentinel_event(at, what, about),
            Event::Fault {
                kind: FaultKind::Crash,
                from,
                ..
            } => {
                if let Some(node) = self.plan.node_at(from) {
                    self.held_events.retain(|(_, by, _)| *by != node);
                    self.on_state_change(at, node, record.event);
                    self.fail_marks.retain(|(by, _)| *by != node);
                    self.cluster_down_nodes.remove(&node);
                    self.loading.remove(&node);
                }
            }
            Event::Net(TcpEvent::Delivered {
                from,
                to,
                message: Message::Request(request),
                ..
            }) => {
                if let Command::Psync { failover: true, .. } = request.command
                    && let (Some(from), Some(to)) = (self.plan.node_at(from), self.plan.node_at(to))
                {
                    let pair = self.pair_name(from, to);
                    self.count_event(at, MetricSubsystem::Replication, &pair, "PSYNC FAILOVER");
                }
            }
            Event::Net(_) | Event::Fault { .. } => {}
        }
    }
}

/// Returns the name of the node that has the address `addr`, or else `host:port`.
pub fn address_name(plan: &Plan, addr: Addr) -> String {
    match plan.addresses.node(addr) {
        Some(node) => plan.node_name(node).to_owned(),
        None => plan.addresses.text(addr),
    }
}

/// Returns the type of an operator's reply whose value cannot be compared, because it depends on
/// the latest client commands or counts Rebound's own connections.
pub fn incomparable_type(command: CommandKind, reply: Reply) -> Option<&'static str> {
    match (command, reply) {
        // A value that a script has written does not identify its write.
        (_, Reply::Value(_)) => Some("a value"),
        (
            CommandKind::ClientKill
            | CommandKind::DbSize
            | CommandKind::Incr
            | CommandKind::LPush
            | CommandKind::RPush
            | CommandKind::Publish
            | CommandKind::SPublish,
            Reply::Int(_),
        ) => Some("a number"),
        (CommandKind::Keys, Reply::Array(_)) => Some("an array"),
        _ => None,
    }
}
