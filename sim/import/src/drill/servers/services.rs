//! Finds the Kubernetes Services that cannot follow a failover. A Service leads where its selector
//! leads, whatever the roles of those pods are.

use super::DrillServers;
use crate::defect::DefectKind;
use crate::deployment::ImportedDeployment;
use crate::deployment::topology::ImportedNode;
use crate::notes::ImportNotes;
use crate::options::DeploymentMode;
use crate::process::ContainerFacts;

fn pod_of(node: &ImportedNode) -> Option<&ContainerFacts> {
    node.settings
        .container
        .as_ref()
        .filter(|facts| facts.is_pod)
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
        let Some(primary) = pod_of(&self.nodes[0]) else {
            return false;
        };
        let replicas: Vec<&ContainerFacts> = self.nodes[1..].iter().filter_map(pod_of).collect();

        // A Service for each pod gives Sentinel fixed addresses, and is not meant for writes.
        let has_sentinels = self.mode == DeploymentMode::Sentinel;
        let shares_workload = replicas.iter().any(|pod| pod.workload == primary.workload);
        if replicas.is_empty() || (has_sentinels && shares_workload) {
            return false;
        }

        let mut services = primary.service_places.iter();
        let is_pinned = |name: &String| replicas.iter().all(|pod| !pod.aliases.contains(name));
        let Some((service, place)) = services.find(|(name, _)| is_pinned(name)) else {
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
