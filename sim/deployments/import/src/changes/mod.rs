//! Turns a recommended change into an edit of the owner's own files, and into steps that fit them.
//!
//! `settings`, `probe` and `proxy` propose edits of single lines, and `workloads` words those that the
//! owner makes by hand. `draft` imports the edited files again, and keeps an edit only if it has the
//! intended effect. `diff` prints the result. `platform` has the commands that deploy it.

mod diff;
mod draft;
mod platform;
mod probe;
mod proxy;
mod settings;
mod site;
mod workloads;

use itertools::Itertools;
use rebound_advice::change::Change;
use rebound_advice::remedy::Remedy;
use rebound_advice::steps::{
    ChangeSite, PendingRollout, RestartNeed, Runbook, TopologyChange, sentinel_majority,
};
use rebound_sim::scenario::Plan;

use crate::deployment::ImportedDeployment;
use crate::files::InfoOutput;
use crate::options::{DeploymentMode, HostPlacement, RolloutPace};
use crate::process::ContainerFacts;
use crate::report::SettingSource;
use crate::variation::Variation;
use draft::EditedInputs;
use settings::WantedSetting;

/// Returns the instructions for `change` alone. `plan` is a drill with the `earlier` changes, which
/// the owner has made and deployed by then.
pub fn runbook(
    deployment: &ImportedDeployment,
    change: &Remedy,
    earlier: &[&Remedy],
    plan: &Plan,
) -> Runbook {
    if deployment.platform.is_some() {
        return change.runbook(plan);
    }

    let mut draft = EditedInputs::new(deployment);
    for &made in earlier {
        draft.begin_change();
        edit(&mut draft, made, plan);
    }

    let mut site = site::describe(deployment, &draft, earlier, plan);
    make(deployment, &mut draft, change, plan, &mut site);
    if let (_, Some(pending)) = change.prepare(plan, &site) {
        site.platform = platform::steps(&draft, &site, &pending);
    }
    with_diff(change.runbook_at(plan, &site), &draft)
}

/// Returns the effect of `changes` on the options from which drills are generated.
pub fn variations_of(changes: &[Change]) -> Vec<Variation> {
    use TopologyChange::*;

    let mut variations = Vec::new();
    for change in changes {
        variations.extend(change.overrides().into_iter().map(Variation::Set));
        variations.push(match change.remedy.topology() {
            Some(ReadinessProbe) => Variation::Pace(RolloutPace::InSync),
            Some(FirstReplica) => Variation::Replicas(1),
            Some(SecondReplica) => Variation::Replicas(2),
            Some(FirstSentinels) => Variation::Mode(DeploymentMode::Sentinel),
            Some(SeparateHosts) => Variation::Placement(HostPlacement::SeparateHosts),
            Some(
                CloseProxySessions | PromptProxyRise | SavedRoles | SentinelMajority
                | PersistentVolume,
            )
            | None => continue,
        });
    }
    variations
}

/// The instructions for several changes that share one rollout.
pub struct CombinedChanges<'a> {
    deployment: &'a ImportedDeployment,
    draft: EditedInputs,
    pending: Option<PendingRollout>,
}

impl<'a> CombinedChanges<'a> {
    pub fn new(deployment: &'a ImportedDeployment) -> Self {
        CombinedChanges {
            deployment,
            draft: EditedInputs::new(deployment),
            pending: None,
        }
    }

    /// Returns the steps of the next change up to its edit, and whether that needs restarts. `plan` is
    /// a drill with those earlier changes that take effect without a restart.
    pub fn add(&mut self, change: &Remedy, plan: &Plan) -> (Runbook, bool) {
        if self.deployment.platform.is_some() {
            return (change.runbook(plan), false);
        }

        let mut site = site::describe(self.deployment, &self.draft, &[], plan);
        make(self.deployment, &mut self.draft, change, plan, &mut site);
        let (runbook, pending) = change.prepare(plan, &site);

        let needs_restarts = pending.as_ref().is_some_and(PendingRollout::has_restarts);
        if let Some(pending) = pending {
            self.pending.get_or_insert_default().merge(pending);
        }
        (with_diff(runbook, &self.draft), needs_restarts)
    }

    /// Returns the restarts and the last check, unless no change has steps for the servers. `skip_if`
    /// is a clause that says when the restarts are needless.
    pub fn rollout(&self, plan: &Plan, skip_if: Option<&str>) -> Option<Runbook> {
        let pending = self.pending.as_ref()?;
        let mut site = site::describe(self.deployment, &self.draft, &[], plan);
        site.platform = platform::steps(&self.draft, &site, pending);
        Some(pending.runbook(plan, &site, skip_if))
    }
}

/// Makes `change` in the `draft`, and adds its edit to `site`.
fn make(
    deployment: &ImportedDeployment,
    draft: &mut EditedInputs,
    change: &Remedy,
    plan: &Plan,
    site: &mut ChangeSite,
) {
    draft.begin_change();
    site.obstacle = workloads::obstacle(draft, change);

    let manual_edits = edit(draft, change, plan);
    site.restarts = restart_need(deployment, draft, change, plan);
    site.edit = describe_edit(draft, change, site.restarts, &manual_edits);
}

fn with_diff(mut runbook: Runbook, draft: &EditedInputs) -> Runbook {
    (runbook.diff, runbook.diff_command) = draft.diff().unzip();
    runbook
}

/// Returns the settings of which `change` consists.
fn wanted_settings(change: &Remedy, plan: &Plan) -> Vec<WantedSetting> {
    let service = plan.sentinel_service();
    if change.is_setting() {
        let service = change.is_for_sentinels().then_some(service);
        let values = change.values(plan).into_iter();
        values
            .map(|(name, value)| WantedSetting::new(name, value, service))
            .collect()
    } else if change.topology() == Some(TopologyChange::PersistentVolume) {
        vec![WantedSetting::new("appendonly", "yes".to_owned(), None)]
    } else if change.topology() == Some(TopologyChange::SentinelMajority) {
        let (_, quorum) = sentinel_majority(plan);
        vec![WantedSetting::new(
            "quorum",
            quorum.to_string(),
            Some(service),
        )]
    } else {
        Vec::new()
    }
}

/// Makes `change` in the `draft`, and returns a sentence for each place that the owner must edit.
fn edit(draft: &mut EditedInputs, change: &Remedy, plan: &Plan) -> Vec<String> {
    use TopologyChange::*;

    let mut sentences = Vec::new();
    if workloads::obstacle(draft, change).is_some() {
        return sentences;
    }
    for setting in wanted_settings(change, plan) {
        sentences.extend(setting.apply(draft));
    }
    let Some(topology) = change.topology() else {
        return sentences;
    };

    // The other changes take decisions that only the owner can make, such as a volume's size.
    let sentence = match topology {
        CloseProxySessions => proxy::close_sessions(draft),
        PromptProxyRise => proxy::lower_rise(draft),
        ReadinessProbe => probe::wait_for_replication(draft),
        SavedRoles => workloads::name_commands(draft),
        FirstReplica | SecondReplica => workloads::add_process(draft, false),
        SentinelMajority if plan.sentinels().count() < sentinel_majority(plan).0 => {
            workloads::add_process(draft, true)
        }
        PersistentVolume => workloads::add_volumes(draft),
        SentinelMajority | FirstSentinels | SeparateHosts => None,
    };
    sentences.extend(sentence);
    sentences
}

fn describe_edit(
    draft: &EditedInputs,
    change: &Remedy,
    restarts: RestartNeed,
    manual_edits: &[String],
) -> Option<String> {
    let mut sentences = Vec::new();
    let files = draft.changed_files().join(", ");
    if !files.is_empty() {
        sentences.push(format!("Apply the diff to {files} with the command below."));
    }
    sentences.extend(manual_edits.iter().unique().cloned());
    if sentences.is_empty() {
        return None;
    }

    // An input may be a template, or the very file in which a process has just saved the value.
    if change.is_setting() && restarts == RestartNeed::Nothing {
        sentences.push(
            "Skip a file in which a process has already saved the value, and never replace it, \
             because it holds the current roles. Make the same edit in any other copy."
                .to_owned(),
        );
    }
    Some(sentences.join(" "))
}

/// Returns the processes that get the edits of the `draft` only when they are replaced.
fn restart_need(
    deployment: &ImportedDeployment,
    draft: &EditedInputs,
    change: &Remedy,
    plan: &Plan,
) -> RestartNeed {
    let settings = wanted_settings(change, plan);
    let is_for_sentinels = settings.iter().any(WantedSetting::is_for_sentinels);
    let containers = draft.containers(is_for_sentinels).collect_vec();

    if containers.is_empty() {
        let has_arguments = deployment
            .server_infos
            .iter()
            .any(InfoOutput::lacks_config_file);
        return if is_for_sentinels {
            RestartNeed::Nothing
        } else if has_arguments {
            RestartNeed::Nodes
        } else if draft.processes(false).next().is_none() {
            RestartNeed::Unknown
        } else {
            RestartNeed::Nothing
        };
    }

    let is_saved = |setting: &WantedSetting| {
        let mut processes = draft.processes(is_for_sentinels);
        processes
            .all(|process| process.source_of(setting.name) == Some(SettingSource::WritableFile))
    };
    // After an edit of a manifest, the next deployment would replace the containers in its own order.
    let files = draft.changed_files().collect_vec();
    let spares_manifests = !files.is_empty()
        && containers
            .iter()
            .all(|facts| !files.contains(&&*facts.place.file));
    let runs_server = |facts: &&ContainerFacts| {
        draft
            .containers(false)
            .any(|server| server.host == facts.host)
    };

    if spares_manifests && settings.iter().all(is_saved) {
        RestartNeed::Nothing
    } else if containers.iter().any(runs_server) {
        RestartNeed::Nodes
    } else {
        RestartNeed::Sentinels
    }
}
