//! The runs of a sweep that did the most harm.

use std::cmp::Reverse;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::severity::{RunSeverity, longest_outage_ns};
use super::{CheckId, Owner, OwnerTally, RunReport};

/// The results of a sweep for which the released `SweepReport` has no field.
#[doc(hidden)]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SweepExtensions {
    pub owners: OwnerTally,
    pub notable: NotableRuns,
}

/// The worst runs of a sweep. The lowest seed wins a tie.
#[doc(hidden)]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NotableRuns {
    /// The number of runs that were compared.
    pub runs: u64,
    /// The longest outage of a client, in nanoseconds.
    pub outage: Option<SeedMaximum>,
    /// The most lost writes in one run.
    pub loss: Option<SeedMaximum>,
    /// The most important finding, by its owner and then by its harm, in the worst run that has it.
    pub finding: Option<SeedFinding>,
}

/// The run with the highest value of a figure.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SeedMaximum {
    /// The seed, as a decimal string.
    pub seed: String,
    /// The value.
    pub value: u64,
}

/// A finding of one run.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SeedFinding {
    /// The seed, as a decimal string.
    pub seed: String,
    /// The check.
    pub check: CheckId,
    /// The owner.
    pub owner: Owner,
    /// The explanation.
    pub why: String,
    /// The harm in its run. Missing if an earlier release ran the seed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub severity: Option<RunSeverity>,
}

impl NotableRuns {
    pub fn is_empty(&self) -> bool {
        self.runs == 0
    }

    pub(super) fn add(&mut self, seed: u64, run: &RunReport) {
        let maximum = |value: u64| {
            (value > 0).then(|| SeedMaximum {
                seed: seed.to_string(),
                value,
            })
        };
        let mut findings = run.worst_first().into_iter();
        let finding = findings.find(|finding| !finding.check.is_inconclusive());

        self.merge(NotableRuns {
            runs: 1,
            outage: maximum(longest_outage_ns(run)),
            loss: maximum(run.writes.lost),
            finding: finding.map(|finding| SeedFinding {
                seed: seed.to_string(),
                check: finding.check,
                owner: finding.owner(),
                why: finding.why.clone(),
                severity: Some(RunSeverity::of(finding.check, run)),
            }),
        });
    }

    /// Keeps the worse run of each kind. The lower seed wins a tie, whatever the order of merging.
    pub(super) fn merge(&mut self, other: NotableRuns) {
        let seed_number = |seed: &str| seed.parse::<u64>().ok();
        self.runs = self.runs.saturating_add(other.runs);

        for (ours, theirs) in [
            (&mut self.outage, other.outage),
            (&mut self.loss, other.loss),
        ] {
            let both = ours.take().into_iter().chain(theirs);
            *ours = both.min_by_key(|maximum| (Reverse(maximum.value), seed_number(&maximum.seed)));
        }

        let both = self.finding.take().into_iter().chain(other.finding);
        self.finding = both.min_by_key(|finding| {
            let harm = finding.check.description().harm;
            let severity = finding.severity.unwrap_or_default().sort_key(finding.check);
            (
                finding.owner,
                harm,
                finding.check,
                severity,
                seed_number(&finding.seed),
            )
        });
    }
}
