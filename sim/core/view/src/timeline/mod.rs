//! The timeline of a run: one lane per host, with state bands, events and message arrows.
//!
//! This module decides all content and wording; the page's scripts only draw it. The data is
//! columnar, with a table of text templates, because hundreds of thousands of events must fit into
//! one HTML file.

mod bands;
mod data;
mod divergence;
mod lanes;
mod sentinel;
mod templates;
#[cfg(test)]
mod tests;

pub use data::{
    ColumnarEvents, ColumnarHostStates, CommandEventKind, StateBandKind, TimeWindow, Timeline,
    TimelineEventClass, TimelineFindingMarker, TimelineLane, TimelineLaneKind, TimelineStateBand,
    UndeliveredMessage,
};
pub use divergence::{RunDivergence, TimelineEventText};
pub use templates::TextTemplateTable;

use std::sync::Arc;

use crate::focus::ClusterFocus;
use crate::format::Describe;
use crate::run::{ChangedHost, RunState};
use crate::story::{
    self, EventGroupId, EventGrouper, EventGroupingDecision, StoryKind, StoryLineBuffer,
    is_handshake,
};
use bands::StateBandTracker;
use lanes::TimelineLaneLayout;
use rebound_engine::Time;
use rebound_net::{HostId, LostPacket, PacketLoss, TcpEvent};
use rebound_sim::check::PrimaryTracker;
use rebound_sim::client::{ClientEvent, ClientId, CommandOutcome};
use rebound_sim::results::RunReport;
use rebound_sim::scenario::{HostRole, Plan};
use rebound_sim::trace::{Annotation, Event, OutgoingMessage, Record, Sink, TraceLevel};
use rebound_sim::valkey::{Behaviour, BusKind, BusMessage, Flags, Message, Reply, ServerEvent};
use strum::VariantNames;

use sentinel::TrackedSentinelState;

/// A sink that builds a [`Timeline`] during a run.
pub struct TimelineBuilder {
    run: RunState,
    lanes: TimelineLaneLayout,
    window: TimeWindow,
    texts: TextTemplateTable,
    events: ColumnarEvents,
    states: ColumnarHostStates,
    /// The last entry of `states` for each lane.
    latest_states: Vec<String>,
    /// The description of each client's connections, until they change.
    connections: Vec<Option<String>>,
    /// Reused for each row.
    line: StoryLineBuffer,
    bands: StateBandTracker,
    sentinels: Vec<TrackedSentinelState>,
    primaries: PrimaryTracker,
    /// The record number of each row.
    records: Vec<u64>,
    /// `None` if every node has a lane.
    grouper: Option<EventGrouper>,
    /// Each group with the row of its first event.
    summaries: Vec<(EventGroupId, usize)>,
    /// The lanes of nodes whose latest change is not recorded yet.
    stale_lanes: Vec<u32>,
    /// The lost packets. They are not events, so they get no rows and no numbers.
    lost_packets: Vec<UndeliveredMessage>,
}

impl TimelineBuilder {
    /// A timeline ends with the instant at which it has this many events. More make browsers slow.
    const MOST_EVENTS: u32 = 500_000;

    /// Creates a builder for a run of `plan` under `version` that keeps the events in `window`.
    /// The nodes outside `focus` share one lane.
    pub fn new(
        plan: &Arc<Plan>,
        version: &'static Behaviour,
        window: TimeWindow,
        focus: Option<&ClusterFocus>,
    ) -> TimelineBuilder {
        let lanes = TimelineLaneLayout::new(plan, focus);
        let mut builder = TimelineBuilder {
            run: RunState::new(plan, version),
            window,
            texts: TextTemplateTable::default(),
            events: ColumnarEvents::default(),
            states: ColumnarHostStates::default(),
            latest_states: vec![String::new(); lanes.operator as usize + 1],
            connections: vec![None; plan.clients() as usize],
            line: StoryLineBuffer::default(),
            bands: StateBandTracker::new(lanes.operator as usize, lanes.of_nodes.clone()),
            sentinels: vec![TrackedSentinelState::default(); plan.sentinels().count()],
            primaries: PrimaryTracker::new(plan),
            records: Vec::new(),
            grouper: focus.map(|focus| EventGrouper::new(focus.clone(), false)),
            summaries: Vec::new(),
            lost_packets: Vec::new(),
            stale_lanes: (0..lanes.shown_nodes.len() as u32)
                .chain(lanes.other_nodes)
                .collect(),
            lanes,
        };

        builder.update_stale_lanes();
        for client in 0..plan.clients() {
            builder.update_client(ClientId(client));
        }
        builder
    }

    /// Returns the timeline. `report` is the recorded run's report.
    pub fn finish(mut self, report: &RunReport) -> Timeline {
        let end = Time(report.virtual_ns).max(self.run.at());
        let window = self.window;
        // Changes of the last instant and the summaries of groups are still to be written.
        self.update_stale_lanes();
        self.write_summaries();

        let mut undelivered = self.run.network.undelivered_messages();
        if let Some(grouper) = &self.grouper {
            undelivered.retain(|(sending, _)| {
                !grouper.hides_message(&self.run, [sending.from, sending.to], &sending.message)
            });
        }
        let mut undelivered: Vec<UndeliveredMessage> = undelivered
            .into_iter()
            .filter(|(sending, _)| window.contains(sending.at))
            .map(|(sending, lost)| {
                let class = self.event_class(sending.from, sending.to, sending.message);
                UndeliveredMessage {
                    at: sending.at.nanos(),
                    from: self.lane_of(sending.from),
                    to: self.lane_of(sending.to),
                    class,
                    lost,
                    text: self.texts.intern(
                        &sending
                            .message
                            .quote(self.run.names(), &self.run.error_texts),
                    ),
                }
            })
            .collect();
        undelivered.append(&mut self.lost_packets);

        let findings = report.worst_first().into_iter().map(|finding| {
            let client = finding.client_id();
            TimelineFindingMarker {
                at: finding.shows_at(),
                lane: client.map(|client| self.lanes.lane_of(HostRole::Client(client))),
            }
        });
        let findings: Vec<TimelineFindingMarker> = findings.collect();

        let lanes = self.lanes.describe(self.run.plan());
        let bands = self.bands.finish(end, self.run.names(), &mut self.texts);
        Timeline {
            end: end.nanos(),
            window: self.window,
            lanes,
            kinds: StoryKind::ALL.map(StoryKind::name).to_vec(),
            classes: TimelineEventClass::VARIANTS,
            texts: self.texts,
            events: self.events,
            states: self.states,
            bands,
            undelivered,
            findings,
        }
    }

    fn lane_of(&self, host: HostId) -> u32 {
        self.lanes.lane_of(self.run.names().role(host))
    }

    fn event_class(&self, from: HostId, to: HostId, message: Message) -> TimelineEventClass {
        let is_node = |host| self.run.plan().node_at(host).is_some();
        match message {
            Message::Request(_) if !is_node(from) => TimelineEventClass::Request,
            Message::Reply { reply, .. } if !is_node(to) => {
                if reply.is_redirect() {
                    TimelineEventClass::Redirect
                } else if matches!(reply, Reply::Error(_)) {
                    TimelineEventClass::Error
                } else {
                    TimelineEventClass::Reply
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

    /// Updates the bands of the stale lanes, which cover the whole run, and records their states
    /// if the cursor can reach them.
    fn update_stale_lanes(&mut self) {
        let at = self.run.at();
        let kept = !self.window.is_over(at);
        for index in 0..self.stale_lanes.len() {
            let lane = self.stale_lanes[index];
            let state = if let Some(&node) = self.lanes.shown_nodes.get(lane as usize) {
                let state = self.run.node_state(node);
                (self.bands).update_node(node, self.run.node(node), &state, at);
                kept.then(|| state.to_string())
            } else {
                let state = self.update_other_nodes(lane);
                if kept { state } else { None }
            };
            if let Some(state) = state {
                self.record_state(lane, state);
            }
        }
        self.stale_lanes.clear();
    }

    /// Updates the band of the lane that the nodes outside the focus share, and returns its state.
    fn update_other_nodes(&mut self, lane: u32) -> Option<String> {
        let focus = &self.grouper.as_ref()?.focus;
        let state = focus.describe_others(&self.run);
        let is_down = focus.is_other_down(&self.run);
        let band = is_down.then(|| (StateBandKind::Fault, state.clone()));
        (self.bands).set_bands(lane, band.into_iter().collect(), 0, self.run.at());
        Some(state)
    }

    /// Gives the first row of each group the summary of all its events.
    fn write_summaries(&mut self) {
        for (id, row) in std::mem::take(&mut self.summaries) {
            let Some(group) = self.grouper.as_mut().and_then(|grouper| grouper.take(id)) else {
                continue;
            };

            // The shared lane is that of the other nodes, so their number is enough.
            let other_nodes = group.other_node_count(&self.run);
            let line = group.into_line(&self.run);
            let who = match other_nodes {
                Some(count) => crate::format::grouped(count as u64),
                None => line.who,
            };
            let words = self
                .lanes
                .words_in(self.events.lane[row], &who, &line.words);
            self.events.sentence[row] = self.texts.intern(&words);
        }
    }

    fn update_client(&mut self, client: ClientId) {
        let names = self.run.names();
        let tracked = self.run.client(client);
        let connections = self.connections[client.0 as usize]
            .get_or_insert_with(|| tracked.describe_connections(names));
        let state = tracked.describe(names, connections);
        self.record_state(self.lanes.lane_of(HostRole::Client(client)), state);
    }

    /// Records a lane's state after the latest row, unless it is unchanged.
    fn record_state(&mut self, lane: u32, state: String) {
        let latest = &mut self.latest_states[lane as usize];
        if *latest != state {
            let sentence = self.texts.intern_template(&state, &mut self.states.numbers);
            self.states.push(lane, self.events.len(), sentence);
            *latest = state;
        }
    }

    /// Returns the row of a record number, if that record was kept.
    fn row_of(&self, record: u64) -> Option<u32> {
        let row = self.records.binary_search(&record).ok()?;
        Some(row as u32)
    }

    /// Marks the lanes of the nodes that `event` has changed as stale. If `updates_clients`, also
    /// records the states of the clients that it has changed.
    fn note_changed_hosts(&mut self, event: &Event, updates_clients: bool) {
        let changes_role = matches!(event, Event::Node(_, ServerEvent::Role { .. }))
            || matches!(event, Event::Fault { from, to, .. } if from == to);
        for index in 0..self.run.changed().len() {
            match self.run.changed()[index] {
                ChangedHost::Node(node) => {
                    let lane = self.lanes.lane_of(HostRole::Node(node));
                    // The shared lane shows only how many nodes have each role or are down.
                    let is_stale = changes_role || self.lanes.other_nodes != Some(lane);
                    if is_stale && !self.stale_lanes.contains(&lane) {
                        self.stale_lanes.push(lane);
                    }
                }
                ChangedHost::Client(client) => {
                    if matches!(event, Event::Net(_)) {
                        self.connections[client.0 as usize] = None;
                    }
                    if updates_clients {
                        self.update_client(client);
                    }
                }
            }
        }
    }

    /// Adds a broken arrow for a lost packet, if the rows reach that far.
    fn add_loss(&mut self, loss: &PacketLoss<Message>) {
        let from = self.lane_of(loss.from);
        let to = self.lane_of(loss.to);
        if !self.window.contains(loss.sent_at) || from == to {
            return;
        }

        let mut class = TimelineEventClass::Handshake;
        if let LostPacket::Message(message) = loss.packet {
            if let Some(grouper) = &self.grouper
                && grouper.hides_message(&self.run, [loss.from, loss.to], &message)
            {
                return;
            }
            class = self.event_class(loss.from, loss.to, message);
        }

        self.run.network.on_loss(loss);
        self.lost_packets.push(UndeliveredMessage {
            at: loss.sent_at.nanos(),
            from,
            to,
            class,
            lost: true,
            text: self.texts.intern(&story::describe_loss(&self.run, loss)),
        });
    }

    /// Adds a row for a record in the window.
    fn add(&mut self, record: &Record, placement: EventGroupingDecision) {
        self.records.push(self.run.records());
        let row = self.events.len();

        let mut class = TimelineEventClass::Point;
        let mut took = 0;
        let mut progress = CommandEventKind::Other;
        let mut decided_by = self
            .run
            .links
            .decided_by
            .and_then(|record| self.row_of(record));
        match record.event {
            Event::Net(TcpEvent::Delivered {
                from,
                to,
                sent_at,
                message,
                ..
            }) => {
                class = self.event_class(from, to, message);
                took = record.at.since(sent_at).as_nanos();
            }
            Event::Client(_, ClientEvent::Hop { hops, bounce, .. }) => {
                // Only now is it known which hop the redirect's arrow was, and whether a bounce.
                let redirect = self.run.links.redirect;
                if let Some(arrow) = redirect.and_then(|redirect| self.row_of(redirect.record)) {
                    self.events.mark_hop(arrow, hops, bounce);
                    decided_by = Some(arrow);
                }
            }
            Event::Client(_, ClientEvent::Issued { .. }) => progress = CommandEventKind::Issued,
            Event::Client(
                _,
                ClientEvent::Ended {
                    kind,
                    outcome,
                    took: latency,
                    ..
                },
            ) => {
                took = latency.as_nanos();
                progress = if outcome != CommandOutcome::Served {
                    CommandEventKind::Failed
                } else if kind.flags().any(Flags::WRITE) {
                    CommandEventKind::Written
                } else {
                    CommandEventKind::Read
                };
            }
            Event::Net(_)
            | Event::Node(..)
            | Event::Sentinel { .. }
            | Event::Client(..)
            | Event::Fault { .. } => {}
        }

        let (subject, other) = story::hosts_involved(&self.run, &record.event);
        let subject = self.lane_of(subject);
        let other = other.map(|host| self.lane_of(host));

        let line = self.line.render(&self.run, record);
        // The words of a group's first row are filled in at the end, by `write_summaries`.
        let words = if let EventGroupingDecision::Opens(id) = placement {
            self.summaries.push((id, row as usize));
            "".into()
        } else {
            self.lanes.words_in(subject, &line.who, &line.words)
        };
        let sentence = self.texts.intern_template(&words, &mut self.events.numbers);

        self.events.push(data::TimelineEventRow {
            at: record.at.nanos(),
            kind: line.kind,
            class,
            lane: subject,
            other,
            took,
            progress,
            command: line.command,
            decided_by,
            sentence,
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
        // The previous instant is over, so the changes that waited for its end are applied.
        if record.at > self.run.at() {
            self.update_stale_lanes();
            if self.events.len() >= TimelineBuilder::MOST_EVENTS && !self.window.is_over(record.at)
            {
                self.window.until = Some(record.at.nanos());
            }
        }

        // Only the bands go on after the window, and clients have none.
        if self.window.is_over(record.at) && matches!(record.event, Event::Client(..)) {
            return;
        }
        self.run.observe(record);

        if matches!(record.event, Event::Node(..) | Event::Fault { .. }) {
            self.primaries.observe(record.at, &record.event);
            if let Some((shard, accepting)) = self.primaries.changed() {
                let names = self.run.names();
                self.bands.set_writers(shard, accepting, record.at, names);
            }
        }

        let is_in_window = self.window.contains(record.at);
        let placement = self
            .grouper
            .as_mut()
            .map_or(EventGroupingDecision::Alone, |grouper| {
                grouper.place_record(&self.run, record, is_in_window)
            });
        let is_hidden = placement == EventGroupingDecision::Hidden;
        if is_in_window && !is_hidden {
            self.add(record, placement);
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
            let lane = self.lanes.lane_of(HostRole::Sentinel(by));
            self.bands
                .set_bands(lane, sentinel.current_bands(names), 0, record.at);
        }

        self.note_changed_hosts(&record.event, !is_hidden && !self.window.is_over(record.at));

        // One fault can change thousands of paths, so hidden records wait for the end of the instant.
        if !is_hidden {
            self.update_stale_lanes();
        }
    }

    fn sent(&mut self, sending: &OutgoingMessage) {
        if !self.window.is_over(sending.at) {
            self.run.on_sent(sending);
        }
    }

    fn annotate(&mut self, _: Time, _: HostId, annotation: &Annotation) {
        self.run.error_texts.observe(annotation);
        if let Annotation::PacketLost(loss) = annotation {
            self.add_loss(loss);
        }
    }
}

/// Classifies a message between two nodes.
fn class_between_nodes(message: Message) -> TimelineEventClass {
    let decides = |message: BusMessage| {
        matches!(
            message.kind,
            BusKind::Fail
                | BusKind::FailoverAuthRequest
                | BusKind::FailoverAuthAck
                | BusKind::FailoverAuthNack
                | BusKind::MfStart
        )
    };
    let of_an_election = matches!(message, Message::Bus(message) if decides(message));
    if of_an_election || is_handshake(message) {
        TimelineEventClass::Handshake
    } else {
        TimelineEventClass::Replication
    }
}
