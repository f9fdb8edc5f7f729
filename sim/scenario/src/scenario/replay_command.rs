//! The command line that repeats a run.

use rebound_server::text::shell_path;
use rebound_server::valkey::Behaviour;

use super::Plan;

/// Returns the `rebound replay` command for a run.
pub fn replay_command(plan: &Plan, behaviour: &Behaviour, seed: u64) -> String {
    format!(
        "rebound replay {} --seed {seed} {}",
        shell_path(plan.visit.as_ref().map_or(&plan.path, |visit| visit.file())),
        behaviour.options()
    )
}
