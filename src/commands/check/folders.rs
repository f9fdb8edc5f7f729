//! Assignment of the arguments of `rebound check` to the folders that hold their regression seeds.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use rebound_batch::check::regression_file;

use super::Arguments;
use crate::arguments::{SCENARIO_DIRECTORY, ScenarioSource};
use crate::exit::Failure;

/// Returns each folder with its named scenarios. A folder with none is checked as a whole.
pub fn select(arguments: &Arguments) -> Result<BTreeMap<PathBuf, Vec<PathBuf>>, Failure> {
    let default = arguments.default_folder();
    let mut folders = BTreeMap::<PathBuf, Vec<PathBuf>>::new();
    let mut whole = Vec::from_iter(arguments.paths.is_empty().then_some(default));
    let kept = Path::new(crate::commands::test::DEFAULT_FOLDER);
    if !whole.is_empty() && arguments.scenarios.is_none() && regression_file(kept).exists() {
        whole.retain(|folder| folder.exists());
        // Blessing a folder keeps every failure in it, so that must not be a side effect.
        whole.extend((whole.is_empty() || !arguments.bless).then_some(kept));
    }
    let keeps_seeds = !arguments.seeds_to_keep.is_empty();
    for path in &arguments.paths {
        let source = ScenarioSource::resolve_scenario(path)?;
        // As in the run whose seed is kept, a folder does not shadow a scenario of its name.
        if path.is_dir()
            && (!keeps_seeds || matches!(&source, ScenarioSource::File(file) if file == path))
        {
            whole.push(path);
            continue;
        }
        let (folder, scenario) = match source {
            ScenarioSource::File(file) => {
                let own = file
                    .parent()
                    .filter(|parent| *parent != Path::new(""))
                    .unwrap_or(Path::new("."));
                // The scenarios that `test` and `audit` save are blessed in place, without --seed.
                let has_entries =
                    regression_file(own).exists() || (arguments.bless && !keeps_seeds);
                let folder = if has_entries && arguments.scenarios.is_none() {
                    own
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
    let changes_run = arguments.target.behaviour.is_some()
        || (arguments.bless && arguments.target.overrides.is_given());
    if changes_run && !(keeps_seeds && whole.is_empty()) {
        return Err(Failure::usage(
            "--behaviour, and --set with --bless, describe one run to keep: expected \
             `rebound check SCENARIO --bless --seed N`",
        ));
    }
    folders.extend(
        whole
            .into_iter()
            .map(|folder| (folder.to_owned(), Vec::new())),
    );
    Ok(folders)
}
