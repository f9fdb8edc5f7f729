//! Finds the listener at an address, after restarts have moved processes.

use std::net::SocketAddrV4;

use rebound_sim::real::ConnectDestination;

use super::RealServers;
use crate::addresses;

impl RealServers {
    /// Returns where a connection to `to` leads, and whether that is a cluster bus port. Returns `None`
    /// if nothing has ever listened there.
    pub(crate) fn destination_of(&self, to: SocketAddrV4) -> Option<(ConnectDestination, bool)> {
        // A stopped node keeps its last address, even if another node has taken it.
        let holders = self.iter().filter(|server| server.address.ip() == to.ip());
        let Some(holder) = holders.max_by_key(|server| server.is_running()) else {
            let (mut destination, on_bus) = addresses::resolve_destination(&self.plan, to)?;
            if let ConnectDestination::Host(host) = destination {
                destination =
                    ConnectDestination::Vacated(host, addresses::addr_of(&self.plan, *to.ip())?);
            }
            return Some((destination, on_bus));
        };
        // Each process has an address of its own, which also leads to the others on its machine.
        let neighbours = self.plan.zones.on_machine_of(holder.id);
        [holder.id].iter().chain(neighbours).find_map(|process| {
            let index = self.index_of(*process);
            let wanted = self[index].assigned_port(to.port());
            let (host, port) = self.hosts(index).find(|(_, port)| *port == wanted)?;
            Some((
                ConnectDestination::Host(host),
                port != self[index].address.port(),
            ))
        })
    }
}
