//! The search for the series of failures on the wire that belongs to a finding.

use std::collections::BTreeSet;

use rebound_engine::{Duration, Time};
use rebound_scenario::scenario::wire_log::{
    ClosingEnd, ConnectionEvent, DialOutcome, WireEntry, WireLog, WireRequest,
};

use super::ExchangeFocus;

/// An episode is over once the client is served this long after its last failure.
pub(super) const QUIET_TIME: Duration = Duration::secs(10);

/// A healthy server takes less than this for a request that does not block.
const LATE: Duration = Duration::millis(250);

/// A series of failures, by the indices of their entries.
pub(super) struct Episode<'a> {
    pub log: &'a WireLog,
    pub first: usize,
    pub last: usize,
    /// True if the events before and after it do not matter.
    pub is_closed: bool,
    /// The commands and the errors that precede the fault.
    usual_errors: BTreeSet<(&'a str, &'a str)>,
    /// The connections on which an error in the handshake has done harm.
    failed_handshakes: BTreeSet<u32>,
}

/// Returns the connections that were of no use after an error in their handshake. Libraries ignore
/// most such errors, as for a `CLIENT` subcommand that the server lacks.
fn failed_handshakes(log: &WireLog) -> BTreeSet<u32> {
    let mut refused = BTreeSet::new();
    let mut failed = BTreeSet::new();

    for entry in &log.entries {
        let connection = entry.connection;
        let requests = entry.requests();
        if entry.is_handshake() {
            for request in requests.iter().filter(|request| request.error().is_some()) {
                refused.insert(connection);
                if !request.is("client") {
                    failed.insert(connection);
                }
            }
        } else if let Some(request) = requests.first() {
            let lacks_login = request
                .error()
                .is_some_and(|error| error.starts_with("-NOAUTH"));
            if refused.remove(&connection) && !lacks_login {
                failed.remove(&connection);
            }
        } else if matches!(entry.event, ConnectionEvent::Close(_)) && refused.contains(&connection)
        {
            failed.insert(connection);
        }
    }
    failed
}

pub(super) fn has_subject(entry: &WireEntry) -> bool {
    entry.requests().iter().any(|request| request.is_subject)
}

pub(super) fn is_late(request: &WireRequest) -> bool {
    !request.may_block && request.waited_ns >= LATE.0
}

fn has_stalled(request: &WireRequest) -> bool {
    let is_unanswered = request.reply.is_none() && !request.may_block;
    is_unanswered || is_late(request)
}

/// Returns the time of its last reply.
fn end_of(entry: &WireEntry) -> Time {
    let waits = entry.requests().iter().map(|request| request.waited_ns);
    Time(entry.at_ns + waits.max().unwrap_or(0))
}

impl<'a> Episode<'a> {
    pub(super) fn find(log: &'a WireLog, focus: ExchangeFocus) -> Option<Episode<'a>> {
        let entries = &log.entries;
        if entries.is_empty() {
            return None;
        }

        let healthy = entries
            .iter()
            .filter(|entry| end_of(entry) < log.disturbed_at);
        let usual_errors = healthy
            .flat_map(WireEntry::requests)
            .filter_map(|request| Some((request.command(), request.error()?)))
            .collect();

        // Without any failure, the last entry before the focus stands for one.
        let before = entries.partition_point(|entry| entry.at_ns <= focus.at.0);
        let latest = entries[..before]
            .iter()
            .rposition(|entry| !entry.is_handshake());
        let latest = latest.unwrap_or(0);
        let mut episode = Episode {
            log,
            first: latest,
            last: latest,
            is_closed: false,
            usual_errors,
            failed_handshakes: failed_handshakes(log),
        };

        let subject = entries.iter().position(has_subject);
        if let Some(first) = subject
            && focus.is_of_command
        {
            episode.first = first;
            episode.last = entries.iter().rposition(has_subject)?;
            episode.is_closed = true;
            return Some(episode);
        }

        let series = episode.all_series();
        let anchor = subject.unwrap_or(latest);
        let begun = series.iter().rfind(|(first, _)| *first <= anchor);
        if let Some(&(first, last)) = begun.or(series.first()) {
            episode.first = first;
            episode.last = last;
        }
        Some(episode)
    }

    /// Returns the first and the last index of each episode.
    fn all_series(&self) -> Vec<(usize, usize)> {
        let mut all: Vec<(usize, usize)> = Vec::new();
        let mut quiet_from = Time::ZERO;
        let mut is_over = true;

        for (index, entry) in self.log.entries.iter().enumerate() {
            let is_disturbed = end_of(entry) >= self.log.disturbed_at;
            if has_subject(entry) || (is_disturbed && self.is_failure(entry)) {
                match all.last_mut() {
                    Some((_, last)) if !is_over => *last = index,
                    Some(_) | None => all.push((index, index)),
                }
                quiet_from = quiet_from.max(end_of(entry) + QUIET_TIME);
                is_over = false;
            } else if entry.at_ns > quiet_from.0 {
                is_over |= entry.requests().iter().any(|request| request.has_key);
            }
        }
        all
    }

    pub(super) fn is_failure(&self, entry: &WireEntry) -> bool {
        match &entry.event {
            ConnectionEvent::Dial(outcome) => {
                matches!(outcome, DialOutcome::Refused | DialOutcome::TimedOut)
            }
            ConnectionEvent::Requests { quoted, .. } => {
                let ignores_errors =
                    entry.is_handshake() && !self.failed_handshakes.contains(&entry.connection);
                if ignores_errors {
                    quoted.iter().any(has_stalled)
                } else {
                    quoted.iter().any(|request| self.has_failed(request))
                }
            }
            ConnectionEvent::Push(_) => true,
            ConnectionEvent::Close(by) => *by == ClosingEnd::Server,
        }
    }

    pub(super) fn has_failed(&self, request: &WireRequest) -> bool {
        let is_new = |error| !self.usual_errors.contains(&(request.command(), error));
        has_stalled(request) || request.error().is_some_and(is_new)
    }
}
