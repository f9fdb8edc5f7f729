//! The result of `rebound test`.

use std::collections::BTreeMap;
use std::path::Path;

use rebound_advice::programs::{ClientProfile, recipe_symptom};
use rebound_batch::row_changes::FailureChange;
use rebound_batch::stored::RealJob;
use rebound_diagnosis::exchange::WireExchange;
use rebound_diagnosis::report::ExplainedOutage;
use rebound_pool::run_spec::RunSpec;
use rebound_recipes::{RecipeExcerpt, RecipeSymptom};
use rebound_sim::results::{Cause, CheckId, ClientTraffic, RunHarm, UnjudgedRepeat, Verdict};
use rebound_sim::scenario::programs::requests::RequestStage;
use rebound_sim::scenario::programs::{ProgramExecution, ProgramReport};
use rebound_sim::scenario::scenario_arguments;
use rebound_trial::catalogue::FailoverKind;
use rebound_trial::figures::FailoverFigures;
use rebound_trial::growth::RowHarmChange;
use rebound_trial::judge::{ReasonKind, TrialResult};
use rebound_trial::output::{NewMessage, is_same_assertion};
use rebound_trial::platform::PlatformReport;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::growth::{FailureGrowth, GrowthEvidence};
use super::opened_files::OpenedFiles;
use super::trial::file_name;
use super::{BaselineFit, BlindSpot, BlindSpotKind, DiscoveryMode, MomentCoverage, SavedTrace};

/// The result of `rebound test --format json`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TestReport {
    /// Always `rebound.test/1`.
    pub schema: String,
    /// The model version.
    pub model: String,
    /// The worst verdict of any failover.
    pub verdict: Verdict,
    /// The kind of deployment.
    pub mode: DiscoveryMode,
    /// The managed service that the servers imitate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub platform: Option<PlatformReport>,
    /// The build of the real servers, or the modelled version.
    #[serde(rename = "behaviour")]
    pub version: String,
    /// False if the servers were modelled.
    pub real_servers: bool,
    /// The seed of every run, as a decimal string.
    pub seed: String,
    /// The programs. Each was tested alone.
    pub programs: Vec<TestedProgram>,
    /// The failovers that the deployment can have, but that were not selected.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<FailoverKind>,
    /// The number of runs of `--extra-runs 0`. Releases up to `28c4946` did not write it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fixed_runs: Option<u64>,
    /// The model version of the latest result of `--since`, if it is another one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub baseline_model: Option<String>,
    /// True if the wall time has decided the number of further runs.
    #[serde(skip)]
    pub depends_on_clock: bool,
    /// The reason why results of the checkpoint were not reused, as a clause.
    #[serde(skip)]
    pub outdated: Option<String>,
    #[serde(skip)]
    pub(super) is_finished_shard: bool,
}

/// The results of one program.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TestedProgram {
    /// Its name on the command line.
    pub name: String,
    /// Its command, and the warnings of its control run.
    pub program: ProgramReport,
    /// The kinds of request at which failovers are placed.
    pub requests: Vec<String>,
    /// The kinds that it sent only at its end, and at which none is placed.
    pub final_requests: Vec<String>,
    /// One entry for each failover that was not skipped.
    pub failovers: Vec<FailoverResult>,
    /// The failovers that did not run: those of a replica if they were not named and the program reads
    /// from none, and those that need a feature which the servers lack.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub skipped: Vec<FailoverKind>,
    /// The failovers that did not run because the program's commands bounce without any fault.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub untried: Vec<FailoverKind>,
    /// The requests at which the primary has failed. Releases up to `b33b1f9` did not write it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub moments: Option<MomentCoverage>,
    /// The kinds of request that take an element from a queue, or may do so in a script. The traffic
    /// does not show whether the program handled an element that it received.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pops: Vec<String>,
    /// True if `--max-errors` had nothing to judge, because the program wrote no text in any run.
    /// The test is then inconclusive.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_output: bool,
    /// The effects that its traffic cannot show. Releases up to `cbbd54e` wrote only `pops`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) blind_spots: Option<Vec<BlindSpot>>,
    /// The recipes of its libraries, if a failover has failed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub recipes: Vec<RecipeExcerpt>,
    /// The source of `recipes`, unless the report was read from a file.
    #[serde(skip)]
    pub(super) profile: Option<ClientProfile>,
    /// The parts of the replay command of a row without findings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) replay_options: Option<TestReplayOptions>,
    #[serde(skip)]
    pub(super) files: OpenedFiles,
}

/// The options that all runs of a program share.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct TestReplayOptions {
    /// The folder of the saved scenarios.
    pub folder: String,
    /// The options that select the program, each with its value.
    pub program: Vec<String>,
    /// The shell words that select the servers.
    pub servers: String,
}

impl TestedProgram {
    /// Derives the recipes from the rows that fail the test.
    pub(super) fn update_recipes(&mut self) {
        let Some(profile) = &self.profile else {
            return;
        };

        let mut failed = Vec::new();
        for row in &self.failovers {
            if !row.failures.is_empty() {
                let symptoms = row.failures.iter().filter_map(TestFinding::recipe_symptom);
                failed.push((row.failover.name(), symptoms.collect()));
            }
        }
        self.recipes = profile.excerpts(&failed);
    }

    /// Returns the folder of its saved scenarios.
    pub fn folder(&self) -> Option<&Path> {
        Some(Path::new(&self.replay_options.as_ref()?.folder))
    }

    /// Returns the effects that its traffic cannot show.
    pub fn blind_spots(&self) -> Vec<BlindSpot> {
        if let Some(spots) = &self.blind_spots {
            return spots.clone();
        }

        let pops = self.pops.iter().take(1).cloned();
        pops.map(|request| BlindSpot {
            kind: BlindSpotKind::PoppedElement,
            request,
        })
        .collect()
    }

    /// Returns the file for the scenario of a row that is not ok, if no finding explains that row.
    pub fn file_without_finding(&self, row: &FailoverResult) -> Option<String> {
        if row.result() == TrialResult::Ok || row.findings().next().is_some() {
            return None;
        }

        let file = self
            .folder()?
            .join(file_name(row.failover.name(), row.scenario.as_ref()?));
        Some(file.to_string_lossy().into_owned())
    }

    /// Returns the command that replays the scenario in [that file](Self::file_without_finding).
    pub fn replay_without_finding(&self, row: &FailoverResult, seed: &str) -> Option<String> {
        let options = self.replay_options.as_ref()?;
        let scenario = scenario_arguments(&self.file_without_finding(row)?, &options.program);
        let trace = row
            .trace
            .as_ref()
            .map(|trace| trace.option_on(self.program.architecture))
            .unwrap_or_default();
        Some(format!(
            "rebound replay {scenario} --seed {seed} {}{trace}",
            options.servers
        ))
    }
}

/// The results of one program in all combinations of one failover.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct FailoverResult {
    /// The failover.
    pub failover: FailoverKind,
    /// Flagged if there are failures, or its harm has regressed. Otherwise inconclusive if there are
    /// doubts, no run was judged, or the comparison with a baseline is undecided.
    pub verdict: Verdict,
    /// The result, which also tells harm from none. Release `4180439` did not write it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub result: Option<TrialResult>,
    /// The fault, in a sentence or two.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub description: String,
    /// The number of combinations that can add coverage.
    pub placements: u64,
    /// The number of combinations that were run.
    pub runs: u64,
    /// The worst value of each figure in the runs that were judged or show harm.
    pub worst: Option<FailoverFigures>,
    /// The record of the run of `scenario`, as `rebound run` gives it.
    #[serde(default, rename = "harm", skip_serializing_if = "Option::is_none")]
    pub record: Option<RunHarm>,
    /// The first failure of each kind.
    pub failures: Vec<TestFinding>,
    /// The first finding of each kind that may or may not be the program's fault.
    pub doubts: Vec<TestFinding>,
    /// The first harm of each kind that is not the program's fault.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub harms: Vec<TestFinding>,
    /// The first resend of each kind whose harm only the program can know.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unjudged_repeats: Vec<UnjudgedRepeat>,
    /// Up to five messages that the fault has added to the program's output, the most serious first.
    /// They come from the first run that has messages as serious as these.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub new_output: Vec<NewMessage>,
    /// The failures and doubts that `--accept` names.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accepted: Vec<TestFinding>,
    /// The values of `--accept` whose failures did not occur.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unused_accepts: Vec<String>,
    /// The failures and doubts, compared with the results of `--since`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<FailureChange>,
    /// The clear changes in its harm since the latest of those results.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub harm_changes: Vec<RowHarmChange>,
    /// Its failures that are new or have grown since then.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failure_growths: Vec<FailureGrowth>,
    /// The extent to which that result can vouch for this row. Missing without `--since`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub baseline: Option<BaselineFit>,
    #[serde(skip)]
    pub(super) growth_evidence: Option<Box<GrowthEvidence>>,
    /// The program's output in the run of `scenario`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub execution: Option<ProgramExecution>,
    /// The number of runs that came from the checkpoint.
    #[serde(skip)]
    pub reused: u64,
    /// The run of the first finding, or else that of `scenario`, for the chart on a page.
    #[serde(skip)]
    pub decisive_run: Option<RunSpec>,
    /// The scenario of the combination with the longest outage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scenario: Option<Value>,
    /// The trace hash of the run of `scenario`.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        rename = "trace_hash"
    )]
    #[schemars(with = "Option<String>")]
    pub trace: Option<SavedTrace>,
    /// The number of runs that could not test the program, by reason.
    pub not_judged: BTreeMap<String, u64>,
}

/// The facts that explain the findings of a run.
// Unknown fields are ignored, because the results of releases up to `905181a` have `late_errors`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TestDiagnosis {
    /// The outages for which the program is most to blame, with their phases.
    pub outages: Vec<ExplainedOutage>,
    /// The length that an outage without an end reached in a longer run.
    pub followed_ns: Option<u64>,
    /// The program's output and failed children.
    pub execution: Option<ProgramExecution>,
    /// The traffic at which it stopped making progress.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exchange: Option<WireExchange>,
    /// The counts of its traffic.
    pub traffic: Option<ClientTraffic>,
    /// The index in `outages` of the one in which the program got its error or exited. Missing for
    /// any other finding.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub causing_outage: Option<usize>,
    /// Sentences about the settings that its connections lacked.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub wire: Vec<String>,
    /// The findings against the servers in the same run, each after the name of its check.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub server_findings: Vec<String>,
}

/// A finding or an exceeded limit, with the run that shows it.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TestFinding {
    /// The name of the check, `stopped-early`, `unfinished`, `paused`, `no-failover`, `outage`,
    /// `new-errors`, `busy-loop`, `lasting-change`, `dropped-job`, `changed-database`, `redirected-reads`,
    /// `old-data-lost`, or the option of a limit.
    pub check: String,
    /// The cause of a check's finding.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cause: String,
    /// The pattern of the request whose data was harmed, or the program's error without its numbers.
    /// It tells failures with one cause apart.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub subject: String,
    /// The kind of request to which a failure is tied: its data was harmed, it stopped, or its reply
    /// was lost. Missing if the same can happen at any request, as when a client is stuck.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub request_kind: String,
    /// For a failure or a doubt about data, the most commands that it has affected in one run, by key.
    /// An empty key is unknown.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub keys: BTreeMap<String, u64>,
    /// The value of `--max-lost-writes`, if the finding is that limit.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub tolerated: u64,
    /// True for a wait that did not end by itself.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_endless: bool,
    /// True if it may not be the program's fault. This tells the entries of `accepted` apart.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_doubt: bool,
    /// The affected request, or else the one at which the failover was placed.
    pub request: String,
    /// The explanation.
    pub why: String,
    /// The harm in a few words, unless the figures state it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
    /// The changes that follow from the facts of the run, as sentences.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remedies: Vec<String>,
    /// The facts of the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub diagnosis: Option<TestDiagnosis>,
    /// The kind of request at which the failover was placed. Empty for a drill's own fault.
    pub placed_at: String,
    /// The stage of that request.
    pub stage: RequestStage,
    /// The run's scenario.
    pub scenario: Value,
    /// The trace hash of the run, unless it could not be executed.
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        rename = "trace_hash"
    )]
    #[schemars(with = "Option<String>")]
    pub trace: Option<SavedTrace>,
    /// The file in which the scenario is saved.
    pub file: String,
    /// The command that replays the run.
    pub replay: String,
    /// The command that keeps the run as a regression seed.
    pub keep: String,
}

fn is_zero(count: &u64) -> bool {
    *count == 0
}

impl TestFinding {
    /// Returns the kind that `check` names, unless a later release has stored it.
    pub fn kind(&self) -> Option<ReasonKind> {
        ReasonKind::named(&self.check)
    }

    fn recipe_symptom(&self) -> Option<RecipeSymptom> {
        let outages = self.diagnosis.as_ref().map_or(&[][..], |all| &all.outages);
        recipe_symptom(self.kind()?, outages)
    }

    /// Returns whether it is the loop without a pause that has ended its run.
    pub fn is_endless_loop(&self) -> bool {
        Cause::ends_run(&self.cause)
    }

    /// Returns the last message of the program, if the finding is its failure.
    pub(crate) fn assertion(&self) -> Option<&str> {
        let execution = self.diagnosis.as_ref()?.execution.as_ref()?;
        let is_exit = self.kind() == Some(ReasonKind::Check(CheckId::ProgramFailed));
        execution.last_message.as_deref().filter(|_| is_exit)
    }

    pub(super) fn is_like(&self, other: &TestFinding) -> bool {
        self.has_subject_of(other) && self.request_kind == other.request_kind
    }

    pub(super) fn has_subject_of(&self, other: &TestFinding) -> bool {
        let has_same_subject = match self.assertion().zip(other.assertion()) {
            Some((own, other)) => is_same_assertion(own, other),
            None => self.subject == other.subject,
        };
        self.check == other.check && self.cause == other.cause && has_same_subject
    }
}

impl TestReport {
    pub const SCHEMA: &str = RealJob::Test.report_schema();

    /// Returns the label of its deployment.
    pub fn deployment(&self) -> String {
        self.mode
            .label(self.platform.as_ref().map(|platform| platform.name))
    }

    /// Returns a name that only the results of the same programs and deployment have.
    pub fn file_name(&self) -> String {
        let commands = self.programs.iter().map(|tested| &*tested.program.command);
        file_name(&self.deployment().replace(' ', "-"), &commands.collect())
    }

    /// Returns the number of runs beyond the fixed ones, unless an earlier release has stored it.
    pub fn extra_runs(&self) -> Option<u64> {
        Some(self.runs().saturating_sub(self.fixed_runs?))
    }

    /// Returns whether it lacks some of its fixed runs, as an interrupted test or a shard does.
    pub(super) fn is_partial(&self) -> bool {
        self.fixed_runs.is_some_and(|fixed| self.runs() < fixed)
    }

    fn runs(&self) -> u64 {
        let runs = self.results().map(|(_, row)| row.runs);
        runs.fold(0, u64::saturating_add)
    }

    /// Returns the recipes of all programs, each once.
    pub fn recipes(&self) -> Vec<&RecipeExcerpt> {
        let mut recipes = Vec::new();
        for recipe in self.programs.iter().flat_map(|program| &program.recipes) {
            if !recipes.contains(&recipe) {
                recipes.push(recipe);
            }
        }
        recipes
    }

    /// Returns each result with its program.
    pub fn results(&self) -> impl Iterator<Item = (&TestedProgram, &FailoverResult)> {
        self.programs.iter().flat_map(|program| {
            program
                .failovers
                .iter()
                .map(move |result| (program, result))
        })
    }
}

impl FailoverResult {
    /// Returns the worst result of any combination. One that missed the program counts only if all did.
    pub fn result(&self) -> TrialResult {
        let missed = self
            .not_judged
            .values()
            .copied()
            .fold(0, u64::saturating_add);
        if !self.failures.is_empty() {
            TrialResult::Failed
        } else if self
            .doubts
            .iter()
            .any(|doubt| doubt.kind() != Some(ReasonKind::NoFailover))
        {
            TrialResult::Inconclusive
        } else if !self.doubts.is_empty() || self.worst.is_none() || missed >= self.runs {
            TrialResult::NotTested
        } else if !self.accepted.is_empty() {
            TrialResult::Accepted
        } else if self.harms.is_empty()
            && !self.worst.as_ref().is_some_and(FailoverFigures::shows_harm)
        {
            TrialResult::Ok
        } else {
            TrialResult::Harm
        }
    }

    /// Returns a phrase for each kind of harm.
    pub fn harm(&self) -> Vec<String> {
        let measured = self.worst.iter().flat_map(FailoverFigures::harms);
        measured
            .map(|harm| harm.to_string())
            .chain(self.harms.iter().filter_map(|harm| harm.summary.clone()))
            .collect()
    }

    pub fn findings(&self) -> impl Iterator<Item = &TestFinding> {
        self.failures
            .iter()
            .chain(&self.doubts)
            .chain(&self.accepted)
            .chain(&self.harms)
    }
}
