//! Detection of kept seeds that no longer run the version that their scenario names.

use std::path::Path;
use std::sync::Arc;

use derive_more::Display;
use rebound_sim::scenario::{shell_path, shell_word};
use rebound_sim::valkey::{Behaviour, with_patch};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::file::RegressionEntry;
use super::tasks::{PinnedTask, RegressionTaskKind};
use crate::run_spec::RunSpec;

/// A kept seed that runs another version than its scenario now names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, Display)]
#[serde(deny_unknown_fields)]
#[display(
    "kept seed {seed} runs version {version}, but {scenario} now names {scenario_version}; \
     keep it for that version with `{command}`"
)]
pub struct KeptVersionWarning {
    /// The scenario's path.
    pub scenario: String,
    /// The seed, as a decimal string.
    pub seed: String,
    /// The version that the seed runs.
    #[serde(rename = "behaviour")]
    pub version: String,
    /// The version that the scenario names.
    #[serde(rename = "scenario_behaviour")]
    pub scenario_version: String,
    /// The command that keeps the seed under the scenario's version too.
    pub command: String,
}

/// Returns the warnings about `tasks`, which belong to the `entries` of the file in `folder`.
pub(super) fn warnings(
    folder: &Path,
    entries: &[RegressionEntry],
    tasks: &[PinnedTask],
) -> Vec<KeptVersionWarning> {
    tasks
        .iter()
        .filter_map(|pinned| warning(folder, entries, pinned))
        .collect()
}

fn warning(
    folder: &Path,
    entries: &[RegressionEntry],
    pinned: &PinnedTask,
) -> Option<KeptVersionWarning> {
    let entry = &entries[pinned.entry];
    let plan = &pinned.task.plan;
    let kept = pinned.task.version;
    let RegressionTaskKind::Seed(seed, _) = pinned.task.what else {
        return None;
    };
    if kept.binaries().is_some() || kept.name == plan.version.name {
        return None;
    }

    // A scenario that names only a line, or no version, has not changed if a release has appeared.
    let follows_releases = plan
        .document
        .version_name()
        .is_none_or(|written| kept.name == with_patch(written, kept.plain_release().name));
    if follows_releases
        && kept.remedies == plan.version.remedies
        && entry.scenario_version.is_none()
    {
        return None;
    }

    // The difference is deliberate if it was there when the seed was kept, or if the scenario has
    // an expectation about that version or its line.
    let was_chosen = entry.scenario_version.as_deref().is_some_and(|chosen| {
        chosen == plan.version.name || Some(chosen) == plan.document.version_name()
    });
    let mut expected = plan
        .expect
        .iter()
        .flat_map(|expectation| &expectation.versions);
    let is_its_line = |version: &Behaviour| {
        version.release == kept.newest_patch().release && version.remedies == kept.remedies
    };
    if was_chosen || expected.any(|version| version.name == kept.name || is_its_line(version)) {
        return None;
    }

    // Nothing goes untested if another entry runs this seed on the scenario's version.
    let current = RunSpec::new(Arc::clone(plan), plan.version, seed);
    let options = entry.required_options();
    if entries
        .iter()
        .any(|other| other.pins(folder, &current) && other.required_options() == options)
    {
        return None;
    }

    let mut command = vec![format!(
        "rebound check {} --scenarios {} --keep --seed {seed}",
        shell_path(&plan.path),
        shell_path(&folder.to_string_lossy())
    )];
    command.extend(
        entry
            .set
            .iter()
            .map(|change| format!("--set {}", shell_word(change))),
    );
    command.extend(options);

    Some(KeptVersionWarning {
        scenario: plan.path.clone(),
        seed: seed.to_string(),
        version: kept.name.to_owned(),
        scenario_version: plan.version.name.to_owned(),
        command: command.join(" "),
    })
}
