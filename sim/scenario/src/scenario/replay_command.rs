//! Builds the `rebound` command line that reproduces a run.

use rebound_server::text::{shell_path, shell_word};
use rebound_server::valkey::Behaviour;

use super::Plan;

/// Returns the `rebound replay` command for a run.
pub fn replay_command(plan: &Plan, behaviour: &Behaviour, seed: u64) -> String {
    let scenario = match &plan.visit {
        Some(session) => shell_path(session.file()),
        None => plan.arguments(),
    };
    format!(
        "rebound replay {scenario} --seed {seed} {}",
        behaviour.options()
    )
}

/// Returns the shell words that select a scenario: its path, and `--set` for each override. The
/// path `-` stays standard input.
pub fn scenario_arguments(path: &str, overrides: &[String]) -> String {
    let path = if path == "-" {
        path.to_owned()
    } else {
        shell_path(path)
    };
    let options = overrides
        .iter()
        .map(|it| format!(" --set {}", shell_word(it)));
    path + &options.collect::<String>()
}

impl Plan {
    /// Returns the shell words that select this scenario with its overrides.
    pub fn arguments(&self) -> String {
        scenario_arguments(&self.path, &self.override_texts())
    }
}
