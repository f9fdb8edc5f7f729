//! Runs the user's scripts, as Kubernetes runs the containers of a pod and their hooks.
//!
//! To the world, a script is part of its server's process: it has the server's host, takes its turns
//! with the server, and is paused and killed with it. A pod's init containers belong to whichever of
//! its servers starts first.

mod configuration;
mod environment;
mod missing_files;
mod outcome;
mod pod;
mod pod_files;
mod process;
mod rewrites;

use std::collections::BTreeMap;
use std::fmt::Display;

use rebound_engine::{Duration, Time};
use rebound_kernel::FileId;
use rebound_sim::real::{Context, Effect, Input, ServerError};
use rebound_sim::results::Cause;
use rebound_sim::scenario::Plan;
use rebound_sim::sentinel::InstanceId;

pub(super) use self::outcome::initial_start_error;
use self::pod::{ContainerCommand, RunningPod};
pub(super) use self::process::ScriptHost;
use self::process::{ScriptPhase, ScriptProcess};
use self::rewrites::RewriteTarget;
use super::launch::{RealServers, RunClock, StartMethod, is_script_socket};
use crate::hosted::launch::run_files::write_error;
use crate::programs::{ProgramCommand, ProgramMachine, ProgramMachineOptions};
use crate::selection::NodeScriptKind;

/// The period at which a container checks whether it may start.
const POLL_INTERVAL: Duration = Duration::millis(100);

/// The step that a finished script leaves to the deployment.
pub(super) enum AfterScript {
    /// Start the server, whose configuration file now has the script's settings.
    StartServer,
    /// Send `SIGTERM` to the server.
    TerminateServer,
}

/// The scripts of one run. Each `usize` is the index of a server.
#[derive(Default)]
pub(super) struct NodeScriptRunner {
    /// A server has at most one that is not in the background.
    running: Vec<(usize, ScriptProcess)>,
    /// The times at which starts continue that have failed, or that wait for another container.
    resumptions: BTreeMap<usize, Time>,
    rewrite_targets: BTreeMap<usize, RewriteTarget>,
    /// Empty without `--scripts`.
    pods: Vec<RunningPod>,
}

fn cannot_run(host: &ScriptHost<'_>, label: &str, error: impl Display) -> ServerError {
    ServerError::new(format!("{} {error}", script_name(host, label)))
}

fn script_name(host: &ScriptHost<'_>, label: &str) -> String {
    format!("the {label} of {}", host.servers[host.index].name)
}

impl NodeScriptRunner {
    /// Prepares a run in which no pod is ready yet.
    pub(super) fn new(
        plan: &Plan,
        servers: &RealServers,
        context: &mut Context<'_>,
    ) -> Result<NodeScriptRunner, ServerError> {
        let mut runner = NodeScriptRunner::default();
        if let Some(folder) = &servers.binaries.script_folder {
            runner.pods = pod::match_pods(folder, plan, servers)?;
        }
        for pod in &mut runner.pods {
            pod.set_ready(false, servers, context);
        }
        Ok(runner)
    }

    fn pod(&self, index: usize) -> Option<&RunningPod> {
        self.pods.iter().find(|pod| pod.members.contains(&index))
    }

    fn pod_mut(&mut self, index: usize) -> Option<&mut RunningPod> {
        self.pods
            .iter_mut()
            .find(|pod| pod.members.contains(&index))
    }

    /// Returns the servers that share a pod with the one at `index`, including itself.
    pub(super) fn pod_members(&self, index: usize) -> Vec<usize> {
        self.pod(index)
            .map_or_else(|| vec![index], |pod| pod.members.clone())
    }

    fn scripts_of(&mut self, index: usize) -> impl Iterator<Item = &mut ScriptProcess> {
        self.running
            .iter_mut()
            .filter_map(move |(owner, script)| (*owner == index).then_some(script))
    }

    fn foreground(&mut self, index: usize) -> Option<&mut ScriptProcess> {
        self.scripts_of(index)
            .find(|script| script.phase != ScriptPhase::Background)
    }

    fn spawn(
        &mut self,
        host: &mut ScriptHost<'_>,
        phase: ScriptPhase,
        label: String,
        command: &ProgramCommand,
        mut options: ProgramMachineOptions,
        context: &mut Context<'_>,
    ) -> Result<(), ServerError> {
        options.intercepts_servers = phase == ScriptPhase::Start;
        let machine = ProgramMachine::start(command, options)
            .map_err(|error| error.of_run(&script_name(host, &label)))?;
        host.log(&format!("(the {label} begins)"), context.effects);
        self.running.push((
            host.index,
            ScriptProcess::new(phase, label, machine, context.now),
        ));
        Ok(())
    }

    /// Starts the command line's script of this kind. Returns `false` if the server has none.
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
        let options = environment::machine_options(host.plan, host.servers, host.index, seed);
        let phase = match kind {
            NodeScriptKind::Start => ScriptPhase::Start,
            NodeScriptKind::PreStop => ScriptPhase::PreStop,
        };
        self.spawn(
            host,
            phase,
            kind.to_string(),
            &script.command,
            options,
            context,
        )?;
        Ok(true)
    }

    fn launch_in_pod(
        &mut self,
        host: &mut ScriptHost<'_>,
        script: ContainerCommand,
        context: &mut Context<'_>,
    ) -> Result<(), ServerError> {
        let pod = self.pod(host.index).expect("the command is from this pod");
        let seed = host.servers[host.index].draw_seed(context.chooser);
        let (command, options) =
            environment::in_container(host, pod, &script, seed).map_err(|error| {
                cannot_run(
                    host,
                    &script.label,
                    format!("cannot get its mounts: {error}"),
                )
            })?;
        self.spawn(host, script.phase, script.label, &command, options, context)
    }

    /// Prepares the server's directory and begins its scripts. Returns `false` if it has none.
    pub(super) fn start(
        &mut self,
        host: &mut ScriptHost<'_>,
        context: &mut Context<'_>,
    ) -> Result<bool, ServerError> {
        let index = host.index;
        // The scripts must see what the pod's servers have written to their configuration files.
        self.carry_rewrites_over(host)?;
        self.rewrite_targets.remove(&index);

        let is_pod_idle = self.pod_members(index).into_iter().all(|member| {
            !host.servers[member].is_running()
                && self.foreground(member).is_none()
                && !self.resumptions.contains_key(&member)
        });
        if let Some(pod) = self.pod_mut(index) {
            pod.prepare_start(host.servers, index, is_pod_idle)?;
            pod.set_ready(false, host.servers, context);
        } else if host
            .servers
            .script_of(index, NodeScriptKind::Start)
            .is_some()
        {
            host.servers.prepare_start(index, StartMethod::Script)?;
        } else {
            host.servers.prepare_start(index, StartMethod::Direct)?;
            return Ok(false);
        }

        // The simulated disk does not see a script's changes, and could not undo older ones later.
        host.servers[index].sync_disk();
        self.resume_start(host, context)?;
        Ok(true)
    }

    /// Begins the next script on the way to the server, unless that must wait for another container.
    fn resume_start(
        &mut self,
        host: &mut ScriptHost<'_>,
        context: &mut Context<'_>,
    ) -> Result<(), ServerError> {
        let Some(pod) = self.pod(host.index) else {
            return self.launch(host, NodeScriptKind::Start, context).map(drop);
        };
        let predecessor = self
            .pods
            .iter()
            .find(|other| Some(&other.spec().name) == pod.spec().starts_after.as_ref());
        let is_pending = pod.is_pending && predecessor.is_some_and(|other| !other.is_ready);
        let is_initializing = self.running.iter().any(|(owner, script)| {
            script.phase == ScriptPhase::Init && pod.members.contains(owner)
        });
        let command = pod.next_start_command(host.index);
        if is_pending || is_initializing {
            self.resumptions
                .insert(host.index, context.now + POLL_INTERVAL);
            return Ok(());
        }
        if let Some(pod) = self.pod_mut(host.index) {
            pod.is_pending = false;
        }
        self.launch_in_pod(host, command, context)
    }

    /// Shows the scripts of a pod what its servers have written to their configuration files.
    fn carry_rewrites_over(&mut self, host: &ScriptHost<'_>) -> Result<(), ServerError> {
        for member in self.pod_members(host.index) {
            if let Some(target) = self.rewrite_targets.get_mut(&member) {
                target
                    .update(&host.servers.directory_of(member))
                    .map_err(|error| write_error(&error))?;
            }
        }
        Ok(())
    }

    /// Handles an input that is meant for a script. Returns `false` if it is the server's.
    pub(super) fn handle(
        &mut self,
        host: &mut ScriptHost<'_>,
        input: Input,
        context: &mut Context<'_>,
    ) -> Result<bool, ServerError> {
        if let Input::Connected(socket)
        | Input::ConnectFailed(socket, _)
        | Input::Received(socket, _)
        | Input::Closed(socket, _) = input
            && is_script_socket(FileId(socket.0))
        {
            for script in self.scripts_of(host.index) {
                script.handle(host, FileId(socket.0), input, context);
            }
            return Ok(true);
        }

        if input == Input::GraceOver
            && let Some(script) = self.foreground(host.index)
        {
            let what = "was still running at the end of the grace period, and was killed";
            let text = script.describe_failure(&host.servers[host.index].quoted_name, what);
            context
                .effects
                .push(Effect::Violation(Cause::UnfinishedScript, text));
        } else if input == Input::PowerLoss
            && let Some(pod) = self.pod_mut(host.index)
        {
            // After a reboot the kubelet keeps a pod's volumes, but runs its init containers again.
            pod.finished_init_containers = 0;
            // A scenario whose node has no volume means that the pod is replaced instead.
            pod.is_deleted |= host.servers[host.index]
                .node()
                .is_some_and(|node| host.plan.loses_volume(InstanceId::Node(node), false));
        }

        Ok(input == Input::Terminate && self.terminate(host, context)?)
    }

    /// Begins to stop the server. Returns `false` if it must get `SIGTERM` at once.
    fn terminate(
        &mut self,
        host: &mut ScriptHost<'_>,
        context: &mut Context<'_>,
    ) -> Result<bool, ServerError> {
        if let Some(pod) = self.pod_mut(host.index) {
            pod.is_deleted = true;
            pod.set_ready(false, host.servers, context);
        }
        if let Some(script) = self.foreground(host.index) {
            if script.phase != ScriptPhase::PreStop {
                script.is_terminated = true;
                script.machine.terminate();
            }
        } else if self.resumptions.contains_key(&host.index) {
            context.effects.push(Effect::Exited(true));
        } else if let Some(hook) = self
            .pod(host.index)
            .and_then(|pod| pod.pre_stop_command(host.index))
        {
            self.launch_in_pod(host, hook, context)?;
        } else {
            return self.launch(host, NodeScriptKind::PreStop, context);
        }
        Ok(true)
    }

    pub(super) fn kill(&mut self, index: usize) {
        self.running.retain(|(owner, _)| *owner != index);
        self.resumptions.remove(&index);
        if let Some(pod) = self.pod_mut(index) {
            pod.is_ready = false;
            pod.ready_at = None;
        }
    }

    /// Applies the pod's restart policy to a node whose turn has ended with `SHUTDOWN`.
    pub(super) fn restart_after_shutdown(
        &self,
        servers: &RealServers,
        index: usize,
        effects: &mut [Effect],
    ) {
        if let Some(last @ Effect::Exited(true)) = effects.last_mut()
            && servers[index].node().is_some()
            && self
                .pod(index)
                .is_some_and(|pod| pod.spec().restarts_servers && !pod.is_deleted)
        {
            *last = Effect::Restart;
        }
    }

    /// Returns the world's time at which the scripts of the server at `index` need a turn.
    pub(super) fn next_turn(&self, index: usize, clock: RunClock) -> Time {
        let scripts = self.running.iter().filter(|(owner, _)| *owner == index);
        scripts
            .map(|(_, script)| script.next_turn(clock))
            .chain(self.resumptions.get(&index).copied())
            .chain(self.pod(index).and_then(|pod| pod.ready_at))
            .fold(Time::NEVER, Time::min)
    }

    /// Runs one script of the server, if one is due.
    pub(super) fn run_turn(
        &mut self,
        host: &mut ScriptHost<'_>,
        context: &mut Context<'_>,
    ) -> Result<Option<AfterScript>, ServerError> {
        let index = host.index;
        let now = context.now;
        let clock = host.servers.clock;

        if let Some(pod) = self.pod_mut(index)
            && pod.ready_at.is_some_and(|at| at <= now)
        {
            pod.set_ready(true, host.servers, context);
            host.log("(the pod is ready)", context.effects);
        }

        if self.resumptions.get(&index).is_some_and(|at| *at <= now) {
            self.resumptions.remove(&index);
            self.resume_start(host, context)?;
        }

        let Some(due) = self
            .running
            .iter()
            .position(|(owner, script)| *owner == index && script.next_turn(clock) <= now)
        else {
            return Ok(None);
        };

        self.carry_rewrites_over(host)?;
        let (_, mut script) = self.running.remove(due);
        let end = script
            .run(host, context)
            .map_err(|error| error.of_run(&script_name(host, &script.label)))?;
        outcome::report_missing_files(host, &script, end.as_ref(), context)?;
        match end {
            Some(end) => self.on_end(host, script, end, context),
            None => {
                self.running.push((index, script));
                Ok(None)
            }
        }
    }

    /// Returns whether no server waits for a script.
    pub(super) fn is_idle(&self) -> bool {
        self.resumptions.is_empty()
            && self
                .running
                .iter()
                .all(|(_, script)| script.phase == ScriptPhase::Background)
    }
}
