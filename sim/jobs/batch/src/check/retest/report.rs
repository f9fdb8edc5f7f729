//! The result of retesting one kept seed.

use std::path::Path;

use itertools::Itertools;
use rebound_sim::harm_change::HarmChange;
use rebound_sim::results::{CheckOutcome, ScenarioTestKind, ScenarioTestResult};
use rebound_sim::scenario::{replay_command, shell_path};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::evidence::{FindingFate, RetestEvidence, RetestWitness};
use super::target::SeedRetest;
use crate::check::execute::RegressionTaskResult;

/// The findings of a kept seed on another version or build. Each list has the names of checks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RetestedSeed {
    /// The scenario's path.
    pub scenario: String,
    /// The seed, as a decimal string.
    pub seed: String,
    /// The version under which the seed was kept, or `server` for a real one.
    pub kept_under: String,
    /// The version or build that was tested.
    #[serde(rename = "behaviour")]
    pub version: String,
    /// The kept findings that no run has, although each could have shown them.
    pub gone: Vec<String>,
    /// The kept findings that no run has, but in whose place the seed has a worse harm.
    #[serde(default)]
    pub replaced: Vec<String>,
    /// The kept findings that the seed, its schedule or another seed still has.
    pub remaining: Vec<String>,
    /// The findings of the seed or its schedule that were not kept, and those of other seeds that the
    /// kept version lacks.
    pub new: Vec<String>,
    /// The kept findings that the runs could not have shown.
    pub not_judged: Vec<String>,
    /// The clear changes in the seed's harm. A growth is listed only if further runs confirm it.
    #[serde(default)]
    pub harm_changes: Vec<HarmChange>,
    /// The reason why the runs could have missed a finding. Missing if nothing casts doubt on them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub doubt: Option<String>,
    /// True if the kept schedule was run too, and any of its choices applied.
    pub ran_schedule: bool,
    /// The number of other seeds that were searched, and had a conclusive run.
    pub other_seeds: u64,
    /// The command that tests the same change on more seeds.
    pub wider_command: String,
    /// A clause about the run that shows the findings, unless that is simply the kept seed.
    #[serde(skip)]
    witness_note: Option<String>,
}

impl RetestedSeed {
    pub(super) fn new(retest: &SeedRetest<'_>, evidence: &RetestEvidence) -> RetestedSeed {
        let mut seed = RetestedSeed {
            scenario: retest.task.plan.path.clone(),
            seed: retest.entry.seed.clone(),
            kept_under: retest.entry.version.clone(),
            version: retest.task.version.name.to_owned(),
            gone: evidence.with_fate(FindingFate::Gone),
            replaced: evidence.with_fate(FindingFate::Replaced),
            harm_changes: evidence.harm_changes.clone(),
            remaining: evidence.with_fate(FindingFate::Remains),
            new: evidence.with_fate(FindingFate::New),
            not_judged: evidence.with_fate(FindingFate::NotJudged),
            doubt: evidence.doubt.clone(),
            ran_schedule: evidence.ran_schedule,
            other_seeds: evidence.other_seeds,
            wider_command: retest.wider_command(),
            witness_note: None,
        };
        seed.witness_note = seed.describe_witness(evidence.witness.as_ref(), retest.seed);
        seed
    }

    /// Returns the item of the check's report. `file` is the regression file.
    pub(super) fn to_result(
        &self,
        retest: &SeedRetest<'_>,
        evidence: &RetestEvidence,
        file: &Path,
    ) -> RegressionTaskResult {
        let outcome = if evidence.witness.is_some() {
            CheckOutcome::Failed
        } else if self.doubt.is_some() {
            CheckOutcome::NotJudged
        } else {
            CheckOutcome::Passed
        };

        let replay_of = |seed| replay_command(&retest.task.plan, retest.task.version, seed);
        let (seed, replay) = match &evidence.witness {
            Some(RetestWitness::Seed(seed)) => (Some(*seed), Some(replay_of(*seed))),
            Some(RetestWitness::Schedule) => {
                let file = shell_path(&file.to_string_lossy());
                let command = format!("{} --schedule {file}", replay_of(retest.seed));
                (None, Some(command))
            }
            Some(RetestWitness::Test(command)) => (None, Some(command.clone())),
            None => (None, None),
        };

        let item = ScenarioTestResult {
            kind: ScenarioTestKind::Regression,
            scenario: self.scenario.clone(),
            version: self.version.clone(),
            seeds: self.seed.clone(),
            outcome,
            expected: "no finding".to_owned(),
            found: self
                .describe_without(&[])
                .unwrap_or_else(|| "still clean".to_owned()),
            note: Some(retest.entry.note.clone()).filter(|note| !note.is_empty()),
            replay,
            coverage: None,
            untested: Vec::new(),
            caveats: Vec::new(),
        };
        RegressionTaskResult {
            item,
            seed,
            run: None,
            sample: None,
            has_untested_rule: false,
        }
    }

    /// Describes the findings, such as `bounce remains; connection-storm is gone`. It leaves out
    /// those that were not judged for a reason that the caller has `explained`.
    pub fn describe_without(&self, explained: &[String]) -> Option<String> {
        let mut not_judged = self.not_judged.clone();
        not_judged.retain(|name| !explained.contains(name));

        let lists = [
            (&self.new, "is new", "are new"),
            (
                &self.replaced,
                "is replaced by a worse harm",
                "are replaced by a worse harm",
            ),
            (&self.remaining, "remains", "remain"),
            (&self.gone, "is gone", "are gone"),
            (&not_judged, "was not judged", "were not judged"),
        ];
        let mut clauses = Vec::new();
        for (checks, singular, plural) in lists {
            match &checks[..] {
                [] => {}
                [check] => clauses.push(format!("{check} {singular}")),
                checks => clauses.push(format!("{} {plural}", checks.join(", "))),
            }
        }

        clauses.extend(self.witness_note.clone());
        if explained.is_empty() || !not_judged.is_empty() {
            clauses.extend(self.doubt.clone());
        }

        let findings = (!clauses.is_empty()).then(|| clauses.join("; "));
        let harm = self.harm_changes.iter().join(" ");
        match findings {
            _ if harm.is_empty() => findings,
            Some(findings) => Some(format!("{findings}. {harm}")),
            None => Some(harm),
        }
    }

    fn describe_witness(&self, witness: Option<&RetestWitness>, kept_seed: u64) -> Option<String> {
        let has_findings = !self.new.is_empty() || !self.remaining.is_empty();
        match witness {
            Some(RetestWitness::Seed(seed)) if *seed != kept_seed => {
                Some(format!("the kept seed misses it, but seed {seed} has it"))
            }
            Some(RetestWitness::Schedule) => {
                Some("the kept seed misses it, but its schedule has it".to_owned())
            }
            None if has_findings => Some("no finding has an owner of --fail-on".to_owned()),
            Some(RetestWitness::Seed(_) | RetestWitness::Test(_)) | None => None,
        }
    }
}
