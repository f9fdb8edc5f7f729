//! Command lines that pages offer for a seed.

use rebound_sim::scenario::{shell_path, shell_word};

use crate::render::text::format::{behaviour_options, scenario_file};

/// Returns the `rebound replay` command.
pub fn replay(path: &str, scenario: &str, seed: &str, behaviour: &str) -> String {
    for_seed("replay", (path, scenario), seed, behaviour)
}

/// Returns `rebound COMMAND` for a seed. `path` is empty in reports from older versions.
pub fn for_seed(
    command: &str,
    (path, scenario): (&str, &str),
    seed: &str,
    behaviour: &str,
) -> String {
    format!(
        "rebound {command} {} --seed {} {}",
        shell_path(&scenario_file(path, scenario)),
        shell_word(seed),
        behaviour_options(behaviour)
    )
}
