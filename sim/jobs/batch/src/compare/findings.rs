//! Counts each check's violations over the runs of one server behaviour in `rebound compare`.

use std::collections::BTreeMap;

use rebound_sim::results::RunReport;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Finding counts, by the name of the check.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct FindingsTally(BTreeMap<String, CheckFindingTally>);

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct CheckFindingTally {
    runs: u64,
    findings: u64,
    /// The highest number of findings in one run, and the first seed that has it.
    most: (u64, u64),
}

/// The findings of one check under one behaviour.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CheckFindingCounts {
    /// The number of runs with at least one finding.
    pub runs: u64,
    /// The total number of findings.
    pub findings: u64,
    /// The first seed with the most findings, as a decimal string.
    pub worst_seed: String,
    /// The number of findings of that seed. Missing in reports of earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub worst_seed_findings: Option<u64>,
}

impl FindingsTally {
    /// Adds a run. Seeds must be added in ascending order.
    pub(super) fn add(&mut self, seed: u64, run: &RunReport) {
        for (check, findings) in &run.findings_total {
            if *findings > 0 {
                self.0
                    .entry(check.clone())
                    .or_default()
                    .append(&CheckFindingTally {
                        runs: 1,
                        findings: *findings,
                        most: (*findings, seed),
                    });
            }
        }
    }

    /// Adds the runs of later seeds.
    pub(super) fn append(&mut self, later: &FindingsTally) {
        for (check, more) in &later.0 {
            self.0.entry(check.clone()).or_default().append(more);
        }
    }

    pub(super) fn report(&self) -> BTreeMap<String, CheckFindingCounts> {
        let found = |tally: &CheckFindingTally| CheckFindingCounts {
            runs: tally.runs,
            findings: tally.findings,
            worst_seed: tally.most.1.to_string(),
            worst_seed_findings: Some(tally.most.0),
        };
        let checks = self.0.iter();
        checks
            .map(|(check, all)| (check.clone(), found(all)))
            .collect()
    }
}

impl CheckFindingTally {
    fn append(&mut self, later: &CheckFindingTally) {
        self.runs += later.runs;
        self.findings += later.findings;
        if later.most.0 > self.most.0 {
            self.most = later.most;
        }
    }
}
