//! Options that select which real server binaries a simulation runs, and how it runs them.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use derive_more::Display;
use rebound_engine::Time;
use rebound_formats::script_folder::ScriptFolder;
use rebound_sim::scenario::shell_word;
use xxhash_rust::xxh3::xxh3_64;

use crate::coverage::WatchedLines;
use crate::programs::ProgramCommand;

/// The binaries of a run.
///
/// A program is a path, or a bare name that is looked up in `PATH`. It may be a wrapper script.
#[derive(Clone, Debug)]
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
    /// The scripts of all nodes, at most one of each kind.
    pub scripts: Vec<NodeScript>,
    /// The containers of a deployment, which run in place of `scripts`.
    pub script_folder: Option<Arc<ScriptFolder>>,
    /// The options that pass variables to the scripts, as replay commands print them.
    pub script_variable_options: Vec<String>,
    /// The modules of every node: each a path, which arguments may follow.
    pub modules: Vec<String>,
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
            scripts: Vec::new(),
            script_folder: None,
            script_variable_options: Vec::new(),
            modules: Vec::new(),
        }
    }
}

/// The occasion on which a [`NodeScript`] runs.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Display)]
pub enum NodeScriptKind {
    /// Each start of a node. The script executes the server.
    #[display("start script")]
    Start,
    /// Each `terminate` of a node, before the server gets `SIGTERM`.
    #[display("pre-stop script")]
    PreStop,
}

impl NodeScriptKind {
    /// Returns the name of its command-line option, without the dashes in front.
    pub const fn option_name(self) -> &'static str {
        match self {
            NodeScriptKind::Start => "start-script",
            NodeScriptKind::PreStop => "pre-stop-script",
        }
    }
}

/// A program of the user that runs on each node's host.
#[derive(Clone, Debug)]
pub struct NodeScript {
    pub(crate) kind: NodeScriptKind,
    text: String,
    pub(crate) command: ProgramCommand,
}

impl NodeScript {
    /// Creates a script. `text` is the command as replay commands will print it.
    pub fn new(kind: NodeScriptKind, text: &str, command: ProgramCommand) -> NodeScript {
        let text = text.to_owned();
        NodeScript {
            kind,
            text,
            command,
        }
    }

    /// Returns a label such as `start-script@5f3a09c1`, whose hash covers the arguments and the files
    /// that they name.
    pub(crate) fn label(&self) -> String {
        let mut identity = self.command.hash().into_bytes();
        for argument in &self.command.arguments()[1..] {
            identity.push(0);
            identity.extend(argument.as_encoded_bytes());
        }
        format!(
            "{}@{:08x}",
            self.kind.option_name(),
            xxh3_64(&identity) >> 32
        )
    }

    /// Returns the shell words that select this script.
    pub(crate) fn option(&self) -> String {
        format!("--{} {}", self.kind.option_name(), shell_word(&self.text))
    }
}

/// Receives the name and the real process ID of each running server. Virtual time stands still
/// until it returns.
type BreakpointCallback = dyn Fn(&[(String, i32)]) + Send + Sync;

/// A virtual instant at which a run stops so that a debugger can attach.
#[derive(Clone)]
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
