//! Text formatting of commands, replies, states and faults, shared by all views.

mod command;
mod fault;
mod text;

pub(super) use fault::{describe_far_ends, describe_fault};
pub(super) use text::{Describe, DescriptionBuffer, append};

pub use rebound_diagnosis::words::{count, short_span};
pub use rebound_sim::text::grouped;
use std::fmt::Write;

use rebound_net::{CloseReason, ConnectFailure};
use rebound_sim::client::CommandOutcome;
use rebound_sim::scenario::DisplayNames;
use rebound_sim::sentinel;
use rebound_sim::valkey::{
    Addr, Epoch, FailoverEnd, FailoverState, Redirect, RedirectKind, ReplId, ReplOffset,
    ReplicationStatus, Reply, ReplyValuesRef, Role, StoredValue, WriteId,
};

/// Joins names as `a`, `a and b` or `a, b and c`. More than six become five and a count.
pub fn join_names(names: &[String]) -> String {
    const NAMED: usize = 5;
    match names {
        [] => String::new(),
        [one] => one.clone(),
        [first @ .., last] if names.len() <= NAMED + 1 => {
            format!("{} and {last}", first.join(", "))
        }
        _ => {
            let others = (names.len() - NAMED) as u64;
            format!(
                "{} and {} others",
                names[..NAMED].join(", "),
                grouped(others)
            )
        }
    }
}

/// Joins the names of nodes with `separator`, or counts them if there are more than eight.
pub fn join_or_count(nodes: &[impl AsRef<str>], separator: &str) -> String {
    const MAX_NAMED: usize = 8;
    if nodes.len() > MAX_NAMED {
        return count(nodes.len() as u64, "node");
    }
    let names: Vec<&str> = nodes.iter().map(AsRef::as_ref).collect();
    names.join(separator)
}

/// Removes the backticks that quote names in a sentence, for use as a label in a diagram.
pub(crate) fn without_backticks(sentence: &str) -> String {
    sentence.replace('`', "")
}

/// Formats a replication ID. Real ones are 40 hexadecimal digits. Here `replid-1.2` is the second
/// ID that node 1 generated, and `replid-0` is node 0's initial one.
pub(super) fn format_replid(id: ReplId) -> String {
    match id.number() {
        0 => format!("replid-{}", id.node().0),
        generation => format!("replid-{}.{generation}", id.node().0),
    }
}

fn format_epoch(epoch: Option<Epoch>) -> String {
    epoch.map_or(String::new(), |epoch| format!(" (epoch {epoch})"))
}

/// The reply as the server writes it, or a description if it has no short form.
impl Describe for Reply {
    fn append_to(self, text: &mut DescriptionBuffer<'_>) {
        let names = text.names;
        if let Some(own) = text.errors.get(self) {
            return append!(text, own);
        }
        match self {
            Reply::Ok => append!(text, "+OK"),
            Reply::Pong => append!(text, "+PONG"),
            Reply::Queued => append!(text, "+QUEUED"),
            Reply::Nil => append!(text, "nil"),
            Reply::Int(n) => append!(text, ":", itoa::Buffer::new().format(n)),
            Reply::Value(WriteId::NONE) => append!(text, "the operator's value"),
            Reply::Value(write) => append!(text, "the value of write ", write.0),
            Reply::Array(n) | Reply::Elements(ReplyValuesRef { count: n, .. }) => {
                append!(text, "an array of ", u64::from(n))
            }
            Reply::Subscribed => append!(text, "the subscription's confirmation"),
            Reply::Unsubscribed(_) => append!(text, "sunsubscribe"),
            Reply::Published(_) => append!(text, "a published message"),
            Reply::Error(kind) => append!(text, kind.text()),
            Reply::Redirect(Redirect {
                kind,
                to,
                epoch: sent,
                ..
            }) => append!(text, "-", kind, " ", to, format_epoch(sent)),
            Reply::Info {
                belief: status,
                primary,
                offset,
                link_down_seconds: _,
                particulars: _,
            } => append!(
                text,
                "\"",
                ReplicationStatusText(status, primary),
                ", offset ",
                offset,
                "\""
            ),
            Reply::Continue {
                replid: id,
                epoch: sent,
            } => append!(text, "+CONTINUE ", format_replid(id), format_epoch(sent)),
            Reply::FullResync {
                replid: id,
                offset,
                epoch: sent,
            } => append!(
                text,
                "+FULLRESYNC ",
                format_replid(id),
                " ",
                offset,
                format_epoch(sent)
            ),
            Reply::NewLine => append!(text, "a keepalive newline"),
            Reply::Topology(_) => append!(text, "the slot map"),
            Reply::Reset => append!(text, "+RESET"),
            Reply::ConfigEpoch { bumped, epoch } => {
                append!(text, if bumped { "+BUMPED " } else { "+STILL " }, epoch)
            }
            Reply::DualChannelSync => append!(text, "+DUALCHANNELSYNC"),
            Reply::Encoding(encoding) => append!(text, encoding.name()),
            // The reply to a real client's command, whose text is in the recording (`visit`).
            Reply::Module(call) => {
                let reply = names.visit().and_then(|visit| visit.reply(call));
                append!(text, reply.unwrap_or("a reply"));
            }
            Reply::Sentinel(answer) => append!(text, sentinel_reply(names, answer)),
        }
    }
}

impl Describe for RedirectKind {
    fn append_to(self, text: &mut DescriptionBuffer<'_>) {
        write!(text.buffer, "{self}").expect("a string takes all");
    }
}

impl Describe for ReplOffset {
    fn append_to(self, text: &mut DescriptionBuffer<'_>) {
        append!(text, self.bytes());
    }
}

/// `host:port`.
impl Describe for Addr {
    fn append_to(self, text: &mut DescriptionBuffer<'_>) {
        let entry = text.names.addresses().entry(self);
        append!(text, &*entry.host, ":", u32::from(entry.port));
    }
}

fn sentinel_reply(names: DisplayNames<'_>, answer: sentinel::SentinelReply) -> String {
    match answer {
        sentinel::SentinelReply::PrimaryDown { down, vote } => {
            let down = if down { "down" } else { "up" };
            match vote {
                Some(vote) => {
                    let leader = names.sentinel(vote.leader);
                    format!(
                        "\"{down}, and I vote for {leader} in epoch {}\"",
                        vote.epoch
                    )
                }
                None => format!("\"{down}\""),
            }
        }
        sentinel::SentinelReply::Primary { node, down, .. } => {
            let down = if down { ", which is down" } else { "" };
            format!("\"{}{down}\"", names.node(node))
        }
        sentinel::SentinelReply::Event { what, primary, .. } => {
            format!("the event {} {}", what.name(), names.node(primary))
        }
    }
}

/// A node's own view of its state: `a replica of new, failover-in-progress, link down`.
#[derive(Copy, Clone)]
pub(super) struct ReplicationStatusText(pub ReplicationStatus, pub Option<Addr>);

impl Describe for ReplicationStatusText {
    fn append_to(self, text: &mut DescriptionBuffer<'_>) {
        let ReplicationStatusText(status, primary) = self;
        append!(text, RoleText(status.role, primary));
        match status.failover {
            FailoverState::NoFailover => {}
            FailoverState::WaitForSync | FailoverState::InProgress => {
                append!(text, ", ", status.failover.name())
            }
        }
        if let Some(link) = status.link.name() {
            append!(text, ", link ", link);
        }
    }
}

/// A node's role, and its primary: `a primary`, `a replica of new`.
pub(super) struct RoleText(pub Role, pub Option<Addr>);

impl Describe for RoleText {
    fn append_to(self, text: &mut DescriptionBuffer<'_>) {
        match self {
            RoleText(Role::Primary, _) => append!(text, "a primary"),
            RoleText(Role::Replica, Some(of)) => {
                append!(text, "a replica of ", text.names.listener(of))
            }
            RoleText(Role::Replica, None) => append!(text, "a replica"),
        }
    }
}

/// Describes a change of the failover state.
pub(super) fn describe_failover(
    names: DisplayNames<'_>,
    state: FailoverState,
    target: Option<Addr>,
    how: FailoverEnd,
) -> String {
    let towards = match target {
        Some(target) => format!(" to {}", names.listener(target)),
        None => String::new(),
    };
    let target = target.map_or("the target".to_owned(), |target| names.listener(target));
    let phase = state.name();

    match how {
        FailoverEnd::Underway => match state {
            FailoverState::NoFailover => format!("is no longer failing over ({phase})"),
            FailoverState::WaitForSync => format!(
                "begins a failover{towards} ({phase}): writes are paused until the replica \
                 catches up"
            ),
            FailoverState::InProgress => format!(
                "hands over to {target} ({phase}): it becomes a replica and asks the target to \
                 take over; writes stay paused"
            ),
        },
        FailoverEnd::Forced => format!(
            "hands over to {target} ({phase}) by FORCE, although that replica has not caught up: \
             it becomes a replica and asks the target to take over; writes stay paused"
        ),
        FailoverEnd::Success => format!(
            "sees its failover{towards} succeed ({phase}): {target} has promoted itself, and the \
             pause is over"
        ),
        FailoverEnd::Aborted => {
            format!("aborts its failover{towards} ({phase}): the pause is over")
        }
        FailoverEnd::TimedOut => format!(
            "abandons its failover{towards} ({phase}): it timed out before the replica caught up, \
             and the pause is over"
        ),
        FailoverEnd::Rejected => format!(
            "sees its failover{towards} fail ({phase}): {target} refused or the link broke, and \
             the pause is over"
        ),
    }
}

/// Formats a Sentinel event as in Sentinel's log.
pub(super) fn format_sentinel_event(
    names: DisplayNames<'_>,
    what: sentinel::SentinelEvent,
    about: sentinel::InstanceId,
    epoch: u32,
) -> String {
    let name = what.name();
    let instance = names.party(about);
    if what.is_process_event() {
        return name.to_owned();
    }
    if what.is_refusal() {
        let instance = names.quoted().party(about);
        return format!("refuses SENTINEL FAILOVER of {instance}: {name}");
    }
    if what == sentinel::SentinelEvent::NewEpoch {
        return format!("{name} {epoch}");
    }
    if what == sentinel::SentinelEvent::VoteForLeader {
        return format!("{name} {instance} {epoch}");
    }
    format!("{name} {instance}")
}

impl Describe for CommandOutcome {
    fn append_to(self, text: &mut DescriptionBuffer<'_>) {
        match self {
            CommandOutcome::Served => append!(text, "is served"),
            CommandOutcome::Error(kind) => append!(text, "fails: ", Reply::Error(kind)),
            // The wire does not show what a real library tells its caller.
            CommandOutcome::Redirect if text.names.visit().is_some() => {
                append!(text, "ends with the redirect: no resend is recognized")
            }
            CommandOutcome::Redirect => {
                append!(text, "fails: the redirect reaches the application")
            }
            CommandOutcome::TimedOut => append!(text, "fails: the reply timed out"),
            CommandOutcome::Disconnected => append!(text, "fails: the connection is lost"),
            CommandOutcome::Unreachable => append!(text, "fails: cannot connect"),
        }
    }
}

pub(super) fn describe_close(how: CloseReason) -> &'static str {
    match how {
        CloseReason::Fin => "closed",
        CloseReason::Reset => "reset",
        CloseReason::TimedOut => "dead: the peer stopped answering",
    }
}

pub(super) fn connect_failure(why: ConnectFailure) -> &'static str {
    match why {
        ConnectFailure::Refused => "refused",
        ConnectFailure::TimedOut => "no answer to any SYN",
    }
}

/// Describes a key's value. A string is identified by the write that set it.
pub(super) fn describe_value(value: StoredValue) -> String {
    match value {
        StoredValue::Absent => "no value".to_owned(),
        StoredValue::Text(WriteId::NONE) => "the operator's value".to_owned(),
        StoredValue::Text(write) => format!("the value of write {}", write.0),
        StoredValue::Number(number) => format!("the number {number}"),
        StoredValue::List(_) => "a list".to_owned(),
        StoredValue::Stream(entries) => format!("a stream of {entries}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rebound_sim::valkey::{
        AddressBook, ClientType, Command, ErrorKind, NodeId, PauseKind, RedirectKind, WriteId,
    };

    fn with_names(check: impl Fn(DisplayNames<'_>)) {
        let text = r#"{"name": "w", "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}]}"#;
        let plan = rebound_sim::scenario::parse(text, "w.json").expect("a scenario");
        check(DisplayNames::new(&plan));
    }

    #[test]
    fn numbers_agree_with_their_words() {
        assert_eq!(count(1, "redirect"), "1 redirect");
        assert_eq!(count(0, "redirect"), "0 redirects");
        assert_eq!(count(1_234_567, "redirect"), "1,234,567 redirects");
    }

    #[test]
    fn commands_read_as_they_are_typed() {
        let b = AddressBook::of(NodeId(1));
        with_names(|names| {
            for (given, text) in [
                (Command::Set(7, WriteId(1)), "SET 7"),
                (
                    Command::Failover {
                        to: Some(b),
                        force: true,
                        timeout_ms: Some(500),
                    },
                    "FAILOVER TO b 6379 FORCE TIMEOUT 500",
                ),
                (Command::FailoverAbort, "FAILOVER ABORT"),
                (Command::ReplicaOf(None), "REPLICAOF NO ONE"),
                (Command::ReplicaOf(Some(b)), "REPLICAOF b 6379"),
                (
                    Command::ClientPause(PauseKind::Write, 100),
                    "CLIENT PAUSE 100 WRITE",
                ),
                (
                    Command::BlPop {
                        key: 1,
                        timeout_ms: 1_500,
                        write: WriteId(0),
                    },
                    "BLPOP 1 1.500",
                ),
                (Command::ReplConfAddress(b), "REPLCONF listening-port 6379"),
                (Command::ClientCapa, "CLIENT CAPA redirect"),
                (
                    Command::ClientKill(ClientType::PubSub),
                    "CLIENT KILL TYPE pubsub",
                ),
                (Command::ConfigRewrite, "CONFIG REWRITE"),
                (
                    Command::Hello(sentinel::SentinelHelloId(0)),
                    "PUBLISH __sentinel__:hello",
                ),
            ] {
                assert_eq!(given.describe(names), text);
            }
        });
    }

    #[test]
    fn replies_are_verbatim() {
        with_names(|names| {
            let b = AddressBook::of(NodeId(1));
            let redirect = Redirect::new(RedirectKind::Redirect, b, ReplicationStatus::default());
            let redirect = Reply::Redirect(redirect);
            assert_eq!(redirect.describe(names), "-REDIRECT b:6379");
            let error = Reply::Error(ErrorKind::ReadOnly);
            assert_eq!(
                error.describe(names),
                "-READONLY You can't write against a read only replica."
            );
            let value = Reply::Value(WriteId::NONE);
            assert_eq!(value.describe(names), "the operator's value");
            assert_eq!(Reply::Int(3).describe(names), ":3");
        });
    }
}
