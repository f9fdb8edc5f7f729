//! Reader of the pods that Kubernetes workloads create, with their ConfigMaps and Secrets.

use std::cell::Cell;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use itertools::Itertools;
use rebound_sim::scenario::ManifestNode;

use super::files::{ContainerFiles, ContainerMount};
use super::launch::{ContainerSpec, DEFAULT_DIRECTORY, count_of};
use super::manifest::Manifest;
use super::shell::{ShellVariables, unknown_value};
use crate::notes::ImportNotes;
use crate::process::{ContainerFacts, DataStorage, ProcessConfig};
use crate::source::{InputLine, InputText, MAX_BYTES, join_lines};

/// The default of `terminationGracePeriodSeconds`.
pub const DEFAULT_GRACE: u64 = 30;

fn text(node: &ManifestNode) -> &str {
    node.text().unwrap_or_default()
}

/// Returns the entries of all ConfigMaps and Secrets, with the paths `KIND/NAME/KEY`.
pub fn embedded_files(manifests: &[Manifest]) -> Vec<InputText> {
    let mut files = Vec::new();
    for manifest in manifests {
        for object in manifest.objects() {
            let (kind, name) = (text(&object["kind"]), text(&object["metadata"]["name"]));
            let (plain, encoded) = match kind {
                "ConfigMap" => ("data", "binaryData"),
                "Secret" => ("stringData", "data"),
                _ => continue,
            };
            let decoded = object[encoded].fields().iter().map(|(key, value)| {
                // A template has a placeholder here, which stays as it is.
                let bytes = BASE64_STANDARD
                    .decode(text(value).replace('\n', ""))
                    .unwrap_or_else(|_| text(value).into());
                (
                    key,
                    manifest
                        .place(value)
                        .with_lines(&String::from_utf8_lossy(&bytes)),
                )
            });
            let plain = object[plain]
                .fields()
                .iter()
                .map(|(key, value)| (key, manifest.lines_of(value)));
            files.extend(decoded.chain(plain).map(|(key, lines)| InputText {
                path: format!("{kind}/{name}/{key}").into(),
                lines,
                is_embedded: true,
                is_used: Cell::new(false),
            }));
        }
    }
    files
}

/// Returns the servers and Sentinels of all workloads.
pub fn processes(
    manifests: &[Manifest],
    texts: &[InputText],
    notes: &mut ImportNotes,
) -> Vec<ProcessConfig> {
    let mut files = ContainerFiles::new(texts);
    let embedded = texts.iter().filter(|it| it.is_embedded);
    files
        .contents
        .extend(embedded.map(|it| (it.path.display().to_string(), it.lines[..].into())));
    let objects: Vec<_> = manifests
        .iter()
        .flat_map(|manifest| manifest.objects().map(move |it| (manifest, it)))
        .collect();
    for text in texts
        .iter()
        .filter(|text| text.is_embedded)
        .duplicates_by(|text| &text.path)
    {
        notes.unknown(format!(
            "{} is defined twice, and init takes the last. Pass the objects of one namespace.",
            text.path.display()
        ));
    }
    let has_controller = objects
        .iter()
        .any(|(_, it)| matches!(text(&it["kind"]), "StatefulSet" | "Deployment"));
    let mut processes = Vec::new();
    for &(manifest, object) in &objects {
        let template = match text(&object["kind"]) {
            // `kubectl get all` also lists the objects that a controller created.
            "Pod" | "ReplicaSet" if has_controller && object["metadata"].has("ownerReferences") => {
                continue;
            }
            "Pod" => object,
            "StatefulSet"
            | "Deployment"
            | "ReplicaSet"
            | "ReplicationController"
            | "DeploymentConfig" => &object["spec"]["template"],
            _ => continue,
        };
        let services = objects.iter().filter(|(_, it)| selects(it, template));
        let workload = KubernetesWorkload {
            manifest,
            object,
            pod: &template["spec"],
            services: services
                .map(|(_, it)| text(&it["metadata"]["name"]).to_owned())
                .collect(),
        };
        processes.extend(workload.read_pods(&files, notes));
    }
    processes
}

/// Returns whether `object` is a Service that leads to the pods of `template`.
fn selects(object: &ManifestNode, template: &ManifestNode) -> bool {
    let (selector, labels) = (
        object["spec"]["selector"].fields(),
        &template["metadata"]["labels"],
    );
    text(&object["kind"]) == "Service"
        && !selector.is_empty()
        && selector
            .iter()
            .all(|(key, value)| labels[key].text() == value.text())
}

/// A StatefulSet, or another object that creates pods.
struct KubernetesWorkload<'m> {
    manifest: &'m Manifest,
    object: &'m ManifestNode,
    /// The `spec` of its pods.
    pod: &'m ManifestNode,
    /// The names of the Services that lead to them.
    services: Vec<String>,
}

impl KubernetesWorkload<'_> {
    fn read_pods(&self, files: &ContainerFiles<'_>, notes: &mut ImportNotes) -> Vec<ProcessConfig> {
        let first = text(&self.object["spec"]["ordinals"]["start"])
            .parse::<u32>()
            .map_or(0, u64::from);
        let mut processes = self.read_pod(first, files.clone(), notes);
        if processes.is_empty() {
            return processes;
        }
        let service = &self.object["spec"]["serviceName"];
        if service
            .text()
            .is_some_and(|name| !self.services.iter().any(|own| own == name))
        {
            notes.unknown(format!("{}: no Service in the files has this serviceName and selects these pods, so their names may not resolve. Correct it, or pass that Service.", self.manifest.place(service)));
        }
        let mut number = |parent: &ManifestNode, key| {
            let node = &parent[key];
            notes.accept(count_of(
                key,
                &self.manifest.place(node).with_text(node.text()?),
            ))
        };
        let count = number(&self.object["spec"], "replicas").unwrap_or(1);
        let grace = number(self.pod, "terminationGracePeriodSeconds").unwrap_or(DEFAULT_GRACE);
        processes.retain(|_| count > 0);
        for ordinal in 1..count {
            processes.extend(self.read_pod(first + ordinal, files.clone(), notes));
        }
        processes
            .iter_mut()
            .flat_map(|it| &mut it.container)
            .for_each(|it| it.grace = grace);
        processes
    }

    fn read_pod(
        &self,
        ordinal: u64,
        mut files: ContainerFiles<'_>,
        notes: &mut ImportNotes,
    ) -> Vec<ProcessConfig> {
        let name = self.object["metadata"]["name"].text().unwrap_or("valkey");
        let is_pod = text(&self.object["kind"]) == "Pod";
        let (sidecars, initializers): (Vec<_>, Vec<_>) = self.pod["initContainers"]
            .items()
            .iter()
            .partition(|container| text(&container["restartPolicy"]) == "Always");
        let containers = self.pod["containers"].items().iter().chain(sidecars);
        let hooked = containers
            .clone()
            .find(|container| container["lifecycle"].has("preStop"));
        let facts = ContainerFacts {
            host: if is_pod {
                name.to_owned()
            } else {
                format!("{name}-{ordinal}")
            },
            is_pod: true,
            restarts_at_once: text(&self.pod["restartPolicy"]) != "Never",
            pre_stop_hook: hooked.map(|container| {
                self.manifest
                    .place(&container["lifecycle"]["preStop"])
                    .clone()
            }),
            aliases: self.services.clone(),
            workload: name.to_owned(),
            storage: DataStorage::Container,
            ..ContainerFacts::default()
        };
        let mut is_conditional = false;
        for container in initializers {
            is_conditional |= self
                .prepare(container, &facts, &mut files)
                .trace(&mut files)
                .is_conditional;
        }
        let mut processes = Vec::new();
        for container in containers {
            let mut files = files.clone();
            let spec = self.prepare(container, &facts, &mut files);
            let Some(process) = spec.read_process(&mut files, notes) else {
                continue;
            };
            if is_conditional {
                spec.warn_of_script(notes);
            }
            if container["lifecycle"].has("postStart") {
                notes.unknown_in_script("start", format!("{}: the drill skips the postStart hook of {name}. Run it with --export-scripts DIR.", spec.place));
            }
            processes.push(process);
        }
        processes
    }

    /// Mounts the volumes of `container` in `files`, and returns its command.
    fn prepare(
        &self,
        container: &ManifestNode,
        facts: &ContainerFacts,
        files: &mut ContainerFiles<'_>,
    ) -> ContainerSpec {
        files.mounts = container["volumeMounts"]
            .items()
            .iter()
            .flat_map(|it| self.mounts_of(it, files))
            .collect();
        files.working_directory = container["workingDir"]
            .text()
            .unwrap_or(DEFAULT_DIRECTORY)
            .to_owned();
        let variables = self.variables_of(container, &facts.host, files);
        let words = |key| -> Vec<InputLine> {
            let word = |it| {
                self.manifest
                    .place(it)
                    .with_text(expand_references(text(it), &variables))
            };
            container[key].items().iter().map(word).collect()
        };
        ContainerSpec {
            place: self.manifest.place(container).clone(),
            name: text(&container["name"]).to_owned(),
            image: text(&container["image"]).to_owned(),
            entrypoint: words("command"),
            arguments: words("args"),
            variables,
            facts: facts.clone(),
        }
    }

    fn mounts_of(&self, mount: &ManifestNode, files: &ContainerFiles<'_>) -> Vec<ContainerMount> {
        let [name, target, sub_path] =
            ["name", "mountPath", "subPath"].map(|key| text(&mount[key]));
        let plain = |storage| {
            vec![ContainerMount {
                target: target.to_owned(),
                source: format!("volume/{name}/{sub_path}"),
                storage,
                is_external: false,
            }]
        };
        let claims = self.object["spec"]["volumeClaimTemplates"].items();
        let volume = self.pod["volumes"]
            .items()
            .iter()
            .find(|it| text(&it["name"]) == name);
        let Some(volume) = volume.filter(|_| {
            !claims
                .iter()
                .any(|it| text(&it["metadata"]["name"]) == name)
        }) else {
            return plain(DataStorage::Persistent);
        };
        let mut mounts = Vec::new();
        for source in volume["projected"]["sources"]
            .items()
            .iter()
            .chain([volume])
        {
            let (kind, source) = if source.has("secret") {
                ("Secret", &source["secret"])
            } else {
                ("ConfigMap", &source["configMap"])
            };
            let Some(object) = source["name"].text().or(source["secretName"].text()) else {
                continue;
            };
            let folder = format!("{kind}/{object}/");
            let keys = files
                .contents
                .keys()
                .filter_map(|it| it.strip_prefix(&folder));
            let is_external = keys.clone().next().is_none();
            let renamed = source["items"]
                .items()
                .iter()
                .map(|it| (text(&it["key"]), text(&it["path"])));
            for (key, path) in renamed.chain(keys.chain([sub_path]).map(|key| (key, key))) {
                mounts.extend(path.strip_prefix(sub_path).map(|rest| ContainerMount {
                    target: format!("{}/{rest}", target.trim_end_matches('/')),
                    source: format!("{folder}{key}"),
                    storage: DataStorage::Container,
                    is_external,
                }));
            }
        }
        if !mounts.is_empty() {
            mounts
        } else if volume.has("emptyDir") || volume.has("ephemeral") || volume.fields().len() == 1 {
            plain(DataStorage::Pod)
        } else {
            plain(DataStorage::Persistent)
        }
    }

    fn variables_of(
        &self,
        container: &ManifestNode,
        host: &str,
        files: &ContainerFiles<'_>,
    ) -> ShellVariables {
        let mut variables = ShellVariables::default();
        for source in container["envFrom"].items() {
            let (kind, field) = if source.has("secretRef") {
                ("Secret", "secretRef")
            } else {
                ("ConfigMap", "configMapRef")
            };
            let folder = format!("{kind}/{}/", text(&source[field]["name"]));
            variables.is_incomplete |= !files.contents.keys().any(|it| it.starts_with(&folder));
            for (path, lines) in &files.contents {
                if let Some(key) = path.strip_prefix(&folder) {
                    variables.set(
                        &format!("{}{key}", text(&source["prefix"])),
                        join_lines(lines),
                    );
                }
            }
        }
        for entry in container["env"].items() {
            let (name, from) = (text(&entry["name"]), &entry["valueFrom"]);
            let stored = |kind, reference: &ManifestNode| {
                let path = format!(
                    "{kind}/{}/{}",
                    text(&reference["name"]),
                    text(&reference["key"])
                );
                files
                    .contents
                    .get(&path)
                    .map_or_else(|| unknown_value(&path), |it| join_lines(it))
            };
            let value = match text(&from["fieldRef"]["fieldPath"]) {
                "metadata.name" => host.to_owned(),
                "metadata.namespace" => self.object["metadata"]["namespace"]
                    .text()
                    .unwrap_or("default")
                    .to_owned(),
                field if field.contains("pod-index") => host.rsplit('-').take(1).collect(),
                _ if from.has("secretKeyRef") => stored("Secret", &from["secretKeyRef"]),
                _ if from.has("configMapKeyRef") => stored("ConfigMap", &from["configMapKeyRef"]),
                _ if entry.has("valueFrom") => unknown_value(name),
                _ => expand_references(text(&entry["value"]), &variables),
            };
            variables.set(name, value);
        }
        variables
    }
}

/// Replaces each `$(NAME)` of a defined variable, as the kubelet does.
fn expand_references(text: &str, variables: &ShellVariables) -> String {
    let mut parts = text.split("$(");
    let mut expanded = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let reference = part.split_once(')').filter(|_| expanded.len() < MAX_BYTES);
        let replaced = reference.and_then(|(name, rest)| Some(variables.get(name)? + rest));
        expanded += &replaced.unwrap_or_else(|| format!("$({part}"));
    }
    expanded
}
