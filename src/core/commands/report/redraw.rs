//! Repeats the run of a saved report to regenerate its sequence diagram.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rebound_batch::verify::RunSpec;
use rebound_sim::scenario::{Plan, SCENARIO_EXTENSIONS};
use rebound_sim::valkey::stored_version_name;
use rebound_view::TimeWindow;

use crate::arguments::{OverrideArguments, load, version_named};
use crate::exit::Failure;
use crate::library::BuiltInScenario;
use crate::render::report::run::{RunPageData, capture};

/// Repeats a `stored` run to draw it. Unless a scenario is `named`, one with the same name and
/// hash is looked for next to `source`, in `scenarios/` and in the built-in library.
///
/// A built-in scenario's hash changes when a release rewords its description. That scenario is
/// therefore tried whatever its hash, and is drawn if it gives the stored trace and findings.
///
/// # Errors
/// If the named scenario is not the run's, or the model panics.
pub fn redraw(
    mut stored: RunPageData,
    source: &Path,
    named: Option<&Path>,
    overrides: &OverrideArguments,
    window: TimeWindow,
) -> Result<RunPageData, Failure> {
    let report = &stored.report;
    let built_in =
        BuiltInScenario::find(&report.scenario).and_then(|scenario| scenario.load().ok());
    let has_stored_hash = |plan: &Plan| format!("{:032x}", plan.hash) == report.scenario_hash;
    let other_scenario = |path: &Path, plan: &Plan| {
        Failure::usage(format!(
            "{} is not the scenario of this run: its hash is {:032x}, and the run's {}",
            path.display(),
            plan.hash,
            report.scenario_hash
        ))
    };

    let plan = match named {
        Some(path) => {
            let (plan, _) = load(path, None, overrides)?;
            if !has_stored_hash(&plan) && built_in.is_none_or(|built_in| built_in.hash != plan.hash)
            {
                return Err(other_scenario(path, &plan));
            }
            Some(plan)
        }
        None => candidate_paths(&report.scenario, source)
            .iter()
            .filter_map(|path| rebound_sim::scenario::load(path).ok())
            .filter(|plan| plan.needs_real_servers().is_none())
            .find(has_stored_hash)
            .or(built_in.filter(|plan| plan.needs_real_servers().is_none()))
            .map(Arc::new),
    };

    // `details` is the diagram's data, or else the reason why the page has no diagram.
    let version = version_named(&stored_version_name(&report.version));
    let not_found = format!(
        "The scenario ({}.json, hash {}) was found neither next to the report nor in \
             scenarios/: name it with --scenario FILE, and repeat any --set, to draw the run.",
        report.scenario, report.scenario_hash
    );
    let details = match (plan, version, report.seed.parse::<u64>()) {
        _ if !stored.report.programs.is_empty() => Err(
            "The run had programs, which a stored result never starts: give `rebound report` the \
             scenario, the seed and the programs to draw it."
                .to_owned(),
        ),
        (None, ..) => Err(not_found),
        (Some(plan), Ok(version), Ok(seed)) => {
            let case = RunSpec::new(plan, version, seed);
            let again = capture(&case, window)?;
            let is_original = has_stored_hash(&case.plan);
            let is_same_run = again.report.trace_hash == report.trace_hash
                && (is_original || again.report.causes == report.causes);
            if is_same_run {
                // JSON does not store how long a finding's state lasted.
                for (old, new) in stored.report.findings.iter_mut().zip(again.report.findings) {
                    if old.check == new.check && old.at_ns == new.at_ns {
                        old.owner = new.owner;
                        old.data = new.data;
                    }
                }
                let fix = stored.explanation.fix.take();
                stored.explanation = again.explanation;
                stored.explanation.fix = fix;
                if stored.report.bounced_clients.is_none()
                    && stored.report.clients == again.report.clients
                {
                    stored.report.bounced_clients = again.report.bounced_clients;
                }
                again.details
            } else if !is_original {
                if let Some(path) = named {
                    return Err(other_scenario(path, &case.plan));
                }
                Err(not_found)
            } else {
                Err(format!(
                    "Under this build, seed {seed} gives a different run (trace {} instead of {}), \
                     or the run followed a schedule: it is not drawn.",
                    again.report.trace_hash, report.trace_hash
                ))
            }
        }
        (Some(plan), ..) if !has_stored_hash(&plan) => Err(not_found),
        (Some(_), ..) => Err(format!(
            "This Rebound has no version {} or cannot read seed {}.",
            report.version, report.seed
        )),
    };
    Ok(RunPageData { details, ..stored })
}

/// Returns the paths at which to look for the scenario `name`.
fn candidate_paths(name: &str, source: &Path) -> Vec<PathBuf> {
    // The name comes from an untrusted file, so it must not act as a path.
    if name.contains(['/', '\\']) {
        return Vec::new();
    }
    let folders = source.parent().into_iter().chain([Path::new("scenarios")]);
    let files = |folder: &Path| {
        SCENARIO_EXTENSIONS.map(|extension| folder.join(format!("{name}.{extension}")))
    };
    folders
        .flat_map(files)
        .filter(|path| path.is_file())
        .collect()
}
