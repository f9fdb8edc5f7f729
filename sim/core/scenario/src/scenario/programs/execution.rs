//! The record of one execution of a program: the end of its output, and its failed children.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use rebound_engine::{Duration, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::journal::MachineJournal;
use super::waits::ConnectionWaits;

/// A program from one start to its end.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ProgramExecution {
    /// The number of lines that it printed to standard output and standard error.
    pub output_lines: u64,
    /// The last 20 of those lines, each cut to 300 characters.
    pub output_tail: Vec<String>,
    /// The last line that is not part of a stack trace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_message: Option<String>,
    /// The last line that names an error or an exception.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_error: Option<String>,
    /// The number of its child processes that failed.
    pub failed_children_total: u64,
    /// Up to 20 of their commands. Those that crashed or printed something come first.
    pub failed_children: Vec<FailedChild>,
    #[serde(skip)]
    pub dependencies: ProgramDependencies,
}

/// The files, libraries and addresses that a program has used, and its whole output. Reports do not store them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProgramDependencies {
    /// The user's files that it opened or executed.
    pub files: BTreeSet<PathBuf>,
    /// The values of `CLIENT SETINFO LIB-NAME`, each with its `LIB-VER`.
    pub libraries: BTreeMap<String, Option<String>>,
    /// One entry for each connection that blocked or stalled.
    pub waits: Vec<ConnectionWaits>,
    /// True if it dialled a port on `localhost` that always leads to the same server.
    pub dials_fixed_port: bool,
    pub dials_sentinel: bool,
    /// The longest time that TCP keepalive needs to notice a lost node, if each of its connections
    /// to a node has keepalive.
    pub slowest_keepalive: Option<Duration>,
    /// The warning about a TLS handshake that failed, if that server never served it afterwards.
    pub tls_obstacle: Option<String>,
    /// The same for a login.
    pub login_obstacle: Option<String>,
    /// The warning that it used both TLS and plain text.
    pub mixed_transports: Option<String>,
    pub printed: Arc<[PrintedLine]>,
    /// True if it appended more text to files than `printed` has.
    pub has_unread_log: bool,
    /// True if it was still running at the end of the scenario, and so got `SIGTERM`.
    pub has_outlived_scenario: bool,
    /// The events within its machine, if it starts its own servers and the run keeps them.
    pub journal: Option<Arc<MachineJournal>>,
}

/// A line of standard output, standard error or a log file, without secrets or colour codes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PrintedLine {
    pub at: Time,
    pub text: String,
}

/// The child processes with one command that ended with the same failing status.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FailedChild {
    /// The command. A process that was only forked has that of its parent.
    pub command: String,
    /// The exit code, unless a signal killed it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exit_code: Option<i32>,
    /// The signal that killed it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signal: Option<i32>,
    /// The number of such processes.
    pub count: u64,
    /// The virtual time at which the first one ended, in nanoseconds.
    pub first_at_ns: u64,
    /// The last message that one of them printed to the program's output.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_message: Option<String>,
}
