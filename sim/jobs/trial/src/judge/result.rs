//! The results that a trial can have.

use itertools::{Itertools, chain};
use rebound_scenario::results::Verdict;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use TrialResult::{Failed, Harm, Inconclusive, NotTested};

/// The result of a trial. A later one takes precedence.
#[derive(
    Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum TrialResult {
    /// The clients recovered soon after the servers. Nothing was lost or repeated.
    Ok,
    /// The clients were harmed, within any limits and through no fault of their own.
    Harm,
    /// The trial failed, but the user has accepted each of its failures.
    Accepted,
    /// The failover did not happen, or did not meet the clients.
    NotTested,
    /// The run does not show whether a client is at fault, or whether a limit was met.
    Inconclusive,
    /// A client is at fault, or a limit was exceeded.
    Failed,
}

impl TrialResult {
    /// Returns the verdict that gives the exit code.
    pub fn verdict(self) -> Verdict {
        match self {
            TrialResult::Ok | Harm | TrialResult::Accepted => Verdict::Clean,
            NotTested | Inconclusive => Verdict::Inconclusive,
            Failed => Verdict::Flagged,
        }
    }

    pub fn word(self) -> &'static str {
        match self {
            TrialResult::Ok => "ok",
            Harm => "harm",
            TrialResult::Accepted => "accepted",
            NotTested => "not tested",
            Inconclusive => "inconclusive",
            Failed => "FAILED",
        }
    }
}

/// Returns the last cell of a row: the result with its `reason`, and then the harm itself.
pub fn result_cell(result: TrialResult, reason: &str, harm: &[String]) -> String {
    let head = [result.word(), reason]
        .into_iter()
        .filter(|part| !part.is_empty())
        .join(": ");
    if result == TrialResult::Harm && !harm.is_empty() {
        harm.join("; ")
    } else {
        chain!([&head], harm).join("; ")
    }
}
