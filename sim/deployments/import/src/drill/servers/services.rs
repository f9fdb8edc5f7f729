//! Finds the Kubernetes Services that cannot follow a failover. A Service leads where its selector
//! leads, whatever the roles of those pods are.

use super::DrillServers;
use crate::defect::DefectKind;
use crate::deployment::ImportedDeployment;
use crate::notes::ImportNotes;
use crate::options::DeploymentMode;
use crate::process::ContainerFacts;
use crate::source::InputPlace;

/// A Service's name and its definition.
type PodService = (String, InputPlace);

/// Returns the Services that select `pod` and none of the `others`.
fn own_services<'p>(pod: &'p ContainerFacts, others: &[&ContainerFacts]) -> Vec<&'p PodService> {
    let services = pod.service_places.iter();
    services
        .filter(|(name, _)| others.iter().all(|other| !other.aliases.contains(name)))
        .collect()
}

/// Removes the primary's counterpart of a Service that each other pod of its workload has too.
fn drop_address_service(
    pinned: &mut Vec<&PodService>,
    primary: &ContainerFacts,
    replicas: &[&ContainerFacts],
) {
    let mut counterparts = Vec::new();
    for replica in replicas {
        if replica.workload != primary.workload {
            continue;
        }
        let others = replicas
            .iter()
            .copied()
            .filter(|other| other.host != replica.host);
        let others: Vec<&ContainerFacts> = others.chain([primary]).collect();
        let own = own_services(replica, &others);
        if own.is_empty() {
            return;
        }
        counterparts.extend(own.iter().map(|(name, _)| without_digits(name)));
    }

    // Such Services usually differ only in an ordinal. If not, the first stands for the address.
    let before = pinned.len();
    pinned.retain(|(name, _)| !counterparts.contains(&without_digits(name)));
    if pinned.len() == before && before > 0 && !counterparts.is_empty() {
        pinned.remove(0);
    }
}

fn without_digits(name: &str) -> String {
    name.replace(|letter: char| letter.is_ascii_digit(), "")
}

impl DrillServers {
    /// Reports a Service that selects the first primary and none of its replicas, and returns whether
    /// the clients have no other way to the primary. The nodes must not have been rearranged yet.
    pub(super) fn check_pinned_service(
        &self,
        deployment: &ImportedDeployment,
        notes: &mut ImportNotes,
    ) -> bool {
        if self.mode == DeploymentMode::Cluster || deployment.proxy.is_some() {
            return false;
        }
        let Some(primary) = self.nodes[0].settings.pod() else {
            return false;
        };
        let others = self.nodes[1..].iter();
        let replicas: Vec<_> = others.filter_map(|node| node.settings.pod()).collect();

        if replicas.is_empty() {
            return false;
        }

        // A Service for each pod gives Sentinel fixed addresses, and is not meant for writes.
        let has_sentinels = self.mode == DeploymentMode::Sentinel;
        let mut pinned = own_services(primary, &replicas);
        if has_sentinels {
            drop_address_service(&mut pinned, primary, &replicas);
        }
        let Some((service, place)) = pinned.first() else {
            return false;
        };
        if notes.is_ignored(&format!("Service/{service}")) {
            return false;
        }

        let way_out = if has_sentinels {
            "Let the clients ask Sentinel for the primary"
        } else {
            "Change its selector in each failover"
        };
        notes.defect(
            DefectKind::PinnedService,
            place,
            format!(
                "The Service {service} selects only {}. While a replica is the primary, writes \
                 through it fail, or get READONLY. {way_out}. If no client writes through it, pass \
                 --ignore Service/{service}.",
                primary.host
            ),
        );
        !has_sentinels
    }
}
