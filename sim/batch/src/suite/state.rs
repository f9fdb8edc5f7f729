//! The report that follows from the finished placements of a test.

use std::path::Path;

use rebound_sim::results::Verdict;
use rebound_trial::figures::FailoverFigures;

use super::report::{FailoverResult, TestFinding, TestReport};
use super::trial::{PlacementResult, file_name};
use crate::checkpoint::CheckpointedJobState;
use crate::trials::{TrialBatch, TrialOutline};

pub(crate) type TestCheckpointState = TrialBatch<TestReport>;

fn add_new(known: &mut Vec<TestFinding>, more: &[TestFinding]) {
    for finding in more {
        if known.iter().all(|other| other.check != finding.check) {
            known.push(finding.clone());
        }
    }
}

fn add(result: &mut FailoverResult, trial: &PlacementResult) {
    let length = |figures: Option<FailoverFigures>| figures.map(|it| it.outage().severity());
    if result.runs == 0 || length(trial.figures) > length(result.worst) {
        result.scenario.clone_from(&trial.scenario);
    }
    result.runs += 1;
    result.worst = result
        .worst
        .into_iter()
        .chain(trial.figures)
        .reduce(FailoverFigures::worst);
    add_new(&mut result.failures, &trial.failures);
    add_new(&mut result.doubts, &trial.doubts);
    add_new(&mut result.harms, &trial.harms);
    if let Some(reason) = &trial.not_judged {
        *result.not_judged.entry(reason.clone()).or_default() += 1;
    }
    result.verdict = result.result().verdict();
    result.result = result.result.and(Some(result.result()));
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
                || result.verdict != Verdict::Inconclusive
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

impl TrialOutline for TestReport {
    type Row = PlacementResult;

    const KIND: &str = "rebound.test-state";
    const JOB: &str = "test";
    const PARTS: &str = "placements";

    fn has_failed(row: &PlacementResult) -> bool {
        !row.failures.is_empty()
    }

    fn is_current(row: &PlacementResult) -> bool {
        row.scenario.is_some()
    }

    fn accepts(&self, rows: &[PlacementResult]) -> bool {
        // `merge` writes these files, so a checkpoint must not choose their names.
        let has_own_names = |row: &PlacementResult| {
            let mut all = row.failures.iter().chain(&row.doubts).chain(&row.harms);
            all.all(|it| Path::new(&it.file).ends_with(file_name(row.failover, &it.scenario)))
        };
        rows.iter().all(has_own_names)
            && self
                .results()
                .all(|(_, it)| it.runs == 0 && it.findings().next().is_none())
    }
}
