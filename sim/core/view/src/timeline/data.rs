//! The data types of the timeline chart in a run's HTML report.
//!
//! They are encoded for the scripts of a page from the same build. The format is not stable.

use serde::Serialize;

use super::templates::TextTemplateTable;
use crate::story::StoryKind;
use rebound_engine::Time;
use strum::VariantNames;

/// A run laid out for drawing. All times are nanoseconds of virtual time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Timeline {
    /// The end of the run.
    pub end: u64,
    /// The interval whose events are included. It ends early if the timeline is full.
    pub window: TimeWindow,
    /// Nodes, then clients, then Sentinels, then the operator.
    pub lanes: Vec<TimelineLane>,
    /// The names of event kinds, indexed by [`ColumnarEvents::kind`].
    pub kinds: Vec<&'static str>,
    /// The names of message classes, indexed by [`ColumnarEvents::class`].
    pub classes: &'static [&'static str],
    /// The text templates that events, states and bands refer to.
    pub texts: TextTemplateTable,
    /// All events in the window.
    #[serde(skip)]
    pub events: ColumnarEvents,
    /// The state of each host over time, as text.
    #[serde(skip)]
    pub states: ColumnarHostStates,
    /// The state intervals of nodes and Sentinels.
    pub bands: Vec<TimelineStateBand>,
    /// Messages that never arrived, and packets whose first transmission was lost.
    pub undelivered: Vec<UndeliveredMessage>,
    /// The findings, most important first.
    pub findings: Vec<TimelineFindingMarker>,
}

impl Timeline {
    /// Returns a line of JSON, followed by the columns in the order in which `decode.js` reads them.
    pub fn encode(&self) -> Vec<u8> {
        let Timeline { events, states, .. } = self;
        let mut bytes = serde_json::to_vec(self).expect("numbers and texts are JSON");
        bytes.push(b'\n');

        write_column(&mut bytes, &events.since_last, u64::from);
        write_column(&mut bytes, &events.kind, u64::from);
        write_column(&mut bytes, &events.class, |class| class as u64);
        write_column(&mut bytes, &events.lane, u64::from);
        write_column(&mut bytes, &events.other, u64::from);
        write_column(&mut bytes, &events.took, u64::from);
        write_column(&mut bytes, &events.progress, |progress| progress as u64);
        write_column(&mut bytes, &events.command, u64::from);
        write_column(&mut bytes, &events.decided, u64::from);
        write_column(&mut bytes, &events.hop, u64::from);
        write_column(&mut bytes, &events.sentence, u64::from);
        write_column(&mut bytes, &events.numbers, u64::from);

        write_column(&mut bytes, &states.lane, u64::from);
        write_column(&mut bytes, &states.after, u64::from);
        write_column(&mut bytes, &states.sentence, u64::from);
        write_column(&mut bytes, &states.numbers, u64::from);
        bytes
    }
}

/// Appends the length of `column` and its values, each in LEB128.
fn write_column<T: Copy>(bytes: &mut Vec<u8>, column: &[T], to_number: impl Fn(T) -> u64) {
    let numbers = column.iter().map(|value| to_number(*value));
    for mut number in std::iter::once(column.len() as u64).chain(numbers) {
        while number >= 0x80 {
            bytes.push(number as u8 | 0x80);
            number >>= 7;
        }
        bytes.push(number as u8);
    }
}

/// The position of a finding on the timeline.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TimelineFindingMarker {
    /// The time at which the finding is best seen.
    pub at: u64,
    /// The lane of the affected client, if there is one.
    pub lane: Option<u32>,
}

/// A half-open interval of virtual time, in nanoseconds.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TimeWindow {
    /// The inclusive start.
    pub from: u64,
    /// The exclusive end, or `None` for the rest of the run.
    pub until: Option<u64>,
}

impl TimeWindow {
    /// The whole run.
    pub const WHOLE: TimeWindow = TimeWindow {
        from: 0,
        until: None,
    };

    pub(super) fn contains(self, at: Time) -> bool {
        at.nanos() >= self.from && !self.is_over(at)
    }

    /// Returns whether the window has ended by `at`.
    pub fn is_over(self, at: Time) -> bool {
        self.until.is_some_and(|until| at.nanos() >= until)
    }
}

/// The horizontal track of one host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TimelineLane {
    /// The host's name.
    pub name: String,
    /// The host's kind.
    pub kind: TimelineLaneKind,
}

/// The kind of host that a lane shows.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum TimelineLaneKind {
    /// A server.
    Node,
    /// A client.
    Client,
    /// A Sentinel.
    Sentinel,
    /// The operator.
    Operator,
}

/// The class of a message, which decides how its arrow is drawn.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, VariantNames)]
#[repr(u8)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum TimelineEventClass {
    /// An event that is not a message.
    Point,
    /// A request of a client, Sentinel or the operator.
    Request,
    /// A successful reply to such a request.
    Reply,
    /// An error reply.
    Error,
    /// A redirect.
    Redirect,
    /// Messages of replication handshakes and hand-overs.
    Handshake,
    /// All other traffic between nodes.
    Replication,
}

/// The effect of an event on an application's command.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum CommandEventKind {
    /// Any event that neither issues nor ends a command.
    Other,
    /// The command is issued.
    Issued,
    /// A read command is served.
    Read,
    /// A write command is served.
    Written,
    /// The command fails.
    Failed,
}

/// Events in columnar form, in time order. Index `i` of each column describes event `i`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ColumnarEvents {
    /// The time, delta-encoded.
    pub since_last: Vec<u64>,
    /// The discriminant of the [`StoryKind`].
    pub kind: Vec<u8>,
    /// The message class.
    pub class: Vec<TimelineEventClass>,
    /// The host's lane. For a message, this is the receiver.
    pub lane: Vec<u32>,
    /// The other host's lane plus one, or zero if there is none. For a message, this is the sender.
    pub other: Vec<u32>,
    /// The latency of a message, or of a command that ends.
    pub took: Vec<u64>,
    /// The effect on a command.
    pub progress: Vec<CommandEventKind>,
    /// The command number plus one, or zero if the event is not about a command.
    pub command: Vec<u64>,
    /// The distance in rows back to the gate decision or redirect that caused the event, or zero if
    /// it is unknown.
    pub decided: Vec<u32>,
    /// For a redirect and the hop that follows it: `2 * hop number`, plus one for a bounce.
    /// Otherwise zero.
    pub hop: Vec<u64>,
    /// The index of the text template.
    pub sentence: Vec<u32>,
    /// The numbers that fill the templates of all events, concatenated.
    pub numbers: Vec<u64>,
    last_at: u64,
}

/// One event, before it is split into columns.
pub(super) struct TimelineEventRow {
    pub at: u64,
    pub kind: StoryKind,
    pub class: TimelineEventClass,
    pub lane: u32,
    pub other: Option<u32>,
    pub took: u64,
    pub progress: CommandEventKind,
    pub command: Option<u32>,
    pub decided_by: Option<u32>,
    pub sentence: u32,
}

impl ColumnarEvents {
    /// Returns the number of events.
    #[allow(clippy::len_without_is_empty)] // no caller needs it
    pub fn len(&self) -> u32 {
        self.kind.len() as u32
    }

    pub(super) fn push(&mut self, row: TimelineEventRow) {
        let index = self.len();
        self.since_last.push(row.at - self.last_at);
        self.last_at = row.at;
        self.kind.push(row.kind as u8);
        self.class.push(row.class);
        self.lane.push(row.lane);
        self.other.push(row.other.map_or(0, |lane| lane + 1));
        self.took.push(row.took);
        self.progress.push(row.progress);
        self.command
            .push(row.command.map_or(0, |command| u64::from(command) + 1));
        self.decided.push(row.decided_by.map_or(0, |by| index - by));
        self.hop.push(0);
        self.sentence.push(row.sentence);
    }

    pub(super) fn mark_hop(&mut self, row: u32, hops: u32, bounce: bool) {
        self.hop[row as usize] = u64::from(hops) * 2 + u64::from(bounce);
    }
}

/// Host states in columnar form, ordered by their start.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ColumnarHostStates {
    /// The host's lane.
    pub lane: Vec<u32>,
    /// The number of events before the state begins, delta-encoded.
    pub after: Vec<u32>,
    /// The index of the text template.
    pub sentence: Vec<u32>,
    /// The numbers that fill the templates of all states, concatenated.
    pub numbers: Vec<u64>,
    last_after: u32,
}

impl ColumnarHostStates {
    pub(super) fn push(&mut self, lane: u32, after: u32, sentence: u32) {
        self.lane.push(lane);
        self.after.push(after - self.last_after);
        self.last_after = after;
        self.sentence.push(sentence);
    }
}

/// An interval during which a node or Sentinel is in one state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TimelineStateBand {
    /// The host's lane.
    pub lane: u32,
    /// The state.
    pub kind: StateBandKind,
    /// The start, in nanoseconds.
    pub from: u64,
    /// The end, in nanoseconds.
    pub until: u64,
    /// The index of the label in the [`TextTemplateTable`]. It has no placeholders.
    pub text: u32,
}

/// The state that a [`TimelineStateBand`] shows.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum StateBandKind {
    /// A primary.
    Primary,
    /// A primary that considers its cluster down and answers `-CLUSTERDOWN`.
    PrimaryDown,
    /// A replica whose link is up.
    Replica,
    /// A replica whose link is down.
    LinkDown,
    /// A replica in a full resync.
    Synchronizing,
    /// The process or its host is down.
    Absent,
    /// `FAILOVER_WAIT_FOR_SYNC`: writes are paused.
    WaitingForSync,
    /// `FAILOVER_IN_PROGRESS`: the node has demoted itself, and writes are paused.
    InProgress,
    /// A manual failover of the cluster pauses writes.
    ManualFailover,
    /// An election is scheduled or running.
    Election,
    /// Another node accepts writes to the same data.
    TwoPrimaries,
    /// Other nodes mark the node `PFAIL` or `FAIL`.
    Doubted,
    /// A Sentinel considers other hosts down.
    SeesDown,
    /// The node holds postponed commands.
    Holding,
    /// A fault is active.
    Fault,
}

/// A message that never arrived.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct UndeliveredMessage {
    /// The send time, in nanoseconds.
    pub at: u64,
    /// The sender's lane.
    pub from: u32,
    /// The receiver's lane.
    pub to: u32,
    /// The message class.
    pub class: TimelineEventClass,
    /// `true` if the message was lost, `false` if it was in flight when the run ended.
    pub lost: bool,
    /// The index of the description in the [`TextTemplateTable`]. It has no placeholders.
    pub text: u32,
}
