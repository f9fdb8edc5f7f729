//! Starts the user's files on a real server, which shows the mistakes that no scenario can have.

use itertools::Itertools;
use rebound_import::own_start::{StartableDeployment, describe};
use rebound_import::variation::AssumedSubject;
use rebound_sim::real::own_start::{OwnStartResult, StartStage};
use rebound_sim::real::{ServerBuild, launcher_for};
use rebound_sim::valkey::Behaviour;
use rebound_trial::judge::TrialResult;
use schemars::JsonSchema;
use serde::Serialize;

use crate::outcome::DrillOutcome;
use crate::preparation::DrillPreparation;
use crate::rehearsal::Rehearsal;

/// The result of starting each process from its own settings, at its own address.
#[derive(Clone, Serialize, JsonSchema)]
pub struct FileStart {
    /// Whether the deployment has worked.
    pub result: FileStartResult,
    /// The same as a sentence.
    pub summary: String,
    /// The reply or the log line that shows a failure, as sentences.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub evidence: Option<String>,
    /// The parts of the settings that were left out or changed, because they would reach outside the
    /// simulation.
    pub replaced: Vec<String>,
}

/// Whether a deployment works as its files describe it.
#[derive(Copy, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum FileStartResult {
    /// It became healthy, and was so again after each fault.
    Passed,
    /// It did not.
    Failed,
    /// It did not, but that may follow from a fact that the inputs leave open, or the simulation failed.
    Inconclusive,
    /// There is no fitting server, or the files are not enough.
    NotStarted,
}

impl FileStart {
    /// Starts the deployment, if it can. Returns `None` if that could show nothing new.
    pub fn run(rehearsal: &Rehearsal<'_>, prepared: &DrillPreparation) -> Option<FileStart> {
        let notes = &prepared.notes;
        if rehearsal.options.has_scripts {
            return None;
        }

        let plan = &prepared.plan;
        let mut deployment = match describe(rehearsal.deployment, plan, rehearsal.options, notes) {
            Ok(deployment) => deployment?,
            Err(obstacle) => return Some(Self::not_started(&obstacle.to_string())),
        };

        let mut subjects = notes
            .assumptions
            .iter()
            .map(|assumption| assumption.subject);
        let is_version_assumed = subjects.contains(&Some(AssumedSubject::Version));
        let is_chosen = rehearsal.settings.servers.is_some();
        let server = match rehearsal.real_servers() {
            Some(server) if is_chosen || is_version_assumed || is_of_line(server, plan.version) => {
                server
            }
            Some(_) | None => {
                let wanted = if is_version_assumed {
                    "valkey-server".to_owned()
                } else {
                    format!("server of version {}", plan.version.name)
                };
                let why = format!("PATH has no {wanted}. Install one, or pass it with --server");
                return Some(Self::not_started(&why));
            }
        };

        let result = launcher_for(server)
            .transpose()?
            .and_then(|launcher| launcher.start_own(&deployment.start));
        Some(match result {
            Ok(OwnStartResult::Passed(last)) => Self::passed(last, server, deployment),
            Ok(OwnStartResult::Failed { stage, evidence }) => {
                if stage == StartStage::Launch && is_version_assumed && !is_chosen {
                    deployment.doubt =
                        Some("your servers have another version (--from)".to_owned());
                }
                Self::failed(stage, &evidence, server, deployment)
            }
            Err(error) => FileStart {
                result: FileStartResult::Inconclusive,
                summary: format!("The start of the files has no result, because {error}."),
                evidence: None,
                replaced: Vec::new(),
            },
        })
    }

    fn not_started(why: &str) -> FileStart {
        FileStart {
            result: FileStartResult::NotStarted,
            summary: format!("The files were not started, because {why}."),
            evidence: None,
            replaced: Vec::new(),
        }
    }

    fn passed(last: StartStage, server: &Behaviour, deployment: StartableDeployment) -> FileStart {
        let faults = if last == StartStage::Failback {
            "a crash and a planned failover"
        } else {
            "a restart"
        };
        FileStart {
            result: FileStartResult::Passed,
            summary: format!(
                "The files started on {}, and were healthy after {faults}.",
                server.name
            ),
            evidence: None,
            replaced: deployment.replaced.into_iter().collect(),
        }
    }

    fn failed(
        stage: StartStage,
        evidence: &str,
        server: &Behaviour,
        deployment: StartableDeployment,
    ) -> FileStart {
        let summary = match stage {
            StartStage::Launch => "A process refuses one of its settings.",
            StartStage::Health => "Started from its files, the deployment does not become healthy.",
            StartStage::Crash => "Started from its files, the deployment does not fail over.",
            StartStage::Return => "The deployment is not healthy after its primary has restarted.",
            StartStage::Failback => "The deployment is not healthy after a failback.",
        };

        let mut evidence = format!("{evidence} This ran on {}.", server.name);
        let mut result = FileStartResult::Failed;
        if let Some(doubt) = &deployment.doubt {
            result = FileStartResult::Inconclusive;
            evidence += &format!(" It may work if {doubt}.");
        }

        FileStart {
            result,
            summary: summary.to_owned(),
            evidence: Some(evidence),
            replaced: deployment.replaced.into_iter().collect(),
        }
    }

    /// Takes the firm answer from each row that passes, if the deployment has not worked.
    pub fn doubt_passes(&self, rows: &mut [DrillOutcome]) {
        if self.evidence.is_none() {
            return;
        }
        for row in rows {
            if matches!(row.result(), Some(TrialResult::Ok | TrialResult::Harm)) {
                row.doubt("The drill begins with a working deployment, unlike the files.");
            }
        }
    }

    /// Names what was replaced, as a sentence.
    pub fn describe_replaced(&self) -> Option<String> {
        if self.replaced.is_empty() {
            return None;
        }
        let parts = self.replaced.join(", ");
        Some(format!(
            "The start of the files replaced or left out: {parts}."
        ))
    }
}

/// Returns whether real servers are of the same product, major and minor number as `version`.
fn is_of_line(servers: &Behaviour, version: &Behaviour) -> bool {
    let builds = servers.binaries().map(|binaries| binaries.builds());
    let mut models = builds.iter().flatten().map(ServerBuild::nearest_model);
    models.any(|model| model.newest_patch().name == version.newest_patch().name)
}
