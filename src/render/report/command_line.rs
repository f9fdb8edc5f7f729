//! Command lines that pages offer for a seed.

use rebound_sim::scenario::{shell_path, shell_word};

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
    let file = if path.is_empty() {
        format!("{scenario}.json")
    } else {
        path.to_owned()
    };
    format!(
        "rebound {command} {} --seed {} {}",
        shell_path(&file),
        shell_word(seed),
        crate::render::text::format::behaviour_options(behaviour)
    )
}
