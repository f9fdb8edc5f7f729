//! The test that has saved a scenario, and its stored form in the scenario's `reproduces.symptom`.

use rebound_batch::saved_seed;
use rebound_sim::scenario::Plan;
use rebound_stored::migrations::reproducer;
use rebound_trial::catalogue::FailoverKind;
use serde::Deserialize;

// Saved scenarios have these words. They resemble options, but do not follow the command line.
const TEST: &str = "test";
const ON_REQUEST: &str = "--on-request";

/// The kind of test that `check` repeats for a saved scenario.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum SavedTest {
    Failover(FailoverKind),
    /// The program asks for its own failovers.
    OnRequest,
}

impl SavedTest {
    /// Returns `None` unless `test` saved the scenario.
    pub fn read(plan: &Plan) -> Option<SavedTest> {
        let (_, symptom) = saved_seed::read(plan)?;
        let test = SavedTest::parse(symptom, &plan.name)?;
        let fits_scenario = match test {
            SavedTest::Failover(_) => true,
            SavedTest::OnRequest => plan.is_on_request,
        };
        fits_scenario.then_some(test)
    }

    fn parse(symptom: &str, scenario_name: &str) -> Option<SavedTest> {
        let symptom = reproducer::with_failover(symptom, scenario_name);
        let rest = symptom.strip_prefix(TEST)?.strip_prefix(' ')?;

        if rest.starts_with(ON_REQUEST) {
            return Some(SavedTest::OnRequest);
        }
        let failover = FailoverKind::deserialize(serde_json::Value::from(rest)).ok()?;
        Some(SavedTest::Failover(failover))
    }

    /// Returns the stored form.
    pub(crate) fn symptom(self) -> String {
        match self {
            SavedTest::Failover(failover) => format!("{TEST} {}", failover.name()),
            SavedTest::OnRequest => format!("{TEST} {ON_REQUEST}"),
        }
    }

    pub fn failover(self) -> FailoverKind {
        match self {
            SavedTest::Failover(failover) => failover,
            SavedTest::OnRequest => FailoverKind::Drill,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_forms_are_those_of_the_releases() {
        for (symptom, test) in [
            ("test crash", SavedTest::Failover(FailoverKind::Crash)),
            ("test --on-request", SavedTest::OnRequest),
        ] {
            assert_eq!(test.symptom(), symptom);
            assert_eq!(SavedTest::parse(symptom, "renamed"), Some(test));
        }

        let with_options = "test --on-request --fail-on client --require-data";
        let parsed = SavedTest::parse(with_options, "renamed");
        assert_eq!(parsed, Some(SavedTest::OnRequest));
    }

    #[test]
    fn only_a_bare_symptom_takes_the_failover_from_the_name() {
        let parse = |symptom| SavedTest::parse(symptom, "sentinel-crash");

        assert_eq!(
            parse("test"),
            Some(SavedTest::Failover(FailoverKind::Crash))
        );
        assert_eq!(parse("tested"), None);
        assert_eq!(parse("lost-write"), None);
    }
}
