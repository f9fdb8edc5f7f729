//! Finds the requests that a client has left behind.
//!
//! A library may give up on a request without closing its connection, as Lettuce does, so the wire
//! shows no end of the wait. Such a request is *overtaken* once a later one of the same role and
//! shard is served on another connection. Its outage ends there. A client that still sends such
//! requests on the first connection has not left it, so the other one belongs to other work.

use std::collections::BTreeMap;

use rebound_engine::Time;
use rebound_sim::results::ReadOrWrite;
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::wire_evidence::OvertakenCommand;
use rebound_sim::valkey::{CommandKind, NodeId};

use super::commands::ClientCommands;
use super::outages::{served_at, shard_of};
use super::resends::MAX_RESEND_DELAY;
use super::unanswered::{REPLY_TIME, unserved_since};
use crate::observer::{AttemptId, RequestAttempt};
use crate::resp::Arg;

/// The requests that can take each other's place.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct RequestStream<'a> {
    client: usize,
    shard: Option<NodeId>,
    writes: bool,
    /// The keys or channels of a consumer. Other work does not show that it is alive.
    awaited: Option<&'a [Arg]>,
}

/// Returns the time at which each overtaken attempt was overtaken.
pub(super) fn find(plan: &Plan, all: &ClientCommands) -> BTreeMap<AttemptId, Time> {
    let facts = &all.facts;
    let mut streams: BTreeMap<_, Vec<AttemptId>> = BTreeMap::new();
    for (id, attempt) in (0..).zip(&facts.attempts) {
        let stream = RequestStream {
            client: all.owner_of(attempt),
            shard: shard_of(plan, attempt),
            writes: ReadOrWrite::of(attempt.kind) == ReadOrWrite::Write,
            awaited: attempt.is_wait().then(|| facts.consumed_keys(attempt)),
        };
        streams.entry(stream).or_default().push(id);
    }

    let mut overtaken = BTreeMap::new();
    for ids in streams.values() {
        // A replica accepts `PUBLISH`, so that does not show that other writes work.
        let by_any = earliest_service(all, ids, |_| true);
        let by_others = earliest_service(all, ids, |attempt| attempt.kind != CommandKind::Publish);

        let mut uses: BTreeMap<u32, Vec<AttemptId>> = BTreeMap::new();
        for &id in ids {
            let connection = facts.attempt(id).connection;
            uses.entry(connection).or_default().push(id);
        }
        let mut moves = BTreeMap::new();

        for &id in ids {
            let attempt = facts.attempt(id);
            // Concurrent requests pass each other on healthy connections too.
            let overdue_at =
                unserved_since(facts, attempt) + facts.healthy_latency(attempt.connection);
            let later = ids.partition_point(|other| facts.attempt(*other).begun <= overdue_at);
            let mut served = if attempt.kind == CommandKind::Publish {
                by_any[later]
            } else {
                by_others[later]
            };
            if attempt.ended.since(served) <= REPLY_TIME {
                continue;
            }

            // A thread that has waited for the reply sends its next request soon after that.
            let uses = &uses[&attempt.connection];
            let count = uses.partition_point(|other| {
                facts.attempt(*other).begun.since(attempt.ended) <= MAX_RESEND_DELAY
            });
            let last_use = uses[count - 1];
            if facts.attempt(last_use).begun > served + REPLY_TIME {
                served = *moves
                    .entry(last_use)
                    .or_insert_with(|| moved_at(all, ids, last_use));
            }

            if attempt.ended.since(served) > REPLY_TIME {
                overtaken.insert(id, served);
            }
        }
    }
    overtaken
}

/// Returns the time at which the work of a connection moved to another: the first at which a later
/// request like its `last` one was served.
fn moved_at(all: &ClientCommands, ids: &[AttemptId], last: AttemptId) -> Time {
    let work = all.facts.attempt(last);

    ids[ids.partition_point(|id| *id <= last)..]
        .iter()
        .map(|id| all.facts.attempt(*id))
        .filter(|other| other.kind == work.kind && other.script() == work.script())
        .find_map(served_at)
        .unwrap_or(Time::NEVER)
}

/// Returns for each suffix of `ids`, including the empty one, the first time at which one of its
/// attempts that `counts` was served.
fn earliest_service(
    all: &ClientCommands,
    ids: &[AttemptId],
    counts: impl Fn(&RequestAttempt) -> bool,
) -> Vec<Time> {
    let mut earliest = vec![Time::NEVER; ids.len() + 1];
    for (index, id) in ids.iter().enumerate().rev() {
        let attempt = all.facts.attempt(*id);
        earliest[index] = match served_at(attempt) {
            Some(at) if counts(attempt) => at.min(earliest[index + 1]),
            Some(_) | None => earliest[index + 1],
        };
    }
    earliest
}

/// Returns the commands whose last attempt was overtaken, sorted by client and number.
pub(super) fn commands(plan: &Plan, all: &ClientCommands) -> Vec<OvertakenCommand> {
    let mut commands = Vec::new();
    for (&id, &overtaken_at) in &all.overtaken {
        let Some(command) = all.command_of(id).filter(|command| command.last == id) else {
            continue;
        };
        let attempt = all.facts.attempt(id);
        let (client, number, kind) = all.identify(command);
        commands.push(OvertakenCommand {
            client,
            number,
            kind,
            shard: shard_of(plan, attempt),
            overtaken_at,
            is_answered: attempt.is_served() || attempt.is_refused(),
        });
    }
    commands.sort_unstable_by_key(|command| (command.client, command.number));
    commands
}
