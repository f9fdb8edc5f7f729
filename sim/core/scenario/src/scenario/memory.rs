//! Estimates of a run's memory, in bytes.
//!
//! The sizes were measured as the resident memory of runs that differ in one number, and rounded
//! up. They are constants so that a budget gives the same result on every machine.

use super::plan::Plan;

/// A client with its random streams, without connections and commands.
const CLIENT: u64 = 2_800;
/// The state of the path from a host to a server.
const PATH: u64 = 24;
/// A cluster node's state for one peer: in its table, in `nodes.conf`, and its two links.
const PEER: u64 = 240;
/// A connection, with the buffered random draws of its path.
const CONNECTION: u64 = 1_400;
/// A pending command, in its client, the network and its server.
const OPEN_COMMAND: u64 = 512;
/// The client's share of [`OPEN_COMMAND`].
const COMMAND_OF_CLIENT: u64 = 288;
/// A key at a node: in memory and on disk, either of which may have just doubled.
const KEY_OF_NODE: u64 = 32;
/// The checks' state for a key.
const KEY_OF_CHECKS: u64 = 64;
/// A key's slot in a node's table of values, which every run needs.
const KEY_SLOT: u64 = 8;

impl Plan {
    /// Returns the bytes that a run takes before its first event.
    pub fn memory_at_start(&self) -> u64 {
        let clients = u64::from(self.clients());
        let paths = u64::from(self.hosts()) * u64::from(self.servers());
        let peers = (self.buses().count() as u64).pow(2);
        clients * CLIENT + paths * PATH + peers * PEER
    }

    /// Returns the bytes that clients take for `open` pending commands.
    pub fn memory_of_commands(open: u64) -> u64 {
        open * COMMAND_OF_CLIENT
    }

    /// Returns the bytes that a run may take with every client busy and every key in use, excluding
    /// its history.
    pub fn peak_memory(&self) -> u64 {
        self.memory_with_keys_of(KEY_OF_CHECKS + KEY_OF_NODE * self.nodes.len() as u64)
    }

    /// Like [`Plan::peak_memory`], without the snapshots, spare capacity and per-key check state
    /// that many runs never have. A scenario is refused by this figure. A run that needs more is
    /// stopped by its memory budget.
    pub(crate) fn memory_required(&self) -> u64 {
        self.memory_with_keys_of(KEY_SLOT * self.nodes.len() as u64)
    }

    fn memory_with_keys_of(&self, bytes_per_key: u64) -> u64 {
        let mut connections = 0_u64;
        let mut open_commands = 0_u64;
        let mut keys = 0_u64;
        for group in &self.groups {
            let clients = u64::from(group.count);
            // Count one node: few clients stay connected to several.
            connections += clients * u64::from(group.workload.connections);
            open_commands += clients.saturating_mul(group.workload.open_commands());
            let owners = if group.workload.own_keys { clients } else { 1 };
            keys += owners.saturating_mul(group.workload.keys.into());
        }

        self.memory_at_start()
            .saturating_add(connections.saturating_mul(CONNECTION))
            .saturating_add(open_commands.saturating_mul(OPEN_COMMAND))
            .saturating_add(keys.saturating_mul(bytes_per_key))
    }
}
