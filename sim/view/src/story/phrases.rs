//! A record in words, with what is remembered of the run.

use super::{cluster, process};
use crate::run::{Ask, Asked, Node, Run, Said};
use crate::words::{self, Believes, Is, Phrase, Text, say};
use rebound_engine::{Duration, Time};
use rebound_net::{HostId, Note as NetNote};
use rebound_sim::scenario::{Action, Names, Plan};
use rebound_sim::trace::{Event, FaultKind, Record};
use rebound_sim::valkey::{
    Behaviour, Belief, Command, CommandKind, ErrorKind, FailoverState, Flags, Gate, GateVerdict,
    Message, NodeId, Note as NodeNote, ReplOp, Reply, Role,
};

/// A message that took less is not worth saying how long it took.
pub(super) const SLOW: Duration = Duration::millis(5);

/// Puts records into words.
pub(super) struct Phrases<'r> {
    pub names: Names<'r>,
    /// The run, which has the record in hand.
    pub run: &'r Run,
    /// Whether what says little is left out.
    pub condensed: bool,
}

impl Phrases<'_> {
    /// Says what happens, to be read after the name of the host that it happens to.
    pub(super) fn say(&self, record: &Record, text: &mut Text<'_>) {
        match record.event {
            Event::Net(ref note) => self.of_net(record.at, note, text),
            Event::Node(node, ref note) => self.of_node(node, note, text),
            Event::Client(_, note) => say!(text, note),
            Event::Sentinel {
                what, about, epoch, ..
            } => say!(text, words::sentinel(self.names, what, about, epoch)),
            Event::Fault {
                of: of @ FaultKind::Shutdown,
                ..
            } => say!(text, words::fault(of, None)),
            Event::Fault { kind, from, to, .. } => {
                let to = (from != to).then(|| self.names.end(to));
                say!(text, "FAULT: ", words::fault(kind, to.as_deref()));
            }
        }
    }

    fn of_net(&self, at: Time, note: &NetNote<Message>, text: &mut Text<'_>) {
        let host = |host| self.run.host_name(host);
        match *note {
            NetNote::Dialled { from, to, .. } => {
                say!(text, "dials ", host(to), self.why_now(from, at))
            }
            NetNote::Connected { to, .. } => say!(text, "is connected to ", host(to)),
            NetNote::ConnectFailed { to, why, .. } => {
                let why = words::connect_failure(why);
                say!(text, "cannot connect to ", host(to), ": ", why);
            }
            NetNote::Closed { from, how, .. } => {
                say!(text, "learns that its connection with ", host(from));
                say!(text, " is ", words::closing(how), self.why_now(from, at));
            }
            NetNote::Delivered {
                from,
                sent_at,
                message,
                ..
            } => {
                say!(text, "receives ", message, " from ", host(from));
                let lag = at.since(sent_at);
                if !self.condensed || lag >= SLOW {
                    say!(text, ", sent ", lag, " before");
                }
            }
        }
    }

    fn of_node(&self, node: NodeId, note: &NodeNote, text: &mut Text<'_>) {
        let (names, host) = (self.names, |host| self.run.host_name(host));
        match *note {
            NodeNote::Gate {
                peer,
                command,
                verdict,
                belief,
                ..
            } => {
                self.asked(command.name(), host(peer), text);
                self.gate(node, command, verdict, belief, text);
            }
            NodeNote::Released { commands, .. } => {
                let commands = words::count(u64::from(commands), "command");
                say!(text, "runs ", commands, " again that it had postponed");
            }
            NodeNote::Role { replid, offset, .. } => {
                say!(text, self.role(node), " (", words::replid(replid));
                say!(text, ", offset ", offset, ")", self.primaries(node));
            }
            NodeNote::Failover {
                state, target, how, ..
            } => say!(text, words::failover(names, state, target, how)),
            NodeNote::Repeated { peer, .. } => {
                say!(text, "executes a write from ", host(peer));
                say!(text, " again: its dataset already contains it");
            }
            NodeNote::Published { peer, channel, .. } => {
                say!(
                    text,
                    "publishes a message on channel ",
                    names.channel(channel)
                );
                say!(text, " from ", host(peer));
            }
            NodeNote::Resync { peer, how } => match how.why_full() {
                None => say!(text, "accepts a partial resync from ", host(peer)),
                Some(why) => say!(text, "starts a full resync of ", host(peer), ": ", why),
            },
            NodeNote::Cluster(what) => say!(text, cluster::event(names, node, what)),
            NodeNote::Process(what) => say!(text, process::event(names, what)),
            NodeNote::Operator { command, reply, .. } => {
                let told = operator_command(self.run.plan(), node, command);
                let told = told.map_or(command.name().to_owned(), |told| told.in_words(names));
                say!(text, "answers the operator's ", told, ": ", reply);
            }
        }
    }

    /// A client that opens or closes a connection while a command waits: what waits.
    fn why_now(&self, host: HostId, at: Time) -> String {
        let client = self.run.client_at(host);
        let stalled = client.and_then(|client| self.run.stalled(client));
        stalled.map_or(String::new(), |command| {
            format!(
                " ({} #{} has made no progress for {})",
                command.kind.name(),
                command.number,
                at.since(command.last)
            )
        })
    }

    /// What a node is now, and what has changed.
    fn role(&self, node: NodeId) -> String {
        let node = self.run.node(node);
        let Some(now) = node.said() else {
            return String::new();
        };
        let is = Is(now.role, now.primary).in_words(self.names);
        let link = now
            .link
            .name()
            .map_or(String::new(), |link| format!(", link {link}"));
        match node.said_before() {
            None => format!("starts as {is}{link}"),
            Some(Said { role, .. }) if role != now.role => match now.role {
                Role::Primary => format!("promotes itself: it is {is} now{link}"),
                Role::Replica => format!("demotes itself: it is {is} now{link}"),
            },
            Some(before) if before.primary != now.primary => format!("is {is} now{link}"),
            Some(_) => format!("is {is}{link}"),
        }
    }

    /// After a change of roles, who is a primary, if it is not one node that is.
    fn primaries(&self, changed: NodeId) -> String {
        let node = self.run.node(changed);
        let role = |said: Said| said.role;
        let before = node.said_before().map(role);
        if before.is_none() || before == node.said().map(role) {
            return String::new();
        }
        let mut primaries = Vec::new();
        let mut replicas = Vec::new();
        for (id, node) in self.run.nodes() {
            match node.said() {
                Some(Said {
                    role: Role::Primary,
                    ..
                }) => primaries.push(self.names.node(id)),
                Some(Said {
                    role: Role::Replica,
                    primary,
                    ..
                }) if id != changed => {
                    let is = Is(Role::Replica, primary).in_words(self.names);
                    replicas.push(format!("{} is {is}", self.names.node(id)));
                }
                Some(Said {
                    role: Role::Replica,
                    ..
                })
                | None => {}
            }
        }
        match primaries[..] {
            [] if replicas.is_empty() => "; no node is a primary".to_owned(),
            [] => format!("; no node is a primary, since {}", replicas.join(" and ")),
            [_] => String::new(),
            _ => format!("; now {} are primaries", primaries.join(" and ")),
        }
    }

    /// Says that a node looks at a peer's command.
    fn asked(&self, name: &str, peer: &str, text: &mut Text<'_>) {
        let Some(Asked { number, ask, .. }) = self.run.asked() else {
            return say!(text, "handles ", name, " from ", peer);
        };
        match ask {
            Ask::First => say!(text, "handles ", name, " #", number, " from ", peer),
            Ask::Part => say!(text, "handles ", name, " of #", number, " from ", peer),
            Ask::Again => say!(
                text, "handles ", name, " #", number, " from ", peer, " again"
            ),
            Ask::Resumed => say!(text, "retries ", name, " #", number, " of ", peer),
        }
    }

    /// Says what the node's gates make of the command, and why.
    fn gate(
        &self,
        id: NodeId,
        kind: CommandKind,
        verdict: GateVerdict,
        belief: Belief,
        text: &mut Text<'_>,
    ) {
        let (node, name) = (self.run.node(id), self.names.node(id));
        let is = Believes(belief, node.is.primary);
        match verdict {
            GateVerdict::Passed => say!(text, ": it passes all gates"),
            GateVerdict::Redirected(gate, to) => {
                say!(text, ": gate ", gate.name(), " redirects it to ", to);
                say!(text, ", because ", name, " is ", is, " and ");
                return why_redirected(gate, kind, belief, node, text);
            }
            GateVerdict::Postponed(gate) => {
                say!(text, ": gate ", gate.name(), " postpones it");
                say!(text, ", because ", why_postponed(gate, belief, node));
            }
            GateVerdict::Rejected(gate, error) => {
                say!(text, ": gate ", gate.name(), " rejects it with ");
                say!(text, error.text(), ", because ", why_rejected(gate, error));
            }
        }
        say!(text, " (", name, " is ", is, ")");
    }
}

impl Phrase for Message {
    fn say(self, text: &mut Text<'_>) {
        match self {
            Message::Request(request) => say!(text, request.command),
            Message::Reply { reply, .. } => say!(text, reply),
            Message::Stream(entry) => match entry.op {
                ReplOp::HandOver(target) => {
                    let target = text.names.listener(target);
                    say!(text, "\"a failover to ", target, " is in progress\"");
                    say!(text, " in the replication stream, up to ", entry.end);
                }
                ReplOp::HandOverOff => {
                    say!(text, "\"the failover is cancelled\"");
                    say!(text, " in the replication stream, up to ", entry.end);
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
                | ReplOp::ImportEnds(_) => say!(text, "the replication stream up to ", entry.end),
            },
            Message::Bytes { len, .. } => say!(text, words::count(u64::from(len), "byte")),
            Message::Snapshot(_) => say!(text, "a snapshot"),
            Message::Bus(message) => say!(text, message.kind.name(), " on the cluster bus"),
        }
    }
}

/// The operator's command of this kind to this node with its arguments, if the scenario has only
/// one such.
fn operator_command(plan: &Plan, node: NodeId, kind: CommandKind) -> Option<Command> {
    let timeline = plan.timeline.iter().map(|item| &item.action);
    let faults = plan.faults.specs.iter().map(|spec| &spec.action);
    let mut found = None;
    for action in timeline.chain(faults) {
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

fn pause_comes_after(gate: Gate, behaviour: &Behaviour) -> bool {
    let place = |wanted| behaviour.gates.iter().position(|gate| *gate == wanted);
    place(Gate::ClientPause) > place(gate)
}

/// Says the rest of why a redirect is given, after what the node is.
fn why_redirected(gate: Gate, kind: CommandKind, belief: Belief, node: &Node, text: &mut Text<'_>) {
    if gate == Gate::ClusterRedirect {
        return say!(text, "its slot table says so");
    }
    say!(text, "the client sent CLIENT CAPA redirect");
    if !kind.flags().any(Flags::WRITE) && kind.flags().any(Flags::READ) {
        say!(text, " and not READONLY");
    }
    if belief.failover == FailoverState::InProgress && pause_comes_after(gate, node.behaviour) {
        say!(text, "; the pause is checked only later");
    }
}

fn why_postponed(gate: Gate, belief: Belief, node: &Node) -> &'static str {
    match gate {
        Gate::StandaloneRedirect => match belief.failover {
            FailoverState::InProgress => "its failover is in progress",
            FailoverState::NoFailover | FailoverState::WaitForSync => {
                "its primary has announced a failover to it"
            }
        },
        Gate::ClientPause => match belief.failover {
            FailoverState::NoFailover if node.manual_failover() => {
                "writes are paused for the manual failover"
            }
            FailoverState::NoFailover if node.shuts_down => "writes are paused for the shutdown",
            FailoverState::NoFailover => "of CLIENT PAUSE",
            FailoverState::WaitForSync | FailoverState::InProgress => {
                "writes are paused for the failover"
            }
        },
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
        Gate::ClusterRedirect => cluster::why_rejected(error),
    }
}

/// Whether a message between nodes is part of how one becomes the other's replica.
pub(crate) fn is_handshake(message: Message) -> bool {
    match message {
        Message::Request(request) => {
            !matches!(request.command, Command::ReplConfAck(_))
                && matches!(
                    request.command.kind(),
                    CommandKind::Ping
                        | CommandKind::ReplConf
                        | CommandKind::Psync
                        | CommandKind::Auth
                )
        }
        Message::Reply { reply, .. } => reply != Reply::NewLine,
        Message::Snapshot(_) => true,
        Message::Stream(entry) => {
            matches!(entry.op, ReplOp::HandOver(_) | ReplOp::HandOverOff)
        }
        Message::Bus(_) | Message::Bytes { .. } => false,
    }
}
