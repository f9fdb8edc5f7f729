//! Diagram tests on small synthetic traces.

use super::*;
use crate::StoryFilter;
use rebound_engine::Duration;
use rebound_net::{ConnId, HostId, TcpEvent};
use rebound_sim::client::{
    ClientEvent, ClientId, CommandOutcome, ReadResult, WriteRange, WrittenKeys,
};
use rebound_sim::results::{MODEL, RunReport, Verdict};
use rebound_sim::trace::{Event, FaultKind, OutgoingMessage, Record, Sink};
use rebound_sim::valkey::{
    AddressBook, Behaviour, Command, CommandKind, Message, NodeId, Redirect, RedirectKind,
    ReplicationStatus, Reply, Request, RequestTag, ServerEvent, WriteId,
};

const OLD: HostId = HostId(0);
const NEW: HostId = HostId(1);
const APP: HostId = HostId(2);
const CLIENT: ClientId = ClientId(0);

fn conn(index: u32) -> ConnId {
    ConnId {
        index,
        generation: 0,
    }
}

fn report() -> RunReport {
    RunReport {
        coverage: None,
        schema: RunReport::SCHEMA.to_owned(),
        requests: None,
        scenario: "drawn".to_owned(),
        scenario_hash: String::new(),
        version: "8.0.1".to_owned(),
        real_servers: None,
        not_compared: None,
        model: MODEL.to_owned(),
        unmet_choices: Vec::new(),
        steps: Vec::new(),
        stopped: None,
        checks_off: Vec::new(),
        seed: "1".to_owned(),
        verdict: Verdict::Clean,
        trace_hash: String::new(),
        events: 0,
        virtual_ns: 0,
        clients: Default::default(),
        commands: Default::default(),
        writes: Default::default(),
        hops: Default::default(),
        bounces: Default::default(),
        errors: Default::default(),
        connections_opened: 0,
        groups: Vec::new(),
        resyncs: Default::default(),
        findings: Vec::new(),
        findings_total: Default::default(),
        findings_clients: Default::default(),
        causes: Default::default(),
        programs: Vec::new(),
        traffic: Vec::new(),
        calls: None,
        lost_messages: Vec::new(),
        bounced_clients: None,
        stated_rule: None,
        former_defaults: Default::default(),
        hand_overs: None,
        harm: None,
    }
}

/// Feeds events to a builder, one millisecond apart.
struct Fixture {
    builder: DiagramBuilder,
    at: Time,
}

impl Fixture {
    fn step(&mut self) -> Time {
        self.at = Time(self.at.nanos() + 1_000_000);
        self.at
    }

    fn record(&mut self, event: Event) {
        let at = self.step();
        self.builder.record(&Record { at, event });
    }

    fn send(&mut self, conn: ConnId, (from, to): (HostId, HostId), message: Message) -> Time {
        let at = self.step();
        self.builder.sent(&OutgoingMessage {
            at,
            conn,
            from,
            to,
            message,
        });
        at
    }

    fn deliver(&mut self, conn: ConnId, (from, to): (HostId, HostId), message: Message) {
        let sent_at = self.send(conn, (from, to), message);
        self.record(Event::Net(TcpEvent::Delivered {
            conn,
            from,
            to,
            sent_at,
            message,
        }));
    }

    fn issue(&mut self, command: u32) {
        self.record(Event::Client(
            CLIENT,
            ClientEvent::Issued {
                command,
                kind: CommandKind::Set,
                writes: WriteRange {
                    first: WriteId(0),
                    count: 1,
                },
                keys: WrittenKeys::one(0),
                queued_us: 0,
            },
        ));
    }

    fn ask(&mut self, to: HostId, command: u32) {
        self.deliver(conn(to.0), (APP, to), set(command));
    }

    fn served(&mut self, from: HostId, command: u32, hops: u32) {
        let reply = Message::Reply {
            tag: RequestTag::command(command),
            reply: Reply::Ok,
        };
        self.deliver(conn(from.0), (from, APP), reply);
        self.record(Event::Client(
            CLIENT,
            ClientEvent::Ended {
                command,
                kind: CommandKind::Set,
                outcome: CommandOutcome::Served,
                hops,
                bounces: hops.saturating_sub(1),
                took: Duration::millis(1),
                writes: WriteRange {
                    first: WriteId(0),
                    count: 1,
                },
                from: AddressBook::of(NodeId(0)),
                key: 0,
                saw: ReadResult::Nothing,
            },
        ));
    }

    fn redirected(&mut self, command: u32, hops: u32, from: HostId, to: HostId) {
        let addr = AddressBook::of(NodeId(to.0 as u16));
        let redirect = Redirect::new(RedirectKind::Redirect, addr, ReplicationStatus::default());
        let reply = Reply::Redirect(redirect);
        let message = Message::Reply {
            tag: RequestTag::command(command),
            reply,
        };
        self.deliver(conn(from.0), (from, APP), message);
        self.record(Event::Client(
            CLIENT,
            ClientEvent::Hop {
                is_followed: true,
                command,
                kind: CommandKind::Set,
                from: NodeId(from.0 as u16),
                to: addr,
                via: RedirectKind::Redirect,
                hops,
                bounce: hops > 1,
                belief: ReplicationStatus::default(),
            },
        ));
    }
}

fn set(command: u32) -> Message {
    Message::Request(Request {
        tag: RequestTag::command(command),
        command: Command::Set(0, WriteId(0)),
    })
}

/// Returns the diagram rows of the events that `play` feeds, as text.
fn drawn(play: impl Fn(&mut Fixture)) -> Vec<String> {
    let text = r#"{
        "name": "drawn",
        "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
        "clients": [{"name": "app", "count": 2}]
    }"#;
    let plan = rebound_sim::scenario::parse(text, "drawn.json").expect("a scenario");
    let plan = std::sync::Arc::new(plan);
    let version = Behaviour::named("8.0.1").expect("a behaviour");
    let mut fixture = Fixture {
        builder: DiagramBuilder::new(&plan, version, StoryFilter::story(vec![CLIENT]), None),
        at: Time::ZERO,
    };
    play(&mut fixture);
    let diagram = fixture.builder.finish(&report(), None);
    let name = |column: usize| diagram.columns[column].name.clone();
    let arrow = |part: &str, place: usize| {
        let arrow = &diagram.arrows[place];
        let (from, to) = (name(arrow.from), name(arrow.to));
        let lost = match arrow.fate {
            ArrowOutcome::Arrived(_) => "",
            ArrowOutcome::Lost => " lost",
            ArrowOutcome::UnderWay => " under way",
        };
        format!("{part}{from} -> {to}: {}{lost}", arrow.label)
    };
    let row = |row: &DiagramRow| match &row.what {
        DiagramRowContent::Arrow(place) => arrow("", *place),
        DiagramRowContent::Departs(place) => arrow("departs ", *place),
        DiagramRowContent::Arrives(place) => arrow("arrives ", *place),
        DiagramRowContent::Note(note) => {
            let column = note.column.map_or("all".to_owned(), name);
            format!("{column}: {}", note.label)
        }
        DiagramRowContent::Fold(fold) => fold.label.clone(),
    };
    diagram.rows.iter().map(row).collect()
}

#[test]
fn commands_that_are_served_at_once_are_folded() {
    let rows = drawn(|fixture| {
        for command in 0..3 {
            fixture.issue(command);
            fixture.ask(OLD, command);
            fixture.served(OLD, command, 0);
        }
    });
    assert_eq!(rows, ["… 3 commands served without delay"]);
}

#[test]
fn the_middle_of_a_long_chain_is_folded() {
    let rows = drawn(|fixture| {
        fixture.issue(0);
        let (mut here, mut there) = (OLD, NEW);
        for hops in 1..=20 {
            fixture.ask(here, 0);
            fixture.redirected(0, hops, here, there);
            std::mem::swap(&mut here, &mut there);
        }
        fixture.ask(here, 0);
        fixture.served(here, 0, 20);
    });
    assert_eq!(
        rows,
        [
            "app/0 -> old: SET #0",
            "old -> app/0: redirect 1 to new",
            "app/0 -> new: SET #0",
            "new -> app/0: BOUNCE 2 to old",
            "app/0 -> old: SET #0",
            "old -> app/0: BOUNCE 3 to new",
            "app/0 -> new: SET #0",
            "new -> app/0: BOUNCE 4 to old",
            "… 15 more redirects back and forth",
            "app/0 -> new: SET #0",
            "new -> app/0: BOUNCE 20 to old",
            "app/0 -> old: SET #0",
            "old -> app/0: +OK",
            "app/0: SET #0 served after 1ms",
        ]
    );
}

#[test]
fn undelivered_messages_are_shown_as_lost() {
    let rows = drawn(|fixture| {
        fixture.issue(0);
        fixture.send(conn(0), (APP, OLD), set(0));
        fixture.record(Event::Net(TcpEvent::Closed {
            conn: conn(0),
            from: APP,
            to: OLD,
            how: rebound_net::CloseReason::Reset,
        }));
        fixture.ask(NEW, 0);
        fixture.served(NEW, 0, 0);
    });
    assert_eq!(
        rows,
        [
            "app/0 -> old: SET #0 lost",
            "old: connection to app/0 reset",
            "app/0 -> new: SET #0",
            "new -> app/0: +OK",
        ]
    );
}

#[test]
fn a_slow_message_has_a_departure_and_an_arrival_row() {
    let rows = drawn(|fixture| {
        fixture.issue(0);
        let sent_at = fixture.send(conn(0), (APP, OLD), set(0));
        fixture.record(Event::Node(
            NodeId(1),
            ServerEvent::Released {
                commands: 2,
                peer: None,
            },
        ));
        fixture.at = Time(400_000_000);
        fixture.record(Event::Net(TcpEvent::Delivered {
            conn: conn(0),
            from: APP,
            to: OLD,
            sent_at,
            message: set(0),
        }));
    });
    assert_eq!(
        rows,
        [
            "departs app/0 -> old: SET #0",
            "new: runs 2 held commands",
            "arrives app/0 -> old: SET #0",
            "app/0: SET #0: unfinished",
        ]
    );
}

#[test]
fn labels_are_short() {
    let long = labels::truncate_label("a label that is much too long".to_owned());
    assert_eq!(long, "a label that is much to…");
    assert!(long.chars().count() <= Arrow::LABEL);
}

#[test]
fn a_host_that_is_cut_off_has_one_row() {
    let rows = drawn(|fixture| {
        let at = fixture.at;
        for to in [NEW, APP] {
            fixture.at = at;
            fixture.record(Event::Fault {
                kind: FaultKind::Cut,
                of: FaultKind::Cut,
                from: OLD,
                to,
            });
        }
        fixture.record(Event::Fault {
            kind: FaultKind::Healed,
            of: FaultKind::Cut,
            from: OLD,
            to: APP,
        });
    });
    assert_eq!(
        rows,
        [
            "old: FAULT: path to new and app/0 cut",
            "old: path to app/0 healed",
        ]
    );
}

#[test]
fn only_the_latest_command_meets_a_fault() {
    drawn(|fixture| {
        for command in 0..3 {
            fixture.issue(command);
            fixture.ask(OLD, command);
            fixture.served(OLD, command, 0);
            if command == 1 {
                fixture.record(Event::Fault {
                    kind: FaultKind::Cut,
                    of: FaultKind::Cut,
                    from: OLD,
                    to: NEW,
                });
            }
        }
        let found = row_folding::commands_at_faults(&fixture.builder.entries);
        assert_eq!(Vec::from_iter(found), [(CLIENT, 1)]);
    });
}
