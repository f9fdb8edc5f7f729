//! The table of the socket addresses that programs can connect to.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddrV4};

use rebound_sim::dns::{command_line_host_ip, program_ip};
use rebound_sim::scenario::programs::AddressMapping;
use rebound_sim::valkey::Addr;

use crate::config::{HOST, SessionConfig};

/// The loopback port of the first Sentinel.
const FIRST_SENTINEL_PORT: u16 = 26_379;

/// The other end of a program's connection.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum ProgramRoute {
    /// Unless the route is direct, replies name the servers by their loopback ports.
    Server { address: Addr, is_direct: bool },
    /// A port on the machine of another program.
    Program { index: usize, port: u16 },
}

/// The routes of a run. They differ between programs only in the address of their own machine.
pub(super) struct ProgramRoutes {
    servers: BTreeMap<SocketAddrV4, ProgramRoute>,
    program_count: usize,
}

impl ProgramRoutes {
    /// Builds the table. Each kind of address below takes precedence over those before it.
    pub(super) fn new(config: &SessionConfig) -> ProgramRoutes {
        let plan = &config.plan;
        let mut servers = BTreeMap::new();
        let mut add = |ip, port, address, is_direct| {
            servers.insert(
                SocketAddrV4::new(ip, port),
                ProgramRoute::Server { address, is_direct },
            );
        };
        let addresses = || config.listeners().map(|(address, _)| address);

        for address in addresses() {
            add(HOST, config.port(address), address, false);
        }

        for (sentinel, port) in plan.sentinels().zip(FIRST_SENTINEL_PORT..) {
            add(HOST, port, plan.sentinel_address(sentinel), true);
        }
        // A name with `on_localhost` takes over the first node's loopback port. The addresses of
        // names follow those of the nodes.
        if let Some(index) = plan.localhost_name {
            add(
                HOST,
                config.port(Addr(0)),
                Addr((plan.nodes.len() + index) as u16),
                true,
            );
        }

        // No program asks DNS for a node or name that is called `localhost` or by an IP address, and
        // a host of `--map` hides the scenario's record of that name.
        let ip_of = |host: &str| {
            host.parse()
                .ok()
                .or_else(|| command_line_host_ip(plan, host))
        };
        for address in addresses().take(plan.nodes.len() + plan.names.len()) {
            let entry = plan.addresses.entry(address);
            if let Some(ip) = ip_of(&AddressMapping::new(&entry.host, entry.port, address).host) {
                add(ip, entry.port, address, true);
            }
        }

        for address in addresses() {
            let socket = config.simulated_socket(address);
            add(*socket.ip(), socket.port(), address, true);
        }

        for mapping in plan.address_map() {
            if let Some(ip) = ip_of(&mapping.host) {
                add(ip, mapping.port, mapping.target, true);
            }
        }

        ProgramRoutes {
            servers,
            program_count: config.program_count(),
        }
    }

    /// Returns where a connection of `program` leads, if not to a port on which it listens itself.
    pub(super) fn find(&self, program: usize, to: SocketAddrV4) -> Option<ProgramRoute> {
        if let Some(route) = self.servers.get(&to) {
            return Some(*route);
        }
        // Some libraries replace `localhost` with the address of their machine.
        if [program_ip(program), Ipv4Addr::UNSPECIFIED].contains(to.ip()) {
            return self
                .servers
                .get(&SocketAddrV4::new(HOST, to.port()))
                .copied();
        }
        let peer = (0..self.program_count).find(|peer| program_ip(*peer) == *to.ip());
        peer.map(|index| ProgramRoute::Program {
            index,
            port: to.port(),
        })
    }
}
