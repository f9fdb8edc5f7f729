//! Builds the `rebound` command lines that reports show for reproducing a seed.

use rebound_batch::verify::RunSpec;
use rebound_sim::results::{RareFinding, RunReport, SweepReport, Verdict};
use rebound_sim::scenario::programs::NO_SCENARIO;
use rebound_sim::scenario::{Plan, scenario_arguments, shell_word};
use rebound_sim::valkey::Behaviour;

use crate::render::document::{Document, next_command};
use crate::render::text::format::{scenario_file, version_options};

/// Returns the shell words for a report's scenario. `path` is empty in reports from older versions.
pub fn scenario(path: &str, name: &str, overrides: &[String]) -> String {
    scenario_arguments(&scenario_file(path, name), overrides)
}

/// Returns `rebound COMMAND` for a seed of a sweep.
pub fn for_seed_of(command: &str, report: &SweepReport, seed: &str) -> String {
    for_seed(command, &scenario_of(report), seed, &report.version)
}

/// Returns the command that replays the aimed run of a sweep's finding.
pub fn for_aimed_run(report: &SweepReport, rare: &RareFinding) -> String {
    let overrides = [&report.overrides[..], &rare.set].concat();
    let scenario = scenario(&report.scenario_path, &report.scenario, &overrides);
    for_seed("replay", &scenario, &rare.seed, &report.version)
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
pub fn to_find_delays(plan: &Plan, seed: u64, version: &Behaviour) -> Document {
    if !plan.is_self_contained() {
        return Document::default();
    }

    let scenario = plan.arguments();
    let options = version.options();
    let line = format!("rebound cause {scenario} --seed {seed} {options}");
    next_command("To find the delay that the failure needs:", line)
}

/// Suggests the command to run after a run, which `replay` repeats.
pub fn after_run(case: &RunSpec, report: &RunReport, replay: &str) -> Option<Document> {
    let events = next_command("To see the events:", replay);
    match report.verdict {
        // A schedule or a session fixes the run, and only `replay` can follow it.
        Verdict::Clean if case.schedule.is_some() || case.plan.session().is_some() => None,
        Verdict::Clean => {
            let scenario = case.plan.arguments();
            let sweep = format!(
                "rebound sweep {scenario} --seeds 0..100 {}",
                case.version.options()
            );
            Some(next_command("To try other timings:", sweep))
        }
        Verdict::Inconclusive if report.stopped.is_some() => None,
        Verdict::Flagged if case.schedule.is_none() => {
            Some(to_find_delays(&case.plan, case.seed, case.version) + events)
        }
        Verdict::Flagged | Verdict::Inconclusive => Some(events),
    }
}
