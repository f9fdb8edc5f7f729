//! The cause `condition-holds` of `still-blocked`, for the connections of `send` and `exercise`.
//!
//! A server serves blocked clients before its next command (`handleClientsBlockedOnKeys`, 9.1.2), and
//! all clients of `WAIT` together (`processClientsWaitingReplicas`). A pause also holds a command back,
//! so the evidence is always a write that was sent later and has succeeded.

use std::collections::{BTreeMap, VecDeque};

use rebound_engine::{Duration, Time};
use rebound_sim::real::Effect;
use rebound_sim::results::Cause;
use rebound_sim::scenario::wire_evidence::CommandCatalog;

use super::exchanges::ExchangeConnection;
use crate::hosted::launch::command_table::ServerCommandTable;
use crate::hosted::observe::{ObserverQuery, ProcessObserver};
use crate::reply::Resp;

/// The time by which a write must follow a blocking command, whose connection may be new.
const HEAD_START: Duration = Duration::millis(2);
/// The turns and the time in which an I/O thread must have sent the reply.
const GRACE: (u32, Duration) = (4, Duration::millis(20));

/// The meaning of a command for this check.
#[derive(Debug)]
enum BlockingRole {
    /// It waits until the command `probe` counts an element in one of the keys.
    Pop {
        probe: &'static str,
        keys: Vec<String>,
    },
    /// It waits until each number of its reply is at least this.
    Wait(Vec<i64>),
    /// It may change these keys.
    Write(Vec<String>),
    Select(String),
    None,
}

impl BlockingRole {
    /// Classifies the command `words`, whose upper-case name is `name`.
    fn of(name: &str, words: &[&[u8]], is_write: bool, table: &ServerCommandTable) -> BlockingRole {
        let text = |word: &&[u8]| String::from_utf8_lossy(word).into_owned();
        let keys = |limit| {
            let positions = table
                .describe(words)
                .and_then(|request| request.keys)
                .unwrap_or_default();
            positions
                .iter()
                .take(limit)
                .map(|index| text(&words[*index]))
                .collect::<Vec<_>>()
        };
        let pop = |probe, limit| BlockingRole::Pop {
            probe,
            keys: keys(limit),
        };

        match (name, words) {
            ("BLPOP" | "BRPOP" | "BLMPOP", _) => pop("LLEN", usize::MAX),
            // The second key is the destination, for which the client does not wait.
            ("BLMOVE" | "BRPOPLPUSH", _) => pop("LLEN", 1),
            ("BZPOPMIN" | "BZPOPMAX" | "BZMPOP", _) => pop("ZCARD", usize::MAX),
            // `$` waits for any new entry. With several streams, it is the ID of just the last one.
            ("XREAD", [.., b"$"]) if keys(2).len() == 1 => pop("XLEN", 1),
            ("WAIT" | "WAITAOF", [_, counts @ .., _]) => BlockingRole::Wait(
                counts
                    .iter()
                    .map(|count| text(count).parse().unwrap_or(i64::MAX))
                    .collect(),
            ),
            ("SELECT", [_, database]) => BlockingRole::Select(text(database)),
            ("RESET", _) => BlockingRole::Select("0".to_owned()),
            _ if is_write => BlockingRole::Write(keys(usize::MAX)),
            _ => BlockingRole::None,
        }
    }
}

/// An unanswered command.
#[derive(Debug)]
struct AwaitedCommand {
    number: usize,
    name: String,
    role: BlockingRole,
    sent_at: Time,
    /// The time from which its condition is known to hold, and the turns since.
    due: Option<(Time, u32)>,
}

#[derive(Debug, Default)]
struct WatchedConnection {
    awaited: VecDeque<AwaitedCommand>,
    /// The time since which the first of those has been the first.
    waits_since: Time,
    /// `None` for database 0.
    database: Option<String>,
    /// The time at which it sent its latest `INCR` that succeeded, which always moves the offset.
    wrote_at: Time,
}

/// The check's state for one process.
#[derive(Debug, Default)]
pub(crate) struct BlockedClientCheck {
    connections: BTreeMap<ExchangeConnection, WatchedConnection>,
    sent: usize,
}

impl BlockedClientCheck {
    pub(super) fn on_sent(
        &mut self,
        connection: ExchangeConnection,
        name: &str,
        words: &[&[u8]],
        is_write: bool,
        table: &ServerCommandTable,
        now: Time,
    ) {
        let sender = self.connections.entry(connection).or_default();
        if sender.awaited.is_empty() {
            sender.waits_since = now;
        }
        self.sent += 1;
        sender.awaited.push_back(AwaitedCommand {
            number: self.sent,
            name: name.to_owned(),
            role: BlockingRole::of(name, words, is_write, table),
            sent_at: now,
            due: None,
        });
    }

    /// Notes a `SELECT` that [`on_sent`](Self::on_sent) does not see.
    pub(crate) fn select(&mut self, connection: ExchangeConnection, database: u64) {
        self.connections.entry(connection).or_default().database =
            (database > 0).then(|| database.to_string());
    }

    pub(super) fn on_closed(&mut self, connection: ExchangeConnection) {
        self.connections.remove(&connection);
    }

    /// Handles a reply. If that may have filled a key for which a client waits, asks for its length.
    pub(super) fn on_reply(
        &mut self,
        connection: ExchangeConnection,
        reply: &Resp,
        observer: &mut ProcessObserver,
        now: Time,
    ) {
        let sender = self.connections.entry(connection).or_default();
        sender.waits_since = now;
        let Some(command) = sender.awaited.pop_front() else {
            return;
        };
        let has_run = !matches!(reply, Resp::Error(_) | Resp::Nil)
            && !matches!(reply, Resp::Simple(status) if status == "QUEUED");
        if !has_run {
            return;
        }

        if let BlockingRole::Select(database) = &command.role {
            sender.database = (database != "0").then(|| database.clone());
        } else if command.name == "INCR" {
            sender.wrote_at = command.sent_at;
        }
        let wrote_at = sender.wrote_at;
        let database = sender.database.clone();

        // Look for the blocked clients that this reply should have released too.
        for other in self.connections.values_mut() {
            let blocked_by = other.waits_since + HEAD_START;
            let Some(waiter) = other
                .awaited
                .front_mut()
                .filter(|waiter| waiter.due.is_none())
            else {
                continue;
            };

            match (&waiter.role, &command.role) {
                // A later wait has been given at least the counts that the waiter wants.
                (BlockingRole::Wait(wanted), BlockingRole::Wait(_))
                    if waiter.name == command.name && blocked_by <= wrote_at =>
                {
                    let mut pairs = reply
                        .items()
                        .unwrap_or(std::slice::from_ref(reply))
                        .iter()
                        .zip(wanted);
                    let suffices = pairs.all(
                        |(count, wanted)| matches!(count, Resp::Int(count) if count >= wanted),
                    );
                    waiter.due = suffices.then_some((now, 0));
                }
                // A later write may have filled the waiter's key. Its length will show that.
                (BlockingRole::Pop { probe, keys }, BlockingRole::Write(written))
                    if blocked_by <= command.sent_at
                        // An exempt observer is in `MONITOR` mode, and cannot read keys.
                        && !observer.connection.is_exempt_from_pauses()
                        // `XREAD` ignores the entries that were there before it.
                        && (*probe != "XLEN" || (command.name == "XADD" && database == other.database)) =>
                {
                    for key in keys
                        .iter()
                        .filter(|key| written.contains(key) || command.name == "SWAPDB")
                    {
                        observer.send(
                            &["SELECT", other.database.as_deref().unwrap_or("0")],
                            ObserverQuery::Ignored,
                        );
                        observer.send(
                            &[*probe, key.as_str()],
                            ObserverQuery::AwaitedKey(waiter.number),
                        );
                        observer.send(&["SELECT", "0"], ObserverQuery::Ignored);
                    }
                }
                _ => {}
            }
        }
    }

    fn waiters(&mut self) -> impl Iterator<Item = &mut AwaitedCommand> {
        self.connections
            .values_mut()
            .filter_map(|connection| connection.awaited.front_mut())
    }

    /// Handles the reply to [`ObserverQuery::AwaitedKey`].
    pub(super) fn on_length(&mut self, number: usize, reply: &Resp, now: Time) {
        if let Resp::Int(1..) = reply
            && let Some(waiter) = self.waiters().find(|waiter| waiter.number == number)
        {
            waiter.due.get_or_insert((now, 0));
        }
    }

    /// Reports the overdue replies, after a whole iteration of the event loop of `server`.
    pub(super) fn end_turn(&mut self, server: &str, now: Time, effects: &mut Vec<Effect>) {
        for waiter in self.waiters() {
            let Some((since, turns)) = &mut waiter.due else {
                continue;
            };
            *turns += 1;
            if *turns >= GRACE.0 && now >= *since + GRACE.1 {
                let fact = if matches!(waiter.role, BlockingRole::Wait(_)) {
                    "a later write had enough acknowledgements"
                } else {
                    "its key had an element"
                };
                let why = format!(
                    "A client is still blocked in {} at {server}, although {fact} at {since}.",
                    waiter.name
                );
                effects.push(Effect::Violation(Cause::ConditionHolds, why));
                waiter.role = BlockingRole::None;
                waiter.due = None;
            }
        }
    }
}
