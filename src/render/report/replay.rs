//! Commands about a seed, as a page shows them.

use rebound_sim::scenario::{shell_path, shell_word};

/// `rebound replay …`, which tells its story.
pub fn line(path: &str, scenario: &str, seed: &str, behaviour: &str) -> String {
    about("replay", (path, scenario), seed, behaviour)
}

/// A command about a seed. A report of an earlier build does not say where its scenario was.
pub fn about(command: &str, (path, scenario): (&str, &str), seed: &str, behaviour: &str) -> String {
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
