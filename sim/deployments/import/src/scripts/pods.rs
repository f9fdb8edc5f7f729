//! Describes the pods of a drill in the format of `pods.json`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use itertools::Itertools;
use rebound_formats::script_folder::{
    IMAGE_DIRECTORY, POD_IP_REFERENCE, ScriptContainer, ScriptContainerRole, ScriptMount,
    ScriptMountSource, ScriptPod, VOLUMES_DIRECTORY, VolumeLifetime, leads_downward,
};

use crate::deployment::ImportedDeployment;
use crate::drill::ImportedDrill;
use crate::files::containers::{
    ContainerEntry, ContainerMount, ContainerSpec, PodSpec, path_below,
};
use crate::process::{ContainerFacts, RestartPolicy};
use crate::source::InputLine;
use crate::template::address_of;

/// The user of Bitnami's images.
const BITNAMI_USER: u32 = 1_001;

/// A pod that takes part in a drill.
pub(super) struct DrillPod<'d> {
    pub(super) spec: &'d PodSpec,
    /// Its servers with their names in the scenario, the node first. There is at least one.
    pub(super) members: Vec<&'d (String, ContainerFacts)>,
}

impl<'d> DrillPod<'d> {
    pub(super) fn find_all(
        deployment: &'d ImportedDeployment,
        drill: &'d ImportedDrill,
    ) -> Result<Vec<DrillPod<'d>>, &'static str> {
        let distinct = drill
            .containers
            .iter()
            .unique_by(|(_, facts)| (&facts.host, &facts.container));
        if distinct.count() != drill.plan.nodes.len() + drill.plan.sentinels().count() {
            return Err(
                "scripts can be exported only if every server and Sentinel has a \
                container of its own in the files: use --start-script and --pre-stop-script",
            );
        }
        let pods = deployment.pods.iter().map(|spec| DrillPod {
            spec,
            members: drill
                .containers
                .iter()
                .filter(|(_, facts)| facts.host == spec.facts.host)
                .collect(),
        });
        Ok(pods.filter(|pod| !pod.members.is_empty()).collect())
    }

    /// Describes the pod, and adds its `files`.
    pub(super) fn export(
        &self,
        all: &[DrillPod<'_>],
        files: &mut BTreeMap<PathBuf, String>,
    ) -> ScriptPod {
        let spec = self.spec;
        let facts = &self.members[0].1;
        let earlier = all
            .iter()
            .map(|other| other.spec)
            .take_while(|other| other.facts.host != facts.host);
        let predecessor = earlier
            .filter(|other| spec.facts.starts_in_order && other.facts.workload == facts.workload)
            .last();

        ScriptPod {
            name: spec.host_name.clone(),
            dns_name: spec.dns_name.clone(),
            starts_after: predecessor.map(|pod| pod.host_name.clone()),
            ready_after_seconds: spec.facts.readiness.delay,
            // Docker restarts the same container with its files, whereas a pod gets a new one.
            reuses_containers: !facts.is_pod,
            restarts_servers: matches!(facts.restart, RestartPolicy::AfterSeconds(_)),
            data: facts.storage,
            containers: spec
                .containers
                .iter()
                .map(|container| self.export_container(container, files))
                .collect(),
        }
    }

    /// Describes a container of the pod, and adds the files of its mounts and image to `files`.
    fn export_container(
        &self,
        container: &ContainerSpec,
        files: &mut BTreeMap<PathBuf, String>,
    ) -> ScriptContainer {
        // A run assigns the pod's address, and substitutes it for this reference.
        let text = |text: &str| text.replace(&address_of(&self.spec.facts.host), POD_IP_REFERENCE);
        let words = |words: &[InputLine]| words.iter().map(|word| text(&word.text)).collect_vec();
        let image = &container.image;
        let mut variables: BTreeMap<_, _> = container
            .variables
            .exported()
            .map(|(name, value)| (name, text(&value)))
            .collect();

        let mut command = words(&container.command());
        if image.is_bitnami {
            // The Dockerfiles set this variable, and the entry points fail without it.
            variables.insert("BITNAMI_APP_NAME".to_owned(), image.name.clone());
            if container.entrypoint.is_empty() {
                command.insert(
                    0,
                    format!("/opt/bitnami/scripts/{}/entrypoint.sh", image.name),
                );
            }
        } else if command.is_empty()
            || (container.has_default_program() && !image.resembles_official())
        {
            // A run names this file as missing, until the user supplies it.
            command.insert(0, format!("/{}-entrypoint", image.name));
        }

        let mut mounts = container
            .mounts
            .iter()
            .unique_by(|mount| &mount.target)
            .map(|mount| self.export_mount(mount, files))
            .collect_vec();
        mounts.extend(self.export_image_files(container, files));

        let member = self
            .members
            .iter()
            .find(|(_, facts)| facts.container == container.name);
        let role = match member {
            Some((name, _)) => ScriptContainerRole::Server(name.clone()),
            None if container.is_init => ScriptContainerRole::Init,
            None => ScriptContainerRole::Sidecar,
        };
        ScriptContainer {
            name: container.name.clone(),
            image: image.reference.clone(),
            role,
            command,
            post_start: words(&container.post_start),
            pre_stop: words(&container.pre_stop),
            directory: container.directory().to_owned(),
            user: container
                .user
                .unwrap_or(if image.is_bitnami { BITNAMI_USER } else { 0 }),
            // BusyBox's `sh` has some of Bash's extensions, so Bash stands in for it.
            sh_is_bash: image.has_busybox(),
            variables,
            mounts,
        }
    }

    /// Returns the path below `volumes` for the source of a mount, or for a file in it.
    fn volume_path(&self, source: &str) -> String {
        let parts = source
            .split(['/', ':'])
            .filter(|part| !["", "."].contains(part));
        format!(
            "{}.{}",
            self.spec.facts.workload,
            parts
                .map(|part| if part == ".." { "parent" } else { part })
                .join("/")
                .replacen('/', if source.contains(':') { "/" } else { "." }, 1)
        )
    }

    /// Describes a mount, and adds the files of its volume to `files`.
    fn export_mount(
        &self,
        mount: &ContainerMount,
        files: &mut BTreeMap<PathBuf, String>,
    ) -> ScriptMount {
        let mut has_files = false;
        for (source, entry) in &self.spec.volumes {
            if let ContainerEntry::File(text) = entry
                && path_below(source, &mount.source).is_some()
            {
                add_file(
                    files,
                    VOLUMES_DIRECTORY,
                    &self.volume_path(source),
                    text.concat(),
                );
                has_files = true;
            }
        }

        let path = self.volume_path(&mount.source);
        ScriptMount {
            path: mount.target.clone(),
            source: match mount.storage {
                _ if !has_files && self.data_source() == Some(&mount.source) => {
                    ScriptMountSource::Data
                }
                VolumeLifetime::Persistent => ScriptMountSource::Persistent(path),
                VolumeLifetime::Pod | VolumeLifetime::Container => ScriptMountSource::Pod(path),
            },
            read_only: mount.is_read_only,
        }
    }

    /// Returns the source of the volume at the data directory of the pod's node.
    fn data_source(&self) -> Option<&String> {
        let (name, facts) = self.members[0];
        let server = self.spec.containers.iter().find(|container| {
            container.name == facts.container && !name.starts_with("sentinel/")
        })?;
        server
            .mounts
            .iter()
            .find(|mount| mount.target == facts.directory && !mount.is_read_only)
            .map(|mount| &mount.source)
    }

    /// Adds the files of a Dockerfile. All containers share `image`, so a file that differs from
    /// another container's becomes a mount.
    fn export_image_files(
        &self,
        container: &ContainerSpec,
        files: &mut BTreeMap<PathBuf, String>,
    ) -> Vec<ScriptMount> {
        let mut mounts = Vec::new();
        for (path, entry) in &container.image_files {
            let Some(relative) = path.strip_prefix('/') else {
                continue;
            };
            let ContainerEntry::File(text) = entry else {
                continue;
            };
            if !add_file(files, IMAGE_DIRECTORY, relative, text.concat()) {
                let source = format!("{}.image{path}", container.name);
                add_file(files, VOLUMES_DIRECTORY, &source, text.concat());
                mounts.push(ScriptMount {
                    path: path.clone(),
                    source: ScriptMountSource::Pod(source),
                    read_only: false,
                });
            }
        }
        mounts
    }
}

/// Adds a file, unless its path is taken or would leave the folder. Returns whether it is there.
fn add_file(
    files: &mut BTreeMap<PathBuf, String>,
    directory: &str,
    path: &str,
    text: String,
) -> bool {
    let path = Path::new(directory).join(path);
    leads_downward(&path) && *files.entry(path).or_insert_with(|| text.clone()) == text
}
