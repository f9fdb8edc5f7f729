//! The consequences of a script's end: a server, another attempt, a finding or an error.

use std::sync::atomic::Ordering::Relaxed;

use rebound_engine::{Duration, Time};
use rebound_sim::real::{Context, Effect, ServerError};
use rebound_sim::results::Cause;

use super::configuration::ScriptedConfiguration;
use super::process::{ScriptEnd, ScriptHost, ScriptPhase, ScriptProcess};
use super::rewrites::{RewriteTarget, write_config_file};
use super::{AfterScript, NodeScriptRunner, cannot_run};
use crate::hosted::launch::RealServers;
use crate::hosted::launch::run_files::write_error;
use crate::programs::ProgramExit;

/// The delay before a failed start script runs again: the first of Kubernetes' back-off.
const RETRY_DELAY: Duration = Duration::secs(10);
/// A start script that has had less time than this when the run ends does not count as hanging.
const MIN_HANG: Duration = Duration::secs(1);

/// Returns the error for a start script that fails during the warm-up.
pub(crate) fn initial_start_error(servers: &RealServers, failure: &str) -> ServerError {
    let option = if servers.binaries.script_folder.is_some() {
        "--scripts"
    } else {
        "--start-script"
    };
    ServerError::new(format!(
        "{option}: the nodes did not come up before the scenario's start. {failure}"
    ))
}

/// Makes the run inconclusive if a script has lacked a file.
///
/// # Errors
/// For a container that ends during the warm-up, because every run would be inconclusive.
pub(super) fn report_missing_files(
    host: &ScriptHost<'_>,
    script: &ScriptProcess,
    end: Option<&ScriptEnd>,
    context: &mut Context<'_>,
) -> Result<(), ServerError> {
    let Some(text) = script.describe_missing(host.servers, host.index) else {
        return Ok(());
    };
    let binaries = &host.servers.binaries;
    let in_scenario = host.servers.clock.in_scenario();
    let is_container = binaries.script_folder.is_some();
    // Any other script has all files of the user's machine, so its failure is a finding.
    let has_succeeded = matches!(
        end,
        Some(ScriptEnd::ServerExec(_) | ScriptEnd::Exited(ProgramExit::Code(0)))
    );

    if in_scenario && (is_container || has_succeeded) {
        context
            .effects
            .push(Effect::Violation(Cause::MissingFile, text));
    } else if is_container && end.is_some() {
        return Err(initial_start_error(host.servers, &text));
    } else if has_succeeded {
        binaries.warn_once_each(&text);
    }
    Ok(())
}

impl NodeScriptRunner {
    pub(super) fn on_end(
        &mut self,
        host: &mut ScriptHost<'_>,
        mut script: ScriptProcess,
        end: ScriptEnd,
        context: &mut Context<'_>,
    ) -> Result<Option<AfterScript>, ServerError> {
        if script.machine.exposes_rdrand() {
            host.servers
                .binaries
                .scripts_expose_rdrand
                .store(true, Relaxed);
        }
        script.close_connections(host, context.effects);
        match end {
            ScriptEnd::ServerExec(_) if script.phase == ScriptPhase::Background => Err(cannot_run(
                host,
                &script.label,
                "executes a second server: expected one server in each container",
            )),
            ScriptEnd::ServerExec(arguments) => {
                self.on_server_exec(host, script, &arguments, context)
            }
            ScriptEnd::Exited(exit) => self.on_exit(host, &script, exit, context),
        }
    }

    /// Handles a script that has exited. The consequence depends on its phase.
    fn on_exit(
        &mut self,
        host: &mut ScriptHost<'_>,
        script: &ScriptProcess,
        exit: ProgramExit,
        context: &mut Context<'_>,
    ) -> Result<Option<AfterScript>, ServerError> {
        let (cause, has_failed) = match exit {
            // This cause is for a start script, which must execute the server instead of exiting.
            ProgramExit::Code(0) => (Cause::UnfinishedScript, false),
            ProgramExit::Code(_) => (Cause::ExitCode, true),
            ProgramExit::Signal(_) => (Cause::FatalSignal, true),
        };
        let failure =
            script.describe_failure(&host.servers[host.index].quoted_name, &exit.to_string());
        let violation = script.violation(
            cause,
            &host.servers[host.index].quoted_name,
            &exit.to_string(),
        );

        match script.phase {
            // The script was told to end, so its exit is orderly.
            ScriptPhase::Init | ScriptPhase::Start if script.is_terminated => {
                context.effects.push(Effect::Exited(true))
            }
            ScriptPhase::Init if has_failed => {
                self.fail_start(host, script, cause, &exit.to_string(), context)?
            }
            ScriptPhase::Init => {
                if let Some(pod) = self.pod_mut(host.index) {
                    pod.finished_init_containers += 1;
                }
                self.resumptions.insert(host.index, context.now);
            }
            ScriptPhase::Start => {
                let what = format!("{exit} without executing valkey-server or redis-server");
                self.fail_start(host, script, cause, &what, context)?;
            }
            ScriptPhase::PreStop => {
                host.log(
                    &format!("(the pre-stop script {exit}, and the server gets its SIGTERM now)"),
                    context.effects,
                );
                if has_failed {
                    context.effects.push(violation);
                }
                return Ok(Some(AfterScript::TerminateServer));
            }
            ScriptPhase::Background if has_failed && !host.servers.clock.in_scenario() => {
                return Err(initial_start_error(host.servers, &failure));
            }
            ScriptPhase::Background => {
                host.log(&format!("(the {} {exit})", script.label), context.effects);
                if has_failed {
                    context.effects.push(violation);
                }
            }
        }
        Ok(None)
    }

    /// Reports a start that has ended without a server, and plans its next attempt.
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
        let text = script.describe_failure(&host.servers[host.index].quoted_name, what);
        if !host.servers.clock.in_scenario() {
            return Err(initial_start_error(host.servers, &text));
        }

        host.log(
            &format!(
                "(the {} {what}; it runs again in {RETRY_DELAY})",
                script.label
            ),
            context.effects,
        );
        context
            .effects
            .push(script.violation(cause, &host.servers[host.index].quoted_name, what));

        // The servers that wait for an init container wait for its next attempt too.
        for member in self.pod_members(host.index) {
            let waits_for_script =
                script.phase == ScriptPhase::Init && self.resumptions.contains_key(&member);
            if member == host.index || waits_for_script {
                self.resumptions.insert(member, context.now + RETRY_DELAY);
            }
        }
        Ok(())
    }

    /// Handles a start script that executes the server with `arguments`.
    fn on_server_exec(
        &mut self,
        host: &mut ScriptHost<'_>,
        mut script: ScriptProcess,
        arguments: &[String],
        context: &mut Context<'_>,
    ) -> Result<Option<AfterScript>, ServerError> {
        let read_file = |path: &str| script.machine.read_file(path);
        match ScriptedConfiguration::read(
            arguments.get(1..).unwrap_or_default(),
            // A container's settings are complete: they replace the scenario's.
            !self.pods.is_empty(),
            &read_file,
        ) {
            Ok(configuration) => self.configure_server(host, &script, configuration)?,
            Err(what) => {
                self.fail_start(host, &script, Cause::UnfinishedScript, &what, context)?;
                return Ok(None);
            }
        }

        host.log("(the start script executes the server)", context.effects);
        if let Some(pod) = self.pod_mut(host.index) {
            pod.on_server_start(host.servers, host.index, context.now);
            for command in pod.background_commands(host.index) {
                self.launch_in_pod(host, command, context)?;
            }
            // A script may go on after `valkey-server &`. In a new cluster it would try to form the cluster,
            // which `nodes.conf` has already done.
            if host.plan.cluster.is_none() || host.servers.clock.in_scenario() {
                script.phase = ScriptPhase::Background;
                self.running.push((host.index, script));
            }
        }
        Ok(Some(AfterScript::StartServer))
    }

    /// Writes the files for the server that a start script has executed.
    fn configure_server(
        &mut self,
        host: &mut ScriptHost<'_>,
        script: &ScriptProcess,
        configuration: ScriptedConfiguration,
    ) -> Result<(), ServerError> {
        if !configuration.ignored.is_empty() {
            let names: Vec<&str> = configuration.ignored.iter().map(String::as_str).collect();
            let names = names.join(", ");
            host.servers.binaries.warn_once_each(&format!(
    "these settings of the start script are ignored, because Rebound or the scenario decides them: {names}"
));
        }

        let name = host.servers[host.index].name.clone();
        let mut recorded = host.servers.binaries.lock_scripted_settings();
        recorded.entry(name).or_insert(configuration.lines.clone());
        drop(recorded);

        let volume = host.servers.directory_of(host.index);
        let server = &mut host.servers[host.index];
        let text = if self.pods.is_empty() {
            configuration.file_text(host.plan, server)
        } else {
            server.adopt_settings(host.plan, configuration.settings, configuration.port)
        };
        server
            .complete_directory(host.plan, &volume)
            .and_then(|()| write_config_file(&volume, &text))
            .map_err(|error| write_error(&error))?;

        // The server runs on a copy of the script's file, so its rewrites must be carried back.
        if let Some(path) = configuration
            .file
            .and_then(|file| script.machine.lasting_path(&file))
        {
            self.rewrite_targets.insert(
                host.index,
                RewriteTarget {
                    path,
                    known_copy: text.into(),
                },
            );
        }
        Ok(())
    }

    /// Describes the scripts that seem to hang on the way to a server, or that lack a file.
    pub(crate) fn unfinished(&self, servers: &RealServers, now: Time) -> Vec<(Cause, String)> {
        let describe = |(index, script): &(usize, ScriptProcess)| {
            if !self.pods.is_empty()
                && let Some(text) = script.describe_missing(servers, *index)
            {
                return Some((Cause::MissingFile, text));
            }

            let is_starting = matches!(script.phase, ScriptPhase::Init | ScriptPhase::Start);
            if !is_starting || now < script.started_at + MIN_HANG {
                return None;
            }
            let elapsed = Duration::millis(now.since(script.started_at).as_nanos() / 1_000_000);
            let what = format!("had not executed the server after {elapsed}, when the run ended");
            let text = script.describe_failure(&servers[*index].quoted_name, &what);
            Some((Cause::UnfinishedScript, text))
        };
        self.running.iter().filter_map(describe).collect()
    }
}
