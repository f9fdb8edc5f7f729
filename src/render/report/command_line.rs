//! Builds the `rebound` command lines that reports show for reproducing a seed.

use rebound_batch::verify::RunSpec;
use rebound_sim::results::{RunReport, SweepReport, Verdict};
use rebound_sim::scenario::programs::NO_SCENARIO;
use rebound_sim::scenario::{Plan, scenario_arguments, shell_word};
use rebound_sim::valkey::Behaviour;

use crate::render::text::format::{scenario_file, version_options};

/// Returns the shell words for a report's scenario. `path` is empty in reports from older versions.
pub fn scenario(path: &str, name: &str, overrides: &[String]) -> String {
    scenario_arguments(&scenario_file(path, name), overrides)
}

/// Returns the shell words for a sweep's scenario.
pub fn scenario_of(report: &SweepReport) -> String {
    scenario(&report.scenario_path, &report.scenario, &report.overrides)
}

/// Returns `rebound COMMAND` for a seed. `scenario` is the result of [`scenario`].
pub fn for_seed(command: &str, scenario: &str, seed: &str, version: &str) -> String {
    format!(
        "rebound {command} {scenario} --seed {} {}",
        shell_word(seed),
        version_options(version)
    )
}

/// Returns the command that keeps a seed as a regression seed, if a file or the library has its
/// scenario.
pub fn to_keep_seed(plan: &Plan, seed: u64, version: &Behaviour) -> Option<String> {
    let has_scenario = plan.name != NO_SCENARIO && plan.path != "-" && plan.session().is_none();
    if !has_scenario {
        return None;
    }

    let scenario = plan.arguments();
    let options = version.options();
    Some(format!(
        "rebound check {scenario} --keep --seed {seed} {options}"
    ))
}

/// Returns that command for a flagged run, if its scenario and its seed suffice to repeat it.
pub fn to_keep(case: &RunSpec, report: &RunReport) -> Option<String> {
    if report.verdict != Verdict::Flagged || case.schedule.is_some() {
        return None;
    }
    to_keep_seed(&case.plan, case.seed, case.version)
}

/// Returns the command that searches the delays of a seed, with its heading. Returns nothing unless
/// the program starts its own servers.
pub fn to_find_delays(plan: &Plan, seed: u64, version: &Behaviour) -> String {
    if !plan.is_self_contained() {
        return String::new();
    }

    let scenario = plan.arguments();
    let options = version.options();
    format!(
        "To find the delay that the failure needs:\nrebound cause {scenario} --seed {seed} {options}\n"
    )
}
