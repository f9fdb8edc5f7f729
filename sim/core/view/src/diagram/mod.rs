//! Sequence diagrams of a run.
//!
//! [`DiagramBuilder`] chooses the columns, arrows, notes and folds once, so the text, SVG and
//! Mermaid renderers show the same diagram.

mod builder;
mod columns;
mod kinds;
mod labels;
mod row_folding;
mod rows;
mod summaries;
#[cfg(test)]
mod tests;

use rebound_engine::Time;
use strum::IntoStaticStr;

pub use builder::DiagramBuilder;

/// A sequence diagram. Time runs downwards, row by row, and not to scale.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SequenceDiagram {
    /// The scenario, behaviour, seed and verdict.
    pub title: String,
    /// The participating hosts, from left to right.
    pub columns: Vec<DiagramLifeline>,
    /// The arrows, which rows refer to by index.
    pub arrows: Vec<Arrow>,
    /// The rows, in time order.
    pub rows: Vec<DiagramRow>,
    /// The number of rows dropped from the end by the row limit.
    pub cut: u64,
}

/// The lifeline of one host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiagramLifeline {
    /// The host's name.
    pub name: String,
    /// Each status of the host with the row at which it starts. The first starts at row 0.
    pub lives: Vec<(usize, HostStatus)>,
}

/// The role or condition of a host, which decides how its lifeline is drawn.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum HostStatus {
    /// A client.
    Client,
    /// A Sentinel.
    Sentinel,
    /// A node that believes it is the primary.
    Primary,
    /// A node that believes it is a replica.
    Replica,
    /// A node whose process is stopped.
    Stopped,
    /// A node whose process or host is down.
    Down,
}

impl HostStatus {
    /// Returns a one-word label, or `None` for clients and Sentinels, whose status never changes.
    pub const fn name(self) -> Option<&'static str> {
        match self {
            HostStatus::Client | HostStatus::Sentinel => None,
            HostStatus::Primary => Some("primary"),
            HostStatus::Replica => Some("replica"),
            HostStatus::Stopped => Some("stopped"),
            HostStatus::Down => Some("down"),
        }
    }
}

/// One row of a diagram.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiagramRow {
    /// The virtual time of the row.
    pub at: Time,
    /// The row's content.
    pub what: DiagramRowContent,
}

/// The content of a [`DiagramRow`]. Arrows are indices into [`SequenceDiagram::arrows`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiagramRowContent {
    /// An arrow that starts and ends in this row.
    Arrow(usize),
    /// The start of an arrow that ends in a later row.
    Departs(usize),
    /// The end of an arrow that started in an earlier row, or before the first row.
    Arrives(usize),
    /// A note on a lifeline or across the diagram.
    Note(Note),
    /// A summary of omitted rows.
    Fold(FoldedDiagramRows),
}

/// A message or a connection attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Arrow {
    /// The sender's column.
    pub from: usize,
    /// The receiver's column.
    pub to: usize,
    /// The send time.
    pub sent: Time,
    /// The delivery outcome.
    pub fate: ArrowOutcome,
    /// A label of at most `Arrow::LABEL` characters.
    pub label: String,
    /// The full description.
    pub detail: String,
    /// The kind of message, for styling.
    pub look: ArrowStyle,
    /// The number of the client's command to which the message belongs, if any.
    pub command: Option<u32>,
}

impl Arrow {
    /// The maximum length of a label, in characters.
    pub(crate) const LABEL: usize = 24;
}

/// The delivery outcome of a message.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ArrowOutcome {
    /// The message arrived at this time.
    Arrived(Time),
    /// The message was lost with its connection or its receiver, or the network lost this
    /// transmission of it.
    Lost,
    /// The message was still in flight when the run ended.
    UnderWay,
}

/// The kind of an arrow, which decides how it is drawn.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum ArrowStyle {
    /// A request.
    Request,
    /// A successful reply.
    Reply,
    /// An error reply.
    Error,
    /// A redirect.
    Redirect,
    /// A redirect to a node that has already redirected the command.
    Bounce,
    /// Replication handshake, hand-over or election traffic between nodes.
    Handshake,
    /// A connection attempt.
    Connect,
}

impl ArrowStyle {
    /// Returns `true` for every kind of reply.
    pub const fn answers(self) -> bool {
        match self {
            ArrowStyle::Reply | ArrowStyle::Error | ArrowStyle::Redirect | ArrowStyle::Bounce => {
                true
            }
            ArrowStyle::Request | ArrowStyle::Handshake | ArrowStyle::Connect => false,
        }
    }
}

/// An event on one lifeline, or a remark about the whole run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Note {
    /// The host's column, or `None` if the note spans the diagram.
    pub column: Option<usize>,
    /// A short label.
    pub label: String,
    /// The full description.
    pub detail: String,
    /// The kind of event, for styling.
    pub look: NoteStyle,
}

/// The kind of a note, which decides how it is drawn.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum NoteStyle {
    /// A change of role, link or failover state, or a cluster event.
    State,
    /// An action of the operator or a Sentinel.
    Operator,
    /// A fault begins.
    Fault,
    /// A fault ends.
    Healed,
    /// Commands are postponed or released.
    Held,
    /// A failover succeeds, or a delayed command is served.
    Good,
    /// A command, connection or failover fails.
    Bad,
    /// A finding of a check.
    Finding,
}

/// One row that stands for many similar ones.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FoldedDiagramRows {
    /// The columns involved, in ascending order.
    pub columns: Vec<usize>,
    /// A summary of the omitted rows.
    pub label: String,
    /// The time of the last omitted row.
    pub until: Time,
    /// `true` if the omitted rows are all bounces.
    pub bounces: bool,
}
