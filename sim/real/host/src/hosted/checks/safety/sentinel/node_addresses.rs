//! The addresses by which the rules identify the nodes that a Sentinel monitors.

use std::net::SocketAddrV4;
use std::sync::Arc;

use rebound_sim::real::simulated_ip;
use rebound_sim::scenario::{DnsTarget, Plan};
use rebound_sim::sentinel::InstanceId;

use crate::addresses;

/// Maps the spellings of a node's address to one value.
///
/// With `resolve-hostnames`, an instance keeps its identity when its IP address changes, so each
/// name and address of a node stands for its initial address. Otherwise an address stands for itself.
#[derive(Debug, Default)]
pub(crate) struct NodeAddressMap(Option<Arc<Plan>>);

impl NodeAddressMap {
    /// Returns the map for a Sentinel that starts with this configuration file.
    pub(crate) fn new(plan: &Arc<Plan>, file: &str) -> NodeAddressMap {
        let is_setting = |line: &str| line.eq_ignore_ascii_case("sentinel resolve-hostnames yes");
        NodeAddressMap(file.lines().any(is_setting).then(|| Arc::clone(plan)))
    }

    /// Returns whether two of the Sentinel's instances can have the same value.
    pub(super) fn merges_addresses(&self) -> bool {
        self.0.is_some()
    }

    pub(super) fn identify(&self, address: SocketAddrV4) -> SocketAddrV4 {
        let initial = self.0.as_ref().and_then(|plan| {
            let node = plan
                .addresses
                .node(addresses::addr_of(plan, *address.ip())?)?;
            Some(initial_address(
                plan,
                InstanceId::Node(node),
                address.port(),
            ))
        });
        initial.unwrap_or(address)
    }

    /// Parses an address that is given as two words. Returns `None` for a name that can lead to
    /// several processes.
    pub(super) fn parse(&self, host: &str, port: &str) -> Option<SocketAddrV4> {
        let port = port.parse().ok()?;
        if let Ok(ip) = host.parse() {
            return Some(self.identify(SocketAddrV4::new(ip, port)));
        }
        let plan = self.0.as_ref()?;
        let record = &plan.dns.records[plan.dns.find(host)?];
        if let DnsTarget::LoadBalancer(address) = record.target {
            return Some(SocketAddrV4::new(simulated_ip(address), port));
        }
        Some(initial_address(plan, record.process()?, port))
    }
}

/// Returns the initial address of the listener at `port` on the machine of `process`.
fn initial_address(plan: &Plan, process: InstanceId, port: u16) -> SocketAddrV4 {
    addresses::of_process(
        plan,
        addresses::sidecar_at(plan, process, port).unwrap_or(process),
    )
}
