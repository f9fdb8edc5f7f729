//! Collects the state of a world that has stopped, for its verdict.

use rebound_client::ClientId;
use rebound_engine::{StopReason, Time};
use rebound_net::ConnectionSide;
use rebound_scenario::results::BudgetExhaustion;

use super::{Scheduler, WorldState};
use crate::check::UnfinishedCommand;
use crate::check::observed::RunConclusion;

impl WorldState {
    /// Ends the timeline, inspects the nodes, and returns everything else that the report needs.
    pub(super) fn conclude(&mut self, sched: &Scheduler, stop: StopReason) -> RunConclusion {
        self.assert_invariants();
        self.inspect_nodes();

        let at = sched.now();
        let steps = &mut self.recorder.steps;
        let stalled =
            (self.reshardings.iter()).filter_map(|resharding| resharding.stalled_step(at));
        for step in stalled {
            steps.on_reshard_stalled(step);
        }
        steps.end(self.pending_steps.iter().map(|step| usize::from(step.item)));
        for (step, since) in &self.waiting_steps {
            steps.give_up(usize::from(*step), *since, at);
        }

        RunConclusion {
            at,
            steps: steps.report(),
            events: sched.events(),
            trace_hash: self.recorder.hash.finish(),
            unmet_choices: sched
                .chooser
                .unmet()
                .iter()
                .map(ToString::to_string)
                .collect(),
            exhausted: self.exhausted_budget(at, stop),
            open_commands: self
                .clients
                .iter()
                .map(|simulated| simulated.client.unfinished().collect())
                .collect(),
            unfinished: if stop == StopReason::Settled {
                Vec::new()
            } else {
                self.unfinished_commands(at)
            },
        }
    }

    /// Returns the oldest open command of each client that has one.
    fn unfinished_commands(&self, now: Time) -> Vec<UnfinishedCommand> {
        let mut unfinished = Vec::new();
        for (id, simulated) in self.clients.iter().enumerate() {
            if let Some(pending) = simulated.client.oldest_open() {
                let mut reason = pending.reason(now, &self.plan.addresses);
                let conn = pending.over.and_then(|slot| simulated.slots[slot as usize]);
                if conn.is_some_and(|conn| !self.net.can_send(conn, ConnectionSide::Acceptor)) {
                    reason.push_str(", which no longer has the connection");
                }
                unfinished.push(UnfinishedCommand {
                    command: (ClientId(id as u32), pending.command, pending.kind),
                    issued_at: pending.issued_at,
                    waits: Some(pending.waits),
                    reason,
                });
            }
        }
        unfinished
    }

    /// Checks the bookkeeping of a finished run.
    ///
    /// # Panics
    /// If the counters contradict the state that is left.
    fn assert_invariants(&self) {
        let modelled = self
            .clients
            .iter()
            .map(|simulated| u64::from(simulated.client.open_commands()));
        let external = self.plan.visit.iter().flat_map(|visit| visit.departures());
        let open: u64 = modelled
            .chain(external.map(|left| left.unfinished.len() as u64))
            .sum();
        let counted = self.recorder.counters.open_commands();
        assert_eq!(open, counted, "commands are issued once and end once");
        self.net.assert_invariants();
    }

    /// Returns the budget that has stopped the run, if one has, with a description.
    fn exhausted_budget(&self, now: Time, stop: StopReason) -> Option<(BudgetExhaustion, String)> {
        let limits = &self.plan.limits;
        let max_reconnects = self.plan.real.max_reconnects.unwrap_or(u32::MAX);
        let (setting, limit, what) = match stop {
            StopReason::Settled | StopReason::Deadline => return None,
            // `count_server_dial` stops a run with the same reason as the event limit does.
            StopReason::EventBudget
                if self
                    .server_dials
                    .values()
                    .any(|dials| *dials > max_reconnects) =>
            {
                (
                    "budget.max_reconnects",
                    max_reconnects.into(),
                    "attempts of one server to connect to another",
                )
            }
            StopReason::EventBudget => ("budget.max_events", limits.max_events, "events"),
            StopReason::WorkBudget => (
                "budget.max_events",
                limits.max_events,
                "commands and fault-induced path changes",
            ),
            StopReason::BacklogBudget => (
                "budget.max_backlog",
                limits.max_backlog,
                "events, messages, connections and waiting commands piled up",
            ),
            StopReason::MemoryBudget => ("budget.max_memory", limits.max_memory, "bytes of memory"),
        };

        let mut stopped = BudgetExhaustion::new(now, limits.load_until, setting, limit);
        // By default, a run may have the events that its load explains, plus a reserve.
        if stop == StopReason::EventBudget
            && let Some((reserve, spent)) = self.exceeded_load()
        {
            stopped.unexplained_events = Some(reserve);
            stopped.limit = spent;
            return Some((
                stopped,
                format!("{reserve} events more than its load explains"),
            ));
        }
        Some((stopped, format!("more than {limit} {what}")))
    }
}
