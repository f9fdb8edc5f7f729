//! The IP addresses of the simulated machines.

use std::net::{Ipv4Addr, SocketAddrV4};

use rebound_net::HostId;
use rebound_sim::real::{ConnectDestination, program_ip, simulated_ip};
use rebound_sim::scenario::request::cluster_id;
use rebound_sim::scenario::{Plan, setting_name};
use rebound_sim::sentinel::InstanceId;
use rebound_sim::valkey::{Addr, AddressBook, NodeId};

/// The distance from a node's port to its cluster bus port (`CLUSTER_PORT_INCR`).
const BUS_OFFSET: u16 = 10_000;

pub(crate) fn addr_of(plan: &Plan, ip: Ipv4Addr) -> Option<Addr> {
    let addr = match ip.octets() {
        [192, 0, 2, low @ 1..=255] => Addr(u16::from(low) - 1),
        [198, 18, high, low] => Addr(u16::from_be_bytes([high, low])),
        _ => return None,
    };
    plan.addresses.contains(addr).then_some(addr)
}

/// Returns the entry of the address book at which a node or Sentinel first listens.
pub(crate) fn initial_addr(plan: &Plan, process: InstanceId) -> Addr {
    match process {
        InstanceId::Node(node) => AddressBook::of(node),
        InstanceId::Sentinel(sentinel) => plan.sentinel_address(sentinel),
    }
}

/// Returns where a node or Sentinel listens.
pub(crate) fn of_process(plan: &Plan, process: InstanceId) -> SocketAddrV4 {
    let addr = initial_addr(plan, process);
    SocketAddrV4::new(simulated_ip(addr), plan.addresses.entry(addr).port)
}

/// Returns the cluster bus port of a node. It lies below a port that has no room for the default.
pub(crate) fn bus_port(port: u16) -> u16 {
    port.checked_add(BUS_OFFSET)
        .unwrap_or_else(|| port - BUS_OFFSET)
}

/// Returns the node or Sentinel that a host belongs to, or `None` for a client.
pub(crate) fn process_at(plan: &Plan, host: HostId) -> Option<InstanceId> {
    let sentinel = || plan.sentinels().find(|id| plan.sentinel_host(*id) == host);
    (plan.node_at(host).map(InstanceId::Node)).or_else(|| sentinel().map(InstanceId::Sentinel))
}

/// Returns the address from which a host opens connections.
pub(crate) fn of_host(plan: &Plan, host: HostId) -> Ipv4Addr {
    if let Some(program) = plan.program_at(host) {
        return program_ip(program);
    }
    match process_at(plan, host) {
        Some(process) => *of_process(plan, process).ip(),
        // Real clients share one machine, however a session later tells them apart.
        None if plan.session().is_some() => Ipv4Addr::new(198, 19, 0, 1),
        None => Ipv4Addr::new(198, 19, (host.0 >> 8) as u8, host.0 as u8),
    }
}

/// Returns the host and port by which a server knows `addr`.
pub(crate) fn host_and_port(plan: &Plan, addr: Addr) -> (String, u16) {
    let dns = &plan.dns;
    // Cluster nodes meet and replicate by IP address, whatever they announce to clients.
    let by_name = dns.uses_hostnames && plan.cluster.is_none();
    let host = match plan.host_name_of(addr) {
        Some(name) if by_name || dns.record_at(addr).is_some() => name.to_owned(),
        Some(_) | None => simulated_ip(addr).to_string(),
    };
    (host, plan.addresses.entry(addr).port)
}

/// Like [`host_and_port`], but as the node announces itself to its primary. `FAILOVER TO` accepts
/// only that spelling (`findReplica`, 8.0.1, replication.c:4739).
pub(crate) fn announced_host_and_port(plan: &Plan, addr: Addr) -> (String, u16) {
    let (host, port) = host_and_port(plan, addr);
    let settings = (plan.addresses.node(addr))
        .and_then(|node| plan.real.node_settings.get(usize::from(node.0)));
    let announced = (settings.into_iter().flatten())
        .rfind(|(name, _)| setting_name(name) == "replica-announce-ip");
    let announced = announced.map(|(_, value)| value.trim_matches(['"', '\'', ' ']).to_owned());
    (announced.unwrap_or(host), port)
}

/// Returns the entry of the address book for an IP address or a host name that a server has used.
pub fn lookup(plan: &Plan, host: &str) -> Option<Addr> {
    if let Ok(ip) = host.parse() {
        return addr_of(plan, ip);
    }
    let record = &plan.dns.records[plan.dns.find(host)?];
    (record.address).or_else(|| Some(initial_addr(plan, record.process()?)))
}

/// Returns the node or Sentinel at a host that a server has named.
pub(crate) fn process_named(plan: &Plan, host: &str, port: u16) -> Option<InstanceId> {
    let addr = lookup_with_port(plan, host, port)?;
    process_listening(plan, addr).or_else(|| {
        // A load balancer identifies the node that announces it.
        let dns = &plan.dns;
        let mut nodes = plan
            .addresses
            .nodes()
            .map(|(node, _)| InstanceId::Node(node));
        nodes.find(|node| dns.host_record(*node).address == Some(addr))
    })
}

/// Returns the Sentinel on a node's machine, if `port` is not that of the node.
pub(crate) fn sidecar_at(plan: &Plan, process: InstanceId, port: u16) -> Option<InstanceId> {
    let is_sentinel = |process: &InstanceId| matches!(process, InstanceId::Sentinel(_));
    let sidecar = plan
        .zones
        .on_machine_of(process)
        .iter()
        .copied()
        .find(is_sentinel)?;
    let is_for_sidecar = !is_sentinel(&process) && of_process(plan, process).port() != port;
    is_for_sidecar.then_some(sidecar)
}

/// Like [`lookup`], for a host that a node may share with a Sentinel.
pub(crate) fn lookup_with_port(plan: &Plan, host: &str, port: u16) -> Option<Addr> {
    let addr = lookup(plan, host)?;
    let sidecar = process_listening(plan, addr).and_then(|process| sidecar_at(plan, process, port));
    Some(sidecar.map_or(addr, |sentinel| initial_addr(plan, sentinel)))
}

fn process_listening(plan: &Plan, addr: Addr) -> Option<InstanceId> {
    let sentinel = || plan.sentinel_listening(addr).map(InstanceId::Sentinel);
    plan.addresses
        .node(addr)
        .map(InstanceId::Node)
        .or_else(sentinel)
}

/// Returns what listens at `to`, and whether it is a cluster bus port.
pub(crate) fn resolve_destination(
    plan: &Plan,
    to: SocketAddrV4,
) -> Option<(ConnectDestination, bool)> {
    let addr = addr_of(plan, *to.ip())?;
    let node = plan.addresses.node(addr);
    let port = plan.addresses.entry(addr).port;
    if to.port() == bus_port(port) && plan.cluster.is_some() {
        return Some((ConnectDestination::Host(plan.bus_host(node?)), true));
    }

    let sentinel = plan
        .sentinel_listening(addr)
        .map(|id| plan.sentinel_host(id));
    let host = node.map(|node| plan.node_host(node)).or(sentinel);
    let destination = host.map_or(ConnectDestination::Name(addr), ConnectDestination::Host);
    (to.port() == port).then_some((destination, false))
}

/// Returns the 40-digit ID of the node or Sentinel with this index, after it has lost its volume
/// `incarnation` times.
pub(crate) fn process_id(index: u16, incarnation: u32) -> String {
    format!("{incarnation:08x}{}", &cluster_id(NodeId(index))[8..])
}

/// Returns the index and the incarnation behind a [`process_id`].
fn parse_id(id: &str) -> Option<(u16, u32)> {
    if id.len() != 40 {
        return None;
    }
    let (incarnation, number) = id.split_at_checked(8)?;
    let index = u16::from_str_radix(number, 16).ok()?.checked_sub(1)?;
    Some((index, u32::from_str_radix(incarnation, 16).ok()?))
}

/// Returns the index behind a [`process_id`].
pub(crate) fn index_of_id(id: &str) -> Option<u16> {
    parse_id(id).map(|(index, _)| index)
}

/// Returns the cluster node to which Rebound has given this ID.
fn node_with_id(plan: &Plan, id: &str) -> Option<NodeId> {
    index_of_id(id)
        .filter(|index| usize::from(*index) < plan.nodes.len())
        .map(NodeId)
}

/// Replaces the IP addresses and cluster node IDs in a log line with the scenario's names. The second
/// ID of node `a` becomes `a#2`.
pub(crate) fn with_names(plan: &Plan, line: &str) -> String {
    let is_separator = |c: char| !c.is_ascii_alphanumeric() && c != '.';
    let mut named = String::with_capacity(line.len());
    for part in line.split_inclusive(is_separator) {
        let word = part.trim_end_matches(is_separator).trim_end_matches('.');
        let node = plan.cluster.as_ref().and_then(|_| node_with_id(plan, word));
        let addr =
            (word.parse().ok().and_then(|ip| addr_of(plan, ip))).or(node.map(AddressBook::of));
        named += addr.map_or(word, |addr| &plan.addresses.entry(addr).host);
        if let Some((_, incarnation @ 1..)) = node.and_then(|_| parse_id(word)) {
            named += &format!("#{}", u64::from(incarnation) + 1);
        }
        named += &part[word.len()..];
    }
    named
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster() -> Plan {
        let text = r#"{"name": "two", "cluster": {}, "nodes": [{"name": "a"}, {"name": "b"}]}"#;
        rebound_sim::scenario::parse(text, "two.json").unwrap()
    }

    #[test]
    fn log_lines_get_the_scenarios_names() {
        let line = format!(
            "{} () at 192.0.2.2:6379, not 192.0.2.22. Or 192.0.2.1.",
            cluster_id(NodeId(0))
        );
        assert_eq!(
            with_names(&cluster(), &line),
            "a () at b:6379, not 192.0.2.22. Or a."
        );
    }

    #[test]
    fn a_port_selects_the_client_port_or_the_bus() {
        let plan = cluster();
        let to = |address: &str| resolve_destination(&plan, address.parse().unwrap());
        assert_eq!(
            to("192.0.2.2:6379"),
            Some((ConnectDestination::Host(HostId(1)), false))
        );
        assert_eq!(
            to("192.0.2.2:16379"),
            Some((ConnectDestination::Host(HostId(3)), true))
        );
        assert_eq!(to("192.0.2.2:80"), None);
        assert_eq!(to("192.0.2.3:6379"), None);
    }
}
