//! The timeline of a run: one lane per host, with state bands, events and message arrows.
//!
//! This module decides all content and wording; the page's scripts only draw it. The data is
//! columnar, with a table of text templates, because hundreds of thousands of events must fit into
//! one HTML file.

mod bands;
mod data;
mod divergence;

mod sentinel;
mod templates;
#[cfg(test)]
mod tests;

pub use data::{
    CommandProgress, EventColumns, FindingMark, MessageClass, StateBandKind, StateColumns,
    TextTable, TimeWindow, Timeline, TimelineLane, TimelineLaneKind, TimelineStateBand,
    UndeliveredMessage,
};
pub use divergence::{EventSummary, RunDivergence};

use std::sync::Arc;

use crate::format::Describe;
use crate::run::{ChangedHost, RunState};
use crate::story::{self, StoryKind, is_handshake};
use bands::StateBandTracker;
use rebound_engine::Time;
use rebound_net::{HostId, TcpEvent};
use rebound_sim::check::PrimaryTracker;
use rebound_sim::client::{ClientEvent, ClientId, CommandOutcome};
use rebound_sim::results::RunReport;
use rebound_sim::scenario::{HostRole, Plan};
use rebound_sim::sentinel::SentinelId;
use rebound_sim::trace::{Event, OutgoingMessage, Record, Sink, TraceLevel};
use rebound_sim::valkey::{Behaviour, BusKind, BusMessage, Flags, Message, NodeId, Reply};

use sentinel::SentinelView;
use templates::{InternedText, TemplateInterner};

/// A sink that builds a [`Timeline`] during a run.
pub struct TimelineBuilder {
    run: RunState,
    lanes: TimelineLaneLayout,
    window: TimeWindow,
    left_out: u64,
    texts: TemplateInterner,
    events: EventColumns,
    states: StateColumns,
    /// The last entry of `states` for each lane.
    latest_states: Vec<Option<InternedText>>,
    bands: StateBandTracker,
    sentinels: Vec<SentinelView>,
    primaries: PrimaryTracker,
    /// The record number of row 0.
    first: u64,
}

/// The lane numbering: nodes, then clients, then Sentinels, then the operator.
#[derive(Copy, Clone)]
struct TimelineLaneLayout {
    nodes: u32,
    clients: u32,
    sentinels: u32,
    operator: u32,
}

impl TimelineLaneLayout {
    fn new(plan: &Plan) -> TimelineLaneLayout {
        let nodes = plan.nodes.len() as u32;
        let clients = plan.clients();
        let sentinels = plan.sentinels().count() as u32;
        TimelineLaneLayout {
            nodes,
            clients,
            sentinels,
            operator: nodes + clients + sentinels,
        }
    }

    fn of(self, role: HostRole) -> u32 {
        match role {
            HostRole::Node(node) => u32::from(node.0),
            HostRole::Client(client) => self.nodes + client.0,
            HostRole::Sentinel(sentinel) => self.nodes + self.clients + u32::from(sentinel.0),
            HostRole::Operator => self.operator,
        }
    }
}

impl TimelineBuilder {
    /// The maximum number of events in a timeline. Browsers become slow well before it.
    pub const MOST_EVENTS: usize = 500_000;

    /// Creates a builder for a run of `plan` under `behaviour` that keeps the events in `window`.
    pub fn new(
        plan: &Arc<Plan>,
        behaviour: &'static Behaviour,
        window: TimeWindow,
    ) -> TimelineBuilder {
        let lanes = TimelineLaneLayout::new(plan);
        let mut builder = TimelineBuilder {
            run: RunState::new(plan, behaviour),
            lanes,
            window,
            left_out: 0,
            texts: TemplateInterner::default(),
            events: EventColumns::default(),
            states: StateColumns::default(),
            latest_states: vec![None; lanes.operator as usize + 1],
            bands: StateBandTracker::new(lanes.operator as usize),
            sentinels: vec![SentinelView::default(); lanes.sentinels as usize],
            primaries: PrimaryTracker::new(plan),
            first: 0,
        };
        for node in 0..plan.nodes.len() as u16 {
            builder.update_node(NodeId(node), Time::ZERO, true);
        }
        for client in 0..plan.clients() {
            builder.update_client(ClientId(client));
        }
        builder
    }

    /// Returns the timeline. `report` is the recorded run's report.
    pub fn finish(mut self, report: &RunReport) -> Timeline {
        let end = Time(report.virtual_ns).max(self.run.at());
        let window = self.window;
        let undelivered = self.run.undelivered().into_iter();
        let undelivered = undelivered
            .filter(|(sending, _)| window.contains(sending.at))
            .map(|(sending, lost)| {
                let class = self.class(sending.from, sending.to, sending.message);
                UndeliveredMessage {
                    at: sending.at.nanos(),
                    from: self.lane(sending.from),
                    to: self.lane(sending.to),
                    class,
                    lost,
                    text: self
                        .texts
                        .intern(&sending.message.describe(self.run.names())),
                }
            })
            .collect();
        let findings = report.worst_first().into_iter().map(|finding| {
            let client = finding.client_id();
            FindingMark {
                at: finding.shows_at(),
                lane: client.map(|client| self.lanes.of(HostRole::Client(client))),
            }
        });
        let findings: Vec<FindingMark> = findings.collect();
        let lanes = self.lanes(&findings);
        let bands = self.bands.finish(end, self.run.names(), &mut self.texts);
        Timeline {
            end: end.nanos(),
            window: self.window,
            left_out: self.left_out,
            lanes,
            kinds: StoryKind::ALL.map(StoryKind::name).to_vec(),
            classes: MessageClass::ALL.map(MessageClass::name).to_vec(),
            texts: self.texts.finish(),
            events: self.events,
            states: self.states,
            bands,
            undelivered,
            findings,
        }
    }

    fn lane(&self, host: HostId) -> u32 {
        self.lanes.of(self.run.names().role(host))
    }

    fn lanes(&self, findings: &[FindingMark]) -> Vec<TimelineLane> {
        let flagged = |lane| findings.iter().position(|mark| mark.lane == Some(lane));
        let names = self.run.names();
        let client = |client: u32| TimelineLane {
            name: names.client(ClientId(client)),
            kind: TimelineLaneKind::Client,
            flagged: flagged(self.lanes.nodes + client).map(|place| place as u32),
        };
        let other = |name: String, kind| TimelineLane {
            name,
            kind,
            flagged: None,
        };
        let sentinels = (0..self.lanes.sentinels).map(|n| names.sentinel(SentinelId(n as u8)));
        let nodes = (0..self.lanes.nodes).map(|n| names.node(NodeId(n as u16)));
        nodes
            .map(|name| other(name.to_owned(), TimelineLaneKind::Node))
            .chain((0..self.lanes.clients).map(client))
            .chain(sentinels.map(|name| other(name, TimelineLaneKind::Sentinel)))
            .chain([other("the operator".to_owned(), TimelineLaneKind::Operator)])
            .collect()
    }

    fn class(&self, from: HostId, to: HostId, message: Message) -> MessageClass {
        let is_node = |host| self.run.plan().node_at(host).is_some();
        match message {
            Message::Request(_) if !is_node(from) => MessageClass::Request,
            Message::Reply { reply, .. } if !is_node(to) => {
                if reply.is_redirect() {
                    MessageClass::Redirect
                } else if matches!(reply, Reply::Error(_)) {
                    MessageClass::Error
                } else {
                    MessageClass::Reply
                }
            }
            Message::Request(_)
            | Message::Reply { .. }
            | Message::Stream(_)
            | Message::Snapshot(_)
            | Message::Bus(_)
            | Message::Bytes { .. } => class_between_nodes(message),
        }
    }

    /// Updates a node's bands, which cover the whole run. If `kept`, also records its state for the
    /// cursor.
    fn update_node(&mut self, node: NodeId, at: Time, kept: bool) {
        let state = self.run.node_state(node);
        self.bands
            .update_node(node, self.run.node(node), &state, at);
        if kept {
            self.record_state(u32::from(node.0), &state.to_string());
        }
    }

    fn update_client(&mut self, client: ClientId) {
        self.record_state(
            self.lanes.nodes + client.0,
            &self.run.client(client).describe(self.run.names()),
        );
    }

    /// Records a lane's state after the latest row, unless it is unchanged.
    fn record_state(&mut self, lane: u32, state: &str) {
        let text = self.texts.intern_template(state);
        let latest = &mut self.latest_states[lane as usize];
        if latest.as_ref() != Some(&text) {
            self.states.push(lane, self.events.len(), &text);
            *latest = Some(text);
        }
    }

    /// Returns the row of a record number, if that record was kept. Kept records are consecutive.
    fn row(&self, record: u64) -> Option<u32> {
        let row = u32::try_from(record.checked_sub(self.first)?).ok()?;
        (row < self.events.len()).then_some(row)
    }

    /// Adds a row for a record in the window.
    fn add(&mut self, record: &Record) {
        let line = story::render_line(&self.run, record);
        if self.events.len() == 0 {
            self.first = self.run.records();
        }
        let row = self.events.len();
        let mut class = MessageClass::Point;
        let mut took = 0;
        let mut progress = CommandProgress::Other;
        let mut decided_by = self
            .run
            .links
            .decided_by
            .and_then(|record| self.row(record));
        match record.event {
            Event::Net(TcpEvent::Delivered {
                from,
                to,
                sent_at,
                message,
                ..
            }) => {
                class = self.class(from, to, message);
                took = record.at.since(sent_at).as_nanos();
            }
            Event::Client(_, ClientEvent::Hop { hops, bounce, .. }) => {
                let redirect = self.run.links.redirect;
                if let Some(arrow) = redirect.and_then(|redirect| self.row(redirect.record)) {
                    self.events.mark_hop(arrow, hops, bounce);
                    decided_by = Some(arrow);
                }
            }
            Event::Client(_, ClientEvent::Issued { .. }) => progress = CommandProgress::Issued,
            Event::Client(
                _,
                ClientEvent::Ended {
                    kind,
                    outcome,
                    took: whole,
                    ..
                },
            ) => {
                took = whole.as_nanos();
                progress = if outcome != CommandOutcome::Served {
                    CommandProgress::Failed
                } else if kind.flags().any(Flags::WRITE) {
                    CommandProgress::Written
                } else {
                    CommandProgress::Read
                };
            }
            Event::Net(_)
            | Event::Node(..)
            | Event::Sentinel { .. }
            | Event::Client(..)
            | Event::Fault { .. } => {}
        }
        let (subject, other) = story::hosts(&self.run, &record.event);
        let subject = self.lane(subject);
        let other = other.map(|host| self.lane(host));
        self.events.push(data::EventRow {
            at: record.at.nanos(),
            number: self.run.records(),
            kind: line.kind,
            class,
            lane: subject,
            other,
            took,
            progress,
            command: line.command,
            decided_by,
            text: self.texts.intern_template(&line.words),
        });
        if let Event::Client(_, ClientEvent::Hop { hops, bounce, .. }) = record.event {
            self.events.mark_hop(row, hops, bounce);
        }
    }
}

impl Sink for TimelineBuilder {
    fn wants(&self) -> TraceLevel {
        TraceLevel::Sendings
    }

    fn record(&mut self, record: &Record) {
        self.run.observe(record);
        if matches!(record.event, Event::Node(..) | Event::Fault { .. }) {
            self.primaries.observe(record.at, &record.event);
            if let Some((shard, accepting)) = self.primaries.changed() {
                let names = self.run.names();
                self.bands.set_writers(shard, accepting, record.at, names);
            }
        }
        let full = self.events.len() as usize >= TimelineBuilder::MOST_EVENTS;
        if !self.window.contains(record.at) || full {
            self.left_out += u64::from(self.window.contains(record.at));
        } else {
            self.add(record);
        }
        if let Event::Sentinel {
            by,
            what,
            about,
            epoch,
        } = record.event
        {
            let names = self.run.names();
            let sentinel = &mut self.sentinels[usize::from(by.0)];
            sentinel.observe(what, about, epoch, names);
            let lane = self.lanes.of(HostRole::Sentinel(by));
            self.bands
                .set_bands(lane, sentinel.bands(names), 0, record.at);
        }
        // The cursor cannot reach a state that begins after the last kept event.
        let kept = !self.window.is_over(record.at) && !full;
        for index in 0..self.run.changed().len() {
            match self.run.changed()[index] {
                ChangedHost::Node(node) => self.update_node(node, record.at, kept),
                ChangedHost::Client(client) if kept => self.update_client(client),
                ChangedHost::Client(_) => {}
            }
        }
    }

    fn sent(&mut self, sending: &OutgoingMessage) {
        self.run.sent(sending);
    }
}

/// Classifies a message between two nodes.
fn class_between_nodes(message: Message) -> MessageClass {
    let decides = |message: BusMessage| match message.kind {
        BusKind::Fail
        | BusKind::FailoverAuthRequest
        | BusKind::FailoverAuthAck
        | BusKind::FailoverAuthNack
        | BusKind::MfStart => true,
        BusKind::Ping
        | BusKind::Pong
        | BusKind::Update
        | BusKind::Meet
        | BusKind::Publish
        | BusKind::PublishShard => false,
    };
    let of_an_election = matches!(message, Message::Bus(message) if decides(message));
    if of_an_election || is_handshake(message) {
        MessageClass::Handshake
    } else {
        MessageClass::Replication
    }
}
