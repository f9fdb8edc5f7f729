//! The comparison of a failing run with passing ones, as it is reported.

use itertools::Itertools;
use rebound_diagnosis::words::{join_with_and, short_span};
use rebound_sim::scenario::escape;
use rebound_sim::scenario::programs::journal::MachineJournal;
use rebound_sim::text::truncate;
use rebound_view::journal::name;
use rebound_view::ordinal;
use schemars::JsonSchema;
use serde::Serialize;

use super::alignment::{AlignedRuns, RunRequest};
use super::events::{MachineServerEvent, ServerAction, ServerEventLog};
use super::holds::FoundHold;
use super::replies::{DifferingTerm, ReplyDifference, is_short};

const MAX_QUOTED_CHARS: usize = 100;
const MAX_QUOTED_TERMS: usize = 3;

/// The digits of a node's or a replication ID, and those of them that are quoted.
const ID_DIGITS: usize = 40;
const QUOTED_ID_DIGITS: usize = 8;

/// A reply that sets a failing run apart from passing ones, and the race behind it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RequestRace {
    /// The start of the request, without any password.
    pub request: String,
    /// The server, as a replay names it.
    pub server: String,
    /// The time of the request, in nanoseconds of virtual time.
    pub at_ns: u64,
    /// The number of passing runs in which the reply was another.
    pub passing_runs: u64,
    /// The event that the held request did not wait for. Null if it is unknown.
    pub event: Option<AwaitedServerEvent>,
    /// A run in which the test passes. Null if holding a request back has not helped.
    pub hold: Option<ConfirmedHold>,
    /// All of this in sentences.
    pub words: String,
}

/// Something that a server had not yet done when it received a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AwaitedServerEvent {
    /// A clause such as `logged "Cluster state changed: ok"`.
    pub words: String,
    /// The nanoseconds by which it follows the time of the request, in the run that holds that back.
    pub later_ns: u64,
}

/// The failing run with one request held back, in which the test passes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ConfirmedHold {
    /// The start of the held request. It may precede the one whose reply differs.
    pub request: String,
    /// The length of the hold, in nanoseconds of virtual time.
    pub length_ns: u64,
    /// The command that executes the run.
    pub command: String,
}

/// Shortens text of a run, which is masked, for a sentence.
fn shorten(text: &str) -> String {
    let mut short = String::new();
    for part in text.split_inclusive(|letter: char| !letter.is_ascii_hexdigit()) {
        let digits = part.trim_end_matches(|letter: char| !letter.is_ascii_hexdigit());
        if digits.len() == ID_DIGITS {
            short += &format!("{}…{}", &part[..QUOTED_ID_DIGITS], &part[ID_DIGITS..]);
        } else {
            short += part;
        }
    }
    escape(&truncate(&short, MAX_QUOTED_CHARS))
}

fn quote_request(request: RunRequest<'_>) -> String {
    shorten(request.text().unwrap_or("…"))
}

fn quote_reply(reply: &str) -> String {
    if reply.is_empty() {
        return "no reply".to_owned();
    }

    format!("`{}`", shorten(reply))
}

/// Returns a noun phrase, such as "port 7002".
fn name_process(journal: &MachineJournal, pid: u32) -> String {
    match journal.processes.get(&pid).and_then(|process| process.port) {
        Some(port) => format!("port {port}"),
        None => escape(&name(journal, Some(pid))),
    }
}

/// Lists the first of the terms that the failing reply lacks, or of those that only it has.
fn list_terms(terms: &[&DifferingTerm], are_lacking: bool) -> Option<String> {
    let selected = terms.iter().filter(|term| term.is_lacking == are_lacking);
    let quoted: Vec<String> = (selected.take(MAX_QUOTED_TERMS))
        .map(|term| {
            let text = shorten(&term.text);
            match term.repeats() {
                Some(count) => format!("`{text}` in at least {count} places"),
                None => format!("`{text}`"),
            }
        })
        .collect();
    (!quoted.is_empty()).then(|| join_with_and(&quoted))
}

/// Returns the sentences about a reply. Of a long one, they quote only `terms`.
fn describe_reply(runs: &AlignedRuns<'_>, index: usize, terms: &[&DifferingTerm]) -> String {
    let request = runs.failing(index);
    let lacking = list_terms(terms, true);

    let got = match (list_terms(terms, false), &lacking) {
        _ if is_short(request.reply()) => quote_reply(request.reply()),
        (Some(surplus), _) => format!("a reply with {surplus}"),
        (None, Some(lacking)) => format!("a reply without {lacking}"),
        (None, None) => "another reply".to_owned(),
    };

    let passing = runs.counterparts(index);
    let replies: Vec<&str> = passing.iter().map(|other| other.reply()).unique().collect();
    let expected = match (&replies[..], lacking) {
        ([only], _) if is_short(only) => format!("it got {}", quote_reply(only)),
        (_, Some(lacking)) => format!("the reply had {lacking}"),
        ([first, ..], None) if is_short(first) => {
            format!("it got replies such as {}", quote_reply(first))
        }
        (_, None) if is_short(request.reply()) => "it got longer replies".to_owned(),
        (_, None) => "the reply did not have that".to_owned(),
    };

    format!(
        "`{}` got {got} from {} at {:.3}s. In passing runs, {expected}.",
        quote_request(request),
        name_process(request.journal, request.server()),
        request.sent_at().nanos() as f64 / 1e9,
    )
}

fn describe_message(text: Option<&str>) -> String {
    match text {
        None => "a binary message".to_owned(),
        Some(text) if text.starts_with("# ") => "the reply to `INFO`".to_owned(),
        Some(text) => format!("`{}`", shorten(text)),
    }
}

/// Returns a participle clause for events of one moment. It quotes the first and the last of them.
fn describe_events(journal: &MachineJournal, events: &[MachineServerEvent]) -> Option<String> {
    // A status such as `+OK` says less than any message that comes with it.
    let is_status = |event: &&MachineServerEvent| match &event.action {
        ServerAction::Read {
            text: Some(text), ..
        } => text.starts_with(['+', ':']),
        ServerAction::Read { text: None, .. } | ServerAction::Logged(_) => false,
    };
    let (statuses, others): (Vec<_>, Vec<_>) = events.iter().partition(is_status);
    let telling = if others.is_empty() { statuses } else { others };

    let first = telling.first()?;
    let last = telling.last()?;

    let mut clause = match (&first.action, &last.action) {
        (ServerAction::Logged(first), ServerAction::Logged(last)) => {
            let quoted = [first, last].map(|line| format!("\"{}\"", shorten(line)));
            format!("logged {}", quoted.iter().dedup().join(" and "))
        }
        (
            ServerAction::Read { sender, text },
            ServerAction::Read {
                sender: last_sender,
                text: last_text,
            },
        ) => {
            let mut messages = vec![describe_message(text.as_deref())];
            if last_sender == sender && last_text != text {
                messages.push(describe_message(last_text.as_deref()));
            }
            format!(
                "read {} from {}",
                messages.join(" and "),
                name_process(journal, *sender)
            )
        }
        (ServerAction::Logged(_), ServerAction::Read { .. })
        | (ServerAction::Read { .. }, ServerAction::Logged(_)) => return None,
    };

    // Where the first quotation alone is no news, its count sets the runs apart.
    if first.occurrence > 1 && first.action == last.action {
        clause += &format!(" for the {} time", ordinal(last.occurrence as u32));
    }
    Some(clause)
}

/// Returns the sentences about the event that the held request did not wait for.
fn describe_wait(
    request: RunRequest<'_>,
    hold: &FoundHold<'_>,
    event: &AwaitedServerEvent,
) -> String {
    let server = name_process(request.journal, request.server());
    let is_same_request = hold.request == hold.difference.request;
    let moment = if is_same_request {
        String::new()
    } else {
        format!(" before `{}`", quote_request(request))
    };
    let words = &event.words;
    let later = short_span(event.later_ns);
    if !hold.are_usual {
        return format!("Here {server} had not yet {words}, which took {later} more.");
    }

    // The failing run often ends before the event.
    let log = ServerEventLog::of(request);
    let is_awaited = |other: &&MachineServerEvent| {
        let last = hold.last_awaited(request);
        last.is_some_and(|last| {
            last.pattern == other.pattern && last.occurrence == other.occurrence
        })
    };
    let here = match log.later().iter().find(is_awaited) {
        Some(own) => match own.at.since(request.sent_at()).as_nanos() {
            nanos if (1..=hold.passing.length.as_nanos()).contains(&nanos) => {
                format!("Here it did so {} later.", short_span(nanos))
            }
            // The request itself can delay the server beyond the hold that suffices.
            _ => "Here it did so only afterwards.".to_owned(),
        },
        None if event.later_ns == 0 => "Here it was about to.".to_owned(),
        None => format!("Here it needed {later} more."),
    };
    format!("There, {server} had already {words}{moment}. {here}")
}

impl RequestRace {
    /// Describes a difference that no experiment has explained.
    pub(super) fn unconfirmed(runs: &AlignedRuns<'_>, difference: &ReplyDifference) -> RequestRace {
        let terms: Vec<&DifferingTerm> = difference.terms.iter().collect();
        let mut race = RequestRace::of_reply(runs, difference.request, &terms);
        race.words += " No rerun has shown that this reply decides the test.";
        race
    }

    fn of_reply(runs: &AlignedRuns<'_>, index: usize, terms: &[&DifferingTerm]) -> RequestRace {
        let request = runs.failing(index);
        RequestRace {
            request: quote_request(request),
            server: escape(&request.journal.label(request.server())),
            at_ns: request.sent_at().nanos(),
            passing_runs: runs.counterparts(index).len() as u64,
            event: None,
            hold: None,
            words: describe_reply(runs, index, terms),
        }
    }

    /// Describes a request that has come too early. `command` executes the run that holds it back.
    pub(super) fn confirmed(
        runs: &AlignedRuns<'_>,
        hold: &FoundHold<'_>,
        command: String,
    ) -> RequestRace {
        let difference = hold.difference;
        let corrected = &*hold.corrected.journal;

        // The terms that the hold has left as they were have not mattered.
        let remaining = difference.remaining_in(&hold.corrected_reply);
        let mut terms: Vec<&DifferingTerm> = difference.terms.iter().collect();
        terms.retain(|term| !remaining.contains(term));
        let mut race = RequestRace::of_reply(runs, difference.request, &terms);

        let held = runs.failing(hold.request);
        if let Some(words) = describe_events(corrected, &hold.events)
            && let Some(last) = hold.last_awaited(held)
        {
            let event = AwaitedServerEvent {
                words,
                later_ns: last.at.nanos().saturating_sub(held.sent_at().nanos()),
            };
            race.words += &format!(" {}", describe_wait(held, hold, &event));
            race.event = Some(event);
        }

        let request = quote_request(held);
        let subject = if hold.request == difference.request {
            "that request".to_owned()
        } else {
            format!("`{request}`")
        };
        let length = hold.passing.length;
        race.words += &format!(" With {subject} held back for {length}, the test passes.");
        race.hold = Some(ConfirmedHold {
            request,
            length_ns: length.as_nanos(),
            command,
        });
        race
    }
}
