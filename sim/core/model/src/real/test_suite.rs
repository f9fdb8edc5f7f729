//! The traffic of a server's own test suite, in the form in which an audit compares and replays it.

use std::collections::{BTreeMap, BTreeSet};

use rebound_scenario::results::Cause;
use serde::{Deserialize, Serialize};

use crate::trace::ReplicatedCommand;

/// The parameters of one run of a suite.
#[derive(Copy, Clone)]
pub struct SuiteRun<'a> {
    /// The suite's command line.
    pub command: &'a [String],
    /// Decides the schedule and all random values.
    pub seed: u64,
    /// Changes the servers' random values, process IDs and addresses, but not the schedule.
    pub salt: u64,
    /// The name of a test after which the run can end.
    pub last_test: Option<&'a str>,
    /// Returns whether the run should be abandoned.
    pub is_cancelled: &'a dyn Fn() -> bool,
}

/// The result of one run of a suite.
#[derive(Debug, Default)]
pub struct SuiteRecording {
    /// The tests, in the order in which they ended.
    pub tests: Vec<RecordedTest>,
    /// The number of servers that the suite started.
    pub servers: usize,
    /// The reason why the suite did not exit with code 0. Its subject is the suite.
    pub failure: Option<String>,
}

/// The activity of the servers from the end of the previous test to the end of this one.
#[derive(Debug, Default)]
pub struct RecordedTest {
    /// A name that no other test of the run has.
    pub name: String,
    /// The suite's own verdict.
    pub has_failed: bool,
    /// The replies, by a hash of the request and of the test's inputs before it.
    pub replies: BTreeMap<u64, SuiteReply>,
    /// The replication streams, by a hash of the link and of all inputs of the test.
    pub streams: BTreeMap<u64, Vec<ReplicatedCommand>>,
    /// The first explanation of each broken invariant.
    pub violations: BTreeMap<Cause, String>,
    /// The place at which each of those invariants was broken.
    pub places: BTreeMap<Cause, SuitePlace>,
    /// The IDs of the changed lines that ran.
    pub lines: BTreeSet<u32>,
    /// The first commands that a scenario can send too.
    pub commands: Vec<LearnedCommand>,
}

/// A position in a suite, as far as the suite has announced it.
#[derive(Clone, Debug, Default)]
pub struct SuitePlace {
    /// The file, by the suite's name for it.
    pub file: Option<String>,
    /// The test that had begun and not ended.
    pub test: Option<String>,
}

/// A request of a suite with its reply.
#[derive(Debug)]
pub struct SuiteReply {
    /// The name of the command, with its subcommand.
    pub name: String,
    /// The start of the request.
    pub request: Vec<u8>,
    /// The start of the reply.
    pub text: Vec<u8>,
    /// The whole reply, if it is a text with lines, as that of `INFO` or `CLIENT LIST` is.
    pub lines: Option<String>,
    /// A hash of the whole reply.
    pub digest: u64,
}

/// A command that a suite has sent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LearnedCommand {
    /// The number of its server in the suite's run.
    pub server: u32,
    /// The number of its connection in that run.
    pub connection: u32,
    /// The database that the connection had selected.
    pub database: u32,
    /// The milliseconds since the test's previous command.
    pub delay_ms: u32,
    /// Its name and its arguments.
    pub words: Vec<String>,
    /// The indices of the words that are keys.
    pub keys: Vec<usize>,
}
