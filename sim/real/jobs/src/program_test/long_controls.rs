//! The runs without faults that last as long as a trial's run. The trials of a program share them.

use rebound_engine::Duration;
use rebound_pool::Error;
use rebound_pool::memo::Memo;
use rebound_pool::run_spec::RunSpec;
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::draft::{RunPhase, ScenarioDraft};
use serde_json::Value;

/// The recorded runs, by the text of their scenario.
#[derive(Default)]
pub(super) struct LongControls(Memo<String, Result<RunSpec, Error>>);

impl LongControls {
    /// Returns the run of `plan` without its faults. `record` executes a scenario that is new.
    pub(super) fn of(
        &self,
        plan: &Plan,
        record: impl FnOnce(&Value) -> Result<RunSpec, Error>,
    ) -> Result<RunSpec, Error> {
        // The length must stay, because a program may wind down before its end. The name and the
        // end of the faults make no difference without a timeline.
        let mut scenario = ScenarioDraft::of_runnable_fields(plan);
        scenario.remove_timeline();
        scenario.set_name("control");
        scenario.set_phase(RunPhase::FaultsUntil, Duration(plan.limits.load_until.0));
        let scenario = scenario.into_document();

        self.0.get(scenario.to_string(), || record(&scenario))
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::sync::Arc;

    use rebound_sim::scenario::{parse, validate_document};

    use super::*;

    #[test]
    fn only_trials_of_one_length_share_a_run() {
        let controls = LongControls::default();
        let executed = Cell::new(0);
        let control_of = |name: &str, faults_until: u32, load_until: u32| {
            let text = format!(
                r#"{{"name": "{name}", "nodes": [{{"name": "a"}}],
                    "timeline": [{{"at": "1s", "do": {{"crash": {{"node": "a"}}}}}}],
                    "phases": {{"faults_until": "{faults_until}s", "load_until": "{load_until}s"}}}}"#
            );
            let record = |scenario: &Value| {
                executed.set(executed.get() + 1);
                let plan = Arc::new(validate_document(scenario, "control")?);
                Ok(RunSpec::new(Arc::clone(&plan), plan.version, 1))
            };

            let plan = parse(&text, "trial.json").expect("a scenario");
            let control = controls.of(&plan, record).expect("a run");
            assert!(control.plan.timeline.is_empty());
            assert_eq!(control.plan.limits.load_until, plan.limits.load_until);
            executed.get()
        };

        assert_eq!(control_of("crash", 16, 24), 1);
        assert_eq!(control_of("planned", 14, 24), 1);
        assert_eq!(control_of("crash", 16, 69), 2);
    }
}
