//! Resolution of the names of nodes, client groups, sets of hosts and versions.

use std::collections::{BTreeMap, BTreeSet};

use super::nodes::DNS_NAME_PORT;
use super::sentinel::DEFAULT_SENTINELS;
use super::{FieldError, Result, check, zones};
use crate::scenario::format::{DnsName, ScenarioFile};
use crate::scenario::plan::{HostSelector, SENTINEL};
use crate::scenario::string_or_object::{NameList, PathEndHosts, VersionName};
use crate::scenario::zones::{INSIDE, MACHINE, OUTSIDE, ZoneLayout};
use rebound_server::sentinel::SentinelId;
use rebound_server::text::{no_such, quoted};
use rebound_server::valkey::version_named;
use rebound_server::valkey::{Addr, AddressBook, Behaviour, NodeId, split_host_and_port};

/// The maximum number of nodes, and of DNS names.
pub const MAX_NODES: usize = 2_000;
const MAX_GROUPS: usize = 1_000;
/// The maximum size of the product of a `from` list and a `to` list.
const MAX_PAIRS: usize = 1_000;
/// The reserved names of sets of hosts.
const SETS: [&str; 4] = ["all", "nodes", "clients", "bus"];

fn is_set(name: &str) -> bool {
    SETS.iter().any(|set| set.eq_ignore_ascii_case(name))
}

/// Returns whether a node can have this name, unless another process has it.
pub fn is_node_name(name: &str) -> bool {
    check::require_identifier("", name).is_ok()
        && !is_set(name)
        && split_host_and_port(name).is_some()
}
/// The suffix that selects a node's end of the cluster bus.
const BUS: &str = "@bus";

/// The names that a scenario defines.
pub struct ScenarioNameTable<'s> {
    nodes: Vec<&'s str>,
    groups: Vec<&'s str>,
    dns_names: Vec<&'s str>,
    /// The name of the set of Sentinels, then the name of each.
    sentinels: Vec<String>,
    cluster: bool,
    pub zones: ZoneLayout,
}

impl<'s> ScenarioNameTable<'s> {
    /// Collects the names and rejects duplicates. `sentinel` is reserved if there are Sentinels.
    pub fn new(scenario: &'s ScenarioFile) -> Result<ScenarioNameTable<'s>> {
        check_numbers(scenario)?;
        let nodes = &scenario.nodes;
        let groups = &scenario.clients;
        let sentinels = sentinel_names(scenario);

        // Nodes, client groups and DNS names share one namespace.
        let node_names = (nodes.iter().enumerate())
            .map(|(index, node)| (format!("nodes[{index}].name"), node.name.as_str()));
        let group_names = (groups.iter().enumerate())
            .map(|(index, group)| (format!("clients[{index}].name"), group.name.as_str()));
        let dns_names = (scenario.names.iter().enumerate())
            .map(|(index, named)| (format!("names[{index}].name"), named.name.as_str()));
        let mut seen: BTreeMap<String, String> = BTreeMap::new();
        for (path, name) in node_names.chain(group_names).chain(dns_names) {
            check::require_identifier(&path, name)?;
            if is_set(name) {
                bail!(
                    path,
                    "\"{name}\" means a set of hosts: expected another name"
                );
            }
            if !sentinels.is_empty() && SENTINEL.eq_ignore_ascii_case(name) {
                bail!(
                    path,
                    "\"{name}\" means the Sentinels: expected another name"
                );
            }
            // Servers compare hosts regardless of case.
            if let Some(other) = seen.insert(name.to_ascii_lowercase(), path.clone()) {
                let message = format!(
                    "\"{name}\" is already the name of {}: expected another one",
                    other.trim_end_matches(".name")
                );
                return Err(FieldError::new(path, message));
            }
        }

        Ok(ScenarioNameTable {
            nodes: nodes.iter().map(|node| node.name.as_str()).collect(),
            groups: groups.iter().map(|group| group.name.as_str()).collect(),
            dns_names: (scenario.names.iter())
                .map(|named| named.name.as_str())
                .collect(),
            sentinels,
            cluster: scenario.cluster.is_some(),
            zones: zones::collect_layout(scenario)?,
        })
    }

    pub(crate) fn is_cluster(&self) -> bool {
        self.cluster
    }

    /// Resolves a node's name.
    pub fn node(&self, path: impl Into<String>, name: &str) -> Result<NodeId> {
        (self.find_node(name)).ok_or_else(|| FieldError::new(path, self.no_node_error(name)))
    }

    pub(super) fn node_name(&self, node: NodeId) -> &str {
        self.nodes[usize::from(node.0)]
    }

    fn find_node(&self, name: &str) -> Option<NodeId> {
        let index = self.nodes.iter().position(|node| *node == name)?;
        Some(NodeId(index as u16))
    }

    /// Returns the error message for a name that is not a node's.
    fn no_node_error(&self, name: &str) -> String {
        let sentinels: Vec<&str> = self.sentinels().collect();
        if self.sentinel(name).is_some() {
            format!("\"{name}\" is a Sentinel: expected a node")
        } else if name.starts_with(MACHINE) {
            format!("{} is a machine: expected a node", quoted(name))
        } else if name.starts_with(INSIDE) {
            format!("{} is a zone: expected a node", quoted(name))
        } else if self.zones.find(name).is_some() {
            format!("no node \"{name}\": the zone is called \"{INSIDE}{name}\" here")
        } else if name.starts_with(SENTINEL) && !sentinels.is_empty() {
            no_such("Sentinel", "Sentinels", name, &sentinels)
        } else {
            no_such("node", "nodes", name, &self.nodes)
        }
    }

    /// Resolves one node or a list of nodes.
    pub(crate) fn node_list(&self, path: &str, written: &NameList) -> Result<Vec<NodeId>> {
        resolve_each(path, written, |path, name| self.node(path, name))
    }

    /// Returns the index of the client group with this name.
    pub fn group(&self, name: &str) -> Option<usize> {
        self.groups.iter().position(|group| *group == name)
    }

    pub(super) fn has_sentinels(&self) -> bool {
        !self.sentinels.is_empty()
    }

    /// Returns the name of each Sentinel in order.
    pub(super) fn sentinels(&self) -> impl Iterator<Item = &str> {
        self.sentinels.iter().skip(1).map(String::as_str)
    }

    pub fn sentinel(&self, name: &str) -> Option<SentinelId> {
        let index = self
            .sentinels
            .iter()
            .skip(1)
            .position(|known| known == name)?;
        Some(SentinelId(index as u8))
    }

    /// Returns the index of a DNS name.
    pub(crate) fn dns_name(&self, path: impl Into<String>, name: &str) -> Result<usize> {
        let index = self.dns_names.iter().position(|known| *known == name);
        index.ok_or_else(|| FieldError::new(path, no_such("name", "names", name, &self.dns_names)))
    }

    /// Resolves a group's `start`: nodes, DNS names, or Sentinels if the policy uses them.
    pub(crate) fn starts(
        &self,
        path: &str,
        written: &NameList,
        ask_sentinels: bool,
    ) -> Result<Vec<Addr>> {
        resolve_each(path, written, |path, name| {
            if let Some(index) = self.dns_names.iter().position(|known| *known == name) {
                return Ok(self.address_of(index));
            }
            match self.sentinel(name) {
                None => self.node(path, name).map(AddressBook::of),
                Some(sentinel) if ask_sentinels => {
                    Ok(self.address_of(self.dns_names.len() + usize::from(sentinel.0)))
                }
                Some(_) => Err(FieldError::new(
                    path,
                    "the library does not use Sentinel: expected a node, or a library such as \"sentinel-aware\"",
                )),
            }
        })
    }

    /// Returns the address of a DNS name. These follow the nodes' addresses, and precede the
    /// Sentinels'.
    pub(crate) fn address_of(&self, index: usize) -> Addr {
        Addr((self.nodes.len() + index) as u16)
    }

    /// Returns the address after those of the nodes, the DNS names and the Sentinels.
    pub(super) fn first_free_address(&self) -> Addr {
        self.address_of(self.dns_names.len() + self.sentinels().count())
    }

    /// Resolves the name of a host or of a set of hosts.
    fn resolve_hosts(&self, path: impl Into<String>, name: &str) -> Result<HostSelector> {
        match name {
            "all" => return Ok(HostSelector::All),
            "nodes" => return Ok(HostSelector::Nodes),
            "clients" => return Ok(HostSelector::Clients),
            "bus" if self.cluster => return Ok(HostSelector::Bus),
            _ => {}
        }

        let path = path.into();
        if let Some(zone) = zones::resolve_target(&self.zones, &path, name)? {
            return Ok(HostSelector::Zone(zone));
        }
        if let Some(zone) = name.strip_prefix(OUTSIDE) {
            return zones::resolve_zone(&self.zones, &path, zone).map(HostSelector::OutsideZone);
        }

        // A node's end of the cluster bus is a host of its own, so a fault can strike it alone.
        let (host, on_the_bus) = match name.strip_suffix(BUS) {
            Some(host) => (host, true),
            None => (name, name == "bus"),
        };
        if on_the_bus && !self.cluster {
            bail!(
                path,
                "standalone servers have no cluster bus: expected \"cluster\": {{}} in the scenario"
            );
        }
        if on_the_bus {
            return self.node(path, host).map(HostSelector::BusOf);
        }

        if let Some(node) = self.find_node(name) {
            return Ok(HostSelector::Node(node));
        }
        if let Some(group) = self.group(name) {
            return Ok(HostSelector::Group(group));
        }
        if let Some(sentinel) = self.sentinel(name) {
            return Ok(HostSelector::Sentinel(sentinel));
        }
        if !self.sentinels.is_empty() && name == SENTINEL {
            return Ok(HostSelector::Sentinels);
        }

        // No host has this name. Only the wording of the error remains.
        if self.zones.find(name).is_some() {
            return Err(FieldError::new(path, self.no_node_error(name)));
        }
        let sentinels: Vec<&str> = self.sentinels.iter().map(String::as_str).collect();
        let sets = SETS.iter().filter(|set| self.cluster || **set != "bus");
        let sets: Vec<&str> = sets.copied().collect();
        let names = [&sets[..], &sentinels, &self.nodes, &self.groups].concat();
        Err(FieldError::new(
            path,
            no_such("node, group or set of hosts", "they", name, &names),
        ))
    }

    /// Resolves `path.from` and `path.to` to the pairs between which connections can exist.
    pub fn ends(
        &self,
        path: &str,
        from: &PathEndHosts,
        to: &PathEndHosts,
        both_ways: bool,
    ) -> Result<Vec<(HostSelector, HostSelector)>> {
        let openers = self.end(&format!("{path}.from"), from)?;
        let acceptors = self.end(&format!("{path}.to"), to)?;
        let pair_count = openers.len() * acceptors.len();
        if pair_count > MAX_PAIRS {
            bail!(
                path,
                "{pair_count} pairs of names: expected {MAX_PAIRS} at most"
            );
        }

        let mut pairs = Vec::new();
        let mut first_reason = None;
        for (accepts, name) in acceptors.into_iter().zip(&to.0) {
            for opens in &openers {
                match why_unconnected(*opens, accepts, name, both_ways) {
                    Some(reason) => first_reason = first_reason.or(Some(reason)),
                    None => pairs.push((*opens, accepts)),
                }
            }
        }

        // A pair that never connects is a mistake only if no other pair remains.
        match first_reason {
            Some(reason) if pairs.is_empty() => Err(FieldError::new(format!("{path}.to"), reason)),
            Some(_) | None => Ok(pairs),
        }
    }

    /// Resolves the paths between the groups of a partition.
    pub(crate) fn ends_of_partition(
        &self,
        path: &str,
        groups: &[PathEndHosts],
    ) -> Result<Vec<(HostSelector, HostSelector)>> {
        let mut earlier = Vec::new();
        let mut pairs = Vec::new();
        for (index, group) in groups.iter().enumerate() {
            let path = format!("{path}[{index}]");
            let hosts = self.end(&path, group)?;
            for (host, name) in hosts.iter().zip(&group.0) {
                if earlier.contains(host) {
                    bail!(
                        path,
                        "\"{name}\" is in an earlier group too: expected each host in one group"
                    );
                }

                let peers = earlier
                    .iter()
                    .filter(|peer| why_unconnected(**peer, *host, name, true).is_none());
                pairs.extend(peers.map(|peer| (*peer, *host)));
                if pairs.len() > MAX_PAIRS {
                    bail!(
                        path,
                        "too many pairs of names: expected {MAX_PAIRS} at most"
                    );
                }
            }
            earlier.extend(hosts);
        }

        if pairs.is_empty() {
            bail!(
                path,
                "the partition separates no server: expected two or more groups, such as [[\"a\"], [\"b\", \"c\"]]"
            );
        }
        Ok(pairs)
    }

    /// Resolves one end of a set of paths.
    fn end(&self, path: &str, end: &PathEndHosts) -> Result<Vec<HostSelector>> {
        match &end.0[..] {
            [] => Err(FieldError::new(
                path,
                "an empty list: expected at least one name",
            )),
            [one] => Ok(vec![self.resolve_hosts(path, one)?]),
            node_list => {
                let mut seen = BTreeSet::new();
                let mut hosts = Vec::new();
                for (index, name) in node_list.iter().enumerate() {
                    let path = format!("{path}[{index}]");
                    if !seen.insert(name) {
                        let found = quoted(name);
                        bail!(path, "{found} is in the list already: expected it once");
                    }
                    hosts.push(self.resolve_hosts(path, name)?);
                }
                Ok(hosts)
            }
        }
    }
}

/// Returns the nodes' addresses. A name of the form `host:port` gives both.
pub(super) fn address_book(scenario: &ScenarioFile) -> Result<AddressBook> {
    let mut nodes: Vec<(&str, u16)> = Vec::new();
    let mut taken: BTreeMap<(String, u16), usize> = BTreeMap::new();
    for (index, node) in scenario.nodes.iter().enumerate() {
        let at = |field: &str| format!("nodes[{index}].{field}");
        let Some((host, port_in_name)) = split_host_and_port(&node.name) else {
            bail!(
                at("name"),
                "name {}: expected HOST, HOST:PORT or [IPV6]:PORT, with a port from 1 to 65535",
                quoted(&node.name)
            );
        };

        let port = node.port.or(port_in_name).unwrap_or(6379);
        check::between(at("port"), port, 1, 65_535)?;
        if let Some(other) = port_in_name.filter(|other| *other != port) {
            bail!(
                at("port"),
                "found {port}, but the name says {other}: expected one port"
            );
        }

        if let Some(other) = taken.insert((host.to_ascii_lowercase(), port), index) {
            bail!(
                at("name"),
                "nodes[{other}] has this host and port: expected another address"
            );
        }
        nodes.push((host, port));
    }

    for (index, DnsName { name, .. }) in scenario.names.iter().enumerate() {
        let is_taken = taken.contains_key(&(name.to_ascii_lowercase(), DNS_NAME_PORT));
        if split_host_and_port(name) != Some((name, None)) || is_taken {
            bail!(
                format!("names[{index}].name"),
                "name {}: expected a host without a port, and not that of a node",
                quoted(name)
            );
        }
    }

    let named = scenario.nodes.iter().zip(nodes);
    Ok(AddressBook::new(
        named.map(|(node, (_, port))| (node.name.clone(), port)),
    ))
}

/// Bounds the number of names. This comes first, because looking up a name is linear.
fn check_numbers(scenario: &ScenarioFile) -> Result<()> {
    let nodes = scenario.nodes.len();
    if !(1..=MAX_NODES).contains(&nodes) {
        bail!("nodes", "{nodes} nodes: expected 1 to {MAX_NODES}");
    }
    let groups = scenario.clients.len();
    if groups > MAX_GROUPS {
        bail!("clients", "{groups} groups: expected {MAX_GROUPS} at most");
    }
    check::between("names", scenario.names.len() as u64, 0, MAX_NODES as u64)
}

/// Returns the reason why `opens` never connects to `accepts`, which the scenario calls `name`.
fn why_unconnected(
    opens: HostSelector,
    accepts: HostSelector,
    name: &str,
    both_ways: bool,
) -> Option<String> {
    let is_single_host = matches!(
        opens,
        HostSelector::Node(_) | HostSelector::BusOf(_) | HostSelector::Sentinel(_)
    );
    if opens == accepts && is_single_host {
        return Some(format!(
            "\"{name}\" has no connections to itself: expected another host"
        ));
    }

    let reason = match (kind_of(opens), kind_of(accepts)) {
        (HostKind::Clients, HostKind::Clients) => "there are no connections between clients",
        (HostKind::Sentinels | HostKind::Nodes, HostKind::Clients) if !both_ways => {
            "clients accept no connections: expected them as \"from\", the side that opens connections"
        }
        (HostKind::Nodes, HostKind::Sentinels) if !both_ways => {
            "nodes open no connections to Sentinels: expected the Sentinels as \"from\", or \"both_ways\" to include scripts"
        }
        (
            HostKind::Clients | HostKind::Sentinels | HostKind::Nodes,
            HostKind::Clients | HostKind::Sentinels | HostKind::Nodes,
        ) => return None,
    };
    Some(reason.to_owned())
}

/// The kinds of host that determine which side can open a connection.
enum HostKind {
    Clients,
    Sentinels,
    Nodes,
}

fn kind_of(hosts: HostSelector) -> HostKind {
    match hosts {
        HostSelector::Clients | HostSelector::Group(_) => HostKind::Clients,
        HostSelector::Sentinels | HostSelector::Sentinel(_) => HostKind::Sentinels,
        HostSelector::All
        | HostSelector::Nodes
        | HostSelector::Node(_)
        | HostSelector::Bus
        | HostSelector::BusOf(_)
        | HostSelector::Zone(_)
        | HostSelector::OutsideZone(_) => HostKind::Nodes,
    }
}

/// Returns the name of the set of Sentinels and then the name of each, if there are any.
fn sentinel_names(scenario: &ScenarioFile) -> Vec<String> {
    let Some(written) = &scenario.sentinel else {
        return Vec::new();
    };
    let count = written
        .count
        .unwrap_or(DEFAULT_SENTINELS)
        .min(u8::MAX.into());
    let each = (0..count).map(|index| format!("{SENTINEL}/{index}"));
    std::iter::once(SENTINEL.to_owned()).chain(each).collect()
}

/// Resolves a version's name, alias or combination.
pub fn version(path: impl Into<String>, name: &VersionName) -> Result<&'static Behaviour> {
    version_named(&name.0).map_err(|problem| FieldError::new(path, problem))
}

/// Resolves a name, or each name of a list.
pub(super) fn resolve_each<T>(
    path: &str,
    written: &NameList,
    resolve: impl Fn(String, &str) -> Result<T>,
) -> Result<Vec<T>> {
    match written {
        NameList::One(name) => Ok(vec![resolve(path.to_owned(), name)?]),
        NameList::Several(node_list) if node_list.is_empty() => Err(FieldError::new(
            path,
            "an empty list: expected at least one node",
        )),
        NameList::Several(node_list) => (node_list.iter().enumerate())
            .map(|(index, name)| resolve(format!("{path}[{index}]"), name))
            .collect(),
    }
}
