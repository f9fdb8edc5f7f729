//! Finds the processes that fail together, because they share a pod or an address.

use itertools::Itertools;
use serde_json::{Value, json};

use super::{DrillServers, ZONES};
use crate::deployment::network::is_loopback;
use crate::notes::ImportNotes;

impl DrillServers {
    /// Returns the machine of each node and then of each Sentinel, if another process shares it.
    pub fn shared_machines(&self) -> Vec<Option<String>> {
        let machines = self
            .named()
            .map(|(name, settings)| match &settings.container {
                Some(facts) => Some(facts.network_namespace().to_owned()),
                None => name
                    .rsplit_once(':')
                    .map(|(host, _)| host.trim_matches(['[', ']']).to_owned())
                    .filter(|host| !is_loopback(host)),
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

    /// Adds the machines to a scenario, and spreads whole machines over its zones.
    pub fn assign_machines(&self, document: &mut Value, notes: &mut ImportNotes) {
        let machines = self.shared_machines();
        for (machine, zone) in machines.iter().unique().zip(ZONES.iter().cycle()) {
            for index in machines
                .iter()
                .positions(|own| own.is_some() && own == machine)
            {
                let entry = if let Some(index) = index.checked_sub(self.nodes.len()) {
                    let instances = &mut document["sentinel"]["instances"];
                    if instances.is_null() {
                        *instances = vec![json!({}); self.sentinels.len()].into();
                    }
                    &mut instances[index]
                } else {
                    &mut document["nodes"][index]
                };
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
