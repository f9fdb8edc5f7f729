//! Turns a recommended change into an edit of the owner's own files, and into steps that fit them.
//!
//! `settings`, `probe` and `proxy` propose edits of single lines. `draft` imports the edited files
//! again, and keeps an edit only if it has the intended effect. `diff` prints the result.

mod diff;
mod draft;
mod probe;
mod proxy;
mod settings;

use itertools::Itertools;
use rebound_batch::advice::server::{
    ChangeSite, RestartNeed, Runbook, ServerChange, TopologyChange, sentinel_majority,
};
use rebound_sim::scenario::Plan;

use crate::deployment::ImportedDeployment;
use crate::files::InfoOutput;
use crate::files::containers::path_below;
use crate::process::{ContainerFacts, DataStorage};
use crate::report::SettingSource;
use draft::EditedInputs;
use settings::WantedSetting;

/// Returns the instructions for `change`. `plan` is a drill with the `earlier` changes, whose diffs
/// the owner has applied by then.
pub fn runbook(
    deployment: &ImportedDeployment,
    change: ServerChange,
    earlier: &[ServerChange],
    plan: &Plan,
) -> Runbook {
    if deployment.platform.is_some() {
        return change.runbook(plan);
    }

    let mut draft = EditedInputs::new(deployment);
    for &made in earlier {
        edit(&mut draft, made, plan);
    }
    let mut site = site_of(deployment, &draft, earlier, plan);

    draft.begin_change();
    let manual_edits = edit(&mut draft, change, plan);
    site.diff = draft.diff();
    site.restarts = restart_need(deployment, &draft, change, plan);
    site.edit = describe_edit(&draft, change, site.restarts, &manual_edits);
    change.runbook_at(plan, &site)
}

/// Returns the settings of which `change` consists.
fn wanted_settings(change: ServerChange, plan: &Plan) -> Vec<WantedSetting> {
    let service = plan.sentinel_service();
    if let ServerChange::Setting(setting) = change {
        let service = setting.is_for_sentinels().then_some(service);
        let values = setting.values().into_iter();
        values
            .map(|(name, value)| WantedSetting::new(name, value, service))
            .collect()
    } else if change == ServerChange::Topology(TopologyChange::SentinelMajority) {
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
fn edit(draft: &mut EditedInputs, change: ServerChange, plan: &Plan) -> Vec<String> {
    use TopologyChange::*;

    let mut sentences = Vec::new();
    for setting in wanted_settings(change, plan) {
        sentences.extend(setting.apply(draft));
    }
    let ServerChange::Topology(topology) = change else {
        return sentences;
    };

    // The other changes take decisions that only the owner can make, such as a volume's size.
    let sentence = match topology {
        CloseProxySessions => proxy::close_sessions(draft),
        PromptProxyRise => proxy::lower_rise(draft),
        ReadinessProbe => probe::wait_for_replication(draft),
        SavedRoles => name_field(draft, false, "`command`", "`command`"),
        FirstReplica | SecondReplica => name_field(draft, false, "`spec.replicas`", "a copy"),
        SentinelMajority if plan.sentinels().count() < sentinel_majority(plan).0 => {
            name_field(draft, true, "`spec.replicas`", "a copy")
        }
        PersistentVolume => name_field(
            draft,
            false,
            "`volumeClaimTemplates` and `volumeMounts`",
            "`volumes`",
        ),
        SeparateHosts => name_field(
            draft,
            false,
            "`affinity.podAntiAffinity`",
            "`deploy.placement`",
        ),
        SentinelMajority | FirstSentinels | DirectReplicas | OwnAddresses => None,
    };
    sentences.extend(sentence);
    sentences
}

/// Names a field of the workloads that run the Sentinels or the servers, in Kubernetes and in Compose.
fn name_field(
    draft: &EditedInputs,
    of_sentinels: bool,
    in_pod: &str,
    in_compose: &str,
) -> Option<String> {
    let workloads = draft
        .containers(of_sentinels)
        .unique_by(|facts| &facts.workload)
        .collect_vec();
    let field = if workloads.first()?.is_pod {
        in_pod
    } else {
        in_compose
    };

    let mut places = workloads
        .iter()
        .map(|facts| format!("{} ({})", facts.workload, facts.place));
    Some(format!(
        "Use {field} of these for that: {}.",
        places.join(", ")
    ))
}

fn describe_edit(
    draft: &EditedInputs,
    change: ServerChange,
    restarts: RestartNeed,
    manual_edits: &[String],
) -> Option<String> {
    let mut sentences = Vec::new();
    let files = draft.changed_files().join(", ");
    if !files.is_empty() {
        sentences.push(format!("Apply the diff to {files}."));
    }
    sentences.extend(manual_edits.iter().unique().cloned());
    if sentences.is_empty() {
        return None;
    }

    // An input may be a template, or the very file in which a process has just saved the value.
    if matches!(change, ServerChange::Setting(_)) && restarts == RestartNeed::Nothing {
        sentences.push(
            "Skip a file in which a process has already saved the value, and never replace it, \
             because it holds the current roles. Make the same edit in any other copy."
                .to_owned(),
        );
    }
    Some(sentences.join(" "))
}

/// Returns whether `path` outlives its container. An `emptyDir`, or Docker's own file system, survives
/// the restart in a drill, but not a replacement.
fn is_on_volume(draft: &EditedInputs, facts: &ContainerFacts, path: &str) -> bool {
    let mounts = draft
        .spec_of(facts)
        .into_iter()
        .flat_map(|spec| &spec.mounts);
    mounts
        .filter(|mount| path_below(path, &mount.target).is_some())
        .max_by_key(|mount| mount.target.len())
        .is_some_and(|mount| mount.storage == DataStorage::Persistent)
}

/// Returns the container without `replicaof`, if a replacement discards the file with a saved role.
fn primary_after_replacement(draft: &EditedInputs) -> Option<String> {
    let loses_file = |facts: &ContainerFacts| {
        facts
            .config_file
            .as_ref()
            .is_some_and(|path| !is_on_volume(draft, facts, path))
    };
    if !draft.containers(false).any(loses_file) {
        return None;
    }

    let primaries = draft
        .processes(false)
        .filter(|process| !process.sets("replicaof"));
    let facts = primaries.exactly_one().ok()?.container.as_ref()?;
    Some(facts.host.clone())
}

/// Returns the facts that do not depend on the change itself.
fn site_of(
    deployment: &ImportedDeployment,
    draft: &EditedInputs,
    earlier: &[ServerChange],
    plan: &Plan,
) -> ChangeSite {
    let has_made = |change| earlier.contains(&ServerChange::Topology(change));
    let containers = draft.containers(false).collect_vec();
    let mut site = ChangeSite::of(plan);
    site.cli = probe::cli_of(deployment, draft);

    if let Some(first) = containers.first() {
        site.can_rewrite = containers.iter().any(|facts| !facts.resets_config);
        site.keeps_data = has_made(TopologyChange::PersistentVolume)
            || containers
                .iter()
                .all(|facts| is_on_volume(draft, facts, &facts.directory));
        site.configured_primary = site.configured_primary.or(primary_after_replacement(draft));
        site.replacement = if first.is_pod {
            "Before any edit, set `updateStrategy: OnDelete` in each StatefulSet, or the edit starts \
             a rollout in an unsafe order. Then restart a process with `kubectl delete pod`. A \
             Deployment restarts when its edit is applied, so apply that only at its restart step."
        } else {
            "You restart one container at a time, with `docker compose up -d --no-deps --build \
             --force-recreate SERVICE`. A plain `up` would replace all at once."
        };
    } else {
        let infos = &deployment.server_infos;
        site.can_rewrite = infos.is_empty() || !infos.iter().all(InfoOutput::lacks_config_file);
    }

    if has_made(TopologyChange::SavedRoles) {
        site.can_rewrite = true;
        site.configured_primary = None;
    }
    site
}

/// Returns the processes that get the edits of the `draft` only when they are replaced.
fn restart_need(
    deployment: &ImportedDeployment,
    draft: &EditedInputs,
    change: ServerChange,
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
