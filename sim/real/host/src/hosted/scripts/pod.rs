//! The life cycle of a pod: its replacement, its init containers and its readiness.

use std::sync::Arc;

use rebound_engine::{Duration, Time};
use rebound_formats::script_folder::{
    ScriptContainerRole, ScriptFolder, ScriptPod, VolumeLifetime,
};
use rebound_sim::real::{Context, ServerError};
use rebound_sim::scenario::{Plan, quoted};

use super::pod_files::PodFiles;
use super::process::ScriptPhase;
use crate::hosted::launch::run_files::write_error;
use crate::hosted::launch::{RealServers, StartMethod};

/// A container's command, or one of its hooks.
pub(super) struct ContainerCommand {
    pub(super) container: usize,
    pub(super) words: Vec<String>,
    pub(super) is_hook: bool,
    pub(super) phase: ScriptPhase,
    pub(super) label: String,
}

/// The state of a pod in one run.
pub(super) struct RunningPod {
    /// Its index in the folder.
    number: usize,
    pub(super) files: PodFiles,
    /// The indices of its servers, the node first. The list is not empty.
    pub(super) members: Vec<usize>,
    /// The container of each member.
    containers: Vec<usize>,
    /// True from a `terminate` until the next start.
    pub(super) is_deleted: bool,
    /// True if it has been replaced, and its predecessor has not been ready since.
    pub(super) is_pending: bool,
    pub(super) finished_init_containers: usize,
    pub(super) is_ready: bool,
    /// The time at which it becomes ready, if all its servers run.
    pub(super) ready_at: Option<Time>,
}

/// Returns the pods of `folder` that run a server of the scenario.
pub(super) fn match_pods(
    folder: &Arc<ScriptFolder>,
    plan: &Plan,
    servers: &RealServers,
) -> Result<Vec<RunningPod>, ServerError> {
    let mismatch = |what: String| {
        ServerError::new(format!(
            "--scripts: {what}: expected a scenario from `rebound init --export-scripts` for the same files"
        ))
    };
    let directory = servers
        .run_directory()
        .canonicalize()
        .map_err(|error| write_error(&error))?;

    let mut pods = Vec::new();
    for (number, spec) in folder.pods.iter().enumerate() {
        // The servers that this pod runs, and the container of each.
        let mut members = Vec::new();
        let mut containers = Vec::new();
        for (index, server) in servers.iter().enumerate() {
            let role = ScriptContainerRole::Server(server.name.clone());
            if let Some(container) = spec
                .containers
                .iter()
                .position(|container| container.role == role)
            {
                members.push(index);
                containers.push(container);
            }
        }
        if members.is_empty() {
            continue;
        }

        if let Some(name) = spec
            .dns_name
            .as_ref()
            .filter(|name| plan.dns.find(name).is_none())
        {
            return Err(mismatch(format!(
                "{} has no DNS record {}",
                plan.path,
                quoted(name)
            )));
        }

        pods.push(RunningPod {
            number,
            files: PodFiles {
                folder: Arc::clone(folder),
                directory: directory.join(format!(".pod-{number}")),
            },
            members,
            containers,
            // The first start then creates the pod, as it would replace a deleted one.
            is_deleted: true,
            is_pending: false,
            finished_init_containers: 0,
            is_ready: false,
            ready_at: None,
        });
    }

    // Every server needs a container.
    match (0..servers.len()).find(|index| !pods.iter().any(|pod| pod.members.contains(index))) {
        Some(index) => Err(mismatch(format!(
            "no container in {} runs {}",
            folder.path.display(),
            servers[index].name
        ))),
        None => Ok(pods),
    }
}

impl RunningPod {
    pub(super) fn spec(&self) -> &ScriptPod {
        &self.files.folder.pods[self.number]
    }

    /// Prepares the files for a start of the server at `index`. A pod that was deleted is replaced if it
    /// `is_empty`. Otherwise only that container restarts.
    pub(super) fn prepare_start(
        &mut self,
        servers: &mut RealServers,
        index: usize,
        is_empty: bool,
    ) -> Result<(), ServerError> {
        let is_replaced = std::mem::take(&mut self.is_deleted) && is_empty;
        let loses_volume = match self.spec().data {
            VolumeLifetime::Container => true,
            VolumeLifetime::Pod => is_replaced,
            VolumeLifetime::Persistent => false,
        };

        if is_replaced {
            self.files
                .discard_pod()
                .map_err(|error| write_error(&error))?;
            self.finished_init_containers = 0;
            self.is_pending = servers.clock.in_scenario();
        }

        for &member in &self.members {
            if !is_replaced && member != index {
                continue;
            }

            // The directory of a sidecar Sentinel is not visible to any container.
            let loses_volume = loses_volume && member == self.members[0];
            servers.prepare_start(member, StartMethod::Container { loses_volume })?;
        }
        Ok(())
    }

    /// Adds the pod to its Services, or removes it.
    pub(super) fn set_ready(
        &mut self,
        is_ready: bool,
        servers: &RealServers,
        context: &mut Context<'_>,
    ) {
        self.is_ready = is_ready;
        self.ready_at = None;
        for &member in &self.members {
            context
                .resolver
                .set_running(context.now, servers[member].id, is_ready);
        }
    }

    /// Notes that the server at `index` is about to run. The warm-up does not wait for probes.
    pub(super) fn on_server_start(&mut self, servers: &RealServers, index: usize, now: Time) {
        if self
            .members
            .iter()
            .all(|member| *member == index || servers[*member].is_running())
        {
            let seconds = if servers.clock.in_scenario() {
                self.spec().ready_after_seconds
            } else {
                0
            };
            self.ready_at = Some(now + Duration::secs(seconds.into()));
        }
    }

    fn container_of(&self, index: usize) -> usize {
        let position = self.members.iter().position(|member| *member == index);
        self.containers[position.expect("the server is in this pod")]
    }

    fn command(&self, container: usize) -> ContainerCommand {
        let spec = &self.spec().containers[container];
        let (phase, label) = match spec.role {
            ScriptContainerRole::Init => {
                (ScriptPhase::Init, format!("init container {}", spec.name))
            }
            ScriptContainerRole::Server(_) => (ScriptPhase::Start, "start script".to_owned()),
            ScriptContainerRole::Sidecar => {
                (ScriptPhase::Background, format!("sidecar {}", spec.name))
            }
        };
        ContainerCommand {
            container,
            words: spec.command.clone(),
            is_hook: false,
            phase,
            label,
        }
    }

    fn commands_in(&self, phase: ScriptPhase) -> impl Iterator<Item = ContainerCommand> {
        (0..self.spec().containers.len())
            .map(|container| self.command(container))
            .filter(move |command| command.phase == phase)
    }

    /// Returns the next init container, or else the command of the server at `index`.
    pub(super) fn next_start_command(&self, index: usize) -> ContainerCommand {
        let init = self
            .commands_in(ScriptPhase::Init)
            .nth(self.finished_init_containers);
        init.unwrap_or_else(|| self.command(self.container_of(index)))
    }

    pub(super) fn pre_stop_command(&self, index: usize) -> Option<ContainerCommand> {
        let container = self.container_of(index);
        hook(
            container,
            &self.spec().containers[container].pre_stop,
            ScriptPhase::PreStop,
            "pre-stop script",
        )
    }

    /// Returns the commands that begin together with the server at `index`.
    pub(super) fn background_commands(&self, index: usize) -> Vec<ContainerCommand> {
        let container = self.container_of(index);
        let post_start = hook(
            container,
            &self.spec().containers[container].post_start,
            ScriptPhase::Background,
            "post-start script",
        );

        // The pod's own background commands begin once, with its first server.
        let mut commands = Vec::new();
        if index == self.members[0] {
            commands.extend(self.commands_in(ScriptPhase::Background));
        }
        if let Some(post_start) = post_start {
            commands.push(post_start);
        }
        commands
    }
}

fn hook(
    container: usize,
    words: &[String],
    phase: ScriptPhase,
    label: &str,
) -> Option<ContainerCommand> {
    (!words.is_empty()).then(|| ContainerCommand {
        container,
        words: words.to_vec(),
        is_hook: true,
        phase,
        label: label.to_owned(),
    })
}
