//! The facts about the owner's containers and files that no single change depends on.

use std::collections::BTreeMap;

use itertools::Itertools;
use rebound_advice::remedy::Remedy;
use rebound_advice::steps::{ChangeSite, CommandRename, ModuleArguments, TopologyChange};
use rebound_sim::scenario::Plan;

use super::draft::EditedInputs;
use super::probe;
use crate::deployment::ImportedDeployment;
use crate::files::InfoOutput;
use crate::files::containers::path_below;
use crate::process::{ContainerFacts, ProcessConfig, VolumeLifetime};
use crate::report::SettingSource;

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
        .is_some_and(|mount| mount.storage == VolumeLifetime::Persistent)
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

fn module_arguments(draft: &EditedInputs, process: &ProcessConfig) -> ModuleArguments {
    let mut directives = process.directives.iter();
    let has_own = directives.any(|directive| {
        directive.is("loadmodule") && directive.source == Some(SettingSource::Argument)
    });
    let Some((facts, spec)) = draft.container_of(process) else {
        return ModuleArguments::Unknown;
    };

    if has_own || spec.adds_modules() {
        ModuleArguments::Present
    } else if facts.is_uncertain || spec.image.has_modules() || !spec.image.has_known_entry_point()
    {
        ModuleArguments::Unknown
    } else {
        ModuleArguments::Absent
    }
}

fn renamed_commands(draft: &EditedInputs) -> BTreeMap<String, CommandRename> {
    let mut renamed = BTreeMap::new();
    for directive in draft.processes(false).flat_map(|node| &node.directives) {
        if directive.is("rename-command")
            && let [old, new] = &directive.arguments[..]
            && !old.eq_ignore_ascii_case(new)
        {
            let rename = if new.is_empty() {
                CommandRename::Disabled
            } else {
                CommandRename::Renamed
            };
            let worst = renamed.entry(old.to_ascii_uppercase()).or_insert(rename);
            *worst = rename.max(*worst);
        }
    }
    renamed
}

/// Describes the deployment that runs with the `deployed` changes.
pub(crate) fn describe(
    deployment: &ImportedDeployment,
    draft: &EditedInputs,
    deployed: &[&Remedy],
    plan: &Plan,
) -> ChangeSite {
    let has_made = |change| {
        deployed
            .iter()
            .any(|remedy| remedy.topology() == Some(change))
    };
    let containers = draft.containers(false).collect_vec();
    let mut site = ChangeSite::of(plan);
    site.cli = probe::cli_of(deployment, draft);
    site.renamed_commands = renamed_commands(draft);

    if containers.is_empty() {
        let infos = &deployment.server_infos;
        site.can_rewrite = infos.is_empty() || !infos.iter().all(InfoOutput::lacks_config_file);
    } else {
        site.can_rewrite = containers.iter().any(|facts| !facts.resets_config);
        site.keeps_data = has_made(TopologyChange::PersistentVolume)
            || containers
                .iter()
                .all(|facts| is_on_volume(draft, facts, &facts.directory));
        site.configured_primary = site.configured_primary.or(primary_after_replacement(draft));

        let modules = draft
            .processes(false)
            .map(|process| module_arguments(draft, process));
        site.modules = modules.max().unwrap_or(ModuleArguments::Unknown);
    }

    let sentinels = draft.containers(true).collect_vec();
    if !sentinels.is_empty() {
        let mut pairs = sentinels.iter().cartesian_product(&containers);
        site.has_sidecar_sentinels = Some(pairs.any(|(sentinel, node)| sentinel.host == node.host));
    }

    if has_made(TopologyChange::SavedRoles) {
        site.can_rewrite = true;
        site.configured_primary = None;
        // Its start script removes the saved modules.
        site.modules = ModuleArguments::Absent;
    }
    site
}
