//! A compact copy of everything that a run passes to its [`Sink`].
//!
//! A run with real clients is judged after it has ended, so its whole trace must be kept. Most
//! records differ from an earlier one only in their time and in one number, such as a request's
//! tag. The tape stores each such *shape* once, and about twelve bytes for each record.

use rebound_client::{ClientId, ConnSlot, PendingCommandInfo};
use rebound_engine::{MAX_RECORD_BYTES, PackedRows, Time, TraceHashable, memory};
use rebound_net::{HostId, TcpEvent};
use rebound_server::valkey::{Command, Message, Reply, Request, RequestTag, ServerEvent};
use xxhash_rust::xxh3::xxh3_64;

use super::{Annotation, Event, OutgoingMessage, Record, ServerCoverage, Sink, TraceLevel};

/// The size of the table of recent shapes. A miss only stores a shape a second time.
const CACHED_SHAPES: usize = 1 << 14;

/// The values of a row's first column.
const RECORD_ROW: u64 = 0;
const SENT_ROW: u64 = 1;

/// A call of the sink that carries no trace event.
#[derive(Debug)]
enum SinkCall {
    Log(Time, HostId, Box<str>),
    Annotation(Time, HostId, Box<Annotation>),
    Step(Time, usize),
    OpenCommands(Time, ClientId, Box<[PendingCommandInfo]>),
    ExternalConnection(ConnSlot),
    Coverage(Box<ServerCoverage>),
}

/// A sink that keeps its input, and can play it to other sinks.
#[derive(Debug)]
pub(crate) struct TraceTape {
    /// The kind of row, the shape, the time, the time in transit, and the shape's number.
    rows: PackedRows<5>,
    shapes: Vec<Event>,
    /// Indices into `shapes`, by hash.
    recent_shapes: Vec<u32>,
    /// Each with the number of rows that precede it.
    calls: Vec<(usize, SinkCall)>,
    /// The bytes that `calls` point to.
    boxed_bytes: usize,
    /// The hosts of programs. The traffic between them is not kept, because checks and views
    /// expect a server at one end of each connection.
    program_hosts: Vec<HostId>,
}

impl Default for TraceTape {
    fn default() -> TraceTape {
        TraceTape {
            rows: PackedRows::default(),
            shapes: Vec::new(),
            recent_shapes: vec![0; CACHED_SHAPES],
            calls: Vec::new(),
            boxed_bytes: 0,
            program_hosts: Vec::new(),
        }
    }
}

/// Replaces the number by which similar events differ, and returns the old one.
fn replace_number(event: &mut Event, new: u32) -> u32 {
    if let Event::Net(TcpEvent::Delivered { message, .. }) = event {
        replace_message_number(message, new)
    } else if let Event::Node(
        _,
        ServerEvent::Gate {
            number: Some(number),
            ..
        },
    ) = event
    {
        std::mem::replace(number, new)
    } else {
        0
    }
}

fn replace_message_number(message: &mut Message, new: u32) -> u32 {
    let (tag, call) = match message {
        Message::Bytes { sum, .. } => return std::mem::replace(sum, new),
        Message::Request(Request {
            tag,
            command: Command::Module(_, call),
        })
        | Message::Reply {
            tag,
            reply: Reply::Module(call),
        } => (tag, Some(call)),
        Message::Request(Request { tag, .. }) | Message::Reply { tag, .. } => (tag, None),
        Message::Stream(_) | Message::Snapshot(_) | Message::Bus(_) => return 0,
    };
    let Some(old) = tag.part_of() else { return 0 };
    *tag = RequestTag::command(new);
    // A real client's request is tagged with its ID, so the ID is stored relative to the tag.
    if let Some(call) = call {
        call.0 = call.0.wrapping_sub(old).wrapping_add(new);
    }
    old
}

impl TraceTape {
    pub(crate) fn new(program_hosts: Vec<HostId>) -> TraceTape {
        TraceTape {
            program_hosts,
            ..TraceTape::default()
        }
    }

    fn push_row(&mut self, kind: u64, at: Time, mut shape: Event) {
        let number = replace_number(&mut shape, 0);
        let mut in_transit = 0;
        if let Event::Net(TcpEvent::Delivered { sent_at, .. }) = &mut shape {
            in_transit = at.0.wrapping_sub(std::mem::take(sent_at).0);
        }
        let mut bytes = [0; MAX_RECORD_BYTES];
        let length = shape.put(&mut bytes, 0);
        let cached = &mut self.recent_shapes[xxh3_64(&bytes[..length]) as usize % CACHED_SHAPES];
        if self.shapes.get(*cached as usize) != Some(&shape) {
            *cached = self.shapes.len() as u32;
            self.shapes.push(shape);
        }
        self.rows
            .push([kind, (*cached).into(), at.0, in_transit, number.into()]);
    }

    fn push_call(&mut self, call: SinkCall) {
        self.calls.push((self.rows.len(), call));
    }

    /// Repeats every call on `sink`, whatever its [`TraceLevel`].
    pub(crate) fn play(&self, sink: &mut dyn Sink) {
        let mut calls = self.calls.iter().peekable();
        for (index, [kind, shape, at, in_transit, number]) in self.rows.iter_from(0).enumerate() {
            while let Some((_, call)) = calls.next_if(|(before, _)| *before == index) {
                call.repeat(sink);
            }

            let at = Time(at);
            let mut event = self.shapes[shape as usize];
            replace_number(&mut event, number as u32);
            // A send has the shape of its delivery. The row's kind tells them apart.
            if let Event::Net(TcpEvent::Delivered {
                conn,
                from,
                to,
                message,
                ref mut sent_at,
            }) = event
            {
                if kind == SENT_ROW {
                    sink.sent(&OutgoingMessage {
                        at,
                        conn,
                        from,
                        to,
                        message,
                    });
                    continue;
                }
                *sent_at = Time(at.0.wrapping_sub(in_transit));
            }
            sink.record(&Record { at, event });
        }

        for (_, call) in calls {
            call.repeat(sink);
        }
    }
}

impl SinkCall {
    fn repeat(&self, sink: &mut dyn Sink) {
        match self {
            SinkCall::Log(at, host, line) => sink.log(*at, *host, line),
            SinkCall::Annotation(at, host, annotation) => sink.annotate(*at, *host, annotation),
            SinkCall::Step(at, index) => sink.step(*at, *index),
            SinkCall::OpenCommands(at, client, commands) => {
                sink.open_commands(*at, *client, &mut commands.iter().copied());
            }
            SinkCall::ExternalConnection(slot) => sink.external_connection(*slot),
            SinkCall::Coverage(coverage) => sink.server_coverage(coverage),
        }
    }
}

impl Sink for TraceTape {
    fn wants(&self) -> TraceLevel {
        TraceLevel::Sendings
    }

    fn record(&mut self, record: &Record) {
        if let Event::Net(TcpEvent::Delivered { from, to, .. } | TcpEvent::Closed { from, to, .. }) =
            record.event
            && [from, to]
                .iter()
                .all(|host| self.program_hosts.contains(host))
        {
            return;
        }
        self.push_row(RECORD_ROW, record.at, record.event);
    }

    fn sent(&mut self, sending: &OutgoingMessage) {
        let OutgoingMessage {
            at,
            conn,
            from,
            to,
            message,
        } = *sending;
        // The message shares its shape with its delivery.
        let delivery = TcpEvent::Delivered {
            conn,
            from,
            to,
            message,
            sent_at: at,
        };
        self.push_row(SENT_ROW, at, Event::Net(delivery));
    }

    fn log(&mut self, at: Time, host: HostId, line: &str) {
        self.boxed_bytes += line.len();
        self.push_call(SinkCall::Log(at, host, line.into()));
    }

    fn annotate(&mut self, at: Time, host: HostId, annotation: &Annotation) {
        self.push_call(SinkCall::Annotation(at, host, Box::new(annotation.clone())));
    }

    fn step(&mut self, at: Time, index: usize) {
        self.push_call(SinkCall::Step(at, index));
    }

    fn server_coverage(&mut self, coverage: &ServerCoverage) {
        self.push_call(SinkCall::Coverage(Box::new(coverage.clone())));
    }

    fn open_commands(
        &mut self,
        at: Time,
        client: ClientId,
        commands: &mut dyn Iterator<Item = PendingCommandInfo>,
    ) {
        // Each input repeats all open commands, so a long queue would take quadratic space.
        const MAX_KEPT_COMMANDS: usize = 16;
        let commands: Box<[_]> = commands.take(MAX_KEPT_COMMANDS).collect();
        self.boxed_bytes += size_of_val(&*commands);
        self.push_call(SinkCall::OpenCommands(at, client, commands));
    }

    fn external_connection(&mut self, slot: ConnSlot) {
        self.push_call(SinkCall::ExternalConnection(slot));
    }

    fn memory(&self) -> u64 {
        self.rows.memory()
            + memory::of_list::<Event>(self.shapes.len())
            + memory::of_list::<(usize, SinkCall)>(self.calls.len())
            + self.boxed_bytes as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn any_records_are_played_back_unchanged(draws in prop::collection::vec(any::<u64>(), 200)) {
            let mut draws = draws.into_iter().cycle();
            let mut draw = |bound: u64| draws.next().unwrap() % bound;
            let records = (0..600).map(|_| Record { at: Time(draw(u64::MAX)), event: Event::any(&mut draw) });
            let (records, mut tape, mut played) = (Vec::from_iter(records), TraceTape::default(), Vec::new());
            records.iter().for_each(|record| tape.record(record));
            tape.play(&mut played);
            prop_assert_eq!(played, records);
        }
    }
}
