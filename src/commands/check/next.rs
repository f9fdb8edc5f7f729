//! The commands that `rebound check` suggests as the next step.

use itertools::Itertools;
use rebound_batch::check::{RegressionTask, RegressionTaskResult, RetestedSeed};
use rebound_sim::scenario::{behaviour_named, shell_path};
use rebound_sim::valkey::Behaviour;

use super::Arguments;
use super::text::is_still_flagged;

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
        let is_modelled = task.behaviour.binaries().is_none() && task.plan.programs().is_none();
        is_modelled && is_still_flagged(&result.item)
    });

    let mut retests = Vec::new();
    let mut searches = Vec::new();
    for (task, _) in flagged {
        match newer_release(task.behaviour) {
            Some(release) => {
                retests.push(format!("{} {}", same_check(arguments), release.options()))
            }
            None => searches.push(format!(
                "rebound compare {} --suggest --versions {}",
                task.plan.arguments(),
                task.behaviour.name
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

/// Returns the newest modelled release of the same product, unless `kept` is as new.
fn newer_release(kept: &Behaviour) -> Option<&'static Behaviour> {
    let name = if kept.base.is_redis_after_fork() {
        kept.base.lineage().last()?.name()
    } else {
        "latest"
    };
    let newest = behaviour_named(name).ok()?;
    (newest.base > kept.base).then_some(newest)
}

/// Returns the command that checks the same scenarios and folders.
fn same_check(arguments: &Arguments) -> String {
    let mut command = "rebound check".to_owned();
    for path in &arguments.paths {
        command += &format!(" {}", shell_path(&path.to_string_lossy()));
    }
    if let Some(folder) = &arguments.scenarios {
        command += &format!(" --scenarios {}", shell_path(&folder.to_string_lossy()));
    }
    command
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newer_release_is_of_the_same_product_and_has_been_released() {
        for (kept, expected) in [
            ("8.0.0-rc1", Some("9.1")),
            ("pause-first", Some("9.1")),
            ("7.0", Some("9.1")),
            ("redis-7.4", Some("redis-8.8")),
            ("9.1", None),
            ("9.2", None),
        ] {
            let newer = newer_release(behaviour_named(kept).expect("a behaviour"));
            assert_eq!(newer.map(|release| release.name), expected, "{kept}");
        }
    }
}
