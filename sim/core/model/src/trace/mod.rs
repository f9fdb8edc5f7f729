//! The trace of a run: a stream of small events that is hashed as it is produced.

mod hash;
mod tape;

use rebound_client::{Client, ClientId, ConnSlot, PendingCommandInfo};
use rebound_engine::Time;
use rebound_net::HostId;

pub use hash::TraceHasher;
pub use rebound_diagnosis::events::{
    Annotation, CommandExchange, ExchangeOutcome, RecordedReply, ReplicatedCommand,
};
pub use rebound_diagnosis::events::{
    ClientOutage, Event, FaultKind, LostWritesByTime, NoTrace, OutgoingMessage, Record,
    ServerCoverage, Sink, TraceLevel,
};
pub(crate) use tape::TraceTape;

/// A sink with its cached [`TraceLevel`]. It is a trait object so that the world is compiled once.
pub(crate) struct SinkWithTraceLevel<'a> {
    sink: &'a mut dyn Sink,
    wants: TraceLevel,
}

impl<'a> SinkWithTraceLevel<'a> {
    pub(crate) fn new(sink: &'a mut dyn Sink) -> SinkWithTraceLevel<'a> {
        let wants = sink.wants();
        SinkWithTraceLevel { sink, wants }
    }

    #[inline]
    pub(crate) fn wants_records(&self) -> bool {
        self.wants != TraceLevel::Nothing
    }

    #[inline]
    pub(crate) fn wants_sendings(&self) -> bool {
        self.wants == TraceLevel::Sendings
    }

    #[inline]
    pub(crate) fn record(&mut self, at: Time, event: &Event) {
        if self.wants_records() {
            self.pass(at, event);
        }
    }

    #[inline(never)]
    fn pass(&mut self, at: Time, event: &Event) {
        self.sink.record(&Record { at, event: *event });
    }

    #[inline]
    pub(crate) fn open_commands(&mut self, at: Time, id: ClientId, client: &Client) {
        if self.wants_records() {
            self.pass_open_commands(at, id, client);
        }
    }

    #[inline(never)]
    fn pass_open_commands(&mut self, at: Time, id: ClientId, client: &Client) {
        self.sink.open_commands(at, id, &mut client.unfinished());
    }

    pub(crate) fn repeat_open_commands(
        &mut self,
        at: Time,
        id: ClientId,
        commands: &mut dyn Iterator<Item = PendingCommandInfo>,
    ) {
        if self.wants_records() {
            self.sink.open_commands(at, id, commands);
        }
    }

    pub(crate) fn external_connection(&mut self, slot: ConnSlot) {
        self.sink.external_connection(slot);
    }

    pub(crate) fn memory(&self) -> u64 {
        self.sink.memory()
    }

    pub(crate) fn annotate(&mut self, at: Time, host: HostId, annotation: &Annotation) {
        self.sink.annotate(at, host, annotation);
    }

    pub(crate) fn log(&mut self, at: Time, host: HostId, line: &str) {
        if self.wants_records() {
            self.sink.log(at, host, line);
        }
    }

    pub(crate) fn step(&mut self, at: Time, index: usize) {
        self.sink.step(at, index);
    }

    pub(crate) fn server_coverage(&mut self, coverage: &ServerCoverage) {
        self.sink.server_coverage(coverage);
    }

    pub(crate) fn sent(&mut self, sending: &OutgoingMessage) {
        self.sink.sent(sending);
    }
}
