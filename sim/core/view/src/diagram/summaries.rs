//! Summarizes the nodes of a large cluster that a sequence diagram does not show individually.

use super::NoteStyle;
use super::builder::{CandidateDiagramRow, DiagramBuilder, DiagramEntryContent};
use super::columns::ColumnSubject;
use crate::focus::ClusterFocus;
use crate::format::without_backticks;
use crate::story::{EventGroupId, EventGrouper, EventGroupingDecision};
use rebound_engine::Time;
use rebound_net::TcpEvent;
use rebound_sim::scenario::HostRole;
use rebound_sim::trace::{Event, FaultKind, Record, Sink};

/// The most nodes with a column of their own.
const MAX_NODE_COLUMNS: usize = 6;

/// The groups of a diagram.
pub(super) struct DiagramEventGroups {
    pub(super) grouper: EventGrouper,
    /// Each group, with the order and the style of its note.
    notes: Vec<(EventGroupId, u64, NoteStyle)>,
}

impl DiagramEventGroups {
    pub(super) fn new(mut focus: ClusterFocus) -> DiagramEventGroups {
        focus.narrow(MAX_NODE_COLUMNS);
        DiagramEventGroups {
            grouper: EventGrouper::new(focus, false),
            notes: Vec::new(),
        }
    }
}

impl DiagramBuilder {
    /// Returns the nodes that have their own column, or `None` if any node can have one.
    pub(crate) fn focus(&self) -> Option<&ClusterFocus> {
        (self.summaries.as_ref()).map(|summaries| &summaries.grouper.focus)
    }

    /// Returns the column in which a host is drawn.
    pub(super) fn column_of(&self, host: HostRole) -> ColumnSubject {
        let is_outside =
            |focus: &ClusterFocus| matches!(host, HostRole::Node(node) if !focus.contains(node));
        if self.focus().is_some_and(is_outside) {
            ColumnSubject::OtherNodes
        } else {
            ColumnSubject::Host(host)
        }
    }

    /// Returns `true` if the latest record needs no entry of its own.
    pub(super) fn summarize(&mut self, record: &Record) -> bool {
        let Some(DiagramEventGroups { grouper, notes }) = &mut self.summaries else {
            return false;
        };
        grouper.focus.record(record);
        let is_routine = matches!(record.event, Event::Net(TcpEvent::Connected { .. }));
        let is_selected = !is_routine && self.filter.selects(&self.run, record);
        let decision = grouper.place_record(&self.run, record, is_selected);
        if let EventGroupingDecision::Opens(id) = decision {
            notes.push((id, self.order, note_style(&record.event)));
        }
        decision != EventGroupingDecision::Alone
    }

    /// Adds a note across the diagram for each group, and one that says how to see other nodes.
    pub(super) fn add_summaries(&mut self) {
        let Some(DiagramEventGroups { grouper, notes }) = &mut self.summaries else {
            return;
        };

        let note = |at, order, label: String, look| CandidateDiagramRow {
            order,
            client: None,
            hops_before: u32::MAX,
            routine: false,
            content: DiagramEntryContent::Note {
                at,
                // The operator has no column, so the note spans the diagram.
                host: ColumnSubject::Host(HostRole::Operator),
                detail: label.clone(),
                label,
                look,
            },
        };

        if self.filter.nodes.is_none() {
            let others = grouper.focus.name_others();
            let hint = format!("{others} are summarized: replay --node NAME shows one");
            (self.entries).push(note(self.filter.from, 0, hint, NoteStyle::State));
        }

        for (id, order, look) in notes.drain(..) {
            if let Some(group) = grouper.take(id) {
                let line = group.into_line(&self.run);
                let label = format!("{} {}", line.who, without_backticks(&line.words));
                (self.entries).push(note(Time(line.at_ns), order, label, look));
            }
        }
    }
}

fn note_style(event: &Event) -> NoteStyle {
    match event {
        Event::Fault {
            kind: FaultKind::Healed | FaultKind::Restart | FaultKind::HostUp,
            ..
        } => NoteStyle::Healed,
        Event::Fault { .. } => NoteStyle::Fault,
        Event::Net(_) => NoteStyle::Bad,
        Event::Node(..) | Event::Client(..) | Event::Sentinel { .. } => NoteStyle::State,
    }
}
