//! A deterministic discrete-event engine: time, randomness, the queue and the loop. It does not
//! know about Valkey or networks.
//!
//! A [`World`] handles events and schedules further ones on its [`Agenda`]. Time is virtual and
//! counted in nanoseconds; events at equal times happen in the order in which they were scheduled
//! (or in an order that the seed decides, see [`TieBreak`]). All chance comes from the agenda's
//! [`Chooser`], on streams that have names, so that the same seed gives the same run on any
//! machine, and one more draw on one stream moves no answer on another.
//!
//! # Example
//! `cargo run -p rebound-engine --example ping`:
//! ```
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
