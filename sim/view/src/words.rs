//! How commands, replies, states and faults read in a story.

mod command;
mod fault;
mod text;

pub(super) use fault::{ends, fault};
pub(super) use text::{Phrase, Text, say};

use std::fmt::Write;

use rebound_net::{Closing, ConnectFailure};
use rebound_sim::client::CommandOutcome;
use rebound_sim::scenario::Names;
use rebound_sim::sentinel;
use rebound_sim::valkey::{
    Addr, Belief, Elements, Epoch, FailoverEnd, FailoverState, Offset, Redirect, RedirectKind,
    ReplId, Reply, Role, Value, WriteId,
};

/// `1 redirect`, `2 redirects`.
pub(super) fn count(n: u64, one: &str) -> String {
    if n == 1 {
        format!("1 {one}")
    } else {
        format!("{} {one}s", grouped(n))
    }
}

/// `a`, `a and b`, `a, b and c`; of many names the first five, and how many others there are.
pub(super) fn listed(names: &[String]) -> String {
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

/// `1234567` as `1,234,567`.
fn grouped(n: u64) -> String {
    let digits = n.to_string();
    let mut text = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// A replication id. Real ones are 40 hexadecimal digits; these say which node made it and how
/// many it had made, `replid-1.2`, or that it began with it, `replid-0`.
pub(super) fn replid(id: ReplId) -> String {
    match id.number() {
        0 => format!("replid-{}", id.node().0),
        made => format!("replid-{}.{made}", id.node().0),
    }
}

/// An additional remark, if any.
fn epoch(epoch: Option<Epoch>) -> String {
    epoch.map_or(String::new(), |epoch| format!(" (epoch {epoch})"))
}

/// A reply as the server writes it; what has no short form is described.
impl Phrase for Reply {
    fn say(self, text: &mut Text<'_>) {
        let names = text.names;
        match self {
            Reply::Ok => say!(text, "+OK"),
            Reply::Pong => say!(text, "+PONG"),
            Reply::Queued => say!(text, "+QUEUED"),
            Reply::Nil => say!(text, "nil"),
            Reply::Int(n) => say!(text, ":", itoa::Buffer::new().format(n)),
            Reply::Value(write) => say!(text, "the value of write ", write.0),
            Reply::Array(n) | Reply::Elements(Elements { count: n, .. }) => {
                say!(text, "an array of ", u64::from(n))
            }
            Reply::Subscribed => say!(text, "the subscription's confirmation"),
            Reply::Published(_) => say!(text, "a published message"),
            Reply::Error(kind) => say!(text, kind.text()),
            Reply::Redirect(Redirect {
                kind,
                to,
                epoch: said,
                ..
            }) => say!(text, "-", kind, " ", to, epoch(said)),
            Reply::Info {
                belief,
                primary,
                offset,
                link_down_seconds: _,
                particulars: _,
            } => say!(
                text,
                "\"",
                Believes(belief, primary),
                ", offset ",
                offset,
                "\""
            ),
            Reply::Continue {
                replid: id,
                epoch: said,
            } => say!(text, "+CONTINUE ", replid(id), epoch(said)),
            Reply::FullResync {
                replid: id,
                offset,
                epoch: said,
            } => say!(text, "+FULLRESYNC ", replid(id), " ", offset, epoch(said)),
            Reply::NewLine => say!(text, "an empty line (still alive)"),
            Reply::Topology(_) => say!(text, "the slot map"),
            Reply::Reset => say!(text, "+RESET"),
            Reply::ConfigEpoch { bumped, epoch } => {
                say!(text, if bumped { "+BUMPED " } else { "+STILL " }, epoch)
            }
            Reply::DualChannelSync => say!(text, "+DUALCHANNELSYNC"),
            Reply::Encoding(encoding) => say!(text, encoding.name()),
            Reply::Module(call) => {
                let said = names.visit().and_then(|visit| visit.reply(call));
                say!(text, said.unwrap_or("a reply"));
            }
            Reply::Sentinel(answer) => say!(text, sentinels_answer(names, answer)),
        }
    }
}

impl Phrase for RedirectKind {
    fn say(self, text: &mut Text<'_>) {
        write!(text.so_far, "{self}").expect("a string takes all");
    }
}

impl Phrase for Offset {
    fn say(self, text: &mut Text<'_>) {
        say!(text, self.bytes());
    }
}

/// `host:port`.
impl Phrase for Addr {
    fn say(self, text: &mut Text<'_>) {
        let entry = text.names.addresses().entry(self);
        say!(text, &*entry.host, ":", u32::from(entry.port));
    }
}

fn sentinels_answer(names: Names<'_>, answer: sentinel::Answer) -> String {
    match answer {
        sentinel::Answer::PrimaryDown { down, vote } => {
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
        sentinel::Answer::Primary { node, down, .. } => {
            let down = if down { ", which is down" } else { "" };
            format!("\"{}{down}\"", names.node(node))
        }
        sentinel::Answer::Event { what, primary, .. } => {
            format!("the event {} {}", what.name(), names.node(primary))
        }
    }
}

/// What a node believes of itself: `a replica of new, failover-in-progress, link down`.
#[derive(Copy, Clone)]
pub(super) struct Believes(pub Belief, pub Option<Addr>);

impl Phrase for Believes {
    fn say(self, text: &mut Text<'_>) {
        let Believes(belief, primary) = self;
        say!(text, Is(belief.role, primary));
        match belief.failover {
            FailoverState::NoFailover => {}
            FailoverState::WaitForSync | FailoverState::InProgress => {
                say!(text, ", ", belief.failover.name())
            }
        }
        if let Some(link) = belief.link.name() {
            say!(text, ", link ", link);
        }
    }
}

/// A node's role, and its primary: `a primary`, `a replica of new`.
pub(super) struct Is(pub Role, pub Option<Addr>);

impl Phrase for Is {
    fn say(self, text: &mut Text<'_>) {
        match self {
            Is(Role::Primary, _) => say!(text, "a primary"),
            Is(Role::Replica, Some(of)) => say!(text, "a replica of ", text.names.listener(of)),
            Is(Role::Replica, None) => say!(text, "a replica"),
        }
    }
}

/// A change of the failover state.
pub(super) fn failover(
    names: Names<'_>,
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

/// What a Sentinel says, as in its log.
pub(super) fn sentinel(
    names: Names<'_>,
    what: sentinel::Note,
    about: sentinel::Party,
    epoch: u32,
) -> String {
    let (name, party) = (what.name(), names.party(about));
    if what.is_of_process() {
        return name.to_owned();
    }
    if what.is_refusal() {
        return format!("refuses SENTINEL FAILOVER of {party}: {name}");
    }
    if what == sentinel::Note::NewEpoch {
        return format!("{name} {epoch}");
    }
    if what == sentinel::Note::VoteForLeader {
        return format!("{name} {party} {epoch}");
    }
    format!("{name} {party}")
}

/// How a command ended.
impl Phrase for CommandOutcome {
    fn say(self, text: &mut Text<'_>) {
        match self {
            CommandOutcome::Served => say!(text, "is served"),
            CommandOutcome::Error(kind) => say!(text, "fails: ", kind.text()),
            CommandOutcome::Redirect => say!(text, "fails: the redirect reaches the application"),
            CommandOutcome::TimedOut => say!(text, "fails: the reply timed out"),
            CommandOutcome::Disconnected => say!(text, "fails: the connection is lost"),
            CommandOutcome::Unreachable => say!(text, "fails: cannot connect"),
        }
    }
}

/// How a connection ended.
pub(super) fn closing(how: Closing) -> &'static str {
    match how {
        Closing::Fin => "closed",
        Closing::Reset => "reset",
        Closing::TimedOut => "given up: retransmissions ran out",
    }
}

/// Why there is no connection.
pub(super) fn connect_failure(why: ConnectFailure) -> &'static str {
    match why {
        ConnectFailure::Refused => "refused",
        ConnectFailure::TimedOut => "no answer to any SYN",
    }
}

/// The value of a key, known by the write that set it.
pub(super) fn value(value: Value) -> String {
    match value {
        Value::Absent => "no value".to_owned(),
        Value::Text(WriteId::NONE) => "the operator's value".to_owned(),
        Value::Text(write) => format!("the value of write {}", write.0),
        Value::Number(number) => format!("the number {number}"),
        Value::List(_) => "a list".to_owned(),
        Value::Stream(entries) => format!("a stream of {entries}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rebound_sim::valkey::{
        AddressBook, ClientType, Command, ErrorKind, NodeId, PauseKind, RedirectKind, WriteId,
    };

    fn with_names(check: impl Fn(Names<'_>)) {
        let text = r#"{"name": "w", "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}]}"#;
        let plan = rebound_sim::scenario::parse(text, "w.json").expect("a scenario");
        check(Names::new(&plan));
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
                (Command::Set(7, WriteId(1)), "SET key:7"),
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
                    "BLPOP key:1 1.500",
                ),
                (Command::ReplConfAddress(b), "REPLCONF listening-port 6379"),
                (Command::ClientCapa, "CLIENT CAPA redirect"),
                (
                    Command::ClientKill(ClientType::PubSub),
                    "CLIENT KILL TYPE pubsub",
                ),
                (Command::ConfigRewrite, "CONFIG REWRITE"),
                (
                    Command::Hello(sentinel::HelloId(0)),
                    "PUBLISH __sentinel__:hello",
                ),
            ] {
                assert_eq!(given.in_words(names), text);
            }
        });
    }

    #[test]
    fn replies_are_verbatim() {
        with_names(|names| {
            let b = AddressBook::of(NodeId(1));
            let redirect = Redirect::new(RedirectKind::Redirect, b, Belief::default());
            let redirect = Reply::Redirect(redirect);
            assert_eq!(redirect.in_words(names), "-REDIRECT b:6379");
            let error = Reply::Error(ErrorKind::ReadOnly);
            assert_eq!(
                error.in_words(names),
                "-READONLY You can't write against a read only replica."
            );
            assert_eq!(Reply::Int(3).in_words(names), ":3");
        });
    }
}
