//! The report types of a run's explanation.

use rebound_sim::results::{CheckId, Finding, RunExtensions, RunReport};
use rebound_sim::scenario::programs::ProgramReport;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The report of one run with its explanation: `rebound run --format json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename = "RunReport", deny_unknown_fields)]
#[non_exhaustive]
pub struct ExplainedRunReport {
    /// The results.
    #[serde(flatten)]
    pub report: RunReport,
    /// The explanation. Older reports have an empty one.
    #[serde(flatten, serialize_with = "serialize_without_programs")]
    pub explanation: RunExplanation,
    /// The results that `report` has no field for.
    #[doc(hidden)]
    #[serde(flatten)]
    pub extensions: RunExtensions,
}

impl ExplainedRunReport {
    /// Joins a report and its explanation.
    pub fn new(report: RunReport, explanation: RunExplanation) -> ExplainedRunReport {
        let mut extensions = RunExtensions::default();
        extensions.programs.clone_from(&explanation.programs);
        ExplainedRunReport::extended(report, extensions, explanation)
    }

    /// Joins all results of a run and their explanation.
    #[doc(hidden)]
    pub fn extended(
        report: RunReport,
        extensions: RunExtensions,
        mut explanation: RunExplanation,
    ) -> ExplainedRunReport {
        explanation.programs.clone_from(&extensions.programs);
        ExplainedRunReport {
            report,
            explanation,
            extensions,
        }
    }
}

/// Omits the released copy of [`RunExtensions::programs`], which would be a duplicate key.
fn serialize_without_programs<S: Serializer>(
    explanation: &RunExplanation,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let mut explanation = explanation.clone();
    explanation.programs.clear();
    explanation.serialize(serializer)
}

impl<'de> Deserialize<'de> for ExplainedRunReport {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        // The first part that knows a key takes it, so `extensions` gets the programs.
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct StoredRun {
            #[serde(flatten)]
            report: RunReport,
            #[serde(flatten)]
            extensions: RunExtensions,
            #[serde(flatten)]
            explanation: RunExplanation,
        }
        let run = StoredRun::deserialize(deserializer)?;
        Ok(Self::extended(run.report, run.extensions, run.explanation))
    }
}

/// The facts about a run beyond its results. Most take further runs to establish.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct RunExplanation {
    /// The worst outage of each client group that had any, the longest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outages: Vec<ExplainedOutage>,
    /// The steps that the most harmful findings depend on. Missing if the runs that test this
    /// would take too long.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub required_steps: Vec<RequiredSteps>,
    /// The origins of the findings about states of the servers, where the run shows them.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub origins: Vec<FindingOrigin>,
    /// The programs that took part. Missing if there were none.
    // A copy of `RunExtensions::programs`, kept because this field has been released.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub programs: Vec<ProgramReport>,
}

impl RunExplanation {
    /// Returns the indices of the steps that `finding` depends on, if they were tested.
    pub fn steps_of(&self, finding: &Finding) -> Option<&[usize]> {
        let mut all = self.required_steps.iter();
        let own = all.find(|it| it.check == finding.check && it.cause == finding.cause)?;
        Some(&own.steps)
    }

    /// Returns the origin of a finding of `report`, if it is known.
    #[doc(hidden)]
    pub fn origin_of(&self, finding: &Finding, report: &RunReport) -> Option<&FindingOrigin> {
        (self.origins.iter()).find(|origin| report.findings.get(origin.finding) == Some(finding))
    }
}

/// The party that caused a bad state of the servers, and the reason why the state lasted.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct FindingOrigin {
    /// The index in `findings`.
    pub finding: usize,
    /// The state as a clause, if it lasts until the end of the run and no outage shows it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub final_state: Option<String>,
    /// The explanation, in sentences.
    pub why: String,
}

/// The timeline steps that are enough for a kind of finding with the run's seed. The others
/// were removed one after another, and the finding stayed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct RequiredSteps {
    /// The finding's check.
    pub check: CheckId,
    /// The finding's cause.
    pub cause: String,
    /// The indices in `timeline`, in ascending order. Empty if the finding needs no step.
    pub steps: Vec<usize>,
}

/// An outage of one client, split into phases.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct ExplainedOutage {
    /// The client's group.
    pub group: String,
    /// The client, as `group/number`.
    pub client: String,
    /// True for an outage of writes, and false for one of reads.
    pub of_writes: bool,
    /// In a cluster, the first primary of the affected shard.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shard: Option<String>,
    /// The virtual time at which service was lost, in nanoseconds. The client may have noticed
    /// later.
    pub since_ns: u64,
    /// The virtual time at which a command was served again, or else the end of the run.
    pub until_ns: u64,
    /// False if the outage lasted until the end of the run.
    pub ended: bool,
    /// True if a node could serve the client again, but the client sent no further command of this
    /// kind to the shard. The run does not show whether such a client would have recovered.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub not_retried: bool,
    /// Consecutive phases that cover the whole outage.
    pub phases: Vec<OutagePhase>,
}

impl ExplainedOutage {
    /// Returns the length in nanoseconds.
    pub fn length_ns(&self) -> u64 {
        self.until_ns.saturating_sub(self.since_ns)
    }

    /// Returns the first phase of each explanation, with the total length of all phases that have
    /// it and their number.
    pub fn totals(&self) -> Vec<(&OutagePhase, u64, u64)> {
        let mut totals: Vec<(&OutagePhase, u64, u64)> = Vec::new();
        for phase in &self.phases {
            match totals.iter_mut().find(|(first, ..)| first.why == phase.why) {
                Some((_, nanos, count)) => {
                    (*nanos, *count) = (*nanos + phase.length_ns, *count + 1)
                }
                None => totals.push((phase, phase.length_ns, 1)),
            }
        }
        totals
    }
}

/// A part of an outage in which one thing prevented the next request from succeeding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct OutagePhase {
    /// The virtual time at which it began, in nanoseconds.
    pub since_ns: u64,
    /// Its length in nanoseconds.
    pub length_ns: u64,
    /// The kind of obstacle.
    pub cause: OutagePhaseCause,
    /// The party that was being waited for and the reason, as a clause.
    pub why: String,
    /// The setting of the servers or the parameter of the client that governs its length.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub setting: Option<String>,
}

/// The kind of obstacle in an [`OutagePhase`].
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum OutagePhaseCause {
    /// No node could serve the request.
    NoPrimary,
    /// A node could serve it, but the client used another one.
    StaleClient,
    /// The client could not reach the node that could serve it.
    Unreachable,
    /// The client knew that node, and was connecting, backing off or idle.
    ClientDelay,
    /// Rebound could not attribute the time.
    Unexplained,
    /// A node could serve it, but redirects led the client in a circle.
    #[doc(hidden)]
    RedirectLoop,
}

/// The reason why a request cannot succeed at one instant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Obstacle {
    pub(super) cause: OutagePhaseCause,
    pub(super) why: String,
    pub(super) setting: Option<&'static str>,
}

impl Obstacle {
    pub(super) fn new(cause: OutagePhaseCause, why: impl Into<String>) -> Obstacle {
        Obstacle {
            cause,
            why: why.into(),
            setting: None,
        }
    }

    /// Creates an obstacle on the side of the servers.
    pub(super) fn describe_no_primary(why: impl Into<String>) -> Obstacle {
        Obstacle::new(OutagePhaseCause::NoPrimary, why)
    }

    pub(super) fn governed_by(self, setting: &'static str) -> Obstacle {
        let setting = Some(setting);
        Obstacle { setting, ..self }
    }

    /// Appends a clause that says more.
    pub(super) fn with_detail(mut self, detail: Option<String>) -> Obstacle {
        self.why.extend(detail.map(|detail| format!(": {detail}")));
        self
    }

    /// Puts a `condition` before the reason why that lasts.
    pub(super) fn with_condition(self, condition: &str) -> Obstacle {
        let why = format!("{condition}, and {}", self.why);
        Obstacle { why, ..self }
    }
}
