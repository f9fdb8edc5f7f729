//! The choice of the few entries that stand for an episode, and the count of their repetitions.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use rebound_scenario::scenario::wire_log::{
    ClosingEnd, ConnectionEvent, DialOutcome, WireEntry, WireRequest,
};

use super::episode::{Episode, has_subject, is_late};

const MAX_ENTRIES: usize = 8;

/// The most entries that are chosen only because they are failures. The others show the reaction.
const MAX_FAILURES: usize = 4;

const MAX_REQUESTS: usize = 6;

/// The reason to quote an entry, the strongest first.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum EntryRank {
    /// The first failure, or a part of the finding's command.
    Subject,
    Failure,
    /// A resend, the opening of a connection for data, or the request before the first failure.
    Reaction,
    /// A request without a key, such as a query for the primary.
    Query,
    OtherDial,
}

/// An entry that may be quoted.
struct RankedEntry {
    rank: EntryRank,
    /// Its place in the log.
    index: usize,
    entry: WireEntry,
}

/// The state in which an episode's entries are read.
#[derive(Default)]
struct EntryRanker<'a> {
    /// The connections that have a request for a key after the first failure.
    data_connections: BTreeSet<u32>,
    /// The connections that have been dialled since then, and have had no such request yet.
    opening: BTreeSet<u32>,
    /// The connections whose last request has no reply.
    waiting: BTreeSet<u32>,
    /// The servers and the requests that have failed, and have not been served since.
    failed: BTreeSet<&'a str>,
}

fn is_for_keys(entry: &WireEntry) -> bool {
    entry.requests().iter().any(|request| request.has_key)
}

impl<'a> EntryRanker<'a> {
    /// Returns `None` for an entry that is business as usual.
    fn rank(&mut self, entry: &'a WireEntry, is_failure: bool) -> Option<EntryRank> {
        let connection = entry.connection;
        let requests = entry.requests();
        let keyed = requests.iter().filter(|request| request.has_key);
        let names = keyed
            .map(|request| &*request.request)
            .chain([&*entry.server]);

        let mut is_reaction = self.opening.contains(&connection);
        if is_for_keys(entry) {
            self.opening.remove(&connection);
        }
        if requests.iter().any(|request| request.reply.is_none()) {
            self.waiting.insert(connection);
        }
        if is_failure {
            self.failed.extend(names);
            return Some(EntryRank::Failure);
        }

        let mut otherwise = None;
        match entry.event {
            ConnectionEvent::Dial(_) => {
                is_reaction = self.data_connections.contains(&connection);
                if is_reaction {
                    self.opening.insert(connection);
                }
                otherwise = Some(EntryRank::OtherDial);
            }
            ConnectionEvent::Requests { .. } if entry.is_handshake() => return None,
            ConnectionEvent::Requests { .. } if is_for_keys(entry) => {
                for name in names {
                    is_reaction |= self.failed.remove(name);
                }
            }
            ConnectionEvent::Requests { .. } => {
                let is_heartbeat = requests.iter().all(|request| request.is("ping"));
                otherwise = (!is_heartbeat).then_some(EntryRank::Query);
            }
            ConnectionEvent::Push(_) | ConnectionEvent::Close(_) => {
                is_reaction = self.waiting.contains(&connection);
            }
        }
        if is_reaction {
            Some(EntryRank::Reaction)
        } else {
            otherwise
        }
    }
}

/// The parts in which two entries agree if one can stand for both.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum EntryLikeness<'a> {
    Dial(DialOutcome),
    Requests(Vec<RequestLikeness<'a>>),
    Push(&'a str),
    Close(ClosingEnd),
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct RequestLikeness<'a> {
    words: &'a str,
    outcome: [Option<&'a str>; 2],
    is_late: bool,
}

fn entry_likeness(entry: &WireEntry) -> EntryLikeness<'_> {
    match &entry.event {
        ConnectionEvent::Dial(outcome) => EntryLikeness::Dial(*outcome),
        ConnectionEvent::Requests { quoted, .. } => {
            EntryLikeness::Requests(quoted.iter().map(request_likeness).collect())
        }
        ConnectionEvent::Push(text) => EntryLikeness::Push(text),
        ConnectionEvent::Close(by) => EntryLikeness::Close(*by),
    }
}

fn request_likeness(request: &WireRequest) -> RequestLikeness<'_> {
    let reply = request.reply.as_deref().unwrap_or("none");
    let outcome = match request.error() {
        // This leaves out the slot of a redirect, and keeps its target.
        Some(error) => [error.split(' ').next(), error.rsplit(' ').next()],
        None if request.has_key && request.is_served() => [None; 2],
        None => [Some(reply), None],
    };
    let words = if request.has_key {
        request.command()
    } else {
        &request.request
    };

    RequestLikeness {
        words,
        outcome,
        is_late: is_late(request),
    }
}

/// Cuts a long pipeline down to the requests around its first failure.
fn shortened(episode: &Episode<'_>, mut entry: WireEntry) -> WireEntry {
    if let ConnectionEvent::Requests { quoted, unquoted } = &mut entry.event {
        let is_telling = |request: &WireRequest| request.is_subject || episode.has_failed(request);
        let first = quoted.iter().position(is_telling).unwrap_or(0);
        let surplus = quoted.len().saturating_sub(MAX_REQUESTS);

        quoted.drain(..first.saturating_sub(MAX_REQUESTS / 2).min(surplus));
        quoted.truncate(MAX_REQUESTS);
        *unquoted = surplus as u64;
    }
    entry
}

/// Returns the entries to quote, and the number of events that they leave out. If a connection is
/// `abandoned`, the recovery of the others is left out, because it would read as that connection's.
pub(super) fn select(
    episode: &Episode<'_>,
    only_failures: bool,
    abandoned: Option<u32>,
) -> (Vec<WireEntry>, u64) {
    let (earlier, later) = episode.log.entries.split_at(episode.first);
    let mut chosen = fold(episode, later, abandoned);

    // The failures that went on for longest are the ones that the client did not overcome.
    chosen.sort_by_key(|ranked| (ranked.rank, Reverse(ranked.entry.last_at_ns)));
    let failures = chosen
        .iter_mut()
        .filter(|ranked| ranked.rank == EntryRank::Failure);
    for lesser in failures.skip(MAX_FAILURES) {
        lesser.rank = EntryRank::Query;
    }

    // A client that has closed its connections after the last failure waits for nobody.
    let failed_at = episode.log.entries[episode.last].at_ns;
    if let Some(close) = chosen.iter_mut().find(|ranked| {
        ranked.entry.event == ConnectionEvent::Close(ClosingEnd::Client)
            && ranked.entry.last_at_ns >= failed_at
    }) {
        close.rank = close.rank.min(EntryRank::Failure);
    }

    let failed_connection = abandoned.unwrap_or(later[0].connection);
    let is_previous = |entry: &WireEntry| entry.connection == failed_connection;
    if !episode.is_closed
        && episode.is_failure(&later[0])
        && let Some(index) = earlier.iter().rposition(is_previous)
        && is_for_keys(&earlier[index])
    {
        chosen.push(RankedEntry {
            rank: EntryRank::Reaction,
            index,
            entry: earlier[index].clone(),
        });
    }

    chosen.retain(|ranked| !only_failures || ranked.rank <= EntryRank::Failure);
    chosen.retain(|ranked| !episode.is_closed || ranked.rank != EntryRank::OtherDial);
    chosen.sort_by_key(|ranked| (ranked.rank, ranked.index));
    chosen.truncate(MAX_ENTRIES);
    chosen.sort_by_key(|ranked| ranked.index);

    let first = chosen.first().map_or(0, |ranked| ranked.index);
    let until = chosen.iter().map(|ranked| ranked.entry.last_at_ns).max();
    let period = episode.log.entries[first..].iter();
    let events = period
        .take_while(|entry| Some(entry.at_ns) <= until)
        .filter(|entry| !entry.is_handshake() || episode.is_failure(entry))
        .count();
    let counted: u64 = chosen.iter().map(|ranked| ranked.entry.times).sum();
    let entries = chosen
        .into_iter()
        .map(|ranked| shortened(episode, ranked.entry));
    (entries.collect(), (events as u64).saturating_sub(counted))
}

/// Reads `entries` from the first failure until the client is served after the last one. Returns the
/// first entry of each kind.
fn fold(episode: &Episode<'_>, entries: &[WireEntry], abandoned: Option<u32>) -> Vec<RankedEntry> {
    let with_keys = entries.iter().filter(|entry| is_for_keys(entry));
    let mut ranker = EntryRanker {
        data_connections: with_keys.map(|entry| entry.connection).collect(),
        ..EntryRanker::default()
    };
    let mut kinds = BTreeMap::new();

    for (index, entry) in (episode.first..).zip(entries) {
        let is_failure = episode.is_failure(entry);
        if index > episode.last && (episode.is_closed || is_failure) {
            break;
        }

        let is_push = matches!(entry.event, ConnectionEvent::Push(_));
        if abandoned.is_some_and(|connection| connection != entry.connection) && !is_push {
            continue;
        }

        let mut rank = ranker.rank(entry, is_failure);
        if index == episode.first || has_subject(entry) {
            rank = Some(EntryRank::Subject);
        }
        let Some(rank) = rank else { continue };

        let is_served = is_for_keys(entry) && !is_failure;
        let likeness = entry_likeness(entry);
        let first = kinds
            .entry((&entry.server, likeness, is_served && has_subject(entry)))
            .or_insert_with(|| RankedEntry {
                rank,
                index,
                entry: entry.clone(),
            });
        first.rank = rank.min(first.rank);

        if !is_served && index > first.index {
            first.entry.times += 1;
            first.entry.last_at_ns = entry.at_ns;
        }
        if is_served && index > episode.last {
            break;
        }
    }
    kinds.into_values().collect()
}
