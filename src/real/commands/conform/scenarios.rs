//! Selection of the scenarios for `rebound conform`.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use itertools::Itertools;
use rebound_batch::check::scenario_files;
use rebound_cli::arguments::{OverrideArguments, SCENARIO_DIRECTORY, check_has_no_rule, load_plan};
use rebound_cli::exit::Failure;
use rebound_cli::library::BuiltInScenario;
use rebound_sim::scenario::Plan;

use super::Arguments;

/// Loads the scenarios to compare, with `--set` applied. Of a folder it takes only those with
/// `"live": true`, unless `--all` is given. `--random` has none. The built-in library replaces the
/// default folder if that does not exist.
pub fn load_selected(arguments: &Arguments) -> Result<Vec<Arc<Plan>>, Failure> {
    if arguments.random.is_some() {
        return Ok(Vec::new());
    }

    let folder = &arguments.folder;
    let files = if !arguments.scenarios.is_empty() {
        arguments.scenarios.clone()
    } else if folder == Path::new(SCENARIO_DIRECTORY) && !folder.exists() {
        BuiltInScenario::all()
            .map(|scenario| scenario.name.into())
            .collect()
    } else {
        scenario_files(folder)?
    };

    let load = |file: &PathBuf| load_plan(file, &OverrideArguments::default());
    let mut plans: Vec<_> = files.iter().map(load).try_collect()?;
    plans.retain(|plan| plan.document.live || arguments.all || !arguments.scenarios.is_empty());
    arguments.overrides.parse_modelled()?;
    let apply = |plan: &Arc<Plan>| {
        let plan = arguments.overrides.apply(plan)?;
        check_has_no_rule(&plan)?;
        Ok(Arc::new(plan))
    };
    plans.iter().map(apply).collect()
}
