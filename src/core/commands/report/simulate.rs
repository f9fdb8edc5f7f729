//! Executes the run, sweep, comparison or check for `rebound report` when given scenarios.

use std::path::{Path, PathBuf};

use rebound_batch::check::CheckSubject;
use rebound_batch::verify::RunSpec;
use rebound_batch::{CompareOptions, RegressionCheckOptions, Seeds, SweepOptions};

use super::{Arguments, first_given};
use crate::arguments::{RunArguments, SeedRange, load};
use crate::commands::run::find_fix;
use crate::commands::sweep::{FeaturedRun, FinishedSweep};
use crate::commands::{cause, compare};
use crate::exit::{Exit, Failure};
use crate::library::BuiltInScenario;
use crate::output::Output;
use crate::progress;
use crate::render::report::ReportDocument;
use crate::render::report::run::{RunPageData, SideBySideRuns, capture_verified};

/// Executes a run, a sweep or a comparison of `scenarios`, depending on the options.
pub fn run(
    arguments: &Arguments,
    scenarios: Vec<PathBuf>,
    out: &Output,
) -> Result<ReportDocument, Failure> {
    if let Some(scenario) = &arguments.scenario {
        return Err(Failure::usage(format!(
            "--scenario {} names the scenario of a run's JSON, but the input is a scenario: \
             leave it out",
            scenario.display()
        )));
    }
    let Some(SeedRange { seeds, .. }) = arguments.seeds.clone() else {
        let [scenario] = &scenarios[..] else {
            return Err(Failure::usage(
                "several scenarios need a seed range to be compared: expected --seeds A..B",
            ));
        };
        return match &arguments.versions {
            None => run_document(arguments, scenario.clone(), out),
            Some(names) => side_by_side_document(arguments, scenario, names, out),
        };
    };
    match (&scenarios[..], &arguments.versions) {
        ([scenario], None) => sweep_document(arguments, scenario, seeds, out),
        (_, _) => comparison_document(arguments, &scenarios, seeds, out),
    }
}

fn sweep_document(
    arguments: &Arguments,
    scenario: &Path,
    seeds: Seeds,
    out: &Output,
) -> Result<ReportDocument, Failure> {
    let (plan, version) = arguments.version.load(scenario)?;
    let options = SweepOptions {
        version,
        threads: arguments.jobs.threads(),
        detail: true,
        ..SweepOptions::new(arguments.programs.apply(plan)?, seeds)
    };
    let swept = progress::sweep(&options, out)?;
    let plan = Some(&options.plan);
    let mut finished = FinishedSweep::new(plan, version, &options.seeds, &swept.report, &[]);
    finished.requested.clone_from(&arguments.version.version);

    let fix = match FeaturedRun::of(&finished) {
        Some(run) => run.fix(&finished, out)?,
        None => None,
    };
    Ok(ReportDocument::Sweep(
        Box::new(swept.report),
        fix.map(Box::new),
    ))
}

fn comparison_document(
    arguments: &Arguments,
    scenarios: &[PathBuf],
    seeds: Seeds,
    out: &Output,
) -> Result<ReportDocument, Failure> {
    let mut versions = match (&arguments.versions, arguments.version.find()?) {
        (Some(names), _) => compare::versions(names)?,
        (None, Some(version)) => vec![version],
        (None, None) => Vec::new(),
    };
    let plans = compare::plans(
        scenarios,
        &arguments.version.overrides,
        &arguments.programs,
        &versions,
    )?;
    if versions.is_empty() {
        versions = compare::default_versions(&plans)?;
    }

    let options = CompareOptions {
        threads: arguments.jobs.threads(),
        ..CompareOptions::new(plans, versions, seeds)
    };
    let result = progress::compare(&options, out)?;
    if result.runs < result.of {
        return Err(Failure::new(
            Exit::Inconclusive,
            "the comparison was stopped: no page was written",
        ));
    }
    Ok(ReportDocument::Compare(Box::new(result.report)))
}

/// Checks a folder of scenarios. `--seeds 0..N` sets the number of seeds per expectation.
pub fn check(
    arguments: &Arguments,
    folder: &Path,
    out: &Output,
) -> Result<ReportDocument, Failure> {
    let shown = folder.display();
    if arguments.inputs.len() > 1 {
        return Err(Failure::usage(format!(
            "{shown} is a folder: expected no other input"
        )));
    }
    let others = [
        ("--seed", arguments.seed.is_some()),
        ("--version", arguments.version.version.is_some()),
        ("a program", arguments.programs.is_given()),
        ("--versions", arguments.versions.is_some()),
    ];
    if let Some(option) = first_given(&others).or(arguments.diagram_option()) {
        return Err(Failure::usage(format!(
            "{option} applies to a scenario, but {shown} is a folder of scenarios to check: \
             leave it out, or name the scenario"
        )));
    }

    let seeds_per_scenario = match arguments.seeds.as_ref().map(|range| &range.seeds) {
        None => RegressionCheckOptions::SEEDS_PER_SCENARIO,
        Some(Seeds(seeds)) if seeds.start == 0 => seeds.end,
        Some(seeds) => {
            return Err(Failure::usage(format!(
                "a check tests each expectation with seeds starting at 0: expected --seeds 0..{}, \
                 found {seeds}",
                seeds.0.end
            )));
        }
    };

    let target = &arguments.version;
    let (servers, overrides) = target.servers.single_with(&target.overrides)?;
    let options = RegressionCheckOptions {
        seeds_per_scenario,
        uses_sample_budget: arguments.seeds.is_none(),
        threads: arguments.jobs.threads(),
        subject: CheckSubject {
            servers,
            overrides,
            built_in: BuiltInScenario::texts(),
            ..CheckSubject::default()
        },
        ..RegressionCheckOptions::new(folder)
    };

    let report = rebound_batch::check::check(&options, &mut progress::of_check(out)?)
        .map_err(|error| error.error)?
        .report;
    if report.items.is_empty() {
        let message = format!(
            "nothing to check or to index: {shown} has no pages, and no scenario with an expectation"
        );
        return Err(Failure::new(Exit::NothingRan, message));
    }
    Ok(ReportDocument::Check(Box::new(report), Vec::new()))
}

/// Runs one seed under several behaviours.
fn side_by_side_document(
    arguments: &Arguments,
    scenario: &Path,
    names: &[String],
    out: &Output,
) -> Result<ReportDocument, Failure> {
    let versions = compare::versions(names)?;
    if versions.len() < 2 {
        return Err(Failure::usage(format!(
            "--versions shows runs under several versions: expected at least two, found {}; \
             for one, use --version",
            names.join(",")
        )));
    }
    let window = arguments.window.window()?;
    let seed = arguments.seed.unwrap_or(RunArguments::DEFAULT_SEED);
    let (plan, _) = load(scenario, None, &arguments.version.overrides)?;
    let plan = arguments.programs.apply(plan)?;
    let cases = versions
        .into_iter()
        .map(|version| RunSpec::new(plan.clone(), version, seed).recorded());
    let cases = cases.collect::<Result<Vec<_>, _>>()?;
    let runs = out.with_spinner(&cases[0].title(), || SideBySideRuns::new(&cases, window))?;
    Ok(ReportDocument::SideBySide(Box::new(runs)))
}

/// Runs one seed. A flagged run is repeated first, to verify that it reproduces.
fn run_document(
    arguments: &Arguments,
    scenario: PathBuf,
    out: &Output,
) -> Result<ReportDocument, Failure> {
    let run = RunArguments {
        scenario,
        version: arguments.version.clone(),
        schedule: None,
        stop_at: None,
        keep_files: None,
        trace: arguments.trace.clone(),
        programs: arguments.programs.clone(),
    };
    let case = run.case(arguments.seed)?.with_journal();
    let window = arguments.window.window()?;
    let cause = arguments.cause.then(|| cause::of(&case, out)).transpose()?;
    let case = out.with_spinner(&case.title(), || case.recorded())?;
    run.trace.verify(&case)?;
    let mut run = out.with_spinner(&case.title(), || capture_verified(&case, window))?;
    run.explanation.fix = find_fix(&case, &run.report, &run.explanation, out)?;
    Ok(ReportDocument::Run(Box::new(RunPageData { cause, ..run })))
}
