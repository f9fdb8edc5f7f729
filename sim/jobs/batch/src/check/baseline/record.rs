//! The figures and findings of a kept seed's runs, and their stored form.

use std::collections::{BTreeMap, BTreeSet};

use itertools::Itertools;
use rebound_sim::results::{CheckId, FindingIdentity, Harm, RunHarm, RunReport};
use rebound_trial::comparison::HarmFigures;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The most further seeds that an entry can have.
pub(super) const MAX_SEEDS: u64 = 128;

/// The part of a run's result that a later run is compared with.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct KeptRunRecord {
    pub figures: HarmFigures,
    pub findings: BTreeSet<FindingIdentity>,
}

impl KeptRunRecord {
    pub fn new(harm: &RunHarm, findings: BTreeSet<FindingIdentity>) -> KeptRunRecord {
        KeptRunRecord {
            figures: HarmFigures::of(harm),
            findings,
        }
    }

    pub(crate) fn has_check(&self, check: CheckId) -> bool {
        self.findings
            .iter()
            .any(|finding| finding.signature.check == check)
    }

    pub fn shows(&self, finding: &FindingIdentity) -> bool {
        self.findings.iter().any(|own| own.matches(finding))
    }
}

/// Returns the identities of a run's findings.
///
/// They have no pattern of redirects, which depends on the node that a client happens to ask first.
pub(in crate::check) fn identities_of(run: &RunReport) -> BTreeSet<FindingIdentity> {
    let mut identities = BTreeSet::new();
    for finding in &run.findings {
        if finding.check.is_inconclusive() {
            continue;
        }

        let mut identity = FindingIdentity::of(finding);
        identity.signature.hops = None;
        identities.insert(identity);
    }
    identities
}

/// Returns an identity that matches whatever harm its finding is behind.
pub(super) fn with_any_harm(finding: &FindingIdentity) -> FindingIdentity {
    let mut identity = finding.clone();
    identity.harm = None;
    identity
}

/// The results that further runs had when a seed was kept. They tell a change from chance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FurtherRuns {
    /// The number of seeds that ran. They directly follow the kept one.
    pub seeds: u64,
    /// True if the entry's schedule ran after them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_schedule: bool,
    /// The runs that could not be judged, counted from 0. Their figures mean nothing.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    unknown: BTreeSet<usize>,
    /// Each run's figure of each kind of harm, as in `harm_changes` of a check. A kind that no run
    /// had is missing.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    harm: BTreeMap<Harm, FigureOfEachRun>,
    /// The findings that some run had.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    findings: Vec<FindingOfRuns>,
}

/// A finding of some further runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct FindingOfRuns {
    /// The finding, whatever harm it was behind.
    finding: FindingIdentity,
    /// 1 for each run that had it, and 0 for the others.
    runs: FigureOfEachRun,
}

/// A whole number for each run, with spaces between them, so that a diff shows one line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(try_from = "String", into = "String")]
#[schemars(with = "String")]
struct FigureOfEachRun(Vec<u64>);

impl From<FigureOfEachRun> for String {
    fn from(figures: FigureOfEachRun) -> String {
        figures.0.iter().join(" ")
    }
}

impl TryFrom<String> for FigureOfEachRun {
    type Error = &'static str;

    fn try_from(text: String) -> Result<FigureOfEachRun, Self::Error> {
        let figures: Result<Vec<u64>, _> = text.split_whitespace().map(str::parse).collect();
        figures
            .map(FigureOfEachRun)
            .map_err(|_| "expected whole numbers with spaces between them")
    }
}

impl FurtherRuns {
    /// Stores the runs of the seeds, followed by that of the schedule if there is one.
    pub(super) fn of(runs: &[Option<KeptRunRecord>], has_schedule: bool) -> FurtherRuns {
        let column = |figure: &dyn Fn(&KeptRunRecord) -> u64| {
            let figures = runs.iter().map(|run| run.as_ref().map_or(0, figure));
            FigureOfEachRun(figures.collect())
        };

        let mut harm = BTreeMap::new();
        for kind in Harm::OF_CLIENTS {
            let figures = column(&|run| run.figures.get(kind));
            if figures.0.iter().any(|figure| *figure > 0) {
                harm.insert(kind, figures);
            }
        }

        let all = runs.iter().flatten().flat_map(|run| &run.findings);
        let distinct: BTreeSet<FindingIdentity> = all.map(with_any_harm).collect();
        let findings = distinct.into_iter().map(|finding| FindingOfRuns {
            runs: column(&|run| run.shows(&finding).into()),
            finding,
        });

        FurtherRuns {
            seeds: (runs.len() - usize::from(has_schedule)) as u64,
            has_schedule,
            unknown: runs.iter().positions(Option::is_none).collect(),
            harm,
            findings: findings.collect(),
        }
    }

    /// Returns the record of a run, counted from 0, unless it could not be judged.
    pub(super) fn record(&self, run: usize) -> Option<KeptRunRecord> {
        if self.unknown.contains(&run) {
            return None;
        }

        let figures = self.harm.iter().map(|(kind, all)| (*kind, all.0[run]));
        let shown = self.findings.iter().filter(|kept| kept.runs.0[run] > 0);
        Some(KeptRunRecord {
            figures: HarmFigures(figures.collect()),
            findings: shown.map(|kept| kept.finding.clone()).collect(),
        })
    }

    /// Returns the record of the schedule's run.
    pub(super) fn record_of_schedule(&self) -> Option<KeptRunRecord> {
        if !self.has_schedule {
            return None;
        }
        self.record(self.seeds as usize)
    }

    /// Describes what an edit has broken, if anything.
    pub(crate) fn find_mistake(&self) -> Option<String> {
        if self.seeds > MAX_SEEDS {
            let seeds = self.seeds;
            return Some(format!("found {seeds} seeds, expected at most {MAX_SEEDS}"));
        }

        let runs = self.seeds as usize + usize::from(self.has_schedule);
        let of_findings = self.findings.iter().map(|kept| &kept.runs);
        let mut lengths = self
            .harm
            .values()
            .chain(of_findings)
            .map(|figures| figures.0.len());
        let wrong = lengths.find(|length| *length != runs)?;
        Some(format!("found {wrong} figures in a list, expected {runs}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_run_is_read_back_and_an_unknown_one_is_not_zero() {
        let crashed = KeptRunRecord {
            figures: HarmFigures([(Harm::LostData, 7)].into()),
            findings: [FindingIdentity::of_crash("dbAdd")].into(),
        };
        let clean = KeptRunRecord {
            figures: HarmFigures([(Harm::LostData, 0)].into()),
            findings: BTreeSet::new(),
        };
        let runs = [Some(clean), None, Some(crashed)];

        let text = serde_json::to_string(&FurtherRuns::of(&runs, true)).unwrap();
        assert!(text.contains(r#""harm":{"lost-data":"0 0 7"}"#), "{text}");
        let stored: FurtherRuns = serde_json::from_str(&text).unwrap();

        assert_eq!(stored.find_mistake(), None);
        assert_eq!([0, 1, 2].map(|run| stored.record(run)), runs);
        assert_eq!(stored.record_of_schedule(), runs[2]);

        let edited: FurtherRuns = serde_json::from_str(&text.replace("0 0 7", "0 7")).unwrap();
        assert!(edited.find_mistake().is_some());
    }
}
