//! The options that decide the result of `test --on-request`, and their place in its saved scenario.

use rebound_sim::scenario::Plan;
use rebound_sim::scenario::draft::ScenarioDraft;
use rebound_trial::judge::TrialPolicy;
use rebound_trial::limits::HarmLimits;

use super::TestOptions;
use super::saved_test::SavedTest;
use crate::saved_seed;

/// The standard for the tests of one command, apart from its limits.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub struct OnRequestSettings {
    /// True if each test must send a data request.
    pub requires_data: bool,
    /// True if a client's mistake fails its test.
    pub fails_on_client: bool,
}

impl OnRequestSettings {
    /// Returns the settings of the test that saved `plan`, if it had `--fail-on client`.
    pub(super) fn saved_in(plan: &Plan) -> Option<OnRequestSettings> {
        SavedTest::read(plan)?.on_request()
    }

    /// Adds the settings of the test that saved `plan`.
    pub(super) fn or_saved_in(self, plan: &Plan) -> OnRequestSettings {
        let saved = Self::saved_in(plan).unwrap_or_default();
        OnRequestSettings {
            requires_data: self.requires_data || saved.requires_data,
            fails_on_client: self.fails_on_client || saved.fails_on_client,
        }
    }

    /// Notes them in a scenario. Without `--fail-on`, it stays a plain scenario, whose kept seeds pin
    /// the findings of its checks.
    pub(super) fn save(self, scenario: &mut ScenarioDraft, options: &TestOptions) {
        if !self.fails_on_client {
            return;
        }

        let requires_data = self.requires_data;
        let symptom = SavedTest::OnRequest { requires_data }.symptom();
        let shown = format!("a result of rebound {symptom}");
        saved_seed::write(scenario.document_mut(), options.seed, &symptom, shown);
        if options.limits.is_given() {
            scenario.set_saved_limits(options.limits);
        }
    }

    pub(super) fn policy(self, limits: HarmLimits) -> TrialPolicy {
        if self.fails_on_client {
            TrialPolicy::on_request_failing_client(limits)
        } else {
            TrialPolicy::on_request(limits)
        }
    }
}
