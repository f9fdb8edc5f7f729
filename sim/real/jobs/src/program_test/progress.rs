//! The state of a test while it runs: its current failovers, its finished runs, and its interruption.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Mutex;

use rebound_batch::trials::TrialProgress;
use rebound_pool::pool::lock;
use rebound_pool::{Error, ProgressListener};
use rebound_trial::catalogue::FailoverKind;

use super::combination::Combination;
use super::report::{FailoverResult, TestedProgram};
use super::trial::CombinationResult;

/// The progress of a test.
#[derive(Default)]
pub struct TestProgress {
    /// `None` during the control runs.
    pub runs: Option<TrialProgress>,
    /// The failovers that are running.
    pub running: Vec<FailoverKind>,
    /// The rows that have got their first result or another one since the last report, each with
    /// the name of its program.
    pub changed_rows: Vec<(String, FailoverResult)>,
}

#[derive(Default)]
struct LiveState {
    programs: Vec<TestedProgram>,
    /// By the index of the combination.
    running: BTreeMap<usize, FailoverKind>,
    finished: BTreeMap<usize, CombinationResult>,
    changed_rows: Vec<(String, FailoverResult)>,
    is_interrupted: bool,
}

/// The state that the workers share with the thread that reports the progress.
#[derive(Default)]
pub(super) struct LiveTest(Mutex<LiveState>);

impl LiveTest {
    /// Sets the rows before any run.
    pub(super) fn set_programs(&self, programs: Vec<TestedProgram>) {
        lock(&self.0).programs = programs;
    }

    pub(super) fn is_interrupted(&self) -> bool {
        lock(&self.0).is_interrupted
    }

    /// Calls `run` for the combination with this index.
    ///
    /// # Errors
    /// [`Error::Stopped`] after an interruption, which may have killed the program.
    pub(super) fn follow(
        &self,
        index: usize,
        combination: &Combination<'_>,
        run: impl FnOnce() -> Result<CombinationResult, Error>,
    ) -> Result<CombinationResult, Error> {
        lock(&self.0).running.insert(index, combination.failover);
        let result = run();

        let mut state = lock(&self.0);
        state.running.remove(&index);
        if state.is_interrupted {
            return Err(Error::Stopped);
        }

        let result = result?;
        state.add_to_row(&result);
        state.finished.insert(index, result.clone());
        Ok(result)
    }

    /// Returns the finished runs from the index `first` on. They have overtaken an unfinished one.
    pub(super) fn take_finished_from(&self, first: usize) -> Vec<CombinationResult> {
        let later = lock(&self.0).finished.split_off(&first);
        later.into_values().collect()
    }
}

impl LiveState {
    fn add_to_row(&mut self, result: &CombinationResult) {
        let program = &mut self.programs[result.program];
        let mut rows = program.failovers.iter_mut();
        let Some(row) = rows.find(|row| row.failover == result.failover) else {
            return;
        };

        let before = row.result();
        row.add(result);
        if row.runs == 1 || row.result() != before {
            self.changed_rows.push((program.name.clone(), row.clone()));
        }
    }
}

/// Passes the progress of a test on, and ends its runs if the listener asks for that.
pub(super) struct TestReporter<'a, L> {
    pub live: &'a LiveTest,
    pub listener: &'a mut L,
    pub cancel_runs: fn(),
}

impl<L: ProgressListener<TestProgress>> TestReporter<'_, L> {
    pub(super) fn report(&mut self, runs: Option<TrialProgress>) -> ControlFlow<()> {
        let progress = {
            let mut state = lock(&self.live.0);
            TestProgress {
                runs,
                running: state.running.values().copied().collect(),
                changed_rows: std::mem::take(&mut state.changed_rows),
            }
        };

        let flow = self.listener.progress(&progress);
        if flow.is_break() {
            // In this order, no worker can take a killed program for a result.
            lock(&self.live.0).is_interrupted = true;
            (self.cancel_runs)();
        }
        flow
    }
}

impl<L: ProgressListener<TestProgress>> ProgressListener<TrialProgress> for TestReporter<'_, L> {
    fn progress(&mut self, progress: &TrialProgress) -> ControlFlow<()> {
        self.report(Some(*progress))
    }

    fn warn(&mut self, message: &str) {
        self.listener.warn(message);
    }
}
