//! The finished trials of a test, as its checkpoint stores them. A placement's index is its seed.

use std::collections::BTreeMap;
use std::path::Path;

use rebound_sim::results::Verdict;
use serde::{Deserialize, Serialize};

use super::report::{FailoverFigures, FailoverResult, TestFinding, TestReport};
use super::trial::{Trial, file_name};
use crate::checkpoint::{CheckpointFile, CheckpointedJobState};
use crate::{Error, Seeds};

#[derive(Serialize, Deserialize)]
pub(crate) struct TestCheckpointState {
    /// The report before any trial.
    pub(super) outline: TestReport,
    /// The inputs that decide the trials, by their names in messages.
    pub(super) inputs: BTreeMap<String, String>,
    /// The indices of all placements, and of those that this shard runs.
    pub(super) all: Seeds,
    pub(super) own: Seeds,
    /// The results of the first placements of `own`.
    pub(super) trials: Vec<Trial>,
}

fn add_new(known: &mut Vec<TestFinding>, more: &[TestFinding]) {
    for finding in more {
        if known.iter().all(|other| other.check != finding.check) {
            known.push(finding.clone());
        }
    }
}

fn add(result: &mut FailoverResult, trial: &Trial) {
    result.runs += 1;
    result.worst = result
        .worst
        .into_iter()
        .chain(trial.figures)
        .reduce(FailoverFigures::worst);
    add_new(&mut result.failures, &trial.failures);
    add_new(&mut result.doubts, &trial.doubts);
    if let Some(reason) = &trial.not_judged {
        *result.not_judged.entry(reason.clone()).or_default() += 1;
    }
    result.verdict = if !result.failures.is_empty() {
        Verdict::Flagged
    } else if result.doubts.is_empty() && result.worst.is_some() {
        Verdict::Clean
    } else {
        Verdict::Inconclusive
    };
}

impl TestCheckpointState {
    pub(crate) fn report(&self) -> TestReport {
        let mut report = self.outline.clone();
        let is_finished = self.finished_count() == self.own.count();
        for (index, program) in report.programs.iter_mut().enumerate() {
            for result in &mut program.failovers {
                let key = (index, result.failover);
                self.trials
                    .iter()
                    .filter(|trial| (trial.program, trial.failover) == key)
                    .for_each(|trial| add(result, trial));
            }
        }
        // Another shard may judge a failover that this one has not.
        let counts = |result: &FailoverResult| {
            self.own == self.all
                || !is_finished
                || result.worst.is_some()
                || !result.doubts.is_empty()
        };
        let has = |verdict: &Verdict| {
            report
                .results()
                .any(|(_, result)| result.verdict == *verdict && counts(result))
        };
        report.verdict = [Verdict::Flagged, Verdict::Inconclusive]
            .into_iter()
            .find(has)
            .unwrap_or(Verdict::Clean);
        report
    }
}

impl CheckpointedJobState for TestCheckpointState {
    const KIND: &str = "rebound.test-state";
    const JOB: &str = "test";
    const PARTS: &str = "placements";
    const VERSION: &str = "1";

    fn seeds(&self) -> &Seeds {
        &self.own
    }

    fn part_of(&self) -> Option<&Seeds> {
        Some(&self.all)
    }

    fn finished_count(&self) -> u64 {
        self.trials.len() as u64
    }

    fn check_same_job(&self, expected: &Self, file: &CheckpointFile) -> Result<(), Error> {
        let stored = |name| self.inputs.get(name).map_or("", String::as_str);
        file.agree(
            expected
                .inputs
                .iter()
                .map(|(name, value)| (&**name, stored(name), &**value)),
        )
    }

    fn check_totals(&self, file: &CheckpointFile) -> Result<(), Error> {
        // `merge` writes these files, so a checkpoint must not choose their names.
        let has_own_names = |trial: &Trial| {
            trial.failures.iter().chain(&trial.doubts).all(|finding| {
                Path::new(&finding.file).ends_with(file_name(trial.failover, &finding.scenario))
            })
        };
        let is_blank = self.outline.results().all(|(_, result)| {
            result.runs == 0 && result.failures.is_empty() && result.doubts.is_empty()
        });
        if !is_blank || !self.trials.iter().all(has_own_names) {
            return Err(file.refusal("its findings do not match their scenarios"));
        }
        if self.finished_count() > self.own.count() {
            return Err(file.refusal("it has more results than placements"));
        }
        Ok(())
    }

    fn resume(&mut self, saved: Self, file: &CheckpointFile) -> Result<(), Error> {
        file.agree([(
            "placements",
            &*saved.own.to_string(),
            &*self.own.to_string(),
        )])?;
        self.trials = saved.trials;
        Ok(())
    }

    fn sum(mut shards: Vec<Self>, seeds: Seeds) -> Result<Self, Error> {
        shards.sort_by_key(|shard| shard.own.0.start);
        let trials = shards
            .iter_mut()
            .flat_map(|shard| shard.trials.drain(..))
            .collect();
        Ok(TestCheckpointState {
            own: seeds,
            trials,
            ..shards.swap_remove(0)
        })
    }
}
