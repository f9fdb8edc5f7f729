//! Runs the user's programs as clients of the simulated servers, in virtual time.
//!
//! `frontend` schedules the programs and feeds their steps to the bridge, `instance` follows one
//! program from its start to its exit, and `connections` turns socket output into steps.
//!
//! `routes` decides where a connection leads. Those to servers pass the bridge and its observer, and
//! those to other programs only the simulated network.

mod advice;
mod connections;
mod ending;
mod frontend;
mod instance;
mod kept_files;
mod rejections;
mod routes;
mod send_window;
mod trust;
mod work_limit;

use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rebound_host::programs::ProgramCommand;
use rebound_sim::real::ServerError;
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::programs::{
    CertificateScope, ProgramLauncher, ProgramReport, RunChoices,
};
use rebound_sim::valkey::{Architecture, Behaviour};

use self::ending::EndedExecutions;
use self::frontend::ProgramClientIo;
use self::kept_files::KeptFiles;
use crate::bridge::RealClientBridge;
use crate::config::SessionConfig;
use crate::control::FailoverController;
use crate::observer::CallerLog;
use crate::traffic::{JudgedRecording, overload};

/// The programs of a command line, for [`Plan::with_programs`].
#[derive(Debug, Default)]
pub struct ProgramSet {
    programs: Vec<ListedProgram>,
    /// The directory for the files of the next run.
    kept_files: Mutex<Option<PathBuf>>,
}

/// A program, with the limits that its runs have met so far.
#[derive(Debug)]
struct ListedProgram {
    command: ProgramCommand,
    report: Arc<Mutex<ProgramReport>>,
    ended: EndedExecutions,
    caller: Mutex<CallerLog>,
}

impl ListedProgram {
    fn caller(&self) -> MutexGuard<'_, CallerLog> {
        self.caller.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn report(&self) -> MutexGuard<'_, ProgramReport> {
        // Its sets only grow, so a panic cannot have left it inconsistent.
        self.report.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ProgramSet {
    /// Adds a program in place of `group`. `text` is its command as reports show it.
    pub fn push(&mut self, group: &str, text: &str, command: ProgramCommand) {
        let mut report = ProgramReport::default();
        (report.group, report.command) = (group.to_owned(), text.to_owned());
        (report.hash, report.variables) = (command.hash(), command.variable_names());
        report.architecture = Architecture::CURRENT;
        report.plain_variables.clone_from(command.plain_variables());
        self.programs.push(ListedProgram {
            command,
            report: Arc::new(Mutex::new(report)),
            ended: EndedExecutions::default(),
            caller: Mutex::default(),
        });
    }

    /// Sets the values of `--map` for the programs that have been added.
    pub fn map_addresses(&mut self, mappings: &[String]) {
        for program in &self.programs {
            program.report().address_map = mappings.to_vec();
        }
    }

    /// Sets the values of `--tls` and `--tls-ca` for the programs that have been added.
    pub fn set_tls(&mut self, scope: Option<CertificateScope>, ca_files: &[String]) {
        for program in &self.programs {
            let mut report = program.report();
            report.tls = scope;
            report.tls_ca_files = ca_files.to_vec();
        }
    }
}

impl ProgramLauncher for ProgramSet {
    fn reports(&self) -> Vec<ProgramReport> {
        self.programs
            .iter()
            .map(|program| program.report().clone())
            .collect()
    }

    fn variable(&self, name: &str) -> Option<String> {
        self.programs
            .first()?
            .command
            .variable(name)
            .map(str::to_owned)
    }

    fn record(
        &self,
        plan: &Arc<Plan>,
        version: &'static Behaviour,
        choices: RunChoices<'_>,
    ) -> Result<Plan, ServerError> {
        let kept_files = self.take_kept_files().map_err(unwritable_files)?;
        let recorded = self.execute(plan, version, choices, true, kept_files.as_ref());

        // The files of a program that has exceeded a limit are evidence too. A program that could
        // not start has left none, so the earlier ones stay.
        if let Some(kept_files) = kept_files
            && (recorded.is_ok() || !kept_files.is_empty())
        {
            kept_files.finish().map_err(unwritable_files)?;
        }
        recorded
    }
}

/// Returns the error for a failure to save the files of `--keep-files`.
fn unwritable_files(error: impl ToString) -> ServerError {
    ServerError::new(error.to_string()).of_machine(true)
}

impl ProgramSet {
    /// Runs the programs against the simulated servers, and returns the plan with their recording.
    fn execute(
        &self,
        plan: &Arc<Plan>,
        version: &'static Behaviour,
        choices: RunChoices<'_>,
        may_start_over: bool,
        kept_files: Option<&Arc<KeptFiles>>,
    ) -> Result<Plan, ServerError> {
        if let Some(kept_files) = kept_files {
            kept_files.clear().map_err(unwritable_files)?;
        }

        let config =
            SessionConfig::for_programs(plan, version, choices.seed).map_err(ServerError::new)?;
        let programs = self.begin_run(kept_files);
        let frontend = ProgramClientIo::new(&config, &programs);
        let mut bridge = RealClientBridge::new(&config, frontend);
        bridge.may_start_over = may_start_over;
        let mut controller = FailoverController::of(&config);
        let mut run = bridge.execute_run(
            choices,
            controller.as_mut().map(|controller| controller as _),
        )?;

        // A runtime reads its trusted CAs when it starts, so a program that has turned out to use
        // TLS must start over. Any other keeps its environment, and with it its trace.
        if bridge.lacks_trust {
            bridge.frontend.discard();
            let mut trusting = Plan::clone(plan);
            trusting.set_tls(Some(CertificateScope::All));
            return self.execute(
                &Arc::new(trusting),
                version,
                choices,
                may_start_over,
                kept_files,
            );
        }

        // The run has revealed the node or slot of a request that the scenario acts on. Start over,
        // at most once, with the scenario aimed at it.
        if let Some(names) = bridge.request_names.take() {
            drop(bridge);
            let aimed = plan
                .with_request_names(names)
                .map_err(|error| ServerError::new(error.to_string()))?;
            return self.execute(&Arc::new(aimed), version, choices, false, kept_files);
        }

        bridge.model.add_essential_housekeeping(&bridge.observer);
        let digest = run.extend_hash(bridge.traffic_hash());
        let overdue = bridge.frontend.describe_overdue();
        if let Some((budget, what)) = bridge.frontend.exhausted_budget() {
            run.set_exhausted(budget, what);
        }
        if let Some(budget) = run.exhausted_mut() {
            budget.busiest_request = overload::describe_busiest(&bridge.observer);
        }

        // A loop that logs each refusal soon exceeds the limit on output.
        let facts = &bridge.observer;
        if let Err(error) = bridge.frontend.finish() {
            return Err(match facts.loops.current_loop(facts.now) {
                Some(streak) => {
                    let found = overload::describe_loop(&config, facts, &streak);
                    ServerError::new(format!("{found} Then {error}"))
                        .of_machine(error.is_of_machine())
                }
                None => error,
            });
        }
        for program in &programs {
            let caller = std::mem::take(&mut *program.caller());
            if caller.is_buffered() {
                program
                    .report()
                    .warnings
                    .insert(advice::BUFFERED_CALLS.to_owned());
            }
            bridge.observer.callers.push(caller);
        }

        let executions = ending::executions_of(&config, &programs, &bridge.observer);
        let printed = bridge
            .observer
            .callers
            .iter()
            .flat_map(|caller| &caller.printed);
        let control_log = controller
            .as_mut()
            .map(|controller| controller.finish(printed.map(|(_, line)| line.clone()).collect()));

        let mut recording = JudgedRecording::new(&config, bridge.observer, &bridge.model, run);
        recording.observed.control_log = control_log;
        recording.program_digest = Some(format!("{digest:032x}"));
        recording.cut_short = overdue.or(recording.cut_short);
        let clients = recording.commands.clients.by_program.clone();

        let mut recorded = plan.with_program_recording(clients, Arc::new(recording));
        recorded.set_program_executions(executions);
        if let Some(controller) = controller {
            controller.add_steps_to(&mut recorded);
        }
        Ok(recorded)
    }
}
