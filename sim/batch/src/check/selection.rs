//! Selection of the tasks that apply to the model or to real servers, with a reason for each file
//! that is left out.

use std::path::Path;
use std::sync::Arc;

use rebound_sim::valkey::Behaviour;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::tasks::{RegressionTask, RegressionTaskKind};

/// A scenario or regression file of which nothing was checked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct SkippedFile {
    /// The file's path.
    pub file: String,
    /// Why it was skipped.
    pub reason: String,
}

impl SkippedFile {
    pub(super) fn regression_file(file: &Path) -> SkippedFile {
        SkippedFile {
            file: file.to_string_lossy().into_owned(),
            reason: "regression seeds pin runs of the model on unchanged scenarios".to_owned(),
        }
    }
}

/// Returns the tasks to run on `servers`, or on the model, and the scenarios that have none.
pub(super) fn select(
    tasks: &[RegressionTask],
    servers: Option<&'static Behaviour>,
) -> (Vec<RegressionTask>, Vec<SkippedFile>) {
    let (mut selected, mut skipped) = (Vec::new(), Vec::new());
    for of_scenario in tasks.chunk_by(|one, next| Arc::ptr_eq(&one.plan, &next.plan)) {
        let applicable = match servers {
            Some(servers) => for_servers(of_scenario, servers),
            None => for_model(of_scenario),
        };
        match applicable {
            Ok(tasks) => selected.extend(tasks),
            Err(reason) => {
                let file = of_scenario[0].plan.path.clone();
                let entry = SkippedFile { file, reason };
                // Each regression entry has its own copy of its scenario.
                if !skipped.contains(&entry) {
                    skipped.push(entry);
                }
            }
        }
    }
    (selected, skipped)
}

fn for_model(tasks: &[RegressionTask]) -> Result<Vec<RegressionTask>, String> {
    if tasks[0].plan.needs_real_servers().is_some() {
        return Err("the model cannot run the scenario; pass --server PATH".to_owned());
    }
    let modelled = tasks
        .iter()
        .filter(|task| task.server_expectation().is_none());
    let modelled: Vec<RegressionTask> = modelled.cloned().collect();
    if modelled.is_empty() {
        return Err("all expectations are about real servers; pass --server PATH".to_owned());
    }
    Ok(modelled)
}

fn for_servers(
    tasks: &[RegressionTask],
    servers: &'static Behaviour,
) -> Result<Vec<RegressionTask>, String> {
    let retarget = |task: &RegressionTask| RegressionTask {
        behaviour: servers,
        ..task.clone()
    };
    let builds = servers.binaries().map(|it| it.builds()).unwrap_or_default();
    let own = tasks.iter().find_map(|task| {
        let entry = task.server_expectation()?;
        entry.applies_to(builds.first()?).then_some((task, entry))
    });
    match own {
        Some((_, entry)) if entry.skip => return Err(entry.reason.clone()),
        Some((task, _)) => return Ok(vec![retarget(task)]),
        None => {}
    }
    let nearest = servers.name_in_scenarios();
    let applies = |task: &&RegressionTask| {
        let RegressionTaskKind::Expectation(index, _) = task.what else {
            return false;
        };
        let is_for_any = task.plan.written["expect"][index]["behaviours"].is_null();
        task.server_expectation().is_none() && (is_for_any || task.behaviour.name == nearest)
    };
    let general: Vec<RegressionTask> = tasks.iter().filter(applies).map(retarget).collect();
    if general.is_empty() {
        return Err(format!(
            "no expectation names this server or {nearest}, the nearest modelled version"
        ));
    }
    Ok(general)
}
