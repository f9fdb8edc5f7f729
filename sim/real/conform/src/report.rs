//! The results of comparing real servers with the model, as they are printed in JSON.

use std::path::Path;

use rebound_sim::scenario::LiveUnsupportedFeature;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use crate::agreement::{ComparedAspect, ConformanceOutcome, ModelAgreement};
use crate::confirmation::{FindingConfirmation, FindingsWithLiveVerdict};
use crate::stories::LiveAndModelEvents;
use crate::virtual_time::{DistributionComparison, MetricComparisonRow};

/// The `scenario` of the agreement, and of the recording, of servers that Rebound itself has run.
pub const DRIVEN: &str = "live";

/// The results of all comparisons. The fields are those of [`ConformReport`].
#[derive(Default)]
pub struct ConformResults {
    pub runs: Vec<ConformRun>,
    pub together: Vec<LiveVsModelStatistics>,
    pub skipped: Vec<LiveUnsupportedFeature>,
    pub kinds: Vec<ScenariosByMismatchKind>,
    pub defects: Vec<InjectedDefectResult>,
}

/// The output of `rebound conform --format json`.
#[derive(Serialize, JsonSchema)]
pub struct ConformReport {
    /// Always `rebound.conform/1`.
    schema: String,
    /// Each run of real servers, in the order of servers and scenarios. In virtual time, one entry
    /// covers all runs of a scenario on a server, against one behaviour.
    pub runs: Vec<ConformRun>,
    /// The number of runs that agree with the model.
    pub agree: u64,
    /// The number of runs that differ from it.
    pub differ: u64,
    /// In real time, the number of additional runs that were discarded because the machine was too
    /// busy to keep time.
    pub thrown_away: u64,
    /// With `--repeat`, the comparison of distributions for each scenario and server.
    pub together: Vec<LiveVsModelStatistics>,
    /// With `--all` or `--random`, the scenarios that could not be compared.
    pub skipped: Vec<LiveUnsupportedFeature>,
    /// With `--random` in virtual time, the differences by kind.
    pub kinds: Vec<ScenariosByMismatchKind>,
    /// With `--defects`, each defect that applies to the model of each server.
    pub defects: Vec<InjectedDefectResult>,
}

/// A run of real servers, compared with the model.
#[derive(Serialize, JsonSchema)]
pub struct ConformRun {
    /// The path of the server binary or of the recording.
    pub source: String,
    /// The comparison: with many seeds of the model for a live run, and operation by operation for
    /// a recording.
    pub agreement: ModelAgreement,
    /// The checks that cannot be judged from outside a server.
    pub not_judged: Vec<LiveUnsupportedFeature>,
    /// The parts of the scenario that the servers could not run.
    pub left_out: Vec<LiveUnsupportedFeature>,
    /// With `--seed`, the verdict of the real servers on each simulated finding.
    pub findings: Vec<FindingsWithLiveVerdict>,
    /// In real time, the path of the saved recording.
    pub recording: Option<String>,
    /// In real time, the number of earlier attempts that were discarded because the machine was too
    /// busy to keep time.
    pub thrown_away: u32,
    /// With `--random`, the intermittent and persistent differences.
    pub random: Option<RandomScenarioResult>,
    /// In virtual time, the values of both sides and the test's result for each observation.
    pub distributions: Option<DistributionComparison>,
}

impl ConformRun {
    /// Creates a run that has only an agreement. `source` is the server binary or the recording.
    pub fn new(source: &Path, agreement: ModelAgreement) -> ConformRun {
        ConformRun {
            source: source.display().to_string(),
            agreement,
            not_judged: Vec::new(),
            left_out: Vec::new(),
            findings: Vec::new(),
            recording: None,
            thrown_away: 0,
            random: None,
            distributions: None,
        }
    }

    /// Returns whether every comparison agrees and no finding is refuted. For a random scenario,
    /// only persistent differences count.
    pub fn agrees(&self) -> bool {
        let refuted =
            |finding: &FindingsWithLiveVerdict| finding.verdict == FindingConfirmation::Refuted;
        match &self.random {
            Some(random) => random.smallest.is_none(),
            None => self.agreement.agrees() && !self.findings.iter().any(refuted),
        }
    }
}

impl ConformReport {
    pub fn new(results: ConformResults) -> ConformReport {
        let runs = results.runs;
        let agree = runs.iter().filter(|run| run.agrees()).count() as u64;
        ConformReport {
            schema: "rebound.conform/1".to_owned(),
            agree,
            differ: runs.len() as u64 - agree,
            thrown_away: runs.iter().map(|run| u64::from(run.thrown_away)).sum(),
            runs,
            together: results.together,
            skipped: results.skipped,
            kinds: results.kinds,
            defects: results.defects,
        }
    }

    /// Returns whether any run or any distribution differs from the model.
    pub fn differs(&self) -> bool {
        let mut verdicts = self.together.iter().map(LiveVsModelStatistics::verdict);
        self.differ > 0 || verdicts.any(|verdict| verdict == LiveVsModelStatsVerdict::Differs)
    }
}

/// A comparison of phase lengths and counts between repeated live runs and the model's runs.
#[derive(Serialize, JsonSchema)]
pub struct LiveVsModelStatistics {
    /// The path of the server binary.
    pub source: String,
    /// The server's short version name.
    pub label: String,
    /// The behaviour that it was compared with.
    #[serde(rename = "behaviour")]
    pub version: &'static str,
    /// The scenario's name.
    pub scenario: String,
    /// The number of live runs.
    pub runs: u32,
    /// The result for each distribution.
    pub observations: Vec<ComparedAspect>,
}

/// The overall result of [`LiveVsModelStatistics`].
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum LiveVsModelStatsVerdict {
    Agrees,
    Differs,
    NotCompared,
}

impl LiveVsModelStatistics {
    /// Restates a comparison in virtual time, which always covers several runs.
    pub fn of(run: &ConformRun) -> LiveVsModelStatistics {
        let real_runs = run.distributions.as_ref().map(|all| all.real_runs);
        LiveVsModelStatistics {
            source: run.source.clone(),
            label: run.agreement.label.clone(),
            version: run.agreement.version,
            scenario: run.agreement.variant.clone(),
            runs: real_runs.unwrap_or(1) as u32,
            observations: run.agreement.observations.clone(),
        }
    }

    pub fn verdict(&self) -> LiveVsModelStatsVerdict {
        let mut all = self.observations.iter();
        let agrees = all.any(|observation| observation.outcome == ConformanceOutcome::Agrees);
        if self.observations.iter().any(ComparedAspect::differs) {
            LiveVsModelStatsVerdict::Differs
        } else if agrees {
            LiveVsModelStatsVerdict::Agrees
        } else {
            LiveVsModelStatsVerdict::NotCompared
        }
    }
}

/// The part of a run's result that is specific to `--random`.
#[derive(Serialize, JsonSchema)]
pub struct RandomScenarioResult {
    /// The scenario's seed.
    pub seed: u64,
    /// Observations that differed only intermittently. They do not count as differences.
    pub once: Vec<String>,
    /// The smallest scenario found that shows a persistent difference, if there is one.
    pub smallest: Option<MinimisedMismatchScenario>,
}

/// A minimised scenario in which real servers and the model differ.
#[derive(Serialize, JsonSchema)]
pub struct MinimisedMismatchScenario {
    /// The scenario, as in a scenario file.
    pub scenario: Value,
    /// The events on real servers and in the model.
    pub stories: LiveAndModelEvents,
    /// The path of the saved scenario. A `.txt` file next to it has the differences and the events.
    pub file: Option<String>,
}

/// The random scenarios whose first differing row is of one kind, on one server.
#[derive(Serialize, JsonSchema)]
pub struct ScenariosByMismatchKind {
    /// The kind of that row.
    pub kind: String,
    /// The server's short version name.
    pub label: String,
    /// The behaviour that it was compared with.
    #[serde(rename = "behaviour")]
    pub version: &'static str,
    /// The scenarios' seeds. The first one was minimised.
    pub seeds: Vec<u64>,
}

/// The result of one injected defect on one server.
#[derive(Serialize, JsonSchema)]
pub struct InjectedDefectResult {
    /// The server's short version name.
    pub label: String,
    /// The behaviour into which the defect was injected.
    #[serde(rename = "behaviour")]
    pub version: &'static str,
    /// The defect's name.
    pub defect: &'static str,
    /// The first scenario that detects it, if any does.
    pub scenario: Option<String>,
    /// A row that differs with the defect and agrees without it.
    pub row: Option<MetricComparisonRow>,
}
