//! Resolves the anti-affinity of pods against the labels of the other servers' pods.

use itertools::Itertools;

use crate::files::containers::field::ManifestField;
use crate::options::HostPlacement;
use crate::process::{ContainerFacts, LabelRequirement, PodSelector, ProcessConfig};
use crate::source::is_listed;

/// The labels that every host has, or that a cloud gives it. A term with another key constrains no
/// host that lacks it.
const HOST_LABELS: &str = "kubernetes.io/hostname topology.kubernetes.io/zone \
    topology.kubernetes.io/region failure-domain.beta.kubernetes.io/zone";

/// Returns the selectors of the pods that a pod with this `spec` never shares a host with.
pub(super) fn avoided_pods(spec: ManifestField<'_>, namespace: Option<&str>) -> Vec<PodSelector> {
    let terms = spec.at("affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution");
    let applies = |term: &ManifestField<'_>| {
        let listed = term
            .at("namespaces")
            .items()
            .filter_map(ManifestField::text);
        let listed = listed.collect_vec();
        let has_namespace = listed.is_empty() || namespace.is_none_or(|own| listed.contains(&own));
        has_namespace
            && term.has("labelSelector")
            && is_listed(term.text_at("topologyKey"), HOST_LABELS)
    };
    terms
        .items()
        .filter(applies)
        .filter_map(|term| read_selector(term.at("labelSelector")))
        .collect()
}

/// Returns `None` for a selector that Kubernetes refuses.
fn read_selector(selector: ManifestField<'_>) -> Option<PodSelector> {
    let mut requirements = Vec::new();
    for (key, value) in selector.at("matchLabels").fields() {
        requirements.push(LabelRequirement {
            key: key.to_owned(),
            values: vec![value.text()?.to_owned()],
            is_negated: false,
        });
    }

    for expression in selector.at("matchExpressions").items() {
        let values = expression
            .at("values")
            .items()
            .filter_map(ManifestField::text);
        requirements.push(LabelRequirement {
            key: expression.text_at("key").to_owned(),
            values: values.map(str::to_owned).collect(),
            is_negated: match expression.text_at("operator") {
                "In" | "Exists" => false,
                "NotIn" | "DoesNotExist" => true,
                _ => return None,
            },
        });
    }
    Some(requirements)
}

fn avoids(pod: &ContainerFacts, other: &ContainerFacts) -> bool {
    let is_met = |requirement: &LabelRequirement| {
        let values = &requirement.values;
        let label = other.labels.get(&requirement.key);
        label.is_some_and(|value| values.is_empty() || values.contains(value))
            != requirement.is_negated
    };
    pod.avoided
        .iter()
        .any(|selector| selector.iter().all(is_met))
}

/// Gives the pods separate hosts, if their rules keep every two servers apart.
pub(super) fn place_pods(processes: &mut [ProcessConfig]) {
    let servers = processes.iter().filter(|process| !process.is_sentinel);
    let pods = servers
        .flat_map(|process| &process.container)
        .filter(|facts| facts.is_pod)
        .unique_by(|facts| &facts.host)
        .collect_vec();

    // The pods of one workload are alike, so two stand for all.
    let workloads = pods.chunk_by(|pod, next| pod.workload == next.workload);
    let samples = workloads.flat_map(|pods| pods.iter().take(2)).collect_vec();
    let mut pairs = samples.iter().tuple_combinations();
    let has_rule = samples.iter().any(|pod| !pod.avoided.is_empty());
    if !has_rule || !pairs.all(|(one, other)| avoids(one, other) || avoids(other, one)) {
        return;
    }

    for facts in processes
        .iter_mut()
        .flat_map(|process| &mut process.container)
    {
        facts.placement = Some(HostPlacement::SeparateHosts);
        if facts.has_host_volume {
            facts.shared_files.clear();
        }
    }
}
