//! The party that could have prevented a finding, and the verdict that concerns some parties.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use super::{CheckId, Finding, RunReport, RunSeverity, SeedSeverity, StepReport, Verdict};

/// The party that is responsible for a finding, or for a part of an outage.
#[derive(
    Copy,
    Clone,
    Debug,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    JsonSchema,
    IntoStaticStr,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum Owner {
    /// A server has a defect, or the deployment refuses clients or does not recover.
    Servers,
    /// A correct client would have avoided it.
    Client,
    /// The run does not show who is responsible.
    #[default]
    Unknown,
    /// A fault or a command makes it unavoidable for that long, with these servers and settings.
    Scenario,
}

impl Owner {
    pub const ALL: [Owner; 4] = [
        Owner::Servers,
        Owner::Client,
        Owner::Unknown,
        Owner::Scenario,
    ];

    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Returns whether a finding of this owner may be the fault of one of `owners`.
    pub fn may_be_among(self, owners: &[Owner]) -> bool {
        self == Owner::Unknown || owners.contains(&self)
    }
}

impl Finding {
    /// Returns the owner, which is unknown if a stored result lacks it.
    pub fn owner(&self) -> Owner {
        self.owner.unwrap_or(Owner::Unknown)
    }

    /// Returns whether the finding flags its run, and may be the fault of one of `owners`.
    pub fn counts_against(&self, owners: &[Owner]) -> bool {
        !self.check.is_inconclusive() && self.owner().may_be_among(owners)
    }
}

impl RunReport {
    /// Returns the verdict without the findings that are known to belong to others than `owners`.
    pub fn verdict_for(&self, owners: &[Owner]) -> Verdict {
        let mut checks = self.found().filter_map(CheckId::named);
        if self
            .findings
            .iter()
            .any(|finding| finding.counts_against(owners))
        {
            Verdict::Flagged
        } else if checks.any(CheckId::is_inconclusive)
            || self.steps.iter().any(StepReport::failed)
            || self.has_untested_rule()
        {
            Verdict::Inconclusive
        } else {
            Verdict::Clean
        }
    }
}

/// The runs in which one owner had findings of one cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OwnedCause {
    /// The owner.
    pub owner: Owner,
    /// The check.
    pub check: CheckId,
    /// The cause.
    pub cause: String,
    /// The number of runs.
    pub runs: u64,
    /// The lowest seed of those runs, as a decimal string.
    pub first_seed: String,
    /// The worst of those runs. Missing if an earlier release ran some of them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub worst: Option<SeedSeverity>,
}

/// The owners of the findings that have flagged runs. The scenario's own findings come last.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(transparent)]
pub struct OwnerTally {
    causes: Vec<OwnedCause>,
}

impl OwnerTally {
    pub fn is_empty(&self) -> bool {
        self.causes.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = &OwnedCause> {
        self.causes.iter()
    }

    /// Returns the owners of a check's findings, or of those with one of its causes.
    pub fn of(&self, check: &str, cause: Option<&str>) -> BTreeSet<Owner> {
        let matching = self.iter().filter(|entry| {
            entry.check.name() == check && cause.is_none_or(|cause| cause == entry.cause)
        });
        let mut owners = BTreeSet::from_iter(matching.map(|entry| entry.owner));
        if owners.is_empty() {
            owners.insert(Owner::Unknown);
        }
        owners
    }

    pub(super) fn add(&mut self, seed: u64, run: &RunReport) {
        let flagging = run
            .findings
            .iter()
            .filter(|finding| !finding.check.is_inconclusive());
        let kinds = flagging.map(|finding| (finding.owner(), finding.check, &finding.cause));
        for (owner, check, cause) in BTreeSet::from_iter(kinds) {
            self.insert(OwnedCause {
                owner,
                check,
                cause: cause.clone(),
                runs: 1,
                first_seed: seed.to_string(),
                worst: Some(SeedSeverity {
                    seed: seed.to_string(),
                    severity: RunSeverity::of(check, run),
                }),
            });
        }
    }

    pub(super) fn merge(&mut self, other: OwnerTally) {
        other
            .causes
            .into_iter()
            .for_each(|entry| self.insert(entry));
    }

    fn insert(&mut self, more: OwnedCause) {
        let key = (more.owner, more.check, &more.cause);
        match self
            .causes
            .binary_search_by_key(&key, |entry| (entry.owner, entry.check, &entry.cause))
        {
            Err(index) => self.causes.insert(index, more),
            Ok(index) => {
                let known = &mut self.causes[index];
                known.runs = known.runs.saturating_add(more.runs);
                if more.first_seed.parse::<u64>().ok() < known.first_seed.parse().ok() {
                    known.first_seed = more.first_seed;
                }

                let both = known.worst.take().zip(more.worst);
                known.worst = both.map(|(ours, theirs)| {
                    std::cmp::min_by_key(ours, theirs, |run| run.sort_key(more.check))
                });
            }
        }
    }
}
