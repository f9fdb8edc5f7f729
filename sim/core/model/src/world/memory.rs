//! Estimates a run's memory use, to enforce `budget.max_memory`.

use super::{Scheduler, WorldState};
use rebound_engine::{StopReason, memory};
use rebound_net::Network;
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{Effect, Message, Reply};

/// A turn with more effects than this is checked against the budgets before they are applied.
pub(super) const LARGE_TURN: usize = 256;

/// Returns the bytes that `count` effects take once each has become a message in flight.
fn memory_of_effects(count: usize) -> u64 {
    memory::of_list::<Effect>(count) + Network::<Message>::memory_of_messages(count)
}

impl WorldState {
    /// Returns the bytes that this run uses. Capacity left by earlier runs does not count, so that
    /// the budget stops a seed at the same event in every runner.
    pub(super) fn memory(&self) -> u64 {
        let nodes = self
            .modelled_servers
            .iter()
            .map(|model| model.server.memory());
        let of_nodes: u64 = nodes.sum();
        self.plan.memory_at_start()
            + Plan::memory_of_commands(self.recorder.counters.open_commands())
            + self.net.memory()
            + of_nodes
            + self.payloads.memory()
            + self.hellos.memory()
            + self.recorder.checks.memory()
    }

    /// Returns a number of effects beyond which a turn is certain to end the run.
    pub(super) fn effects_within_budget(&self) -> usize {
        let limits = &self.plan.limits;
        let most = (limits.max_memory / memory_of_effects(1)).min(limits.max_backlog);
        usize::try_from(most).unwrap_or(usize::MAX).max(LARGE_TURN)
    }

    /// Ends the run if the pending effects do not fit in its budgets. The turn's messages to
    /// subscribers, among the effects from `before` on, are then never sent.
    #[cold]
    pub(super) fn check_budgets_of_turn(&mut self, before: usize, sched: &mut Scheduler) {
        let limits = &self.plan.limits;
        let count = self.node_effects.len();
        if self.net.in_flight() + count as u64 > limits.max_backlog {
            sched.stop(StopReason::BacklogBudget);
        } else if self.memory() + memory_of_effects(count) > limits.max_memory {
            sched.stop(StopReason::MemoryBudget);
        } else {
            return;
        }

        let mut index = 0;
        self.node_effects.retain(|effect| {
            index += 1;
            let to_subscriber = matches!(
                effect,
                Effect::Send(
                    _,
                    Message::Reply {
                        reply: Reply::Published(_),
                        ..
                    }
                )
            );
            index <= before || !to_subscriber
        });
    }
}
