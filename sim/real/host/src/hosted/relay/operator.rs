//! The operator's connections to one server, which carry the commands of a scenario's steps.

use std::collections::BTreeMap;

use rebound_engine::Time;
use rebound_kernel::{FileId, OpenFileTable};
use rebound_sim::inspection::RawCommandReply;
use rebound_sim::real::reshard::{ReshardRequest, ReshardingId};
use rebound_sim::real::{Context, Effect};
use rebound_sim::scenario::intervention::{ExecutionEvidence, InterventionReader};
use rebound_sim::scenario::{Plan, is_unprintable, split_config_line, truncate};
use rebound_sim::sentinel::{InstanceId, SentinelCommand, SentinelEvent, SentinelId};
use rebound_sim::text::mask_secrets;
use rebound_sim::trace::{Annotation, Event};
use rebound_sim::valkey::{CommandKind, ErrorKind, NodeId, Reply, ServerEvent};

use super::translation::translate;
use crate::addresses;
use crate::hosted::admin::AdminConnection;
use crate::hosted::cluster_ids::ClusterIds;
use crate::hosted::launch::RealServerInstance;
use crate::hosted::observe::ProcessObserver;
use crate::hosted::reply_count::SurplusReply;
use crate::reply::Resp;

/// The part of a scenario that a command comes from.
#[derive(Copy, Clone, Debug)]
pub(crate) enum OperatorCommandSource {
    /// A `command` step on a node.
    Modelled(CommandKind),
    /// A `command` step on a Sentinel.
    Sentinel(SentinelCommand),
    /// A `send` step, with the command's index in the plan.
    Raw(u32),
    /// A `reshard` step.
    Reshard(ReshardingId, ReshardRequest),
}

/// One of the operator's connections to a server.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum OperatorConnectionId {
    /// The number that a `send` step gives. `command` steps use 0.
    Numbered(u8),
    Reshard(ReshardingId),
}

impl OperatorConnectionId {
    /// Returns the number that the checks know the connection by. They only pair requests with
    /// replies, so reshardings take the highest numbers.
    pub(crate) fn for_checks(self) -> u8 {
        match self {
            OperatorConnectionId::Numbered(number) => number,
            OperatorConnectionId::Reshard(id) => u8::MAX - (id.0 % 128) as u8,
        }
    }
}

/// A command that awaits its reply on the operator's connection.
#[derive(Clone, Debug)]
pub(crate) struct OperatorCommand {
    source: OperatorCommandSource,
    pub(crate) words: Vec<String>,
    /// Further arguments, which need not be text.
    pub(crate) keys: Vec<Vec<u8>>,
    /// The number that the checks know its connection by.
    pub(crate) connection: u8,
    /// The target of a `MIGRATE`, with the modelled clients' keys that it moves there.
    pub(crate) moved_keys: Option<(NodeId, Vec<u32>)>,
}

impl OperatorCommand {
    pub(crate) fn new(source: OperatorCommandSource, words: Vec<String>) -> OperatorCommand {
        OperatorCommand {
            source,
            words,
            keys: Vec::new(),
            connection: 0,
            moved_keys: None,
        }
    }

    /// Returns the resharding that has sent the command, with its request.
    pub(crate) fn resharding(&self) -> Option<(ReshardingId, ReshardRequest)> {
        if let OperatorCommandSource::Reshard(id, request) = self.source {
            Some((id, request))
        } else {
            None
        }
    }

    fn connection_id(&self) -> OperatorConnectionId {
        match self.resharding() {
            Some((id, _)) => OperatorConnectionId::Reshard(id),
            None => OperatorConnectionId::Numbered(self.connection),
        }
    }

    /// Returns the commands that carry out a step on a Sentinel.
    pub(crate) fn for_sentinel(
        plan: &Plan,
        sentinel: InstanceId,
        command: SentinelCommand,
    ) -> impl Iterator<Item = OperatorCommand> + use<> {
        let service = plan.sentinel_service();
        let mut commands =
            vec![command.words(service, |addr| addresses::host_and_port(plan, addr))];

        // The new entry lacks the credentials and command names of the old one.
        if matches!(command, SentinelCommand::Monitor(..)) {
            let set = |option: &str| {
                ["SENTINEL", "SET", service, option]
                    .map(str::to_owned)
                    .to_vec()
            };
            if plan.nodes.iter().any(|node| node.config.requirepass) {
                commands.push([set("auth-pass"), vec![plan.shared_password().to_owned()]].concat());
            }
            for (name, value) in plan.real.settings_of(sentinel) {
                if let Some(option @ ("auth-pass" | "auth-user" | "rename-command")) =
                    name.strip_prefix("sentinel ")
                {
                    // The first word is the primary's name, which `set` already has.
                    let arguments = split_config_line(value).into_iter().flatten().skip(1);
                    commands.push(set(option).into_iter().chain(arguments).collect());
                }
            }
        }

        let source = OperatorCommandSource::Sentinel(command);
        commands
            .into_iter()
            .map(move |words| OperatorCommand::new(source, words))
    }

    /// Updates the IDs of cluster nodes that have lost their volumes or were reset.
    /// `CLUSTER FORGET` gets a node's previous ID, and any other command its current one.
    pub(crate) fn update_node_ids(
        &mut self,
        ids: &ClusterIds,
        incarnation_of: impl Fn(NodeId) -> u32,
    ) {
        let forgets = self
            .words
            .get(1)
            .is_some_and(|word| word.eq_ignore_ascii_case("FORGET"));
        for word in &mut self.words {
            if let Some(node) = ids.node(word)
                && let history = ids.history(node, incarnation_of(node))
                && let Some(id) = history.take(1 + usize::from(forgets)).last()
            {
                *word = id;
            }
        }
    }

    /// Returns whether it is a `CLIENT PAUSE` that would also hold back the observer's `INFO`.
    fn pauses_all_clients(&self) -> bool {
        let is = |index: usize, word: &str| {
            self.words
                .get(index)
                .is_some_and(|given| given.eq_ignore_ascii_case(word))
        };
        is(0, "CLIENT") && is(1, "PAUSE") && !is(3, "WRITE")
    }

    /// Records the reply of the server `id` to this command.
    pub(crate) fn record_reply(
        &self,
        plan: &Plan,
        id: InstanceId,
        observer: &ProcessObserver,
        reply: &Resp,
        context: &mut Context<'_>,
    ) {
        match (self.source, id) {
            (OperatorCommandSource::Modelled(kind), InstanceId::Node(node)) => {
                record_node_reply(plan, node, observer, kind, reply, context);
            }
            (OperatorCommandSource::Reshard(_, request), InstanceId::Node(node)) => {
                record_node_reply(plan, node, observer, request.kind(), reply, context);
            }
            (OperatorCommandSource::Sentinel(command), InstanceId::Sentinel(by)) => {
                record_sentinel_reply(plan, by, observer, command, reply, context);
            }
            (OperatorCommandSource::Raw(number), _) => {
                record_raw_reply(plan, number, reply, context)
            }
            (
                OperatorCommandSource::Modelled(_) | OperatorCommandSource::Reshard(..),
                InstanceId::Sentinel(_),
            )
            | (OperatorCommandSource::Sentinel(_), InstanceId::Node(_)) => {}
        }
    }
}

/// The operator's connections to a server's current process, by number.
pub(crate) struct OperatorConnections {
    open: BTreeMap<OperatorConnectionId, AdminConnection<OperatorCommand>>,
    readers: BTreeMap<OperatorConnectionId, InterventionReader>,
    /// The keys that the server has listed last for each resharding.
    pub(crate) listed_keys: BTreeMap<ReshardingId, Vec<Vec<u8>>>,
}

impl OperatorConnections {
    pub(crate) fn new(server: &RealServerInstance) -> OperatorConnections {
        let mut first = server.admin_connection();
        first.stays_open = server.node().is_some();
        OperatorConnections {
            open: BTreeMap::from([(OperatorConnectionId::Numbered(0), first)]),
            listed_keys: BTreeMap::new(),
            readers: BTreeMap::new(),
        }
    }

    /// Returns the connection that has this socket, after its number.
    fn find(
        &mut self,
        socket: FileId,
    ) -> Option<(&OperatorConnectionId, &mut AdminConnection<OperatorCommand>)> {
        self.open
            .iter_mut()
            .find(|(_, connection)| connection.socket == Some(socket))
    }

    pub(crate) fn owns(&self, socket: FileId) -> bool {
        self.open
            .values()
            .any(|connection| connection.socket == Some(socket))
    }

    /// Sends a command, if the server runs. Before a pause of all clients, it exempts the `observer`.
    pub(crate) fn send(
        &mut self,
        command: OperatorCommand,
        observer: &mut ProcessObserver,
        server: &mut RealServerInstance,
    ) {
        let connection = self
            .open
            .entry(command.connection_id())
            .or_insert_with(|| server.admin_connection());
        let Some(kernel) = server.kernel_mut() else {
            return;
        };
        if command.pauses_all_clients() {
            observer.connection.set_exempt_from_pauses(true);
            observer.flush(&mut kernel.files);
        }
        let words = command.words.iter().map(|word| word.as_bytes().to_vec());
        let arguments: Vec<Vec<u8>> = words.chain(command.keys.iter().cloned()).collect();
        connection.send(&arguments, command);
        connection.flush(&mut kernel.files);
    }

    pub(crate) fn begin_turn(&mut self, now: Time) {
        for connection in self.open.values_mut() {
            connection.begin_turn(now);
        }
    }

    /// Delivers the commands that have waited for the server to listen.
    pub(crate) fn flush(&mut self, files: &mut OpenFileTable) {
        for connection in self.open.values_mut() {
            connection.flush(files);
        }
    }

    /// Takes bytes from the server and returns the replies that they complete.
    pub(crate) fn receive(
        &mut self,
        socket: FileId,
        bytes: &[u8],
    ) -> Result<Vec<(OperatorCommand, Resp)>, String> {
        self.find(socket)
            .map_or(Ok(Vec::new()), |(_, connection)| connection.receive(bytes))
    }

    /// Returns a reply without a request, after the number of its connection.
    pub(crate) fn take_surplus(&mut self, socket: FileId) -> Option<(u8, SurplusReply)> {
        let (number, connection) = self.find(socket)?;
        Some((number.for_checks(), connection.take_surplus()?))
    }

    /// Returns the annotations for the interventions that a reply proves.
    pub(crate) fn annotate(&mut self, command: &OperatorCommand, reply: &Resp) -> Vec<Effect> {
        let evidence = match reply {
            Resp::Simple(text) if text == "QUEUED" => ExecutionEvidence::Queued,
            Resp::Error(_) | Resp::Nil | Resp::Int(0) => ExecutionEvidence::NoEffect,
            Resp::Simple(_) | Resp::Int(_) | Resp::Bulk(_) | Resp::Array(_) => {
                ExecutionEvidence::Executed
            }
        };
        let reader = self.readers.entry(command.connection_id()).or_default();
        let found = reader.read(command.words.iter().map(String::as_bytes), evidence);
        let annotations = found.into_iter().map(Annotation::Intervention);
        annotations.map(Effect::Annotate).collect()
    }

    /// Forgets a connection that the server has closed, and returns its number.
    pub(crate) fn disconnect(&mut self, socket: FileId, now: Time) -> Option<OperatorConnectionId> {
        let (number, connection) = self.find(socket)?;
        connection.on_closed(now);
        Some(*number)
    }
}

/// Records a node's reply to a command that the model knows.
fn record_node_reply(
    plan: &Plan,
    node: NodeId,
    observer: &ProcessObserver,
    command: CommandKind,
    frame: &Resp,
    context: &mut Context<'_>,
) {
    let reply = translate(plan, command, frame, observer.replication_status(), context)
        .unwrap_or(Reply::Ok);
    if let (Reply::Error(ErrorKind::Other), Resp::Error(error)) = (reply, frame) {
        let text = format!(
            "(the reply to the operator's {} is -{error})",
            command.name()
        );
        context.effects.push(Effect::Log { text, hashed: true });
    }

    let event = ServerEvent::Operator {
        command,
        reply,
        claim: observer
            .status()
            .and_then(|status| status.claimed_slots(node)),
    };
    context
        .effects
        .push(Effect::Record(Event::Node(node, event)));
}

/// Records a Sentinel's reply if it is an error. The log shows the effects of other replies.
fn record_sentinel_reply(
    plan: &Plan,
    by: SentinelId,
    observer: &ProcessObserver,
    command: SentinelCommand,
    reply: &Resp,
    context: &mut Context<'_>,
) {
    let Resp::Error(error) = reply else {
        return;
    };
    let name = CommandKind::Sentinel.name();
    let text = format!("(the reply to the operator's {name} is -{error})");
    context.effects.push(Effect::Log { text, hashed: true });
    context.effects.push(match sentinel_refusal(error) {
        Some(what) => Effect::Record(Event::Sentinel {
            by,
            what,
            about: InstanceId::Sentinel(by),
            epoch: observer.sentinel_epoch,
        }),
        None => Effect::SentinelError(command, to_printable_line(plan, error)),
    });
}

/// Turns a server's text into one short line, with node names in place of addresses.
pub(super) fn to_printable_line(plan: &Plan, text: &str) -> String {
    let line = addresses::with_names(plan, &mask_secrets(text)).replace(is_unprintable, " ");
    truncate(&line, 400)
}

fn record_raw_reply(plan: &Plan, number: u32, reply: &Resp, context: &mut Context<'_>) {
    let command = &plan.real.commands[number as usize];
    let text = format!(
        "(the reply to the operator's {command} is {})",
        to_printable_line(plan, &reply.json().to_string())
    );
    // Some replies, such as that of `INFO`, have figures of the real machine.
    context.effects.push(Effect::Log {
        text,
        hashed: false,
    });
    let error = if let Resp::Error(error) = reply {
        Some(to_printable_line(plan, error))
    } else {
        None
    };
    let reply = RawCommandReply {
        at: context.now,
        command: number,
        error,
    };
    context.effects.push(Effect::Replied(reply));
}

/// Returns the event for a Sentinel's error, if the model has one with the same first two words.
fn sentinel_refusal(error: &str) -> Option<SentinelEvent> {
    let refusals = [
        SentinelEvent::RefusedInProgress,
        SentinelEvent::RefusedNoGoodReplica,
        SentinelEvent::RefusedDuplicate,
        SentinelEvent::RefusedNoSuchName,
    ];
    refusals.into_iter().find(|refusal| {
        let words = refusal.name()[1..].split(' ');
        words.take(2).eq(error.split(' ').take(2))
    })
}
