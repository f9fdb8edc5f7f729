//! Scenarios and behaviours, as they are named on the command line.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rebound_sim::scenario::{Plan, nearest};
use rebound_sim::valkey::Behaviour;

use super::session;
use crate::exit::Failure;

/// Loads a scenario, and the behaviour to run it under: the one named, or the scenario's own.
///
/// # Errors
/// A message that says what is wrong with the file or the name.
pub fn load(
    scenario: &Path,
    behaviour: Option<&str>,
) -> Result<(Arc<Plan>, &'static Behaviour), Failure> {
    let behaviour = behaviour.map(behaviour_named).transpose()?;
    let scenario = only_scenario_file(scenario)?;
    let plan = rebound_sim::scenario::load(&scenario)
        .map_err(|error| Failure::usage(error.to_string()))?;
    let behaviour = behaviour.unwrap_or(plan.behaviour);
    Ok((Arc::new(plan), behaviour))
}

/// As [`scenario_file`], for commands that make several runs.
///
/// # Errors
/// Also if the file is a session.
pub fn only_scenario_file(path: &Path) -> Result<PathBuf, Failure> {
    let file = scenario_file(path)?;
    match session::is_one(&file) {
        true => Err(session::is_fixed(&file.to_string_lossy(), "this")),
        false => Ok(file),
    }
}

/// Where scenarios are that have no folder in front of their names.
const LIBRARY: &str = "scenarios";

/// The file that is meant by a path, or by the name of a scenario in `scenarios/`.
///
/// # Errors
/// If there is no such file: a message that names the most similar one.
pub fn scenario_file(path: &Path) -> Result<PathBuf, Failure> {
    if path.exists() {
        return Ok(path.to_owned());
    }
    let (Some(name), Some(folder)) = (path.file_name(), path.parent()) else {
        return Ok(path.to_owned());
    };
    let name = name.to_string_lossy();
    let name = name.strip_suffix(".json").unwrap_or(&name);
    let folder = match folder.as_os_str().is_empty() {
        true => Path::new(LIBRARY),
        false => folder,
    };
    let meant = folder.join(format!("{name}.json"));
    if meant.exists() {
        return Ok(meant);
    }
    let files = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let files = files.filter_map(|entry| entry.file_name().into_string().ok());
    let mut names: Vec<String> = files
        .filter_map(|file| Some(file.strip_suffix(".json")?.to_owned()))
        .collect();
    // A folder lists its files in any order.
    names.sort_unstable();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let near = nearest(name, &names).map_or(String::new(), |near| {
        let near = folder.join(format!("{near}.json"));
        format!(" (nearest: {})", near.display())
    });
    Err(Failure::usage(format!(
        "{}: there is no such file{near}",
        path.display()
    )))
}

/// The behaviour of that name, alias or combination.
///
/// # Errors
/// A message with the part that is wrong, the nearest name and all names.
pub fn behaviour_named(name: &str) -> Result<&'static Behaviour, Failure> {
    rebound_sim::scenario::behaviour_named(name).map_err(Failure::usage)
}
