//! Repeats the run of a saved report to regenerate its sequence diagram.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rebound_batch::verify::RunSpec;
use rebound_sim::scenario::SCENARIO_EXTENSIONS;
use rebound_view::TimeWindow;

use crate::arguments::{OverrideArguments, behaviour_named, load};
use crate::exit::Failure;
use crate::library::BuiltInScenario;
use crate::render::report::run::{RunPageData, capture};

/// Repeats a `stored` run to draw it. Unless a scenario is `named`, one with the same name and
/// hash is looked for next to `source`, in `scenarios/` and in the built-in library.
///
/// # Errors
/// If the named scenario has another hash, or the model panics.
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
    let plan = match named {
        Some(path) => {
            let (plan, _) = load(path, None, overrides)?;
            let hash = format!("{:032x}", plan.hash);
            if hash != report.scenario_hash {
                return Err(Failure::usage(format!(
                    "{} is not the scenario of this run: its hash is {hash}, and the run's {}",
                    path.display(),
                    report.scenario_hash
                )));
            }
            Some(plan)
        }
        None => candidate_paths(&report.scenario, source)
            .iter()
            .filter_map(|path| rebound_sim::scenario::load(path).ok())
            .filter(|plan| plan.needs_real_servers().is_none())
            .chain(built_in)
            .map(Arc::new)
            .find(|plan| format!("{:032x}", plan.hash) == report.scenario_hash),
    };
    let behaviour = behaviour_named(&report.behaviour);
    let details = match (plan, behaviour, report.seed.parse::<u64>()) {
        _ if !stored.extensions.programs.is_empty() => Err(
            "The run had programs, which a stored result never starts: give `rebound report` the \
             scenario, the seed and the programs to draw it."
                .to_owned(),
        ),
        (None, ..) => Err(format!(
            "The scenario ({}.json, hash {}) was found neither next to the report nor in \
             scenarios/: name it with --scenario FILE, and repeat any --set, to draw the run.",
            report.scenario, report.scenario_hash
        )),
        (Some(plan), Ok(behaviour), Ok(seed)) => {
            let case = RunSpec::new(plan, behaviour, seed);
            let again = capture(&case, window)?;
            if again.report.trace_hash == report.trace_hash {
                stored.explanation = again.explanation;
                again.details
            } else {
                Err(format!(
                    "Under this build, seed {seed} gives a different run (trace {} instead of {}), \
                     or the run followed a schedule: it is not drawn.",
                    again.report.trace_hash, report.trace_hash
                ))
            }
        }
        (Some(_), ..) => Err(format!(
            "This Rebound has no behaviour {} or cannot read seed {}.",
            report.behaviour, report.seed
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
    let files = |folder: &Path| SCENARIO_EXTENSIONS.map(|it| folder.join(format!("{name}.{it}")));
    folders
        .flat_map(files)
        .filter(|path| path.is_file())
        .collect()
}
