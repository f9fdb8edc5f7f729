//! The pods of a drill in the manifests, with their labels, Services and start order.

use std::collections::BTreeMap;
use std::path::PathBuf;

use itertools::Itertools;
use rebound_host::script_folder::{ScriptContainerRole, ScriptPod, VolumeLifetime};
use rebound_sim::scenario::ManifestNode;

use super::containers::{ContainerExporter, mount_data_directory};
use super::passwords::PasswordPlaceholders;
use crate::drill::ImportedDrill;
use crate::process::{ContainerFacts, DataStorage};

pub(super) fn text(node: &ManifestNode) -> &str {
    node.text().unwrap_or_default()
}

pub(super) fn name_of(object: &ManifestNode) -> &str {
    text(&object["metadata"]["name"])
}

/// One pod of a workload.
pub(super) struct ManifestPod<'m> {
    pub(super) name: &'m str,
    /// Its servers with their names in the scenario, the node first.
    pub(super) members: Vec<&'m (String, ContainerFacts)>,
    pub(super) template: &'m ManifestNode,
    workload: &'m ManifestNode,
    objects: &'m [&'m ManifestNode],
}

fn template_of(object: &ManifestNode) -> &ManifestNode {
    if object["spec"].has("template") {
        &object["spec"]["template"]
    } else {
        object
    }
}

impl<'m> ManifestPod<'m> {
    /// Returns the pods by ordinal, or `None` if a process of the drill is in none.
    pub(super) fn find_all(
        objects: &'m [&'m ManifestNode],
        drill: &'m ImportedDrill,
    ) -> Option<Vec<ManifestPod<'m>>> {
        let mut pods = Vec::new();
        for (_, facts) in drill.containers.iter().unique_by(|(_, facts)| &facts.host) {
            let workload = *objects.iter().find(|object| {
                name_of(object) == facts.workload && template_of(object)["spec"].has("containers")
            })?;
            let members = drill
                .containers
                .iter()
                .filter(|(_, other)| other.host == facts.host)
                .collect();
            pods.push(ManifestPod {
                name: &facts.host,
                members,
                template: template_of(workload),
                workload,
                objects,
            });
        }
        pods.sort_by_key(|pod| (pod.name.len(), pod.name));
        (drill.containers.len() == drill.plan.nodes.len() + drill.plan.sentinels().count())
            .then_some(pods)
    }

    pub(super) fn namespace(&self) -> &str {
        self.workload["metadata"]["namespace"]
            .text()
            .unwrap_or("default")
    }

    /// Returns the objects of one kind in its namespace.
    pub(super) fn neighbours(&self, kind: &str) -> impl Iterator<Item = &'m ManifestNode> {
        self.objects.iter().copied().filter(move |object| {
            text(&object["kind"]) == kind
                && object["metadata"]["namespace"]
                    .text()
                    .is_none_or(|own| own == self.namespace())
        })
    }

    pub(super) fn label(&self, key: &str) -> Option<&str> {
        match key {
            "statefulset.kubernetes.io/pod-name" => Some(self.name),
            "apps.kubernetes.io/pod-index" => self.name.rsplit('-').next(),
            _ => self.template["metadata"]["labels"][key].text(),
        }
    }

    /// Returns the Services that select it.
    pub(super) fn services(&self) -> impl Iterator<Item = &'m ManifestNode> {
        self.neighbours("Service").filter(|service| {
            let selector = service["spec"]["selector"].fields();
            !selector.is_empty()
                && selector
                    .iter()
                    .all(|(key, value)| self.label(key) == value.text())
        })
    }

    pub(super) fn service_dns_name(&self, service: &str) -> String {
        format!("{service}.{}.svc.cluster.local", self.namespace())
    }

    pub(super) fn dns_name(&self) -> Option<String> {
        let service = self.workload["spec"]["serviceName"]
            .text()
            .filter(|name| !name.is_empty())?;
        Some(format!("{}.{}", self.name, self.service_dns_name(service)))
    }

    pub(super) fn starts_in_order(&self) -> bool {
        text(&self.workload["kind"]) == "StatefulSet"
            && text(&self.workload["spec"]["podManagementPolicy"]) != "Parallel"
    }

    /// Returns the longest initial delay of a probe that readiness depends on.
    pub(super) fn ready_after_seconds(&self) -> u16 {
        let containers = self.template["spec"]["containers"].items().iter();
        let probes = containers
            .flat_map(|container| [&container["readinessProbe"], &container["startupProbe"]]);
        probes
            .filter_map(|probe| text(&probe["initialDelaySeconds"]).parse().ok())
            .max()
            .unwrap_or(0)
    }

    /// Describes the pod for `pods.json`, and adds its mounted `files`.
    pub(super) fn export(
        &self,
        all: &[ManifestPod<'_>],
        files: &mut BTreeMap<PathBuf, String>,
        passwords: &mut PasswordPlaceholders,
    ) -> ScriptPod {
        let mut exporter = ContainerExporter {
            pod: self,
            files,
            passwords,
        };
        let mut containers = Vec::new();
        for list in ["initContainers", "containers"] {
            for container in self.template["spec"][list].items() {
                let member = self
                    .members
                    .iter()
                    .find(|(_, facts)| facts.container == text(&container["name"]));
                let role = match member {
                    Some((name, _)) => ScriptContainerRole::Server(name.clone()),
                    None if list == "initContainers" && !container.has("restartPolicy") => {
                        ScriptContainerRole::Init
                    }
                    // A metrics exporter only reads.
                    None if text(&container["image"]).contains("exporter") => continue,
                    None => ScriptContainerRole::Sidecar,
                };
                containers.push(exporter.export(container, role));
            }
        }
        let (first, facts) = self.members[0];
        if !first.starts_with("sentinel/") {
            mount_data_directory(&mut containers, &facts.container);
        }
        let earlier = all.iter().take_while(|other| other.name != self.name);
        let predecessor = earlier
            .filter(|other| self.starts_in_order() && std::ptr::eq(other.workload, self.workload))
            .last();
        ScriptPod {
            name: self.name.to_owned(),
            dns_name: self.dns_name(),
            starts_after: predecessor.map(|pod| pod.name.to_owned()),
            ready_after_seconds: self.ready_after_seconds(),
            reuses_containers: false,
            restarts_servers: matches!(
                text(&self.template["spec"]["restartPolicy"]),
                "" | "Always"
            ),
            data: match facts.storage {
                DataStorage::Persistent => VolumeLifetime::Persistent,
                DataStorage::Pod => VolumeLifetime::Pod,
                DataStorage::Container => VolumeLifetime::Container,
            },
            containers,
        }
    }
}
