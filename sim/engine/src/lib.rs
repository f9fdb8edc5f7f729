//! A deterministic discrete-event engine: virtual time, randomness, the event queue and the loop.
//! It knows nothing about Valkey or networks.
//!
//! A [`World`] handles events and schedules further ones on its [`Scheduler`]. Time is counted in
//! nanoseconds. Events at equal times run in the order in which they were scheduled, or in a seeded
//! order (see [`TieBreak`]). All randomness comes from the named streams of the scheduler's
//! [`Chooser`]. The same seed therefore gives the same run on any machine, and an extra draw on one
//! stream changes no value on another.
#![doc = include_str!("../examples/ping.rs")]
//! ```

mod choice;
mod chooser;
mod distribution;
mod event_loop;
mod hashed;
mod lookout;
pub mod memory;
mod named;
mod normal_quantiles;
mod odds;
mod pool;
mod positional;
pub mod prefetch;
mod queue;
mod time;

pub use choice::{Answer, ChoiceName, Decided, Schedule, Topic};
pub use chooser::{Chooser, StreamId, StreamName};
pub use distribution::{Distribution, Table};
pub use event_loop::{Agenda, Limits, Phase, Stop, TieBreak, World};
pub use hashed::{Bytes as HashedBytes, Draw as HashedDraw, Hashed, MOST_BYTES};
pub use named::{Calm, Unnamed};
pub use odds::Odds;
pub use pool::{Link, LinkId, Pool};
pub use positional::StreamValues;
pub use queue::Queue;
pub use time::{Duration, Time};
