//! What the bench calls clients and addresses.

use rebound_sim::valkey::Addr;

use super::{Bench, Client};

impl Bench {
    /// Returns the client's ID, as `CLIENT UNBLOCK` takes it.
    pub fn id(&self, client: Client) -> u32 {
        self.connections[client.0].slot.0
    }

    /// Interns an address. Nothing listens there unless it is a node's address.
    ///
    /// # Panics
    /// Panics if 65,535 addresses exist already.
    pub fn address(&mut self, host: &str, port: u16) -> Addr {
        let address = self.addresses.intern(host, port);
        address.expect("room for an address")
    }

    /// Formats an address as it appears in a redirect.
    pub fn text(&self, address: Addr) -> String {
        self.addresses.text(address)
    }
}
