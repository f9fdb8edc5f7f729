//! The events of a run, and the [`Sink`] that receives them.

mod annotation;
mod error_texts;
mod exchange;
mod failure;
mod record;

pub use failure::FailureKind;
use std::collections::{BTreeMap, BTreeSet};

use rebound_client::{ClientId, ConnSlot, PendingCommandInfo};
use rebound_engine::{Duration, Time};
use rebound_net::HostId;
use rebound_scenario::results::{Cause, Finding, Margin, ReadOrWrite, TimeBins};
use rebound_server::valkey::{Message, NodeId};

pub use annotation::{Annotation, DnsAnswer};
pub use error_texts::ErrorTexts;
pub use exchange::{CommandExchange, ExchangeOutcome, RecordedReply, ReplicatedCommand};
pub use record::{Event, FaultKind, Record};

/// The lost writes of a run, counted by the time of their acknowledgement.
pub type LostWritesByTime = TimeBins<256>;

/// A message at the moment when it is sent.
pub type OutgoingMessage = rebound_net::OutgoingMessage<Message>;

/// The level of detail that a [`Sink`] receives. It is read once per run.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TraceLevel {
    /// No records. Tracing then costs nothing.
    Nothing,
    /// All records.
    Records,
    /// All records, and each message when it is sent. Sends are not part of the trace hash, which
    /// covers deliveries.
    Sendings,
}

/// The parts of real servers that one run has used.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServerCoverage {
    /// The IDs of the watched source lines that it has reached.
    pub lines: BTreeSet<u32>,
    /// The commands of the operator and of `exercise`, in the order in which they were sent.
    pub exchanges: Vec<CommandExchange>,
    /// The replication streams of a run with such commands, by primary and replica.
    pub streams: BTreeMap<(HostId, HostId), Vec<ReplicatedCommand>>,
    /// The server's write commands in upper case, each with whether `exercise` has run it without
    /// an error. Empty if the scenario has no such step.
    pub write_commands: BTreeMap<String, bool>,
    /// The last turn in which each changed line ran, by its ID. Empty unless the plan asks for it.
    pub last_hits: BTreeMap<u32, (Time, HostId)>,
    /// The causes that only some runs can show, and that this run was judged for.
    pub judged_causes: BTreeSet<Cause>,
}

/// A period in which a client's reads or writes went unserved.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct ClientOutage {
    /// The client.
    pub client: ClientId,
    /// The kind of commands.
    pub kind: ReadOrWrite,
    /// The node that owned the commands' shard at the start of the run, if that is known.
    pub shard: Option<NodeId>,
    /// The time at which the first unserved command was issued.
    pub since: Time,
    /// The time at which a command was served again, or else the end of the run.
    pub until: Time,
    /// `false` if no command was served again.
    pub has_ended: bool,
    /// `true` if it concerns only the blocking pops or the subscriptions of a real client.
    pub of_consumer: bool,
    /// The number of a real client's command, if it concerns only the requests with that pattern.
    pub only_like: Option<u32>,
    /// `true` if its commands need a primary only because they are transactions, which write nothing.
    pub only_reads: bool,
    /// The last time at which any shard served a real client, if the others have stopped too.
    pub last_served_at: Option<Time>,
    /// The start and the end of a long pause between a real client's last failure and its next
    /// command, if the run does not show whether the client had anything to send in it.
    pub pause: Option<(Time, Time)>,
    /// The time after `until` that an [outage](Sink::outages) leaves out.
    pub silence: Option<TrailingSilence>,
}

/// The time after an outage in which a modelled client had nothing of its kind to send.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct TrailingSilence {
    pub until: Time,
    /// True if a served command ended it, and false if the end of the run did.
    pub is_served: bool,
}

impl ClientOutage {
    /// The longest pause between a modelled client's commands that counts as part of an
    /// [outage](Sink::outages). A longer one measures the workload, not the failover.
    pub const LONGEST_SILENCE: Duration = Duration::secs(1);

    /// Describes an outage.
    pub fn new(
        client: ClientId,
        kind: ReadOrWrite,
        shard: Option<NodeId>,
        [since, until]: [Time; 2],
        has_ended: bool,
    ) -> ClientOutage {
        ClientOutage {
            client,
            kind,
            shard,
            since,
            until,
            has_ended,
            of_consumer: false,
            only_like: None,
            only_reads: false,
            last_served_at: None,
            pause: None,
            silence: None,
        }
    }

    /// Returns whether reports count it among the outages of writes.
    pub fn is_of_writes(&self) -> bool {
        self.kind == ReadOrWrite::Write && !self.only_reads
    }

    pub fn length(&self) -> Duration {
        self.until.since(self.since)
    }

    /// Returns whether its client never recovered.
    pub fn is_without_recovery(&self) -> bool {
        Self::lacks_recovery(self.has_ended, self.length())
    }

    /// A command that fails just before the end begins an outage that nothing can end, so a short
    /// one proves nothing.
    pub(crate) fn lacks_recovery(has_ended: bool, length: Duration) -> bool {
        !has_ended && length > Margin::OUTAGE_NOISE
    }

    /// Returns the period until the client was next served, or else until the end of the run.
    pub fn including_silence(&self) -> ClientOutage {
        let Some(silence) = self.silence else {
            return *self;
        };
        ClientOutage {
            until: silence.until,
            has_ended: silence.is_served,
            silence: None,
            ..*self
        }
    }
}

/// Receives the records of a run.
pub trait Sink {
    /// Returns the level of detail to receive.
    fn wants(&self) -> TraceLevel {
        TraceLevel::Records
    }

    /// Returns how many findings per cause the report keeps in full. All findings are counted.
    fn findings(&self) -> u64 {
        Finding::KEPT_PER_CAUSE
    }

    /// Receives one record.
    fn record(&mut self, record: &Record);

    /// Receives a message as it is sent, at the level [`TraceLevel::Sendings`].
    fn sent(&mut self, _: &OutgoingMessage) {}

    /// Receives a line of a real server's log, as raw text. For the host of a program, the line says
    /// what the program does, such as `prints: done`.
    fn log(&mut self, _at: Time, _host: HostId, _line: &str) {}

    /// Receives a fact about a host for which [`Event`] has no variant.
    fn annotate(&mut self, _at: Time, _host: HostId, _annotation: &Annotation) {}

    /// Receives the real client's connection whose dial, or its outcome, is the next record.
    fn external_connection(&mut self, _slot: ConnSlot) {}

    /// Returns the bytes that the sink charges to the run's memory budget.
    fn memory(&self) -> u64 {
        0
    }

    /// Receives the index of a timeline step when it is due.
    fn step(&mut self, _at: Time, _index: usize) {}

    /// Receives the coverage of a run on real servers, once at its end and at every level of detail.
    fn server_coverage(&mut self, _: &ServerCoverage) {}

    /// Receives a modelled client's open commands after each of its inputs, at the level
    /// [`TraceLevel::Records`].
    fn open_commands(
        &mut self,
        _at: Time,
        _client: ClientId,
        _commands: &mut dyn Iterator<Item = PendingCommandInfo>,
    ) {
    }

    /// Receives the number of lost writes by the time of their acknowledgement, once at the end of
    /// a run and at every level of detail.
    fn lost_writes(&mut self, _: &LostWritesByTime) {}

    /// Receives the outages, once at the end of a run and at every level of detail. A modelled
    /// client has its longest outage that ended and its longest that did not, for each kind. A real
    /// client has every outage of a second or more.
    fn outages(&mut self, _: &mut dyn Iterator<Item = ClientOutage>) {}

    /// Receives the final checks' additions to [`ServerCoverage::judged_causes`].
    fn judged_causes(&mut self, _: &[Cause]) {}
}

/// A sink that discards the trace.
#[derive(Debug, Default)]
pub struct NoTrace;

impl Sink for NoTrace {
    fn wants(&self) -> TraceLevel {
        TraceLevel::Nothing
    }

    fn record(&mut self, _: &Record) {}
}

/// Collects the whole trace.
impl Sink for Vec<Record> {
    fn record(&mut self, record: &Record) {
        self.push(*record);
    }
}
