//! Finds the outages of real clients, for each shard and for reads and writes apart.
//!
//! An outage begins with a *setback*: a lookup, a dial, a handshake or a command that failed or was
//! slow. It ends when the shard serves that kind of command again, on any connection. This module
//! collects the setbacks and the served commands, and `periods` joins them into outages.

mod periods;

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::{CompactSort, Time};
use rebound_sim::results::ReadOrWrite;
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::wire_evidence::{ClientStall, StallReason};
use rebound_sim::trace::ClientOutage;
use rebound_sim::valkey::{CommandKind, NodeId};

use self::periods::{OutagePeriodFinder, UnservedPeriod};
use super::commands::ClientCommands;
use super::resends::MAX_RESEND_DELAY;
use super::subjects;
use super::unanswered::{REPLY_TIME, unserved_since, was_blocked};
use crate::observer::{AttemptId, AttemptOutcome, RequestAttempt};
use crate::step::ServeEndReason;

/// The evidence behind a [`Setback`].
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum SetbackKind {
    /// This attempt failed or was slow.
    Command(AttemptId),
    /// A lookup, a dial or a housekeeping request did. It may have been background work.
    Connecting,
    /// A server closed an idle connection, as healthy ones do too.
    IdleClose,
}

#[derive(Copy, Clone, Debug)]
struct Setback {
    kind: SetbackKind,
    /// `None` for a lookup.
    connection: Option<u32>,
    since: Time,
    until: Time,
}

impl Setback {
    fn attempt(&self) -> Option<AttemptId> {
        match self.kind {
            SetbackKind::Command(id) => Some(id),
            SetbackKind::Connecting | SetbackKind::IdleClose => None,
        }
    }
}

/// A part of a client's work that can fail while the rest is served.
#[derive(Copy, Clone, PartialEq, Eq)]
enum ClientRole<'a> {
    NonBlocking,
    Consumer,
    /// The calls of a script that a server lacked, by [`RequestAttempt::family`].
    Script(u32),
    /// One kind of request, by the fingerprints of all that match its pattern.
    Request(&'a BTreeSet<u64>),
}

impl ClientRole<'_> {
    fn includes(self, attempt: &RequestAttempt) -> bool {
        match self {
            ClientRole::NonBlocking => !attempt.is_wait(),
            ClientRole::Consumer => attempt.is_wait(),
            ClientRole::Script(family) => attempt.family == family,
            ClientRole::Request(fingerprints) => fingerprints.contains(&attempt.fingerprint),
        }
    }
}

/// One client's commands for one shard.
#[derive(Default)]
struct ShardCommands {
    /// The attempts that were served, in that order.
    served: Vec<AttemptId>,
    /// By [`ReadOrWrite`].
    setbacks: [Vec<Setback>; 2],
    /// Each `PUBLISH`, or read of a broadcast, that was served while such commands with keys were
    /// failing, as a replica does.
    served_while_failing: BTreeSet<AttemptId>,
    /// The number of calls that failed with `NOSCRIPT`, by [`RequestAttempt::family`].
    missing_scripts: BTreeMap<u32, u32>,
}

impl ShardCommands {
    /// Returns whether each attempt that needs a primary is a transaction of reads.
    fn only_read(&self, all: &ClientCommands) -> bool {
        let setbacks = self.setbacks[ReadOrWrite::Write as usize].iter();
        let failed = setbacks.filter_map(Setback::attempt);
        let mut attempts = self.served.iter().copied().chain(failed);
        attempts.all(|id| {
            let kind = all.facts.attempt(id).kind;
            let is_reading_transaction = kind == CommandKind::Exec && !all.facts.may_write(id);
            is_reading_transaction || ReadOrWrite::of(kind) == ReadOrWrite::Read
        })
    }

    /// Returns the kind of command that a served attempt shows to work.
    fn proven_kind(&self, id: AttemptId, attempt: &RequestAttempt) -> Option<ReadOrWrite> {
        (!self.served_while_failing.contains(&id)).then(|| ReadOrWrite::of(attempt.kind))
    }
}

/// One client's connections, with the setbacks that may have held up any of its commands.
#[derive(Clone, Default)]
struct ClientDialHistory {
    /// The time and the number of each established connection, in order of time.
    established: Vec<(Time, u32)>,
    setbacks: Vec<Setback>,
}

/// Returns the time at which an attempt was served. A pop is served once a node blocks it.
pub(super) fn served_at(attempt: &RequestAttempt) -> Option<Time> {
    if was_blocked(attempt) {
        Some(attempt.executed)
    } else {
        attempt.is_served().then_some(attempt.ended)
    }
}

/// Returns the first owner of an attempt's slot, or `None` if any node of a cluster can serve it.
pub(super) fn shard_of(plan: &Plan, attempt: &RequestAttempt) -> Option<NodeId> {
    match &plan.cluster {
        Some(cluster) => cluster.initial_owner(attempt.shard_slot()?),
        None => Some(NodeId(0)),
    }
}

/// Returns all outages, and the stalls among them that `stuck-client` judges.
pub(super) fn find(plan: &Plan, all: &ClientCommands) -> (Vec<ClientOutage>, Vec<ClientStall>) {
    let dials = collect_dials(all);
    let mut outages = Vec::new();
    let mut stalls = Vec::new();

    for ((client, shard), commands) in &collect_commands(plan, all) {
        // Reports lead with writes.
        for kind in [ReadOrWrite::Write, ReadOrWrite::Read] {
            let finder = OutagePeriodFinder {
                plan,
                all,
                shard: *shard,
                kind,
                client: *client,
                role: None,
                commands,
                dials: &dials[*client],
            };

            for (period, of_consumer) in find_by_role(finder) {
                let client = all.client_id(*client);
                let times = [period.since, period.until];
                let mut outage = ClientOutage::new(client, kind, *shard, times, period.has_ended);
                outage.of_consumer = of_consumer;
                outage.pause = period.pause;
                outage.only_reads = kind == ReadOrWrite::Write && commands.only_read(all);
                outage.last_served_at = subjects::last_service(plan, all, &outage);
                subjects::narrow(plan, all, &mut outage, period.example);
                outages.push(outage);

                if let Some(stall) = to_stall(&finder, &period, &outage) {
                    stalls.push(stall);
                }
            }
        }
    }
    (outages, stalls)
}

/// Returns a client's outages, each with whether it is only its consumer's. A role has one of its own
/// if it stayed unserved after another role had been served.
fn find_by_role(finder: OutagePeriodFinder<'_>) -> Vec<(UnservedPeriod, bool)> {
    let mut shared = finder.find();
    let recoveries: Vec<Time> = shared
        .iter()
        .filter(|period| period.has_ended)
        .map(|period| period.until)
        .collect();

    let scripts = finder
        .commands
        .missing_scripts
        .iter()
        .filter(|(_, count)| **count > 1)
        .map(|(family, _)| ClientRole::Script(*family));
    let kinds = late_kinds(&finder, &recoveries);
    let roles = scripts
        .chain([ClientRole::NonBlocking, ClientRole::Consumer])
        .chain(kinds.iter().map(ClientRole::Request));

    let mut found = Vec::new();
    for role in roles {
        let of_consumer = role == ClientRole::Consumer;
        let of_role = OutagePeriodFinder {
            role: Some(role),
            ..finder
        };
        for period in of_role.find() {
            let is_missed =
                |at: &Time| period.since < *at && *at + MAX_RESEND_DELAY < period.last_attempt_at;
            let keeps_failing = period.failed_attempts > 1 && recoveries.iter().any(is_missed);

            // A consumer always has demand, so its outage lasts until it waits at a node again.
            let is_earlier = |at: &Time| period.since < *at && *at + REPLY_TIME < period.until;
            let resumes_later = of_consumer
                && period.has_ended
                && period.failed_attempts > 0
                && recoveries.iter().any(is_earlier);

            if !keeps_failing && !resumes_later {
                continue;
            }

            let covers =
                |other: &UnservedPeriod| other.since <= period.since && period.until <= other.until;
            let is_known = shared.iter().any(covers)
                || (!of_consumer && found.iter().any(|(other, _)| covers(other)));
            if is_known {
                continue;
            }

            // The role's outage replaces the shared ones within it that its attempts caused.
            shared.retain(|other| {
                let is_within = period.since < other.since && other.until <= period.until;
                !(is_within && role.includes(finder.all.facts.attempt(other.example)))
            });
            found.push((period, of_consumer));
        }
    }

    for period in shared {
        // A pop that still hangs after the other work has recovered is the consumer's outage alone.
        let is_hung_wait = !period.has_ended
            && period.failed_attempts == 1
            && finder.all.facts.attempt(period.example).is_wait();
        let of_consumer = is_hung_wait && recoveries.iter().any(|at| period.since < *at);
        found.push((period, of_consumer));
    }
    found
}

/// Returns the kinds of request that still failed well after the first of the `recoveries`.
fn late_kinds(finder: &OutagePeriodFinder<'_>, recoveries: &[Time]) -> Vec<BTreeSet<u64>> {
    let Some(first) = recoveries.first() else {
        return Vec::new();
    };

    let setbacks = finder.commands.setbacks[finder.kind as usize].iter();
    let failed: Vec<AttemptId> = setbacks.filter_map(Setback::attempt).collect();
    let served = &finder.commands.served;
    subjects::kinds_failing_after(finder.all, *first + MAX_RESEND_DELAY, &failed, served)
}

/// Returns the served attempts and the setbacks of each client's commands, by client and shard.
fn collect_commands(
    plan: &Plan,
    all: &ClientCommands,
) -> BTreeMap<(usize, Option<NodeId>), ShardCommands> {
    let facts = &all.facts;
    let mut by_shard: BTreeMap<_, ShardCommands> = BTreeMap::new();
    // The clients and shards whose latest read or write of a key has failed.
    let mut refused = BTreeSet::new();
    for (id, attempt) in (0..).zip(&facts.attempts) {
        let Some(command) = all.command_of(id) else {
            continue;
        };
        let [first, last] = [command.first, command.last].map(|id| facts.attempt(id));
        let scope = (all.owner_of(attempt), shard_of(plan, last));
        let commands = by_shard.entry(scope).or_default();

        let overtaken_at = all.overtaken.get(&id).copied().unwrap_or(Time::NEVER);
        let mut add_setback = |since, until| {
            let until = overtaken_at.min(until);
            commands.setbacks[ReadOrWrite::of(attempt.kind) as usize].push(Setback {
                kind: SetbackKind::Command(id),
                connection: Some(attempt.connection),
                since,
                until,
            });
        };

        if attempt.has_failed() || attempt.outcome == AttemptOutcome::Unanswered {
            add_setback(unserved_since(facts, attempt), attempt.ended);
        }
        if attempt.has_failed()
            && facts
                .error_of(attempt)
                .is_some_and(|error| error.starts_with("NOSCRIPT"))
        {
            *commands.missing_scripts.entry(attempt.family).or_default() += 1;
        }

        let kind = ReadOrWrite::of(attempt.kind);
        let is_broadcast_read = attempt.broadcast_slot.is_some() && kind == ReadOrWrite::Read;
        let suits_replica = attempt.kind == CommandKind::Publish || is_broadcast_read;
        if !suits_replica {
            if attempt.has_failed() {
                refused.insert((scope, kind as usize));
            } else if served_at(attempt).is_some() {
                refused.remove(&(scope, kind as usize));
            }
        }

        // An attempt that was served is also a setback if it was late.
        let Some(at) = served_at(attempt) else {
            continue;
        };
        if suits_replica && refused.contains(&(scope, kind as usize)) {
            commands.served_while_failing.insert(id);
        } else if attempt.kind.is_blocking_pop() {
            if at.since(attempt.begun) > facts.healthy_latency(attempt.connection) {
                add_setback(attempt.begun, at);
            }
        } else if first.has_failed() {
            add_setback(first.begun, at);
        } else if let Some(since) = facts.delays.get(&id) {
            add_setback(*since, at);
        }
        commands.served.push(id);
    }

    for commands in by_shard.values_mut() {
        commands
            .served
            .sort_unstable_by_key(|id| (served_at(facts.attempt(*id)), *id));
    }
    by_shard
}

/// Returns the dial history of each client.
fn collect_dials(all: &ClientCommands) -> Vec<ClientDialHistory> {
    let facts = &all.facts;
    let mut with_commands = vec![false; facts.connections.len()];
    // The clients of each process, and under `None` those of each whole program.
    let mut residents: BTreeMap<(Option<usize>, Option<u32>), BTreeSet<usize>> = BTreeMap::new();
    for attempt in &facts.attempts {
        let is_seen = std::mem::replace(&mut with_commands[attempt.connection as usize], true);
        if is_seen {
            continue;
        }
        let connection = all.connection_of(attempt);
        for process in [connection.process, None] {
            residents
                .entry((connection.program, process))
                .or_default()
                .insert(all.owner_of(attempt));
        }
    }

    // A connection that fails before its handshake has declared no client.
    let clients_of = |number: u32| -> Vec<usize> {
        let connection = facts.connection(number);
        if with_commands[number as usize] || connection.program.is_none() {
            return vec![all.clients.owners[number as usize]];
        }
        let [of_process, of_program] =
            [connection.process, None].map(|process| residents.get(&(connection.program, process)));
        of_process
            .or(of_program)
            .into_iter()
            .flatten()
            .copied()
            .collect()
    };

    let mut dials = vec![ClientDialHistory::default(); all.clients.count()];
    let mut add = |kind, number: u32, since, until| {
        for client in clients_of(number) {
            dials[client].setbacks.push(Setback {
                kind,
                connection: Some(number),
                since,
                until,
            });
        }
    };

    // Collect the setbacks: of dials and handshakes, lost subscriptions, closes and lookups.
    for setback in &facts.setbacks {
        add(
            SetbackKind::Connecting,
            setback.connection,
            setback.since,
            setback.until,
        );
    }
    for subscription in &facts.pubsub.subscriptions {
        if subscription.is_lost {
            let number = facts.attempt(subscription.attempt).connection;
            add(
                SetbackKind::Connecting,
                number,
                subscription.until,
                subscription.until,
            );
        }
    }

    for (number, connection) in (0..).zip(&facts.connections) {
        if with_commands[number as usize]
            && let Some(at) = connection.lost_at()
        {
            add(SetbackKind::IdleClose, number, at, at);
        }
    }

    for &(program, at) in &facts.servers.failed_lookups {
        for client in residents.get(&(Some(program), None)).into_iter().flatten() {
            dials[*client].setbacks.push(Setback {
                kind: SetbackKind::Connecting,
                connection: None,
                since: at,
                until: at,
            });
        }
    }

    // Only a connection to a node can show that a shard is reachable again.
    for (number, connection) in (0..).zip(&facts.connections) {
        if let Some(at) = connection.connected_at
            && connection.node.is_some()
        {
            for client in clients_of(number) {
                dials[client].established.push((at, number));
            }
        }
    }
    for history in &mut dials {
        history.established.compact_sort_by_key(|(at, _)| *at);
    }
    dials
}

/// Describes an outage that no command's duration shows: one without an end, or without a command.
fn to_stall(
    finder: &OutagePeriodFinder<'_>,
    period: &UnservedPeriod,
    outage: &ClientOutage,
) -> Option<ClientStall> {
    let plan = finder.plan;
    let all = finder.all;
    let UnservedPeriod {
        since,
        until,
        has_ended,
        ..
    } = *period;
    let length = until.since(since);

    // `serve` may have been stopped while its client was about to retry.
    let is_cut_off = plan.programs().is_none()
        && all.facts.end != Some(ServeEndReason::Left)
        && length < MAX_RESEND_DELAY;
    let is_shown_by_commands = has_ended && period.failed_attempts > 0;
    if is_cut_off || is_shown_by_commands {
        return None;
    }

    let first = all.facts.attempt(period.example);
    let noun = if outage.only_like.is_some() {
        &all.facts.describe(first).pattern()
    } else if outage.of_consumer {
        "blocking command or subscription"
    } else if outage.is_of_writes() {
        "write"
    } else {
        "read"
    };
    let scope = match finder.shard {
        Some(node) if plan.cluster.is_some() => {
            format!(" for the shard of {}", plan.quoted_node(node))
        }
        _ => String::new(),
    };
    let end = if has_ended {
        ""
    } else {
        " The outage never ended."
    };
    let reason = match period.failed_attempts {
        0 => StallReason::NoConnection,
        1.. => StallReason::NeverRecovered,
    };

    // Phases and counts have no name for an error that the model lacks.
    let error = if first.outcome == AttemptOutcome::OTHER_ERROR
        && let Some(error) = all.facts.error_of(first)
    {
        format!(" The first attempt got \"{error}\".")
    } else {
        String::new()
    };
    let description =
        format!("From {since} on, no {noun}{scope} was served for {length}.{end}{error}");

    let command = all.identify(all.command_of(period.example)?);
    let mut stall = ClientStall::new(reason, command, [since, until], description);
    stall.has_ended = has_ended;
    Some(stall)
}
