//! Line coverage of a server binary that has debug information.
//!
//! [`WatchedLines`] turns a diff, or the names of source files, into addresses from the binary's
//! line table. Each server process gets a breakpoint at those addresses and removes it at the first
//! hit. No virtual time passes meanwhile, so the trace is the same as without breakpoints. A run
//! passes its lines to [`Sink::server_coverage`](rebound_sim::trace::Sink::server_coverage).

mod arch;
mod diff;
mod error;
mod joins;
mod source_path;
mod watched;

pub use diff::ChangedLines;
pub use error::CoverageError;
pub use watched::{LineSelection, WatchedFile, WatchedLines};
