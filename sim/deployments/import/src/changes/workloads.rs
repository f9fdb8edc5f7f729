//! The edits of workloads and Compose services that take a decision of the owner, and so have no diff.
//!
//! `tests/system/platform_steps.py` finds each edit by its wording, and gives it to the platform.

use itertools::Itertools;
use rebound_advice::remedy::Remedy;
use rebound_advice::steps::{MOVE_TO_VOLUMES, TopologyChange};

use super::draft::EditedInputs;
use crate::files::containers::PodSpec;
use crate::process::ContainerFacts;

pub(crate) const STATEFUL_SET: &str = "StatefulSet";

/// The first server or Sentinel of a Kubernetes workload or a Compose service.
#[derive(Copy, Clone)]
pub(crate) struct OwnerWorkload<'d> {
    pub facts: &'d ContainerFacts,
    pub pod: &'d PodSpec,
}

impl<'d> OwnerWorkload<'d> {
    /// Returns those that run the Sentinels, or those that run the servers.
    pub(crate) fn all(draft: &'d EditedInputs, of_sentinels: bool) -> Vec<Self> {
        let containers = draft.containers(of_sentinels);
        containers
            .unique_by(|facts| &facts.workload)
            .filter_map(|facts| {
                let pod = facts.pod_in(&draft.inputs.pods)?;
                Some(OwnerWorkload { facts, pod })
            })
            .collect()
    }

    /// Returns a phrase such as "StatefulSet db (db.yaml:12)".
    pub(crate) fn title(self) -> String {
        let kind = if self.facts.is_pod {
            &self.pod.kind
        } else {
            "service"
        };
        format!("{kind} {} ({})", self.facts.workload, self.facts.place)
    }
}

/// Returns the reason why no tested steps make `change` on this platform.
pub(crate) fn obstacle(draft: &EditedInputs, change: &Remedy) -> Option<String> {
    let nodes = OwnerWorkload::all(draft, false);
    let is_compose = !nodes.first()?.facts.is_pod;

    let other = nodes.iter().find(|node| node.pod.kind != STATEFUL_SET)?;
    let needs_claims = change.topology() == Some(TopologyChange::PersistentVolume);
    (needs_claims && !is_compose).then(|| {
        format!(
            "Only a StatefulSet gives each pod its own volume, so replace {} by one. \
             {MOVE_TO_VOLUMES}",
            other.title()
        )
    })
}

/// Returns the sentences that `describe` gives for the workloads, and leaves their files to the owner.
fn edit_by_hand(
    draft: &mut EditedInputs,
    of_sentinels: bool,
    describe: impl Fn(&[OwnerWorkload<'_>]) -> Vec<String>,
) -> Option<String> {
    let workloads = OwnerWorkload::all(draft, of_sentinels);
    if workloads.is_empty() {
        return None;
    }

    let sentences = describe(&workloads).join(" ");
    let files = workloads
        .iter()
        .map(|workload| workload.facts.place.file.clone())
        .collect_vec();
    for file in files {
        draft.leave_to_owner(&file);
    }
    Some(sentences)
}

fn titles(workloads: &[OwnerWorkload<'_>], separator: &str) -> String {
    let mut titles = workloads.iter().map(|workload| workload.title());
    titles.join(separator)
}

pub(crate) fn name_commands(draft: &mut EditedInputs) -> Option<String> {
    // The owner also moves `replicaof` out of any script or file that has it.
    let directives = draft.processes(false).flat_map(|own| &own.directives);
    let files = directives
        .filter(|directive| directive.is("replicaof"))
        .map(|directive| directive.place.file.clone())
        .collect_vec();
    for file in files {
        draft.leave_to_owner(&file);
    }

    edit_by_hand(draft, false, |nodes| {
        vec![format!("Do so in the command of {}.", titles(nodes, ", "))]
    })
}

pub(crate) fn add_process(draft: &mut EditedInputs, is_sentinel: bool) -> Option<String> {
    edit_by_hand(draft, is_sentinel, |workloads| {
        let places = titles(workloads, " or ");
        vec![if workloads[0].facts.is_pod {
            format!("Raise `spec.replicas` of {places}.")
        } else {
            format!("Add a copy of {places}, with its own name, volume and host ports.")
        }]
    })
}

pub(crate) fn add_volumes(draft: &mut EditedInputs) -> Option<String> {
    edit_by_hand(draft, false, |nodes| {
        nodes.iter().copied().map(describe_volume).collect()
    })
}

fn describe_volume(node: OwnerWorkload<'_>) -> String {
    let ContainerFacts {
        container,
        directory,
        ..
    } = node.facts;
    let name = format!("{container}-volume");
    let title = node.title();

    let edits = if node.facts.is_pod {
        format!(
            "Add `volumeClaimTemplates: [{{metadata: {{name: {name}}}, spec: {{accessModes: \
             [ReadWriteOnce], resources: {{requests: {{storage: <size>}}}}}}}}]` to the `spec` of \
             {title}. Add `volumeMounts: [{{name: {name}, mountPath: {directory}}}]` to the \
             container {container} of {title}"
        )
    } else {
        format!(
            "Add `volumes: {{{name}: {{}}}}` to the top level of the file of {title}. Add \
             `volumes: [\"{name}:{directory}\"]` to {title}"
        )
    };
    format!("{edits}, in place of any mount at {directory}.")
}
