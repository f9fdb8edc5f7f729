//! Pods and containers, as Kubernetes and Compose both describe them.

use super::external::ExternalFiles;
use super::files::{ContainerEntries, ContainerFiles, ContainerMount, DEFAULT_DIRECTORY};
use super::image::ContainerImage;
use super::shell::{ShellVariables, split_words};
use crate::process::ContainerFacts;
use crate::source::{InputLine, InputPlace, is_listed};

/// Containers with one address. An instance of a Compose service is a pod too.
#[derive(Clone, Default)]
pub struct PodSpec {
    /// The facts that its processes share. `storage` applies to files outside all mounts.
    pub facts: ContainerFacts,
    /// The kind of its Kubernetes workload, such as `StatefulSet`. Empty in Compose.
    pub kind: String,
    /// Whether the workload's `updateStrategy` is `OnDelete`.
    pub is_updated_on_delete: bool,
    /// The result of `hostname`.
    pub host_name: String,
    /// The result of `hostname -f`, if that differs.
    pub dns_name: Option<String>,
    /// The other names that lead to it.
    pub service_names: Vec<PodAlias>,
    /// The init containers come first.
    pub containers: Vec<ContainerSpec>,
    /// The contents of its mounts before the first start.
    pub volumes: ContainerEntries,
    /// The values that it gets from Secrets, other than whole configuration files.
    pub secrets: Vec<String>,
}

impl ContainerFacts {
    pub(crate) fn pod_in<'p>(&self, pods: &'p [PodSpec]) -> Option<&'p PodSpec> {
        pods.iter().find(|pod| pod.facts.host == self.host)
    }

    pub(crate) fn spec_in<'p>(&self, pods: &'p [PodSpec]) -> Option<&'p ContainerSpec> {
        let mut containers = self.pod_in(pods)?.containers.iter();
        containers.find(|spec| spec.name == self.container)
    }
}

/// A DNS name that leads to a pod.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PodAlias {
    pub name: String,
    /// Whether it leads to the pod only while that is ready.
    pub needs_readiness: bool,
    /// Whether it is a Service with an address of its own, which resolves even without ready pods.
    pub has_cluster_ip: bool,
}

impl PodAlias {
    /// Returns a name that resolves to the pod's own address, whether or not the pod is ready.
    pub(crate) fn direct(name: &str) -> PodAlias {
        PodAlias {
            name: name.to_owned(),
            needs_readiness: false,
            has_cluster_ip: false,
        }
    }
}

/// A command with its environment.
#[derive(Clone, Default)]
pub struct ContainerSpec {
    pub place: InputPlace,
    pub name: String,
    pub is_init: bool,
    pub is_native_sidecar: bool,
    pub image: ContainerImage,
    /// The files that a Dockerfile adds to the image.
    pub image_files: ContainerEntries,
    /// The first part of the Dockerfile that is not understood, as a clause.
    pub build_doubt: Option<InputLine>,
    /// The words that replace the image's entry point.
    pub entrypoint: Vec<InputLine>,
    pub arguments: Vec<InputLine>,
    pub variables: ShellVariables,
    pub mounts: Vec<ContainerMount>,
    pub has_read_only_root: bool,
    pub working_directory: Option<String>,
    pub user: Option<u32>,
    pub post_start: Vec<InputLine>,
    pub pre_stop: Vec<InputLine>,
    pub probes: Vec<ContainerProbe>,
    /// The ports that it declares or publishes, as they are written.
    pub ports: Vec<String>,
    /// The Compose services that it depends on or links to.
    pub dependencies: Vec<String>,
    /// In bytes.
    pub memory_limit: Option<u64>,
}

/// A command that the platform runs periodically.
#[derive(Clone)]
pub struct ContainerProbe {
    pub field: &'static str,
    pub command: Vec<InputLine>,
    /// Whether its failure restarts the container.
    pub is_fatal: bool,
}

impl ContainerSpec {
    /// Sets the image. The variables must be set already, because they identify a mirror.
    pub(crate) fn set_image(&mut self, reference: &str) {
        let has_mode = self.variables.exports_suffix("_REPLICATION_MODE");
        self.image = ContainerImage::new(reference, has_mode);
    }

    /// Returns whether the image chooses the program.
    pub(crate) fn has_default_program(&self) -> bool {
        self.entrypoint.is_empty()
            && self
                .arguments
                .first()
                .is_none_or(|word| is_listed(&word.text, "-* *.conf"))
    }

    /// Returns whether its image's entry point gives the server `--loadmodule`. A script may or may
    /// not call that entry point.
    pub(crate) fn adds_modules(&self) -> bool {
        let starts_server = |word: &InputLine| word.text.ends_with("-server");
        let mut words = self.entrypoint.iter().chain(&self.arguments);

        let is_direct =
            self.entrypoint.is_empty() && self.arguments.first().is_some_and(starts_server);
        let is_called = words.any(|word| word.text.contains("entrypoint.sh"));
        self.image.has_modules() && (self.has_default_program() || is_direct || is_called)
    }

    /// Returns whether only variables tell an unknown entry point what to start.
    fn configures_image(&self) -> bool {
        !self.image.is_plain()
            && self.arguments.is_empty()
            && self.variables.exported().next().is_some()
    }

    /// Returns the command, as the entry point of an official image or of Bitnami's completes it.
    pub fn command(&self) -> Vec<InputLine> {
        let mut command = [&self.entrypoint[..], &self.arguments].concat();
        let image = &self.image;
        if self.has_default_program() && image.is_bitnami {
            let script = format!("/opt/bitnami/scripts/{}/run.sh", image.name);
            command.insert(0, self.place.with_text(script));
        } else if self.entrypoint.is_empty()
            && image.resembles_official()
            && !self.configures_image()
        {
            if self.has_default_program() {
                let program = format!("{}-server", image.product());
                command.insert(0, self.place.with_text(program));
            }

            let flags = match &*image.name {
                "redis" => None,
                "valkey" | "valkey-bundle" => self.variables.get("VALKEY_EXTRA_FLAGS"),
                _ if self.arguments.is_empty() => self.variables.get("REDIS_ARGS"),
                _ => None,
            };
            for word in split_words(&flags.unwrap_or_default()) {
                command.push(self.place.with_text(word));
            }
        }
        command
    }

    pub fn directory(&self) -> &str {
        self.working_directory
            .as_deref()
            .unwrap_or(DEFAULT_DIRECTORY)
    }

    /// Returns its file system in `pod`, with `contents` over those of the image.
    pub(super) fn files<'t>(
        &self,
        pod: &PodSpec,
        contents: ContainerEntries,
        external: &'t ExternalFiles<'t>,
    ) -> ContainerFiles<'t> {
        let mut files = ContainerFiles {
            host_name: pod.host_name.clone(),
            full_host_name: pod.dns_name.as_ref().unwrap_or(&pod.host_name).clone(),
            mounts: self.mounts.clone(),
            has_read_only_root: self.has_read_only_root,
            working_directory: self.directory().to_owned(),
            contents: self
                .image_files
                .clone()
                .into_iter()
                .chain(contents)
                .collect(),
            ..ContainerFiles::new(self.image.clone(), external)
        };
        files.create_directory(".");
        files
    }
}
