//! The machine of each process, and the host names that lead there.
//!
//! A process has the address that it binds, or else the one that it announces or that others use for
//! it. Only if the inputs show none does it get one that nothing else has.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use itertools::Itertools;
use rebound_sim::real::own_start::OwnRole;

use super::StartObstacle;
use super::members::Member;
use crate::deployment::topology::find_by_name;
use crate::directive::ConfigDirective;
use crate::network::{is_host_name, is_loopback, primary_in};
use crate::template::host_of;

/// The first of the addresses that are set aside for tests (RFC 2544).
const FIRST_UNUSED: Ipv4Addr = Ipv4Addr::new(198, 18, 0, 1);

/// The settings with which a process tells others its own host.
const ANNOUNCEMENTS: [&str; 5] = [
    "replica-announce-ip",
    "sentinel announce-ip",
    "cluster-announce-ip",
    "cluster-announce-hostname",
    "cluster-announce-client-ipv4",
];

pub(super) struct Machines {
    /// The address of each member's machine.
    pub of_members: Vec<Ipv4Addr>,
    /// The machine and the port of each server.
    servers: Vec<(Ipv4Addr, u16)>,
    /// The address of each host name, in lower case.
    pub names: BTreeMap<String, Ipv4Addr>,
    /// True if all processes meet on one loopback interface.
    pub is_single: bool,
    /// The reason why a process may be at another address than it is here.
    pub doubt: Option<String>,
    unused: Ipv4Addr,
}

/// Returns the hosts that other machines could have, without the loopback and wildcard addresses.
fn remote(hosts: impl Iterator<Item = String>) -> Vec<String> {
    let hosts = hosts.map(|host| host.trim_start_matches('-').to_ascii_lowercase());
    hosts
        .filter(|host| {
            !is_loopback(host) && !["0.0.0.0", "*"].contains(&&**host) && !host.contains(':')
        })
        .collect()
}

impl Member<'_> {
    pub(super) fn bound_hosts(&self) -> Vec<String> {
        let bind = self.value("bind").unwrap_or_default();
        remote(bind.split_whitespace().map(str::to_owned))
    }

    fn announced_hosts(&self) -> Vec<String> {
        remote(ANNOUNCEMENTS.iter().filter_map(|name| self.value(name)))
    }

    /// Returns the host that it replicates, or that it monitors under the name `service`.
    fn primary_host(&self, service: &str) -> Option<String> {
        let is_about_service = |directive: &&ConfigDirective| {
            directive.is("replicaof")
                || directive
                    .arguments
                    .get(1)
                    .is_some_and(|name| name == service)
        };
        let directives = self.settings.directives.iter().filter(is_about_service);
        let (host, _) = directives.filter_map(primary_in).next_back()?;
        Some(host)
    }

    /// Returns the hosts of the replicas and the Sentinels that a Sentinel has saved.
    fn known_hosts(&self) -> Vec<String> {
        let directives = self.settings.directives.iter();
        remote(
            directives.filter_map(|directive| match &directive.arguments[..] {
                [word, _, host, ..] if directive.is("sentinel") && word.starts_with("known-") => {
                    Some(host.clone())
                }
                _ => None,
            }),
        )
    }
}

impl Machines {
    pub(super) fn assign(members: &[Member<'_>], service: &str) -> Result<Machines, StartObstacle> {
        let mut machines = Machines {
            of_members: Vec::new(),
            servers: Vec::new(),
            names: BTreeMap::new(),
            is_single: false,
            doubt: None,
            unused: FIRST_UNUSED,
        };

        let primaries = members
            .iter()
            .filter_map(|member| member.primary_host(service));
        let primaries = primaries.collect_vec();
        if let Some(host) = primaries.iter().find(|host| host.contains(':')) {
            return Err(StartObstacle::UnknownAddress(host.clone()));
        }

        if members.iter().all(|member| member.container().is_some()) {
            machines.place_containers(members, &primaries)?;
        } else {
            machines.place_files(members, &primaries);
        }

        for (member, machine) in members.iter().zip(&machines.of_members) {
            if member.role != OwnRole::Sentinel {
                machines.servers.push((*machine, member.port()));
            }
        }

        // A Sentinel does not start with a saved name that no longer resolves.
        for host in members.iter().flat_map(Member::known_hosts) {
            machines.address_for(&host);
        }
        Ok(machines)
    }

    pub(super) fn take_unused(&mut self) -> Ipv4Addr {
        let address = self.unused;
        self.unused = Ipv4Addr::from_bits(address.to_bits() + 1);
        address
    }

    /// Returns the address of `host`, if it has one.
    pub(super) fn resolve(&self, host: &str) -> Option<Ipv4Addr> {
        let named = self.names.get(&host.to_ascii_lowercase()).copied();
        named.or(host.parse().ok())
    }

    pub(super) fn has_server_at(&self, host: &str, port: &str) -> bool {
        let is_local = self.is_single && is_loopback(host);
        self.servers.iter().any(|(machine, own_port)| {
            port.parse() == Ok(*own_port) && (is_local || self.resolve(host) == Some(*machine))
        })
    }

    /// Returns the address of `host`, and gives a new name an unused one.
    fn address_for(&mut self, host: &str) -> Ipv4Addr {
        self.resolve(host).unwrap_or_else(|| {
            let address = self.take_unused();
            self.names.insert(host.to_owned(), address);
            address
        })
    }

    /// Lets each of the `hosts` that is a name without an address lead to `address`.
    fn add_names(&mut self, hosts: &[String], address: Ipv4Addr) {
        for name in hosts.iter().filter(|host| is_host_name(host)) {
            self.names.entry(name.clone()).or_insert(address);
        }
    }

    fn place_files(&mut self, members: &[Member<'_>], primaries: &[String]) {
        let remote_primaries = remote(primaries.iter().cloned());
        let own_hosts = members
            .iter()
            .map(|member| [member.bound_hosts(), member.announced_hosts()].concat())
            .collect_vec();

        let shows_machines =
            !remote_primaries.is_empty() || own_hosts.iter().any(|hosts| !hosts.is_empty());
        let has_distinct_ports = members.iter().map(Member::port).all_unique();
        let is_local_template = members.iter().any(|member| member.is_copy)
            && members[0].settings.network.only_loopback("bind").is_some();
        if !shows_machines && (!primaries.is_empty() || has_distinct_ports || is_local_template) {
            self.is_single = true;
            self.of_members = vec![self.take_unused(); members.len()];
            return;
        }

        let mut has_guessed_server = false;
        for (index, (member, hosts)) in members.iter().zip(&own_hosts).enumerate() {
            let is_ip = |host: &&String| !is_host_name(host);
            let mut candidates = hosts.clone();
            if index == 0 {
                // The most common of the primary's addresses is the likeliest to be right.
                let counts = remote_primaries.iter().counts();
                let common = remote_primaries
                    .iter()
                    .sorted_by_key(|host| usize::MAX - counts[host]);
                candidates.extend(common.cloned());
            } else if let Some((host, _)) = member.node_name.and_then(|name| name.rsplit_once(':'))
            {
                candidates.extend(remote([host.to_owned()].into_iter()));
            }

            // A machine with several addresses has here the one that the others use.
            let bound = member.bound_hosts();
            let is_used = |host: &&String| {
                member.announced_hosts().contains(host)
                    || (index == 0 && remote_primaries.contains(host))
            };
            let host = (bound.iter().find(is_used))
                .or(candidates.iter().find(is_ip))
                .or(candidates.first());
            let address = match host {
                Some(host) => self.address_for(host),
                None => self.take_unused(),
            };
            has_guessed_server |=
                (host.is_none() || member.is_copy) && member.role != OwnRole::Sentinel;

            self.add_names(hosts, address);
            self.of_members.push(address);
        }
        self.add_names(&remote_primaries, self.of_members[0]);

        let is_nowhere = |host: &&String| {
            self.resolve(host)
                .is_none_or(|ip| !self.of_members.contains(&ip))
        };
        if has_guessed_server && let Some(host) = remote_primaries.iter().find(is_nowhere) {
            self.doubt = Some(format!("{host} is the address of a replica"));
        }
    }

    fn place_containers(
        &mut self,
        members: &[Member<'_>],
        primaries: &[String],
    ) -> Result<(), StartObstacle> {
        let containers = members.iter().filter_map(Member::container).collect_vec();
        let mut of_namespace = BTreeMap::new();
        for facts in &containers {
            let fixed = facts.aliases.iter().find_map(|alias| alias.parse().ok());
            let address = *of_namespace
                .entry(facts.network_namespace())
                .or_insert_with(|| fixed.unwrap_or_else(|| self.take_unused()));
            self.of_members.push(address);
        }
        self.is_single = of_namespace.len() == 1 && primaries.iter().all(|host| is_loopback(host));

        let own_hosts = members
            .iter()
            .flat_map(|member| [member.bound_hosts(), member.announced_hosts()].concat());
        for host in own_hosts.chain(remote(primaries.iter().cloned())) {
            let mut addresses = Vec::new();
            for (member, address) in members.iter().zip(&self.of_members) {
                let Some((_, is_service)) = find_by_name(&[member.settings], host_of(&host)) else {
                    continue;
                };
                if is_service {
                    self.doubt = Some(format!("the Service {host} forwards to another port"));
                }
                addresses.push(*address);
            }

            match addresses.into_iter().all_equal_value() {
                Ok(address) if self.resolve(&host).is_none_or(|own| own == address) => {
                    self.names.insert(host, address);
                }
                Ok(_) | Err(_) => return Err(StartObstacle::UnknownAddress(host)),
            }
        }
        Ok(())
    }
}
