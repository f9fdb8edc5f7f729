//! The commands that try a fix, or search for one without a budget.

use rebound_sim::scenario::programs::NO_SCENARIO;
use rebound_sim::scenario::{Plan, scenario_arguments};

use super::reruns::PlannedRun;
use crate::report::SuggestedScenarioChange;

/// The fewest seeds of the command that tries a fix.
const MIN_SEEDS: u64 = 20;

/// Returns the command that tries a change of `case` on at least `seeds` seeds.
pub(super) fn to_try(
    case: &PlannedRun,
    change: &SuggestedScenarioChange,
    seeds: u64,
) -> Option<String> {
    let plan = &case.plan;
    if !can_rerun(plan) {
        return None;
    }

    // The same run finds the same fix, whereas a wider search may print the edits of another.
    if change.edits_file() {
        let servers = case.version.options();
        let scenario = plan.arguments();
        return Some(format!(
            "rebound run {scenario} --seed {} {servers} --verbose",
            case.seed
        ));
    }

    let overrides = [&plan.override_texts()[..], &change.overrides].concat();
    let scenario = scenario_arguments(&plan.path, &overrides);
    let servers = match &change.version {
        Some(_) if plan.needs_real_servers().is_some() => "--server PATH".to_owned(),
        Some(version) => format!("--version {version}"),
        None => case.version.options(),
    };

    // Fixed choices make every seed the same run.
    Some(if plan.choices.is_some() {
        format!("rebound run {scenario} {servers}")
    } else {
        let seeds = seeds.max(MIN_SEEDS);
        format!("rebound sweep {scenario} --seeds 0..{seeds} {servers}")
    })
}

/// Returns the command that searches without a budget.
pub(super) fn to_search(case: &PlannedRun) -> Option<String> {
    let plan = &case.plan;
    let servers = case.version.options();
    can_rerun(plan).then(|| format!("rebound compare {} --suggest {servers}", plan.arguments()))
}

/// Returns whether a command can name the scenario. A session has only the traffic of its clients.
fn can_rerun(plan: &Plan) -> bool {
    plan.name != NO_SCENARIO && plan.session().is_none()
}
