//! The fate of a finding in another run, such as one without a step or under another version.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{CauseCount, CheckId, FindingIdentity, RunReport};

/// The fate of a finding in another run.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Recurrence {
    /// The run has the same finding.
    Same,
    /// The run has the finding's cause only with another owner, harm or order of redirects. A
    /// report must not call that a cure.
    Altered,
    /// The run has no finding with that cause.
    Gone,
}

impl FindingIdentity {
    /// Returns the fate of the finding in `report`.
    pub fn recurrence_in(&self, report: &RunReport) -> Recurrence {
        // All crashes have one cause, and one at another site is another defect.
        let has_other_forms = self.signature.check != CheckId::ServerCrash;

        if self.find(report).is_some() {
            Recurrence::Same
        } else if has_other_forms && self.count_cause_in(report).findings > 0 {
            Recurrence::Altered
        } else {
            Recurrence::Gone
        }
    }

    /// Counts the findings of `report` that have this cause, including those that it omits.
    pub fn count_cause_in(&self, report: &RunReport) -> CauseCount {
        let causes = report.causes.get(self.signature.check.name());
        let count = causes.and_then(|causes| causes.get(&self.signature.cause));
        count.cloned().unwrap_or_default()
    }
}
