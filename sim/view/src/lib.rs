//! Views of a simulated run, built from its trace.
//!
//! [`RunState`] replays trace records into the state of every node and client. On top of it:
//!
//! - [`Story`] and [`StorySink`] describe the run event by event in English.
//! - [`diagram`] builds a sequence diagram.
//! - [`TimelineBuilder`] builds the data of the HTML report's timeline.
//! - [`StateReport`] is a snapshot of all hosts at one instant.
//!
//! For a cluster of more than 16 nodes, views show the shards in a [`ClusterFocus`] and summarize
//! the others.

mod choice;
mod compat;
pub mod diagram;
mod flagged;
mod focus;
mod format;
mod large_cluster;
mod run;
mod story;
mod timeline;

pub use choice::describe_choice;
pub use flagged::first_flagged;
pub use focus::ClusterFocus;
pub use format::{count, grouped, join_or_count};
pub use large_cluster::is_routine_bus_event;
pub use run::{
    ChangedHost, ClientState, ClientView, CommandState, CommandView, FaultState, Hop, NodeState,
    NodeView, RoleStatus, RunState, StateReport,
};
pub use story::{
    FocusedStory, LineSink, Story, StoryFilter, StoryKind, StoryLine, StorySink, render_line,
};
pub use timeline::{
    EventColumns, EventSummary, MessageClass, RunDivergence, StateBandKind, StateColumns,
    TextTable, TimeWindow, Timeline, TimelineBuilder, TimelineLane, TimelineLaneKind,
    TimelineStateBand, UndeliveredMessage,
};

#[doc(hidden)]
pub use crate::compat::root::*;
