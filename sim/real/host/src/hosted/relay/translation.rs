//! Translates the model's commands into RESP words, and RESP replies into the model's replies.

use rebound_engine::Time;
use rebound_sim::real::{Context, Effect};
use rebound_sim::scenario::request::request;
use rebound_sim::scenario::{Plan, escape};
use rebound_sim::text::mask_secrets;
use rebound_sim::trace::Annotation;
use rebound_sim::valkey::{
    AddressBook, Command, CommandKind, ErrorKind, Gate, GateVerdict, MessageId, NodeId,
    RedirectKind, ReplOp, ReplicationStatus, Reply, Script, StoredValue, shard_channel,
};

use crate::addresses;
use crate::reply::{Resp, answer, topology, write_of};

pub(super) fn can_write(command: Command) -> bool {
    if let Command::Module(kind, _) = command {
        return kind.may_change_data();
    }
    command == Command::Exec || to_repl_op(command).is_some()
}

/// Translates an error for an external client. Returns `None` if the error is the application's own,
/// and would occur without a failover too.
pub(super) fn translate_failover_error(
    plan: &Plan,
    sender: Option<NodeId>,
    text: &str,
    replication: ReplicationStatus,
) -> Option<Reply> {
    // Before 7.0, a script quotes the error of its command after its own position.
    let quoted = text
        .strip_prefix("ERR Error running script")
        .and_then(|rest| rest.split_once(": -"));
    let text = quoted.map_or(text, |(_, error)| error);
    let address = |host: &str, port| match host {
        // The client is to keep the host that it has dialled (`cluster-preferred-endpoint-type`).
        "" => sender.map(AddressBook::of),
        _ => addresses::lookup_with_port(plan, host, port),
    };
    let error = Resp::Error(text.to_owned());
    let reply = answer(CommandKind::Unknown, &error, replication, address).ok()?;
    let is_failover = verdict(reply) != GateVerdict::Passed
        || text.starts_with("UNBLOCKED force")
        || text.starts_with("EXECABORT");
    is_failover.then_some(reply)
}

/// Returns the change that a client's command makes if it succeeds.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "the clients send no other write"
)]
pub(super) fn to_repl_op(command: Command) -> Option<ReplOp> {
    match command {
        Command::Set(key, write) | Command::Script(Script::Set(write), key) => {
            Some(ReplOp::Set(key, write))
        }
        Command::Incr(key, write) => Some(ReplOp::Incr(key, write)),
        Command::Del(key, write) => Some(ReplOp::Del(key, write)),
        Command::LPush(key, write) => Some(ReplOp::LPush(key, write)),
        Command::BlPop { key, write, .. } => Some(ReplOp::LPop(key, write)),
        _ => None,
    }
}

/// Returns the words of a client's command at time `now`. A `PUBLISH` carries `message`.
pub(super) fn command_words(
    plan: &Plan,
    value_size: usize,
    now: Time,
    mut command: Command,
    message: MessageId,
) -> Option<Vec<String>> {
    // The model ends a pop without a timeout when the load ends, so that the run can settle.
    if let Command::BlPop {
        timeout_ms: timeout @ 0,
        ..
    } = &mut command
    {
        let left = plan.limits.load_until.nanos().saturating_sub(now.nanos());
        *timeout = (left / 1_000_000 + 1) as u32;
    }

    let mut words = request(command, plan.cluster.as_ref(), |addr| {
        addresses::host_and_port(plan, addr)
    })
    .ok()?;

    // The checks recognize a value or a message by its contents.
    if let Command::Script(Script::Set(write), _) = command {
        words[1] = "return redis.call('SET',KEYS[1],ARGV[1])".to_owned();
        words.push(write.payload());
    } else if let Command::Publish(_) = command {
        words[2] = message.0.to_string();
    } else if command == Command::Sentinel(rebound_sim::sentinel::SentinelQuery::PrimaryAddress) {
        plan.sentinel_service().clone_into(&mut words[2]);
    }

    let has_value = matches!(
        command,
        Command::Set(..)
            | Command::LPush(..)
            | Command::RPush(..)
            | Command::XAdd(..)
            | Command::Publish(_)
            | Command::Script(Script::Set(_), _)
    );
    if has_value && let Some(last) = words.last_mut() {
        // With leading zeros it is still the same number.
        last.insert_str(0, &"0".repeat(value_size.saturating_sub(last.len())));
    }
    Some(words)
}

/// Translates a reply to a command of kind `kind`. Returns `None` if the model has no such reply.
pub(super) fn translate(
    plan: &Plan,
    kind: CommandKind,
    reply: &Resp,
    replication: ReplicationStatus,
    context: &mut Context<'_>,
) -> Option<Reply> {
    let address = |host: &str, port| addresses::lookup_with_port(plan, host, port);
    if kind == CommandKind::ClusterSlots
        && let Some(table) = topology(reply, address)
    {
        return Some(Reply::Topology(context.topologies.intern(table)));
    }

    if kind == CommandKind::MGet
        && let Resp::Array(items) = reply
    {
        let values = items.iter().map(|item| {
            let Resp::Bulk(bytes) = item else {
                return StoredValue::Absent;
            };
            StoredValue::Text(write_of(bytes))
        });
        return Some(Reply::Elements(context.elements.store(values)));
    }

    let translated = answer(kind, reply, replication, address).ok();
    let Resp::Error(text) = reply else {
        return translated;
    };
    let translated = translated.unwrap_or_else(|| {
        // Clients act on an error's code, whatever text a version gives it.
        let code = text.split(' ').next().filter(|code| *code != "ERR");
        let known = ErrorKind::ALL.iter().find(|kind| Some(kind.code()) == code);
        Reply::Error(known.copied().unwrap_or(ErrorKind::Other))
    });

    let text = format!("-{}", escape(&mask_secrets(text)));
    let annotation = Annotation::ErrorText(translated, text);
    context.effects.push(Effect::Annotate(annotation));
    Some(translated)
}

/// Returns whether the frame is the error that precedes the closing of a connection beyond
/// `maxclients`. In a cluster, it mentions the bus's connections too.
pub(super) fn is_refusal(frame: &Resp) -> bool {
    matches!(frame, Resp::Error(error) if error.starts_with("ERR max number of clients"))
}

/// Like [`is_refusal`], for the bytes that a server has written.
pub(super) fn begins_with_refusal(bytes: &[u8]) -> bool {
    bytes.starts_with(b"-ERR max number of clients")
}

/// Returns the push that a subscriber has been sent, if the frame is one.
pub(super) fn parse_push(
    plan: &Plan,
    frame: &Resp,
    context: &mut Context<'_>,
) -> Option<Option<Reply>> {
    let Resp::Array(items) = frame else {
        return None;
    };
    match &items[..] {
        [Resp::Bulk(kind), _, Resp::Bulk(payload)] if kind == b"message" || kind == b"smessage" => {
            Some(Some(Reply::Published(MessageId(write_of(payload).0))))
        }
        // A shard channel has the name of a key, `{tag}:number`.
        [Resp::Bulk(kind), name, _] if kind == b"sunsubscribe" => {
            let key = name.text()?.rsplit(':').next()?.parse().ok()?;
            Some(Some(Reply::Unsubscribed(shard_channel(key))))
        }
        // Sentinel has events that no client preset reacts to. They are left out.
        [Resp::Bulk(kind), _, _, _] if kind == b"pmessage" => Some(translate(
            plan,
            CommandKind::Subscribe,
            frame,
            ReplicationStatus::default(),
            context,
        )),
        _ => None,
    }
}

/// Returns the check of `processCommand` that a reply points to.
pub(super) fn verdict(reply: Reply) -> GateVerdict {
    if let Reply::Redirect(redirect) = reply {
        let standalone = redirect.kind == RedirectKind::Redirect;
        let gate = if standalone {
            Gate::StandaloneRedirect
        } else {
            Gate::ClusterRedirect
        };
        return GateVerdict::Redirected(gate, redirect.to);
    }
    let Reply::Error(error) = reply else {
        return GateVerdict::Passed;
    };
    let gate = match error.code() {
        "READONLY" => Gate::ReadOnlyReplica,
        "NOREPLICAS" => Gate::MinReplicas,
        "MASTERDOWN" => Gate::StaleData,
        "LOADING" => Gate::Loading,
        "NOAUTH" => Gate::Authentication,
        "CLUSTERDOWN" | "TRYAGAIN" | "CROSSSLOT" => Gate::ClusterRedirect,
        _ => return GateVerdict::Passed,
    };
    GateVerdict::Rejected(gate, error)
}
