//! Reader of Kubernetes objects.

mod affinity;
mod container;
mod documents;
mod network_policy;
mod workload;

use rebound_stored::distinct_text;
use std::collections::BTreeMap;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;

use super::external::ExternalFiles;
use super::field::ManifestField;
use super::file_text::FileText;
use super::manifest::Manifest;
use crate::files::InitInputs;
use crate::notes::{ImportNotes, UnreadKind};
use crate::source::{InputText, is_listed};
use workload::KubernetesWorkload;

/// The default of `terminationGracePeriodSeconds`.
pub const DEFAULT_GRACE: u64 = 30;
/// The kinds that a workload reads if it refers to them, or that refer to a workload.
const REFERENCED_KINDS: &str = "ConfigMap Secret Service NetworkPolicy HorizontalPodAutoscaler";
/// The kinds that cannot change a drill. They observe, route HTTP, or provide the rights, secrets and
/// storage with which the pods already run. A disruption budget limits evictions, but no rollout.
const HARMLESS_KINDS: &str = "*List *Monitor *Role *RoleBinding Certificate ControllerRevision \
    ExternalSecret Ingress Issuer LimitRange Namespace PersistentVolume* PodDisruptionBudget \
    PodSecurityPolicy PriorityClass PrometheusRule ResourceQuota Route SealedSecret \
    ServiceAccount StorageClass";

fn objects(manifests: &[Manifest]) -> Vec<ManifestField<'_>> {
    manifests
        .iter()
        .flat_map(|manifest| {
            manifest
                .objects()
                .map(move |node| ManifestField::new(manifest, node))
        })
        .collect()
}

/// The objects by `[kind, "", ""]` and `[kind, "", name]`, and Services by `[kind, label, value]` of one
/// label that they select. A namespace can have thousands of workloads, each of which looks some up.
type ObjectIndex<'m> = BTreeMap<[String; 3], Vec<ManifestField<'m>>>;

fn index_objects<'m>(objects: &[ManifestField<'m>]) -> ObjectIndex<'m> {
    let mut index = ObjectIndex::new();
    for &object in objects {
        let kind = object.text_at("kind");
        let selector = object.at("spec.selector").fields();
        let rarest = if kind == "Service" {
            let labels = selector.filter_map(|(label, value)| Some([kind, label, value.text()?]));
            labels.min_by_key(|key| index.get(&key.map(str::to_owned)).map(Vec::len))
        } else {
            None
        };

        for key in [[kind, "", ""], [kind, "", object.text_at("metadata.name")]]
            .into_iter()
            .chain(rarest)
        {
            index
                .entry(key.map(str::to_owned))
                .or_default()
                .push(object);
        }
    }
    index
}

/// Returns the entries of a ConfigMap or a Secret.
fn entries_of(object: ManifestField<'_>) -> Vec<(&str, FileText)> {
    let (plain, encoded) = match object.text_at("kind") {
        "ConfigMap" => ("data", "binaryData"),
        "Secret" => ("stringData", "data"),
        _ => return Vec::new(),
    };
    let decoded = object.at(encoded).fields().map(|(key, value)| {
        let text = value.text().unwrap_or_default();
        // A template has a placeholder here, which stays as it is.
        let bytes = BASE64_STANDARD
            .decode(text.replace('\n', ""))
            .unwrap_or_else(|_| text.into());
        (key, FileText::new(value.place(), &distinct_text(&bytes)))
    });
    decoded
        .chain(
            object
                .at(plain)
                .fields()
                .map(|(key, value)| (key, value.file_text())),
        )
        .collect()
}

/// Returns the entries of all ConfigMaps and Secrets, with the paths `KIND/NAME/KEY`.
pub(crate) fn embedded_files(manifests: &[Manifest]) -> Vec<InputText> {
    let mut files = Vec::new();
    for object in objects(manifests) {
        let kind = object.text_at("kind");
        let name = object.text_at("metadata.name");
        for (key, text) in entries_of(object) {
            let mut file = InputText::new(format!("{kind}/{name}/{key}").into(), text.lines());
            file.is_embedded = true;
            files.push(file);
        }
    }
    files
}

/// Adds the pods that run a server or a Sentinel to `found`.
pub fn read(
    manifests: &[Manifest],
    texts: &[InputText],
    found: &mut InitInputs,
    notes: &mut ImportNotes,
) {
    let objects = objects(manifests);
    let external = ExternalFiles::new(texts, None);
    let has_controller = objects
        .iter()
        .any(|object| is_listed(object.text_at("kind"), "StatefulSet Deployment"));
    let index = index_objects(&objects);

    documents::report_other_documents(manifests, notes);
    documents::report_patches(&objects, notes);

    let mut servers = Vec::new();
    let mut used_services = Vec::new();
    for &object in &objects {
        let kind = object.text_at("kind");
        // Only `helm test` creates these.
        let hook = object
            .at("metadata.annotations")
            .child("helm.sh/hook")
            .text();
        if hook.is_some_and(|hook| hook.starts_with("test")) {
            continue;
        }

        let template = match kind {
            // `kubectl get all` also lists the objects that a controller created.
            "Pod" | "ReplicaSet"
                if has_controller && object.at("metadata").has("ownerReferences") =>
            {
                continue;
            }
            "Pod" => object,
            "StatefulSet"
            | "Deployment"
            | "ReplicaSet"
            | "ReplicationController"
            | "DeploymentConfig"
            | "Job" => object.at("spec.template"),
            _ => {
                let is_accounted_for = kind == "Kustomization" || is_listed(kind, REFERENCED_KINDS);
                if !is_accounted_for && !is_listed(kind, HARMLESS_KINDS) {
                    report_object(object, notes);
                }
                continue;
            }
        };

        let workload = KubernetesWorkload {
            object,
            template,
            objects: &index,
        };
        used_services.extend(workload.service_names());
        if workload.add_pods(&external, found, notes) {
            workload.report_unread(notes);
            servers.push(workload);
        }
    }

    affinity::place_pods(&mut found.processes);
    if !servers.is_empty() {
        let of_single_pods = found.pods.iter().flat_map(|pod| &pod.facts.aliases);
        used_services.extend(of_single_pods.map(String::as_str));
        documents::report_idle_services(&objects, &used_services, notes);
    }
    for policy in network_policy::find_restrictive(&servers) {
        report_object(policy, notes);
    }
}

fn report_object(object: ManifestField<'_>, notes: &mut ImportNotes) {
    let kind = object.text_at("kind");
    let name = object.text_at("metadata.name");
    notes.unread(
        UnreadKind::Object,
        object.place(),
        &format!("{kind}/{name}"),
    );
}
