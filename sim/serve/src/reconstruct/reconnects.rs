//! Finds the outages in which a program could not connect, and so sent no command that could fail.
//!
//! Only programs in virtual time have them: `serve` does not see the connections that it refuses.

use rebound_engine::Time;
use rebound_sim::results::ReadOrWrite;
use rebound_sim::scenario::wire_evidence::{ClientStall, StallReason};

use super::attempts::NumberedAttempt;
use crate::commands::ServerKind;
use crate::config::SessionConfig;
use crate::transcript::ClientTrafficTranscript;

/// Returns the outages of one program. `attempts` are in the order in which they began.
///
/// An outage begins when the program fails to connect to the server of its last successful command.
/// It ends with the connection on which the next one is sent. Libraries that keep dialling a dead
/// node in the background therefore have none.
pub(super) fn find_outages(
    config: &SessionConfig,
    transcript: &ClientTrafficTranscript,
    attempts: &[NumberedAttempt],
    program: usize,
) -> Vec<ClientStall> {
    let connection_of = |it: &NumberedAttempt| transcript.connection(it.attempt.connection);
    let served = attempts.iter().filter(|it| {
        !it.attempt.has_failed() && connection_of(it).program_index() == Some(program)
    });
    let served = Vec::from_iter(served);
    let dials = transcript
        .connections
        .iter()
        .filter(|it| it.program_index() == Some(program) && it.server_kind == ServerKind::Node);
    let dials = Vec::from_iter(dials);
    let (mut outages, mut last_write) = (Vec::new(), None);
    for (index, &before) in served.iter().enumerate() {
        if ReadOrWrite::of(before.attempt.kind) == ReadOrWrite::Write {
            last_write = Some(before);
        }
        let (next, address) = (served.get(index + 1), connection_of(before).client.address);
        let [first, end] = [
            before.attempt.begun.at,
            next.map_or(Time::NEVER, |it| it.attempt.begun.at),
        ]
        .map(|time| dials.partition_point(|it| it.opened_at <= time));
        let mut failed = dials[first..end]
            .iter()
            .filter(|it| !it.is_connected && it.client.address == address);
        let Some(first_failure) = failed.next() else {
            continue;
        };
        let (since, last_failure) = (
            first_failure.opened_at,
            failed.next_back().unwrap_or(first_failure),
        );
        let recovery = match next {
            Some(next) => Some(connection_of(next)),
            None => dials[first..]
                .iter()
                .copied()
                .find(|it| it.is_connected && it.opened_at > last_failure.opened_at),
        };
        let until = recovery.map_or(transcript.end_of(last_failure).at, |it| it.opened_at);
        if until <= since {
            continue;
        }
        let description = format!(
            "After that, the program could not connect to {} at {since}, and had no command served for {}.",
            config.name(address),
            until.since(since)
        );
        // Both kinds of command are unavailable, and reports lead with writes.
        let shown = last_write.unwrap_or(before);
        let command = (shown.client, shown.number, shown.attempt.kind);
        let mut outage = ClientStall::new(
            StallReason::NoConnection,
            command,
            [since, until],
            description,
        );
        outage.has_ended = recovery.is_some();
        outages.push(outage);
    }
    outages
}
