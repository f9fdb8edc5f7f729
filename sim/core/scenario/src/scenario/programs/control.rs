//! The record of a run whose program asks for its failovers at the control address.
//!
//! The timeline of such a run grows as it goes. The plan of its recording has all steps, so checks
//! and views read it like any other. The log is a result, and is kept with the observed run.

use std::ops::Range;

use rebound_engine::Time;
use rebound_server::valkey::NodeId;

use crate::scenario::Plan;

/// The requests of a run, and their outcomes.
#[derive(Clone, Debug, Default)]
pub struct ControlLog {
    pub tests: Vec<ControlledTest>,
    /// The times at which `RESET` emptied a healthy deployment.
    pub flushes: Vec<Time>,
    /// The errors with which commands were answered.
    pub refusals: Vec<String>,
    /// The arguments of `ATTACH`.
    pub attachments: Vec<String>,
    /// The lines that the program printed.
    pub output: Vec<String>,
    /// The time at which the program ended.
    pub exited_at: Option<Time>,
    /// The description of an exit that was no success.
    pub failure: Option<String>,
}

/// The part of a run up to a `RESET` or `TEST`, or up to the program's exit.
#[derive(Clone, Debug, Default)]
pub struct ControlledTest {
    pub name: Option<String>,
    /// The time of `TEARDOWN`, at which its body ended.
    pub teardown_at: Option<Time>,
    /// The time of that command or exit.
    pub ended_at: Option<Time>,
    /// The end of the repair that followed, or the reason why it failed.
    pub repair: Option<Result<Time, String>>,
    /// The argument of `FAILED`.
    pub failure: Option<String>,
    pub failovers: Vec<RequestedFailover>,
    /// The name of an armed failover that never fired, and the error.
    pub unfired: Option<(&'static str, String)>,
}

/// A failover that has begun.
#[derive(Clone, Debug)]
pub struct RequestedFailover {
    pub name: &'static str,
    pub description: String,
    pub began_at: Time,
    pub primary: NodeId,
    pub target: FailoverTarget,
    pub moves_primary: bool,
    /// The end of a fault whose length is arbitrary.
    pub fault_ends_at: Option<Time>,
    /// The start of the repair, which ends any fault.
    pub repaired_at: Option<Time>,
    /// The longest period in which no client could have written to the shard.
    pub downtime: Option<Range<Time>>,
    /// `None` while the servers are recovering, and otherwise the reason why they did not.
    pub recovery: Option<Result<(), String>>,
    /// True if the servers were still recovering at `TEARDOWN`.
    pub is_open_at_teardown: bool,
}

/// The source of a failover's shard.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum FailoverTarget {
    Key,
    MatchingRequest,
    /// The program named none, so it is the shard of its latest request.
    Default,
}

impl Plan {
    /// Adds the steps of `grown` to the plan of a recording, whose phases end at `end`.
    pub fn set_requested_steps(&mut self, grown: &Plan, end: Time) {
        self.timeline.clone_from(&grown.timeline);
        self.real.commands.clone_from(&grown.real.commands);
        self.limits.heal_at = self.limits.heal_at.min(end);
        self.limits.load_until = self.limits.load_until.min(end);
    }
}
