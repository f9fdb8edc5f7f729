//! The words for the journal of a machine: story lines, and the account of one delay.

use rebound_diagnosis::words::{count, short_span};
use rebound_engine::{Duration, Time};
use rebound_sim::scenario::escape;
use rebound_sim::scenario::programs::journal::{
    InjectedDelay, JournalEntry, JournalEvent, JournalMessage, MachineJournal,
};

use crate::story::{StoryFilter, StoryKind, StoryLine};

/// A condensed story omits most shorter delays, of which a run has thousands.
const NOTABLE_DELAY: Duration = Duration::millis(1);

fn line(at: Time, kind: StoryKind, who: &str, words: &str) -> StoryLine {
    StoryLine::new(at, kind, escape(who), escape(words))
}

/// Returns the lines that `filter` selects, in order of time.
pub fn story(journal: &MachineJournal, filter: &StoryFilter) -> Vec<StoryLine> {
    let is_shown = |delay: &&InjectedDelay| !filter.condensed || is_notable(journal, delay);
    let mut delays = journal.delays.iter().filter(is_shown).peekable();
    let delay_line = |delay: &InjectedDelay| {
        let who = journal.label(delay.process);
        let mut words = predicate(delay, false);
        if delay.thread != delay.process {
            words.insert_str(0, "has a thread that ");
        }
        line(delay.at, StoryKind::Fault, &who, &words)
    };

    let held = (journal.held).map(|(request, length)| (journal.requests[request].entry, length));

    let mut lines = Vec::new();
    for (index, entry) in journal.entries.iter().enumerate() {
        while let Some(delay) = delays.next_if(|delay| delay.entries.start <= index) {
            lines.push(delay_line(delay));
        }
        if let Some((held_entry, length)) = held
            && held_entry == index
        {
            let who = journal.label(entry.process);
            let words = format!("has held its next request back for {length}");
            lines.push(line(entry.at, StoryKind::Fault, &who, &words));
        }
        lines.extend(entry_lines(journal, entry));
    }

    match journal.entries.last() {
        Some(last) if journal.omitted > 0 => {
            let more = count(journal.omitted, "later event");
            let words = format!("has {more} that are not shown");
            lines.push(line(last.at, StoryKind::Log, "machine", &words));
        }
        Some(_) | None => lines.extend(delays.map(delay_line)),
    }

    // The processes of a machine are no nodes of a scenario.
    lines.retain(|line| {
        let is_in_window = (filter.from..filter.until).contains(&Time(line.at_ns));
        is_in_window && filter.kinds.contains(&line.kind) && filter.nodes.is_none()
    });
    lines
}

/// A short delay is notable if `shrink` has kept it, or if a later message could overtake an unread one.
fn is_notable(journal: &MachineJournal, delay: &InjectedDelay) -> bool {
    let is_to_delayed = |index: usize| match journal.entries[index].event {
        JournalEvent::Sent { receiver, .. } => receiver == Some(delay.process),
        JournalEvent::Listens(_) | JournalEvent::Logged(_) => false,
    };
    let has_race = delay.unread.is_some_and(|unread| {
        let mut later = delay.entries.clone().filter(|index| *index > unread);
        later.any(is_to_delayed)
    });

    delay.length >= NOTABLE_DELAY || delay.last_departure.is_none() || has_race
}

fn entry_lines(journal: &MachineJournal, entry: &JournalEntry) -> Vec<StoryLine> {
    let who = journal.label(entry.process);
    let own_line = |kind, words: String| line(entry.at, kind, &who, &words);

    match &entry.event {
        JournalEvent::Listens(port) => {
            vec![own_line(
                StoryKind::Connection,
                format!("listens on port {port}"),
            )]
        }
        JournalEvent::Logged(text) => {
            let lines = text.lines().filter(|text| !text.trim().is_empty());
            lines
                .map(|text| own_line(StoryKind::Log, format!("logs: {text}")))
                .collect()
        }
        JournalEvent::Sent {
            receiver, message, ..
        } => {
            let kind = match message {
                JournalMessage::Text(_) => StoryKind::Command,
                JournalMessage::Binary(_) => StoryKind::Message,
            };
            let other = journal.label(receiver.unwrap_or_default());
            let sent = own_line(kind, format!("sends to {other}: {}", quote(message)));
            vec![StoryLine {
                other: Some(escape(&other)),
                ..sent
            }]
        }
    }
}

fn quote(message: &JournalMessage) -> String {
    match message {
        JournalMessage::Text(text) => text.clone(),
        JournalMessage::Binary(length) => count(*length as u64, "byte"),
    }
}

/// Returns a noun phrase, such as "`valkey-server` on port 7002".
pub fn name(journal: &MachineJournal, pid: Option<u32>) -> String {
    let Some(process) = pid.and_then(|pid| journal.processes.get(&pid)) else {
        return "another process".to_owned();
    };

    match (process.port, process.child_of) {
        (Some(port), _) => format!("`{}` on port {port}", process.program),
        (None, Some(server)) => format!("a child of {}", name(journal, Some(server))),
        (None, None) => format!("`{}`", process.program),
    }
}

/// Computing takes no virtual time, so a thread that only loses its turn is late by next to nothing.
fn predicate(delay: &InjectedDelay, is_past: bool) -> String {
    let [wakes, stalls, lets] = if is_past {
        ["woke", "stalled", "let"]
    } else {
        ["wakes", "stalls", "lets"]
    };
    let length = short_span(delay.length.as_nanos());

    if delay.length <= Duration::micros(1) {
        format!("{lets} another thread run first")
    } else if delay.is_wake_up {
        format!("{wakes} {length} late")
    } else {
        format!("{stalls} for {length}")
    }
}

/// Describes a delay as a clause with its time.
pub fn describe_delay(journal: &MachineJournal, delay: &InjectedDelay) -> String {
    let mut subject = name(journal, Some(delay.process));
    if delay.thread != delay.process {
        subject.insert_str(0, "a thread of ");
    }
    let seconds = delay.at.nanos() as f64 / 1e9;
    escape(&format!(
        "{subject} {} at {seconds:.3}s",
        predicate(delay, true)
    ))
}

/// Returns a sentence about the message that a delayed process had yet to read or to send.
pub fn describe_pending(journal: &MachineJournal, delay: &InjectedDelay) -> Option<String> {
    let clause = pending_clause(journal, delay)?;
    Some(escape(&format!("It had not yet {clause}.")))
}

/// Returns a participle clause for the message that the delayed process was to read, or else for the
/// next one that it sent.
fn pending_clause(journal: &MachineJournal, delay: &InjectedDelay) -> Option<String> {
    if let Some(unread) = delay.unread.map(|index| &journal.entries[index])
        && let JournalEvent::Sent { message, .. } = &unread.event
    {
        let sender = name(journal, Some(unread.process));
        return Some(format!("read {} from {sender}", quote(message)));
    }

    // A test that fails for a slow start often ends before its server listens.
    let process = journal.processes.get(&delay.process)?;
    if process.is_server && process.port.is_none() && process.child_of.is_none() {
        return Some("listened on a TCP port".to_owned());
    }

    let later = journal.entries[delay.entries.end..].iter();
    let mut own = later.filter(|entry| entry.process == delay.process);
    own.find_map(|entry| match &entry.event {
        JournalEvent::Sent {
            thread,
            receiver,
            message,
        } => (*thread == delay.thread)
            .then(|| format!("sent {} to {}", quote(message), name(journal, *receiver))),
        JournalEvent::Listens(port) => Some(format!("listened on port {port}")),
        JournalEvent::Logged(_) => None,
    })
}
