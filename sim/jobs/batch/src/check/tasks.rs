//! Discovery of check tasks: the entries of the regression file, then the scenarios' expectations.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rebound_sim::results::CheckId;
use rebound_sim::scenario::{
    Plan, SCENARIO_EXTENSIONS, ServerExpectation, ValuePositions, is_unrelated_yaml, load,
    load_with_all_errors, quoted, read_text, version_named,
};
use rebound_sim::valkey::Behaviour;

use super::RegressionCheckError;
use super::baseline::FurtherSeedCache;
use super::file::RegressionEntry;
use super::location::FileLocation;
use super::subject::CheckSubject;
use crate::check::pinned::PinnedSymptom;
use crate::error::Error;
use crate::files;

/// One regression entry, or one expectation under one behaviour.
#[derive(Clone, Debug)]
pub struct RegressionTask {
    /// The scenario.
    pub plan: Arc<Plan>,
    /// The behaviour of the nodes.
    pub version: &'static Behaviour,
    /// The entry or expectation to check.
    pub what: RegressionTaskKind,
    /// The place that declares it.
    pub location: FileLocation,
    /// The budget of an expectation's aimed runs, or zero for none.
    pub(super) aimed_budget: u64,
    pub(super) cache: Arc<FurtherSeedCache>,
}

impl RegressionTask {
    /// Returns the real servers that the task's expectation names, if it names any.
    pub(super) fn server_expectation(&self) -> Option<&ServerExpectation> {
        let RegressionTaskKind::Expectation(index, _) = self.what else {
            return None;
        };
        (self.plan.real.expectations.iter()).find(|entry| entry.index == index)
    }
}

/// The subject of a check task.
#[derive(Clone, Debug)]
pub enum RegressionTaskKind {
    /// A seed of the regression file, and the checks whose findings it expects.
    Seed(u64, Vec<CheckId>),
    /// The index of an expectation in the plan, and the number of seeds to run, counting from 0.
    Expectation(usize, u64),
}

/// An error in a scenario or in the regression file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InputFileError {
    /// The place of the error.
    pub location: FileLocation,
    /// The error message.
    pub message: String,
}

/// The problems found so far.
#[derive(Default)]
struct InputFileErrors {
    first_error: Option<Error>,
    mistakes: Vec<InputFileError>,
}

impl InputFileErrors {
    /// Records a problem once, even if its scenario is read twice.
    fn add(&mut self, location: FileLocation, error: Error) {
        let mistake = InputFileError {
            location,
            message: error.to_string(),
        };
        if !self.mistakes.contains(&mistake) {
            self.mistakes.push(mistake);
        }
        self.first_error.get_or_insert(error);
    }

    /// Returns the value of `read`, or records its error.
    fn take<T>(&mut self, read: Result<T, (FileLocation, Error)>) -> Option<T> {
        read.map_err(|(location, error)| self.add(location, error))
            .ok()
    }

    /// Returns `value` if there was no problem.
    fn into_result<T>(self, value: T) -> Result<T, RegressionCheckError> {
        match self.first_error {
            None => Ok(value),
            Some(error) => Err(RegressionCheckError {
                error,
                mistakes: self.mistakes,
                items: Vec::new(),
            }),
        }
    }
}

fn load_scenario(path: &Path) -> Result<Arc<Plan>, (FileLocation, Error)> {
    files::reject_special(path).map_err(|error| (FileLocation::of(path), error.into()))?;
    load(path)
        .map(Arc::new)
        .map_err(|error| (FileLocation::of_error(&error), error.into()))
}

/// Returns the path of the regression file in a folder of scenarios.
pub fn regression_file(folder: &Path) -> PathBuf {
    folder.join("regressions.json")
}

/// Returns whether `path` is a YAML file of another tool. A file that cannot be read is not, so that
/// loading it reports the error.
pub fn is_unrelated_file(path: &Path) -> bool {
    let is_yaml = path
        .extension()
        .is_some_and(|extension| extension == "yaml" || extension == "yml");
    is_yaml && read_text(path).is_ok_and(|text| is_unrelated_yaml(&text))
}

/// Returns the scenario files of a folder, sorted by name. It passes over
/// [unrelated YAML files](is_unrelated_file).
///
/// # Errors
/// If the folder cannot be read.
pub fn scenario_files(folder: &Path) -> Result<Vec<PathBuf>, Error> {
    let found = files::list(folder, &SCENARIO_EXTENSIONS);
    let mut found = found.map_err(|error| Error::Input(error.to_string()))?;
    found.retain(|path| !path.ends_with("regressions.json") && !is_unrelated_file(path));
    Ok(found)
}

/// The task of a regression entry.
pub(super) struct PinnedTask {
    /// The entry's index in the regression file.
    pub entry: usize,
    pub task: RegressionTask,
}

/// A scenario of the folder.
pub(super) struct ScenarioTasks {
    pub plan: Arc<Plan>,
    /// A task for each expectation and behaviour, including those for real servers.
    pub expectations: Vec<RegressionTask>,
}

/// Returns the entries that apply to `subject`, and the folder's scenarios. Each expectation runs
/// the seeds `0..seeds`.
///
/// # Errors
/// With every problem in the files.
pub(super) fn discover(
    folder: &Path,
    seeds: u64,
    regressions: &[RegressionEntry],
    subject: &CheckSubject,
) -> Result<(Vec<PinnedTask>, Vec<ScenarioTasks>), RegressionCheckError> {
    let mut problems = InputFileErrors::default();
    let files = selected_files(folder, subject, &mut problems);

    let entries = regressions.iter().enumerate();
    let entries = entries.filter(|(_, entry)| !subject.names_runs() && entry.applies_to(subject));
    let pinned = regression_tasks(folder, entries, subject, &files, &mut problems);
    let scenarios = files
        .iter()
        .filter_map(|path| expectation_tasks(path, seeds, subject, &mut problems))
        .collect();

    problems.into_result((pinned, scenarios))
}

/// Returns the entries of the selected scenarios, whichever software they were kept with.
///
/// # Errors
/// With every problem in their files.
pub(super) fn discover_kept_seeds(
    folder: &Path,
    regressions: &[RegressionEntry],
    subject: &CheckSubject,
) -> Result<Vec<PinnedTask>, RegressionCheckError> {
    let mut problems = InputFileErrors::default();
    let files = selected_files(folder, subject, &mut problems);
    let entries = regressions.iter().enumerate();
    let pinned = regression_tasks(folder, entries, subject, &files, &mut problems);
    problems.into_result(pinned)
}

/// Returns the scenarios that `subject` names, or else those of the folder.
fn selected_files(
    folder: &Path,
    subject: &CheckSubject,
    problems: &mut InputFileErrors,
) -> Vec<PathBuf> {
    if !subject.scenarios.is_empty() {
        return subject.scenarios.clone();
    }
    scenario_files(folder).unwrap_or_else(|failure| {
        problems.add(FileLocation::of(folder), failure);
        Vec::new()
    })
}

/// Returns a task for each of `regressions`, which have their indices in the file. An error in one
/// of the folder's own scenarios is attributed to that scenario.
fn regression_tasks<'e>(
    folder: &Path,
    regressions: impl Iterator<Item = (usize, &'e RegressionEntry)>,
    subject: &CheckSubject,
    files: &[PathBuf],
    problems: &mut InputFileErrors,
) -> Vec<PinnedTask> {
    let file = regression_file(folder);
    let positions = files::read_text(&file).ok().and_then(ValuePositions::parse);
    // Most entries are further seeds of one plan.
    let mut plans = BTreeMap::new();
    let cache = Arc::default();
    let mut items = Vec::new();
    for (number, regression) in regressions {
        let path = regression.scenario_file(folder);
        let is_selected = subject.scenarios.is_empty()
            || files
                .iter()
                .any(|file| regression.has_scenario(folder, file));
        if !is_selected {
            continue;
        }

        let entry = format!("regressions[{number}]");
        // An error points at the regression file even if `why` concerns another file, because the
        // entry is what needs fixing.
        let field_error = |field: &str, why: String| {
            let path = format!("{entry}.{field}");
            let location = FileLocation::inside(&file, positions.as_ref(), &path);
            let error = Error::Input(format!("{location}: {path}: {why}"));
            (location, error)
        };

        let load_plan = || {
            let built_in = subject.load_built_in(regression.scenario.as_ref(), &path);
            let loaded = built_in.map_or_else(|| load_scenario(&path), Ok);
            let plan = loaded.map_err(|(location, error)| {
                if files.contains(&path) {
                    (location, error)
                } else {
                    field_error("scenario", error.to_string())
                }
            })?;
            let changed = regression
                .overrides()
                .and_then(|overrides| Ok(plan.with_overrides(&overrides)?));
            changed
                .and_then(|plan| Ok(regression.with_its_defaults(plan)?))
                .map(Arc::new)
                .map_err(|error| field_error("set", error.to_string()))
        };
        let plan = match plans.entry(regression.plan_inputs()) {
            Entry::Occupied(known) => Ok(Arc::clone(known.get())),
            Entry::Vacant(place) => load_plan().map(|plan| Arc::clone(place.insert(plan))),
        };

        let seed = regression.seed.parse().map_err(|_| {
            let found = quoted(&regression.seed);
            let why = format!("found {found}, expected a seed: a whole number from 0 to 2^64-1");
            field_error("seed", why)
        });
        if let Some(symptom) = &regression.symptom
            && !PinnedSymptom::is_name(&symptom.name)
        {
            let found = quoted(&symptom.name);
            let why =
                format!("found {found}, expected an audit's symptom, such as \"full-resyncs\"");
            let (location, error) = field_error("symptom.name", why);
            problems.add(location, error);
        }

        // Only a retest meets an entry of real servers without having any, and it does not run it.
        let version = if regression.has_real_servers() {
            Ok(subject.servers)
        } else {
            version_named(&regression.version).map(Some)
        };
        let version = version.map_err(|problem| field_error("behaviour", problem));

        // Every field's error is reported, not only the first.
        let plan = problems.take(plan);
        let seed = problems.take(seed);
        let version = problems.take(version);
        if let (Some(plan), Some(seed), Some(version)) = (plan, seed, version) {
            let task = RegressionTask {
                version: version.unwrap_or(plan.version),
                plan,
                what: RegressionTaskKind::Seed(seed, regression.findings.clone()),
                location: FileLocation::inside(&file, positions.as_ref(), &entry),
                aimed_budget: 0,
                cache: Arc::clone(&cache),
            };
            items.push(PinnedTask {
                entry: number,
                task,
            });
        }
    }
    items
}

/// Returns a task for each expectation and behaviour of the scenario at `path`.
fn expectation_tasks(
    path: &Path,
    seeds: u64,
    subject: &CheckSubject,
    problems: &mut InputFileErrors,
) -> Option<ScenarioTasks> {
    let built_in = subject.load_built_in(path, path);
    let plan = match built_in.map_or_else(|| load_with_all_errors(path).map(Arc::new), Ok) {
        Ok(plan) => plan,
        Err(errors) => {
            for error in errors {
                problems.add(FileLocation::of_error(&error), error.into());
            }
            return None;
        }
    };

    let positions = read_text(path).ok().and_then(ValuePositions::parse);
    let mut items = Vec::new();
    for (number, expectation) in plan.expect.iter().enumerate() {
        let location = FileLocation::inside(path, positions.as_ref(), &format!("expect[{number}]"));
        // An expectation of real servers has no behaviour until the servers are known.
        let placeholder = expectation.versions.is_empty().then_some(&plan.version);
        let versions = expectation.versions.iter().chain(placeholder);
        items.extend(versions.map(|version| RegressionTask {
            plan: Arc::clone(&plan),
            version,
            what: RegressionTaskKind::Expectation(number, seeds),
            location: location.clone(),
            aimed_budget: 0,
            cache: Arc::default(),
        }));
    }
    Some(ScenarioTasks {
        plan,
        expectations: items,
    })
}
