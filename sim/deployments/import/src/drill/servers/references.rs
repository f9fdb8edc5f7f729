//! Checks the addresses by which the files refer to processes, and names each line that the drill
//! repairs or ignores in order to build its deployment.

use std::net::SocketAddr;

use itertools::Itertools;
use rebound_sim::scenario::setting_name;

use super::DrillServers;
use super::machines::host_in;
use super::proxy::may_lead_to;
use crate::deployment::ImportedDeployment;
use crate::deployment::sentinel::ImportedSentinel;
use crate::deployment::topology::find_by_name;
use crate::directive::ConfigDirective;
use crate::network::{is_host_name, is_loopback};
use crate::notes::ImportNotes;
use crate::source::node_name;
use crate::template::host_of;

/// Returns the part of a line that a Sentinel requires to be unique (`createSentinelValkeyInstance`,
/// 8.0.1, sentinel.c): the address of a replica, or the ID of a Sentinel.
fn instance_name(line: &ConfigDirective) -> (String, String) {
    let kind = setting_name(&line.name);
    let name = match (&*kind, &line.arguments[..]) {
        ("sentinel monitor", _) => String::new(),
        ("sentinel known-sentinel", [_, _, id]) => id.clone(),
        _ => line.value(),
    };
    (kind, name)
}

impl DrillServers {
    /// The nodes must not have been rearranged yet.
    pub(super) fn check_references(
        &self,
        deployment: &ImportedDeployment,
        notes: &mut ImportNotes,
    ) {
        for sentinel in &deployment.service.sentinels {
            // The drill may have joined several files that no Sentinel reads together.
            let lines = sentinel.address_lines.iter();
            for line in lines.duplicates_by(|line| (&line.place.file, instance_name(line))) {
                let text = "repeats an earlier line, so the Sentinel does not start. Delete it.";
                notes.problem_at(&line.place, format!("`{}` {text}", line.name));
            }

            for line in &sentinel.address_lines {
                self.check_listed_process(line, sentinel, notes);
            }
        }
        self.check_replicaof(deployment, notes);
        self.check_primary_file(deployment, notes);
    }

    /// Reports a primary whose file does not listen at the address by which the others know it.
    fn check_primary_file(&self, deployment: &ImportedDeployment, notes: &mut ImportNotes) {
        let primary = &self.nodes[0];
        let Ok(address) = primary.name.parse::<SocketAddr>() else {
            return;
        };
        // Without the replicas' files, one file may be the template for all servers.
        let has_own_file = deployment.primary.is_some() && !deployment.replicas.is_empty();
        if !has_own_file || primary.settings.is_observed || address.ip().is_loopback() {
            return;
        }

        let network = &primary.settings.network;
        let host = address.ip().to_string();
        let is_announced = primary.settings.own_name().as_ref() == Some(&primary.name);
        let port = address.port().to_string();
        let has_port = network.get("port").is_none() || network.may_listen_on(&port);
        let listens = is_announced || (has_port && !network.binds_only_others(&host));
        if !listens && !notes.is_ignored(&host) {
            notes.unknown(format!(
                "{}: this server does not listen at {address}, but the drill takes it for the \
                 primary there. Correct the address, or pass --ignore {host} if it is forwarded.",
                primary.settings.place.file
            ));
        }
    }

    /// Returns the index of the container that `host` names.
    fn container_at(&self, host: &str) -> Option<usize> {
        let servers = self.nodes.iter().map(|node| &node.settings).collect_vec();
        find_by_name(&servers, host_of(host)).map(|(index, _)| index)
    }

    /// Returns whether `sentinel` reaches the primary that it monitors at this address too.
    fn leads_to_primary(&self, sentinel: &ImportedSentinel, host: &str, port: &str) -> bool {
        let Some((monitored, monitored_port)) = &sentinel.primary else {
            return false;
        };
        let is_beside = is_loopback(monitored) || sentinel.settings.network.has_address(monitored);
        let primary = &self.nodes[0].settings.network;

        let is_same_host = if is_loopback(host) {
            is_beside
        } else {
            host.eq_ignore_ascii_case(monitored)
                || (primary.has_address(host) && primary.has_address(monitored))
                || (self.container_at(host) == Some(0) && self.container_at(monitored) == Some(0))
        };
        is_same_host && port == monitored_port
    }

    /// Checks a `known-replica` or `known-sentinel` line.
    fn check_listed_process(
        &self,
        line: &ConfigDirective,
        sentinel: &ImportedSentinel,
        notes: &mut ImportNotes,
    ) {
        let network = &sentinel.settings.network;
        let own_port = network.get("port").map(ConfigDirective::value);
        let is_itself = |host: &str, port: &str| {
            network.has_address(host) && own_port.as_deref().unwrap_or("26379") == port
        };
        let has_manifest = sentinel.settings.container.is_some();

        match (&*setting_name(&line.name), &line.arguments[..]) {
            // It takes the primary for a replica that claims the wrong role, and sends `REPLICAOF`
            // (`+convert-to-slave` in `sentinelRefreshInstanceInfo`, 8.0.1, sentinel.c).
            ("sentinel known-replica", [host, port])
                if self.leads_to_primary(sentinel, host, port) =>
            {
                let text = format!(
                    "`{}` lists the primary, {host}:{port}, as a replica. About 10s after its \
                     start, that Sentinel makes the primary replicate itself, and writes get \
                     READONLY. The drill ignores the line. Delete it while the Sentinel is stopped.",
                    line.name
                );
                notes.problem_at(&line.place, text);
            }
            ("sentinel known-replica", [host, _])
                if has_manifest && self.container_at(host).is_none() =>
            {
                notes.warn(line.error("no container has this address, so the drill ignores it."));
            }
            ("sentinel known-sentinel", [_, _]) => notes
                .warn(line.error("the line has no ID, so the Sentinel and the drill ignore it.")),
            ("sentinel known-sentinel", [host, port, _]) if is_itself(host, port) => {
                notes.unknown(line.error(
                    "the Sentinel lists itself as a peer, so it counts one too many, and the drill \
                     runs that one too. Delete the line while the Sentinel is stopped.",
                ));
            }
            ("sentinel known-sentinel", _) if has_manifest => notes.warn_of_first(
                &format!("{}:", line.place),
                "the drill ignores `sentinel known-sentinel`, and has the Sentinels of the \
                 manifest. Any other that these lines list raises the majority.",
            ),
            _ => {}
        }
    }

    /// Reports each `replicaof` in a plain file that the drill replaces with the primary's address.
    fn check_replicaof(&self, deployment: &ImportedDeployment, notes: &mut ImportNotes) {
        for server in deployment.servers().filter(|server| server.is_replica()) {
            // `loadServerConfigFromString`, 8.0.1, config.c
            if let Some(line) = server.network.get("replicaof")
                && server.is_cluster()
                && !server.is_observed
            {
                let text = "A node of a cluster does not start with `replicaof`. Delete the line.";
                notes.problem_at(&line.place, text);
            }
        }

        let primary = &self.nodes[0];
        let files = deployment.replicas.iter().filter(|file| !file.is_observed);
        for file in files {
            let line = file.network.get("replicaof");
            let Some((line, (host, port))) = line.zip(file.primary_address()) else {
                continue;
            };
            let Some(name) = node_name(host, port) else {
                continue;
            };

            let network = &primary.settings.network;
            let is_own = network.has_address(host) && network.may_listen_on(port);
            if name.eq_ignore_ascii_case(&primary.name) || is_own || notes.is_ignored(host) {
                continue;
            }

            let text = line.error(&format!(
                "the drill replaces {name} with the primary's address, {}. Correct the line, or \
                 pass --ignore {host} if it leads there.",
                primary.name
            ));
            let are_ips = !is_host_name(host) && !is_host_name(host_in(&primary.name));
            if !are_ips && may_lead_to(host, port, &primary.name) {
                notes.warn(text);
            } else {
                notes.unknown(text);
            }
        }
    }
}
