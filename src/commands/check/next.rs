//! The commands that `rebound check` suggests as the next step.

use std::path::{Path, PathBuf};

use itertools::Itertools;
use rebound_batch::check::{RegressionTask, RegressionTaskResult, RetestedSeed};
use rebound_sim::scenario::shell_path;

use super::Arguments;
use super::text::is_still_flagged;
use crate::commands::versions::newer_release;

/// The most commands that a report suggests.
pub const MAX_COMMANDS: usize = 3;

/// Returns the commands that look for a fix of the seeds that are still flagged.
///
/// The fix of a real server or a program is the user's own, so no command can name it.
pub fn for_flagged_seeds(
    arguments: &Arguments,
    items: &[(RegressionTask, RegressionTaskResult)],
) -> Vec<String> {
    let flagged = items.iter().filter(|(task, result)| {
        let is_modelled = task.version.binaries().is_none() && task.plan.programs().is_none();
        is_modelled && is_still_flagged(&result.item)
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

/// Returns the command that checks `paths`, with `folder` as its `--scenarios`.
pub fn check_command(paths: &[PathBuf], folder: Option<&Path>) -> String {
    let mut command = "rebound check".to_owned();
    for path in paths {
        command += &format!(" {}", shell_path(&path.to_string_lossy()));
    }
    if let Some(folder) = folder {
        command += &format!(" --scenarios {}", shell_path(&folder.to_string_lossy()));
    }
    command
}
