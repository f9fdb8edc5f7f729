//! The default limit on simulation events, which stops a run that has more than its load explains.

use super::{ActiveRun, Scheduler, WorldState};
use rebound_engine::{StopReason, Time};
use rebound_net::HostId;
use rebound_scenario::scenario::EventBudgetRates;

/// A leaky bucket that events fill and the load's allowance drains.
///
/// Unused allowance is not saved up, so a runaway is stopped equally soon at any time of a run.
pub(super) struct EventBudgetBucket {
    allowance: EventBudgetRates,
    /// The larger of the events and the work at the last update.
    spent: u64,
    /// The allowance up to the last update.
    allowed_events: u64,
    /// The bucket's level.
    excess: u64,
}

impl EventBudgetBucket {
    pub(super) fn new(allowance: EventBudgetRates) -> EventBudgetBucket {
        EventBudgetBucket {
            allowance,
            spent: 0,
            allowed_events: 0,
            excess: 0,
        }
    }

    /// Prepares for a new run.
    pub(super) fn reset(&mut self) {
        *self = EventBudgetBucket::new(self.allowance);
    }

    /// Accounts for the run up to `now`. Both counts are totals since its start.
    fn update(&mut self, now: Time, spent: u64, commands: u64) {
        let allowed = self.allowance.until(now, commands);
        self.excess =
            (self.excess + (spent - self.spent)).saturating_sub(allowed - self.allowed_events);
        (self.spent, self.allowed_events) = (spent, allowed);
    }

    fn exceeded_limit(&self) -> Option<(u64, u64)> {
        let reserve = self.allowance.reserve();
        (self.excess > reserve).then_some((reserve, self.spent))
    }
}

impl WorldState {
    /// Returns the reserve and the events spent, if the run has used up the reserve.
    pub(super) fn exceeded_load(&self) -> Option<(u64, u64)> {
        self.load_budget.as_ref()?.exceeded_limit()
    }
}

impl ActiveRun<'_> {
    /// Ends the run if a real server has used up `budget.max_reconnects`.
    pub(super) fn count_server_dial(&mut self, path: (HostId, HostId), sched: &mut Scheduler) {
        if let Some(limit) = self.state.plan.real.max_reconnects {
            let dials = self.state.server_dials.entry(path).or_default();
            *dials += 1;
            if *dials > limit {
                sched.stop(StopReason::EventBudget);
            }
        }
    }

    /// Ends the run if it has taken far more events or work than its load explains.
    pub(super) fn check_load_budget(&mut self, sched: &mut Scheduler) {
        let spent = sched.events().max(self.state.work_done());
        let commands = self.state.recorder.counters.commands.issued;
        if let Some(budget) = &mut self.state.load_budget {
            budget.update(sched.now(), spent, commands);
            if budget.exceeded_limit().is_some() {
                sched.stop(StopReason::EventBudget);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::ScenarioRunner;
    use crate::trace::NoTrace;
    use rebound_engine::Duration;
    use rebound_scenario::scenario::{Plan, parse};

    fn plan(fields: &str) -> Plan {
        let text = format!(r#"{{"name": "load", {fields}}}"#);
        parse(&text, "load.json").unwrap_or_else(|error| panic!("{error}"))
    }

    const PAIR: &str = r#""nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}]"#;

    #[test]
    fn ordinary_loads_stay_within_their_allowance() {
        let trio = r#""cluster": {}, "nodes": [{"name": "a"}, {"name": "b"}, {"name": "c"}]"#;
        for (servers, clients) in [
            (PAIR, ""),
            (PAIR, r#"{"name": "app", "count": 10}"#),
            (
                PAIR,
                r#"{"name": "app", "workload": {"mix": {"multi": 1}, "transaction_size": 8}}"#,
            ),
            (
                PAIR,
                r#"{"name": "app", "workload": {"pace": {"closed": {"workers": 1, "think": "0"}}}}"#,
            ),
            (
                PAIR,
                r#"{"name": "reader", "count": 100, "library": "warm",
                    "workload": {"mix": {"subscribe": 1}, "keys": 1, "commands": 1}},
                   {"name": "writer", "workload": {"mix": {"publish": 1}, "keys": 1}}"#,
            ),
            (&format!(r#"{PAIR}, "sentinel": {{"count": 5}}"#), ""),
            (trio, ""),
        ] {
            let plan = Arc::new(plan(&format!(
                r#"{servers}, "clients": [{clients}], "phases": {{"load_until": "1s"}}"#
            )));
            let report = ScenarioRunner::new(Arc::clone(&plan), plan.version).run(1, &mut NoTrace);
            let allowance = plan.event_allowance().expect("no explicit budget");
            let allowed = allowance.until(Time(report.virtual_ns), report.commands.issued);
            let events = report.events;
            assert!(
                (events..40 * events).contains(&allowed),
                "{events} events, {allowed} allowed: {servers} {clients}"
            );
        }
    }

    #[test]
    fn a_runaway_is_stopped_equally_soon_early_and_late_in_a_run() {
        let plan = plan(&format!(
            r#"{PAIR}, "clients": [{{"name": "app", "count": 400}}], "phases": {{"load_until": "50m"}}"#
        ));
        for seconds in [1, 2_900] {
            let mut budget = EventBudgetBucket::new(plan.event_allowance().expect("the default"));
            let (now, commands) = (Time::ZERO + Duration::secs(seconds), seconds * 39_000);
            let ordinary = 5 * commands;
            budget.update(now, ordinary, commands);
            budget.update(now, ordinary + 50_000_000, commands);
            assert_eq!(budget.exceeded_limit(), None);
            budget.update(now, ordinary + 50_000_001, commands);
            assert_eq!(
                budget.exceeded_limit(),
                Some((50_000_000, ordinary + 50_000_001))
            );
        }
    }

    #[test]
    fn an_explicit_budget_replaces_the_allowance() {
        let plan = plan(&format!(
            r#"{PAIR}, "budget": {{"max_events": 4000000000}}"#
        ));
        assert_eq!(plan.event_allowance(), None);
    }
}
