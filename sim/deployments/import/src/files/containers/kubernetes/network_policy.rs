//! Tells the NetworkPolicies that let all servers and Sentinels connect from those that may not.

use super::workload::KubernetesWorkload;
use crate::files::containers::field::ManifestField;

/// Returns the policies that are not seen to allow the traffic between `servers`.
pub(crate) fn find_restrictive<'m>(servers: &[KubernetesWorkload<'m>]) -> Vec<ManifestField<'m>> {
    let mut found = Vec::new();
    for workload in servers {
        for (direction, rules, peers) in
            [("Ingress", "ingress", "from"), ("Egress", "egress", "to")]
        {
            let applies = |policy: &ManifestField<'_>| {
                let spec = policy.at("spec");
                let has_direction = if spec.has("policyTypes") {
                    spec.at("policyTypes")
                        .items()
                        .any(|policy_type| policy_type.text() == Some(direction))
                } else {
                    // This is how Kubernetes fills in a missing `policyTypes`.
                    rules == "ingress" || spec.has(rules)
                };
                has_direction && workload.has_labels(spec.at("podSelector.matchLabels"), "")
            };
            let policies: Vec<_> = workload
                .neighbours("NetworkPolicy")
                .filter(applies)
                .collect();

            // Policies add up, so any rule may allow a port.
            let rules = policies
                .iter()
                .flat_map(|policy| policy.at("spec").at(rules).items());
            let open_ports: Vec<_> = rules
                .filter(|rule| allows_all(rule.at(peers), servers))
                .map(|rule| rule.at("ports"))
                .collect();
            let ports: Vec<_> = servers.iter().flat_map(KubernetesWorkload::ports).collect();
            let is_allowed = |port: &ManifestField<'_>| {
                open_ports
                    .iter()
                    .flat_map(|list| list.items())
                    .any(|entry| {
                        [port.text_at("containerPort"), port.text_at("name")]
                            .contains(&entry.text_at("port"))
                    })
            };

            // A rule without `ports` allows all of them.
            let allows_every_port = open_ports.iter().any(|list| list.items().next().is_none());
            let allows_server_ports = || !ports.is_empty() && ports.iter().all(is_allowed);
            if !allows_every_port && !allows_server_ports() {
                found.extend(policies);
            }
        }
    }
    found
}

fn allows_all(peers: ManifestField<'_>, servers: &[KubernetesWorkload<'_>]) -> bool {
    let selectors = peers.items().filter(|peer| {
        peer.fields()
            .all(|(key, selector)| key == "podSelector" && !selector.has("matchExpressions"))
    });
    peers.items().next().is_none()
        || servers.iter().all(|workload| {
            selectors
                .clone()
                .any(|peer| workload.has_labels(peer.at("podSelector.matchLabels"), ""))
        })
}
