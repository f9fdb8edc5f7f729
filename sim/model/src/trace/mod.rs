//! The trace: what happened in a run, as a stream of small records that is hashed as it flows.

mod event;
mod hash;

use rebound_engine::Time;
use rebound_net::HostId;
use rebound_scenario::results::Finding;
use rebound_server::valkey::Message;

pub use event::{Event, FaultKind, Record};
pub use hash::TraceHash;

/// A message of a run that begins its way.
pub type Sending = rebound_net::Sending<Message>;

/// What a [`Sink`] wants to know of. It is asked once in each run.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Wants {
    /// Nothing, which costs nothing.
    Nothing,
    /// Records.
    Records,
    /// Records, and messages when they are sent. These are no records, and not in the trace's hash:
    /// all that arrives is.
    Sendings,
}

/// Receives the records of a run.
pub trait Sink {
    /// What it wants to know of.
    fn wants(&self) -> Wants {
        Wants::Records
    }

    /// How many findings of one cause the report is to have in words; all are counted.
    fn findings(&self) -> u64 {
        Finding::KEPT_PER_CAUSE
    }

    /// Takes note of `record`.
    fn record(&mut self, record: &Record);

    /// Takes note of a message that is sent, if it wants to.
    fn sent(&mut self, _: &Sending) {}

    /// Receives a line of a real server's log. The line is raw text from the server.
    fn log(&mut self, _at: Time, _host: HostId, _line: &str) {}
}

/// A run's sink, and what it wants. The model is compiled for all sinks at once.
pub(crate) struct Listener<'a> {
    sink: &'a mut dyn Sink,
    wants: Wants,
}

impl<'a> Listener<'a> {
    pub(crate) fn new(sink: &'a mut dyn Sink) -> Listener<'a> {
        let wants = sink.wants();
        Listener { sink, wants }
    }

    /// Whether it wants to know of anything.
    #[inline(always)]
    pub(crate) fn wants_records(&self) -> bool {
        self.wants != Wants::Nothing
    }

    /// Whether it wants to know of messages when they are sent.
    #[inline(always)]
    pub(crate) fn wants_sendings(&self) -> bool {
        self.wants == Wants::Sendings
    }

    #[inline(always)]
    pub(crate) fn record(&mut self, at: Time, event: &Event) {
        if self.wants_records() {
            self.pass(at, event);
        }
    }

    #[inline(never)]
    fn pass(&mut self, at: Time, event: &Event) {
        self.sink.record(&Record { at, event: *event });
    }

    pub(crate) fn log(&mut self, at: Time, host: HostId, line: &str) {
        if self.wants_records() {
            self.sink.log(at, host, line);
        }
    }

    pub(crate) fn sent(&mut self, sending: &Sending) {
        self.sink.sent(sending);
    }
}

/// Keeps nothing.
#[derive(Debug, Default)]
pub struct NoTrace;

impl Sink for NoTrace {
    fn wants(&self) -> Wants {
        Wants::Nothing
    }

    fn record(&mut self, _: &Record) {}
}

/// Keeps everything.
impl Sink for Vec<Record> {
    fn record(&mut self, record: &Record) {
        self.push(*record);
    }
}
