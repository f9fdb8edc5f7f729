//! The report of an audit.

use std::collections::BTreeMap;
use std::path::Path;

use rebound_batch::stored::RealJob;
use rebound_pool::files;
use rebound_pool::files::FileError;
use rebound_pool::seeds::Seeds;
use rebound_sim::results::{CheckId, SweepSeedCoverage};
use rebound_sim::scenario::shell_path;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::coverage::SourceFileCoverage;
use super::evidence::{AuditEvidence, SeedComparison};
use super::state::{AuditCheckpointState, AuditDirection, SymptomTally};
use super::suspects::OpenSuspect;
use super::test_suite::SuiteCoverage;

/// The verdict of an audit.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum AuditVerdict {
    /// The audit spent its budget without finding a regression.
    NothingFound,
    /// The build is worse than the baseline or, without one, breaks a guarantee.
    Worse,
    /// No regression was found, but the audit was stopped, or most of its runs failed.
    Inconclusive,
}

/// The result of an audit: `rebound audit --format json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AuditReport {
    /// Always `rebound.audit/1`.
    pub schema: String,
    /// The model's version.
    pub model: String,
    /// The audited build, by version and hash.
    pub server: String,
    /// The baseline build, if there is one.
    pub baseline: Option<String>,
    /// The seeds. An audit that has only a time limit reports those that it finished.
    pub seeds: SweepSeedCoverage,
    /// The verdict.
    pub verdict: AuditVerdict,
    /// The confirmed ways in which the build is worse, the most serious first.
    pub regressions: Vec<AuditFinding>,
    /// The confirmed ways in which the baseline is worse. Their evidence is of the baseline.
    pub improvements: Vec<AuditFinding>,
    /// Broken guarantees, run errors and failures to recover of only the audited build, in too
    /// few seeds to rule out chance.
    pub unconfirmed: Vec<AuditFinding>,
    /// Without a baseline: broken guarantees that look like known hazards.
    pub known: Vec<AuditFinding>,
    /// The runs of the audited build with a finding that faults can cause, by check.
    pub expected: BTreeMap<String, u64>,
    /// The extent of the audit.
    pub coverage: AuditCoverage,
    /// `true` if a signal ended the audit. Missing otherwise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub interrupted: bool,
    /// Without a regression: the symptoms that the audit was still examining when it was stopped, the
    /// most serious first. Missing if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub suspects: Vec<OpenSuspect>,
    /// The guarantees that the audited build broke after the baseline had failed in another way, each
    /// with that failure. Missing if there are none.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub masked: BTreeMap<String, String>,
    /// The commands that the builds answered or replicated differently after the same inputs, each with its first
    /// example. They do not affect the verdict. Missing if there are none.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub changed_replies: BTreeMap<String, String>,
}

impl AuditReport {
    /// The value of [`AuditReport::schema`].
    pub const SCHEMA: &str = RealJob::Audit.report_schema();

    /// Writes the scenario of each finding to `folder`, and gives the finding its replay command.
    /// Without a finding, the folder is not created.
    ///
    /// # Errors
    /// If a file cannot be written.
    pub fn save_scenarios(&mut self, folder: &Path) -> Result<(), FileError> {
        let lists = [
            &mut self.regressions,
            &mut self.unconfirmed,
            &mut self.known,
            &mut self.improvements,
        ];
        for finding in lists
            .into_iter()
            .flatten()
            .filter(|finding| finding.evidence.suite_command.is_none())
        {
            let evidence = &finding.evidence;
            let path = folder.join(evidence.file_name());
            files::prepare_folder(folder)?;
            files::write(&path, evidence.text().as_bytes())?;

            let file = path.to_string_lossy().into_owned();
            let seed = &evidence.run_seed;
            let options = &evidence.options;
            let scenario = shell_path(&file);
            finding.replay = Some(format!("rebound replay {scenario} --seed {seed} {options}"));
            finding.file = Some(file);
        }
        Ok(())
    }
}

/// A symptom that one build has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AuditFinding {
    /// A check, a check with its cause, or one of `run-error`, `lost-writes`, `failed-step`,
    /// `failed-test`, `missing-reply`, `full-resyncs`, `write-outage` and `read-outage`.
    pub symptom: String,
    /// The check, if the symptom is a finding.
    pub check: Option<CheckId>,
    /// `true` if a correct server never has the symptom, whatever the faults and commands.
    pub breaks_guarantee: bool,
    /// The heading of the hazard on the findings page that it looks like.
    pub known_as: Option<String>,
    /// The seeds of the audit in which the builds differed in this symptom.
    pub seeds: SeedComparison,
    /// A run that shows it.
    pub evidence: AuditEvidence,
    /// The file of that run's scenario, if it was saved.
    pub file: Option<String>,
    /// The command that replays that run, if its scenario was saved.
    pub replay: Option<String>,
}

/// The extent of an audit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AuditCoverage {
    /// The runs on each build, without those that confirm a difference or shrink its scenario.
    pub runs: u64,
    /// Those runs by kind of deployment: `standalone`, `cluster` or `sentinel`.
    pub deployments: BTreeMap<String, u64>,
    /// The runs that have no result on some build.
    pub errors: u64,
    /// The replies that both builds gave after the same inputs. Missing without a baseline.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compared_replies: Option<u64>,
    /// The replicated commands that were equal in both builds. Missing without a baseline.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compared_replicated: Option<u64>,
    /// The runs that reached no changed line, and did not execute on the baseline. Missing if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub skipped_baselines: Option<u64>,
    /// The runs that were added to the corpus. Missing without one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kept_runs: Option<u64>,
    /// The user's test suite, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suite: Option<SuiteCoverage>,
    /// For each cause that needs a settled cluster or a restart, the runs that were judged for it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub judged_runs: BTreeMap<String, u64>,
    /// The reason why the first run without a result has none.
    pub first_error: Option<String>,
    /// The library scenarios that the baseline, or the only build, cannot run.
    pub skipped_scenarios: Vec<String>,
    /// The number of write commands that the server has. Zero if no workload ran.
    pub write_commands: u64,
    /// The write commands that no workload sent successfully.
    pub unsent_commands: Vec<String>,
    /// The lines that the patch changes, by file.
    pub changed_lines: Vec<SourceFileCoverage>,
    /// The source files that were watched whole.
    pub files: Vec<SourceFileCoverage>,
    /// The settings and commands that were drawn more often, because the baseline lacks them.
    /// Missing if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub preferred_inputs: Vec<String>,
    /// The commands that were not drawn, because both builds hang in them. Missing if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hanging_inputs: Vec<String>,
}

impl AuditCheckpointState {
    /// Returns the report. `complete` says whether the audit has spent its budget.
    pub(crate) fn report(&self, model: &str, complete: bool) -> AuditReport {
        let mut whole = self.clone();
        if let Some(suite) = &self.suite {
            // The suite's examples come first, because they name a test.
            let searched = std::mem::replace(&mut whole.tally, suite.tally.clone());
            whole.tally.append(searched);
        }
        whole.report_tally(model, complete)
    }

    fn report_tally(&self, model: &str, complete: bool) -> AuditReport {
        let worse = AuditDirection::Worse;
        let better = AuditDirection::Better;
        let tally = &self.tally;
        let regressions = self.findings_in_direction(worse, |symptom| self.is_regression(symptom));

        // Finding nothing means something only if most runs had a result, or if a sound test suite
        // was all that ran.
        let most_runs_judged = 2 * tally.errors < tally.runs;
        let only_suite_judged = tally.runs == 0
            && self
                .suite
                .iter()
                .any(|suite| suite.coverage.doubt.is_none());
        let verdict = if !regressions.is_empty() {
            AuditVerdict::Worse
        } else if complete && (most_runs_judged || only_suite_judged) {
            AuditVerdict::NothingFound
        } else {
            AuditVerdict::Inconclusive
        };

        // An unbounded audit reports the seeds that it has finished.
        let seeds = if self.seeds.0 == (0..u64::MAX) {
            &Seeds(0..self.finished)
        } else {
            &self.seeds
        };

        AuditReport {
            schema: AuditReport::SCHEMA.to_owned(),
            model: model.to_owned(),
            server: self.server.clone(),
            baseline: self.baseline.clone(),
            seeds: seeds.to_coverage(self.finished),
            verdict,
            regressions,
            improvements: self
                .findings_in_direction(better, |symptom| symptom.is_confirmed(better)),
            unconfirmed: self.findings_in_direction(worse, |symptom| {
                // One-sided means that no seed had the symptom on the baseline alone.
                let is_one_sided = symptom.comparison(worse, 0).disagree == 0;
                (symptom.is_severe() || symptom.repeatedly_fails_to_recover())
                    && is_one_sided
                    && !symptom.is_confirmed(worse)
            }),
            known: self.findings_in_direction(worse, |symptom| {
                self.baseline.is_none() && symptom.hazard.is_some()
            }),
            expected: tally.expected.clone(),
            coverage: self.coverage(),
            interrupted: false,
            suspects: Vec::new(),
            masked: tally.masked.clone(),
            changed_replies: tally.changed_replies.clone(),
        }
    }

    fn findings_in_direction(
        &self,
        direction: AuditDirection,
        is_wanted: impl Fn(&SymptomTally) -> bool,
    ) -> Vec<AuditFinding> {
        let symptoms = self
            .tally
            .symptoms
            .values()
            .filter(|symptom| is_wanted(symptom));
        let finding = |symptom: &SymptomTally| {
            Some(AuditFinding {
                symptom: symptom.name.clone(),
                check: symptom.check,
                breaks_guarantee: symptom.is_guarantee,
                known_as: symptom.hazard.clone(),
                seeds: symptom.comparison(direction, self.finished),
                evidence: symptom.evidence.get(&direction)?.clone(),
                file: None,
                replay: symptom.evidence.get(&direction)?.suite_command.clone(),
            })
        };
        symptoms.filter_map(finding).collect()
    }

    fn coverage(&self) -> AuditCoverage {
        let tally = &self.tally;
        let files = |changed| {
            let files = self.watched.iter().filter(|file| file.changed == changed);
            files
                .map(|file| file.summarize(&tally.reached_lines))
                .collect()
        };
        let unsent = tally.write_commands.iter().filter(|(_, sent)| !**sent);
        AuditCoverage {
            runs: tally.runs,
            deployments: tally.deployments.clone(),
            errors: tally.errors,
            compared_replies: tally.compared_replies,
            compared_replicated: tally.compared_replicated,
            skipped_baselines: tally.skipped_baselines,
            kept_runs: tally.kept_runs,
            suite: self.suite.as_ref().map(|suite| suite.coverage.clone()),
            judged_runs: tally.judged_runs.clone(),
            first_error: tally.first_error.clone(),
            skipped_scenarios: tally.skipped.iter().cloned().collect(),
            write_commands: tally.write_commands.len() as u64,
            unsent_commands: unsent.map(|(command, _)| command.clone()).collect(),
            changed_lines: files(true),
            files: files(false),
            hanging_inputs: self.hanging_inputs.clone(),
            preferred_inputs: self.preferred_inputs.clone(),
        }
    }
}
