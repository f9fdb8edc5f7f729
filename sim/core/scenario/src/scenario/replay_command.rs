//! Builds the `rebound` command line that reproduces a run.

use std::path::Path;

use rebound_server::text::{shell_path, shell_word};
use rebound_server::valkey::Behaviour;

use super::Plan;
use super::overrides::ScenarioOverride;
use super::programs::split_program_option;

/// Returns the `rebound replay` command for a run.
pub fn replay_command(plan: &Plan, version: &Behaviour, seed: u64) -> String {
    let scenario = match plan.session() {
        Some(session) => shell_path(session.file()),
        None => plan.arguments(),
    };
    format!(
        "rebound replay {scenario} --seed {seed} {}",
        version.options()
    )
}

/// Returns the shell words that select a scenario: its path, and an option for each of
/// [`Plan::override_texts`]. The path `-` stays standard input.
pub fn scenario_arguments(path: &str, overrides: &[String]) -> String {
    let path = if path == "-" {
        path.to_owned()
    } else {
        shell_path(path)
    };
    path + &option_words(overrides)
}

/// Returns an option for each override, after a space.
fn option_words(overrides: &[String]) -> String {
    let mut words = String::new();
    let mut respelled = String::new();
    for text in overrides {
        if let Some(current) = ScenarioOverride::respell(text) {
            let option = format!(" --set {}", shell_word(&current));
            words += &option;
            respelled += &option;
            continue;
        }

        let (option, value) = split_program_option(text).unwrap_or(("--set", text));
        words += &format!(" {option} {}", shell_word(value));
        // The former defaults give the successor of a removed name another meaning.
        if *text == ScenarioOverride::former_defaults().to_string() {
            words += &respelled;
        }
    }
    words
}

impl Plan {
    /// Returns the shell words that run a variant of this scenario, saved at `path`, with this plan's
    /// programs. The file contains the overridden settings, but never a program.
    pub fn arguments_of_variant(&self, path: &Path) -> String {
        shell_path(&path.to_string_lossy()) + &option_words(&self.program_options())
    }

    /// Returns the shell words that select this scenario with its overrides.
    pub fn arguments(&self) -> String {
        scenario_arguments(&self.path, &self.override_texts())
    }
}
