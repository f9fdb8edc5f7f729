//! Resolution of scenario and behaviour names given on the command line.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use itertools::Itertools;
use rebound_sim::scenario::programs::NO_SCENARIO;
use rebound_sim::scenario::{self, Plan, SCENARIO_EXTENSIONS, ScenarioError, nearest, shell_path};
use rebound_sim::valkey::Behaviour;

use super::overrides::check_modelled;
use super::{OverrideArguments, session, stdin};
use crate::exit::Failure;
use crate::library::BuiltInScenario;
use crate::output::{print_failure, print_warning};
use crate::render::text::summary::warnings::newer_release_warning;
use crate::writer::recognise;

/// The directory that is searched first for a scenario given by its bare name.
pub const SCENARIO_DIRECTORY: &str = "scenarios";

/// The directory in which `rebound test` saves scenarios and keeps seeds.
pub const TEST_DIRECTORY: &str = "rebound-test";

/// Loads a scenario, and the behaviour to run it under: the one given, or the scenario's own.
///
/// # Errors
/// A message that says what is wrong with the file.
pub fn load(
    scenario: &Path,
    version: Option<&'static Behaviour>,
    overrides: &OverrideArguments,
) -> Result<(Arc<Plan>, &'static Behaviour), Failure> {
    let plan = load_plan(scenario, overrides)?;
    let version = version.unwrap_or(plan.version);
    check_runnable(&plan, version)?;
    Ok((plan, version))
}

/// Loads a scenario for which the caller chooses the behaviours.
///
/// # Errors
/// If the file is missing or has a mistake.
pub fn load_plan(scenario: &Path, overrides: &OverrideArguments) -> Result<Arc<Plan>, Failure> {
    let plan = ScenarioSource::resolve_scenario(scenario)?.load();
    let plan = plan.map_err(|errors| report_all(errors.iter().map(ToString::to_string)))?;
    overrides.apply(&plan).map(Arc::new)
}

/// Names the defaults of format 1 on standard error, for an output that has no place for them.
pub fn warn_of_former_defaults(plan: &Plan, version: &'static Behaviour) {
    if let Some(notice) = plan.former_defaults(&[version]).notice() {
        print_warning(&format!("{}: {notice}", plan.name));
    }
}

/// Prints all `messages` but the last, and returns the last as the failure that ends the program.
pub fn report_all(messages: impl Iterator<Item = String>) -> Failure {
    let last = messages.reduce(|earlier, later| {
        print_failure(&Failure::usage(earlier));
        later
    });
    Failure::of_input(last.unwrap_or_default())
}

/// Checks that the model is not asked for a step or a setting that only real servers have.
///
/// # Errors
/// A message that names the step.
pub fn check_runnable(plan: &Plan, version: &'static Behaviour) -> Result<(), Failure> {
    if version.binaries().is_none() {
        return check_model_can_run(plan, version, None);
    }
    check_has_no_rule(plan)?;
    if plan.name == NO_SCENARIO {
        return Err(Failure::usage(
            "--server needs a scenario: name one, or let the program start its own servers",
        ));
    }

    if version.shared_builds() > 1 && !plan.changes_versions() {
        return Err(Failure::usage(super::servers::SEVERAL_SERVERS));
    }
    Ok(())
}

/// Refuses a stated rule, for a scenario that is to run on real servers.
pub fn check_has_no_rule(plan: &Plan) -> Result<(), Failure> {
    if plan.stated_rule().is_none() {
        return Ok(());
    }
    Err(Failure::usage(format!(
        "{} states a rule, which is a proposal that no real server has: run it on the model, or add \
         --set rule=none",
        plan.path
    )))
}

/// Checks that the model has all that `plan` and its overrides need. A refusal advises `--server`,
/// unless a command without that option gives its own `advice`.
pub fn check_model_can_run(
    plan: &Plan,
    version: &'static Behaviour,
    advice: Option<&str>,
) -> Result<(), Failure> {
    check_modelled("--set", &plan.overrides, advice)?;
    let refuse = |why: String| Failure::usage(format!("{}: {why}", plan.path));
    plan.check_shutdown_options(version).map_err(refuse)?;
    let Some((place, why)) = plan.unsimulated_step() else {
        return Ok(());
    };
    let usual = format!("run this scenario with {}", plan.server_options());
    let advice = advice.unwrap_or(&usual);
    Err(refuse(format!("{place}: {why}; {advice}")))
}

/// The input that a scenario argument refers to.
#[derive(Debug)]
pub enum ScenarioSource {
    /// A path that exists.
    File(PathBuf),
    /// A scenario of the built-in library.
    BuiltIn(BuiltInScenario),
    /// `-`.
    StandardInput,
}

impl ScenarioSource {
    /// Resolves an argument. A bare `NAME` is the first that exists of `NAME`,
    /// `scenarios/NAME.json`, `NAME.json` and the built-in scenario. The other
    /// [`SCENARIO_EXTENSIONS`] follow `.json`.
    ///
    /// An argument with a directory or a `.json` suffix never resolves to a built-in scenario. Its
    /// author means a file, and running another scenario would hide a wrong working directory.
    ///
    /// # Errors
    /// If nothing matches: a message with the nearest name.
    pub fn resolve(argument: &Path) -> Result<ScenarioSource, Failure> {
        if argument == Path::new(stdin::ARGUMENT) {
            return Ok(ScenarioSource::StandardInput);
        }
        // A directory, such as one with the results of a scenario, must not shadow the scenario.
        if argument.exists() && !argument.is_dir() {
            return Ok(ScenarioSource::File(argument.to_owned()));
        }

        let (Some(name), Some(parent)) = (argument.file_name(), argument.parent()) else {
            return Ok(ScenarioSource::File(argument.to_owned()));
        };
        let name = name.to_string_lossy();
        let stem = name.strip_suffix(".json").unwrap_or(&name);
        let directories = if parent.as_os_str().is_empty() {
            vec![Path::new(SCENARIO_DIRECTORY), parent]
        } else {
            vec![parent]
        };
        let extensions = if stem == name {
            &SCENARIO_EXTENSIONS[..]
        } else {
            &["json"]
        };
        let mut files = directories.iter().flat_map(|directory| {
            (extensions.iter()).map(move |extension| directory.join(format!("{stem}.{extension}")))
        });
        if let Some(file) = files.find(|file| file.exists()) {
            return Ok(ScenarioSource::File(file));
        }

        if let Some(built_in) = argument.to_str().and_then(BuiltInScenario::find) {
            return Ok(ScenarioSource::BuiltIn(built_in));
        }

        // Only a directory is left, and no scenario has its name.
        if argument.exists() {
            return Ok(ScenarioSource::File(argument.to_owned()));
        }
        Err(Failure::usage(format!(
            "{}: there is no such file{}",
            argument.display(),
            suggest_option(&argument.to_string_lossy())
                .unwrap_or_else(|| suggest(stem_of(&name).unwrap_or(stem), &directories))
        )))
    }

    /// Like [`ScenarioSource::resolve`], for commands that cannot run a recorded session.
    ///
    /// # Errors
    /// Also if the file is a session, or an input of `init`.
    pub fn resolve_scenario(argument: &Path) -> Result<ScenarioSource, Failure> {
        let source = ScenarioSource::resolve(argument)?;
        if let ScenarioSource::File(file) = &source {
            if session::is_session(file) {
                return Err(session::needs_scenario(&file.to_string_lossy(), "this"));
            }
            reject_configuration(file)?;
        }
        Ok(source)
    }

    /// Reads and validates the scenario.
    ///
    /// # Errors
    /// Every mistake, if the file cannot be read or is invalid.
    pub fn load(&self) -> Result<Plan, Vec<ScenarioError>> {
        match self {
            ScenarioSource::File(file) => scenario::load_with_all_errors(file),
            ScenarioSource::BuiltIn(built_in) => built_in.load().map_err(|error| vec![error]),
            ScenarioSource::StandardInput => load_standard_input(),
        }
    }
}

/// Refuses an input of `init` in place of a scenario, whose syntax errors would not help.
pub fn reject_configuration(file: &Path) -> Result<(), Failure> {
    let content = recognise(file);
    if content.describes_deployment() && scenario::load(file).is_err() {
        return Err(Failure::usage(format!(
            "{} is {content}, not a scenario: {}",
            file.display(),
            advise_init(&[file])
        )));
    }
    Ok(())
}

/// Returns the advice to pass a deployment's files to `init`.
pub fn advise_init(files: &[&Path]) -> String {
    let mut words = files.iter().map(|file| shell_path(&file.to_string_lossy()));
    format!(
        "to make a scenario of a deployment's files, use `rebound init {}`",
        words.join(" ")
    )
}

/// Returns the end of a "no such file" message, if `word` looks like the value of an option.
fn suggest_option(word: &str) -> Option<String> {
    let is_seed = |text: &str| text.parse::<u64>().is_ok();
    if is_seed(word) {
        return Some(format!(
            "; a seed needs its scenario, as in `rebound replay SCENARIO --seed {word}`"
        ));
    }

    let (first, end) = word.split_once("..")?;
    (is_seed(first) && is_seed(end)).then(|| {
        format!("; seeds need their scenario, as in `rebound sweep SCENARIO --seeds {word}`")
    })
}

fn load_standard_input() -> Result<Plan, Vec<ScenarioError>> {
    const NAME: &str = "standard input";
    let bytes = stdin::bytes().map_err(|why| {
        let message = format!("cannot be read: {why}");
        vec![ScenarioError::of_file(NAME, message)]
    })?;
    let mut plan = scenario::read_with_all_errors(bytes, NAME)?;
    stdin::ARGUMENT.clone_into(&mut plan.path);
    Ok(plan)
}

/// Returns a file name without its extension, if that is a scenario's.
fn stem_of(name: &str) -> Option<&str> {
    let (stem, extension) = name.rsplit_once('.')?;
    SCENARIO_EXTENSIONS.contains(&extension).then_some(stem)
}

/// Returns the end of a "no such file" message: the nearest file or built-in scenario, if any.
fn suggest(stem: &str, directories: &[&Path]) -> String {
    let mut files = Vec::new();
    for directory in directories {
        let entries = Path::new(".").join(directory).read_dir();
        let entries = entries.into_iter().flatten().flatten();
        let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
        let stems =
            names.filter_map(|name| Some((stem_of(&name)?.to_owned(), directory.join(&name))));
        // Directory order is arbitrary, and ties go to the first candidate.
        files.extend(stems.sorted());
    }
    let mut candidates: Vec<&str> = files.iter().map(|(stem, _)| stem.as_str()).collect();
    candidates.extend(BuiltInScenario::names());
    // Any two very short names are a typo apart.
    let is_plausible = |near: &&str| *near == stem || near.len().max(stem.len()) > 2;
    let Some(near) = nearest(stem, &candidates).filter(is_plausible) else {
        return "; `rebound scenarios` lists the built-in scenarios".to_owned();
    };
    match files.iter().find(|(stem, _)| stem == near) {
        Some((_, file)) => format!(" (nearest: {})", file.display()),
        None => format!(" (nearest: the built-in scenario {near})"),
    }
}

/// Looks up each name of a list, in which spaces may follow the commas.
pub fn versions_named(names: &[String]) -> Result<Vec<&'static Behaviour>, Failure> {
    let versions = names.iter().map(|name| version_named(name.trim()));
    versions.collect()
}

/// Looks up a behaviour by name, alias or `VERSION+REMEDY` combination.
///
/// # Errors
/// If a part is unknown. The message suggests the nearest name.
pub fn version_named(name: &str) -> Result<&'static Behaviour, Failure> {
    let version = scenario::version_named(name).map_err(Failure::usage)?;
    let release = name.split('+').next().unwrap_or(name);
    if let Some(warning) = newer_release_warning(release) {
        print_warning(&warning);
    }
    Ok(version)
}
