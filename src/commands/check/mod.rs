//! `rebound check`: tests the regression seeds and expectations of a scenario folder.

mod cases;
mod text;

use std::path::PathBuf;

use clap::Args;
use itertools::Itertools;
use rebound_batch::check::{
    CheckSubject, RegressionCheckResults, RegressionTaskKind, regression_file,
};
use rebound_batch::{Error, RegressionCheckOptions};

use crate::arguments::ci::CiArguments;
use crate::arguments::{
    FailOnArgument, JobsArgument, OverrideArguments, ProgramArguments, RealServerArguments,
    ScenarioSource, report_all,
};
use crate::exit::{Exit, Failure};
use crate::output::{Output, print_message};
use crate::progress;
use crate::render::ci::CiReport;
use crate::render::report::{CheckReport, ReportDocument, page};
use crate::render::text::format::check_totals;
use crate::render::text::programs;

/// Arguments of `rebound check`.
#[derive(Args)]
pub struct Arguments {
    /// A folder, or scenario files of one folder. Their seeds are in that folder's regressions.json
    #[arg(value_name = "SCENARIO", conflicts_with = "scenarios")]
    paths: Vec<PathBuf>,
    /// Number of seeds to test each expectation with
    #[arg(long, value_name = "N", default_value_t = RegressionCheckOptions::SEEDS_PER_SCENARIO, value_parser = clap::value_parser!(u64).range(1..))]
    seeds_per_scenario: u64,
    /// The folder with the scenarios and regressions.json
    #[arg(long, value_name = "DIR", default_value = "scenarios")]
    scenarios: PathBuf,
    #[command(flatten)]
    jobs: JobsArgument,
    /// Also list the cases that passed
    #[arg(long)]
    passed: bool,
    /// Update regressions.json with the current results. With real servers or programs, also add
    /// flagged seeds, and the seeds of scenarios that an audit has saved
    #[arg(long, conflicts_with_all = ["overrides", "fail_on"])]
    bless: bool,
    /// With --bless, keep this seed wherever its run is flagged, and search no others; repeatable
    #[arg(long = "seed", value_name = "N", requires = "bless")]
    seeds_to_keep: Vec<u64>,
    #[command(flatten)]
    fail_on: FailOnArgument,
    #[command(flatten)]
    servers: RealServerArguments,
    #[command(flatten)]
    overrides: OverrideArguments,
    #[command(flatten)]
    formats: CiArguments,
    #[command(flatten)]
    programs: ProgramArguments,
}

/// Runs the checks. The CI formats are written even if that fails.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    arguments.formats.probe()?;
    let (folder, scenarios) = selection(arguments)?;
    let file = regression_file(&folder);
    let mut ci_report = CiReport::new("rebound check", if file.exists() { &file } else { &folder });
    ci_report.series = format!("rebound check {}", folder.display());
    let outcome = check_and_print(arguments, (folder, &scenarios), &mut ci_report, out);
    arguments.formats.finish(ci_report, outcome, out)
}

/// Returns the folder, and the scenarios in it that the command line has named.
fn selection(arguments: &Arguments) -> Result<(PathBuf, Vec<PathBuf>), Failure> {
    match &arguments.paths[..] {
        [] => return Ok((arguments.scenarios.clone(), Vec::new())),
        [folder] if folder.is_dir() => return Ok((folder.clone(), Vec::new())),
        _ => {}
    }
    let resolve = |path: &PathBuf| match ScenarioSource::resolve_scenario(path)? {
        ScenarioSource::File(file) => Ok(file),
        ScenarioSource::BuiltIn(_) | ScenarioSource::StandardInput => Err(Failure::usage(format!(
            "check needs a file: save {0} first, as with `rebound scenarios {0} > {0}.json`",
            path.display()
        ))),
    };
    let files: Vec<PathBuf> = arguments.paths.iter().map(resolve).try_collect()?;
    let mut folders = files.iter().map(|file| {
        file.parent()
            .filter(|folder| !folder.as_os_str().is_empty())
            .map_or(".".into(), PathBuf::from)
    });
    let folder = folders.all_equal_value().map_err(|_| Failure::usage("the scenarios are in several folders, and each has its own regressions.json: check one folder at a time"))?;
    Ok((folder, files))
}

fn check_and_print(
    arguments: &Arguments,
    (folder, scenarios): (PathBuf, &[PathBuf]),
    ci_report: &mut CiReport,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let options = RegressionCheckOptions {
        folder,
        seeds_per_scenario: arguments.seeds_per_scenario,
        threads: arguments.jobs.threads(),
        bless: arguments.bless,
    };
    let (servers, overrides) = arguments.servers.single_with(&arguments.overrides)?;
    let attach_programs = |plan| {
        arguments
            .programs
            .apply(plan)
            .map_err(|failure| Error::Input(failure.message))
    };
    let subject = CheckSubject {
        servers,
        overrides: &overrides,
        program_groups: arguments.programs.groups()?.collect(),
        attach_programs: Some(&attach_programs),
        scenarios,
        seeds_to_keep: &arguments.seeds_to_keep,
        fail_on: arguments.fail_on.owners(),
    };
    let (checks, skipped) = match progress::check(&options, &subject, out) {
        Ok(checks) => checks,
        Err(error) => {
            cases::add_broken(ci_report, &error);
            if error.mistakes.len() < 2 {
                return Err(error.error.into());
            }
            return Err(report_all(error.mistakes.into_iter().map(|it| it.message)));
        }
    };
    for entry in &checks.blessed {
        print_message(&format!(
            "blessed {} under {}, seed {}: {} (before: {})",
            entry.scenario, entry.behaviour, entry.seeds, entry.found, entry.expected
        ));
    }
    print_warnings(arguments, &checks);
    cases::add(ci_report, &checks.items);
    cases::add_skipped(ci_report, &skipped);
    let report = CheckReport::new(checks.report, skipped);
    ci_report.heading = check_totals(&report.totals);
    let document = ReportDocument::Check(Box::new(report.clone()));
    ci_report.page = Some(Box::new(move || page(&document, &[])));
    out.report(&report, |out| text::text(out, &report, arguments.passed))?;
    if report.items.is_empty() {
        let folder = options.folder.display();
        let which = if report.skipped.is_empty() {
            ""
        } else {
            " that applies"
        };
        let message = format!(
            "nothing to check: no scenario in {folder} has an expectation{which}; \
             add one, such as \"expect\": [{{\"verdict\": \"clean\"}}]"
        );
        let nothing = Failure::new(Exit::NothingRan, message);
        print_message(&nothing.message);
        ci_report.record_failure(&nothing);
        return Ok(nothing.exit);
    }
    Ok(if report.totals.failed > 0 {
        Exit::Flagged
    } else if report.totals.drifted > 0 {
        Exit::Drifted
    } else {
        Exit::Clean
    })
}

/// Warns of the limits that programs have met, and of seeds of `--seed` that were not kept.
fn print_warnings(arguments: &Arguments, checks: &RegressionCheckResults) {
    let tasks = || checks.items.iter().map(|(task, _)| task);
    let warnings = tasks().flat_map(|task| programs::warnings(&task.plan.program_reports()));
    for warning in warnings.unique() {
        print_message(&format!("warning: {warning}"));
    }
    for wanted in &arguments.seeds_to_keep {
        if !tasks()
            .any(|task| matches!(task.what, RegressionTaskKind::Seed(seed, _) if seed == *wanted))
        {
            print_message(&format!(
                "warning: seed {wanted} flags no scenario, so it was not kept"
            ));
        }
    }
}
