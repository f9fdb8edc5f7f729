//! Shortens a sequence diagram by collapsing repetitive rows.
//!
//! Commands that are served without delay become one row. So do the middle of a redirect chain and
//! repetitions of one message. Routine messages are dropped unless they are slow or never arrive.
//! Unlike a story, a diagram is folded after the run, when every command's outcome is known.

use std::collections::{BTreeMap, BTreeSet};

use super::builder::{CandidateDiagramRow, DiagramBuilder, DiagramEntryContent, UnplacedArrow};
use super::columns::ColumnSubject;
use super::{ArrowOutcome, ArrowStyle, NoteStyle};
use crate::format;
use crate::story::REDIRECTS_SHOWN;
use rebound_engine::{CompactSort, Duration, Time};
use rebound_sim::client::ClientId;

/// A message that takes at least this long is shown even if it is routine, with separate rows for
/// its departure and arrival.
pub(super) const SLOW: Duration = Duration::millis(100);

/// The arrows of one message that are shown before the rest are folded.
const REPEATS_SHOWN: u32 = 2;

/// An element of the condensed diagram.
pub(super) enum CondensedDiagramItem {
    /// An index into the builder's entries.
    Entry(usize),
    /// Several entries in one row.
    Fold(FoldedEntryGroup),
}

/// A group of folded entries.
pub(super) struct FoldedEntryGroup {
    pub at: Time,
    pub order: u64,
    pub until: Time,
    pub hosts: Vec<ColumnSubject>,
    pub label: String,
    pub bounces: bool,
    /// Indices of the first few entries, kept so that a fold of one can be undone.
    members: Vec<usize>,
    kind: DiagramFoldReason,
    /// The number of redirects, commands or repetitions, depending on `kind`.
    count: u64,
    counted: BTreeSet<u32>,
    /// `true` if one of its commands blocked until it had an element.
    has_blocked: bool,
}

/// The folding decision for one entry.
enum DiagramFoldDecision {
    Show,
    Drop,
    /// Folds the entry into a group. The `u32` is the command number.
    Fold(DiagramFoldReason, u32),
}

/// The reason that entries are folded together.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum DiagramFoldReason {
    /// The redirects of a command.
    Chain(ClientId, u32),
    /// One client's commands that were served without delay.
    Served(ClientId),
    /// Repetitions of the message of the entry with this index.
    Repeats(usize),
}

/// The properties that the repetitions of a message share. Its senders may differ.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct RepeatedMessage<'r> {
    to: ColumnSubject,
    label: &'r str,
    is_lost: bool,
    command: Option<(ClientId, u32)>,
    hops_before: u32,
}

/// Returns the time of an entry's row: for an arrow its arrival, or else its departure.
pub(super) fn shown_at(entry: &CandidateDiagramRow) -> Time {
    match &entry.content {
        DiagramEntryContent::Arrow(arrow) => match arrow.fate {
            ArrowOutcome::Arrived(at) => at,
            ArrowOutcome::Lost | ArrowOutcome::UnderWay => arrow.sent_at,
        },
        DiagramEntryContent::Note { at, .. } => *at,
    }
}

/// Returns `true` if an arrow took at least [`SLOW`] or never arrived.
pub(super) fn is_slow(arrow: &UnplacedArrow) -> bool {
    match arrow.fate {
        ArrowOutcome::Arrived(at) => at.since(arrow.sent_at) >= SLOW,
        ArrowOutcome::Lost | ArrowOutcome::UnderWay => true,
    }
}

/// Returns the items inside the filter's time window, in order, folded if the filter asks for it.
pub(super) fn condense(builder: &DiagramBuilder) -> Vec<CondensedDiagramItem> {
    let entries = &builder.entries;
    let filter = &builder.filter;
    let within = |index: &usize| {
        let entry = &entries[*index];
        let sent = match &entry.content {
            DiagramEntryContent::Arrow(arrow) => arrow.sent_at,
            DiagramEntryContent::Note { at, .. } => *at,
        };
        // A message is shown if any part of its flight overlaps the window.
        shown_at(entry) >= filter.from && sent < filter.until
    };
    let mut indices: Vec<usize> = (0..entries.len()).filter(within).collect();
    indices.compact_sort_by_key(|index| (shown_at(&entries[*index]), entries[*index].order));
    if !filter.condensed {
        return indices
            .into_iter()
            .map(CondensedDiagramItem::Entry)
            .collect();
    }

    let mut notable = slow_commands(entries);
    if builder.run.plan().programs().is_some() {
        notable.extend(commands_at_faults(entries));
    }
    let mut folder = DiagramCondenser {
        builder,
        items: Vec::new(),
        open_folds: BTreeMap::new(),
        notable,
        messages: BTreeMap::new(),
    };
    for index in indices {
        folder.take(index);
    }
    folder.finish()
}

/// Returns the commands that have a note, or a message that was slow or never arrived.
fn slow_commands(entries: &[CandidateDiagramRow]) -> BTreeSet<(ClientId, u32)> {
    let slow = entries.iter().filter(|entry| match &entry.content {
        DiagramEntryContent::Arrow(arrow) => is_slow(arrow),
        DiagramEntryContent::Note { .. } => true,
    });
    slow.filter_map(CandidateDiagramRow::command).collect()
}

/// Returns each client's latest command at each fault or failover step. Such a command can
/// succeed and still do the harm, as a pop does that never reaches a replica.
pub(super) fn commands_at_faults(entries: &[CandidateDiagramRow]) -> BTreeSet<(ClientId, u32)> {
    let mut latest: BTreeMap<ClientId, u32> = BTreeMap::new();
    let mut found = BTreeSet::new();
    for entry in entries {
        latest.extend(entry.command());
        if let DiagramEntryContent::Note { look, .. } = &entry.content
            && matches!(look, NoteStyle::Fault | NoteStyle::Operator)
        {
            found.extend(std::mem::take(&mut latest));
        }
    }
    found
}

struct DiagramCondenser<'r> {
    builder: &'r DiagramBuilder,
    items: Vec<CondensedDiagramItem>,
    /// Folds that can still grow, as indices into `items`.
    open_folds: BTreeMap<DiagramFoldReason, usize>,
    /// The commands that are shown even if they were served.
    notable: BTreeSet<(ClientId, u32)>,
    /// The first entry of each message since the last turn of events, and its number of arrows.
    messages: BTreeMap<RepeatedMessage<'r>, (usize, u32)>,
}

impl DiagramCondenser<'_> {
    fn take(&mut self, index: usize) {
        let entry = &self.builder.entries[index];
        match self.fold_decision(entry) {
            DiagramFoldDecision::Drop => {}
            DiagramFoldDecision::Show => {
                if let Some(first) = self.repeated_entry(index) {
                    return self.grow(DiagramFoldReason::Repeats(first), index, 0);
                }
                self.close_for(entry);
                self.items.push(CondensedDiagramItem::Entry(index));
            }
            DiagramFoldDecision::Fold(kind, number) => self.grow(kind, index, number),
        }
    }

    /// Counts an arrow, and returns the first entry of its message once enough of them are shown.
    fn repeated_entry(&mut self, index: usize) -> Option<usize> {
        let entry = &self.builder.entries[index];
        let arrow = match &entry.content {
            DiagramEntryContent::Arrow(arrow) => arrow,
            DiagramEntryContent::Note { look, .. } => {
                // After a turn of events, the same message is news again.
                if matches!(look, NoteStyle::Fault | NoteStyle::Healed | NoteStyle::Good) {
                    self.messages.clear();
                }
                return None;
            }
        };

        let message = RepeatedMessage {
            to: arrow.to,
            label: &arrow.label,
            is_lost: arrow.fate == ArrowOutcome::Lost,
            command: entry.command(),
            hops_before: entry.hops_before,
        };
        let (first, times) = self.messages.entry(message).or_insert((index, 0));
        *times += 1;
        (*times > REPEATS_SHOWN).then_some(*first)
    }

    fn fold_decision(&self, entry: &CandidateDiagramRow) -> DiagramFoldDecision {
        let summary = |id| Some((id, self.builder.commands.get(&id)?));
        let DiagramEntryContent::Arrow(arrow) = &entry.content else {
            return if entry.routine {
                DiagramFoldDecision::Drop
            } else {
                DiagramFoldDecision::Show
            };
        };
        if let Some(((client, number), command)) = entry.command().and_then(summary) {
            let is_notable = self.notable.contains(&(client, number));
            if command.is_uneventful() && !is_notable {
                return DiagramFoldDecision::Fold(DiagramFoldReason::Served(client), number);
            }
            let middle = entry.hops_before >= REDIRECTS_SHOWN
                && entry.hops_before.saturating_add(2) <= command.hops;
            if middle && !is_slow(arrow) {
                return DiagramFoldDecision::Fold(DiagramFoldReason::Chain(client, number), number);
            }
        }
        if entry.routine && !is_slow(arrow) {
            return DiagramFoldDecision::Drop;
        }
        DiagramFoldDecision::Show
    }

    /// Closes the folds that must not extend past `entry`. A client's run of served commands is
    /// broken only by that client's own entries.
    fn close_for(&mut self, entry: &CandidateDiagramRow) {
        let owner = entry.client.map(|owner| owner.client);
        self.open_folds.retain(|kind, _| match kind {
            DiagramFoldReason::Chain(client, _) => owner.is_some_and(|owner| owner != *client),
            DiagramFoldReason::Served(client) => owner != Some(*client),
            DiagramFoldReason::Repeats(_) => true,
        });
    }

    /// Adds an entry to the open fold of `kind`, or opens one. `number` is that of its command.
    fn grow(&mut self, kind: DiagramFoldReason, index: usize, number: u32) {
        let entry = &self.builder.entries[index];
        let at = shown_at(entry);
        // A redirect chain ends the client's run of served commands.
        if let DiagramFoldReason::Chain(client, _) = kind {
            self.open_folds.remove(&DiagramFoldReason::Served(client));
        }

        let items = &mut self.items;
        let item = *self.open_folds.entry(kind).or_insert_with(|| {
            items.push(CondensedDiagramItem::Fold(FoldedEntryGroup {
                at,
                order: entry.order,
                until: at,
                hosts: Vec::new(),
                label: String::new(),
                bounces: true,
                members: Vec::new(),
                kind,
                count: 0,
                counted: BTreeSet::new(),
                has_blocked: false,
            }));
            items.len() - 1
        });
        let CondensedDiagramItem::Fold(fold) = &mut self.items[item] else {
            return;
        };

        fold.until = fold.until.max(at);
        // The members serve only to undo a fold of one, so the first few are enough.
        if fold.members.len() <= 2 * REDIRECTS_SHOWN as usize {
            fold.members.push(index);
        }
        let DiagramEntryContent::Arrow(arrow) = &entry.content else {
            return;
        };
        for host in [arrow.from, arrow.to] {
            if !fold.hosts.contains(&host) {
                fold.hosts.push(host);
            }
        }

        match kind {
            DiagramFoldReason::Chain(..) => {
                if matches!(arrow.style, ArrowStyle::Redirect | ArrowStyle::Bounce) {
                    fold.count += 1;
                    fold.bounces &= arrow.style == ArrowStyle::Bounce;
                }
            }
            DiagramFoldReason::Served(client) => {
                let command = self.builder.commands.get(&(client, number));
                fold.has_blocked |= command.is_some_and(|command| command.has_waited);
                fold.count += u64::from(fold.counted.insert(number));
                fold.bounces = false;
            }
            DiagramFoldReason::Repeats(_) => {
                fold.count += 1;
                fold.bounces = false;
                fold.label.clone_from(&arrow.label);
            }
        }
    }

    /// Labels the folds, now that their counts are known, and returns all items.
    fn finish(self) -> Vec<CondensedDiagramItem> {
        let mut items = Vec::new();
        for item in self.items {
            match item {
                CondensedDiagramItem::Entry(index) => {
                    items.push(CondensedDiagramItem::Entry(index))
                }
                // A fold of one would hide an entry without saving a row.
                CondensedDiagramItem::Fold(fold)
                    if fold.count <= 1 && !matches!(fold.kind, DiagramFoldReason::Served(_)) =>
                {
                    items.extend(fold.members.into_iter().map(CondensedDiagramItem::Entry));
                }
                CondensedDiagramItem::Fold(mut fold) => {
                    fold.label = match fold.kind {
                        DiagramFoldReason::Served(_) => {
                            let how = if fold.has_blocked {
                                ""
                            } else {
                                " without delay"
                            };
                            format!("… {} served{how}", format::count(fold.count, "command"))
                        }
                        DiagramFoldReason::Chain(..) => {
                            let how = if fold.bounces { " back and forth" } else { "" };
                            format!("… {}{how}", format::count(fold.count, "more redirect"))
                        }
                        DiagramFoldReason::Repeats(_) => {
                            let times = format::count(fold.count, "more time");
                            format!("… {}, {times}", fold.label)
                        }
                    };
                    items.push(CondensedDiagramItem::Fold(fold));
                }
            }
        }
        items
    }
}
