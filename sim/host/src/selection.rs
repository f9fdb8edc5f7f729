//! Options that select which real server binaries a simulation runs, and how it runs them.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use rebound_engine::Time;

use crate::coverage::WatchedLines;

/// The binaries of a run.
///
/// A program is a path, or a bare name that is looked up in `PATH`. It may be a wrapper script.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ServerBinarySelection {
    /// The program of every node and Sentinel without an override.
    pub default: PathBuf,
    /// Further programs for a scenario whose restarts name versions. If there are any, each process
    /// without an override runs the one of these and `default` that is nearest to its version.
    pub alternatives: Vec<PathBuf>,
    /// Other programs, each for a node's name, for `sentinel`, or for one such as `sentinel/0`.
    pub overrides: Vec<(String, PathBuf)>,
    /// The directory that receives each run's logs, in `SCENARIO-seed-N/NODE.log`.
    pub logs: Option<PathBuf>,
    /// Stops the first run that reaches its time.
    pub breakpoint: Option<DebuggerAttachPoint>,
    /// Receives warnings for the user.
    pub warn: fn(&str),
    /// The lines whose coverage each run measures, in the processes that run their binary.
    pub watched_lines: Option<Arc<WatchedLines>>,
}

impl ServerBinarySelection {
    /// Selects one program for all nodes and Sentinels.
    pub fn new(default: impl Into<PathBuf>) -> ServerBinarySelection {
        ServerBinarySelection {
            default: default.into(),
            alternatives: Vec::new(),
            overrides: Vec::new(),
            logs: None,
            breakpoint: None,
            warn: |_| {},
            watched_lines: None,
        }
    }
}

/// Receives the name and the real process ID of each running server. Virtual time stands still
/// until it returns.
type BreakpointCallback = dyn Fn(&[(String, i32)]) + Send + Sync;

/// A virtual instant at which a run stops so that a debugger can attach.
#[derive(Clone)]
#[non_exhaustive]
pub struct DebuggerAttachPoint {
    /// The instant.
    pub at: Time,
    /// Called at that instant. Afterwards the run has no real-time limits.
    pub on_stop: Arc<BreakpointCallback>,
}

impl DebuggerAttachPoint {
    /// Creates a breakpoint that calls `on_stop` with each server's name and real process ID.
    pub fn new(
        at: Time,
        on_stop: impl Fn(&[(String, i32)]) + Send + Sync + 'static,
    ) -> DebuggerAttachPoint {
        let on_stop = Arc::new(on_stop);
        DebuggerAttachPoint { at, on_stop }
    }
}

impl fmt::Debug for DebuggerAttachPoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (f.debug_struct("Breakpoint").field("at", &self.at)).finish_non_exhaustive()
    }
}
