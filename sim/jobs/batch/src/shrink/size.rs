//! The size of a run in clients, nodes, steps and events, which `rebound shrink` minimises.

use rebound_sim::results::RunReport;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::candidate::{ShrinkCandidate, list};

/// The size of a run.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ShrinkSizeMetrics {
    /// The number of clients.
    pub clients: u64,
    /// The number of servers.
    pub nodes: u64,
    /// The number of timeline steps and possible faults.
    pub steps: u64,
    /// The number of random choices that differ from their default.
    pub choices: u64,
    /// The number of commands that clients issue.
    pub commands: u64,
    /// The number of simulation events.
    pub events: u64,
}

/// Returns the size of a candidate, given its report.
pub(super) fn candidate_size(run: &ShrinkCandidate, report: &RunReport) -> ShrinkSizeMetrics {
    let scenario = &run.scenario;
    let faults = list(&scenario["faults"], "may");
    ShrinkSizeMetrics {
        clients: report.clients.total,
        nodes: list(scenario, "nodes").len() as u64,
        steps: (list(scenario, "timeline").len() + faults.len()) as u64,
        choices: run.choices.choices.len() as u64,
        commands: report.commands.issued,
        events: report.events,
    }
}
