//! Views of a simulated run, built from its trace.
//!
//! [`RunState`] replays trace records into the state of every node and client. On top of it:
//!
//! - [`Story`] and [`NarratingSink`] describe the run event by event in English.
//! - [`diagram`] builds a sequence diagram.
//! - [`TimelineBuilder`] builds the data of the HTML report's timeline.
//! - [`RunStateReport`] is a snapshot of all hosts at one instant.
//!
//! For a cluster of more than 16 nodes, views show the shards in a [`ClusterFocus`] and summarize
//! the others.

pub mod chart;
mod choice;
pub mod diagram;
mod flagged;
mod focus;
mod format;
pub mod journal;
mod large_cluster;
mod operator_log;
mod run;
mod story;
mod timeline;
mod wire;

pub use choice::{describe_choice, ordinal};
pub use flagged::main_finding;
pub use focus::ClusterFocus;
pub use format::{count, grouped, join_names, join_or_count, short_span};
pub use large_cluster::is_routine_bus_event;
pub use operator_log::OperatorCommandTracker;
pub use run::{
    ActiveFaultReport, ChangedHost, ClientStateReport, Hop, NodeStateReport, OpenCommandReport,
    ReplicationRoleState, RunState, RunStateReport, TrackedClientState, TrackedCommand,
    TrackedNodeState,
};
pub use story::{
    FocusedNarrator, NarratingSink, Story, StoryFilter, StoryKind, StoryLine, StoryLineOutput,
    render_line,
};
pub use timeline::{
    ColumnarEvents, ColumnarHostStates, RunDivergence, StateBandKind, TextTemplateTable,
    TimeWindow, Timeline, TimelineBuilder, TimelineEventClass, TimelineEventText, TimelineLane,
    TimelineLaneKind, TimelineStateBand, UndeliveredMessage,
};
pub use wire::ModelledWireRecorder;
