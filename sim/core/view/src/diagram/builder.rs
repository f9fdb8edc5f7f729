//! Collects the candidate rows of a sequence diagram from the trace of a run.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::columns::ColumnSubject;
use super::row_folding::SLOW;
use super::summaries::DiagramEventGroups;
use super::{ArrowOutcome, ArrowStyle, HostStatus, NoteStyle, SequenceDiagram, kinds, labels};
use crate::focus::ClusterFocus;
use crate::format;
use crate::run::{
    ChangedHost, ConnectAttemptId, RunState, SentMessageId, TrackedCommand, TrackedNodeState,
};
use crate::story::{Story, StoryFilter, StoryKind, describe_loss, packet_name};
use rebound_engine::{Duration, Time};
use rebound_net::{CloseReason, ConnectFailure, HostId, LostPacket, PacketLoss, TcpEvent};
use rebound_sim::client::{ClientEvent, ClientId, CommandOutcome};
use rebound_sim::results::RunReport;
use rebound_sim::scenario::{HostRole, Plan};
use rebound_sim::sentinel::{InstanceId, SentinelEvent, SentinelId};
use rebound_sim::trace::{Annotation, Event, FaultKind, OutgoingMessage, Record, Sink, TraceLevel};
use rebound_sim::valkey::{
    Behaviour, ClusterEvent, GateVerdict, LinkState, Message, NodeId, Reply, Role, ServerEvent,
};

/// A candidate row, before folding.
pub(super) struct CandidateDiagramRow {
    /// The tie-breaker among entries of one instant. An arrow gets a new one when it arrives.
    pub order: u64,
    /// `None` for entries that involve no client.
    pub client: Option<DiagramEntryClient>,
    /// The number of redirects of the command before this entry, or `u32::MAX` if there is none.
    pub hops_before: u32,
    /// Routine entries are dropped from a condensed diagram unless they are slow or lost.
    pub routine: bool,
    pub content: DiagramEntryContent,
}

/// The client that an entry belongs to, and the number of its command if that is known.
#[derive(Copy, Clone)]
pub(super) struct DiagramEntryClient {
    pub client: ClientId,
    pub number: Option<u32>,
}

impl DiagramEntryClient {
    fn client(client: ClientId) -> DiagramEntryClient {
        let number = None;
        DiagramEntryClient { client, number }
    }

    fn command(client: ClientId, number: u32) -> DiagramEntryClient {
        let number = Some(number);
        DiagramEntryClient { client, number }
    }
}

impl CandidateDiagramRow {
    /// Returns the client and number of the command that the entry belongs to.
    pub(super) fn command(&self) -> Option<(ClientId, u32)> {
        self.client
            .and_then(|owner| Some((owner.client, owner.number?)))
    }
}

pub(super) enum DiagramEntryContent {
    Arrow(UnplacedArrow),
    Note {
        at: Time,
        host: ColumnSubject,
        label: String,
        detail: String,
        look: NoteStyle,
    },
}

/// An arrow whose columns are not assigned yet.
pub(super) struct UnplacedArrow {
    pub from: ColumnSubject,
    pub to: ColumnSubject,
    pub sent_at: Time,
    /// The tie-breaker of the departure; see [`CandidateDiagramRow::order`].
    pub sent_order: u64,
    pub fate: ArrowOutcome,
    pub label: String,
    pub detail: String,
    pub style: ArrowStyle,
}

/// The facts about a command that decide whether it is folded.
#[derive(Copy, Clone)]
pub(super) struct CommandFoldingFacts {
    pub hops: u32,
    /// `true` if a node postponed the command.
    pub was_postponed: bool,
    /// `true` if it took [`SLOW`] longer than a round trip, as when its client had to connect again.
    pub has_waited: bool,
    /// `true` if it waits by design.
    pub is_blocking: bool,
    /// `None` if the command was still open at the end of the run.
    pub outcome: Option<CommandOutcome>,
}

impl CommandFoldingFacts {
    /// Returns `true` if the command was served, and nothing delayed it.
    pub(super) fn is_uneventful(&self) -> bool {
        let is_late = self.has_waited && !self.is_blocking;
        let is_delayed = self.hops > 0 || self.was_postponed || is_late;
        self.outcome == Some(CommandOutcome::Served) && !is_delayed
    }
}

/// A sink that records a run for a [`SequenceDiagram`].
pub struct DiagramBuilder {
    pub(super) run: RunState,
    pub(super) filter: StoryFilter,
    /// Selects the story lines that serve as the details of notes.
    detail_filter: StoryFilter,
    story: Story,
    pub(super) entries: Vec<CandidateDiagramRow>,
    /// Every status change of a node, with its time and [`CandidateDiagramRow::order`].
    pub(super) status_changes: Vec<(NodeId, (Time, u64), HostStatus)>,
    /// The latest status of each node.
    statuses: Vec<HostStatus>,
    /// `None` if every node is shown.
    pub(super) summaries: Option<DiagramEventGroups>,
    /// The commands that have ended. `finish` adds the open ones.
    pub(super) commands: BTreeMap<(ClientId, u32), CommandFoldingFacts>,
    /// The longest time that a message of each open command has travelled.
    longest_flights: BTreeMap<(ClientId, u32), Duration>,
    /// The entry index of each message that is shown.
    sent: BTreeMap<SentMessageId, usize>,
    /// The entry index of each pending connection attempt.
    pending_dials: BTreeMap<ConnectAttemptId, usize>,
    path_faults: Vec<PathFaultNote>,
    pub(super) order: u64,
}

impl DiagramBuilder {
    /// Creates a builder for a run of `plan` under `version`. `filter` selects what is drawn.
    /// `focus` is what an earlier pass over a large cluster chose.
    pub fn new(
        plan: &Arc<Plan>,
        version: &'static Behaviour,
        filter: StoryFilter,
        focus: Option<&ClusterFocus>,
    ) -> DiagramBuilder {
        let focus = ClusterFocus::for_view(plan, filter.nodes.as_deref(), focus);
        let summaries = if filter.condensed {
            focus.map(DiagramEventGroups::new)
        } else {
            None
        };
        let run = RunState::new(plan, version);
        let is_detail = |kind: &StoryKind| *kind != StoryKind::Message;

        DiagramBuilder {
            detail_filter: StoryFilter {
                from: Time::ZERO,
                until: Time::NEVER,
                kinds: StoryKind::ALL.into_iter().filter(is_detail).collect(),
                condensed: false,
                ..filter.clone()
            },
            filter,
            story: Story::default(),
            entries: Vec::new(),
            status_changes: run
                .nodes()
                .map(|(id, node)| (id, (Time::ZERO, 0), status_of(node)))
                .collect(),
            statuses: run.nodes().map(|(_, node)| status_of(node)).collect(),
            summaries,
            commands: BTreeMap::new(),
            longest_flights: BTreeMap::new(),
            sent: BTreeMap::new(),
            pending_dials: BTreeMap::new(),
            path_faults: Vec::new(),
            order: 0,
            run,
        }
    }

    /// Returns the diagram, truncated to `limit` rows. `report` is the recorded run's report.
    pub fn finish(mut self, report: &RunReport, limit: Option<usize>) -> SequenceDiagram {
        self.add_unfinished();
        self.add_findings(report);
        self.add_summaries();
        super::rows::build(&self, report, limit)
    }

    fn add_unfinished(&mut self) {
        let clients = self.run.clients();
        let followed = clients.filter(|(client, _)| self.shows_client(*client));
        let open = followed.flat_map(|(client, state)| {
            let summarize = |command: &TrackedCommand| CommandFoldingFacts {
                hops: command.hops,
                was_postponed: command.postponed,
                has_waited: false,
                is_blocking: command.kind.is_blocking_pop(),
                outcome: None,
            };
            let open = state.open();
            open.map(move |command| ((client, command.number), command.kind, summarize(command)))
        });
        for ((client, number), kind, summary) in open.collect::<Vec<_>>() {
            self.commands.insert((client, number), summary);
            let label = format!("{}: unfinished", labels::command_label(kind, Some(number)));
            let detail = format!("{label} by the end of the run");
            let of = Some(DiagramEntryClient::command(client, number));
            let look = NoteStyle::Bad;
            self.order += 1;
            self.push_note(
                StoryKind::Command,
                of,
                (HostRole::Client(client), look),
                (label, detail),
            );
        }
    }

    /// Adds a note for each finding, except those about clients that are not shown. A condensed
    /// diagram has one note for all of a client's findings with the same cause, at the worst.
    fn add_findings(&mut self, report: &RunReport) {
        let window = self.filter.from..self.filter.until;
        let findings = report
            .worst_first()
            .into_iter()
            .filter(|finding| window.contains(&Time(finding.at_ns)));

        // Findings are alike if they have the same check, cause and client.
        let mut groups: BTreeMap<_, Vec<usize>> = BTreeMap::new();
        for (index, finding) in findings.clone().enumerate() {
            groups
                .entry((finding.check, &finding.cause, &finding.client))
                .or_default()
                .push(index);
        }

        for (index, finding) in findings.enumerate() {
            let alike = &groups[&(finding.check, &finding.cause, &finding.client)];
            let is_folded = self.filter.condensed && finding.client.is_some() && alike.len() > 1;
            if is_folded && alike[0] != index {
                continue;
            }
            let client = finding.client_id();
            if client.is_some_and(|client| !self.shows_client(client)) {
                continue;
            }

            let at = Time(finding.at_ns);
            let of = client.map(DiagramEntryClient::client);
            // The operator has no column, so the note spans the diagram.
            let host = client.map_or(HostRole::Operator, HostRole::Client);

            let mut label = format!("FINDING: {}", finding.check.name());
            if let Some(command) = &finding.command {
                label.push_str(&format!(", {command}"));
            }
            if is_folded {
                let causes = report.causes.get(finding.check.name());
                let count = causes.and_then(|causes| causes.get(&finding.cause));
                let total = count.map_or(alike.len() as u64, |count| count.findings);
                label.push_str(&format!(
                    " (1 of {} in the run)",
                    crate::format::grouped(total)
                ));
            }

            // A finding comes last in its instant, and has no place in a redirect chain.
            self.entries.push(CandidateDiagramRow {
                order: u64::MAX,
                client: of,
                hops_before: u32::MAX,
                routine: false,
                content: DiagramEntryContent::Note {
                    at,
                    host: ColumnSubject::Host(host),
                    label,
                    detail: finding.why.clone(),
                    look: NoteStyle::Finding,
                },
            });
        }
    }

    /// Adds a note and returns its index, unless the filter rejects it or it repeats the last one.
    fn push_note(
        &mut self,
        kind: StoryKind,
        of: Option<DiagramEntryClient>,
        (host, look): (HostRole, NoteStyle),
        (label, detail): (String, String),
    ) -> Option<usize> {
        if !self.filter.kinds.contains(&kind) {
            return None;
        }
        let host = self.column_of(host);

        // A fault hits both a node and its cluster bus endpoint, but should be shown once.
        let is_repeat = self.entries.last().is_some_and(|last| match &last.content {
            DiagramEntryContent::Note {
                at,
                host: last_host,
                label: last_label,
                ..
            } => *at == self.run.at() && *last_host == host && *last_label == label,
            DiagramEntryContent::Arrow(_) => false,
        });
        if is_repeat {
            return None;
        }

        self.entries.push(CandidateDiagramRow {
            order: self.order,
            client: of,
            hops_before: u32::MAX,
            routine: false,
            content: DiagramEntryContent::Note {
                at: self.run.at(),
                host,
                label,
                detail,
                look,
            },
        });
        Some(self.entries.len() - 1)
    }

    /// Moves an operator's command before its effects. The trace records it with its reply, which
    /// comes after them.
    fn move_before_effects(&mut self, index: usize, node: NodeId) {
        let is_effect = |entry: &&CandidateDiagramRow| match &entry.content {
            DiagramEntryContent::Note { at, host, .. } => {
                *at == self.run.at() && *host == ColumnSubject::Host(HostRole::Node(node))
            }
            DiagramEntryContent::Arrow(_) => false,
        };
        let effects = self.entries[..index].iter().rev().take_while(is_effect);
        if let Some(first) = effects.last() {
            self.entries[index].order = first.order - 1;
        }
    }

    fn push_arrow(
        &mut self,
        (from, to): (HostId, HostId),
        sent: Time,
        of: Option<DiagramEntryClient>,
        hops_before: u32,
        (label, detail, look): (String, String, ArrowStyle),
    ) -> usize {
        self.entries.push(CandidateDiagramRow {
            order: self.order,
            client: of,
            hops_before,
            routine: false,
            content: DiagramEntryContent::Arrow(UnplacedArrow {
                from: self.column_of(self.run.names().role(from)),
                to: self.column_of(self.run.names().role(to)),
                sent_at: sent,
                sent_order: self.order,
                fate: ArrowOutcome::UnderWay,
                label,
                detail,
                style: look,
            }),
        });
        self.entries.len() - 1
    }

    fn arrow_mut(&mut self, index: usize) -> Option<&mut UnplacedArrow> {
        match &mut self.entries.get_mut(index)?.content {
            DiagramEntryContent::Arrow(arrow) => Some(arrow),
            DiagramEntryContent::Note { .. } => None,
        }
    }

    /// Marks the messages that the latest record dooms as lost.
    fn mark_lost(&mut self) {
        let lost = self.run.lost().iter();
        let lost: Vec<usize> = lost
            .filter_map(|flight| self.sent.remove(&flight.id))
            .collect();
        for index in lost {
            if let Some(arrow) = self.arrow_mut(index) {
                arrow.fate = ArrowOutcome::Lost;
            }
        }
    }

    fn mark_arrived(&mut self, index: usize) {
        let at = self.run.at();
        let Some(arrow) = self.arrow_mut(index) else {
            return;
        };
        arrow.fate = ArrowOutcome::Arrived(at);
        let flight = at.since(arrow.sent_at);

        let entry = &mut self.entries[index];
        entry.order = self.order;
        if let Some(command) = entry.command() {
            let longest = self.longest_flights.entry(command).or_insert(flight);
            *longest = flight.max(*longest);
        }
    }

    /// Returns `true` if this client's commands are shown.
    fn shows_client(&self, client: ClientId) -> bool {
        let clients = self.filter.clients.as_ref();
        clients.is_none_or(|clients| clients.contains(&client))
    }

    /// Returns the number of the command that `message` belongs to, and its redirects so far.
    fn command_and_redirect_count(&self, client: ClientId, message: Message) -> Option<(u32, u32)> {
        let number = message.number()?;
        if let Some(command) = self.run.client(client).command(number) {
            return self.shows_client(client).then_some((number, command.hops));
        }
        let summary = self.commands.get(&(client, number))?;
        Some((number, summary.hops))
    }

    /// Records status changes of the nodes that the latest record affects.
    fn update_statuses(&mut self) {
        for changed in self.run.changed() {
            let ChangedHost::Node(node) = *changed else {
                continue;
            };
            let status = status_of(self.run.node(node));
            if std::mem::replace(&mut self.statuses[usize::from(node.0)], status) != status {
                self.status_changes
                    .push((node, (self.run.at(), self.order), status));
            }
        }
    }
}

fn status_of(node: &TrackedNodeState) -> HostStatus {
    if !node.up {
        HostStatus::Down
    } else if node.has_fault(FaultKind::Pause) {
        HostStatus::Stopped
    } else {
        match node.is.role {
            Role::Primary => HostStatus::Primary,
            Role::Replica => HostStatus::Replica,
        }
    }
}

impl Sink for DiagramBuilder {
    fn wants(&self) -> TraceLevel {
        TraceLevel::Sendings
    }

    fn sent(&mut self, sending: &OutgoingMessage) {
        let OutgoingMessage { from, to, .. } = *sending;
        let client = self.run.client_at(from).or(self.run.client_at(to));
        if client.is_some_and(|client| !self.shows_client(client)) {
            return;
        }
        let Some((flight, can_arrive)) = self.run.on_sent(sending) else {
            return;
        };
        if let Some(summaries) = &self.summaries
            && (summaries.grouper).hides_message(&self.run, [from, to], &sending.message)
        {
            return;
        }

        let (kind, routine) = kinds::classify_message(&self.run, (from, to), sending.message);
        let attempt =
            client.and_then(|client| self.command_and_redirect_count(client, sending.message));
        let hosts = [from, to].into_iter();
        if !self
            .filter
            .matches_kind_and_hosts(kind, hosts, self.run.names())
        {
            return;
        }

        self.order += 1;
        let between_nodes = client.is_none() && kind == StoryKind::Handshake;
        let number = attempt.map(|(number, _)| number);
        let (label, look) = labels::message_label(
            self.run.names().shortened(),
            sending.message,
            number,
            between_nodes,
        );
        let detail = labels::describe_message(&self.run, sending.message);
        let of = client.map(|client| DiagramEntryClient { client, number });
        let hops_before = attempt.map_or(u32::MAX, |(_, hops_before)| hops_before);

        let index = self.push_arrow(
            (from, to),
            sending.at,
            of,
            hops_before,
            (label, detail, look),
        );

        // A client's message that belongs to no command, such as one of its handshake, is routine.
        self.entries[index].routine = routine || (client.is_some() && number.is_none());
        if can_arrive {
            self.sent.insert(flight, index);
        } else if let Some(arrow) = self.arrow_mut(index) {
            arrow.fate = ArrowOutcome::Lost;
        }
    }

    fn annotate(&mut self, _: Time, _: HostId, annotation: &Annotation) {
        self.run.error_texts.observe(annotation);
        if let Annotation::PacketLost(loss) = annotation {
            self.add_loss(loss);
        }
    }

    fn record(&mut self, record: &Record) {
        self.order += 1;
        // This is read before the record is applied, to recognize a link's first time up.
        let linked = matches!(record.event, Event::Node(node, _) if self.run.node(node).linked);
        self.run.observe(record);
        self.update_statuses();
        self.mark_lost();
        if self.summarize(record) {
            return;
        }

        // The story's line for the record serves as the detail of its note or arrow.
        let line = self
            .story
            .render(&self.run, record, &self.detail_filter)
            .pop();
        let text = line.map(|line| EventDescription {
            number: line.command,
            words: format!("{} {}", line.who, line.words),
        });

        match record.event {
            Event::Net(ref event) => self.add_net_event(event, text),
            Event::Node(node, event) => self.on_node(node, event, linked, text),
            Event::Client(client, event) => self.on_client(client, event, text),
            Event::Sentinel {
                by, what, about, ..
            } => {
                if let Some(line) = text {
                    self.add_sentinel_note(by, what, about, line.words);
                }
            }
            Event::Fault { kind, of, from, to } => {
                if let Some(line) = text
                    && !self.merge_path_fault((kind, of), (from, to))
                {
                    self.add_fault_note((kind, of), (from, to), line.words);
                }
            }
        }
    }
}

/// A fault note that covers all paths of a host that are hit at the same instant.
struct PathFaultNote {
    /// The index of the note's entry.
    entry: usize,
    at: Time,
    host: HostRole,
    kinds: (FaultKind, FaultKind),
    /// The far ends of the paths.
    to: Vec<HostId>,
}

/// The story's text for a record.
struct EventDescription {
    /// The command number, if the record is about a command.
    number: Option<u32>,
    words: String,
}

impl DiagramBuilder {
    /// Adds a broken arrow for a lost packet. The arrow of its message ends when the retransmission
    /// arrives.
    fn add_loss(&mut self, loss: &PacketLoss<Message>) {
        let is_summarized = |host| {
            let summaries = self.summaries.as_ref();
            summaries.is_some_and(|summaries| summaries.grouper.is_outside(&self.run, host))
        };
        if !self.filter.selects_loss(&self.run, loss)
            || is_summarized(loss.from)
            || is_summarized(loss.to)
        {
            return;
        }

        let names = self.run.names().shortened();
        let client = (self.run.client_at(loss.from)).or(self.run.client_at(loss.to));
        let mut number = None;
        let (label, style) = if let LostPacket::Message(message) = loss.packet {
            number = client.and(message.number());
            labels::message_label(names, message, number, client.is_none())
        } else {
            (packet_name(names, loss.packet), ArrowStyle::Connect)
        };
        let sender = self.run.host_name(loss.from);
        let detail = format!("{sender} {}", describe_loss(&self.run, loss));

        self.order += 1;
        let of = client.map(|client| DiagramEntryClient { client, number });
        let hosts = (loss.from, loss.to);
        let index = self.push_arrow(hosts, loss.sent_at, of, u32::MAX, (label, detail, style));
        if let Some(arrow) = self.arrow_mut(index) {
            arrow.fate = ArrowOutcome::Lost;
        }
    }

    fn add_sentinel_note(
        &mut self,
        by: SentinelId,
        what: SentinelEvent,
        about: InstanceId,
        detail: String,
    ) {
        let (kind, label, look) = if what.is_process_event() {
            (StoryKind::Fault, what.name().to_owned(), NoteStyle::Fault)
        } else {
            let instance = self.run.names().shortened().party(about);
            (
                StoryKind::Operator,
                format!("{} {instance}", what.name()),
                NoteStyle::Operator,
            )
        };
        self.push_note(kind, None, (HostRole::Sentinel(by), look), (label, detail));
    }

    /// Adds a note for a fault, and remembers it so that faults of further paths can join it.
    fn add_fault_note(
        &mut self,
        (kind, of): (FaultKind, FaultKind),
        (from, to): (HostId, HostId),
        detail: String,
    ) {
        let names = self.run.names().shortened();
        let far_end = (from != to).then(|| names.host(to));
        let (label, look) = labels::fault_label(kind, of, far_end.as_deref());
        let client = self.run.client_at(from).map(DiagramEntryClient::client);
        let host = names.role(from);

        if let Some(entry) = self.push_note(StoryKind::Fault, client, (host, look), (label, detail))
        {
            self.path_faults.push(PathFaultNote {
                entry,
                at: self.run.at(),
                host,
                kinds: (kind, of),
                to: vec![to],
            });
        }
    }

    /// Merges a path fault into an existing note of the same host, kind and time. Returns `true` if
    /// the fault needs no note of its own.
    fn merge_path_fault(
        &mut self,
        (kind, of): (FaultKind, FaultKind),
        (from, to): (HostId, HostId),
    ) -> bool {
        let names = self.run.names().shortened();
        let now = self.run.at();
        let host = names.role(from);
        // The fault of a node, unlike that of a path, has the same host at both ends.
        if from == to {
            return false;
        }
        if host == names.role(to) {
            // The path from a node to its own cluster bus endpoint.
            return true;
        }

        self.path_faults.retain(|note| note.at == now);
        let is_same = |note: &&mut PathFaultNote| note.kinds == (kind, of) && note.host == host;
        let Some(note) = self.path_faults.iter_mut().find(is_same) else {
            return false;
        };
        let DiagramEntryContent::Note { label, detail, .. } = &mut self.entries[note.entry].content
        else {
            return false;
        };

        note.to.push(to);
        let mut ends: Vec<String> = Vec::new();
        for end in &note.to {
            let name = names.host(*end);
            if !ends.contains(&name) {
                ends.push(name);
            }
        }
        (*label, _) = labels::fault_label(kind, of, Some(&format::join_names(&ends)));
        *detail = format!(
            "{} FAULT: {}",
            names.host(from),
            format::describe_fault(kind, Some(&format::describe_far_ends(names, &note.to)))
        );
        true
    }

    /// Adds the arrow of a connection attempt or the note of a close, or completes an arrow.
    fn add_net_event(&mut self, event: &TcpEvent<Message>, text: Option<EventDescription>) {
        match *event {
            TcpEvent::Dialled { from, to, .. } => {
                // Sentinels keep dialling a dead node, which would crowd out the clients' rows.
                let is_noise = self.filter.condensed
                    && matches!(self.run.names().role(from), HostRole::Sentinel(_));
                let shown = !is_noise && self.filter.kinds.contains(&StoryKind::Connection);
                if shown
                    && let Some(line) = text
                    && let Some(dial) = self.run.links.dial
                {
                    let of = self.run.client_at(from).map(DiagramEntryClient::client);
                    let words = ("connect".to_owned(), line.words, ArrowStyle::Connect);
                    let index = self.push_arrow((from, to), self.run.at(), of, u32::MAX, words);
                    self.entries[index].routine = true;
                    self.pending_dials.insert(dial, index);
                }
            }
            TcpEvent::Connected { .. } => {
                if let Some(index) = self.take_dial_entry() {
                    self.mark_arrived(index);
                }
            }
            TcpEvent::ConnectFailed { why, .. } => {
                if let Some(index) = self.take_dial_entry() {
                    self.cannot_connect(index, why, text);
                }
            }
            TcpEvent::Delivered { .. } => {
                let flight = self.run.links.arrived_message;
                if let Some(index) = flight.and_then(|flight| self.sent.get(&flight).copied()) {
                    self.mark_arrived(index);
                }
            }
            TcpEvent::Closed { from, to, how, .. } => {
                let shown = how != CloseReason::Fin || !self.filter.condensed;
                if shown && let Some(line) = text {
                    let names = self.run.names().shortened();
                    let of = self.run.client_at(to).map(DiagramEntryClient::client);
                    let label = labels::closed_label(&names.host(from), how);
                    let host = (names.role(to), NoteStyle::Bad);
                    self.push_note(StoryKind::Connection, of, host, (label, line.words));
                }
            }
        }
    }

    fn cannot_connect(
        &mut self,
        index: usize,
        why: ConnectFailure,
        text: Option<EventDescription>,
    ) {
        let refused = why == ConnectFailure::Refused;
        if refused {
            self.mark_arrived(index);
        }
        self.entries[index].routine = false;
        if let Some(arrow) = self.arrow_mut(index) {
            labels::cannot_connect(why).clone_into(&mut arrow.label);
            arrow.detail = text.map(|line| line.words).unwrap_or_default();
            arrow.style = ArrowStyle::Error;
            if !refused {
                arrow.fate = ArrowOutcome::Lost;
            }
        }
    }

    /// Adds a note for a node's event. `linked` is the node's
    /// [`linked`](crate::run::TrackedNodeState::linked) flag before this record.
    fn on_node(
        &mut self,
        node: NodeId,
        event: ServerEvent,
        linked: bool,
        text: Option<EventDescription>,
    ) {
        let Some(line) = text else {
            return;
        };

        let names = self.run.names().shortened();
        let mut routine = false;
        let (kind, of, look, label) = match event {
            ServerEvent::Gate {
                peer,
                command,
                verdict: GateVerdict::Postponed(_),
                ..
            } => {
                let number = line.number;
                let label = format!("holds {}", labels::command_label(command, number));
                let client = self.run.client_at(peer);
                let of = client.map(|client| DiagramEntryClient { client, number });
                (StoryKind::Gate, of, NoteStyle::Held, label)
            }
            ServerEvent::Gate { .. }
            | ServerEvent::Released { commands: 0, .. }
            | ServerEvent::Published { .. }
            | ServerEvent::Resync { .. } => return,
            ServerEvent::Released { commands, .. } => {
                let held = format::count(u64::from(commands), "held command");
                let label = format!("runs {held}");
                (StoryKind::Node, None, NoteStyle::Held, label)
            }
            ServerEvent::Role {
                role,
                primary,
                link,
                ..
            } => {
                // Every run starts with each node's role, and with each replica's link coming up.
                let is_initial = self.order == 1 || self.run.at() == Time::ZERO;
                routine = is_initial || (!linked && link == LinkState::Up);
                let label = labels::role(names, role, primary, link);
                (StoryKind::Node, None, NoteStyle::State, label)
            }
            ServerEvent::Failover { state, how, .. } => {
                let (label, look) = labels::failover_label(state, how);
                (StoryKind::Node, None, look, label.to_owned())
            }
            ServerEvent::Cluster(what) => {
                routine = is_routine(node, what);
                let label = labels::cluster_event_label(names, node, what);
                (StoryKind::Node, None, NoteStyle::State, label)
            }
            ServerEvent::Repeated { peer, .. } => {
                let of = self.run.client_at(peer).map(DiagramEntryClient::client);
                let label = "executes a write again".to_owned();
                (StoryKind::Gate, of, NoteStyle::State, label)
            }
            ServerEvent::Process(what) => {
                let label = labels::process_event_label(what);
                (StoryKind::Node, None, NoteStyle::State, label)
            }
            ServerEvent::Operator { command, reply, .. } => {
                let mut label = format!("operator: {}", command.name());
                if let Reply::Error(kind) = reply {
                    label.push_str(&format!(", -{}", kind.code()));
                }
                (StoryKind::Operator, None, NoteStyle::Operator, label)
            }
        };

        let host = HostRole::Node(node);
        if let Some(index) = self.push_note(kind, of, (host, look), (label, line.words)) {
            self.entries[index].routine = routine;
            if kind == StoryKind::Operator {
                self.move_before_effects(index, node);
            }
        }
    }

    /// Adds a note for a client's event. A hop instead relabels the arrow of the redirect.
    fn on_client(&mut self, client: ClientId, event: ClientEvent, text: Option<EventDescription>) {
        match event {
            ClientEvent::Hop {
                command,
                to,
                hops,
                bounce,
                ..
            } => {
                let flight = self.run.links.redirect.and_then(|redirect| redirect.flight);
                if let Some(index) = flight.and_then(|flight| self.sent.remove(&flight)) {
                    let names = self.run.names().shortened();
                    let label = if crate::run::is_diverted(self.run.plan(), client, command, hops) {
                        labels::diverted_hop_label(names, hops, to)
                    } else {
                        labels::hop_label(names, hops, to, bounce)
                    };
                    let entry = &mut self.entries[index];
                    entry.client = Some(DiagramEntryClient::command(client, command));
                    entry.hops_before = hops - 1;
                    entry.routine = false;
                    if let DiagramEntryContent::Arrow(arrow) = &mut entry.content {
                        arrow.label = label;
                        if bounce {
                            arrow.style = ArrowStyle::Bounce;
                        }
                    }
                }
            }
            ClientEvent::Ignored { command, to, .. } => {
                if let Some(line) = text {
                    let label = format!(
                        "ignores redirect to {}",
                        self.run.names().shortened().listener(to)
                    );
                    let host = (HostRole::Client(client), NoteStyle::State);
                    let of = Some(DiagramEntryClient::command(client, command));
                    self.push_note(StoryKind::Command, of, host, (label, line.words));
                }
            }
            ClientEvent::Ended {
                command,
                outcome,
                hops,
                took,
                ..
            } => {
                if self.shows_client(client) {
                    let words = text.map(|line| line.words).unwrap_or_default();
                    self.add_command_end((client, command), outcome, (hops, took), words);
                }
            }
            ClientEvent::SubscriptionLost { .. } => {
                if let Some(line) = text {
                    let host = (HostRole::Client(client), NoteStyle::State);
                    let label = "loses its subscription".to_owned();
                    let of = Some(DiagramEntryClient::client(client));
                    self.push_note(StoryKind::Command, of, host, (label, line.words));
                }
            }
            ClientEvent::Issued { .. }
            | ClientEvent::Element { .. }
            | ClientEvent::Heard { .. } => {}
        }
    }

    /// Removes and returns the entry of the connection attempt that the latest record ends.
    fn take_dial_entry(&mut self) -> Option<usize> {
        self.run
            .links
            .dial
            .and_then(|dial| self.pending_dials.remove(&dial))
    }

    /// Records how a command ended, and adds a note unless it was served without delay.
    fn add_command_end(
        &mut self,
        (client, number): (ClientId, u32),
        outcome: CommandOutcome,
        (hops, took): (u32, Duration),
        detail: String,
    ) {
        let Some(command) = self.run.client(client).command(number) else {
            return;
        };

        // A distant server delays no command, and a slow message has its own rows.
        let flight = self.longest_flights.remove(&(client, number));
        let round_trip_ns = flight.map_or(0, |flight| flight.as_nanos().saturating_mul(2));
        let summary = CommandFoldingFacts {
            hops,
            was_postponed: command.postponed,
            has_waited: took.as_nanos().saturating_sub(round_trip_ns) >= SLOW.as_nanos(),
            is_blocking: command.kind.is_blocking_pop(),
            outcome: Some(outcome),
        };
        let name = labels::command_label(command.kind, Some(number));
        self.commands.insert((client, number), summary);
        if summary.is_uneventful() {
            return;
        }

        let (end, look) = labels::outcome_label(outcome, took);
        let label = format!("{name} {end}");
        let host = (HostRole::Client(client), look);
        self.push_note(
            StoryKind::Command,
            Some(DiagramEntryClient::command(client, number)),
            host,
            (label, detail),
        );
    }
}

/// Returns `true` for cluster events that repeat other rows: a third node learning of a slot move,
/// and a vote, which has an arrow.
fn is_routine(node: NodeId, what: ClusterEvent) -> bool {
    matches!(what, ClusterEvent::Voted { .. })
        || matches!(what, ClusterEvent::SlotsMoved { to, .. } if to != node)
}
