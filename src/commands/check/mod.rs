//! `rebound check`: tests the regression seeds and expectations of a scenario folder.

mod cases;
mod folders;
mod text;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use clap::Args;
use itertools::Itertools;
use rebound_batch::check::{
    CheckOmissions, CheckSubject, RegressionCheckResults, RegressionFile, RegressionTaskKind,
    regression_file,
};
use rebound_batch::{Error, RegressionCheckOptions};
use rebound_sim::results::{MODEL, ScenarioTestReport, ScenarioTestTotals};
use rebound_sim::scenario::shell_path;

use crate::arguments::ci::CiArguments;
use crate::arguments::{
    FailOnArgument, JobsArgument, ModelOrServerArguments, ProgramArguments, SCENARIO_DIRECTORY,
    report_all,
};
use crate::exit::{Exit, Failure};
use crate::library::BuiltInScenario;
use crate::output::{Output, print_message};
use crate::progress;
use crate::render::ci::CiReport;
use crate::render::report::{CheckReport, ReportDocument, page};
use crate::render::text::format::check_totals;
use crate::render::text::programs;

/// Arguments of `rebound check`.
#[derive(Args)]
#[command(mut_arg("behaviour", |option| option.help("With SCENARIO and --seed, the server version to simulate")))]
pub struct Arguments {
    /// Scenario files, built-in names or folders
    #[arg(value_name = "SCENARIO")]
    paths: Vec<PathBuf>,
    /// Number of seeds to test each expectation with
    #[arg(long, value_name = "N", default_value_t = RegressionCheckOptions::SEEDS_PER_SCENARIO, value_parser = clap::value_parser!(u64).range(1..))]
    seeds_per_scenario: u64,
    /// The folder with the scenarios and regressions.json [default: scenarios, and the seeds
    /// that were kept in rebound-test]
    #[arg(long, value_name = "DIR")]
    scenarios: Option<PathBuf>,
    #[command(flatten)]
    jobs: JobsArgument,
    /// Also list the cases that passed
    #[arg(long)]
    passed: bool,
    /// Update regressions.json with the current results. With real servers or programs, also add
    /// flagged seeds, and the seeds of scenarios that an audit has saved
    #[arg(long, conflicts_with = "fail_on")]
    bless: bool,
    /// With --bless, keep this seed of SCENARIO. In a folder, keep it wherever it is flagged; repeatable
    #[arg(long = "seed", value_name = "N", requires = "bless")]
    seeds_to_keep: Vec<u64>,
    #[command(flatten)]
    fail_on: FailOnArgument,
    #[command(flatten)]
    target: ModelOrServerArguments,
    #[command(flatten)]
    formats: CiArguments,
    #[command(flatten)]
    programs: ProgramArguments,
}

impl Arguments {
    fn default_folder(&self) -> &Path {
        self.scenarios
            .as_deref()
            .unwrap_or(Path::new(SCENARIO_DIRECTORY))
    }
}

/// Runs the checks. The CI formats are written even if that fails.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    let selected = folders::select(arguments);
    let first = selected.iter().flat_map(BTreeMap::keys).next();
    let folder = first.map_or(arguments.default_folder(), PathBuf::as_path);
    let file = regression_file(folder);
    let mut ci_report = CiReport::new("rebound check", if file.exists() { &file } else { folder });
    ci_report.series = format!("rebound check {}", folder.display());
    let outcome =
        selected.and_then(|folders| check_and_print(arguments, folders, &mut ci_report, out));
    arguments.formats.finish(ci_report, outcome, out)
}

/// Checks `scenarios`, or the whole folder if there are none.
fn check_folder(
    arguments: &Arguments,
    (folder, scenarios): (PathBuf, &[PathBuf]),
    ci_report: &mut CiReport,
    out: &Output,
) -> Result<(ScenarioTestReport, CheckOmissions), Failure> {
    let options = RegressionCheckOptions {
        folder,
        seeds_per_scenario: arguments.seeds_per_scenario,
        threads: arguments.jobs.threads(),
        bless: arguments.bless,
    };

    let target = &arguments.target;
    let mut servers = target.servers.together()?;
    // `test` takes its server from PATH, so its seeds need no --server either.
    if servers.is_none()
        && RegressionFile::has_only_tests_on_servers(&regression_file(&options.folder))
    {
        servers = target
            .find_or_installed()?
            .filter(|behaviour| behaviour.binaries().is_some());
    }

    let overrides = match servers {
        Some(_) => target.overrides.parse()?,
        None => target.overrides.parse_modelled()?,
    };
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
        behaviour: target.find()?,
        built_in: BuiltInScenario::texts(),
        seeds_to_keep: &arguments.seeds_to_keep,
        fail_on: arguments.fail_on.owners(),
    };

    let (checks, omissions) = match progress::check(&options, &subject, out) {
        Ok(checks) => checks,
        Err(error) => {
            cases::add_broken(ci_report, &error);
            if error.mistakes.len() < 2 {
                return Err(error.error.into());
            }
            return Err(report_all(
                error.mistakes.into_iter().map(|mistake| mistake.message),
            ));
        }
    };

    for entry in &checks.blessed {
        print_message(&format!(
            "blessed {} under {}, seed {}: {} (before: {})",
            entry.scenario, entry.behaviour, entry.seeds, entry.found, entry.expected
        ));
    }
    if !checks.blessed.is_empty() && !arguments.seeds_to_keep.is_empty() {
        let folder = shell_path(&options.folder.to_string_lossy());
        let has_software = servers.is_some() || arguments.programs.is_given();
        let with = if has_software {
            " and the same servers and programs"
        } else {
            ""
        };
        let file = regression_file(&options.folder);
        print_message(&format!(
            "wrote {}; test it with `rebound check {folder}`{with}",
            file.display()
        ));
    }

    print_warnings(arguments, &checks);
    cases::add(ci_report, &checks.items, &omissions.warnings);
    cases::add_skipped(ci_report, &omissions.skipped);
    Ok((checks.report, omissions))
}

/// Checks each folder with its named scenarios, prints one report for all, and returns the exit
/// code of the worst outcome.
fn check_and_print(
    arguments: &Arguments,
    folders: BTreeMap<PathBuf, Vec<PathBuf>>,
    ci_report: &mut CiReport,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let mut items = Vec::new();
    let mut omissions = CheckOmissions::default();
    for (folder, scenarios) in folders {
        let (report, omitted) = check_folder(arguments, (folder, &scenarios), ci_report, out)?;
        items.extend(report.items);
        omissions.skipped.extend(omitted.skipped);
        omissions.warnings.extend(omitted.warnings);
    }

    let all = ScenarioTestReport {
        schema: ScenarioTestReport::SCHEMA.to_owned(),
        model: MODEL.to_owned(),
        totals: ScenarioTestTotals::of(&items),
        items,
    };
    let report = CheckReport::new(all, omissions);

    ci_report.heading = check_totals(&report.totals);
    let document = ReportDocument::Check(Box::new(report.clone()));
    ci_report.page = Some(Box::new(move || page(&document, &[])));
    out.report(&report, |out| text::text(out, &report, arguments.passed))?;

    if report.items.is_empty() {
        let folder = match &arguments.paths[..] {
            [] => arguments.default_folder().display().to_string(),
            paths => paths.iter().map(|path| path.display()).join(", "),
        };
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

    // An untested seed's run proves nothing, as when its fault never fired. A drifted seed has the
    // recorded verdict and findings, but another trace hash.
    Ok(if report.totals.failed > 0 {
        Exit::Flagged
    } else if report.items.iter().any(text::is_untested) {
        print_message(if arguments.bless {
            "a run that tests nothing was not blessed: make its fault meet the clients, or save a new one with `rebound test`"
        } else {
            "an untested seed cannot show a bug: make its fault meet the clients, and keep it again with --bless"
        });
        Exit::Inconclusive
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
