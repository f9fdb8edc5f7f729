//! The new IP addresses of replaced Kubernetes pods.
//!
//! Every replacement has a new address. A drill moves only the servers that others know by that
//! address, because a name or a Service follows its pod, and modelled servers resolve no names.

use std::collections::BTreeMap;
use std::net::IpAddr;

use itertools::Itertools;
use rebound_sim::scenario::draft::ScenarioDraft;
use rebound_sim::scenario::steps::{ActionSpec, NameList, StepSpec};
use rebound_trial::catalogue::StoppedProcesses;

use super::DrillServers;
use crate::deployment::settings::ImportedSettings;
use crate::deployment::topology::find_by_name;
use crate::network::is_host_name;
use crate::notes::{ImportNotes, UnknownScope};
use crate::options::{DeploymentMode, FailoverKind, ImportOptions};
use crate::process::{ContainerFacts, UpdateStrategy, VolumeLifetime};
use crate::template::host_of;

/// The value of `--ignore` for pods that keep their addresses.
const IGNORED_NAME: &str = "pod-addresses";
/// The name at which clients start if pods move.
const POD_SERVICE: &str = "pod-service";

/// The repair of a cluster whose nodes have all moved.
pub const REINTRODUCE_NODES: &str = "To repair it, follow \"Reintroduce the nodes of a cluster\" in \
    docs/operators/procedures.md.";

/// The way in which other processes know a pod.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum PodReference {
    OwnAddress,
    OwnName,
    /// A Service, or an address that the manifest states and that therefore outlasts the pod.
    Fixed,
}

impl PodReference {
    /// Classifies a setting's `address`, which leads to `pod`.
    fn of(address: &str, pod: &ContainerFacts) -> PodReference {
        if !pod.has_address(host_of(address)) {
            PodReference::Fixed
        } else if is_host_name(address) {
            PodReference::OwnName
        } else {
            PodReference::OwnAddress
        }
    }

    /// Classifies the address that a server announces with `setting`.
    fn announced(server: &ImportedSettings, setting: &str, pod: &ContainerFacts) -> PodReference {
        match server.network.get(setting) {
            Some(directive) => PodReference::of(&directive.value(), pod),
            None => PodReference::OwnAddress,
        }
    }
}

/// The new address of each node that moves, by the node's name.
#[derive(Default)]
pub(crate) struct NewPodAddresses(BTreeMap<String, String>);

impl NewPodAddresses {
    /// Adds the addresses to the restarts among `steps`.
    pub(crate) fn assign(&self, steps: &mut [StepSpec]) {
        for step in steps {
            if let Some(ActionSpec::Restart { node, address, .. }) = &mut step.action
                && let Some(new) = self.0.get(node.as_str())
            {
                *address = Some(new.clone());
            }
        }
    }
}

impl DrillServers {
    /// Returns the addresses that change in `drill`, and fits `scenario` to them.
    pub(crate) fn move_pods(
        &self,
        scenario: &mut ScenarioDraft,
        drill: FailoverKind,
        options: &ImportOptions,
        notes: &mut ImportNotes,
    ) -> NewPodAddresses {
        let nodes = self.nodes.iter().enumerate();
        let pods =
            nodes.filter_map(|(index, node)| Some((index, &node.name, node.settings.pod()?)));
        let pods = pods.collect_vec();
        if pods.is_empty() || notes.is_ignored(IGNORED_NAME) {
            return NewPodAddresses::default();
        }
        if UnknownScope::HostLoss.includes(drill) {
            notes.assume("A pod returns with its host, at the same address.");
        }
        if !UnknownScope::Shutdown.includes(drill) {
            return NewPodAddresses::default();
        }

        let mut moved = BTreeMap::new();
        let mut kept = Vec::new();
        for &(index, name, pod) in &pods {
            let moves = match self.mode {
                DeploymentMode::Cluster => self.moves_in_cluster(index, pod, drill, options),
                DeploymentMode::Sentinel => self.moves_for_sentinels(index, pod, drill),
                DeploymentMode::Standalone => self.moves_for_replicas(index, pod, drill),
            };
            if moves {
                moved.insert(name.clone(), format!("new-address-{index}"));
            } else {
                kept.push(name);
            }
        }

        if !kept.is_empty() {
            notes.assume(format!(
                "A name, a Service or a script leads to the replacement of {} at once, so the \
                 drill keeps the address.",
                kept.iter().join(", ")
            ));
        }
        if !self.sentinels.is_empty() {
            notes.assume("Clients and other Sentinels find a replaced Sentinel at once.");
        }
        if moved.is_empty() {
            return NewPodAddresses::default();
        }

        notes.assume(format!(
            "A replaced pod gets a new address. If yours keep theirs, pass --ignore {IGNORED_NAME}."
        ));
        self.start_clients_at_service(scenario);

        if self.mode == DeploymentMode::Cluster {
            let announces =
                |pod: &ContainerFacts| pod.updates_own_address || pod.updates_peer_addresses;
            if pods.iter().all(|(.., pod)| announces(pod)) {
                scenario.enable_cluster_announce_ip();
            }

            let all_move = moved.len() == self.nodes.len() && moved.len() > 1;
            if all_move && drill.stops() == StoppedProcesses::All && !options.has_scripts {
                notes.warn(format!(
                    "If all pods are replaced at once, nodes.conf has only their old addresses. \
                     The cluster then stays down. {REINTRODUCE_NODES} If an operator does that, or \
                     your pods keep their addresses, pass --ignore {IGNORED_NAME}."
                ));
            }
        }
        NewPodAddresses(moved)
    }

    /// The cluster bus uses IP addresses, even if the nodes announce host names to clients.
    fn moves_in_cluster(
        &self,
        index: usize,
        pod: &ContainerFacts,
        drill: FailoverKind,
        options: &ImportOptions,
    ) -> bool {
        let settings = &self.nodes[index].settings;
        if PodReference::announced(settings, "cluster-announce-ip", pod) == PodReference::Fixed {
            return false;
        }

        if drill.is_rolling() && pod.update != UpdateStrategy::Recreate {
            // The running nodes learn each new address, so only the clients can miss it.
            let endpoint = settings.network.get("cluster-preferred-endpoint-type");
            return endpoint.is_none_or(|directive| directive.value() != "hostname");
        }

        // A script that is not understood may repair `nodes.conf`, and is an unknown already.
        options.has_scripts || !(pod.updates_peer_addresses || pod.is_uncertain)
    }

    /// Returns whether the Sentinels know the node at `index` by an address that `drill` changes.
    fn moves_for_sentinels(&self, index: usize, pod: &ContainerFacts, drill: FailoverKind) -> bool {
        let sentinel = &self.sentinels[0];
        let uses_names = sentinel
            .settings
            .network
            .flag("sentinel announce-hostnames")
            != Some(false);
        if uses_names || pod.is_uncertain || sentinel.settings.is_uncertain() {
            return false;
        }

        // The first Sentinel, which follows the nodes in this list, stands for all.
        let restarts = self.restarted(drill)[self.nodes.len()];
        let container = sentinel.settings.container.as_ref();
        let keeps_file = container.is_none_or(|facts| {
            facts.storage == VolumeLifetime::Persistent && !facts.resets_config
        });
        if index == 0 && drill.stops() == StoppedProcesses::All && !keeps_file {
            // Every Sentinel starts afresh, and looks the primary up again.
            return false;
        }

        let settings = &self.nodes[index].settings;
        let is_monitored = |host: &str| {
            let is_stated_ip = !sentinel.settings.is_observed && host.parse::<IpAddr>().is_ok();
            (index == 0 && is_stated_ip) || find_by_name(&[settings], host_of(host)).is_some()
        };
        let reference = match &sentinel.primary {
            Some((host, _)) if is_monitored(host) => PodReference::of(host, pod),
            Some(_) | None => PodReference::announced(settings, "replica-announce-ip", pod),
        };

        match reference {
            PodReference::OwnAddress => true,
            // A running Sentinel resolves a name again, but without `announce-hostnames` it saves
            // only the IP address (`announceSentinelAddr`, 8.0.1, sentinel.c).
            PodReference::OwnName => restarts && keeps_file,
            PodReference::Fixed => false,
        }
    }

    /// A rollout can replace the primary after a replica's start script has looked up its address.
    fn moves_for_replicas(&self, index: usize, pod: &ContainerFacts, drill: FailoverKind) -> bool {
        let mut addresses = self
            .nodes
            .iter()
            .filter_map(|node| node.settings.primary_address());

        index == 0
            && drill.is_rolling()
            && addresses.any(|(host, _)| PodReference::of(host, pod) == PodReference::OwnAddress)
    }

    /// No application is configured with a pod's IP address, so the clients get a Service.
    fn start_clients_at_service(&self, scenario: &mut ScenarioDraft) {
        let has_proxy = scenario.has_names();
        if has_proxy || self.mode == DeploymentMode::Sentinel {
            return;
        }

        let mut targets = self
            .nodes
            .iter()
            .map(|node| node.name.clone())
            .collect_vec();
        if self.mode == DeploymentMode::Standalone {
            targets.truncate(1);
        }
        scenario.set_endpoint(POD_SERVICE, &NameList::Several(targets));
    }
}
