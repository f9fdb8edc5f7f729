//! Finds the settings that a client made on a connection, and not on the one that replaced it.

use std::collections::{BTreeMap, BTreeSet};

use rebound_sim::results::ReadOrWrite;
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::programs::wire_state::{ConnectionSetting, LostSetting};
use rebound_sim::valkey::Role;

use super::commands::ClientCommands;
use super::unanswered::was_blocked;
use crate::observer::{AttemptOutcome, ConnectionSettings, RequestAttempt, TrafficObserver};
use crate::resp::RespVersion;

/// Returns the first loss of each setting for each kind of request of each client, in order of time.
pub(super) fn find(plan: &Plan, all: &ClientCommands) -> Vec<LostSetting> {
    let facts = &all.facts;
    let mut by_client: BTreeMap<usize, Vec<&RequestAttempt>> = BTreeMap::new();
    for attempt in facts
        .attempts
        .iter()
        .filter(|attempt| has_reached_server(attempt))
    {
        by_client
            .entry(all.owner_of(attempt))
            .or_default()
            .push(attempt);
    }

    let mut found = Vec::new();
    for (client, attempts) in by_client {
        // Most clients set up all connections alike, and need no look at their keys.
        let first = facts.settings_of(attempts[0]);
        if attempts
            .iter()
            .all(|other| facts.settings_of(other) == first)
        {
            continue;
        }

        let mut by_kind: BTreeMap<String, Vec<&RequestAttempt>> = BTreeMap::new();
        for attempt in attempts {
            let pattern = facts.describe(attempt).pattern();
            by_kind.entry(pattern).or_default().push(attempt);
        }

        for (request, alike) in by_kind {
            for (setting, index) in first_losses(facts, &alike) {
                let later = alike[index..].iter().copied();
                let affected: Vec<&RequestAttempt> = later
                    .filter(|attempt| lacks(facts.settings_of(attempt), &setting))
                    .collect();
                let executed = affected.iter().filter(|attempt| has_run(attempt));
                let error = affected.iter().find_map(|attempt| facts.error_of(attempt));

                found.push(LostSetting {
                    client: all.client_id(client),
                    request: request.clone(),
                    setting,
                    since: alike[index].begun,
                    executed: executed.count() as u64,
                    is_blocking: alike[index].kind.is_blocking_pop(),
                    error_code: error.and_then(|error| Some(error.split(' ').next()?.to_owned())),
                });
            }
        }
    }

    if let Some(lost) = find_missing_readonly(plan, all) {
        found.push(lost);
    }
    found.sort_by_key(|lost| lost.since);
    found
}

/// Returns a read that a replica would have served after `READONLY`, which its client has sent before.
/// A connection's first redirect does not count, because that is how it learns of a demotion.
fn find_missing_readonly(plan: &Plan, all: &ClientCommands) -> Option<LostSetting> {
    let facts = &all.facts;
    let clients: Vec<_> = all.clients.by_program.iter().flatten().collect();

    let lacks_readonly = |attempt: &&RequestAttempt| {
        let AttemptOutcome::Redirected(index) = attempt.outcome else {
            return false;
        };
        let redirect = facts.redirects[index as usize];
        let target = plan.addresses.node(redirect.to);
        let ends = all.connection_of(attempt).node.zip(target);

        redirect.belief.role == Role::Replica
            && ends.is_some_and(|(from, to)| plan.shard_of(from) == plan.shard_of(to))
            && ReadOrWrite::of(attempt.kind) == ReadOrWrite::Read
            && clients[all.owner_of(attempt)].readonly
            && !facts.settings_of(attempt).is_readonly
    };

    let mut connections = BTreeSet::new();
    let reads = facts.attempts.iter().filter(lacks_readonly);
    let attempt = reads
        .clone()
        .find(|attempt| !connections.insert(attempt.connection))?;
    let mut alike = reads.filter(|other| other.connection == attempt.connection);
    Some(LostSetting {
        client: all.client_id(all.owner_of(attempt)),
        request: facts.describe(attempt).pattern(),
        setting: ConnectionSetting::Readonly {
            redirects: alike.clone().count() as u64,
            last_at: alike.next_back()?.begun,
        },
        since: attempt.begun,
        executed: 0,
        is_blocking: false,
        error_code: None,
    })
}

fn has_run(attempt: &RequestAttempt) -> bool {
    attempt.is_served() || was_blocked(attempt)
}

/// A setting counts once its reply has arrived, so a request without any answer may seem to lack it.
fn has_reached_server(attempt: &RequestAttempt) -> bool {
    use rebound_sim::client::CommandOutcome::{Error, Redirect};
    has_run(attempt) || matches!(attempt.outcome.for_command(), Some(Error(_) | Redirect))
}

fn lacks(settings: &ConnectionSettings, setting: &ConnectionSetting) -> bool {
    match setting {
        ConnectionSetting::Database { after, .. } => settings.database == *after,
        ConnectionSetting::User(_) => settings.user.is_none(),
        ConnectionSetting::Resp3 => settings.protocol == RespVersion::Resp2,
        ConnectionSetting::RedirectCapability => !settings.accepts_redirects,
        ConnectionSetting::Readonly { .. } => !settings.is_readonly,
    }
}

/// Returns each setting that the `attempts` of one kind lose, with the index of the first without it.
fn first_losses(
    facts: &TrafficObserver,
    attempts: &[&RequestAttempt],
) -> Vec<(ConnectionSetting, usize)> {
    let mut losses = Vec::new();
    let mut seen: Vec<&ConnectionSettings> = Vec::new();

    for (index, pair) in attempts.windows(2).enumerate() {
        let (last, next) = (pair[0], pair[1]);
        let usual = facts.settings_of(last);
        if !seen.contains(&usual) {
            seen.push(usual);
        }
        if !is_reconnect(facts, last, next) {
            continue;
        }

        // A request that has run both ways before does not depend on the setting.
        for setting in differences(facts, last, next) {
            if !seen.iter().any(|earlier| lacks(earlier, &setting)) {
                losses.push((setting, index + 1));
            }
        }
    }
    losses
}

/// Returns whether a connection has taken the place of another since the first fault.
fn is_reconnect(facts: &TrafficObserver, last: &RequestAttempt, next: &RequestAttempt) -> bool {
    let old = facts.connection(last.connection);
    let new = facts.connection(next.connection);
    let follows_fault = facts
        .servers
        .disturbed_at
        .is_some_and(|at| at <= new.opened_at);

    // A library may leave the old connection open, but has then dialled after its last use.
    let is_left = facts.end_of(old) <= next.begun || last.begun <= new.opened_at;
    last.connection != next.connection && follows_fault && is_left
}

/// Returns the settings of `last` that the connection of `next` has not repeated.
fn differences(
    facts: &TrafficObserver,
    last: &RequestAttempt,
    next: &RequestAttempt,
) -> Vec<ConnectionSetting> {
    let before = facts.settings_of(last);
    let after = facts.settings_of(next);
    let mut lost = Vec::new();

    // A library selects the database of its options again, but not one that the program chose later.
    // Any other `SELECT` is a choice.
    let (old_changes, _) = facts.changes_around(last);
    let mut selected = old_changes.iter().map(|change| change.settings.database);
    let is_initial = after.database == 0 || selected.find(|db| *db != 0) == Some(after.database);
    if before.database != after.database && is_initial {
        lost.push(ConnectionSetting::Database {
            before: before.database,
            after: after.database,
        });
    }

    if let Some(user) = &before.user
        && after.user.is_none()
    {
        lost.push(ConnectionSetting::User(user.to_string()));
    }
    if before.protocol == RespVersion::Resp3 && after.protocol == RespVersion::Resp2 {
        lost.push(ConnectionSetting::Resp3);
    }
    if before.accepts_redirects && !after.accepts_redirects {
        lost.push(ConnectionSetting::RedirectCapability);
    }
    lost
}
