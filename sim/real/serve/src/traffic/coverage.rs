//! Counts the failures on the wire, and finds the reasons why a run proves nothing.

use std::collections::{BTreeSet, VecDeque};

use rebound_engine::Time;
use rebound_net::ConnectFailure;
use rebound_sim::check::RawFinding;
use rebound_sim::results::{Cause, ClientTraffic, UnjudgedRepeat};
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::programs::{ALL_CLIENTS, NO_SCENARIO, OPERATOR};
use rebound_sim::scenario::wire_evidence::OvertakenCommand;
use rebound_sim::trace::ClientOutage;

use super::commands::ClientCommands;
use super::messages::MissedMessages;
use crate::config::SessionConfig;
use crate::observer::AttemptOutcome;
use crate::step::ServeEndReason;

/// Returns the counts of each program.
pub(super) fn count_traffic(
    plan: &Plan,
    all: &ClientCommands,
    missed: &MissedMessages,
    overtaken: &[OvertakenCommand],
    repeats: Vec<(usize, UnjudgedRepeat)>,
) -> Vec<ClientTraffic> {
    let facts = &all.facts;
    let named = |program| ClientTraffic {
        group: plan
            .programs()
            .map_or(ALL_CLIENTS, |_| plan.program_name(program))
            .to_owned(),
        ..ClientTraffic::default()
    };
    let mut traffic: Vec<_> = (0..all.clients.by_program.len()).map(named).collect();
    let program_of = |connection: u32| facts.connection(connection).program.unwrap_or(0);

    for connection in &facts.connections {
        let counts = &mut traffic[connection.program.unwrap_or(0)];
        match connection.failure {
            Some(ConnectFailure::Refused) => counts.refused_connections += 1,
            Some(ConnectFailure::TimedOut) => counts.unanswered_connections += 1,
            None => counts.lost_connections += u64::from(connection.lost_at().is_some()),
        }
    }

    for resend in all.resends.values() {
        let earlier = facts.attempt(resend.earlier);
        // A healthy server declines an aborted transaction, or a script that is not loaded.
        let was_turned_away = matches!(
            earlier.outcome,
            AttemptOutcome::Redirected(_) | AttemptOutcome::Declined
        );
        if !was_turned_away {
            let counts = &mut traffic[program_of(earlier.connection)];
            counts.resent_requests += 1;
            counts.uncertain_resends += u64::from(!resend.is_certain);
        }
    }

    for (last, path) in &all.chains {
        let uncertain = path.hops.iter().filter(|hop| !hop.is_certain).count();
        traffic[program_of(facts.attempt(*last).connection)].uncertain_hops += uncertain as u64;
    }

    for command in &all.commands {
        let last = facts.attempt(command.last);
        let is_unread = last.is_served() && !last.is_read && !last.is_wait();
        traffic[program_of(last.connection)].unread_replies += u64::from(is_unread);
    }

    for (program, repeat) in repeats {
        traffic[program].unjudged_repeats.push(repeat);
    }
    for (program, _) in &facts.servers.failed_lookups {
        traffic[*program].failed_lookups += 1;
    }

    for (counts, caller) in traffic.iter_mut().zip(&facts.callers) {
        counts.calls = caller.counts();
        counts.repeated_message = facts
            .servers
            .disturbed_at
            .and_then(|since| caller.most_repeated_message(since));
    }

    for command in overtaken.iter().filter(|command| !command.is_answered) {
        traffic[all.program_of(command.client).unwrap_or(0)].unanswered_requests += 1;
    }
    for loss in &missed.losses {
        traffic[program_of(loss.connection)].lost_messages += 1;
    }
    for connection in &missed.unjudged {
        traffic[program_of(*connection)].unjudged_subscriptions += 1;
    }

    traffic
}

/// Returns a finding for each client program that issued no command.
pub(super) fn find_idle_programs(config: &SessionConfig, all: &ClientCommands) -> Vec<RawFinding> {
    let facts = &all.facts;
    let mut working = BTreeSet::new();
    for command in &all.commands {
        working.extend(all.connection_of(facts.attempt(command.first)).program);
    }
    // A load generator works through the program that it calls.
    if !working.is_disjoint(&facts.programs_with_peers) {
        working.extend(&facts.programs_with_peers);
    }
    let idle = (0..config.program_count()).filter(|program| !working.contains(program));
    let names = idle
        .map(|program| config.plan.program_name(program))
        .filter(|name| *name != OPERATOR && config.plan.name != NO_SCENARIO);
    let describe = |name| {
        let why = format!(
            "The program {name} did not read, write or subscribe, so there is nothing to judge. Point it at REBOUND_HOST and REBOUND_PORT, or name it {OPERATOR} if it only administers the servers."
        );
        RawFinding::of_nodes(Cause::NoCommands, Time::ZERO, why)
    };
    names.map(describe).collect()
}

/// Returns the reason why the clients did not see the whole scenario, if there is one.
pub(super) fn describe_early_end(config: &SessionConfig, all: &ClientCommands) -> Option<String> {
    let plan = &config.plan;
    let servers = &all.facts.servers;
    if all.facts.end == Some(ServeEndReason::Full) {
        return Some(format!(
            "requests and values took more than {} bytes, a third of budget.max_memory",
            config.memory_limit()
        ));
    }

    // The loop is a finding, which says that it has ended the run.
    if all.facts.loops.established.is_some() {
        return None;
    }

    // Modelled clients beside the programs stay until the end.
    if plan.programs().is_some() && plan.modelled_clients() > 0 {
        return None;
    }

    let left = all.departures.iter().map(|departure| departure.at).max()?;
    let (at, what) = match servers.promotions.last().copied() {
        Some((at, node)) => (at, format!("{} became a primary", plan.quoted_node(node))),
        None => (
            servers.disturbed_at?,
            "the first fault or operator command occurred".to_owned(),
        ),
    };
    (left < at).then(|| format!("no client was connected after {left}, and {what} at {at}"))
}

/// Returns for each client the most connections that it opened successfully, and outside of its
/// outages, within the interval of `connection-storm`.
pub(super) fn ordinary_dial_counts(
    plan: &Plan,
    all: &ClientCommands,
    outages: &[ClientOutage],
) -> Vec<u32> {
    let facts = &all.facts;

    let mut periods: Vec<_> = outages
        .iter()
        .map(|outage| (outage.since, outage.until, outage.client))
        .collect();
    periods.sort_unstable();
    let mut periods = periods.into_iter().peekable();

    let failed = facts.attempts.iter().filter(|attempt| attempt.has_failed());
    let failed: BTreeSet<u32> = failed.map(|attempt| attempt.connection).collect();
    let mut has_served = vec![false; facts.connections.len()];
    for attempt in facts.attempts.iter().filter(|attempt| attempt.is_served()) {
        has_served[attempt.connection as usize] = true;
    }

    let mut unserved_until = vec![Time::ZERO; all.clients.count()];
    let mut windows = vec![VecDeque::new(); all.clients.count()];
    let mut peaks = vec![0; all.clients.count()];

    for ((number, connection), &owner) in (0..).zip(&facts.connections).zip(&all.clients.owners) {
        // Take in the outages that had begun when the connection was opened.
        let now = connection.opened_at;
        while let Some((_, until, client)) = periods.next_if(|(since, ..)| *since <= now) {
            let latest = &mut unserved_until[(client.0 - all.client_id(0).0) as usize];
            *latest = until.max(*latest);
        }

        // A client without a slot map is redirected in a healthy cluster too.
        let is_undisturbed = facts.servers.disturbed_at.is_none_or(|at| now < at);
        let is_useful = now >= unserved_until[owner] && !failed.contains(&number);
        let is_ordinary = is_undisturbed || is_useful || has_served[number as usize];
        if connection.failure.is_none() && is_ordinary {
            let window = &mut windows[owner];
            let expired =
                window.partition_point(|at| now.since(*at) >= plan.checks.connection_storm.within);
            window.drain(..expired);
            window.push_back(now);
            peaks[owner] = peaks[owner].max(window.len() as u32);
        }
    }

    peaks
}
