//! Describes network, node and fault trace events as English sentences.

use super::{client, cluster, process};
use crate::format::{self, Describe, DescriptionBuffer, ReplicationStatusText, RoleText, append};
use crate::large_cluster::is_large_cluster;
use crate::run::{
    CommandAttemptKind, CommandInAdmission, ReplicationRoleState, RunState, TrackedNodeState,
};
use rebound_engine::{Duration, Time};
use rebound_net::{HostId, TcpEvent};
use rebound_sim::scenario::{Action, DisplayNames, Plan};
use rebound_sim::trace::{Event, FaultKind, Record};
use rebound_sim::valkey::{
    Addr, Behaviour, Command, CommandKind, ErrorKind, FailoverState, Flags, Gate, GateVerdict,
    Message, NodeId, ReplOp, ReplicationStatus, Reply, Role, ServerEvent,
};

/// A condensed story mentions a latency only from this value up.
pub(super) const SLOW: Duration = Duration::millis(5);

/// The commands with arguments that both a resharding and a `command` step can send.
const RESHARDING_COMMANDS: [CommandKind; 3] = [
    CommandKind::ClusterSetSlot,
    CommandKind::ClusterGetKeysInSlot,
    CommandKind::Migrate,
];

/// The context for wording one record.
pub(super) struct EventSentenceWriter<'r> {
    pub names: DisplayNames<'r>,
    /// The state after the record.
    pub run: &'r RunState,
    /// Omits minor details.
    pub condensed: bool,
}

impl EventSentenceWriter<'_> {
    /// Appends the sentence that follows the subject's name.
    pub(super) fn append_to(&self, record: &Record, text: &mut DescriptionBuffer<'_>) {
        match record.event {
            Event::Net(ref event) => self.append_net(record.at, event, text),
            Event::Node(node, ref event) => self.append_node(node, event, text),
            Event::Client(id, event) => client::append_event(id, event, text),
            Event::Sentinel {
                what, about, epoch, ..
            } => append!(
                text,
                format::format_sentinel_event(self.run.names(), what, about, epoch)
            ),
            Event::Fault {
                of: of @ FaultKind::Shutdown,
                ..
            } => append!(text, format::describe_fault(of, None)),
            Event::Fault { kind, from, to, .. } => {
                let to = (from != to).then(|| self.names.end(to));
                append!(text, "FAULT: ", format::describe_fault(kind, to.as_deref()));
            }
        }
    }

    fn append_net(&self, at: Time, event: &TcpEvent<Message>, text: &mut DescriptionBuffer<'_>) {
        let host = |host| self.run.quoted_host(host);
        match *event {
            TcpEvent::Dialled { from, to, .. } => {
                append!(text, "dials ", host(to), self.stall_remark(from, at))
            }
            TcpEvent::Connected { to, .. } => {
                append!(text, "is connected to ", host(to));
                if self.run.links.is_retransmission {
                    append!(text, " after a retransmission of its SYN");
                }
            }
            TcpEvent::ConnectFailed { to, why, .. } => {
                let why = format::connect_failure(why);
                append!(text, "cannot connect to ", host(to), ": ", why);
            }
            TcpEvent::Closed { from, how, .. } => {
                append!(text, "learns that its connection with ", host(from));
                append!(
                    text,
                    " is ",
                    format::describe_close(how),
                    self.stall_remark(from, at)
                );
            }
            TcpEvent::Delivered {
                from,
                sent_at,
                message,
                ..
            } => {
                append!(text, "receives ", message, " from ", host(from));
                let lag = at.since(sent_at);
                if !self.condensed || lag >= SLOW {
                    append!(text, ", sent ", lag, " earlier");
                }
                if self.run.links.is_retransmission {
                    append!(text, ", retransmitted after a lost packet");
                }
            }
        }
    }

    fn append_node(&self, node: NodeId, event: &ServerEvent, text: &mut DescriptionBuffer<'_>) {
        let names = self.names;
        let host = |host| self.run.quoted_host(host);
        match *event {
            ServerEvent::Gate {
                peer,
                command,
                verdict,
                belief: status,
                ..
            } => {
                self.append_attempt_clause(command.name(), host(peer), text);
                self.append_gate_decision(node, command, verdict, status, text);
            }
            ServerEvent::Released { commands, .. } => {
                let commands = format::count(u64::from(commands), "postponed command");
                append!(text, "retries ", commands);
            }
            ServerEvent::Role { replid, offset, .. } => {
                append!(text, self.role(node), " (", format::format_replid(replid));
                append!(
                    text,
                    ", offset ",
                    offset,
                    ")",
                    self.primary_count_remark(node)
                );
            }
            ServerEvent::Failover {
                state, target, how, ..
            } => append!(text, format::describe_failover(names, state, target, how)),
            ServerEvent::Repeated { peer, .. } => {
                append!(text, "executes a write from ", host(peer));
                append!(text, " again: its dataset already contains it");
            }
            ServerEvent::Published { peer, channel, .. } => {
                append!(
                    text,
                    "publishes a message on channel ",
                    names.channel(channel)
                );
                append!(text, " from ", host(peer));
            }
            ServerEvent::Resync { peer, how } => match how.why_full() {
                None => append!(text, "accepts a partial resync from ", host(peer)),
                Some(why) => append!(text, "starts a full resync of ", host(peer), ": ", why),
            },
            ServerEvent::Cluster(what) => append!(text, cluster::describe_event(names, node, what)),
            ServerEvent::Process(what) => append!(text, process::describe_event(names, what)),
            ServerEvent::Operator { command, reply, .. } => {
                let full = operator_command(self.run.plan(), node, command);
                let full = full.map_or(command.name().to_owned(), |full| full.describe(names));
                append!(text, "answers the operator's ", full, ": ", reply);
            }
        }
    }

    /// Returns a remark on the client's stalled command, which may explain why it opens or closes a
    /// connection. Empty if there is none.
    fn stall_remark(&self, host: HostId, at: Time) -> String {
        let client = self.run.client_at(host);
        let stalled = client.and_then(|client| self.run.oldest_stalled_command(client));
        stalled.map_or(String::new(), |command| {
            format!(
                " ({} #{} has made no progress for {})",
                command.kind.name(),
                command.number,
                at.since(command.progressed_at)
            )
        })
    }

    /// Describes a node's role, compared with its previous one.
    fn role(&self, node: NodeId) -> String {
        let node = self.run.node(node);
        let Some(now) = node.reported() else {
            return String::new();
        };
        let is = RoleText(now.role, now.primary).describe(self.names);
        let link = now
            .link
            .name()
            .map_or(String::new(), |link| format!(", link {link}"));
        match node.previous_report {
            None => format!("starts as {is}{link}"),
            Some(ReplicationRoleState { role, .. }) if role != now.role => match now.role {
                Role::Primary => format!("promotes itself: it is {is} now{link}"),
                Role::Replica => format!("demotes itself: it is {is} now{link}"),
            },
            Some(before) if before.primary != now.primary => format!("is {is} now{link}"),
            Some(_) => format!("is {is}{link}"),
        }
    }

    /// Returns a remark if a role change leaves no primary, or more than one.
    fn primary_count_remark(&self, changed: NodeId) -> String {
        let node = self.run.node(changed);
        let role = |status: ReplicationRoleState| status.role;
        let before = node.previous_report.map(role);
        if before.is_none() || before == node.reported().map(role) {
            return String::new();
        }

        // In a large cluster, only the node's own shard is of interest.
        let plan = self.run.plan();
        let shard = is_large_cluster(plan).then(|| plan.shard_of(changed));
        let is_compared = |id: NodeId| shard.is_none_or(|shard| plan.shard_of(id) == shard);
        let mut primaries = Vec::new();
        let mut replicas = Vec::new();
        for (id, node) in self.run.nodes().filter(|(id, _)| is_compared(*id)) {
            let Some(status) = node.reported() else {
                continue;
            };
            if status.role == Role::Primary {
                primaries.push(self.names.quoted_node(id).to_string());
            } else if id != changed {
                let is = RoleText(Role::Replica, status.primary).describe(self.names);
                replicas.push(format!("{} is {is}", self.names.quoted_node(id)));
            }
        }

        let no_node = if shard.is_some() {
            "no node of its shard"
        } else {
            "no node"
        };
        match primaries[..] {
            [] if replicas.is_empty() => format!("; {no_node} is a primary"),
            [] => format!("; {no_node} is a primary, since {}", replicas.join(" and ")),
            [_] => String::new(),
            _ => format!("; now {} are primaries", primaries.join(" and ")),
        }
    }

    /// Appends the clause that introduces a gate decision.
    fn append_attempt_clause(&self, name: &str, peer: &str, text: &mut DescriptionBuffer<'_>) {
        let Some(CommandInAdmission { number, ask, .. }) = self.run.links.attempt else {
            return append!(text, "handles ", name, " from ", peer);
        };
        match ask {
            CommandAttemptKind::First => {
                append!(text, "handles ", name, " #", number, " from ", peer)
            }
            CommandAttemptKind::Part => {
                append!(text, "handles ", name, " of #", number, " from ", peer)
            }
            CommandAttemptKind::Again => append!(
                text, "handles ", name, " #", number, " from ", peer, " again"
            ),
            CommandAttemptKind::Resumed => {
                append!(text, "retries ", name, " #", number, " of ", peer)
            }
        }
    }

    /// Appends a gate decision and its reason.
    fn append_gate_decision(
        &self,
        id: NodeId,
        kind: CommandKind,
        verdict: GateVerdict,
        status: ReplicationStatus,
        text: &mut DescriptionBuffer<'_>,
    ) {
        let node = self.run.node(id);
        let name = self.names.quoted_node(id);
        let is = ReplicationStatusText(status, node.is.primary);
        match verdict {
            GateVerdict::Passed => append!(text, ": it passes all gates"),
            GateVerdict::Redirected(gate, to) => {
                append!(text, " and redirects it to ", to);
                append!(text, ", because ", name, " is ", is, " and ");
                return append_redirect_reason(gate, to, kind, status, node, text);
            }
            GateVerdict::Postponed(gate) => {
                append!(text, " and postpones it");
                append!(text, ", because ", why_postponed(gate, status, node));
            }
            GateVerdict::Rejected(gate, error) => {
                append!(text, " and rejects it with ");
                // The text that a real client gets is known only when its reply arrives.
                if self.names.visit().is_some() {
                    append!(text, "-", error.code());
                } else {
                    append!(text, Reply::Error(error));
                }
                append!(text, ", because ", why_rejected(gate, error));
            }
            GateVerdict::Forwarded { to, .. } => {
                append!(text, " and forwards it to ", to, ", because ", RULE_SAYS_SO);
            }
        }
        append!(text, " (", name, " is ", is, ")");
    }
}

impl Describe for Message {
    fn append_to(self, text: &mut DescriptionBuffer<'_>) {
        match self {
            Message::Request(request) => append!(text, request.command),
            Message::Reply { reply, .. } => append!(text, reply),
            Message::Stream(entry) => match entry.op {
                // These two entries are not Valkey's: they belong to the remedy `target-holds`.
                ReplOp::HandOver(target) => {
                    let target = text.names.listener(target);
                    append!(text, "\"a failover to ", target, " is in progress\"");
                    append!(text, " in the replication stream, up to ", entry.end);
                }
                ReplOp::HandOverOff => {
                    append!(text, "\"the failover is cancelled\"");
                    append!(text, " in the replication stream, up to ", entry.end);
                }
                ReplOp::Ping
                | ReplOp::GetAck
                | ReplOp::TakeOver(_)
                | ReplOp::Set(..)
                | ReplOp::Incr(..)
                | ReplOp::Del(..)
                | ReplOp::LPush(..)
                | ReplOp::LPop(..)
                | ReplOp::Publish(..)
                | ReplOp::RPush(..)
                | ReplOp::XAdd(..)
                | ReplOp::FlushAll(_)
                | ReplOp::ExpireAt(..)
                | ReplOp::Expired(_)
                | ReplOp::ImportBegins(_)
                | ReplOp::Import(..)
                | ReplOp::ImportEnds(_)
                | ReplOp::Restore(..)
                | ReplOp::SetSlot(..) => {
                    append!(text, "the replication stream up to ", entry.end)
                }
            },
            Message::Bytes { len, .. } => append!(text, format::count(u64::from(len), "byte")),
            Message::Snapshot(id) if id.is_part() => append!(text, "a part of a snapshot"),
            Message::Snapshot(_) => append!(text, "a snapshot"),
            Message::Bus(message) => append!(text, message.kind.name(), " on the cluster bus"),
        }
    }
}

/// Recovers the arguments of an operator's command from the plan, since the trace has only its
/// kind. Returns `None` if the plan sends different commands of that kind to the node.
pub(crate) fn operator_command(plan: &Plan, node: NodeId, kind: CommandKind) -> Option<Command> {
    let timeline = plan.timeline.iter().map(|item| &item.action);
    let faults = plan.faults.specs.iter().map(|spec| &spec.action);
    let mut found = None;
    for action in timeline.chain(faults) {
        // A resharding sends many commands, and a line of its own shows each.
        if action.resharding().is_some() && RESHARDING_COMMANDS.contains(&kind) {
            return None;
        }
        let Action::Operator(at, commands) = action else {
            continue;
        };
        for command in commands.iter().filter(|command| command.kind() == kind) {
            if *at == node && found.is_some_and(|other| other != *command) {
                return None;
            }
            if *at == node {
                found = Some(*command);
            }
        }
    }
    found
}

const RULE_SAYS_SO: &str = "the stated rule says so";

fn pause_comes_after(gate: Gate, version: &Behaviour) -> bool {
    let place = |wanted| version.gates.iter().position(|gate| *gate == wanted);
    place(Gate::ClientPause) > place(gate)
}

/// Appends the part of a redirect's reason that follows the node's role.
fn append_redirect_reason(
    gate: Gate,
    to: Addr,
    kind: CommandKind,
    status: ReplicationStatus,
    node: &TrackedNodeState,
    text: &mut DescriptionBuffer<'_>,
) {
    let is_read = !kind.flags().any(Flags::WRITE) && kind.flags().any(Flags::READ);
    if gate == Gate::ClusterRedirect {
        // After `READONLY`, a replica serves the reads of its own primary's slots (`getNodeByQuery`).
        let is_own_shard = status.role == Role::Replica && node.is.primary == Some(to);
        if is_read && is_own_shard {
            return append!(text, "the connection has not sent READONLY");
        }
        return append!(text, "its slot table says so");
    }

    if gate == Gate::StatedRule {
        return append!(text, RULE_SAYS_SO);
    }

    append!(text, "the client sent CLIENT CAPA redirect");
    if is_read {
        append!(text, " and not READONLY");
    }
    if status.failover == FailoverState::InProgress && pause_comes_after(gate, node.version) {
        append!(text, "; the pause is checked only later");
    }
}

fn why_postponed(gate: Gate, status: ReplicationStatus, node: &TrackedNodeState) -> &'static str {
    match gate {
        Gate::StandaloneRedirect => match status.failover {
            FailoverState::InProgress => "its failover is in progress",
            FailoverState::NoFailover | FailoverState::WaitForSync => {
                "its primary has announced a failover to it"
            }
        },
        Gate::ClientPause => match status.failover {
            FailoverState::NoFailover if node.manual_failover() => {
                "writes are paused for the manual failover"
            }
            FailoverState::NoFailover if node.shuts_down => "writes are paused for the shutdown",
            FailoverState::NoFailover => "of CLIENT PAUSE",
            FailoverState::WaitForSync | FailoverState::InProgress => {
                "writes are paused for the failover"
            }
        },
        Gate::StatedRule => RULE_SAYS_SO,
        Gate::Authentication
        | Gate::NoMulti
        | Gate::MinReplicas
        | Gate::ReadOnlyReplica
        | Gate::PubSubContext
        | Gate::StaleData
        | Gate::Loading
        | Gate::ClusterRedirect
        | Gate::UnknownCommand => "of the node's state",
    }
}

fn why_rejected(gate: Gate, error: ErrorKind) -> &'static str {
    match gate {
        Gate::Authentication => "the connection is not authenticated",
        Gate::UnknownCommand => "this version lacks the command",
        Gate::NoMulti => "it may not be queued in a transaction",
        Gate::StandaloneRedirect => "the node is a replica",
        Gate::MinReplicas => "too few replicas are connected",
        Gate::ReadOnlyReplica => "a replica does not accept writes",
        Gate::PubSubContext => "a subscriber may only use a few commands",
        Gate::StaleData => "the link to the primary is not up and stale data is not served",
        Gate::Loading => "a snapshot is being loaded",
        Gate::ClientPause => error.code(),
        Gate::StatedRule => RULE_SAYS_SO,
        Gate::ClusterRedirect => cluster::why_rejected(error),
    }
}

/// Returns `true` if a message between nodes belongs to a replication handshake or hand-over.
pub(crate) fn is_handshake(message: Message) -> bool {
    match message {
        Message::Request(request) => {
            !matches!(
                request.command,
                Command::ReplConfAck(_) | Command::ReplNewline
            ) && matches!(
                request.command.kind(),
                CommandKind::Ping | CommandKind::ReplConf | CommandKind::Psync | CommandKind::Auth
            )
        }
        Message::Reply { reply, .. } => reply != Reply::NewLine,
        Message::Snapshot(id) => !id.is_part(),
        Message::Stream(entry) => {
            matches!(entry.op, ReplOp::HandOver(_) | ReplOp::HandOverOff)
        }
        Message::Bus(_) | Message::Bytes { .. } => false,
    }
}
