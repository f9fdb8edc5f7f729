//! A deterministic discrete-event engine: virtual time, randomness, the event queue and the loop.
//! It knows nothing about Valkey or networks.
//!
//! A [`SimulatedSystem`] handles events and schedules further ones on its [`Scheduler`]. Time is counted in
//! nanoseconds. Events at equal times run in the order in which they were scheduled, or in a seeded
//! order (see [`TieBreak`]). All randomness comes from the named streams of the scheduler's
//! [`RandomChooser`]. The same seed therefore gives the same run on any machine, and an extra draw on one
//! stream changes no value on another.
//!
//! # Example
//! `cargo run -p rebound-engine --example ping`:
//! ```
#![doc = include_str!("../examples/ping.rs")]
//! ```

mod arena;
mod choice;
mod choice_overrides;
mod chooser;
mod distribution;
mod event_loop;
mod hashed;
pub mod memory;
mod normal_quantiles;
mod packed;
mod positional;
pub mod prefetch;
mod probability;
mod queue;
mod replay;
mod sort;
mod survey;
mod time;

pub use arena::{ListArena, ListIndex, ListNode};
pub use choice::{
    ChoiceTail, ChoiceValue, RandomChoiceName, RandomChoicePurpose, RecordedChoice, Schedule,
};
pub use choice_overrides::{ChoiceOverride, ChosenValue};
pub use chooser::{RandomChooser, RandomStreamName, StreamId};
pub use distribution::{Distribution, QuantileTable};
pub use event_loop::{PostFaultPhase, RunLimits, Scheduler, SimulatedSystem, StopReason, TieBreak};
pub use hashed::{Bytes as HashedBytes, Draw as HashedDraw, MAX_RECORD_BYTES, TraceHashable};
pub use packed::PackedRows;
pub use positional::LegacyScheduleStream;
pub use probability::Probability;
pub use queue::EventQueue;
pub use replay::{DefaultChoice, ReplayFallback};
pub use sort::CompactSort;
pub use survey::{SurveyScope, SurveyedChoice};
pub use time::{Duration, Time};
