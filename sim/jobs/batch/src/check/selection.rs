//! Selection of the tasks that apply to the model or to real servers, with a reason for each file
//! that is left out.

use std::path::Path;
use std::sync::Arc;

use rebound_sim::scenario::{SCENARIO_EXTENSIONS, ServerExpectation};
use rebound_sim::valkey::Behaviour;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::RegressionCheckError;
use super::file::RegressionEntry;
use super::subject::CheckSubject;
use super::tasks::{
    PinnedTask, RegressionTask, RegressionTaskKind, ScenarioTasks, discover_kept_seeds,
    is_unrelated_file,
};
use crate::error::Error;
use crate::{files, saved_seed};

/// A scenario whose expectations were not checked, or a regression file with seeds that were not.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SkippedFile {
    /// The file's path.
    pub file: String,
    /// Why it was skipped.
    pub reason: String,
    /// True if kept seeds were skipped.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_seeds: bool,
    /// True if the check can pass all the same: the file is no scenario, it was saved for a seed that
    /// nobody has kept, or its expectation says `skip`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_excused: bool,
}

/// The work that applies to the software under test. Its plans have the overrides and the programs.
#[derive(Default)]
pub(super) struct TaskSelection {
    pub pinned: Vec<PinnedTask>,
    pub expectations: Vec<RegressionTask>,
    pub skipped: Vec<SkippedFile>,
}

impl TaskSelection {
    /// Selects the tasks that `subject` can run.
    pub fn new(
        pinned: Vec<PinnedTask>,
        scenarios: &[ScenarioTasks],
        subject: &CheckSubject,
    ) -> Result<TaskSelection, Error> {
        let mut selection = TaskSelection::default();
        for mut entry in pinned {
            if let Some(reason) = subject.obstacle(&entry.task.plan) {
                selection.skip_seeds(&entry.task.plan.path, reason);
            } else {
                entry.task.plan = subject.apply(&entry.task.plan)?;
                selection.pinned.push(entry);
            }
        }

        for ScenarioTasks { plan, expectations } in scenarios {
            let applicable = match (subject.obstacle(plan), subject.servers) {
                _ if expectations.is_empty() => continue,
                (Some(reason), _) => Err(reason),
                (None, Some(servers)) => for_servers(expectations, servers),
                (None, None) => for_model(expectations),
            };
            match applicable {
                Ok(mut tasks) => {
                    let plan = subject.apply(plan)?;
                    for task in &mut tasks {
                        task.plan = Arc::clone(&plan);
                    }
                    selection.expectations.extend(tasks);
                }
                Err(reason) => selection.skip(&plan.path, reason),
            }

            let own = subject
                .servers
                .and_then(|servers| expectation_of(expectations, servers));
            if own.is_some_and(|(_, expectation)| expectation.skip) {
                selection.excuse(&plan.path);
            }
        }
        Ok(selection)
    }

    /// Lists `file` as skipped, once for each reason.
    pub fn skip(&mut self, file: &str, reason: String) {
        let is_same = |known: &SkippedFile| known.file == file && known.reason == reason;
        if !self.skipped.iter().any(is_same) {
            self.skipped.push(SkippedFile {
                file: file.to_owned(),
                reason,
                has_seeds: false,
                is_excused: false,
            });
        }
    }

    fn excuse(&mut self, file: &str) {
        for skipped in &mut self.skipped {
            skipped.is_excused |= skipped.file == file && !skipped.has_seeds;
        }
    }

    fn skip_seeds(&mut self, file: &str, reason: String) {
        let known = self.skipped.len();
        self.skip(file, reason);
        if let Some(skipped) = self.skipped.get_mut(known) {
            skipped.has_seeds = true;
        }
    }

    /// Adds the seeds that need no real software to a check that has some. A folder with both kinds
    /// of seed could otherwise never be checked as a whole.
    pub(crate) fn add_seeds_of_model(
        &mut self,
        folder: &Path,
        entries: &[RegressionEntry],
        subject: &CheckSubject,
    ) -> Result<(), RegressionCheckError> {
        let mut kept = discover_kept_seeds(folder, entries, subject)?;
        kept.retain(|pinned| !entries[pinned.entry].has_real_software());
        self.pinned.extend(kept);
        Ok(())
    }

    /// Lists the regression file if it has entries of the selected scenarios that do not run.
    pub(crate) fn skip_other_entries(
        &mut self,
        file: &Path,
        entries: &[RegressionEntry],
        subject: &CheckSubject,
    ) {
        let path = file.to_string_lossy();
        if !subject.overrides.is_empty() && file.exists() {
            self.skip_seeds(
                &path,
                "regression seeds have their own settings; --retest runs them with --set"
                    .to_owned(),
            );
        }

        let folder = file.parent().unwrap_or(file);
        for (index, entry) in entries.iter().enumerate() {
            let mut named = subject.scenarios.iter();
            let is_selected = subject.scenarios.is_empty()
                || named.any(|scenario| entry.has_scenario(folder, scenario));
            let is_pinned = self.pinned.iter().any(|pinned| pinned.entry == index);
            let is_running = is_pinned || entry.applies_to(subject);
            if !is_selected || is_running {
                continue;
            }

            let reason = match &*entry.required_options().join(" ") {
                "" => "regression seeds of the model, which run without --server and programs, or with --retest"
                    .to_owned(),
                options => format!("regression seeds that run with exactly {options}"),
            };
            self.skip_seeds(&path, reason);
        }
    }

    /// Lists the scenarios that have no task, and no other reason for that.
    pub(crate) fn skip_scenarios_without_tasks(&mut self, scenarios: &[ScenarioTasks]) {
        for ScenarioTasks { plan, expectations } in scenarios {
            let is_own = |path: &str| files::are_same(path.as_ref(), plan.path.as_ref());
            let is_reported = !expectations.is_empty()
                || self
                    .pinned
                    .iter()
                    .any(|pinned| is_own(&pinned.task.plan.path))
                || self.skipped.iter().any(|skipped| skipped.file == plan.path);
            if !is_reported {
                let reason = r#"no expectation, and no kept seed that applies; add "expect": [{"verdict": "clean"}]"#;
                self.skip(&plan.path, reason.to_owned());
                if saved_seed::read(plan).is_some() {
                    self.excuse(&plan.path);
                }
            }
        }
    }

    /// Lists the YAML files in `folder` that were taken for those of other tools.
    pub(crate) fn skip_unrelated_files(&mut self, folder: &Path) -> Result<(), Error> {
        for path in files::list(folder, &SCENARIO_EXTENSIONS)? {
            if is_unrelated_file(&path) {
                let file = path.to_string_lossy();
                self.skip(&file, "not a scenario".to_owned());
                self.excuse(&file);
            }
        }
        Ok(())
    }

    /// Returns the tasks in the order of the report.
    pub fn tasks(&self) -> impl Iterator<Item = &RegressionTask> {
        self.pinned
            .iter()
            .map(|pinned| &pinned.task)
            .chain(&self.expectations)
    }
}

/// Returns the first expectation that names the release of `servers`.
pub(super) fn expectation_of<'t>(
    tasks: &'t [RegressionTask],
    servers: &Behaviour,
) -> Option<(&'t RegressionTask, &'t ServerExpectation)> {
    let builds = servers.binaries()?.builds();
    tasks.iter().find_map(|task| {
        let entry = task.server_expectation()?;
        entry.applies_to(builds.first()?).then_some((task, entry))
    })
}

fn for_model(tasks: &[RegressionTask]) -> Result<Vec<RegressionTask>, String> {
    let modelled = tasks
        .iter()
        .filter(|task| task.server_expectation().is_none());
    let modelled: Vec<RegressionTask> = modelled.cloned().collect();
    if modelled.is_empty() {
        return Err("all expectations are about real servers; pass --server PATH".to_owned());
    }
    Ok(modelled)
}

/// Returns the release among the expectations that stands for `servers`: their own, or else the nearest
/// patch of their family. An earlier patch comes first, since a later one can have a fix that they lack.
fn nearest_named_patch(tasks: &[RegressionTask], servers: &Behaviour) -> &'static Behaviour {
    let own = servers.plain_release();
    let named = tasks.iter().filter(|task| {
        let RegressionTaskKind::Expectation(index, _) = task.what else {
            return false;
        };
        task.plan.document.expect[index].versions.is_some()
    });
    let patches = named
        .map(|task| task.version)
        .filter(|version| version.base == own.base && *version == version.plain_release());

    let (earlier, later): (Vec<_>, Vec<_>) =
        patches.partition(|patch| patch.release <= own.release);
    let latest_earlier = earlier.into_iter().max_by_key(|patch| patch.release);
    let earliest_later = later.into_iter().min_by_key(|patch| patch.release);
    latest_earlier.or(earliest_later).unwrap_or(own)
}

fn for_servers(
    tasks: &[RegressionTask],
    servers: &'static Behaviour,
) -> Result<Vec<RegressionTask>, String> {
    let retarget = |task: &RegressionTask| RegressionTask {
        version: servers,
        ..task.clone()
    };
    match expectation_of(tasks, servers) {
        Some((_, entry)) if entry.skip => return Err(entry.reason.clone()),
        Some((task, _)) => return Ok(vec![retarget(task)]),
        None => {}
    }
    let nearest = nearest_named_patch(tasks, servers).name;
    let applies = |task: &&RegressionTask| {
        let RegressionTaskKind::Expectation(index, _) = task.what else {
            return false;
        };
        let is_for_any = task.plan.document.expect[index].versions.is_none();
        task.server_expectation().is_none() && (is_for_any || task.version.name == nearest)
    };
    let general: Vec<RegressionTask> = tasks.iter().filter(applies).map(retarget).collect();
    if general.is_empty() {
        return Err(format!(
            "no expectation names this server or {nearest}, the nearest modelled version"
        ));
    }
    Ok(general)
}
