//! The figures that rank the runs of a sweep in which one check has findings.

use std::cmp::Reverse;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{CheckId, Harm, RunReport};

/// The harm in a run that a check has flagged.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RunSeverity {
    /// The number of the check's findings.
    pub findings: u64,
    /// The highest number of redirects of one command.
    pub max_chain: u64,
    /// The longest outage of a client, in nanoseconds.
    pub outage_ns: u64,
}

/// A seed, with the harm in its run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SeedSeverity {
    /// The seed, as a decimal string.
    pub seed: String,
    /// The harm.
    pub severity: RunSeverity,
}

impl RunSeverity {
    pub(super) fn of(check: CheckId, run: &RunReport) -> RunSeverity {
        RunSeverity {
            findings: run.findings_total.get(check.name()).copied().unwrap_or(0),
            max_chain: run.hops.max_chain,
            outage_ns: run.outage_ns(),
        }
    }

    /// Returns the key that sorts the runs with findings of `check`, the worst first.
    pub(super) fn sort_key(self, check: CheckId) -> Reverse<[u64; 2]> {
        Reverse(if check == CheckId::Bounce {
            // A sweep's `worst_seeds` has the same order.
            [self.max_chain, 0]
        } else if matches!(check.description().harm, Harm::LostData | Harm::WrongData) {
            // Each finding is a wrong write or read, which outlasts any outage.
            [self.findings, self.outage_ns]
        } else {
            [self.outage_ns, self.findings]
        })
    }
}

impl SeedSeverity {
    /// Returns the key that sorts the seeds with findings of `check`: the worst, then the lowest.
    pub fn sort_key(&self, check: CheckId) -> (Reverse<[u64; 2]>, Option<u64>) {
        (self.severity.sort_key(check), self.seed.parse().ok())
    }
}
