//! The `overstated-wait` check, which verifies each `WAIT` by reading its key from the nodes.
//!
//! A replica with a bug can acknowledge an offset that it has not applied, so offsets cannot confirm
//! a `WAIT`. Each node is instead asked for the key of the connection's last `SET`. The kernel
//! serves the observer first, so even a stopped process answers with its data of that moment.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use rebound_engine::Time;
use rebound_formats::info;
use rebound_sim::inspection::WaitReply;
use rebound_sim::real::{Context, Effect, FinalNodeState};
use rebound_sim::scenario::{Plan, quoted};
use rebound_sim::valkey::NodeId;

use crate::hosted::launch::RealServers;
use crate::hosted::observe::{ObserverQuery, Observers, ProcessObserver};
use crate::hosted::relay::OperatorCommand;
use crate::reply::Resp;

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

impl CommandEffectOnWait {
    fn of(words: &[impl AsRef<str>]) -> CommandEffectOnWait {
        let words: Vec<&str> = words.iter().map(AsRef::as_ref).collect();
        let name = words.first().copied().unwrap_or_default();
        let arguments = words.get(1..).unwrap_or_default();
        match (&*name.to_ascii_uppercase(), arguments) {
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
        }
    }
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
struct WaitCommandContext {
    database: Option<String>,
    last_set: Option<AckedSetCommand>,
    queued: Vec<CommandEffectOnWait>,
}

impl WaitCommandContext {
    /// Handles a reply. Returns the count of each `WAIT` in it, with the write that it covers.
    fn on_reply(
        &mut self,
        now: Time,
        effect: CommandEffectOnWait,
        reply: &Resp,
    ) -> Vec<(u32, AckedSetCommand)> {
        if matches!(reply, Resp::Simple(status) if status == "QUEUED") {
            self.queued.push(effect);
            return Vec::new();
        }

        // A transaction's writes are replicated at its end, so a `WAIT` inside does not cover them.
        let covered = self.last_set.clone();
        let effects = if effect == CommandEffectOnWait::Exec {
            let replies = reply.items().unwrap_or_default();
            self.queued.drain(..).zip(replies).collect()
        } else {
            vec![(effect, reply)]
        };

        let mut waits = Vec::new();
        for (effect, reply) in effects {
            match (effect, reply) {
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
                    if let Some(set) = &covered {
                        waits.push((count, set.clone()));
                    }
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
struct PendingWaitReplyCheck {
    primary: NodeId,
    reply: WaitReply,
    value: String,
}

impl PendingWaitReplyCheck {
    /// Handles a node's reply to `GET` or `INFO`. An error proves nothing about a replica.
    fn on_reply(&mut self, node: NodeId, reply: &Resp) {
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

/// The `WAIT` commands of one run.
pub(super) struct WaitChecks {
    plan: Arc<Plan>,
    /// The state of the operator's connections, by server and number.
    sessions: BTreeMap<(usize, u8), WaitCommandContext>,
    pending: Vec<PendingWaitReplyCheck>,
}

impl WaitChecks {
    pub(super) fn new(plan: &Arc<Plan>) -> WaitChecks {
        WaitChecks {
            plan: Arc::clone(plan),
            sessions: BTreeMap::new(),
            pending: Vec::new(),
        }
    }

    /// Forgets what the operator has sent to the server at `index`, on connections that have ended.
    pub(super) fn end_sessions(&mut self, index: usize, connections: RangeInclusive<u8>) {
        self.sessions
            .retain(|(server, number), _| *server != index || !connections.contains(number));
    }

    /// Handles a node's reply to the operator. For each `WAIT` in it, asks every node for the key of
    /// the `SET` that it covers.
    pub(super) fn on_operator_reply(
        &mut self,
        servers: &mut RealServers,
        observers: &mut Observers,
        primary: NodeId,
        command: &OperatorCommand,
        reply: &Resp,
        context: &mut Context<'_>,
    ) {
        if !self.plan.checks.overstated_wait.enabled {
            return;
        }

        let is_cluster = self.plan.cluster.is_some();
        let session = self
            .sessions
            .entry((primary.0.into(), command.connection))
            .or_default();
        let waits = session.on_reply(context.now, CommandEffectOnWait::of(&command.words), reply);

        for (replicas, set) in waits {
            let mut reply = WaitReply::new(context.now, replicas, quoted(&set.key), set.at);
            // Nothing is concluded until the primary confirms that the value is current.
            reply.lacking.push(primary);
            let check = PendingWaitReplyCheck {
                primary,
                reply,
                value: set.value,
            };

            let read_key = |observer: &mut ProcessObserver, purpose| {
                // An exempt observer is in `MONITOR` mode, and cannot read keys.
                observer.connection.set_exempt_from_pauses(false);
                if is_cluster {
                    observer.send(&["READONLY"], ObserverQuery::Ignored);
                }
                let database = set.database.as_deref().unwrap_or("0");
                observer.send(&["SELECT", database], ObserverQuery::Ignored);
                observer.send(&["GET", &set.key], purpose);
                observer.send(&["SELECT", "0"], ObserverQuery::Ignored);
            };
            self.probe(servers, observers, check, read_key, context.effects);
        }
    }

    /// Asks the other nodes for their offsets, to verify a `reply` that has `by_offset`.
    pub(super) fn probe_offsets(
        &mut self,
        servers: &mut RealServers,
        observers: &mut Observers,
        primary: NodeId,
        reply: WaitReply,
        effects: &mut Vec<Effect>,
    ) {
        let check = PendingWaitReplyCheck {
            primary,
            reply,
            value: String::new(),
        };
        let read_offset = |observer: &mut ProcessObserver, purpose| {
            observer.send(&["INFO", "replication"], purpose);
        };
        self.probe(servers, observers, check, read_offset, effects);
    }

    /// Sends the nodes the queries that `queue` writes. A dead node lacks the write.
    fn probe(
        &mut self,
        servers: &mut RealServers,
        observers: &mut Observers,
        mut check: PendingWaitReplyCheck,
        queue: impl Fn(&mut ProcessObserver, ObserverQuery),
        effects: &mut Vec<Effect>,
    ) {
        let purpose = ObserverQuery::WaitProbe(self.pending.len());
        for (index, node) in (0..self.plan.nodes.len()).zip((0..).map(NodeId)) {
            // The primary's own offset is the one that the others are compared with.
            if node == check.primary && check.reply.by_offset.is_some() {
                continue;
            }
            let Some(kernel) = servers[index].kernel_mut() else {
                check.reply.lacking.push(node);
                continue;
            };
            queue(&mut observers[index], purpose);
            observers[index].flush(&mut kernel.files);
            effects.push(Effect::Wake(servers[index].id));
        }
        self.pending.push(check);
    }

    /// Handles a node's reply to [`ObserverQuery::WaitProbe`].
    pub(super) fn on_probe_reply(&mut self, probe: usize, node: NodeId, reply: &Resp) {
        self.pending[probe].on_reply(node, reply);
    }

    /// Gives each node the `WAIT` replies that it has sent.
    pub(super) fn hand_over_replies(&mut self, finals: &mut [FinalNodeState]) {
        for check in self.pending.drain(..) {
            let state = &mut finals[usize::from(check.primary.0)];
            state.inspection.waits.push(check.reply);
        }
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
            let effect = CommandEffectOnWait::of(&words);
            let waits = session.on_reply(Time(1), effect, &reply).into_iter();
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
