//! What a scenario may cost in memory, as far as that is known before it runs.
//!
//! The sizes were measured (the resident memory of runs that differ in one number) and rounded up.
//! They are constants, and not asked of the machine, so that a budget decides alike everywhere.

use super::plan::Plan;

/// A client without connections and commands, with its streams of chance.
const CLIENT: u64 = 2_800;
/// What is known of the path from a host to a server.
const PATH: u64 = 48;
/// A connection, with the draws that are ready for its path.
const CONNECTION: u64 = 1_400;
/// A command from its issue to its end: with its client, on its way and at its server.
const OPEN_COMMAND: u64 = 512;
/// The part of it that its client has.
const COMMAND_OF_CLIENT: u64 = 288;
/// A key at a node: in memory and on disk, either of which may have just doubled.
const KEY_OF_NODE: u64 = 32;
/// What the checks know of a key.
const KEY_OF_CHECKS: u64 = 64;
/// A key's slot in a node's table of values, which every run needs.
const KEY_SLOT: u64 = 8;

impl Plan {
    /// Bytes that the world of a run takes before anything has happened in it.
    pub fn memory_at_start(&self) -> u64 {
        let clients = u64::from(self.clients());
        let paths = u64::from(self.hosts()) * u64::from(self.servers());
        clients * CLIENT + paths * PATH
    }

    /// Bytes that the clients of a run take for their open commands.
    pub fn memory_of_commands(open: u64) -> u64 {
        open * COMMAND_OF_CLIENT
    }

    /// Bytes that a run may take at once, its history aside: with all clients at work, and all keys
    /// in use.
    pub fn memory_at_work(&self) -> u64 {
        self.memory_with_keys_of(KEY_OF_CHECKS + KEY_OF_NODE * self.nodes.len() as u64)
    }

    /// Like [`Plan::memory_at_work`], without the snapshots, spare capacity and per-key check state
    /// that many runs never have. A scenario is refused by this figure. A run that needs more is
    /// stopped by its memory budget.
    pub(crate) fn memory_required(&self) -> u64 {
        self.memory_with_keys_of(KEY_SLOT * self.nodes.len() as u64)
    }

    fn memory_with_keys_of(&self, bytes_per_key: u64) -> u64 {
        let (mut connections, mut open, mut keys) = (0_u64, 0_u64, 0_u64);
        for group in &self.groups {
            let clients = u64::from(group.count);
            // To one of the nodes; few clients are connected to several for long.
            connections += clients * u64::from(group.workload.connections);
            open += clients.saturating_mul(group.workload.open_commands());
            let owners = if group.workload.own_keys { clients } else { 1 };
            keys += owners.saturating_mul(group.workload.keys.into());
        }
        self.memory_at_start()
            .saturating_add(connections.saturating_mul(CONNECTION))
            .saturating_add(open.saturating_mul(OPEN_COMMAND))
            .saturating_add(keys.saturating_mul(bytes_per_key))
    }
}
