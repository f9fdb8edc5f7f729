//! The trace of a run: a stream of small events that is hashed as it is produced.

mod hash;
mod tape;

use rebound_engine::Time;
use rebound_net::HostId;

pub use hash::TraceHasher;
pub use rebound_diagnosis::events::{
    Annotation, CommandExchange, ExchangeOutcome, RecordedReply, ReplicatedCommand,
};
pub use rebound_diagnosis::events::{
    ClientOutage, ErrorTexts, Event, FaultKind, LostWritesByTime, NoTrace, OutgoingMessage, Record,
    ServerCoverage, Sink, TraceLevel,
};
pub(crate) use tape::TraceTape;

/// A sink with its cached [`TraceLevel`]. It is a trait object so that the world is compiled once.
pub(crate) struct SinkWithTraceLevel<'a> {
    /// The sink itself, for the calls that it receives at every level.
    pub(crate) inner: &'a mut dyn Sink,
    wants: TraceLevel,
}

impl<'a> SinkWithTraceLevel<'a> {
    pub(crate) fn new(inner: &'a mut dyn Sink) -> SinkWithTraceLevel<'a> {
        let wants = inner.wants();
        SinkWithTraceLevel { inner, wants }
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

    #[cold]
    fn pass(&mut self, at: Time, event: &Event) {
        self.inner.record(&Record { at, event: *event });
    }

    pub(crate) fn log(&mut self, at: Time, host: HostId, line: &str) {
        if self.wants_records() {
            self.inner.log(at, host, line);
        }
    }
}
