//! What a run takes in memory so far, counted by what is there.

use super::State;
use rebound_scenario::scenario::Plan;

impl State {
    /// Bytes that the run takes. What earlier runs have left to be used again does not count: a
    /// budget must decide alike in every world.
    pub(super) fn memory(&self) -> u64 {
        let nodes = self.nodes.iter().map(|node| node.server.memory());
        let of_nodes: u64 = nodes.sum();
        self.plan.memory_at_start()
            + Plan::memory_of_commands(self.recorder.tally.open_commands())
            + self.net.memory()
            + of_nodes
            + self.payloads.memory()
            + self.hellos.memory()
            + self.recorder.checks.memory()
    }
}
