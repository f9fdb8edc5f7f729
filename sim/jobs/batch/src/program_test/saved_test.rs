//! The test that has saved a scenario, and its stored form in the scenario's `reproduces.symptom`.

use rebound_sim::scenario::Plan;
use rebound_stored::migrations::reproducer;
use rebound_trial::catalogue::FailoverKind;
use serde::Deserialize;

use super::OnRequestSettings;
use crate::saved_seed;

// Saved scenarios have these words. They resemble options, but do not follow the command line.
const TEST: &str = "test";
const ON_REQUEST: &str = "--on-request --fail-on client";
const REQUIRE_DATA: &str = " --require-data";

/// The kind of test that `check` repeats for a saved scenario.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum SavedTest {
    Failover(FailoverKind),
    /// The program asks for its own failovers, and a client's mistake fails its test.
    OnRequest {
        requires_data: bool,
    },
}

impl SavedTest {
    /// Returns `None` unless `test` saved the scenario.
    pub fn read(plan: &Plan) -> Option<SavedTest> {
        let (_, symptom) = saved_seed::read(plan)?;
        let test = SavedTest::parse(symptom, &plan.name)?;
        let fits_scenario = match test {
            SavedTest::Failover(_) => true,
            SavedTest::OnRequest { .. } => plan.is_on_request,
        };
        fits_scenario.then_some(test)
    }

    fn parse(symptom: &str, scenario_name: &str) -> Option<SavedTest> {
        let symptom = reproducer::with_failover(symptom, scenario_name);
        let rest = symptom.strip_prefix(TEST)?.strip_prefix(' ')?;

        if let Some(options) = rest.strip_prefix(ON_REQUEST) {
            let requires_data = options == REQUIRE_DATA;
            return Some(SavedTest::OnRequest { requires_data });
        }
        let failover = FailoverKind::deserialize(serde_json::Value::from(rest)).ok()?;
        Some(SavedTest::Failover(failover))
    }

    /// Returns the stored form.
    pub(crate) fn symptom(self) -> String {
        match self {
            SavedTest::Failover(failover) => format!("{TEST} {}", failover.name()),
            SavedTest::OnRequest { requires_data } => {
                let data = if requires_data { REQUIRE_DATA } else { "" };
                format!("{TEST} {ON_REQUEST}{data}")
            }
        }
    }

    pub fn failover(self) -> FailoverKind {
        match self {
            SavedTest::Failover(failover) => failover,
            SavedTest::OnRequest { .. } => FailoverKind::Drill,
        }
    }

    pub(crate) fn on_request(self) -> Option<OnRequestSettings> {
        match self {
            SavedTest::Failover(_) => None,
            SavedTest::OnRequest { requires_data } => Some(OnRequestSettings {
                requires_data,
                fails_on_client: true,
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_forms_are_those_of_the_releases() {
        let on_request = |requires_data| SavedTest::OnRequest { requires_data };
        for (symptom, test) in [
            ("test crash", SavedTest::Failover(FailoverKind::Crash)),
            ("test --on-request --fail-on client", on_request(false)),
            (
                "test --on-request --fail-on client --require-data",
                on_request(true),
            ),
        ] {
            assert_eq!(test.symptom(), symptom);
            assert_eq!(SavedTest::parse(symptom, "renamed"), Some(test));
        }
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
