//! Decides whether an outage is the cause of a reason, or only happened in the same run.

use rebound_client::CommandOutcome;
use rebound_diagnosis::report::ExplainedOutage;
use rebound_scenario::results::{CheckId, Finding};

use super::{ReasonKind, TrialReason};
use crate::limits::LimitKind;

impl ReasonKind {
    /// Returns whether it says that a client was not served, so that an outage's phases explain it.
    pub fn is_outage(self) -> bool {
        matches!(
            self,
            Self::Outage
                | Self::NoFailover
                | Self::Limit(LimitKind::Outage)
                | Self::Check(CheckId::StuckClient | CheckId::NoPrimary)
        )
    }
}

impl TrialReason {
    /// Returns whether it is an error or an exit with which a program met this outage. Anything
    /// else, such as a bounce or a loss, has a cause of its own.
    pub fn is_symptom_of(&self, outage: &ExplainedOutage) -> bool {
        let Some(fact) = self.fact() else {
            return false;
        };

        if fact.exit.is_some() {
            // A program that was served again has survived the outage.
            !outage.ended
        } else {
            is_error_during(&fact.finding, outage)
        }
    }
}

/// A redirect names a node that serves, so no outage explains why it has reached the caller.
fn is_error_during(finding: &Finding, outage: &ExplainedOutage) -> bool {
    let is_redirect = CommandOutcome::Redirect.code() == Some(&finding.cause);

    finding.check == CheckId::ErrorSurfaced
        && !is_redirect
        && (outage.since_ns..=outage.until_ns).contains(&finding.at_ns)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::facts::FindingFact;

    #[test]
    fn only_an_error_within_an_outage_is_its_symptom() {
        let outage = json!({
            "group": "app", "client": "app/0", "of_writes": true,
            "since_ns": 10, "until_ns": 20, "ended": true, "phases": [],
        });
        let outage: ExplainedOutage = serde_json::from_value(outage).unwrap();

        for (check, cause, at_ns, expected) in [
            ("error-surfaced", "CLUSTERDOWN", 15, true),
            ("error-surfaced", "CLUSTERDOWN", 21, false),
            ("error-surfaced", "REDIRECT", 15, false),
            ("bounce", "hand-over", 15, false),
            ("lost-message", "never-resumed", 15, false),
        ] {
            let finding = json!({
                "check": check, "cause": cause, "at_ns": at_ns, "chain": [], "why": "", "replay": "",
            });
            let finding: Finding = serde_json::from_value(finding).unwrap();
            let reason = TrialReason::Finding(FindingFact::new(&finding));
            assert_eq!(reason.is_symptom_of(&outage), expected, "{check} {cause}");
        }
    }
}
