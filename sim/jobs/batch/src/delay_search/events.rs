//! The events of one server: the lines that it logs, and the messages that it reads.

use std::collections::BTreeMap;

use rebound_engine::{CompactSort, Time};
use rebound_sim::scenario::programs::journal::{JournalEvent, JournalMessage, MachineJournal};

use super::alignment::{RunRequest, pattern_of, server_numbers};

/// The words that identify a line of a log, and a command or a reply. The rest is often cut.
const LOG_WORDS: usize = 8;
const MESSAGE_WORDS: usize = 3;

/// The commands whose reply depends on what happens after the server has read them.
const BLOCKING_COMMANDS: [&str; 12] = [
    "BLMOVE",
    "BLMPOP",
    "BLPOP",
    "BRPOP",
    "BRPOPLPUSH",
    "BZMPOP",
    "BZPOPMAX",
    "BZPOPMIN",
    "WAIT",
    "WAITAOF",
    "XREAD",
    "XREADGROUP",
];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ServerAction {
    /// A line without its prefix.
    Logged(String),
    /// One command or reply. A binary message, as of the cluster bus, has no text.
    Read { sender: u32, text: Option<String> },
}

/// An event without the parts that differ between runs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum EventPattern {
    Logged(String),
    /// The number of the server that has sent it, which the test lacks, and its start.
    Read(Option<usize>, String),
}

#[derive(Clone, Debug)]
pub(super) struct MachineServerEvent {
    pub at: Time,
    /// The entry of the line, or of the message's write.
    pub entry: usize,
    pub action: ServerAction,
    pub pattern: EventPattern,
    /// The number of events of this server with this pattern, up to and including this one.
    pub occurrence: usize,
}

/// The events of the server that has received one request, in order.
pub(super) struct ServerEventLog {
    pub events: Vec<MachineServerEvent>,
    /// The number of events that can have affected the reply.
    before_reply: usize,
}

/// The position of an event in a journal. A read precedes the entry at its position.
type EventOrder = (usize, usize);

fn entry_order(index: usize) -> EventOrder {
    (index, usize::MAX)
}

/// Returns a line without its process, role, time and level.
fn without_prefix(line: &str) -> &str {
    let levels = [" * ", " # ", " - ", " . ", " message="].into_iter();
    let found = levels.filter_map(|level| Some((line.find(level)?, level.len())));
    match found.min() {
        Some((start, length)) => line[start + length..].trim().trim_matches('"'),
        None => line.trim(),
    }
}

/// Returns the actions of `server` and its children, each with its order, its time and its entry.
fn actions_of(
    journal: &MachineJournal,
    server: u32,
) -> Vec<(EventOrder, Time, usize, ServerAction)> {
    let is_own = |pid: u32| {
        let process = journal.processes.get(&pid);
        pid == server || process.is_some_and(|process| process.child_of == Some(server))
    };
    let mut actions = Vec::new();

    for (index, entry) in journal.entries.iter().enumerate() {
        if let JournalEvent::Logged(text) = &entry.event
            && is_own(entry.process)
        {
            let lines = text.lines().map(without_prefix);
            for line in lines.filter(|line| !line.is_empty()) {
                let action = ServerAction::Logged(line.to_owned());
                actions.push((entry_order(index), entry.at, index, action));
            }
        }
    }

    for (number, read) in journal.reads.iter().enumerate() {
        let entry = &journal.entries[read.message];
        let JournalEvent::Sent {
            receiver, message, ..
        } = &entry.event
        else {
            continue;
        };
        if !receiver.is_some_and(is_own) {
            continue;
        }

        // The commands that share a write differ between runs.
        let texts: Vec<Option<String>> = match message {
            JournalMessage::Text(text) => text.split("; ").map(|own| Some(own.into())).collect(),
            JournalMessage::Binary(_) => vec![None],
        };
        for text in texts {
            let sender = entry.process;
            let action = ServerAction::Read { sender, text };
            actions.push(((read.position, number), read.at, read.message, action));
        }
    }

    actions.compact_sort_by_key(|(order, ..)| *order);
    actions
}

/// Returns the position at which the server has decided its reply, if it has.
fn decision_order(request: RunRequest<'_>) -> Option<EventOrder> {
    let journal = request.journal;
    let command = request.text().and_then(|text| text.split(' ').next());
    let is_command = |name: &&str| command.is_some_and(|own| own.eq_ignore_ascii_case(name));
    if BLOCKING_COMMANDS.iter().any(is_command) {
        return journal.requests[request.index].reply_entry.map(entry_order);
    }

    let mut reads = journal.reads.iter().enumerate();
    let (number, read) = reads.find(|(_, read)| read.message == request.entry())?;
    Some((read.position, number))
}

impl ServerEventLog {
    pub(super) fn of(request: RunRequest<'_>) -> ServerEventLog {
        let numbers = server_numbers(request.journal);
        let decision = decision_order(request);
        let mut counts: BTreeMap<EventPattern, usize> = BTreeMap::new();
        let mut events = Vec::new();
        let mut before_reply = 0;

        for (order, at, entry, action) in actions_of(request.journal, request.server()) {
            if entry == request.entry() {
                continue;
            }
            if decision.is_none_or(|decision| order < decision) {
                before_reply += 1;
            }

            let pattern = match &action {
                ServerAction::Logged(line) => EventPattern::Logged(pattern_of(line, LOG_WORDS)),
                ServerAction::Read { sender, text } => EventPattern::Read(
                    numbers.get(sender).copied(),
                    pattern_of(text.as_deref().unwrap_or_default(), MESSAGE_WORDS),
                ),
            };
            let count = counts.entry(pattern.clone()).or_default();
            *count += 1;
            events.push(MachineServerEvent {
                at,
                entry,
                action,
                pattern,
                occurrence: *count,
            });
        }
        ServerEventLog {
            events,
            before_reply,
        }
    }

    /// Returns the events that can have affected the reply.
    pub(super) fn earlier(&self) -> &[MachineServerEvent] {
        &self.events[..self.before_reply]
    }

    pub(super) fn later(&self) -> &[MachineServerEvent] {
        &self.events[self.before_reply..]
    }

    /// Counts the events that can have affected the reply.
    pub(super) fn counts(&self) -> ServerEventCounts {
        let earlier = self.earlier().iter();
        let counts = earlier.map(|event| (event.pattern.clone(), event.occurrence));
        ServerEventCounts(counts.collect())
    }
}

/// The number of events of each pattern up to some point of a run.
#[derive(Clone, Default)]
pub(super) struct ServerEventCounts(BTreeMap<EventPattern, usize>);

impl ServerEventCounts {
    /// Returns the events that have preceded all `requests`.
    pub(super) fn before_all(requests: &[RunRequest<'_>]) -> ServerEventCounts {
        let counts = requests.iter().map(|own| ServerEventLog::of(*own).counts());
        let common = counts.reduce(|mut common, own| {
            for (pattern, count) in &mut common.0 {
                *count = own.count(pattern).min(*count);
            }
            common
        });
        common.unwrap_or_default()
    }

    fn count(&self, pattern: &EventPattern) -> usize {
        self.0.get(pattern).copied().unwrap_or(0)
    }

    /// Returns whether the counterpart of an event of another run is among these.
    pub(super) fn includes(&self, event: &MachineServerEvent) -> bool {
        event.occurrence <= self.count(&event.pattern)
    }

    /// Returns the patterns that are among these, and not at all among `other`.
    pub(super) fn absent_from<'s>(
        &'s self,
        other: &'s ServerEventCounts,
    ) -> impl Iterator<Item = &'s EventPattern> {
        let patterns = self.0.keys();
        patterns.filter(|pattern| self.count(pattern) > 0 && other.count(pattern) == 0)
    }
}
