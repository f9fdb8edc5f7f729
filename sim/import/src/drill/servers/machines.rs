//! Finds the processes that fail together, because they share a pod or an address.

use itertools::Itertools;
use serde_json::{Value, json};

use super::{DrillServers, ZONES};
use crate::network::is_loopback;
use crate::notes::ImportNotes;
use crate::options::HostPlacement;
use crate::variation::Variation;

/// A host name with the default port has no suffix.
pub(super) fn host_in(address: &str) -> &str {
    let host = address.rsplit_once(':').map_or(address, |it| it.0);
    host.trim_matches(['[', ']'])
}

/// Returns a host that has more of the `total` Sentinels than a zone of the drill has. A loopback or
/// wildcard address does not identify a host.
fn find_crowded_host<'h>(hosts: &[&'h str], total: usize) -> Option<&'h str> {
    hosts.iter().copied().find(|host| {
        !is_loopback(host)
            && !["0.0.0.0", "::"].contains(host)
            && hosts.iter().filter(|it| *it == host).count() > total.div_ceil(ZONES.len())
    })
}

impl DrillServers {
    /// Reports Sentinels that cannot be spread over the zones, because one zone's loss could take
    /// their majority. Those on the primary's machine fail with it in the drill.
    pub(super) fn check_sentinel_zones(&self, notes: &mut ImportNotes) {
        let machines = self.shared_machines();
        let shared = machines[self.nodes.len()..].iter().flatten();
        let addresses = self.sentinel_addresses.iter().unique();
        let addresses = addresses.filter(|_| self.placement != Some(HostPlacement::SeparateHosts));
        let total = self.sentinels.len();
        let crowded = find_crowded_host(&shared.map(String::as_str).collect_vec(), total)
            .or_else(|| find_crowded_host(&addresses.map(|it| host_in(it)).collect_vec(), total))
            .filter(|host| total > 0 && machines[0].as_deref() != Some(*host));
        if let Some(host) = crowded.filter(|host| !notes.is_ignored(host)) {
            notes.unknown(format!(
                "Several Sentinels are at {host}, so they fail together, but not in this drill. \
                 Spread them over three zones, or pass --ignore {host} if they are on separate hosts."
            ));
        }
    }

    /// Returns the machine of each node and then of each Sentinel, if another process shares it.
    pub fn shared_machines(&self) -> Vec<Option<String>> {
        // A Sentinel at a server's address fails with it, and can take the quorum along.
        let mut hosts = self.nodes.iter().map(|it| host_in(&it.name)).collect_vec();
        for host in hosts.clone().into_iter().unique() {
            let sentinels = self
                .sentinel_addresses
                .iter()
                .unique()
                .map(|it| host_in(it));
            hosts.extend(sentinels.filter(|it| *it == host));
        }
        let machines = self
            .settings()
            .zip(hosts.into_iter().map(Some).chain(std::iter::repeat(None)))
            .map(|(settings, host)| match &settings.container {
                Some(facts) => Some(facts.network_namespace().to_owned()),
                None => host.map(str::to_owned).filter(|host| {
                    !is_loopback(host) && self.placement != Some(HostPlacement::SeparateHosts)
                }),
            })
            .collect_vec();
        // `--replicas` and `--set sentinel:count` add copies of a container, which run elsewhere.
        let origins = self
            .settings()
            .map(|settings| {
                settings
                    .container
                    .as_ref()
                    .map(|facts| (&facts.host, &facts.container, facts.process_index))
            })
            .collect_vec();
        let is_copy =
            |index: usize| origins[index].is_some() && origins[..index].contains(&origins[index]);
        let machines = machines
            .into_iter()
            .enumerate()
            .map(|(index, machine)| machine.filter(|_| !is_copy(index)))
            .collect_vec();
        let shared = machines.iter().flatten().duplicates().collect_vec();
        machines
            .iter()
            .map(|machine| {
                Some(
                    machine
                        .as_ref()
                        .filter(|name| shared.contains(name))?
                        .replace(':', "-")
                        .trim_start_matches('-')
                        .to_owned(),
                )
            })
            .collect()
    }

    fn declared_placement(&self) -> Option<HostPlacement> {
        self.nodes[0].settings.container.as_ref()?.placement
    }

    pub fn has_one_host(&self) -> bool {
        self.placement.or(self.declared_placement()) == Some(HostPlacement::OneHost)
    }

    /// States the placement for a drill that loses a host. One host for all is written as a zone, because
    /// the processes of a machine also share their loopback interface.
    pub fn assign_hosts(&self, document: &mut Value, notes: &mut ImportNotes) {
        let mut assume =
            |other, text| notes.assume_within("the placement", [Variation::Placement(other)], text);
        match (self.placement, self.declared_placement()) {
            (None, Some(HostPlacement::OneHost)) => assume(
                HostPlacement::SeparateHosts,
                "All containers of the Compose file are on one host (--placement).",
            ),
            (None, None) => assume(
                HostPlacement::OneHost,
                "Each pod, container or address has a host of its own (--placement).",
            ),
            (Some(_), _) | (None, Some(HostPlacement::SeparateHosts)) => {}
        }
        for index in (0..self.settings().count()).filter(|_| self.has_one_host()) {
            self.entry(document, index)["zone"] = "host".into();
        }
    }

    /// Returns the part of a scenario that describes a process. The nodes come first.
    fn entry<'d>(&self, document: &'d mut Value, index: usize) -> &'d mut Value {
        if let Some(index) = index.checked_sub(self.nodes.len()) {
            let instances = &mut document["sentinel"]["instances"];
            if instances.is_null() {
                *instances = vec![json!({}); self.sentinels.len()].into();
            }
            &mut instances[index]
        } else {
            &mut document["nodes"][index]
        }
    }

    /// Adds the machines to a scenario, and spreads whole machines over its zones.
    pub fn assign_machines(&self, document: &mut Value, notes: &mut ImportNotes) {
        let machines = self.shared_machines();
        for (machine, zone) in machines.iter().unique().zip(ZONES.iter().cycle()) {
            for index in machines
                .iter()
                .positions(|own| own.is_some() && own == machine)
            {
                let entry = self.entry(document, index);
                entry["machine"] = json!(machine);
                if let Some(own) = entry.get_mut("zone") {
                    *own = json!(zone);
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
    fn a_host_may_have_only_one_zones_share_of_the_sentinels() {
        assert_eq!(find_crowded_host(&["a", "b", "b"], 3), Some("b"));
        assert_eq!(find_crowded_host(&["a", "b", "b"], 5), None);
        assert_eq!(find_crowded_host(&["a", "b", "c"], 3), None);
        assert_eq!(find_crowded_host(&["127.0.0.1"; 3], 3), None);
        assert_eq!(find_crowded_host(&["0.0.0.0"; 3], 3), None);
    }
}
