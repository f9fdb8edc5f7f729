//! What each check found under one behaviour: in how many runs, and in which of them the most.

use std::collections::BTreeMap;

use rebound_sim::results::RunReport;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Runs with findings, by the name of the check.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct FoundTally(BTreeMap<String, Tally>);

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Tally {
    runs: u64,
    findings: u64,
    /// The most findings of a run, and the first seed with as many.
    most: (u64, u64),
}

/// What a check found under a behaviour.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CheckFound {
    /// Runs in which it found something.
    pub runs: u64,
    /// Its findings in all of them.
    pub findings: u64,
    /// The first seed with the most findings, as a decimal string.
    pub worst_seed: String,
    /// The findings of that seed. Missing in reports of earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub worst_seed_findings: Option<u64>,
}

impl FoundTally {
    /// Adds a run. Seeds have to come in order.
    pub(super) fn add(&mut self, seed: u64, run: &RunReport) {
        for (check, findings) in &run.findings_total {
            if *findings > 0 {
                self.0.entry(check.clone()).or_default().append(&Tally {
                    runs: 1,
                    findings: *findings,
                    most: (*findings, seed),
                });
            }
        }
    }

    /// Adds the runs of later seeds.
    pub(super) fn append(&mut self, later: &FoundTally) {
        for (check, more) in &later.0 {
            self.0.entry(check.clone()).or_default().append(more);
        }
    }

    pub(super) fn report(&self) -> BTreeMap<String, CheckFound> {
        let found = |tally: &Tally| CheckFound {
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

impl Tally {
    fn append(&mut self, later: &Tally) {
        self.runs += later.runs;
        self.findings += later.findings;
        if later.most.0 > self.most.0 {
            self.most = later.most;
        }
    }
}
