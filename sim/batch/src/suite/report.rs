//! The result of `rebound test`.

use std::collections::BTreeMap;

use rebound_sim::results::Verdict;
use rebound_sim::scenario::programs::ProgramReport;
use rebound_sim::scenario::programs::requests::RequestStage;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{DiscoveryMode, SuiteFailover};

/// The result of `rebound test --format json`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TestReport {
    /// Always `rebound.test/1`.
    pub schema: String,
    /// The model version.
    pub model: String,
    /// The worst verdict of any failover.
    pub verdict: Verdict,
    /// The kind of deployment.
    pub mode: DiscoveryMode,
    /// The build of the real servers, or the modelled version.
    pub behaviour: String,
    /// False if the servers were modelled.
    pub real_servers: bool,
    /// The seed of every run, as a decimal string.
    pub seed: String,
    /// The programs. Each was tested alone.
    pub programs: Vec<TestedProgram>,
}

/// The results of one program.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TestedProgram {
    /// Its name on the command line.
    pub name: String,
    /// Its command, and the warnings of its control run.
    pub program: ProgramReport,
    /// The kinds of request at which failovers are placed.
    pub requests: Vec<String>,
    /// The kinds that it sent only at its end, and at which none is placed.
    pub final_requests: Vec<String>,
    /// One entry for each failover.
    pub failovers: Vec<FailoverResult>,
}

/// The results of one program in all placements of one failover.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FailoverResult {
    /// The failover.
    pub failover: SuiteFailover,
    /// Flagged if there are failures. Otherwise inconclusive if there are doubts or no run was judged.
    pub verdict: Verdict,
    /// The number of possible placements.
    pub placements: u64,
    /// The number of placements that were run.
    pub runs: u64,
    /// The worst value of each figure in the judged runs, if there are any.
    pub worst: Option<FailoverFigures>,
    /// The first failure of each kind.
    pub failures: Vec<TestFinding>,
    /// The first finding of each kind that may or may not be the program's fault.
    pub doubts: Vec<TestFinding>,
    /// The number of runs that could not test the program, by reason.
    pub not_judged: BTreeMap<String, u64>,
}

/// The harm of a failover, whoever caused it.
#[derive(Copy, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FailoverFigures {
    /// The longest outage.
    pub outage_ns: u64,
    /// The longest part of an outage in which a correct client would have been served. Null if a
    /// longer part has an unknown owner.
    pub client_outage_ns: Option<u64>,
    /// False if that outage lasted until the end of the run.
    pub recovered: bool,
    /// Failed calls. Null, which means unknown, unless the program writes `REBOUND_CALLS`.
    pub failed_calls: Option<u64>,
    /// Acknowledged writes that were lost. Null if the run could not be judged for that.
    pub lost_writes: Option<u64>,
    /// Commands that changed the data twice. Null if the traffic does not show it.
    pub duplicates: Option<u64>,
    /// Redirects back to a node that had already redirected the command.
    pub bounces: u64,
}

/// A finding or an exceeded limit, with the run that shows it.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TestFinding {
    /// The name of the check, `stopped-early`, or the option of a limit.
    pub check: String,
    /// The affected request, or else the one at which the failover was placed.
    pub request: String,
    /// The explanation.
    pub why: String,
    /// The kind of request at which the failover was placed.
    pub placed_at: String,
    /// The stage of that request.
    pub stage: RequestStage,
    /// The run's scenario.
    pub scenario: Value,
    /// The file in which that is saved.
    pub file: String,
    /// The command that replays the run.
    pub replay: String,
    /// The command that keeps the run as a regression seed.
    pub keep: String,
}

impl TestReport {
    pub const SCHEMA: &str = "rebound.test/1";

    /// Returns each result with its program.
    pub fn results(&self) -> impl Iterator<Item = (&TestedProgram, &FailoverResult)> {
        self.programs.iter().flat_map(|program| {
            program
                .failovers
                .iter()
                .map(move |result| (program, result))
        })
    }
}

impl FailoverFigures {
    pub(super) fn worst(self, other: FailoverFigures) -> FailoverFigures {
        // Zero in one run says nothing about a run whose figure is unknown.
        let larger =
            |own: Option<u64>, other| own.max(other).filter(|most| *most > 0 || own == other);
        FailoverFigures {
            outage_ns: self.outage_ns.max(other.outage_ns),
            client_outage_ns: larger(self.client_outage_ns, other.client_outage_ns),
            recovered: self.recovered && other.recovered,
            failed_calls: self.failed_calls.max(other.failed_calls),
            lost_writes: larger(self.lost_writes, other.lost_writes),
            duplicates: larger(self.duplicates, other.duplicates),
            bounces: self.bounces.max(other.bounces),
        }
    }
}
