//! The report types of a run's explanation.

use std::collections::BTreeMap;

use rebound_diagnosis::exchange::WireExchange;
use rebound_diagnosis::report::{ExplainedOutage, FindingOrigin};
use rebound_sim::results::{CheckId, Finding, RunReport};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use rebound_advice::report::FindingFix;

/// The report of one run with its explanation: `rebound run --format json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename = "RunReport", deny_unknown_fields)]
pub struct ExplainedRunReport {
    /// The results.
    #[serde(flatten)]
    pub report: RunReport,
    /// The explanation. Older reports have an empty one.
    #[serde(flatten)]
    pub explanation: RunExplanation,
}

/// The facts about a run beyond its results. Most take further runs to establish.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RunExplanation {
    /// The worst outage of each client group that had any, the longest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outages: Vec<ExplainedOutage>,
    /// The steps that the most harmful findings depend on. Missing if the runs that test this
    /// would take too long.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub required_steps: Vec<RequiredSteps>,
    /// The origins of the findings about states of the servers, where the run shows them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub origins: Vec<FindingOrigin>,
    /// The traffic behind the worst finding of each cause, if that is a bounce or a real client's.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exchanges: Vec<FindingExchange>,
    /// The commands that `errors` counts under `REDIRECT`, by the error code of their last redirect.
    /// Only a run of a cluster has it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub redirect_errors: BTreeMap<String, u64>,
    /// The change that reduces the worst harm. Missing if the run is not flagged, or if no search
    /// was asked for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fix: Option<FindingFix>,
}

impl RunExplanation {
    /// Returns the results of the tests of the steps, for the worst finding of a cause, unless they
    /// are obvious.
    pub fn required_steps_of(&self, finding: &Finding) -> Option<&RequiredSteps> {
        let all = self.required_steps.iter();
        let mut all = all.filter(|required| !required.is_only_subject);
        all.find(|required| required.check == finding.check && required.cause == finding.cause)
    }

    /// Returns the exchange of a finding of `report`, if it has one.
    pub fn exchange_of(&self, finding: &Finding, report: &RunReport) -> Option<&WireExchange> {
        let mut all = self.exchanges.iter();
        let found = all.find(|found| report.findings.get(found.finding) == Some(finding))?;
        Some(&found.exchange)
    }

    /// Returns the origin of a finding of `report`, if it is known.
    pub fn origin_of(&self, finding: &Finding, report: &RunReport) -> Option<&FindingOrigin> {
        (self.origins.iter()).find(|origin| report.findings.get(origin.finding) == Some(finding))
    }
}

/// The exchange that shows one finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FindingExchange {
    /// The index in `findings`.
    pub finding: usize,
    pub exchange: WireExchange,
}

/// The timeline steps that are enough for a kind of finding with the run's seed. The others
/// were removed one after another, and the finding stayed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RequiredSteps {
    /// The finding's check.
    pub check: CheckId,
    /// The finding's cause.
    pub cause: String,
    /// The indices in `timeline`, in ascending order. Empty if the finding needs no step.
    pub steps: Vec<usize>,
    /// The command that runs the scenario with only these steps. Earlier releases lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command: Option<String>,
    /// Those of them without which the whole scenario lacks the finding, as far as they were tested.
    /// Missing if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub necessary: Vec<NecessaryStep>,
    /// True if `steps` is a single step, to which the scenario's other steps only react. A report
    /// then does not mention it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_only_subject: bool,
}

/// A timeline step without which a run lacks a finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NecessaryStep {
    /// The index in `timeline`.
    pub step: usize,
    /// The command that runs the scenario without it.
    pub command: String,
}
