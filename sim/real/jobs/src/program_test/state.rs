//! The report that follows from the finished combinations of a test.

use std::path::Path;

use rebound_advice::programs::ClientProfile;
use rebound_batch::stored::RealJob;
use rebound_batch::trials::{TrialBatch, TrialOutline};
use rebound_sim::results::Harm;
use rebound_trial::catalogue::FailoverKind;
use rebound_trial::figures::FailoverFigures;
use rebound_trial::judge::TrialResult;
use rebound_trial::output::NewMessage;

use super::opened_files::OpenedFiles;
use super::report::{FailoverResult, TestFinding, TestReport};
use super::trial::{CombinationResult, add_new_repeats, file_name};

pub(crate) type TestCheckpointState = TrialBatch<TestReport>;

fn add_new(known: &mut Vec<TestFinding>, more: &[TestFinding]) {
    for finding in more {
        let is_same = |other: &&mut TestFinding| {
            other.is_like(finding) && other.is_endless == finding.is_endless
        };
        let Some(same) = known.iter_mut().find(is_same) else {
            known.push(finding.clone());
            continue;
        };

        for (key, count) in &finding.keys {
            let most = same.keys.entry(key.clone()).or_default();
            *most = (*most).max(*count);
        }
    }
}

/// Returns the result that these findings give a run or a row.
fn gravity(failures: &[TestFinding], doubts: &[TestFinding], harms: &[TestFinding]) -> TrialResult {
    match (failures, doubts, harms) {
        ([_, ..], _, _) => TrialResult::Failed,
        ([], [_, ..], _) => TrialResult::Inconclusive,
        ([], [], [_, ..]) => TrialResult::Harm,
        ([], [], []) => TrialResult::Ok,
    }
}

impl FailoverResult {
    /// Adds the result of one combination to the row of its failover.
    pub(super) fn add(&mut self, trial: &CombinationResult) {
        // The row keeps the scenario with the largest loss, or else with the longest outage.
        let rank = |figures: &Option<FailoverFigures>| {
            let figures = figures.as_ref()?;
            Some((
                figures.harm.amount(Harm::LostData),
                figures.outage().severity(),
            ))
        };
        if self.runs == 0 || rank(&trial.figures) > rank(&self.worst) {
            let of_figures = trial.figures.as_ref().map(|figures| &figures.harm);
            self.record = trial.harm.as_ref().or(of_figures).cloned();
            self.scenario.clone_from(&trial.scenario);
            self.trace.clone_from(&trial.trace);
            self.execution.clone_from(&trial.execution);
        }

        // It also keeps the most serious output of the runs that decide its result, if they met the
        // program.
        let so_far = gravity(&self.failures, &self.doubts, &self.harms);
        let own = gravity(&trial.failures, &trial.doubts, &trial.harms);
        if own > so_far {
            self.new_output.clear();
        }
        let seriousness =
            |output: &[NewMessage]| output.first().map(|first| (first.harm, first.kind));
        let has_met_program = trial.not_judged.is_none() || !trial.failures.is_empty();
        if has_met_program
            && own >= so_far
            && trial.figures.is_some()
            && seriousness(&trial.new_output) > seriousness(&self.new_output)
        {
            self.new_output.clone_from(&trial.new_output);
        }

        self.runs += 1;
        self.worst = FailoverFigures::worst_of(self.worst.iter().chain(&trial.figures));

        add_new(&mut self.failures, &trial.failures);
        add_new(&mut self.doubts, &trial.doubts);
        add_new(&mut self.harms, &trial.harms);
        add_new_repeats(&mut self.unjudged_repeats, &trial.unjudged_repeats);
        if let Some(reason) = &trial.not_judged {
            *self.not_judged.entry(reason.clone()).or_default() += 1;
        }

        self.update_verdict();
    }

    /// Returns the row that this one becomes with the `results` of some combinations.
    pub(super) fn with_runs<'a>(
        &self,
        results: impl IntoIterator<Item = &'a CombinationResult>,
    ) -> FailoverResult {
        let mut row = self.clone();
        results.into_iter().for_each(|result| row.add(result));
        row
    }
}

/// A failover has not caused a harm that the run without a fault has too.
fn remove_usual_harms(rows: &mut [FailoverResult]) {
    let Some((control, others)) = rows.split_first_mut() else {
        return;
    };
    if control.failover != FailoverKind::NoFault {
        return;
    }

    for row in others {
        let is_usual = |harm: &TestFinding| control.findings().any(|usual| usual.is_like(harm));
        row.harms.retain(|harm| !is_usual(harm));
        row.update_verdict();
    }
}

pub(crate) fn report_of(state: &TestCheckpointState) -> TestReport {
    let mut report = state.outline.clone();
    report.is_finished_shard =
        state.own != state.all && state.trials.len() as u64 == state.own.count();
    for (index, program) in report.programs.iter_mut().enumerate() {
        for result in &mut program.failovers {
            let key = (index, result.failover);
            state
                .trials
                .iter()
                .filter(|trial| (trial.program, trial.failover) == key)
                .for_each(|trial| result.add(trial));
        }

        remove_usual_harms(&mut program.failovers);

        let mut profile = ClientProfile::new(report.mode.name());
        let trials = state.trials.iter().filter(|trial| trial.program == index);
        program.lacks_output &= trials.clone().all(|trial| trial.new_output.is_empty());
        for trial in trials {
            if let Some(seen) = &trial.profile {
                profile.include(seen);
            }
            if let Some((coverage, moment)) = program.moments.as_mut().zip(trial.moment.as_ref()) {
                coverage.add(moment);
            }
            let warnings = &mut program.program.warnings;
            warnings.extend(trial.mixed_transports.clone());
        }
        program.profile = Some(profile);
        program.update_recipes();
    }
    report.update_verdict();
    report
}

impl TrialOutline for TestReport {
    type Row = CombinationResult;

    const KIND: &str = RealJob::Test.checkpoint_kind();
    const JOB: &str = "test";
    const PARTS: &str = "runs";

    fn has_failed(row: &CombinationResult) -> bool {
        !row.failures.is_empty()
    }

    fn reuse(&mut self, rows: &[CombinationResult]) -> usize {
        for (index, row) in rows.iter().enumerate() {
            let Some((files, program)) = row.files.as_ref().zip(self.programs.get_mut(row.program))
            else {
                self.note_other_judge();
                return index;
            };
            self.outdated = files.change(&program.files);
            if self.outdated.is_some() {
                return index;
            }

            for result in &mut program.failovers {
                if result.failover == row.failover {
                    result.reused += 1;
                }
            }
        }
        rows.len()
    }

    fn note_other_judge(&mut self) {
        self.outdated = Some("another release judged them".to_owned());
    }

    fn conflict(&self, rows: &[CombinationResult]) -> Option<String> {
        let why = (0..self.programs.len()).find_map(|program| {
            let own = rows.iter().filter(|row| row.program == program);
            OpenedFiles::conflict(own.filter_map(|row| row.files.as_ref()))
        })?;
        Some(format!(
            "{why}; run every shard with the same modules and libraries"
        ))
    }

    fn accepts(&self, rows: &[CombinationResult]) -> bool {
        // `merge` writes these files, so a checkpoint must not choose their names.
        let has_own_names = |row: &CombinationResult| {
            let mut all = row.failures.iter().chain(&row.doubts).chain(&row.harms);
            all.all(|finding| {
                let name = file_name(row.failover.name(), &finding.scenario);
                Path::new(&finding.file).ends_with(name)
            })
        };
        let is_outline_empty = self
            .results()
            .all(|(_, row)| row.runs == 0 && row.findings().next().is_none());
        rows.iter().all(has_own_names) && is_outline_empty
    }
}
