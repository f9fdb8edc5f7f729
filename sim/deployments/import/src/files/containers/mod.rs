//! Finds the servers and Sentinels of Kubernetes manifests and Compose files.
//!
//! `kubernetes` and `compose` describe each pod as a [`PodSpec`], and report the fields that they
//! have not read. `startup` follows the pod's commands with `shell`, and `launch` turns each
//! server's arguments into directives.

mod application;
mod bitnami;
mod compose;
mod external;
mod field;
mod file_text;
mod files;
mod image;
mod kubernetes;
mod launch;
mod manifest;
mod readiness;
mod requests;
mod routes;
mod shell;
mod spec;
mod startup;

use itertools::Itertools;

use crate::defect::DefectKind;
use crate::files::InitInputs;
use crate::notes::{ImportNotes, UnknownScope};
use crate::process::ContainerFacts;
use crate::source::InputText;
pub(crate) use files::path_below;
pub use files::{ContainerEntry, ContainerMount};
pub use kubernetes::DEFAULT_GRACE;
pub(crate) use kubernetes::embedded_files;
pub use manifest::Manifest;
pub use requests::ClusterCreation;
pub use routes::OtherService;
pub(crate) use shell::patterns::compile_glob;
pub use spec::{ContainerSpec, PodAlias, PodSpec};

impl InitInputs {
    /// Starts the containers of `manifests`, which may read `texts`, and adds the pods that run a
    /// server or a Sentinel.
    pub(super) fn read_containers(
        &mut self,
        manifests: &[Manifest],
        texts: &[InputText],
        notes: &mut ImportNotes,
    ) {
        kubernetes::read(manifests, texts, self, notes);
        compose::read(manifests, texts, self, notes);
        self.report_other_services(notes);
        notes.report_bystanders();
        for pod in self.pods.iter().duplicates_by(|pod| &pod.facts.host) {
            notes.unknown(format!(
                "{}: {} is defined twice. Pass the objects of one namespace.",
                pod.containers[0].place, pod.facts.workload
            ));
        }
        self.remove_cluster_creators(notes);
        self.report_shared_files(notes);
        self.warn_of_saved_modules(notes);
    }

    /// Removes each container that creates a cluster of other containers, and so is no node of it.
    fn remove_cluster_creators(&mut self, notes: &mut ImportNotes) {
        let containers = self.processes.iter().flat_map(|process| &process.container);
        let is_outside = |creator: &&ContainerFacts| {
            // An address that names no container may be a published port of the creator itself.
            let is_other = |address: &String| {
                !creator.has_address(address)
                    && containers.clone().any(|facts| facts.has_address(address))
            };
            !creator.created_members.is_empty() && creator.created_members.iter().all(is_other)
        };
        let creators = containers.clone().filter(is_outside);

        for host in creators.map(|facts| facts.host.clone()).collect_vec() {
            notes.assume(format!("{host} only creates the cluster."));
            self.pods.retain(|pod| pod.facts.host != host);
            self.processes.retain(|process| {
                let container = process.container.as_ref();
                container.is_none_or(|facts| facts.host != host)
            });
        }
    }

    /// A process that restarts loads whatever was written last. Even a replica that never saves writes
    /// its snapshot in a full resync.
    fn report_shared_files(&self, notes: &mut ImportNotes) {
        let written = self.processes.iter().flat_map(|process| {
            let files = process
                .container
                .iter()
                .flat_map(|facts| &facts.shared_files);
            files.map(move |file| (process, file))
        });
        let shared = written.duplicates_by(|(_, file)| *file);

        for (process, file) in shared.unique_by(|(process, _)| process.is_sentinel) {
            let place = &process.place;
            notes.unknown_within(
                UnknownScope::Restart,
                format!(
                    "{place}: several processes write {file}, but the drill gives each its own. \
                     Mount a directory for each."
                ),
            );
            if !process.is_sentinel {
                let text = format!(
                    "Several servers write {file}, so one that restarts can load the state of \
                     another. Mount a directory for each."
                );
                notes.defect(DefectKind::SharedFiles, place, text);
            }
        }
    }

    /// Sentinel sends `CONFIG REWRITE` in each failover, which saves the modules of the entry point.
    fn warn_of_saved_modules(&self, notes: &mut ImportNotes) {
        for process in self.processes.iter().filter(|process| !process.is_sentinel) {
            let Some(facts) = &process.container else {
                continue;
            };
            let Some(spec) = facts.spec_in(&self.pods) else {
                continue;
            };

            let mut words = spec.entrypoint.iter().chain(&spec.arguments);
            let handles_modules = words.any(|word| word.text.contains("loadmodule"));
            let keeps_file = facts.config_file.is_some() && !facts.resets_config;
            if keeps_file && spec.adds_modules() && !handles_modules {
                notes.warn_of_first(
                    &facts.workload,
                    "gets --loadmodule from its image. Any CONFIG REWRITE, as in a failover outside \
                     a cluster, adds loadmodule lines to its file. It then does not start until you \
                     delete them.",
                );
            }
        }
    }
}
