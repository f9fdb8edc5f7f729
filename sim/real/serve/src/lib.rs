//! Serves a scenario's simulated servers to real client libraries, over RESP on loopback ports
//! and in real time.
//!
//! ```text
//! sockets ─► steps ─► bridge ─► the model's network and servers ─► commands
//!              │         └────► observer ─► traffic ─► the model's checks
//!              └─► session file
//! ```
//!
//! The only nondeterministic input is the sequence of [`TimedClientSocketAction`]s, which is recorded.
//! Everything else follows from the seed, so a [`RealClientRecording`] gives the same replies in every replay.
//!
//! While a client runs, it is not known whether it will follow a redirect or give up. A passive
//! observer therefore records the facts, and the run is judged from them once it has ended.
//!
//! A [`ProgramSet`] takes its steps from programs that run in virtual time, instead of sockets.
//!
//! ```
//! use std::sync::Arc;
//! use rebound_serve::{Arg, ClientAction, RealClientRecording, SessionConfig, TimedClientSocketAction};
//!
//! let plan = rebound_sim::scenario::parse(r#"{"name": "one", "nodes": [{"name": "a"}]}"#, "one")?;
//! let version = plan.version;
//! let config = SessionConfig::new(Arc::new(plan), version, 1, None)?;
//! let actions = [
//!     ClientAction::Open { to: 0, port: 50_000 },
//!     ClientAction::Send { on: 0, words: vec![Arg::new("INCR"), Arg::new("visits")] },
//! ];
//! let steps = actions.map(|action| TimedClientSocketAction { at_ns: 0, action });
//! let (_, replies) = RealClientRecording::play(config, steps.into())?;
//! assert_eq!(replies[0], b":1\r\n");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod addresses;
mod bridge;
mod classify;
mod commands;
mod config;
mod control;
mod live;
mod observer;
mod programs;
mod report;
mod resp;
mod session;
mod step;
mod traffic;

pub use addresses::{NamedListenAddress, ServerAddresses};
pub use config::SessionConfig;
pub use live::{ServeOptions, ServeOutcome, SimServersOnLoopback};
pub use programs::ProgramSet;
pub use report::{RealClientStats, WireTrafficReport};
pub use resp::{Arg, RequestReader};
pub use session::{ClientRecordingFile, RealClientRecording};
pub use step::{ClientAction, ServeEndReason, TimedClientSocketAction};
