//! The command, hooks, variables and mounts of a container in a Kubernetes pod.

use std::collections::BTreeMap;

use super::entries_of;
use super::workload::KubernetesWorkload;
use crate::files::containers::field::{ManifestField, parse_memory};
use crate::files::containers::file_text::FileText;
use crate::files::containers::files::{
    ContainerEntry, ContainerMount, HOST_PREFIX, MountKind, normalize,
};
use crate::files::containers::shell::ShellVariables;
use crate::files::containers::spec::{ContainerProbe, ContainerSpec, PodSpec};
use crate::process::VolumeLifetime;
use crate::source::{InputLine, is_listed};
use crate::template::{address_of, unknown_value};

/// The fields of a container that cannot change a drill. Pulls and resources are stated assumptions,
/// the probe and the security context are read below, and the others only inform or attach a terminal.
const HARMLESS_FIELDS: &str = "imagePullPolicy ports readinessProbe resizePolicy resources \
    securityContext stdin terminationMessagePath terminationMessagePolicy tty";
/// A server answers a probe at once or not at all, and the threshold is read for commands.
const HARMLESS_PROBE_FIELDS: &str = "failureThreshold successThreshold timeoutSeconds";
/// The bytes that references to variables may add to one value.
const MAX_EXPANSION: usize = 64 << 10;

/// Adds containers to one pod of a workload.
pub(crate) struct ContainerReader<'a, 'm> {
    pub workload: &'a KubernetesWorkload<'m>,
    pub pod: &'a mut PodSpec,
}

impl<'m> ContainerReader<'_, 'm> {
    /// Reads `container` and adds it to the pod, unless its image is known to be harmless.
    pub(crate) fn add(&mut self, container: ManifestField<'m>, is_init: bool) {
        container.ignore(HARMLESS_FIELDS);
        let variables = self.variables(container);
        let [entrypoint, arguments] = ["command", "args"].map(|key| {
            words(container.at(key))
                .iter()
                .map(|word| {
                    word.place
                        .with_text(expand_references(&word.text, &variables))
                })
                .collect()
        });

        let ports = container.at("ports").items();
        let ports = ports.map(|port| port.text_at("containerPort"));
        let mut spec = ContainerSpec {
            place: container.place().clone(),
            name: container.text_at("name").to_owned(),
            is_init,
            is_native_sidecar: container.text_at("restartPolicy") == "Always",
            entrypoint,
            arguments,
            mounts: container
                .at("volumeMounts")
                .items()
                .map(|mount| self.mount(mount, &variables))
                .collect(),
            variables,
            has_read_only_root: container.text_at("securityContext.readOnlyRootFilesystem")
                == "true",
            working_directory: container.at("workingDir").text().map(str::to_owned),
            user: [container, self.workload.template.at("spec")]
                .into_iter()
                .find_map(|owner| owner.text_at("securityContext.runAsUser").parse().ok()),
            post_start: hook(container.at("lifecycle.postStart")),
            pre_stop: hook(container.at("lifecycle.preStop")),
            ports: ports.map(str::to_owned).collect(),
            memory_limit: parse_memory(container.text_at("resources.limits.memory"), 1000.0),
            ..ContainerSpec::default()
        };
        spec.set_image(container.text_at("image"));

        for field in ["livenessProbe", "readinessProbe", "startupProbe"] {
            self.add_probe(container, field, &mut spec);
        }

        // The probes of a harmless container, such as an exporter, still delay the pod's readiness.
        if spec.image.is_harmless() {
            return container.mark_read();
        }
        if let Some(word) = spec.pre_stop.first() {
            self.pod
                .facts
                .pre_stop_hook
                .get_or_insert(word.place.clone());
        }
        self.pod.containers.push(spec);
    }

    /// Adds the probe `field` of `container` to `spec`, and its timing to the pod's readiness. The
    /// default numbers are those of Kubernetes.
    fn add_probe(
        &mut self,
        container: ManifestField<'m>,
        field: &'static str,
        spec: &mut ContainerSpec,
    ) {
        let probe = container.at(field);
        probe.ignore(HARMLESS_PROBE_FIELDS);
        let number = |key, default: u16| probe.text_at(key).parse().unwrap_or(default);
        let delay = number("initialDelaySeconds", 0);
        let period = number("periodSeconds", 10);
        let readiness = &mut self.pod.facts.readiness;

        // A pod is ready only once the readiness and startup probes of all its containers pass.
        if field != "livenessProbe" && container.has(field) {
            let further_successes = number("successThreshold", 1).saturating_sub(1);
            readiness.delay = readiness.delay.max(delay);
            readiness.period = readiness.period.max(period);
            readiness.confirmation = readiness
                .confirmation
                .max(period.saturating_mul(further_successes));
            if (probe.has("httpGet") || probe.has("grpc")) && !spec.image.is_harmless() {
                readiness.opaque_probe = Some(probe.place().clone());
            }
        }

        if !spec.image.is_harmless() {
            if let Ok(port) = probe.text_at("tcpSocket.port").parse::<u16>() {
                readiness.ports.push(port);
            }
            let retry_time = period.saturating_mul(number("failureThreshold", 3).saturating_sub(1));
            // Liveness probes begin only after a startup probe has passed.
            let first = if container.has("startupProbe") {
                "startupProbe"
            } else {
                "livenessProbe"
            };
            if field == first && probe.has("exec") {
                readiness
                    .deadlines
                    .push((field, delay.saturating_add(retry_time)));
            }
        }

        spec.probes.push(ContainerProbe {
            field,
            command: words(probe.at("exec.command")),
            is_fatal: field != "readinessProbe",
        });
    }

    /// Returns the path and the entries of the ConfigMap or Secret that a field of `parent` names.
    /// There are no entries if it is not among the inputs.
    fn stored(&mut self, parent: ManifestField<'m>, suffix: &str) -> Option<StoredObject<'m>> {
        let fields = [
            ("Secret", format!("secret{suffix}")),
            ("ConfigMap", format!("configMap{suffix}")),
        ];
        let (kind, field) = fields.into_iter().find(|(_, field)| parent.has(field))?;
        let reference = parent.at(&field);
        reference.ignore("optional");
        let name = reference
            .at("name")
            .text()
            .unwrap_or(reference.text_at("secretName"));

        let object = self.workload.find([kind, "", name]).last();
        let entries: Option<BTreeMap<_, _>> =
            object.map(|object| entries_of(object).into_iter().collect());

        // Every entry of a Secret counts as secret, unless its key suggests a file or a name.
        if kind == "Secret" {
            for (key, text) in entries.iter().flatten() {
                let is_public = is_listed(
                    &key.to_ascii_lowercase(),
                    "*.conf *.acl *.sh *user *name *host *port",
                );
                if !is_public {
                    self.pod.secrets.push(text.concat());
                }
            }
        }

        Some(StoredObject {
            reference,
            path: format!("{kind}/{name}"),
            entries,
        })
    }

    /// Returns the variables of `envFrom`, and then those of `env`, which override them.
    fn variables(&mut self, container: ManifestField<'m>) -> ShellVariables {
        let mut variables = ShellVariables::default();
        for source in container.at("envFrom").items() {
            let prefix = source.text_at("prefix");
            let Some(object) = self.stored(source, "Ref") else {
                continue;
            };
            if object.entries.is_none() {
                variables.missing_source = Some(source.place().with_text(object.path));
            }
            for (key, text) in object.entries.unwrap_or_default() {
                variables.export(&format!("{prefix}{key}"), text.concat());
            }
        }

        for entry in container.at("env").items() {
            let name = entry.text_at("name");
            let from = entry.at("valueFrom");
            // A source that is not known gives a placeholder, which is reported where it is used.
            from.mark_read();
            let value = if let Some(object) = self.stored(from, "KeyRef") {
                object.value(object.reference.text_at("key")).concat()
            } else if entry.has("valueFrom") {
                self.pod_field(from.text_at("fieldRef.fieldPath"))
                    .unwrap_or_else(|| unknown_value(name))
            } else {
                expand_references(entry.text_at("value"), &variables)
            };
            variables.export(name, value);
        }
        variables
    }

    fn pod_field(&self, path: &str) -> Option<String> {
        let name = &self.pod.facts.host;
        Some(match path {
            "metadata.name" | "spec.nodeName" => name.clone(),
            "metadata.namespace" => self.workload.namespace().unwrap_or("default").to_owned(),
            "status.podIP" | "status.podIPs" | "status.hostIP" => address_of(name),
            _ => self
                .workload
                .label(path.split('\'').nth(1)?, name)?
                .to_owned(),
        })
    }

    /// Resolves an entry of `volumeMounts`. The volume of a claim template is persistent and
    /// belongs to one pod.
    fn mount(&mut self, entry: ManifestField<'m>, variables: &ShellVariables) -> ContainerMount {
        let name = entry.text_at("name");
        let mut mount = ContainerMount {
            target: normalize(entry.text_at("mountPath")),
            source: format!("volume/{name}"),
            kind: MountKind::Private,
            storage: VolumeLifetime::Persistent,
            is_read_only: entry.text_at("readOnly") == "true",
        };

        let is_claim = self
            .workload
            .object
            .at("spec.volumeClaimTemplates")
            .items()
            .any(|claim| claim.text_at("metadata.name") == name);
        let mut volumes = self.workload.template.at("spec.volumes").items();
        if let Some(volume) = volumes.find(|volume| !is_claim && volume.text_at("name") == name) {
            let volume_type = volume
                .fields()
                .map(|(key, _)| key)
                .find(|key| *key != "name");
            match volume_type {
                None | Some("emptyDir" | "ephemeral") => mount.storage = VolumeLifetime::Pod,
                Some("configMap" | "secret" | "projected") => self.project(volume, &mut mount),
                Some("persistentVolumeClaim") => {
                    let claim = volume.text_at("persistentVolumeClaim.claimName");
                    mount.source = format!("volume/{claim}");
                    mount.kind = MountKind::Shared;
                }
                Some("hostPath") => {
                    mount.source = format!("{HOST_PREFIX}{}", volume.text_at("hostPath.path"));
                    mount.kind = MountKind::External;
                }
                Some("downwardAPI") => {
                    mount.kind = MountKind::External;
                    mount.storage = VolumeLifetime::Pod;
                }
                Some(_) => mount.kind = MountKind::External,
            }
        }

        let sub_path =
            expand_references(entry.text_at("subPathExpr"), variables) + entry.text_at("subPath");
        mount.source += normalize(&sub_path).trim_end_matches('/');
        mount
    }

    /// Fills a volume from its ConfigMaps and Secrets.
    fn project(&mut self, volume: ManifestField<'m>, mount: &mut ContainerMount) {
        mount.storage = VolumeLifetime::Pod;
        mount.is_read_only = true;

        for source in volume.at("projected.sources").items().chain([volume]) {
            let Some(object) = self.stored(source, "") else {
                continue;
            };

            // `items` maps keys to paths. Without it, each key is a file of that name.
            let mut items: Vec<_> = object
                .reference
                .at("items")
                .items()
                .map(|item| (item.text_at("key"), item.text_at("path")))
                .collect();
            if items.is_empty() {
                items.extend(object.entries.iter().flatten().map(|(key, _)| (*key, *key)));
                if !volume.has("projected") {
                    // All mounts of the whole object share one source.
                    mount.source.clone_from(&object.path);
                }
            }
            if object.entries.is_none() {
                mount.kind = MountKind::External;
                // A password can be a placeholder, but a whole file must come from another input.
                items.retain(|(_, path)| !is_listed(path, "*conf* *.acl *.sh"));
            }

            for (key, path) in items {
                self.pod.volumes.insert(
                    mount.source.clone() + &normalize(path),
                    ContainerEntry::File(object.value(key)),
                );
            }
        }
    }
}

/// A ConfigMap or a Secret to which a pod refers.
struct StoredObject<'m> {
    reference: ManifestField<'m>,
    /// `KIND/NAME`
    path: String,
    entries: Option<BTreeMap<&'m str, FileText>>,
}

impl StoredObject<'_> {
    fn value(&self, key: &str) -> FileText {
        let known = self.entries.as_ref().and_then(|entries| entries.get(key));
        known.cloned().unwrap_or_else(|| {
            FileText::new(
                self.reference.place(),
                &unknown_value(&format!("{}/{key}", self.path)),
            )
        })
    }
}

fn words(list: ManifestField<'_>) -> Vec<InputLine> {
    list.items()
        .map(|item| item.place().with_text(item.text().unwrap_or_default()))
        .collect()
}

/// Returns the command of a hook. Any other kind becomes a program that a run reports as missing.
fn hook(handler: ManifestField<'_>) -> Vec<InputLine> {
    handler.mark_read();
    match handler.fields().next() {
        None => Vec::new(),
        Some(("exec", action)) => words(action.at("command")),
        Some(("sleep", action)) => ["sleep", action.text_at("seconds")]
            .map(|word| action.place().with_text(word))
            .into(),
        Some((kind, action)) => vec![action.place().with_text(format!("/{kind}-hook"))],
    }
}

/// Replaces each `$(NAME)` of a defined variable and each `$$`, as the kubelet does.
fn expand_references(mut text: &str, variables: &ShellVariables) -> String {
    let mut expanded = String::new();
    let limit = text.len() + MAX_EXPANSION;
    while let Some((before, after)) = text.split_once('$') {
        let reference = after
            .strip_prefix('(')
            .and_then(|inner| inner.split_once(')'));
        let value = reference.and_then(|(name, rest)| Some((variables.get(name)?, rest)));
        let (value, rest) = value
            .filter(|(value, _)| expanded.len() + value.len() < limit)
            .unwrap_or(("$".to_owned(), after.strip_prefix('$').unwrap_or(after)));
        expanded.extend([before, &value]);
        text = rest;
    }
    expanded + text
}
