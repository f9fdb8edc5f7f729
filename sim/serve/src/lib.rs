//! A scenario's servers for real client libraries: on loopback ports, in RESP, in real time.
//!
//! ```text
//! sockets ─► steps ─► bridge ─► the model's network and servers ─► commands
//!              │         └────► transcript ─► hindsight ─► the model's checks
//!              └─► session file
//! ```
//!
//! Only one thing is real, and it is recorded: when which [`Step`] came. All else follows from the
//! seed, so a [`Session`] gives the same replies whenever it is run again.
//!
//! That is how it is judged. While a client runs, nobody knows whether it will follow a redirect or
//! give up. Afterwards the transcript shows it, and the session is run once more with that
//! knowledge, as a run like any other.
//!
//! ```
//! use std::sync::Arc;
//! use rebound_serve::{Action, Session, Setting, Step, Word};
//!
//! let plan = rebound_sim::scenario::parse(r#"{"name": "one", "nodes": [{"name": "a"}]}"#, "one")?;
//! let behaviour = plan.behaviour;
//! let setting = Setting::new(Arc::new(plan), behaviour, 1, None)?;
//! let actions = [
//!     Action::Open { to: 0, port: 50_000 },
//!     Action::Send { on: 0, words: vec![Word::new("INCR"), Word::new("visits")] },
//! ];
//! let steps = actions.map(|action| Step { at_ns: 0, action });
//! let (_, replies) = Session::play(setting, steps.into())?;
//! assert_eq!(replies[0], b":1\r\n");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod bridge;
mod commands;
mod hindsight;
mod live;
mod report;
mod resp;
mod session;
mod setting;
mod step;
mod transcript;

pub use live::{Addresses, Listener, Options, Served, Server};
pub use report::{ClientReport, WireReport};
pub use resp::{Reader, Word};
pub use session::{Session, SessionFile};
pub use setting::Setting;
pub use step::{Action, End, Step};
