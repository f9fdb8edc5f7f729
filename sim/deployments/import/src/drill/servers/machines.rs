//! Finds the processes that fail together, because they share a pod or an address.

use std::collections::BTreeSet;
use std::net::IpAddr;

use itertools::Itertools;

use super::{DrillServers, ServerSections, ZONES};
use crate::deployment::topology::ImportedNode;
use crate::network::is_loopback;
use crate::notes::ImportNotes;
use crate::options::{DeploymentMode, HostPlacement};
use crate::variation::{AssumedSubject, RangeEnd, Variation};

/// A host name with the default port has no suffix.
pub(super) fn host_in(address: &str) -> &str {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    host.trim_matches(['[', ']'])
}

/// Returns a host that has more of the `total` Sentinels than a zone of the drill has. A loopback or
/// wildcard address does not identify a host.
fn find_crowded_host<'h>(hosts: &[&'h str], total: usize) -> Option<&'h str> {
    hosts.iter().copied().find(|host| {
        !is_loopback(host)
            && !["0.0.0.0", "::"].contains(host)
            && hosts.iter().filter(|other| *other == host).count() > total.div_ceil(ZONES.len())
    })
}

/// Returns whether the `hosts` of the nodes, with the primary's first, show a single host.
///
/// Only processes of its own host reach a primary at a loopback address. A replica's name may be
/// invented, so only another IP address speaks against that.
fn are_on_one_host(hosts: &[&str]) -> bool {
    let is_remote = |host: &&str| host.parse::<IpAddr>().is_ok() && !is_loopback(host);
    is_loopback(hosts[0]) && !hosts.iter().any(is_remote)
}

impl DrillServers {
    /// Reports Sentinels that cannot be spread over the zones, because one zone's loss could take
    /// their majority. Those on the primary's machine fail with it in the drill.
    pub(super) fn check_sentinel_zones(&self, notes: &mut ImportNotes) {
        let total = self.sentinels.len();
        let machines = self.shared_machines();

        // Sentinels are together if they share a machine, or else an address.
        let shared = machines[self.nodes.len()..].iter().flatten();
        let mut crowded = find_crowded_host(&shared.map(String::as_str).collect_vec(), total);
        if crowded.is_none() && self.placement != Some(HostPlacement::SeparateHosts) {
            let addresses = self.sentinel_addresses.iter().unique();
            let hosts = addresses.map(|address| host_in(address)).collect_vec();
            crowded = find_crowded_host(&hosts, total);
        }

        if let Some(host) = crowded
            && total > 0
            && machines[0].as_deref() != Some(host)
            && !notes.is_ignored(host)
        {
            notes.unknown(format!(
                "Several Sentinels are at {host}, so they fail together, but not in this drill. \
                 Spread them over three zones, or pass --ignore {host} if they are on separate hosts."
            ));
        }
    }

    /// Returns the machine of each node and then of each Sentinel, if another process shares it.
    pub(crate) fn shared_machines(&self) -> Vec<Option<String>> {
        let machines = self.machines();
        let shared = machines.iter().flatten().duplicates().collect_vec();

        machines
            .iter()
            .map(|machine| {
                let name = machine.as_ref().filter(|name| shared.contains(name))?;
                Some(name.replace(':', "-").trim_start_matches('-').to_owned())
            })
            .collect()
    }

    /// Returns the network namespace or the host of each node and then of each Sentinel, if it is known.
    fn machines(&self) -> Vec<Option<String>> {
        // A Sentinel at a server's address fails with it, and can take the quorum along. The
        // addresses belong to no particular Sentinel, so the first Sentinels get those that a node
        // shares.
        let mut hosts = self
            .nodes
            .iter()
            .map(|node| host_in(&node.name))
            .collect_vec();
        for node_host in hosts.clone().into_iter().unique() {
            let addresses = self.sentinel_addresses.iter().unique();
            let sentinel_hosts = addresses.map(|address| host_in(address));
            hosts.extend(sentinel_hosts.filter(|host| *host == node_host));
        }

        let has_separate_hosts = self.placement == Some(HostPlacement::SeparateHosts);
        let mut seen_containers = Vec::new();
        let mut seen_files = BTreeSet::new();
        let mut machines = Vec::new();
        for (index, settings) in self.settings().enumerate() {
            let machine = if let Some(facts) = &settings.container {
                // `--replicas` and `--set sentinel:count` copy a container to another machine.
                let origin = (&facts.host, &facts.container, facts.process_index);
                let is_copy = seen_containers.contains(&origin);
                seen_containers.push(origin);
                // Each host has a network of its own.
                let is_on_own_host =
                    has_separate_hosts && facts.shared_network.as_deref() == Some("host");
                if is_copy || is_on_own_host {
                    None
                } else {
                    Some(facts.network_namespace())
                }
            } else if has_separate_hosts {
                None
            } else {
                hosts.get(index).copied().filter(|host| !is_loopback(host))
            };

            // A process's own `bind` says more than the name that the drill has invented for it.
            let is_own = !settings.is_assumed && seen_files.insert(settings.identity());
            let bound = settings
                .network
                .bound_addresses()
                .into_iter()
                .exactly_one()
                .ok();
            let is_named = index < self.nodes.len()
                && host_in(&self.nodes[index].name).parse::<IpAddr>().is_ok();
            let is_plain = settings.container.is_none() && !has_separate_hosts;
            if bound.is_some() && is_own && is_plain && !is_named {
                machines.push(bound);
            } else {
                machines.push(machine.map(str::to_owned));
            }
        }
        machines
    }

    pub(super) fn declared_placement(&self) -> Option<HostPlacement> {
        let primary = &self.nodes[0];
        if let Some(facts) = &primary.settings.container {
            return facts.placement;
        }

        let hosts = self.nodes.iter().map(|node| host_in(&node.name));
        let has_one_host = are_on_one_host(&hosts.collect_vec()) || self.differ_only_in_ports();
        has_one_host.then_some(HostPlacement::OneHost)
    }

    /// Returns whether each node of a cluster has a file with a port of its own, and no input has an
    /// address. The nodes of separate hosts need no such ports.
    fn differ_only_in_ports(&self) -> bool {
        let lacks_address = |node: &ImportedNode| {
            let network = &node.settings.network;
            let is_named = host_in(&node.name).parse::<IpAddr>().is_ok();
            !is_named
                && network.bound_addresses().is_empty()
                && network.get("cluster-announce-ip").is_none()
        };
        let mut ports = self.nodes.iter().map(|node| node.settings.port());
        self.mode == DeploymentMode::Cluster
            && self.nodes.len() > 1
            && ports.all_unique()
            && self.nodes.iter().all(lacks_address)
    }

    pub(crate) fn has_one_host(&self) -> bool {
        self.placement.or(self.declared_placement()) == Some(HostPlacement::OneHost)
    }

    /// States the placement for a drill that loses a host. One host for all is written as a zone, because
    /// the processes of a machine also share their loopback interface.
    pub(crate) fn assign_hosts(&self, sections: &mut ServerSections, notes: &mut ImportNotes) {
        let has_containers = self.nodes[0].settings.container.is_some();
        let machines = self.shared_machines();
        let shares_address = !has_containers
            && machines[0].is_some()
            && machines[..self.nodes.len()].iter().all_equal();

        let mut assume = |other, text| {
            notes.assume_within(
                AssumedSubject::Placement,
                [Variation::Placement(other)],
                text,
            )
        };
        match (self.placement, self.declared_placement()) {
            (None, Some(HostPlacement::OneHost)) if !has_containers => assume(
                HostPlacement::SeparateHosts,
                "The servers differ only in their ports, so all processes are on one host (--placement).",
            ),
            (None, Some(HostPlacement::OneHost)) => assume(
                HostPlacement::SeparateHosts,
                "All containers of the Compose file are on one host (--placement).",
            ),
            (None, None) if shares_address => assume(
                HostPlacement::SeparateHosts,
                "All servers have the same address, so they are on one host (--placement).",
            ),
            (None, None) => assume(
                HostPlacement::OneHost,
                "Each pod, container or address has a host of its own (--placement).",
            ),
            (Some(_), _) | (None, Some(HostPlacement::SeparateHosts)) => {}
        }

        // Without a rule, a scheduler can put all pods on one host.
        let is_placed = self.placement.or(self.declared_placement()).is_some();
        if !is_placed && self.nodes[0].settings.pod().is_some() {
            notes.range_ends.push(RangeEnd {
                variation: Variation::Placement(HostPlacement::OneHost),
                condition: "share a host",
                assumed: "have separate hosts",
                option: "--placement",
            });
        }

        if self.has_one_host() {
            for index in 0..self.settings().count() {
                sections.location_mut(index).zone = Some("host");
            }
        }
    }

    /// Adds the machines to a scenario, and spreads whole machines over its zones.
    pub(crate) fn assign_machines(&self, sections: &mut ServerSections, notes: &mut ImportNotes) {
        let machines = self.shared_machines();
        for (machine, zone) in machines.iter().unique().zip(ZONES.iter().cycle()) {
            for index in machines
                .iter()
                .positions(|own| own.is_some() && own == machine)
            {
                let location = sections.location_mut(index);
                location.machine.clone_from(machine);
                if location.zone.is_some() {
                    location.zone = Some(zone);
                }
            }
        }

        let placed = self
            .nodes
            .iter()
            .zip(&machines)
            .filter(|(_, machine)| machine.is_some());
        for ((primary, one), (replica, other)) in placed.tuple_combinations() {
            if one == other && replica.replica_of.as_ref() == Some(&primary.name) {
                notes.warn(format!(
                    "The replica {} is on the machine of its primary, so they fail together. \
                     Move it to another one.",
                    replica.name
                ));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_primary_at_a_loopback_address_shares_its_host_unless_a_replica_is_elsewhere() {
        assert!(are_on_one_host(&["127.0.0.1", "replica-1"]));
        assert!(are_on_one_host(&["localhost", "::1"]));
        assert!(!are_on_one_host(&["127.0.0.1", "10.0.0.2"]));
        assert!(!are_on_one_host(&["db", "127.0.0.1"]));
    }

    #[test]
    fn a_host_may_have_only_one_zones_share_of_the_sentinels() {
        assert_eq!(find_crowded_host(&["a", "b", "b"], 3), Some("b"));
        assert_eq!(find_crowded_host(&["a", "b", "b"], 5), None);
        assert_eq!(find_crowded_host(&["a", "b", "c"], 3), None);
        assert_eq!(find_crowded_host(&["127.0.0.1"; 3], 3), None);
        assert_eq!(find_crowded_host(&["0.0.0.0"; 3], 3), None);
    }
}
