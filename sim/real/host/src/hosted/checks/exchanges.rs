//! Records the replies to the operator and to `exercise`, and the replication streams. Reports
//! internal errors among the replies.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use rebound_engine::Time;
use rebound_kernel::FileId;
use rebound_net::HostId;
use rebound_sim::real::{Context, Effect, FinalNodeState};
use rebound_sim::results::Cause;
use rebound_sim::scenario::{Plan, is_unprintable, truncate};
use rebound_sim::text::mask_secrets;
use rebound_sim::trace::{CommandExchange, ExchangeOutcome, RecordedReply, ReplicatedCommand};
use rebound_sim::valkey::NodeId;
use xxhash_rust::xxh3::Xxh3Default;

use super::blocked::BlockedClientCheck;
use super::safety::BUS_SIGNATURE;
use super::streams::{ReplicationStreamReader, granted_replication_id, join_start};
use crate::hosted::launch::{RealServerInstance, RealServers};
use crate::hosted::observe::{Observers, ProcessObserver};
use crate::hosted::relay::Relay;
use crate::reply::Resp;

/// The most exchanges of one run that are kept. Later replies are still judged.
const MAX_EXCHANGES: usize = 20_000;
/// The most characters of a command or a reply that are quoted.
const QUOTED_CHARS: usize = 120;
/// The longest text that is kept whole. `INFO everything` fits.
const MAX_KEPT_TEXT: usize = 64 << 10;

/// The phrases with which an error blames the server, and not the request or the server's state.
const INTERNAL_ERRORS: [&str; 6] = [
    "internal error",
    "unexpected error",
    "unknown error",
    "should not happen",
    "should never",
    "assertion",
];

/// One of Rebound's connections to a server.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum ExchangeConnection {
    Operator(u8),
    Exercise(usize),
}

/// A command that awaits its reply.
struct OpenExchange {
    /// Its place among the recorded exchanges, which may be beyond their limit.
    position: usize,
    name: String,
    is_unordered: bool,
}

/// The exchanges of one run.
pub(crate) struct ExchangeRecorder {
    plan: Arc<Plan>,
    is_recording: bool,
    pub(crate) exchanges: Vec<CommandExchange>,
    open: BTreeMap<(usize, ExchangeConnection), VecDeque<OpenExchange>>,
    /// The bytes that have reached each server in the scenario, except on the cluster bus.
    received_bytes: Vec<u64>,
    /// The commands for which an internal error has been reported.
    reported_commands: BTreeSet<String>,
    links: BTreeMap<FileId, ReplicationStreamReader>,
    pub(crate) streams: BTreeMap<(HostId, HostId), Vec<ReplicatedCommand>>,
    /// By the index of the server.
    pub(crate) blocked: Vec<BlockedClientCheck>,
}

pub(crate) fn digest(value: impl Hash) -> u64 {
    let mut hasher = Xxh3Default::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// Returns a bulk string without its secrets, if it consists of lines and is not too long to keep.
pub(crate) fn text_with_lines(bytes: &[u8]) -> Option<String> {
    (bytes.ends_with(b"\n") && bytes.len() <= MAX_KEPT_TEXT)
        .then(|| mask_secrets(&String::from_utf8_lossy(bytes)).into_owned())
}

fn reply_digest(reply: &Resp, is_unordered: bool) -> u64 {
    match reply.items() {
        Some(items) if is_unordered => items.iter().map(digest).fold(0, u64::wrapping_add),
        Some(_) | None => digest(reply),
    }
}

fn role_digest(server: &RealServerInstance, observer: &ProcessObserver) -> u64 {
    digest(observer.status().zip(server.node()).map(|(status, node)| {
        let is_ok = status.cluster.as_ref().map(|cluster| cluster.ok);
        let slots = status.member(node).map(|member| &member.slots);
        (observer.is_primary(), is_ok, slots)
    }))
}

pub(super) fn quote(text: &str) -> String {
    truncate(&mask_secrets(text), QUOTED_CHARS).replace(is_unprintable, " ")
}

/// Returns an error in `reply` that has one of [`INTERNAL_ERRORS`].
pub(crate) fn internal_error<'a>(command: &str, reply: &'a Resp) -> Option<&'a str> {
    let Resp::Error(error) = reply else {
        return reply
            .items()?
            .iter()
            .find_map(|item| internal_error(command, item));
    };
    // A script's errors are its author's, and the server echoes arguments in quotes.
    let own_words = error.split('\'').next()?.to_ascii_lowercase();
    let is_internal = INTERNAL_ERRORS
        .iter()
        .any(|phrase| own_words.contains(phrase));
    let may_be_users = ["EVAL", "FCALL", "DEBUG"]
        .iter()
        .any(|name| command.starts_with(name));
    (is_internal && !may_be_users && !error.contains("script:")).then_some(error)
}

/// Returns whether `reply` has an error that gives no reason, or that refers to the server's logs.
/// A fault such as a full disk can justify one, so only a baseline can show that it is wrong.
fn is_server_error(reply: &Resp) -> bool {
    let Resp::Error(error) = reply else {
        return reply
            .items()
            .is_some_and(|items| items.iter().any(is_server_error));
    };
    error == "ERR" || error.split([' ', '.']).any(|word| word == "logs")
}

impl ExchangeRecorder {
    pub(super) fn new(plan: &Arc<Plan>, server_count: usize) -> ExchangeRecorder {
        ExchangeRecorder {
            plan: Arc::clone(plan),
            // The steps' outcomes cover modelled commands, and the command table costs a process.
            is_recording: !(plan.real.commands.is_empty() && plan.real.exercises.is_empty()),
            exchanges: Vec::new(),
            open: BTreeMap::new(),
            received_bytes: vec![0; server_count],
            reported_commands: BTreeSet::new(),
            links: BTreeMap::new(),
            streams: BTreeMap::new(),
            blocked: (0..server_count)
                .map(|_| BlockedClientCheck::default())
                .collect(),
        }
    }

    /// Gives each node the commands for whose failure it has blamed itself.
    pub(super) fn hand_over_failures(&self, finals: &mut [FinalNodeState]) {
        for exchange in &self.exchanges {
            if let ExchangeOutcome::Answered(reply) = &exchange.outcome
                && let Some(node) = self.plan.node_at(exchange.host)
                && reply.is_server_error
            {
                finals[usize::from(node.0)]
                    .inspection
                    .failed_commands
                    .push(exchange.name.clone());
            }
        }
    }

    pub(super) fn on_bytes_arrived(&mut self, index: usize, bytes: &[u8]) {
        // Gossip goes to random peers, so it differs between almost any two builds.
        if !bytes.starts_with(BUS_SIGNATURE) {
            self.received_bytes[index] += bytes.len() as u64;
        }
    }

    /// Handles bytes that the server at `index` has written to a connection.
    pub(super) fn on_bytes_written(
        &mut self,
        index: usize,
        socket: FileId,
        relay: &Relay,
        bytes: &[u8],
        now: Time,
    ) {
        if self.is_recording && granted_replication_id(bytes).is_some() {
            self.links.entry(socket).or_default();
        }
        if let Some(reader) = self.links.get_mut(&socket)
            && let Some(replica) = relay.peer_of(socket)
        {
            let [from, to] = [index, replica].map(|node| self.plan.node_host(NodeId(node as u16)));
            let stream = self.streams.entry((from, to)).or_default();
            if stream.len() < MAX_EXCHANGES {
                reader.push(bytes);
                stream.extend(std::iter::from_fn(|| reader.next_command(now)));
            }
        }
    }

    /// Records a command that was sent to the server at `index`.
    pub(crate) fn on_sent(
        &mut self,
        servers: &RealServers,
        index: usize,
        connection: ExchangeConnection,
        words: &[impl AsRef<[u8]> + Hash],
        now: Time,
    ) {
        if !self.is_recording {
            return;
        }

        // Look the command up by its first two words, since it may be a subcommand.
        let texts = words
            .iter()
            .map(|word| String::from_utf8_lossy(word.as_ref()));
        let names: Vec<_> = texts
            .take(2)
            .map(|word| word.to_ascii_uppercase())
            .collect();
        let table = servers[index].binary.commands().unwrap_or_default();
        let found = table.find(&names);
        let name = found.map(|(name, _)| name).or(names.first());
        let name = quote(name.map_or("", String::as_str));
        let has = |flag| found.is_some_and(|(_, command)| command.has_flag(flag));
        let runs_others = has("@scripting") || name == "EXEC";
        // Redis 6.2 has the flag `sort_for_script` in place of the tip.
        let is_unordered = has("nondeterministic_output_order") || has("sort_for_script");

        let arguments: Vec<&[u8]> = words.iter().map(AsRef::as_ref).collect();
        self.blocked[index].on_sent(connection, &name, &arguments, has("write"), &table, now);

        // Beyond the limit, a command is not kept, but its reply is still checked.
        let queue = self.open.entry((index, connection)).or_default();
        queue.push_back(OpenExchange {
            position: self.exchanges.len(),
            name: name.clone(),
            is_unordered,
        });
        if self.exchanges.len() < MAX_EXCHANGES {
            self.exchanges.push(CommandExchange {
                host: self.plan.names().party_host(servers[index].id),
                sent_at: now,
                name,
                text: quote(&String::from_utf8_lossy(&join_start(words.iter()))),
                digest: digest((connection, words)),
                may_write: has("write") || runs_others,
                outcome: ExchangeOutcome::Disconnected,
            });
        }
    }

    /// Records the reply to the oldest open command of `connection`. An internal error is reported
    /// once for each command name.
    pub(crate) fn on_reply(
        &mut self,
        servers: &RealServers,
        observers: &mut Observers,
        index: usize,
        connection: ExchangeConnection,
        reply: &Resp,
        context: &mut Context<'_>,
    ) {
        let Some(open) = self
            .open
            .get_mut(&(index, connection))
            .and_then(VecDeque::pop_front)
        else {
            return;
        };
        self.blocked[index].on_reply(connection, reply, &mut observers[index], context.now);

        let server = &servers[index];
        let observer = &observers[index];
        if let Some(error) = internal_error(&open.name, reply)
            && self.reported_commands.insert(open.name.clone())
        {
            let why = format!(
                "{} answered {} with -{}.",
                server.quoted_name,
                open.name,
                quote(error)
            );
            context
                .effects
                .push(Effect::Violation(Cause::InternalError, why));
        }

        let Some(exchange) = self.exchanges.get_mut(open.position) else {
            return;
        };
        let error_code = if let Resp::Error(error) = reply {
            error.split(' ').next().map(str::to_owned)
        } else {
            None
        };
        let clock_ms = server.wall_clock(servers.clock, context.now).as_nanos() / 1_000_000;
        let replication = observer.replication_status();

        // `audit` uses the digests to decide whether the replies of two builds are comparable.
        exchange.outcome = ExchangeOutcome::Answered(RecordedReply {
            at: context.now,
            text: quote(&reply.json().to_string()),
            lines: if let Resp::Bulk(bytes) = reply {
                text_with_lines(bytes)
            } else {
                None
            },
            digest: reply_digest(reply, open.is_unordered),
            error_code,
            is_server_error: is_server_error(reply),
            role_digest: role_digest(server, observer),
            slots: observer
                .status()
                .zip(server.node())
                .and_then(|(status, node)| status.member(node))
                .map_or(Vec::new(), |member| member.slots.clone()),
            input_digest: digest((replication, clock_ms, self.received_bytes[index])),
        });
    }

    pub(crate) fn on_closed(&mut self, index: usize, connection: ExchangeConnection) {
        self.open.remove(&(index, connection));
        self.blocked[index].on_closed(connection);
    }

    pub(super) fn process_started(&mut self, index: usize) {
        self.open.retain(|(server, _), _| *server != index);
        self.blocked[index] = BlockedClientCheck::default();
    }

    /// Marks the command for which each connection waits. The final inspection may release it.
    pub(super) fn stop(&mut self, servers: &RealServers, observers: &Observers) {
        for ((index, _), queue) in std::mem::take(&mut self.open) {
            if let Some(first) = queue.front()
                && servers[index].is_running()
                && let Some(exchange) = self.exchanges.get_mut(first.position)
            {
                let role_digest = role_digest(&servers[index], &observers[index]);
                exchange.outcome = ExchangeOutcome::Unanswered { role_digest };
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_servers_own_words_make_an_error_internal() {
        for (text, is_internal) in [
            ("ERR Internal error: no such job", true),
            ("ERR syntax error", false),
            ("ERR unknown command 'internal error'", false),
            ("ERR user_script:1: assertion failed!", false),
        ] {
            let reply = Resp::Array(vec![Resp::Int(1), Resp::Error(text.to_owned())]);
            assert_eq!(
                internal_error("EXEC", &reply).is_some(),
                is_internal,
                "{text}"
            );
        }
    }
}
