//! Accounts for the documents from which no pod and no setting is read, such as patches.

use itertools::Itertools;

use super::HARMLESS_KINDS;
use crate::files::containers::field::ManifestField;
use crate::files::containers::manifest::Manifest;
use crate::notes::ImportNotes;
use crate::report::InitInputFormat;
use crate::source::is_listed;

const RENDER: &str = "Pass the rendered objects, as in `kubectl kustomize DIR | rebound drill -`.";

/// The ports of a server and of a Sentinel, unless a setting changes them.
const DEFAULT_PORTS: [&str; 2] = ["6379", "26379"];

/// Reports each document of a Kubernetes manifest that has content, but is no object.
pub(super) fn report_other_documents(manifests: &[Manifest], notes: &mut ImportNotes) {
    for manifest in manifests {
        if manifest.format() != Some(InitInputFormat::Kubernetes) {
            continue;
        }

        for document in &manifest.documents {
            let has_content = !document.fields().is_empty() || !document.items().is_empty();
            if has_content && !document.has("kind") && !document.has("items") {
                notes.leading_unknown(format!(
                    "{}: this document is no Kubernetes object, so the drill does not apply it. \
                     {RENDER}",
                    manifest.place(document)
                ));
            }
        }
    }
}

/// Reports each object that changes another one: a Kustomization, an object with the name of an
/// earlier one, and a workload without an image.
pub(super) fn report_patches(objects: &[ManifestField<'_>], notes: &mut ImportNotes) {
    let mut earlier = std::collections::BTreeMap::<_, Vec<_>>::new();
    for &object in objects {
        let kind = object.text_at("kind");
        let name = object.text_at("metadata.name");
        if is_listed(kind, HARMLESS_KINDS) {
            continue;
        }

        // An object without a namespace may be in any.
        let namespace = object.at("metadata.namespace").text();
        let namespaces = earlier.entry((kind, name)).or_default();
        let is_repeated = namespaces
            .iter()
            .any(|other: &Option<&str>| other.zip(namespace).is_none_or(|(one, own)| one == own));
        namespaces.push(namespace);

        let problem = if kind == "Kustomization" {
            "the drill does not apply this Kustomization".to_owned()
        } else if is_repeated && !name.is_empty() {
            format!("{kind}/{name} is defined again, and the drill does not merge the two")
        } else if lacks_image(object) {
            format!(
                "{kind}/{name} has no image, so it may be a patch, which the drill does not apply"
            )
        } else {
            continue;
        };
        if !notes.is_ignored(&format!("{kind}/{name}")) {
            notes.leading_unknown(format!("{}: {problem}. {RENDER}", object.place()));
        }
    }
}

fn lacks_image(object: ManifestField<'_>) -> bool {
    let mut containers = object.at("spec.template.spec.containers").items();
    is_listed(object.text_at("kind"), "StatefulSet Deployment")
        && !containers.any(|container| container.has("image"))
}

/// Reports each Service for a server's port that is not among the `used` ones. Something outside the
/// files may label its pods or write its endpoints.
pub(super) fn report_idle_services(
    objects: &[ManifestField<'_>],
    used: &[&str],
    notes: &mut ImportNotes,
) {
    let services = objects.iter().filter(|object| {
        let mut ports = object.at("spec.ports").items();
        object.text_at("kind") == "Service"
            && object.text_at("spec.type") != "ExternalName"
            && ports.any(|port| DEFAULT_PORTS.contains(&port.text_at("port")))
    });

    for service in services.unique_by(|service| service.text_at("metadata.name")) {
        let name = service.text_at("metadata.name");
        if !used.contains(&name) && !notes.is_ignored(&format!("Service/{name}")) {
            notes.leading_unknown(format!(
                "{}: the Service {name} selects no pod of the files, so the drill does not know \
                 where it leads. Check its selector, or pass --ignore Service/{name}.",
                service.place()
            ));
        }
    }
}
