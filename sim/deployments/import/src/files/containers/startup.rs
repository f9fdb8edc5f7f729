//! Follows the containers of a pod through its first start and a restart, and names what they do
//! besides starting servers.

use std::collections::BTreeSet;
use std::mem::take;

use itertools::Itertools;

use super::application::{influence, sidecar_influence};
use super::external::ExternalFiles;
use super::files::{ContainerEntries, ContainerEntry, ContainerFiles, path_below};
use super::launch::ContainerLaunch;
use super::requests::{CliRequest, may_reach};
use super::routes::OtherService;
use super::shell::{self, ScriptOutcome};
use super::spec::{ContainerSpec, PodSpec};
use crate::files::{InitInputs, ProxyFile};
use crate::notes::{ImportNotes, RUN_SCRIPTS, UnknownScope, UnreadKind};
use crate::process::{ProcessConfig, SecondStart, VolumeLifetime};
use crate::report::SettingSource;
use crate::source::InputLine;

/// The result of one container's command.
struct ContainerStart<'t> {
    outcome: ScriptOutcome<'t>,
    processes: Vec<ProcessConfig>,
    /// The files afterwards.
    files: ContainerFiles<'t>,
}

/// The files that outlast the containers' commands.
struct PodDisk {
    volumes: ContainerEntries,
    /// The files of each container outside its mounts.
    roots: Vec<ContainerEntries>,
}

impl PodDisk {
    fn new(pod: &PodSpec) -> PodDisk {
        PodDisk {
            volumes: pod.volumes.clone(),
            roots: vec![ContainerEntries::new(); pod.containers.len()],
        }
    }

    /// Returns the files that the pod finds when it starts again.
    fn after_restart(mut self, pod: &PodSpec) -> PodDisk {
        let mounts = pod
            .containers
            .iter()
            .flat_map(|container| &container.mounts);
        let persistent = mounts.filter(|mount| mount.storage == VolumeLifetime::Persistent);
        self.volumes.retain(|path, _| {
            persistent
                .clone()
                .any(|mount| path_below(path, &mount.source).is_some())
        });
        let mut next = PodDisk::new(pod);
        next.volumes.extend(self.volumes);
        if pod.facts.storage == VolumeLifetime::Persistent {
            next.roots = self.roots;
        }
        next
    }
}

impl InitInputs {
    /// Adds `pod` if it runs a server or a Sentinel, and returns whether it does.
    pub(super) fn add_pod(
        &mut self,
        mut pod: PodSpec,
        external: &ExternalFiles<'_>,
        notes: &mut ImportNotes,
    ) -> bool {
        let mut disk = PodDisk::new(&pod);
        let first = start_pod(&pod, &mut disk, external, notes);
        let has_servers = first.iter().any(|start| !start.processes.is_empty());

        for (spec, start) in pod.containers.iter().zip(&first) {
            let change = self.note_requests(&start.outcome, &pod);
            if let Some(file) = read_proxy(spec, &start.files, notes) {
                self.proxy = file.route.or(self.proxy.take());
            } else if has_servers {
                report_scripts(&pod, spec, start, &first, change, notes);
            } else if change.is_some() || !is_understood(spec, &start.outcome) {
                let name = &pod.facts.workload;
                let scope = match change {
                    Some(_) => Some(UnknownScope::All),
                    None => influence(name, spec, &start.outcome),
                };
                let service = OtherService::new(&pod, spec, &start.files, scope);
                self.other_services.push(service);
            }
        }
        if !has_servers {
            return false;
        }

        // Start the pod again with the files that it keeps, to see whether its scripts then act
        // differently. The notes of that start are dropped.
        let second = start_pod(
            &pod,
            &mut disk.after_restart(&pod),
            external,
            &mut ImportNotes::default(),
        );
        let is_certain = |starts: &[ContainerStart<'_>], index: usize| {
            let mut relevant = starts
                .iter()
                .enumerate()
                .filter(|(other, _)| *other == index || pod.containers[*other].is_init);
            relevant.all(|(_, start)| start.outcome.doubt.is_none())
        };
        for (index, start) in first.iter().enumerate() {
            for (number, mut process) in start.processes.iter().cloned().enumerate() {
                // No file exists before the first start.
                if let Some(facts) = &mut process.container {
                    facts.erased_file = None;
                }
                if is_certain(&first, index) {
                    let has_more_requests =
                        second[index].outcome.requests.len() > start.outcome.requests.len();
                    compare_starts(
                        &mut process,
                        second[index].processes.get(number),
                        is_certain(&second, index) && !has_more_requests,
                    );
                }
                self.processes.push(process);
            }
        }

        for warning in external.warnings.take() {
            // Several pods can mount one file.
            if !notes.warnings.contains(&warning) {
                notes.warn(warning);
            }
        }

        // `--export-scripts` needs the mounted files that the containers have read.
        for (source, text) in external.mounted.take() {
            pod.volumes.insert(source, ContainerEntry::File(text));
        }
        self.pods.push(pod);
        true
    }

    /// Keeps the creation of a cluster, and returns the first request that changes anything else.
    fn note_requests(&mut self, outcome: &ScriptOutcome<'_>, pod: &PodSpec) -> Option<InputLine> {
        let mut change = None;
        for command in &outcome.requests {
            match CliRequest::classify(command, &pod.host_name) {
                CliRequest::CreateCluster(creation) => self.cluster_creation = Some(creation),
                CliRequest::Change => {
                    change.get_or_insert(command[0].place.with_text("sends commands to a server"));
                }
                CliRequest::LocalPing | CliRequest::Query => {}
            }
        }
        change
    }
}

/// Follows the containers of `pod` in order. Each finds the volumes as the previous one left them.
fn start_pod<'t>(
    pod: &PodSpec,
    disk: &mut PodDisk,
    external: &'t ExternalFiles<'t>,
    notes: &mut ImportNotes,
) -> Vec<ContainerStart<'t>> {
    let mut starts = Vec::new();
    let mut has_init_doubt = false;
    for (spec, root) in pod.containers.iter().zip(&mut disk.roots) {
        root.append(&mut disk.volumes);
        let mut files = spec.files(pod, take(root), external);
        let mut outcome = shell::trace(&spec.command(), spec.variables.clone(), &mut files);
        outcome.doubt = spec.build_doubt.clone().or(outcome.doubt);

        let mut processes = Vec::new();
        if !spec.is_init {
            let launch = ContainerLaunch {
                pod,
                spec,
                outcome: &outcome,
                is_uncertain: has_init_doubt || outcome.doubt.is_some(),
            };
            processes = launch.read_processes(&mut files, notes);
        } else if !is_understood(spec, &outcome) {
            let reason = if outcome.has_failed {
                "fails"
            } else {
                "is part of its image"
            };
            outcome.doubt.get_or_insert(spec.place.with_text(reason));
            has_init_doubt = true;
        }

        // An absolute path is in the container's own file system, and any other in a volume.
        (*root, disk.volumes) = files
            .contents
            .clone()
            .into_iter()
            .partition(|(path, _)| path.starts_with('/'));
        starts.push(ContainerStart {
            outcome,
            processes,
            files,
        });
    }
    starts
}

/// Reads the configuration of a container that runs HAProxy.
fn read_proxy(
    spec: &ContainerSpec,
    files: &ContainerFiles<'_>,
    notes: &mut ImportNotes,
) -> Option<ProxyFile> {
    let command = spec
        .image
        .name
        .contains("haproxy")
        .then(|| spec.command())?;
    let named = command
        .iter()
        .flat_map(|word| word.text.split(' '))
        .skip_while(|word| *word != "-f")
        .nth(1);
    let mut paths = named.into_iter().chain([
        "/usr/local/etc/haproxy/haproxy.cfg",
        "/etc/haproxy/haproxy.cfg",
        "/bitnami/haproxy/conf/haproxy.cfg",
    ]);
    ProxyFile::parse(
        &paths.find_map(|path| files.read_or_find(path))?.lines(),
        notes,
    )
}

/// Returns whether a container without a server is known to do nothing beyond `outcome`.
fn is_understood(spec: &ContainerSpec, outcome: &ScriptOutcome<'_>) -> bool {
    let has_known_program = !spec.entrypoint.is_empty() || spec.image.has_known_entry_point();
    spec.image.is_harmless() || has_known_program && outcome.doubt.is_none() && !outcome.has_failed
}

/// Names the commands of a container in a server's pod that the drill does not reproduce.
fn report_scripts(
    pod: &PodSpec,
    spec: &ContainerSpec,
    start: &ContainerStart<'_>,
    all: &[ContainerStart<'_>],
    change: Option<InputLine>,
    notes: &mut ImportNotes,
) {
    let name = if spec.name == pod.facts.workload {
        spec.name.clone()
    } else {
        format!("{} in {}", spec.name, pod.facts.workload)
    };

    if !spec.is_init && start.processes.is_empty() {
        if (change.is_some() || !is_understood(spec, &start.outcome))
            && !notes.is_ignored(&spec.name)
        {
            let message = format!(
                "the drill leaves out the container {name}. {RUN_SCRIPTS}, or pass --ignore {} if \
                 it cannot affect a failover.",
                spec.name
            );
            notes.within(sidecar_influence(spec, &start.outcome), |notes| {
                notes.unknown_in_script_at("start", &spec.place, message);
            });
        }
        if !spec.pre_stop.is_empty() {
            notes.unread(UnreadKind::Field, &spec.pre_stop[0].place, "preStop");
        }
        return;
    }

    // An init container prepares the settings of the whole pod.
    let configured = if spec.is_init {
        all
    } else {
        std::slice::from_ref(start)
    };
    let processes = configured.iter().flat_map(|start| &start.processes);
    notes.about_settings(processes.map(|process| process.is_sentinel), |notes| {
        if let Some(InputLine { place, text }) = &spec.build_doubt {
            notes.unknown(format!(
                "{place}: {name} {text}, so the settings are a guess. Pass its configuration \
                 files, or ask the servers with --cli."
            ));
        } else if let Some(InputLine { place, text }) = start.outcome.doubt.clone().or(change) {
            let message = format!(
                "the start script of {name} {text}, so the settings are a guess. {RUN_SCRIPTS}, \
                 or ask the servers with --cli."
            );
            notes.unknown_in_script_at("start", &place, message);
        }
    });

    if let Some(word) = spec.post_start.first() {
        let message = format!("the drill skips the post-start hook of {name}. {RUN_SCRIPTS}.");
        notes.unknown_in_script_at("start", &word.place, message);
    }
    // Tracing a hook loads the mounted files that it reads, which `--export-scripts` needs.
    for hook in [&spec.post_start, &spec.pre_stop] {
        shell::trace(hook, spec.variables.clone(), &mut start.files.clone());
    }
    report_container_probes(pod, spec, start, notes);
}

/// Names the probes of a container that can act differently from those of the drill.
fn report_container_probes(
    pod: &PodSpec,
    spec: &ContainerSpec,
    start: &ContainerStart<'_>,
    notes: &mut ImportNotes,
) {
    let trace = |command| shell::trace(command, spec.variables.clone(), &mut start.files.clone());
    for probe in spec.probes.iter().filter(|probe| !probe.command.is_empty()) {
        let outcome = trace(&probe.command);
        let is_harmless =
            |command: &Vec<InputLine>| match CliRequest::classify(command, &pod.host_name) {
                CliRequest::LocalPing => true,
                // A fatal probe restarts the container if it fails, which the drill does not do.
                CliRequest::Query => !probe.is_fatal,
                CliRequest::CreateCluster(_) | CliRequest::Change => false,
            };

        let is_opaque =
            outcome.requests.is_empty() && (outcome.doubt.is_some() || outcome.has_failed);
        // The drill takes a probe to show the state of its own container. Compose ignores a failure.
        let calls = outcome.requests.iter().cartesian_product(&start.processes);
        let reaches = calls.map(|(call, process)| may_reach(call, pod, process));
        let reaches_nothing = reaches.max() == Some(false);
        let is_misdirected = (pod.facts.is_pod || probe.is_fatal) && reaches_nothing;

        if (probe.is_fatal && is_opaque) || !outcome.requests.iter().all(is_harmless) {
            notes.unread(UnreadKind::Field, &probe.command[0].place, probe.field);
        } else if is_misdirected && !notes.is_ignored(probe.field) {
            let place = &probe.command[0].place;
            let field = probe.field;
            notes.unknown(format!(
                "{place}: the {field} does not connect to a listener of its own container. \
                 Compare -h, -p, -s and --tls with the server's settings, or pass --ignore {field}."
            ));
        }
    }
}

/// Notes in `first` how the `second` start of the process differs.
fn compare_starts(first: &mut ProcessConfig, second: Option<&ProcessConfig>, is_certain: bool) {
    // A script may append its lines again, which only `sentinel monitor` does not tolerate.
    let summarize = |process: &ProcessConfig| {
        let lines = process
            .directives
            .iter()
            .map(|directive| format!("{} {}", directive.name, directive.value()));
        (
            lines
                .clone()
                .filter(|line| line.starts_with("sentinel monitor"))
                .count(),
            lines.collect::<BTreeSet<_>>(),
        )
    };
    let result = match second {
        None if is_certain => SecondStart::Exits,
        Some(second) if is_certain && summarize(first) == summarize(second) => SecondStart::Same,
        Some(_) | None => SecondStart::Differs,
    };
    if let Some(facts) = &mut first.container {
        facts.second_start = result;
        let later = second.and_then(|second| second.container.as_ref());
        facts.resets_config = later.is_some_and(|later| later.has_fresh_config);
        if is_certain && facts.storage == VolumeLifetime::Persistent {
            facts.erased_file = later.and_then(|later| later.erased_file.clone());
        }

        for directive in &mut first.directives {
            if facts.resets_config && directive.source == Some(SettingSource::WritableFile) {
                directive.source = Some(SettingSource::ReadOnlyFile);
            }
        }
    }
}
