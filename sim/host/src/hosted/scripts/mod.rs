//! Runs the user's start and pre-stop scripts, as Kubernetes runs a container's command and its
//! `preStop` hook.
//!
//! To the world, a script is part of its node's process: it has the node's host, takes its turns
//! with the server, and is paused and killed with it.

mod configuration;
mod environment;
mod process;
mod rewrites;

use std::collections::BTreeMap;
use std::path::Path;

use rebound_engine::{Duration, Time};
use rebound_sim::real::{Context, Effect, Input, ServerError};
use rebound_sim::results::Cause;

use self::configuration::ScriptedConfiguration;
pub(super) use self::process::ScriptHost;
use self::process::{ScriptEnd, ScriptProcess};
use self::rewrites::RewriteTarget;
use super::launch::{RealServers, RunClock, is_script_socket};
use crate::kernel::FileId;
use crate::kernel::directory::write_error;
use crate::programs::{ProgramError, ProgramExit, ProgramMachine};
use crate::selection::NodeScriptKind;

/// The delay before a failed start script runs again: the first of Kubernetes' back-off.
const RETRY_DELAY: Duration = Duration::secs(10);
/// A start script that has had less time than this when the run ends does not count as hanging.
const MIN_HANG: Duration = Duration::secs(1);

/// The step that a finished script leaves to the deployment.
pub(super) enum AfterScript {
    /// Start the server, whose configuration file now has the script's settings.
    StartServer,
    /// Send `SIGTERM` to the server.
    TerminateServer,
}

/// The scripts of one run. Each map's key is the index of a node.
#[derive(Default)]
pub(super) struct NodeScriptRunner {
    running: BTreeMap<usize, ScriptProcess>,
    /// The times at which failed start scripts run again.
    retries: BTreeMap<usize, Time>,
    rewrite_targets: BTreeMap<usize, RewriteTarget>,
}

fn cannot_run(host: &ScriptHost<'_>, kind: NodeScriptKind, error: &ProgramError) -> ServerError {
    ServerError::new(format!(
        "the {kind} of {} {error}",
        host.servers[host.index].name()
    ))
}

impl NodeScriptRunner {
    /// Starts the node's script of this kind. Returns `false` if it has none.
    fn launch(
        &mut self,
        host: &mut ScriptHost<'_>,
        kind: NodeScriptKind,
        context: &mut Context<'_>,
    ) -> Result<bool, ServerError> {
        let Some(script) = host.servers.script_of(host.index, kind) else {
            return Ok(false);
        };
        let seed = host.servers[host.index].draw_seed(context.chooser);
        let mut options = environment::machine_options(host.plan, host.servers, host.index, seed);
        options.intercepts_servers = kind == NodeScriptKind::Start;
        let machine = ProgramMachine::start(&script.command, options)
            .map_err(|error| cannot_run(host, kind, &error))?;
        self.running
            .insert(host.index, ScriptProcess::new(kind, machine, context.now));
        host.log(&format!("(the {kind} begins)"), context.effects);
        Ok(true)
    }

    /// Starts the node's start script in its prepared directory. Returns `false` if it has none.
    pub(super) fn start(
        &mut self,
        host: &mut ScriptHost<'_>,
        context: &mut Context<'_>,
    ) -> Result<bool, ServerError> {
        if host
            .servers
            .script_of(host.index, NodeScriptKind::Start)
            .is_none()
        {
            return Ok(false);
        }
        let volume = host.servers.directory_of(host.index);
        // The simulated disk does not see a script's changes, and could not undo older ones later.
        host.servers[host.index].sync_disk();
        let target = self.rewrite_targets.remove(&host.index);
        target
            .map_or(Ok(()), |target| target.update(&volume))
            .map_err(|error| write_error(&error))?;
        self.launch(host, NodeScriptKind::Start, context)
    }

    /// Handles an input that is meant for a script. Returns `false` if it is the server's.
    pub(super) fn handle(
        &mut self,
        host: &mut ScriptHost<'_>,
        input: Input,
        context: &mut Context<'_>,
    ) -> Result<bool, ServerError> {
        let script = self.running.get_mut(&host.index);
        if let Input::Connected(socket)
        | Input::ConnectFailed(socket, _)
        | Input::Received(socket, _)
        | Input::Closed(socket, _) = input
            && is_script_socket(FileId(socket.0))
        {
            if let Some(script) = script {
                script.handle(host, FileId(socket.0), input, context);
            }
        } else if input == Input::GraceOver {
            context.effects.extend(script.map(|script| {
                let what = "was still running at the end of the grace period, and was killed";
                let text = script.describe_failure(host.servers[host.index].name(), what);
                Effect::Violation(Cause::UnfinishedScript, text)
            }));
        } else {
            return Ok(input == Input::Terminate && self.terminate(host, context)?);
        }
        Ok(true)
    }

    /// Begins to stop the node. Returns `false` if its server must get `SIGTERM` at once.
    fn terminate(
        &mut self,
        host: &mut ScriptHost<'_>,
        context: &mut Context<'_>,
    ) -> Result<bool, ServerError> {
        if let Some(script) = self.running.get_mut(&host.index) {
            if script.kind == NodeScriptKind::Start {
                script.is_terminated = true;
                script.machine.terminate();
            }
        } else if self.retries.contains_key(&host.index) {
            context.effects.push(Effect::Exited(true));
        } else {
            return self.launch(host, NodeScriptKind::PreStop, context);
        }
        Ok(true)
    }

    pub(super) fn kill(&mut self, index: usize) {
        self.running.remove(&index);
        self.retries.remove(&index);
    }

    /// Returns the world's time at which a script of the node at `index` needs a turn.
    pub(super) fn next_turn(&self, index: usize, clock: RunClock) -> Time {
        let own = self
            .running
            .get(&index)
            .map(|script| script.next_turn(clock));
        own.or_else(|| self.retries.get(&index).copied())
            .unwrap_or(Time::NEVER)
    }

    /// Runs the node's script, if its turn is due.
    pub(super) fn run_turn(
        &mut self,
        host: &mut ScriptHost<'_>,
        context: &mut Context<'_>,
    ) -> Result<Option<AfterScript>, ServerError> {
        if self.next_turn(host.index, host.servers.clock()) > context.now {
            return Ok(None);
        }
        if self.retries.remove(&host.index).is_some() {
            self.start(host, context)?;
        }
        let mut script = self.running.remove(&host.index).expect("a script is due");
        let end = script
            .run(host, context)
            .map_err(|error| cannot_run(host, script.kind, &error))?;
        let Some(end) = end else {
            self.running.insert(host.index, script);
            return Ok(None);
        };
        for warning in script.machine.warnings() {
            host.servers.binaries().warn_once_each(&warning);
        }
        match end {
            ScriptEnd::ServerExec(arguments) => {
                self.configure_server(host, &script, &arguments, context)
            }
            ScriptEnd::Exited(exit) => self.on_exit(host, &script, exit, context),
        }
    }

    fn on_exit(
        &mut self,
        host: &mut ScriptHost<'_>,
        script: &ScriptProcess,
        exit: ProgramExit,
        context: &mut Context<'_>,
    ) -> Result<Option<AfterScript>, ServerError> {
        let cause = match exit {
            ProgramExit::Code(0) => Cause::UnfinishedScript,
            ProgramExit::Code(_) => Cause::ExitCode,
            ProgramExit::Signal(_) => Cause::FatalSignal,
        };
        match script.kind {
            NodeScriptKind::Start if script.is_terminated => {
                context.effects.push(Effect::Exited(true))
            }
            NodeScriptKind::Start => {
                let what = format!("{exit} without executing valkey-server or redis-server");
                self.fail_start(host, script, cause, &what, context)?;
            }
            NodeScriptKind::PreStop => {
                host.log(
                    &format!("(the pre-stop script {exit}, and the server gets its SIGTERM now)"),
                    context.effects,
                );
                if exit != ProgramExit::Code(0) {
                    let text =
                        script.describe_failure(host.servers[host.index].name(), &exit.to_string());
                    context.effects.push(Effect::Violation(cause, text));
                }
                return Ok(Some(AfterScript::TerminateServer));
            }
        }
        Ok(None)
    }

    /// Reports a start script that has ended without a server, and plans its next attempt.
    ///
    /// # Errors
    /// During the warm-up, because the scenario cannot begin.
    fn fail_start(
        &mut self,
        host: &mut ScriptHost<'_>,
        script: &ScriptProcess,
        cause: Cause,
        what: &str,
        context: &mut Context<'_>,
    ) -> Result<(), ServerError> {
        let text = script.describe_failure(host.servers[host.index].name(), what);
        if !host.servers.clock().in_scenario() {
            return Err(initial_start_error(&text));
        }
        host.log(
            &format!("(the start script {what}; it runs again in {RETRY_DELAY})"),
            context.effects,
        );
        context.effects.push(Effect::Violation(cause, text));
        self.retries.insert(host.index, context.now + RETRY_DELAY);
        Ok(())
    }

    /// Writes the configuration file for the server that a start script has executed.
    fn configure_server(
        &mut self,
        host: &mut ScriptHost<'_>,
        script: &ScriptProcess,
        arguments: &[String],
        context: &mut Context<'_>,
    ) -> Result<Option<AfterScript>, ServerError> {
        let read_file = |path: &str| script.machine.read_file(path);
        let configuration =
            match ScriptedConfiguration::read(arguments.get(1..).unwrap_or_default(), &read_file) {
                Ok(configuration) => configuration,
                Err(what) => {
                    self.fail_start(host, script, Cause::UnfinishedScript, &what, context)?;
                    return Ok(None);
                }
            };
        host.log("(the start script executes the server)", context.effects);
        if !configuration.ignored.is_empty() {
            let names = Vec::from_iter(configuration.ignored.iter().map(String::as_str)).join(", ");
            host.servers.binaries().warn_once_each(&format!(
                "these settings of the start script are ignored, because Rebound or the scenario decides them: {names}"
            ));
        }
        let volume = host.servers.directory_of(host.index);
        let text = configuration.file_text(host.plan, &host.servers[host.index]);
        let target = configuration.file.and_then(|file| {
            RewriteTarget::find(&volume, Path::new(&file), &read_file(&file).ok()?, &text)
        });
        self.rewrite_targets
            .extend(target.map(|it| (host.index, it)));
        rewrites::write_config_file(&volume, &text).map_err(|error| write_error(&error))?;
        Ok(Some(AfterScript::StartServer))
    }

    pub(super) fn is_idle(&self) -> bool {
        self.running.is_empty()
    }

    /// Kills all scripts, and describes the start scripts that seem to hang.
    pub(super) fn stop(&mut self, servers: &RealServers, now: Time) -> Vec<String> {
        self.retries.clear();
        let scripts = std::mem::take(&mut self.running).into_iter();
        let hanging = scripts
            .filter(|(_, it)| it.kind == NodeScriptKind::Start && now >= it.started_at + MIN_HANG);
        let describe = |(index, script): (usize, ScriptProcess)| {
            let elapsed = Duration::millis(now.since(script.started_at).as_nanos() / 1_000_000);
            let what = format!("had not executed the server after {elapsed}, when the run ended");
            script.describe_failure(servers[index].name(), &what)
        };
        hanging.map(describe).collect()
    }
}

/// Returns the error for a start script that fails during the warm-up.
pub(super) fn initial_start_error(failure: &str) -> ServerError {
    ServerError::new(format!(
        "--start-script: the nodes did not come up before the scenario's start. {failure}"
    ))
}
