//! Describes the traffic of programs that was too much: their loops, and their busiest request.

use std::collections::BTreeMap;

use rebound_sim::check::RawFinding;
use rebound_sim::scenario::programs::busy_loop::BusyLoop;
use rebound_sim::text::grouped;
use rebound_sim::valkey::ExternalRequestId;

use crate::config::SessionConfig;
use crate::observer::{RefusalStreak, TrafficObserver};

/// Returns all loops of a run, and the finding of the one that has ended it.
pub(super) fn find_loops(
    config: &SessionConfig,
    facts: &TrafficObserver,
) -> (Vec<BusyLoop>, Option<RawFinding>) {
    let streaks = facts.loops.other_loops();
    let mut loops: Vec<BusyLoop> = streaks
        .map(|streak| describe_loop(config, facts, &streak))
        .collect();

    let Some((cause, streak)) = &facts.loops.established else {
        return (loops, None);
    };
    let last = BusyLoop {
        has_ended_run: true,
        ..describe_loop(config, facts, streak)
    };
    let finding = RawFinding {
        period: (last.period.start, last.period.end),
        ..RawFinding::of_nodes(*cause, last.period.end, last.to_string())
    };

    loops.push(last);
    (loops, Some(finding))
}

pub(crate) fn describe_loop(
    config: &SessionConfig,
    facts: &TrafficObserver,
    streak: &RefusalStreak,
) -> BusyLoop {
    let exchange = streak.last.requests.map(|(request, refused)| {
        let reply = facts.texts.reply(refused).unwrap_or_default();
        let error = reply.strip_prefix('-').unwrap_or(reply);
        (label(facts, request), error.to_owned())
    });

    let connection = facts.connection(streak.last.connection);
    BusyLoop {
        period: streak.since..streak.last.at,
        repeats: streak.repeats,
        server: config.name(connection.server()).to_owned(),
        exchange,
        has_ended_run: false,
    }
}

/// Returns a request's command and key, or its first words if it reads and writes nothing.
fn label(facts: &TrafficObserver, request: ExternalRequestId) -> String {
    match facts.texts.attempt_of(request) {
        Some(id) => {
            let described = facts.describe(facts.attempt(id));
            described.label(&described.key)
        }
        None => facts.texts.request(request).unwrap_or_default().to_owned(),
    }
}

/// Names the most frequent command, or the connection attempts if they were more.
pub(crate) fn describe_busiest(facts: &TrafficObserver) -> Option<String> {
    let mut commands = BTreeMap::<String, (u64, ExternalRequestId)>::new();
    for request in (0..facts.texts.next_id().0).map(ExternalRequestId) {
        let text = facts.texts.request(request).unwrap_or_default();
        let command = text.split(' ').next().unwrap_or_default();
        let (count, last) = commands
            .entry(command.to_ascii_uppercase())
            .or_insert((0, request));
        *count += 1;
        *last = request;
    }

    let dials = facts.connections.len() as u64;
    match commands.into_iter().max_by_key(|(_, (count, _))| *count) {
        Some((command, (count, last))) if count >= dials => Some(format!(
            "{command}, sent {} times, last as {}",
            grouped(count),
            label(facts, last)
        )),
        None if dials == 0 => None,
        Some(_) | None => Some(format!(
            "the attempt to connect, made {} times",
            grouped(dials)
        )),
    }
}
