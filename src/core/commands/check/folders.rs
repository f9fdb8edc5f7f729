//! Assignment of the arguments of `rebound check` to the folders that hold their regression seeds.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use rebound_batch::check::regression_file;

use super::Arguments;
use crate::arguments::{SCENARIO_DIRECTORY, ScenarioSource, TEST_DIRECTORY};
use crate::exit::Failure;

/// Returns each folder with its named scenarios. A folder with none is checked as a whole.
pub fn select(arguments: &Arguments) -> Result<BTreeMap<PathBuf, Vec<PathBuf>>, Failure> {
    let default = arguments.default_folder();
    let mut folders = BTreeMap::<PathBuf, Vec<PathBuf>>::new();
    let mut whole = if arguments.paths.is_empty() {
        implied_folders(arguments)
    } else {
        Vec::new()
    };

    // `--keep` records current results as the expected ones, and `--seed` names the runs to keep.
    let keeps_seeds = !arguments.seeds_to_keep.is_empty();
    for path in &arguments.paths {
        let source = ScenarioSource::resolve_scenario(path)?;
        // As in the run whose seed is kept, a folder does not shadow a scenario of its name.
        let is_folder = path.is_dir()
            && (!keeps_seeds || matches!(&source, ScenarioSource::File(file) if file == path));
        if is_folder {
            whole.push(path);
            continue;
        }

        let (folder, scenario) = match source {
            ScenarioSource::File(file) => {
                let parent = file
                    .parent()
                    .filter(|parent| *parent != Path::new(""))
                    .unwrap_or(Path::new("."));
                // The scenarios that `test` and `audit` save are kept in place, without --seed.
                let has_entries =
                    regression_file(parent).exists() || (arguments.keep && !keeps_seeds);
                let folder = if has_entries && arguments.scenarios.is_none() {
                    parent
                } else {
                    default
                };
                (folder.to_owned(), file)
            }
            ScenarioSource::BuiltIn(built_in) => (default.to_owned(), built_in.name.into()),
            ScenarioSource::StandardInput => {
                return Err(Failure::usage(format!(
                    "check cannot read standard input: save the scenario in {SCENARIO_DIRECTORY}/, and name it"
                )));
            }
        };
        let named = folders.entry(folder).or_default();
        if !named.contains(&scenario) {
            named.push(scenario);
        }
    }

    let changes_run = arguments.target.version.is_some() || arguments.target.overrides.is_given();
    if arguments.keep && changes_run && !(keeps_seeds && whole.is_empty()) {
        return Err(Failure::usage(
            "with --keep, --version and --set describe one run to keep: expected \
             `rebound check SCENARIO --keep --seed N`",
        ));
    }

    for folder in whole {
        folders.insert(folder.to_owned(), Vec::new());
    }
    Ok(folders)
}

/// Returns the folders to check if no path is given: the default one, and the one in which
/// `rebound test` keeps its seeds.
fn implied_folders(arguments: &Arguments) -> Vec<&Path> {
    let default = arguments.default_folder();
    let test_folder = Path::new(TEST_DIRECTORY);
    if arguments.scenarios.is_some() || !regression_file(test_folder).exists() {
        return vec![default];
    }

    if !default.exists() {
        vec![test_folder]
    } else if arguments.keep {
        // Keeping a folder keeps every failure in it, so that must not be a side effect.
        vec![default]
    } else {
        vec![default, test_folder]
    }
}
