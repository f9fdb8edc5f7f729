//! The commands that `rebound check` suggests as the next step.

use std::path::{Path, PathBuf};

use itertools::Itertools;
use rebound_batch::check::{KeptSeedChange, RegressionTask, RegressionTaskResult, RetestedSeed};
use rebound_sim::scenario::shell_path;

use super::Arguments;
use crate::arguments::SCENARIO_DIRECTORY;
use crate::commands::versions::newer_release;
use crate::render::text::keep_advice::KeepAdvice;

/// The most commands that a report suggests.
pub const MAX_COMMANDS: usize = 3;

/// Returns the commands that look for a fix of the flagged seeds that have just been kept.
///
/// The fix of a real server or a program is the user's own, so no command can name it.
pub fn for_flagged_seeds(
    arguments: &Arguments,
    items: &[(RegressionTask, RegressionTaskResult)],
) -> Vec<String> {
    let flagged = items.iter().filter(|(task, result)| {
        let is_modelled = task.version.binaries().is_none() && task.plan.programs().is_none();
        is_modelled && result.is_still_flagged()
    });

    let same_check = check_command(&arguments.paths, arguments.scenarios.as_deref());
    let mut retests = Vec::new();
    let mut searches = Vec::new();
    for (task, _) in flagged {
        match newer_release(task.version) {
            Some(release) => retests.push(format!("{same_check} {}", release.options())),
            None => searches.push(format!(
                "rebound compare {} --suggest --versions {}",
                task.plan.arguments(),
                task.version.name
            )),
        }
    }
    let commands = retests.into_iter().chain(searches);
    commands.unique().collect()
}

/// Returns the commands that test on more seeds what a retest has found to be gone.
pub fn for_retest(seeds: &[RetestedSeed]) -> Vec<String> {
    let fixed = seeds.iter().filter(|seed| !seed.gone.is_empty());
    fixed.map(|seed| seed.wider_command.clone()).collect()
}

/// Returns the advice for each item of a check of `scenarios` in `folder`.
pub fn keep_advice(
    folder: &Path,
    scenarios: &[PathBuf],
    changes: Vec<Option<KeptSeedChange>>,
) -> Vec<Option<KeepAdvice>> {
    let folder_option = format!(" --scenarios {}", shell_path(&folder.to_string_lossy()));

    // Without the option, `--keep` would write beside a named scenario.
    let names_folder = folder != Path::new(SCENARIO_DIRECTORY) || !scenarios.is_empty();
    let keep_all = check_command(scenarios, names_folder.then_some(folder)) + " --keep";

    // A plain `--keep` records every seed. With real software it also adds newly flagged ones.
    let is_plain = |change: &KeptSeedChange| change.is_safe_to_keep() && !change.has_real_software;
    let can_keep_all = changes.iter().flatten().all(is_plain);

    let advise = |change: KeptSeedChange| {
        let command = if can_keep_all {
            keep_all.clone()
        } else {
            format!("rebound check {}{folder_option} --keep", change.arguments)
        };
        KeepAdvice { change, command }
    };
    changes
        .into_iter()
        .map(|change| change.map(advise))
        .collect()
}

/// Returns the command that checks `paths`, with `folder` as its `--scenarios`.
fn check_command(paths: &[PathBuf], folder: Option<&Path>) -> String {
    let mut command = "rebound check".to_owned();
    for path in paths {
        command += &format!(" {}", shell_path(&path.to_string_lossy()));
    }
    if let Some(folder) = folder {
        command += &format!(" --scenarios {}", shell_path(&folder.to_string_lossy()));
    }
    command
}
