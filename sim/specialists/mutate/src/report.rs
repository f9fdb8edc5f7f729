//! The report of mutation testing.

use rebound_sim::scenario::FormerDefaults;
use rebound_sim::valkey::InjectedDefect;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The injected defects that each scenario detects: `rebound mutate --format json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MutateReport {
    /// Always `rebound.mutate/1`.
    pub schema: String,
    /// The model's version.
    pub model: String,
    /// The seeds of each scenario, `A..B`.
    pub seeds: String,
    /// The scenarios, in the requested order.
    pub scenarios: Vec<ScenarioMutationResults>,
    /// True if the job was stopped, so that scenarios or defects are missing. Otherwise missing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stopped: bool,
}

/// The results of one scenario.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ScenarioMutationResults {
    /// The scenario's name.
    pub scenario: String,
    /// The values that the scenario has taken from the defaults of format 1. Missing if there are none.
    #[serde(default, skip_serializing_if = "FormerDefaults::is_empty")]
    pub former_defaults: FormerDefaults,
    /// The behaviour that was mutated.
    #[serde(rename = "behaviour")]
    pub version: String,
    /// A description of the scenario's expectation. If it is missing, the scenario has none, and a
    /// defect counts as detected when a check fires that is silent in the unmodified model.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected: Option<String>,
    /// The results of the unmodified model, if they violate the expectation. No defect is injected
    /// in that case.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unexpected: Option<String>,
    /// The result for each defect, in the catalogue's order.
    pub broken: Vec<MutantResult>,
}

/// The result of running a scenario with one injected defect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MutantResult {
    /// The defect's name.
    pub defect: String,
    /// The verdict on the defect.
    pub outcome: MutantOutcome,
    /// The evidence that detected it: a check such as `lost-write`, or a missing finding such as
    /// `no bounce`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
    /// The first seed that detects it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seed: Option<String>,
}

/// The verdict on an injected defect.
#[derive(
    Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum MutantOutcome {
    /// The expectation fails, or the model violates one of its own invariants.
    Noticed,
    /// The traces differ from those of the unmodified model, but the expectation holds.
    Unseen,
    /// The traces are unchanged: no run reaches the mutated rule.
    NotReached,
    /// The defect does not change this behaviour.
    NotBroken,
}

impl ScenarioMutationResults {
    /// Returns the mutants with this outcome.
    pub fn with(&self, outcome: MutantOutcome) -> impl Iterator<Item = &MutantResult> {
        let with = move |tried: &&MutantResult| tried.outcome == outcome;
        self.broken.iter().filter(with)
    }

    /// Returns whether the scenario detects any defect.
    pub fn can_fail(&self) -> bool {
        self.with(MutantOutcome::Noticed).next().is_some()
    }
}

impl MutantResult {
    /// Returns a result without evidence.
    pub(super) fn without_evidence(defect: InjectedDefect, outcome: MutantOutcome) -> MutantResult {
        MutantResult {
            defect: defect.name().to_owned(),
            outcome,
            by: None,
            seed: None,
        }
    }
}
