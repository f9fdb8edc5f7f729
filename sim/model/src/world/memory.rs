//! The memory estimate behind `budget.max_memory`.

use super::WorldState;
use rebound_scenario::scenario::Plan;

impl WorldState {
    /// Returns the bytes that this run uses. Capacity left by earlier runs does not count, so that
    /// the budget stops a seed at the same event in every runner.
    pub(super) fn memory(&self) -> u64 {
        let nodes = self.nodes.iter().map(|node| node.server.memory());
        let of_nodes: u64 = nodes.sum();
        self.plan.memory_at_start()
            + Plan::memory_of_commands(self.recorder.counters.open_commands())
            + self.net.memory()
            + of_nodes
            + self.payloads.memory()
            + self.hellos.memory()
            + self.recorder.checks.memory()
    }
}
