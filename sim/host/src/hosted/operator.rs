//! Handles replies to admin commands, and verifies each `WAIT` by reading its key from the nodes.
//!
//! A replica with a bug can acknowledge an offset that it has not applied, so offsets cannot confirm
//! a `WAIT`. Each node is instead asked for the key of the connection's last `SET`. The kernel
//! serves the observer first, so even a stopped process answers with its data of that moment.

use rebound_engine::Time;
use rebound_sim::inspection::{RawCommandReply, WaitReply};
use rebound_sim::real::{Context, Effect};
use rebound_sim::scenario::{is_unprintable, quoted, truncate};
use rebound_sim::sentinel::{InstanceId, SentinelCommand, SentinelEvent};
use rebound_sim::trace::Event;
use rebound_sim::valkey::{CommandKind, NodeId};

use super::addresses;
use super::deployment::RealServerDeployment;
use super::server::StatusQueryKind;
use crate::info;
use crate::reply::Resp;

/// The part of a scenario that a command comes from.
#[derive(Copy, Clone, Debug)]
pub(super) enum OperatorCommandSource {
    /// A `command` step on a node.
    Modelled(CommandKind),
    /// A `command` step on a Sentinel.
    Sentinel(SentinelCommand),
    /// A `send` step, with the command's index in the plan.
    Raw(u32),
}

/// The meaning of a command for `WAIT`.
#[derive(Clone, Debug, PartialEq, Eq)]
enum CommandEffectOnWait {
    /// An unconditional `SET` of a key to a value.
    Set(String, String),
    /// `WAIT`, or a script that returns its result.
    Wait,
    Select(String),
    Exec,
    /// `MULTI` or `DISCARD`, after which nothing is queued.
    ClearsQueue,
    Reset,
    None,
}

/// A command that awaits its reply on the operator's connection.
#[derive(Clone, Debug)]
pub(super) struct InFlightOperatorCommand {
    origin: OperatorCommandSource,
    role: CommandEffectOnWait,
}

impl InFlightOperatorCommand {
    pub(super) fn new(
        words: &[impl AsRef<str>],
        origin: OperatorCommandSource,
    ) -> InFlightOperatorCommand {
        let words: Vec<&str> = words.iter().map(AsRef::as_ref).collect();
        let name = words.first().copied().unwrap_or_default();
        let arguments = words.get(1..).unwrap_or_default();
        let role = match (&*name.to_ascii_uppercase(), arguments) {
            ("SET", [key, value]) => {
                CommandEffectOnWait::Set((*key).to_owned(), (*value).to_owned())
            }
            ("WAIT", _) => CommandEffectOnWait::Wait,
            ("EVAL" | "EVAL_RO", [script, ..]) if returns_wait(script) => CommandEffectOnWait::Wait,
            ("SELECT", [database]) => CommandEffectOnWait::Select((*database).to_owned()),
            ("EXEC", _) => CommandEffectOnWait::Exec,
            ("MULTI" | "DISCARD", _) => CommandEffectOnWait::ClearsQueue,
            ("RESET", _) => CommandEffectOnWait::Reset,
            _ => CommandEffectOnWait::None,
        };
        InFlightOperatorCommand { origin, role }
    }
}

/// Returns whether a command is a `CLIENT PAUSE` that would also hold back the observer's `INFO`.
pub(super) fn pauses_all_clients(words: &[impl AsRef<str>]) -> bool {
    let is = |index: usize, word: &str| {
        words
            .get(index)
            .is_some_and(|own| own.as_ref().eq_ignore_ascii_case(word))
    };
    is(0, "CLIENT") && is(1, "PAUSE") && !is(3, "WRITE")
}

/// Returns whether a script's only `return` is its last statement and returns the result of `WAIT`.
fn returns_wait(script: &str) -> bool {
    let mut script = script.to_ascii_lowercase();
    script.retain(|c| !c.is_whitespace() && !"'\";".contains(c));
    let [_, result] = script.split("return").collect::<Vec<_>>()[..] else {
        return false;
    };
    result.split_once("(wait,").is_some_and(|(function, rest)| {
        matches!(
            function,
            "redis.call" | "redis.pcall" | "server.call" | "server.pcall"
        ) && rest.find(')').is_some_and(|end| end + 1 == rest.len())
    })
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

/// An acknowledged `SET`.
#[derive(Clone, Debug, PartialEq, Eq)]
struct AckedSetCommand {
    /// `None` for the initial database.
    database: Option<String>,
    key: String,
    value: String,
    at: Time,
}

/// The state of the operator's connection that decides what a `WAIT` covers.
#[derive(Debug, Default)]
pub(super) struct WaitCommandContext {
    database: Option<String>,
    last_set: Option<AckedSetCommand>,
    queued: Vec<CommandEffectOnWait>,
}

impl WaitCommandContext {
    /// Handles a reply. Returns the count of each `WAIT` in it, with the write that it covers.
    fn reply(
        &mut self,
        now: Time,
        role: CommandEffectOnWait,
        reply: &Resp,
    ) -> Vec<(u32, AckedSetCommand)> {
        if matches!(reply, Resp::Simple(status) if status == "QUEUED") {
            self.queued.push(role);
            return Vec::new();
        }
        // A transaction's writes are replicated at its end, so a `WAIT` inside does not cover them.
        let covered = self.last_set.clone();
        let roles = if role == CommandEffectOnWait::Exec {
            let replies = reply.items().unwrap_or_default();
            self.queued.drain(..).zip(replies).collect()
        } else {
            vec![(role, reply)]
        };
        let mut waits = Vec::new();
        for (role, reply) in roles {
            match (role, reply) {
                (CommandEffectOnWait::Set(key, value), Resp::Simple(_)) => {
                    let database = self.database.clone();
                    self.last_set = Some(AckedSetCommand {
                        database,
                        key,
                        value,
                        at: now,
                    });
                }
                (CommandEffectOnWait::Wait, Resp::Int(count @ 1..)) => {
                    let count = u32::try_from(*count).unwrap_or(u32::MAX);
                    waits.extend(covered.clone().map(|set| (count, set)));
                }
                (CommandEffectOnWait::Select(database), Resp::Simple(_)) => {
                    self.database = Some(database)
                }
                (CommandEffectOnWait::ClearsQueue, Resp::Simple(_)) => self.queued.clear(),
                (CommandEffectOnWait::Reset, Resp::Simple(_)) => {
                    *self = WaitCommandContext::default()
                }
                _ => {}
            }
        }
        waits
    }
}

/// A `WAIT` whose write the nodes have been asked for.
#[derive(Debug)]
pub(super) struct PendingWaitReplyCheck {
    pub(super) primary: NodeId,
    pub(super) reply: WaitReply,
    value: String,
}

impl PendingWaitReplyCheck {
    /// Handles a node's reply to `GET` or `INFO`. An error proves nothing about a replica.
    pub(super) fn answer(&mut self, node: NodeId, reply: &Resp) {
        let has_value = if let Some((_, wanted)) = self.reply.by_offset {
            let text = reply.text().unwrap_or_default();
            let offset = info::fields(&text).remove("master_repl_offset");
            offset
                .and_then(|offset| offset.parse().ok())
                .is_none_or(|offset: u64| offset >= wanted)
        } else {
            matches!(reply, Resp::Bulk(bytes) if bytes == self.value.as_bytes())
        };
        if node == self.primary && has_value {
            self.reply.lacking.retain(|lacking| *lacking != node);
        } else if node != self.primary && !has_value && !matches!(reply, Resp::Error(_)) {
            self.reply.lacking.push(node);
        }
    }
}

impl RealServerDeployment {
    pub(super) fn handle_operator_reply(
        &mut self,
        index: usize,
        command: InFlightOperatorCommand,
        reply: &Resp,
        context: &mut Context<'_>,
    ) {
        match command.origin {
            OperatorCommandSource::Modelled(kind) => {
                self.operator_reply(index, kind, reply, context)
            }
            OperatorCommandSource::Sentinel(sent) => {
                self.sentinel_reply(index, sent, reply, context)
            }
            OperatorCommandSource::Raw(number) => self.raw_reply(number, reply, context),
        }
        let server = &mut self.servers[index];
        if let (InstanceId::Node(node), Some(process)) = (server.party, &mut server.process)
            && self.plan.checks.overstated_wait.enabled
        {
            for (replicas, set) in process.session.reply(context.now, command.role, reply) {
                self.probe(node, replicas, set, context);
            }
        }
    }

    /// Records a Sentinel's reply if it is an error. The log shows the effects of other replies.
    fn sentinel_reply(
        &self,
        index: usize,
        command: SentinelCommand,
        reply: &Resp,
        context: &mut Context<'_>,
    ) {
        let server = &self.servers[index];
        let (InstanceId::Sentinel(by), Some(process), Resp::Error(error)) =
            (server.party, &server.process, reply)
        else {
            return;
        };
        let name = CommandKind::Sentinel.name();
        let text = format!("(the reply to the operator's {name} is -{error})");
        context.effects.push(Effect::Log { text, hashed: true });
        context.effects.push(match sentinel_refusal(error) {
            Some(what) => Effect::Record(Event::Sentinel {
                by,
                what,
                about: server.party,
                epoch: process.epoch,
            }),
            None => Effect::SentinelError(command, self.printable(error)),
        });
    }

    /// Turns a server's text into one short line, with node names in place of addresses.
    fn printable(&self, text: &str) -> String {
        let line = addresses::with_names(&self.plan, text).replace(is_unprintable, " ");
        truncate(&line, 400)
    }

    fn raw_reply(&self, number: u32, reply: &Resp, context: &mut Context<'_>) {
        let command = &self.plan.real.commands[number as usize];
        let text = format!(
            "(the reply to the operator's {command} is {})",
            self.printable(&reply.json().to_string())
        );
        // Some replies, such as that of `INFO`, have figures of the real machine.
        context.effects.push(Effect::Log {
            text,
            hashed: false,
        });
        let error = if let Resp::Error(error) = reply {
            Some(self.printable(error))
        } else {
            None
        };
        let reply = RawCommandReply::new(context.now, number, error);
        context.effects.push(Effect::Replied(reply));
    }

    /// Asks the other nodes for their offsets, to verify a `reply` that has `by_offset`.
    pub(super) fn probe_offsets(
        &mut self,
        primary: NodeId,
        mut reply: WaitReply,
        context: &mut Context<'_>,
    ) {
        let purpose = StatusQueryKind::WaitProbe(self.waits.len());
        let nodes = (0..)
            .map(NodeId)
            .zip(&mut self.servers[..self.plan.nodes.len()]);
        for (node, server) in nodes.filter(|(node, _)| *node != primary) {
            let Some(process) = &mut server.process else {
                reply.lacking.push(node);
                continue;
            };
            process.observer.send(&["INFO", "replication"], purpose);
            process.observer.flush(&mut process.machine.files);
            context.effects.push(Effect::Wake(server.party));
        }
        self.waits.push(PendingWaitReplyCheck {
            primary,
            reply,
            value: String::new(),
        });
    }

    /// Asks every node for the key of `set`.
    fn probe(
        &mut self,
        primary: NodeId,
        replicas: u32,
        set: AckedSetCommand,
        context: &mut Context<'_>,
    ) {
        let mut reply = WaitReply::new(context.now, replicas, quoted(&set.key), set.at);
        // Nothing is concluded until the primary confirms that the value is current.
        reply.lacking.push(primary);
        let purpose = StatusQueryKind::WaitProbe(self.waits.len());
        for (node, server) in (0..)
            .map(NodeId)
            .zip(&mut self.servers[..self.plan.nodes.len()])
        {
            let Some(process) = &mut server.process else {
                reply.lacking.push(node);
                continue;
            };
            let observer = &mut process.observer;
            observer.set_exempt_from_pauses(false);
            if self.plan.cluster.is_some() {
                observer.send(&["READONLY"], StatusQueryKind::Ignored);
            }
            let database = set.database.as_deref().unwrap_or("0");
            observer.send(&["SELECT", database], StatusQueryKind::Ignored);
            observer.send(&["GET", &set.key], purpose);
            observer.send(&["SELECT", "0"], StatusQueryKind::Ignored);
            observer.flush(&mut process.machine.files);
            context.effects.push(Effect::Wake(server.party));
        }
        let value = set.value;
        self.waits.push(PendingWaitReplyCheck {
            primary,
            reply,
            value,
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_script_counts_only_if_it_returns_the_result_of_wait() {
        assert!(returns_wait("return redis.call('WAIT', 1, 0)"));
        assert!(returns_wait(
            "#!lua\nredis.call('ping'); return server.pcall(\"wait\",'1','0');"
        ));
        assert!(!returns_wait("redis.call('wait', 1, 0) return 1"));
        assert!(!returns_wait("return redis.call('wait', 1, 0) + 1"));
        assert!(!returns_wait(
            "if a then return 1 end return redis.call('wait', 1, 0)"
        ));
    }

    #[test]
    fn a_wait_in_a_transaction_covers_only_earlier_writes() {
        let mut session = WaitCommandContext::default();
        let mut run = |line: &str, reply: Resp| {
            let words: Vec<&str> = line.split(' ').collect();
            let role = InFlightOperatorCommand::new(&words, OperatorCommandSource::Raw(0)).role;
            let waits = session.reply(Time(1), role, &reply).into_iter();
            waits
                .map(|(count, set)| format!("{count} {}", set.key))
                .collect::<Vec<_>>()
        };
        let status = |text: &str| Resp::Simple(text.to_owned());
        assert!(run("WAIT 1 0", Resp::Int(1)).is_empty());
        run("SET before x", status("OK"));
        run("SET refused x", Resp::Error("OOM".to_owned()));
        run("MULTI", status("OK"));
        run("SET inside x", status("QUEUED"));
        run("WAIT 1 0", status("QUEUED"));
        let replies = Resp::Array(vec![status("OK"), Resp::Int(2)]);
        assert_eq!(run("EXEC", replies), ["2 before"]);
        assert_eq!(run("WAIT 1 0", Resp::Int(1)), ["1 inside"]);
    }
}
