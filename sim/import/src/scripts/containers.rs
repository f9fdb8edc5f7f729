//! The command, hooks, variables and mounts of an exported container.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use rebound_host::script_folder::{
    POD_IP_REFERENCE, ScriptContainer, ScriptContainerRole, ScriptMount, ScriptMountSource,
    VOLUMES_DIRECTORY, leads_downward,
};
use rebound_sim::scenario::ManifestNode;

use super::passwords::{PasswordPlaceholders, names_password};
use super::pods::{ManifestPod, name_of, text};
use crate::source::MAX_BYTES;

/// The data directories of the official images and of Bitnami's.
const DATA_DIRECTORIES: [&str; 3] = ["/data", "/bitnami/valkey/data", "/bitnami/redis/data"];

/// The export of one pod's containers.
pub(super) struct ContainerExporter<'a> {
    pub(super) pod: &'a ManifestPod<'a>,
    pub(super) files: &'a mut BTreeMap<PathBuf, String>,
    pub(super) passwords: &'a mut PasswordPlaceholders,
}

impl ContainerExporter<'_> {
    pub(super) fn export(
        &mut self,
        container: &ManifestNode,
        role: ScriptContainerRole,
    ) -> ScriptContainer {
        let (image, variables) = (text(&container["image"]), self.variables(container));
        let words = |key: &str| {
            Vec::from_iter(
                container[key]
                    .items()
                    .iter()
                    .map(|word| expand(text(word), &variables)),
            )
        };
        let mut command = [words("command"), words("args")].concat();
        if container["command"].items().is_empty() {
            add_entry_point(image, &mut command);
        }
        let user = [container, &self.pod.template["spec"]]
            .into_iter()
            .find_map(|owner| text(&owner["securityContext"]["runAsUser"]).parse().ok());
        ScriptContainer {
            name: text(&container["name"]).to_owned(),
            image: image.to_owned(),
            role,
            command,
            post_start: hook(&container["lifecycle"]["postStart"]),
            pre_stop: hook(&container["lifecycle"]["preStop"]),
            directory: container["workingDir"]
                .text()
                .unwrap_or(DATA_DIRECTORIES[0])
                .to_owned(),
            user: user.unwrap_or(if image.contains("bitnami") { 1_001 } else { 0 }),
            sh_is_bash: image.contains("alpine") || image.contains("busybox"),
            variables,
            mounts: container["volumeMounts"]
                .items()
                .iter()
                .map(|mount| self.mount(mount))
                .collect(),
        }
    }

    /// Returns the entries of a ConfigMap or a Secret.
    fn entries(&mut self, kind: &str, name: &str) -> BTreeMap<String, String> {
        let mut entries = BTreeMap::new();
        for object in self
            .pod
            .neighbours(kind)
            .filter(|object| name_of(object) == name)
        {
            for field in ["data", "stringData"] {
                for (key, value) in object[field].fields() {
                    let mut value = text(value).to_owned();
                    if kind == "Secret" {
                        if field == "data"
                            && let Ok(bytes) = BASE64_STANDARD.decode(value.replace('\n', ""))
                        {
                            value = String::from_utf8_lossy(&bytes).into_owned();
                        }
                        // Files keep their text, and lose their passwords later.
                        if ![".conf", ".acl", ".sh"]
                            .iter()
                            .any(|suffix| key.ends_with(suffix))
                        {
                            value = self.passwords.replace(&value);
                        }
                    } else if names_password(key) && !key.contains('.') {
                        value = self.passwords.replace(&value);
                    }
                    entries.insert(key.clone(), value);
                }
            }
        }
        entries
    }

    /// Returns one entry. That of a Secret outside the manifests is a placeholder too.
    fn entry(&mut self, kind: &str, name: &str, key: &str) -> Option<String> {
        self.entries(kind, name).remove(key).or_else(|| {
            (kind == "Secret").then(|| self.passwords.replace(&format!("Secret/{name}/{key}")))
        })
    }

    fn variables(&mut self, container: &ManifestNode) -> BTreeMap<String, String> {
        let mut variables = BTreeMap::new();
        let image = text(&container["image"]);
        // The Dockerfiles set this variable, and the entry points fail without it.
        if image.contains("bitnami") {
            variables.insert("BITNAMI_APP_NAME".to_owned(), image_name(image));
        }
        for source in container["envFrom"].items() {
            for (kind, field) in [("Secret", "secretRef"), ("ConfigMap", "configMapRef")] {
                for (key, value) in self.entries(kind, text(&source[field]["name"])) {
                    variables.insert(format!("{}{key}", text(&source["prefix"])), value);
                }
            }
        }
        for entry in container["env"].items() {
            let (name, from) = (text(&entry["name"]), &entry["valueFrom"]);
            let stored = [("Secret", "secretKeyRef"), ("ConfigMap", "configMapKeyRef")]
                .into_iter()
                .find(|(_, field)| from.has(field));
            let value = match (stored, text(&from["fieldRef"]["fieldPath"])) {
                (Some((kind, field)), _) => {
                    self.entry(kind, text(&from[field]["name"]), text(&from[field]["key"]))
                }
                (None, "") => Some(expand(text(&entry["value"]), &variables)),
                (None, "metadata.name" | "spec.nodeName") => Some(self.pod.name.to_owned()),
                (None, "metadata.namespace") => Some(self.pod.namespace().to_owned()),
                (None, "status.podIP" | "status.podIPs" | "status.hostIP") => {
                    Some(POD_IP_REFERENCE.to_owned())
                }
                (None, path) => path
                    .split('\'')
                    .nth(1)
                    .and_then(|key| self.pod.label(key))
                    .map(str::to_owned),
            };
            variables.extend(value.map(|value| {
                (
                    name.to_owned(),
                    if names_password(name) {
                        self.passwords.replace(&value)
                    } else {
                        value
                    },
                )
            }));
        }
        variables
    }

    fn mount(&mut self, mount: &ManifestNode) -> ScriptMount {
        let name = format!(
            "{}.{}",
            self.pod.members[0].1.workload,
            text(&mount["name"])
        );
        let volumes = self.pod.template["spec"]["volumes"].items();
        let volume = volumes
            .iter()
            .find(|volume| volume["name"].text() == mount["name"].text());
        let mut read_only = text(&mount["readOnly"]) == "true";
        for source in volume.into_iter().flat_map(|volume| {
            volume["projected"]["sources"]
                .items()
                .iter()
                .chain([volume])
        }) {
            for (kind, field) in [("Secret", "secret"), ("ConfigMap", "configMap")] {
                if source.has(field) {
                    read_only = true;
                    self.add_files(&name, kind, &source[field]);
                }
            }
        }
        let path = format!("{name}/{}", text(&mount["subPath"]))
            .trim_end_matches('/')
            .to_owned();
        // A name without a volume is that of a claim template.
        let persists = volume.is_none_or(|volume| {
            ["persistentVolumeClaim", "hostPath", "nfs"]
                .iter()
                .any(|kind| volume.has(kind))
        });
        ScriptMount {
            path: format!("/{}", text(&mount["mountPath"]).trim_matches('/')),
            source: if persists {
                ScriptMountSource::Persistent(path)
            } else {
                ScriptMountSource::Pod(path)
            },
            read_only,
        }
    }

    fn add_files(&mut self, volume: &str, kind: &str, source: &ManifestNode) {
        let name = source["name"].text().unwrap_or(text(&source["secretName"]));
        let entries = match source["items"].items() {
            [] => self.entries(kind, name),
            items => items
                .iter()
                .filter_map(|item| {
                    Some((
                        text(&item["path"]).to_owned(),
                        self.entry(kind, name, text(&item["key"]))?,
                    ))
                })
                .collect(),
        };
        for (key, contents) in entries {
            let path = Path::new(VOLUMES_DIRECTORY).join(volume).join(key);
            // Kubernetes rejects any other path, and it would leave the folder.
            if leads_downward(&path) {
                self.files.insert(path, contents);
            }
        }
    }
}

/// Replaces each `$(NAME)` of a defined variable, as the kubelet does.
fn expand(text: &str, variables: &BTreeMap<String, String>) -> String {
    variables
        .iter()
        .fold(text.to_owned(), |text, (name, value)| {
            text.replacen(
                &format!("$({name})"),
                value,
                MAX_BYTES.saturating_sub(text.len()) / value.len().max(1),
            )
        })
}

/// A hook that is no command becomes a program that a run reports as missing.
fn hook(handler: &ManifestNode) -> Vec<String> {
    match handler.fields() {
        [] => Vec::new(),
        _ if handler.has("exec") => handler["exec"]["command"]
            .items()
            .iter()
            .map(|word| text(word).to_owned())
            .collect(),
        _ if handler.has("sleep") => vec![
            "sleep".to_owned(),
            text(&handler["sleep"]["seconds"]).to_owned(),
        ],
        [(kind, _), ..] => vec![format!("/{kind}-hook")],
    }
}

/// Returns the name without its registry and tag.
fn image_name(image: &str) -> String {
    image
        .rsplit('/')
        .take(1)
        .flat_map(|last| last.split([':', '@']).take(1))
        .collect()
}

/// Completes the arguments of a container without a `command`. An unknown image's entry point is left to the
/// user.
fn add_entry_point(image: &str, command: &mut Vec<String>) {
    let name = image_name(image);
    if image.contains("bitnami") {
        if command.is_empty() {
            command.push(format!("/opt/bitnami/scripts/{name}/run.sh"));
        }
        command.insert(0, format!("/opt/bitnami/scripts/{name}/entrypoint.sh"));
    } else if command
        .first()
        .is_none_or(|word| word.starts_with('-') || word.ends_with(".conf"))
    {
        command.insert(
            0,
            if ["valkey", "redis"].contains(&&*name) {
                format!("{name}-server")
            } else {
                format!("/{name}-entrypoint")
            },
        );
    }
}

/// Shows the node's directory wherever the volume at its container's data directory is mounted.
pub(super) fn mount_data_directory(containers: &mut [ScriptContainer], server: &str) {
    let mut mounts = containers
        .iter()
        .filter(|container| container.name == server)
        .flat_map(|container| &container.mounts);
    let source = mounts
        .find(|mount| !mount.read_only && DATA_DIRECTORIES.contains(&&*mount.path))
        .map(|mount| mount.source.clone());
    for mount in containers
        .iter_mut()
        .flat_map(|container| &mut container.mounts)
    {
        if Some(&mount.source) == source.as_ref() {
            mount.source = ScriptMountSource::Data;
        }
    }
}
