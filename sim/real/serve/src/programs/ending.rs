//! The remains of the programs of one run: the summary of each execution, and the kept files.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use rebound_host::programs::ProgramMachine;
use rebound_sim::scenario::portable_file_name;
use rebound_sim::scenario::programs::{ConnectionWaits, ProgramDependencies, ProgramExecution};

use super::kept_files::{KeepFilesError, KeptFiles};
use super::rejections::ProgramRejections;
use super::routes::ProgramRoute;
use super::{ListedProgram, ProgramSet};
use crate::commands::ServerKind;
use crate::config::SessionConfig;
use crate::observer::TrafficObserver;

/// The executions of one program that have ended in a run.
#[derive(Debug, Default)]
pub(super) struct EndedExecutions {
    summaries: Mutex<Vec<ProgramExecution>>,
    kept_files: Option<Arc<KeptFiles>>,
    dials_fixed_port: AtomicBool,
}

impl EndedExecutions {
    pub(super) fn keeps_files(&self) -> bool {
        self.kept_files.is_some()
    }

    pub(super) fn on_dial(&self, route: ProgramRoute) {
        let is_fixed = matches!(route, ProgramRoute::Server { is_direct, .. } if !is_direct);
        self.dials_fixed_port.fetch_or(is_fixed, Ordering::Relaxed);
    }

    /// Adds the execution on `machine`. Returns a warning for each file that could not be kept.
    pub(super) fn add(
        &self,
        name: &str,
        summary: ProgramExecution,
        machine: &mut ProgramMachine,
    ) -> Vec<String> {
        let mut summaries = self
            .summaries
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        summaries.push(summary);
        machine.report_written_files();
        let Some(kept_files) = &self.kept_files else {
            return Vec::new();
        };
        let folder = format!("{}-{}", portable_file_name(name), summaries.len());
        kept_files.add(&folder, machine)
    }
}

/// Returns the ended executions of each program, and adds its rejections to its warnings.
pub(super) fn executions_of(
    config: &SessionConfig,
    programs: &[ListedProgram],
    traffic: &TrafficObserver,
) -> Vec<Vec<ProgramExecution>> {
    let of_program = |(index, program): (usize, &ListedProgram)| {
        let rejections = ProgramRejections::of(config, traffic, index);
        program.report().warnings.extend(rejections.warnings);

        let ended = &program.ended;
        let mut executions = ended
            .summaries
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone();
        for execution in &mut executions {
            let dependencies = &mut execution.dependencies;
            dependencies.dials_fixed_port = ended.dials_fixed_port.load(Ordering::Relaxed);
            dependencies.tls_obstacle = rejections.tls_obstacle.clone();
            dependencies.login_obstacle = rejections.login_obstacle.clone();
            dependencies.mixed_transports = rejections.mixed_transports.clone();
            dependencies.slowest_keepalive = traffic.slowest_keepalive(index);
            add_connections(dependencies, traffic, index);
        }
        executions
    };
    programs.iter().enumerate().map(of_program).collect()
}

/// Adds what the connections of the program at `index` show.
fn add_connections(used: &mut ProgramDependencies, traffic: &TrafficObserver, index: usize) {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();

    for (number, connection) in (0..).zip(&traffic.connections) {
        if connection.program != Some(index) {
            continue;
        }
        used.dials_sentinel |= connection.server_kind == ServerKind::Sentinel;

        if let Some(library) = &connection.identity.library {
            // A fault can end a handshake between the name and the version.
            let known = used.libraries.entry(text(library)).or_default();
            if let Some(version) = &connection.identity.version {
                *known = Some(text(version));
            }
        }

        let waits = traffic.waits_of(number);
        if waits != ConnectionWaits::default() {
            used.waits.push(waits);
        }
    }
}

impl ProgramSet {
    /// Keeps the files of the next run in `directory`. Later runs only verify or vary that one.
    pub fn keep_files_in(&mut self, directory: PathBuf) {
        self.kept_files = Mutex::new(Some(directory));
    }

    /// Returns the folder for the files of the run that begins now, if it is to keep them.
    pub(super) fn take_kept_files(&self) -> Result<Option<Arc<KeptFiles>>, KeepFilesError> {
        let mut directory = self
            .kept_files
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        match directory.take() {
            Some(directory) => Ok(Some(Arc::new(KeptFiles::reserve(directory)?))),
            None => Ok(None),
        }
    }

    /// Returns the programs for a new run, in which no execution has ended yet.
    pub(super) fn begin_run(&self, kept_files: Option<&Arc<KeptFiles>>) -> Vec<ListedProgram> {
        let renew = |program: &ListedProgram| ListedProgram {
            command: program.command.clone(),
            report: Arc::clone(&program.report),
            caller: Mutex::default(),
            ended: EndedExecutions {
                kept_files: kept_files.cloned(),
                ..EndedExecutions::default()
            },
        };
        self.programs.iter().map(renew).collect()
    }
}
