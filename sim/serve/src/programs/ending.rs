//! The remains of the programs of one run: the summary of each execution, and the kept files.

use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use rebound_host::programs::ProgramMachine;
use rebound_sim::scenario::portable_file_name;
use rebound_sim::scenario::programs::ProgramExecution;

use super::{ListedProgram, ProgramSet};

/// The executions of one program that have ended in a run.
#[derive(Debug, Default)]
pub(super) struct EndedExecutions {
    summaries: Mutex<Vec<ProgramExecution>>,
    kept_files: Option<PathBuf>,
}

impl EndedExecutions {
    /// Adds the execution on `machine`. Returns a warning for each file that could not be kept.
    pub(super) fn add(&self, name: &str, machine: &mut ProgramMachine) -> Vec<String> {
        let mut summaries = self
            .summaries
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        summaries.push(machine.summarize());
        let Some(parent) = &self.kept_files else {
            return Vec::new();
        };
        let directory = parent.join(format!("{}-{}", portable_file_name(name), summaries.len()));
        let failures = machine.export_files(&directory).into_iter();
        failures
            .map(|(path, error)| format!("{} was not kept: {error}", path.display()))
            .collect()
    }
}

/// Returns the ended executions of each program.
pub(super) fn executions_of(programs: &[ListedProgram]) -> Vec<Vec<ProgramExecution>> {
    let locked = programs
        .iter()
        .map(|program| program.ended.summaries.lock());
    locked
        .map(|summaries| summaries.unwrap_or_else(PoisonError::into_inner).clone())
        .collect()
}

impl ProgramSet {
    /// Keeps the files of the next run in `directory`. Later runs only verify or vary that one.
    #[doc(hidden)]
    pub fn keep_files_in(&mut self, directory: PathBuf) {
        self.kept_files = Mutex::new(Some(directory));
    }

    /// Lets the next run keep its files in place of this one.
    pub(super) fn discard_run(&self, programs: &[ListedProgram]) {
        if let Some(directory) = programs
            .first()
            .and_then(|first| first.ended.kept_files.clone())
        {
            *self
                .kept_files
                .lock()
                .unwrap_or_else(PoisonError::into_inner) = Some(directory);
        }
    }

    /// Returns the programs for a new run, in which no execution has ended yet.
    pub(super) fn begin_run(&self) -> Vec<ListedProgram> {
        let kept_files = self
            .kept_files
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .take();
        let renew = |program: &ListedProgram| ListedProgram {
            command: program.command.clone(),
            report: Arc::clone(&program.report),
            caller: Mutex::default(),
            ended: EndedExecutions {
                summaries: Mutex::default(),
                kept_files: kept_files.clone(),
            },
        };
        self.programs.iter().map(renew).collect()
    }
}
