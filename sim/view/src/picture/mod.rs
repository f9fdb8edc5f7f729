//! A run laid out to be drawn: lanes, what each of them is and does over time, every event in
//! words, and every message from where and when it was sent to where and when it arrived.
//!
//! Everything that a reader sees is decided here; what draws a picture only places ink. The
//! shape is columns of numbers with a table of texts, since a picture has hundreds of thousands
//! of events and goes into one file.

mod bands;
mod parting;
mod shape;
mod states;
#[cfg(test)]
mod tests;
mod texts;
mod watcher;

pub use parting::{Parting, Told};
pub use shape::{
    Band, BandKind, Class, Events, Lane, LaneKind, Mark, Picture, Progress, States, TextTable,
    Undelivered, Window,
};

use std::sync::Arc;

use super::run::{Changed, Run};
use super::story::{self, StoryKind, is_handshake};
use super::words::Phrase;
use bands::Bands;
use rebound_engine::Time;
use rebound_net::{HostId, Note as NetNote};
use rebound_sim::check::Primaries;
use rebound_sim::client::{ClientId, CommandOutcome, Note as ClientNote};
use rebound_sim::results::RunReport;
use rebound_sim::scenario::{HostRole, Plan};
use rebound_sim::sentinel::SentinelId;
use rebound_sim::trace::{Event, Record, Sending, Sink, Wants};
use rebound_sim::valkey::{Behaviour, BusKind, BusMessage, Flags, Message, NodeId, Reply};
use states::StateColumns;
use texts::Texts;
use watcher::Watcher;

/// Lays a run out while it goes on: a sink for its records.
pub struct Painter {
    run: Run,
    lanes: Lanes,
    window: Window,
    left_out: u64,
    texts: Texts,
    events: Events,
    states: StateColumns,
    bands: Bands,
    watchers: Vec<Watcher>,
    primaries: Primaries,
    /// The number of the record of the first row.
    first: u64,
}

/// Where hosts have their lanes.
#[derive(Copy, Clone)]
struct Lanes {
    nodes: u32,
    clients: u32,
    sentinels: u32,
    operator: u32,
}

impl Lanes {
    fn new(plan: &Plan) -> Lanes {
        let nodes = plan.nodes.len() as u32;
        let clients = plan.clients();
        let sentinels = plan.sentinels().count() as u32;
        Lanes {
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

impl Painter {
    /// The most events that a picture keeps: more than a browser draws with ease.
    pub const MOST_EVENTS: usize = 500_000;

    /// A picture of a run of `plan` under `behaviour`, of which the events in `window` are kept.
    pub fn new(plan: &Arc<Plan>, behaviour: &'static Behaviour, window: Window) -> Painter {
        let lanes = Lanes::new(plan);
        let mut painter = Painter {
            run: Run::new(plan, behaviour),
            lanes,
            window,
            left_out: 0,
            texts: Texts::default(),
            events: Events::default(),
            states: StateColumns::new(lanes.operator as usize + 1),
            bands: Bands::new(lanes.operator as usize),
            watchers: vec![Watcher::default(); lanes.sentinels as usize],
            primaries: Primaries::new(plan),
            first: 0,
        };
        for node in 0..plan.nodes.len() as u16 {
            painter.note_node(NodeId(node), Time::ZERO, true);
        }
        for client in 0..plan.clients() {
            painter.note_client(ClientId(client));
        }
        painter
    }

    /// The picture, once the run has ended with this report.
    pub fn finish(mut self, report: &RunReport) -> Picture {
        let end = Time(report.virtual_ns).max(self.run.at());
        let window = self.window;
        let undelivered = self.run.undelivered().into_iter();
        let undelivered = undelivered
            .filter(|(sending, _)| window.admits(sending.at))
            .map(|(sending, lost)| {
                let class = self.class(sending.from, sending.to, sending.message);
                Undelivered {
                    at: sending.at.nanos(),
                    from: self.lane(sending.from),
                    to: self.lane(sending.to),
                    class,
                    lost,
                    text: self
                        .texts
                        .whole(&sending.message.in_words(self.run.names())),
                }
            })
            .collect();
        let findings = report.worst_first().into_iter().map(|finding| {
            let client = finding.client_id();
            Mark {
                at: finding.shows_at(),
                lane: client.map(|client| self.lanes.of(HostRole::Client(client))),
            }
        });
        let findings: Vec<Mark> = findings.collect();
        let lanes = self.lanes(&findings);
        let bands = self.bands.finish(end, self.run.names(), &mut self.texts);
        Picture {
            end: end.nanos(),
            window: self.window,
            left_out: self.left_out,
            lanes,
            kinds: StoryKind::ALL.map(StoryKind::name).to_vec(),
            classes: Class::ALL.map(Class::name).to_vec(),
            texts: self.texts.finish(),
            events: self.events,
            states: self.states.finish(),
            bands,
            undelivered,
            findings,
        }
    }

    fn lane(&self, host: HostId) -> u32 {
        self.lanes.of(self.run.names().role(host))
    }

    fn lanes(&self, findings: &[Mark]) -> Vec<Lane> {
        let flagged = |lane| findings.iter().position(|mark| mark.lane == Some(lane));
        let names = self.run.names();
        let node = |node: u32| Lane {
            name: names.node(NodeId(node as u16)).to_owned(),
            kind: LaneKind::Node,
            flagged: None,
        };
        let client = |client: u32| Lane {
            name: names.client(ClientId(client)),
            kind: LaneKind::Client,
            flagged: flagged(self.lanes.nodes + client).map(|place| place as u32),
        };
        let other = |name: String, kind| Lane {
            name,
            kind,
            flagged: None,
        };
        let sentinels = (0..self.lanes.sentinels).map(|n| names.sentinel(SentinelId(n as u8)));
        (0..self.lanes.nodes)
            .map(node)
            .chain((0..self.lanes.clients).map(client))
            .chain(sentinels.map(|name| other(name, LaneKind::Sentinel)))
            .chain([other("the operator".to_owned(), LaneKind::Operator)])
            .collect()
    }

    /// What a message is.
    fn class(&self, from: HostId, to: HostId, message: Message) -> Class {
        let is_node = |host| self.run.plan().node_at(host).is_some();
        match message {
            Message::Request(_) if !is_node(from) => Class::Request,
            Message::Reply { reply, .. } if !is_node(to) => {
                if reply.is_redirect() {
                    Class::Redirect
                } else if matches!(reply, Reply::Error(_)) {
                    Class::Error
                } else {
                    Class::Reply
                }
            }
            Message::Request(_)
            | Message::Reply { .. }
            | Message::Stream(_)
            | Message::Snapshot(_)
            | Message::Bus(_)
            | Message::Bytes { .. } => between(message),
        }
    }

    /// What a node is now, along its lane to the end of the run, and at the cursor if that is
    /// `kept`.
    fn note_node(&mut self, node: NodeId, at: Time, kept: bool) {
        let state = self.run.node_state(node);
        self.bands.note(node, self.run.node(node), &state, at);
        if !kept {
            return;
        }
        let lane = u32::from(node.0);
        let text = self.texts.numbered(&state.to_string());
        self.states.note(lane, self.events.len(), text);
    }

    fn note_client(&mut self, client: ClientId) {
        let text = self.texts.numbered(&self.run.client_words(client));
        let lane = self.lanes.nodes + client.0;
        self.states.note(lane, self.events.len(), text);
    }

    /// The row of a record, by number, if it has one: rows are records in a row.
    fn row(&self, record: u64) -> Option<u32> {
        let row = u32::try_from(record.checked_sub(self.first)?).ok()?;
        (row < self.events.len()).then_some(row)
    }

    /// Adds a row for a record in the window.
    fn add(&mut self, record: &Record) {
        let line = story::line(&self.run, record);
        if self.events.len() == 0 {
            self.first = self.run.records();
        }
        let row = self.events.len();
        let mut class = Class::Point;
        let mut took = 0;
        let mut progress = Progress::Other;
        let mut decided_by = self.run.decided_by().and_then(|record| self.row(record));
        match record.event {
            Event::Net(NetNote::Delivered {
                from,
                to,
                sent_at,
                message,
                ..
            }) => {
                class = self.class(from, to, message);
                took = record.at.since(sent_at).as_nanos();
            }
            Event::Client(_, ClientNote::Hop { hops, bounce, .. }) => {
                let redirect = self.run.redirect();
                if let Some(arrow) = redirect.and_then(|redirect| self.row(redirect.record)) {
                    self.events.mark_hop(arrow, hops, bounce);
                    decided_by = Some(arrow);
                }
            }
            Event::Client(_, ClientNote::Issued { .. }) => progress = Progress::Issued,
            Event::Client(
                _,
                ClientNote::Ended {
                    kind,
                    outcome,
                    took: whole,
                    ..
                },
            ) => {
                took = whole.as_nanos();
                progress = match outcome {
                    CommandOutcome::Served if kind.flags().any(Flags::WRITE) => Progress::Written,
                    CommandOutcome::Served => Progress::Read,
                    CommandOutcome::Error(_)
                    | CommandOutcome::Redirect
                    | CommandOutcome::TimedOut
                    | CommandOutcome::Disconnected
                    | CommandOutcome::Unreachable => Progress::Failed,
                };
            }
            Event::Net(
                NetNote::Dialled { .. }
                | NetNote::Connected { .. }
                | NetNote::ConnectFailed { .. }
                | NetNote::Closed { .. },
            )
            | Event::Node(..)
            | Event::Sentinel { .. }
            | Event::Client(
                _,
                ClientNote::Element { .. }
                | ClientNote::Heard { .. }
                | ClientNote::SubscriptionLost { .. }
                | ClientNote::Ignored { .. },
            )
            | Event::Fault { .. } => {}
        }
        let (who, other) = story::hosts(&self.run, &record.event);
        let who = self.lane(who);
        let other = other.map(|host| self.lane(host));
        self.events.push(shape::Row {
            at: record.at.nanos(),
            number: self.run.records(),
            kind: line.kind,
            class,
            lane: who,
            other,
            took,
            progress,
            command: line.command,
            decided_by,
            text: self.texts.numbered(&line.words),
        });
        if let Event::Client(_, ClientNote::Hop { hops, bounce, .. }) = record.event {
            self.events.mark_hop(row, hops, bounce);
        }
    }
}

impl Sink for Painter {
    fn wants(&self) -> Wants {
        Wants::Sendings
    }

    fn record(&mut self, record: &Record) {
        self.run.observe(record);
        if matches!(record.event, Event::Node(..) | Event::Fault { .. }) {
            self.primaries.observe(record.at, &record.event);
            if let Some((shard, accepting)) = self.primaries.changed() {
                let names = self.run.names();
                self.bands
                    .note_accepting(shard, accepting, record.at, names);
            }
        }
        let full = self.events.len() as usize >= Painter::MOST_EVENTS;
        if !self.window.admits(record.at) || full {
            self.left_out += u64::from(self.window.admits(record.at));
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
            let watcher = &mut self.watchers[usize::from(by.0)];
            watcher.says(what, about, epoch, names);
            let lane = self.lanes.of(HostRole::Sentinel(by));
            self.bands.keep(lane, watcher.bands(names), 0, record.at);
        }
        // States of later hold after none of the events that are kept.
        let kept = !self.window.is_over(record.at) && !full;
        for index in 0..self.run.changed().len() {
            match self.run.changed()[index] {
                Changed::Node(node) => self.note_node(node, record.at, kept),
                Changed::Client(client) if kept => self.note_client(client),
                Changed::Client(_) => {}
            }
        }
    }

    fn sent(&mut self, sending: &Sending) {
        self.run.sent(sending);
    }
}

/// What a message between nodes is.
fn between(message: Message) -> Class {
    let decides = |message: BusMessage| match message.kind {
        BusKind::Fail
        | BusKind::FailoverAuthRequest
        | BusKind::FailoverAuthAck
        | BusKind::FailoverAuthNack
        | BusKind::MfStart => true,
        BusKind::Ping | BusKind::Pong | BusKind::Update | BusKind::Meet => false,
    };
    let of_an_election = matches!(message, Message::Bus(message) if decides(message));
    if of_an_election || is_handshake(message) {
        Class::Handshake
    } else {
        Class::Replication
    }
}
