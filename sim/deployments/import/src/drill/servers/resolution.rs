//! Resolves the addresses, ports and identities in each process's settings against the deployment.
//!
//! A value that leads nowhere is a problem. It is only an unknown if the network could forward it.

use std::net::{IpAddr, Ipv4Addr};

use itertools::Itertools;

use super::DrillServers;
use crate::deployment::ImportedDeployment;
use crate::deployment::settings::ImportedSettings;
use crate::directive::ConfigDirective;
use crate::drill::versions::is_before;
use crate::network::{FORWARDING, is_loopback, primary_in, resolves_in_cluster};
use crate::notes::ImportNotes;
use crate::options::DeploymentMode;
use crate::process::ContainerFacts;
use crate::template::{find_placeholder, host_of};

/// The distance from a node's port to that of its bus (`CLUSTER_PORT_INCR`, 8.0.1, cluster_legacy.h).
const BUS_OFFSET: u32 = 10_000;

/// A process whose own file or container is among the inputs.
struct DescribedProcess<'s> {
    settings: &'s ImportedSettings,
    /// The beginning of the settings with which it tells its peers where it is.
    prefix: &'static str,
    default_port: u32,
}

impl DescribedProcess<'_> {
    fn name(&self) -> &str {
        let container = self.settings.container.as_ref();
        container.map_or(&self.settings.place.file, |facts| &facts.host)
    }

    fn line(&self, name: &str) -> Option<&ConfigDirective> {
        self.settings.network.get(name)
    }

    /// Returns its announcement of `part`, such as `ip`, unless that is a placeholder or turned off.
    fn announced(&self, part: &str) -> Option<&ConfigDirective> {
        let line = self.line(&format!("{}-{part}", self.prefix))?;
        let value = line.value();
        (value != "0" && find_placeholder(&value).is_none()).then_some(line)
    }

    /// Returns the plain and the TLS port on which it listens, unless a placeholder hides one.
    fn ports(&self) -> Option<Vec<u32>> {
        let mut ports = Vec::new();
        for (name, default) in [("port", self.default_port), ("tls-port", 0)] {
            let line = self.line(name);
            ports.push(line.map_or(Some(default), |line| line.value().parse().ok())?);
        }
        ports.retain(|port| *port != 0);
        Some(ports)
    }

    fn bus_ports(&self) -> Option<Vec<u32>> {
        match self.line("cluster-port").map(ConfigDirective::value) {
            Some(port) if port != "0" => Some(vec![port.parse().ok()?]),
            Some(_) | None => Some(self.ports()?.iter().map(|port| port + BUS_OFFSET).collect()),
        }
    }

    /// Returns the address and port by which its peers know it, if its settings show them.
    fn endpoint(&self) -> Option<String> {
        let host = match self.line(&format!("{}-ip", self.prefix)) {
            Some(_) => self.announced("ip")?.value(),
            // Containers on separate networks can have the same address.
            None if self.settings.container.is_some() => return None,
            None => self.settings.network.bound_addresses().into_iter().next()?,
        };
        let port = match self.line(&format!("{}-port", self.prefix)) {
            Some(line) if line.value() != "0" => self.announced("port")?.value(),
            Some(_) | None => self.ports()?.first()?.to_string(),
        };
        Some(format!("{host}:{port}"))
    }

    /// Requires that it listens on each port that it announces.
    fn resolve_ports(&self, deployment: &ImportedDeployment, notes: &mut ImportNotes) {
        for (part, listening) in [
            ("port", self.ports()),
            ("tls-port", self.ports()),
            ("bus-port", self.bus_ports()),
        ] {
            let Some((line, listening)) = self.announced(part).zip(listening) else {
                continue;
            };
            let announced = line.value();
            let mut own = listening.iter().map(u32::to_string);
            if own.clone().contains(&announced) {
                continue;
            }

            let mismatch = format!(
                "`{}` is {announced}, but the process listens on {}",
                line.name,
                listening.iter().join(" and ")
            );
            let container = self.settings.container.as_ref();
            let address = self.line(&format!("{}-ip", self.prefix));
            let is_direct = container.is_some_and(|facts| {
                address.is_none_or(|line| leads_directly(&line.value(), facts))
            });
            let spec = container.and_then(|facts| facts.spec_in(&deployment.pods));
            let entries = spec.iter().flat_map(|spec| &spec.ports);
            let published = entries
                .flat_map(|entry| entry.split([':', '/']))
                .collect_vec();
            let is_published =
                published.contains(&&*announced) && own.any(|port| published.contains(&&*port));

            if is_direct {
                let text = "at its container's address, so no peer reaches it. Announce that port.";
                notes.problem_at(&line.place, format!("{mismatch} {text}"));
            } else if !is_published {
                doubt_forwarding(line, &mismatch, notes);
            }
        }
    }

    /// Requires that it listens at the address that it announces, as far as `bind` shows that.
    fn resolve_address(&self, notes: &mut ImportNotes) {
        let Some(line) = self.announced("ip") else {
            return;
        };
        let host = line.value();
        let Ok(address) = host.parse::<IpAddr>() else {
            return;
        };

        // `check_loopback` reports a loopback address.
        let is_elsewhere =
            address.is_unspecified() || self.settings.network.binds_only_others(&host);
        if is_elsewhere && !address.is_loopback() {
            let mismatch = format!(
                "`{}` is {host}, at which the process does not listen",
                line.name
            );
            doubt_forwarding(line, &mismatch, notes);
        }
    }

    /// Requires that no two entries of `bind` need the same socket.
    fn resolve_listeners(&self, notes: &mut ImportNotes) {
        let Some(line) = self.line("bind") else {
            return;
        };
        let address_of = |word: &String| match word.trim_start_matches('-') {
            "*" => Some(Ipv4Addr::UNSPECIFIED),
            word => word.parse().ok(),
        };

        let mut pairs = line
            .arguments
            .iter()
            .filter_map(address_of)
            .tuple_combinations();
        if pairs.any(|(one, other)| one == other || one.is_unspecified() || other.is_unspecified())
        {
            let text = "Two addresses of `bind` overlap, so the process exits. Delete one.";
            notes.problem_at(&line.place, text);
        }
    }

    /// Requires that a container has each address that it binds. `all` may share its network.
    fn resolve_bind<'p, 's: 'p>(
        &self,
        all: impl Iterator<Item = &'p DescribedProcess<'s>>,
        notes: &mut ImportNotes,
    ) {
        let Some((facts, line)) = self.settings.container.as_ref().zip(self.line("bind")) else {
            return;
        };
        let containers = all.flat_map(|process| &process.settings.container);
        let fixed = containers
            .filter(|other| other.network_namespace() == facts.network_namespace())
            .flat_map(|other| &other.aliases)
            .filter(|alias| alias.parse::<IpAddr>().is_ok())
            .collect_vec();

        // An address with a leading `-` may be missing.
        let is_required = |address: &String| line.arguments.contains(address);
        let mut bound = self
            .settings
            .network
            .bound_addresses()
            .into_iter()
            .filter(is_required);
        let Some(address) = bound.find(|address| !fixed.contains(&address)) else {
            return;
        };

        if !fixed.is_empty() {
            let text = format!(
                "`bind` has {address}, which its container lacks, so the process exits. Delete it."
            );
            notes.problem_at(&line.place, text);
        } else if facts.network_namespace() != "host" && !notes.is_ignored(&address) {
            notes.unknown(line.error(&format!(
                "no input gives the container the address {address}, without which the process \
                 exits. If it has that, pass --ignore {address}."
            )));
        }
    }

    /// Requires the name by which a node tells clients to reach it
    /// (`clusterNodePreferredEndpoint`, 8.0.1, cluster_legacy.c).
    fn resolve_endpoint_type(&self, all: &[Self], notes: &mut ImportNotes) {
        let Some(line) = self.line("cluster-preferred-endpoint-type") else {
            return;
        };
        let lacks_name = |node: &Self| node.line("cluster-announce-hostname").is_none();
        if line.value().eq_ignore_ascii_case("hostname") && all.iter().any(lacks_name) {
            notes.problem_at(
                &line.place,
                "`cluster-preferred-endpoint-type hostname` redirects clients to the host `?`, \
                 unless every node has cluster-announce-hostname. Add that, or delete the line.",
            );
        }
    }

    /// Requires that a Sentinel dials from an address with a route to other machines. Before 7.0 that is
    /// the first one of `bind` (`NET_FIRST_BIND_ADDR` in `sentinelReconnectInstance`, 6.2.6, sentinel.c).
    fn resolve_source(&self, version: &str, notes: &mut ImportNotes) {
        let name = if is_before(version, (7, 0)) {
            "bind"
        } else {
            "bind-source-addr"
        };
        let Some(line) = self.line(name) else {
            return;
        };

        let value = line.value();
        let is_local = value.split_whitespace().next().is_some_and(is_loopback);
        if is_local && !self.settings.network.bound_addresses().is_empty() {
            let text = format!(
                "This Sentinel connects from the first address of `{name}`, a loopback address, so \
                 it reaches no other machine. Put the machine's address there."
            );
            notes.problem_at(&line.place, text);
        }
    }

    /// Returns whether it listens at an address in the settings of another process.
    fn listens_at(&self, (host, port): &(String, String)) -> bool {
        let has_port = self
            .ports()
            .is_some_and(|ports| port.parse().is_ok_and(|port| ports.contains(&port)));
        let is_there = match &self.settings.container {
            Some(facts) => facts.has_address(host),
            None if is_loopback(host) => self.settings.network.bound_addresses().is_empty(),
            None => self.settings.network.has_address(host),
        };
        has_port && is_there
    }

    /// Requires that each name that a Sentinel monitors has servers of its own.
    fn resolve_monitors(&self, servers: &[Self], notes: &mut ImportNotes) {
        let directives = self.settings.directives.iter();
        let monitors = directives.filter_map(|line| Some((line, primary_in(line)?)));

        // A replica stands for its primary, and its line is the one to delete.
        let mut groups = Vec::new();
        for (line, address) in monitors {
            let mut there = servers.iter().filter(|server| server.listens_at(&address));
            let followed = there.find_map(|server| primary_in(server.line("replicaof")?));
            groups.push((followed.is_some(), line, followed.unwrap_or(address)));
        }
        groups.sort_by_key(|(is_replica, ..)| *is_replica);

        for ((_, kept, primary), (_, surplus, other)) in groups.iter().tuple_combinations() {
            let [name, second_name] = [kept, surplus].map(|line| &line.arguments[1]);
            if primary == other && name != second_name {
                let text = format!(
                    "`sentinel monitor {second_name}` names a server of {name}, so each name undoes \
                     the other's failover. Delete the lines of {second_name} from every Sentinel's file."
                );
                notes.problem_at(&surplus.place, text);
            }
        }
    }
}

/// Returns whether `address` is that of the container itself, where nothing can forward a port. A name
/// such as `db.example.com` only begins like that of the container `db`.
fn leads_directly(address: &str, facts: &ContainerFacts) -> bool {
    let host = host_of(address);
    if facts.is_pod {
        host == facts.host || (facts.has_address(host) && resolves_in_cluster(facts, host))
    } else {
        host == facts.host || facts.aliases.iter().any(|alias| alias == host)
    }
}

/// Notes a `mismatch` in `line` that is right only behind NAT.
#[track_caller]
fn doubt_forwarding(line: &ConfigDirective, mismatch: &str, notes: &mut ImportNotes) {
    if !notes.is_ignored(FORWARDING) {
        notes.unknown(format!(
            "{}: {mismatch}. Correct it, or pass --ignore {FORWARDING} if your network forwards it.",
            line.place
        ));
    }
}

/// Returns each value that several of the `processes` have, with their names.
fn shared_values<'p, 's: 'p>(
    processes: impl Iterator<Item = &'p DescribedProcess<'s>>,
    value_of: impl Fn(&DescribedProcess<'s>) -> Option<String>,
) -> Vec<(String, String)> {
    let values = processes.filter_map(|process| Some((value_of(process)?, process.name())));
    let values = values.sorted().collect_vec();

    let groups = values.chunk_by(|(value, _), (next, _)| value == next);
    groups
        .filter(|group| group.len() > 1)
        .map(|group| {
            (
                group[0].0.clone(),
                group.iter().map(|(_, name)| name).join(" and "),
            )
        })
        .collect()
}

/// Leaves out the guesses, the replies of processes that evidently work, and the copies of another file.
fn described<'s>(
    all: impl Iterator<Item = &'s ImportedSettings>,
    prefix: &'static str,
    default_port: u32,
) -> Vec<DescribedProcess<'s>> {
    all.filter(|settings| !settings.is_uncertain() && !settings.is_observed && !settings.is_assumed)
        .unique_by(|settings| settings.identity())
        .map(|settings| DescribedProcess {
            settings,
            prefix,
            default_port,
        })
        .collect()
}

impl DrillServers {
    /// Notes each value of processes that run `version` which does not lead where it must.
    pub(super) fn resolve_values(
        &self,
        deployment: &ImportedDeployment,
        version: &str,
        notes: &mut ImportNotes,
    ) {
        let prefix = match self.mode {
            DeploymentMode::Cluster => "cluster-announce",
            DeploymentMode::Sentinel => "replica-announce",
            // Nobody dials the address that such a replica announces.
            DeploymentMode::Standalone => return,
        };
        let servers = described(self.nodes.iter().map(|node| &node.settings), prefix, 6379);
        let sentinels = self.sentinels.iter().map(|sentinel| &sentinel.settings);
        let sentinels = described(sentinels, "sentinel announce", 26379);

        for sentinel in &sentinels {
            sentinel.resolve_monitors(&servers, notes);
            sentinel.resolve_source(version, notes);
        }
        for server in servers.iter().filter(|server| server.settings.is_cluster()) {
            server.resolve_endpoint_type(&servers, notes);
        }

        let all = servers.iter().chain(&sentinels);
        for process in all.clone() {
            process.resolve_ports(deployment, notes);
            process.resolve_address(notes);
            process.resolve_listeners(notes);
            process.resolve_bind(all.clone(), notes);
        }
        if all.clone().any(|process| process.announced("ip").is_some()) {
            notes.assume("Each announced address leads to the process that announces it.");
        }

        for (endpoint, names) in shared_values(all, DescribedProcess::endpoint) {
            notes.problem(format!(
                "{names} bind or announce {endpoint}, so their peers reach only one. Give each its \
                 own address or port."
            ));
        }

        let id_of = |sentinel: &DescribedProcess<'_>| {
            let id = sentinel.line("sentinel myid")?.value();
            find_placeholder(&id).is_none().then_some(id)
        };
        for (_, names) in shared_values(sentinels.iter(), id_of) {
            notes.problem(format!(
                "{names} have the same `sentinel myid`, so each takes the other's messages for its \
                 own. Delete that line from all but one while they are stopped."
            ));
        }
    }
}
