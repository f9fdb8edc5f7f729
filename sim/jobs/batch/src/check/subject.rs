//! The software that `rebound check` tests: the model, real servers and programs.

use std::collections::BTreeSet;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rebound_sim::results::Owner;
use rebound_sim::scenario::programs::{ALL_CLIENTS, OPERATOR};
use rebound_sim::scenario::{Action, Plan, ScenarioOverride, parse, quoted};
use rebound_sim::valkey::Behaviour;

use super::kept_tests::{KeptTestFinder, RepeatableTest};
use super::tasks::RegressionTask;
use crate::error::Error;

/// A function that adds the command line's programs to a scenario.
#[derive(Clone)]
pub struct ProgramAttacher(pub Arc<AttachPrograms>);

type AttachPrograms = dyn Fn(Arc<Plan>) -> Result<Arc<Plan>, Error> + Send + Sync;

impl fmt::Debug for ProgramAttacher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ProgramAttacher")
    }
}

/// The software under test. It comes from the caller, because no file may name a command.
#[derive(Clone, Debug, Default)]
pub struct CheckSubject {
    /// The real servers, or `None` for the model.
    pub servers: Option<&'static Behaviour>,
    /// The changes to every scenario.
    pub overrides: Vec<ScenarioOverride>,
    /// The client groups that run programs.
    pub program_groups: BTreeSet<String>,
    /// Adds those programs to a scenario that has their groups.
    pub attach_programs: Option<ProgramAttacher>,
    /// Repeats the failovers that `test` has saved for those programs.
    pub find_kept_test: Option<KeptTestFinder>,
    /// The seeds that keeping keeps: for each of `scenarios`, or else wherever they are flagged.
    /// With none, it searches for some.
    pub seeds_to_keep: Vec<u64>,
    /// The only scenarios to check. If empty, all of the folder are checked.
    pub scenarios: Vec<PathBuf>,
    /// The modelled version under which to keep or retest seeds, instead of their scenario's.
    pub version: Option<&'static Behaviour>,
    /// The name and text of each built-in scenario.
    pub built_in: Vec<(&'static str, &'static str)>,
    /// If given, an item fails only if one of its runs is not clean for these owners.
    pub fail_on: Option<Vec<Owner>>,
}

impl CheckSubject {
    /// Returns whether the caller has named the runs to keep, so that nothing else is checked.
    pub(super) fn names_runs(&self) -> bool {
        !self.scenarios.is_empty() && !self.seeds_to_keep.is_empty()
    }

    /// Loads the built-in scenario `name`, unless the `file` that would replace it exists.
    pub(super) fn load_built_in(&self, name: &Path, file: &Path) -> Option<Arc<Plan>> {
        let (name, text) = self
            .built_in
            .iter()
            .find(|(own, _)| name == Path::new(own) && !file.is_file())?;
        parse(text, name).ok().map(Arc::new)
    }

    /// Returns the test that has saved the scenario of `task`, if it can be repeated.
    pub(super) fn kept_test(
        &self,
        task: &RegressionTask,
        seed: u64,
    ) -> Option<Box<dyn RepeatableTest>> {
        self.find_kept_test?(task, seed)
    }

    pub(super) fn has_real_software(&self) -> bool {
        self.servers.is_some() || !self.program_groups.is_empty()
    }

    /// Returns the options that gave the servers scripts, such as `start-script`.
    pub(super) fn scripts(&self) -> BTreeSet<String> {
        let binaries = self.servers.and_then(|servers| servers.binaries());
        let labels = binaries
            .into_iter()
            .flat_map(|binaries| binaries.script_labels());
        labels
            .filter_map(|label| Some(label.split_once('@')?.0.to_owned()))
            .collect()
    }

    /// Returns the reason why this software cannot run `plan`, if there is one.
    pub(super) fn obstacle(&self, plan: &Plan) -> Option<String> {
        if self.servers.is_none() && plan.needs_real_servers().is_some() {
            let options = plan.server_options();
            return Some(format!("the model cannot run the scenario; pass {options}"));
        }

        if self.servers.map_or(0, Behaviour::shared_builds) > 1 && !plan.changes_versions() {
            return Some("the scenario has one version; pass --server PATH once".to_owned());
        }

        let exists = |name: &str| {
            [ALL_CLIENTS, OPERATOR].contains(&name)
                || plan.groups.iter().any(|group| group.name == name)
        };
        if let Some(name) = self.program_groups.iter().find(|name| !exists(name)) {
            return Some(format!(
                "the scenario has no client group {} for --program",
                quoted(name)
            ));
        }

        plan.actions().find_map(|action| {
            let Action::Program(group, _) = action else {
                return None;
            };
            let name = &plan.groups[*group].name;
            let has_program =
                self.program_groups.contains(name) || self.program_groups.contains(ALL_CLIENTS);
            (!has_program).then(|| {
                format!("the scenario stops or starts a program; pass --program {name}=COMMAND")
            })
        })
    }

    /// Returns `plan` with the overrides and the programs.
    pub(super) fn apply(&self, plan: &Arc<Plan>) -> Result<Arc<Plan>, Error> {
        let plan = match &self.overrides[..] {
            [] => Arc::clone(plan),
            overrides => Arc::new(plan.with_overrides(overrides)?),
        };
        match &self.attach_programs {
            Some(ProgramAttacher(attach)) => attach(plan),
            None => Ok(plan),
        }
    }
}
