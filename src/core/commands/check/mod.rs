//! `rebound check`: tests the regression seeds and expectations of a scenario folder.

mod cases;
mod doubt;
mod folders;
mod next;
mod saved_run;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use itertools::Itertools;
use rebound_batch::check::{
    CheckReport, CheckSubject, ProgramAttacher, RegressionCheckError, RegressionCheckResults,
    RegressionFile, RegressionTaskKind, check, regression_file,
};
use rebound_batch::verify::RunSpec;
use rebound_batch::{Error, RegressionCheckOptions};
use rebound_sim::results::Verdict;
use rebound_sim::scenario::shell_path;
use rebound_trial::judge::{Objection, Tolerance, verdict};

use self::doubt::CheckDoubt;
use crate::arguments::ci::CiArguments;
use crate::arguments::{
    FailOnArgument, JobsArgument, ModelOrServerArguments, ProgramArguments, RealServerArguments,
    SCENARIO_DIRECTORY, TraceHashArgument, report_all,
};
use crate::commands::real::{REAL_JOBS, RealJobs};
use crate::exit::{Exit, Failure};
use crate::library::BuiltInScenario;
use crate::output::{Output, ReportView, print_message, print_warning};
use crate::progress;
use crate::render::ci::CiReport;
use crate::render::report::{ReportDocument, check as check_page, page};
use crate::render::text::keep_advice::KeepAdvice;
use crate::render::text::summary::caveats;
use crate::render::text::{check as text, programs};

/// Arguments of `rebound check`.
#[derive(Args)]
#[command(mut_arg("version", |option| option.help("Retest the kept seeds on this server version; with --keep, add a seed under it")))]
pub struct Arguments {
    /// Scenario files, built-in names or folders
    #[arg(value_name = "SCENARIO")]
    paths: Vec<PathBuf>,
    /// Number of seeds to test each expectation with [default: 20 to 1000, by a budget of work]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    seeds_per_scenario: Option<u64>,
    /// The folder with the scenarios and regressions.json [default: scenarios, and the seeds
    /// that were kept in rebound-test]
    #[arg(long, value_name = "DIR")]
    scenarios: Option<PathBuf>,
    #[command(flatten)]
    jobs: JobsArgument,
    /// Also list the seeds and expectations that passed
    #[arg(long)]
    passed: bool,
    /// Keep the current results in regressions.json. With real servers or programs, also add
    /// flagged seeds, and the seeds of scenarios that an audit has saved
    #[arg(long, conflicts_with = "fail_on")]
    keep: bool,
    /// Run the kept seeds with this --server, --set or program, and report which findings are gone,
    /// remain or are new. --version implies it
    #[arg(long, conflicts_with = "keep")]
    retest: bool,
    /// With --keep, add this seed of SCENARIO. In a folder, add it wherever it is flagged; repeatable
    #[arg(long = "seed", value_name = "N", requires = "keep")]
    seeds_to_keep: Vec<u64>,
    #[command(flatten)]
    fail_on: FailOnArgument,
    #[command(flatten)]
    target: ModelOrServerArguments,
    #[command(flatten)]
    formats: CiArguments,
    #[command(flatten)]
    programs: ProgramArguments,
    #[command(flatten)]
    trace: TraceHashArgument,
}

impl Arguments {
    fn mode(&self) -> CheckMode {
        let names_version = self.target.version.is_some() && !self.keep;
        if self.retest || names_version {
            CheckMode::Retest
        } else {
            CheckMode::Recorded
        }
    }

    fn default_folder(&self) -> &Path {
        self.scenarios
            .as_deref()
            .unwrap_or(Path::new(SCENARIO_DIRECTORY))
    }
}

/// The two questions that `check` answers.
#[derive(Copy, Clone, PartialEq, Eq)]
enum CheckMode {
    /// Do the seeds and expectations have their recorded results?
    Recorded,
    /// Are the findings of the kept seeds gone on other software?
    Retest,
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
        selected.and_then(|folders| check_and_print(arguments, &folders, &mut ci_report, out));
    arguments.formats.finish(ci_report, outcome, out)
}

/// Returns the options that check `scenarios`, or the whole folder if there are none.
fn options_for(
    arguments: &Arguments,
    folder: &Path,
    scenarios: &[PathBuf],
) -> Result<RegressionCheckOptions, Failure> {
    let target = &arguments.target;
    let mut servers = target.servers.together()?;
    // `test` takes its server from PATH, so its seeds need no --server either.
    if servers.is_none()
        && target.version.is_none()
        && let Some(name) = RegressionFile::server_of_tests(&regression_file(folder))
    {
        servers = RealServerArguments::installed(name)?;
    }

    let overrides = match servers {
        Some(_) => target.overrides.parse()?,
        None => target.overrides.parse_modelled()?,
    };
    let programs = arguments.programs.clone();
    let attach_programs = move |plan| {
        programs
            .apply(plan)
            .map_err(|failure| Error::Input(failure.message))
    };

    Ok(RegressionCheckOptions {
        folder: folder.to_owned(),
        seeds_per_scenario: arguments
            .seeds_per_scenario
            .unwrap_or(RegressionCheckOptions::SEEDS_PER_SCENARIO),
        uses_sample_budget: arguments.seeds_per_scenario.is_none(),
        threads: arguments.jobs.threads(),
        keep: arguments.keep,
        subject: CheckSubject {
            servers,
            overrides,
            program_groups: arguments.programs.groups()?.collect(),
            attach_programs: Some(ProgramAttacher(Arc::new(attach_programs))),
            find_kept_test: REAL_JOBS.get().map(RealJobs::kept_test_finder),
            scenarios: scenarios.to_vec(),
            version: target.find()?,
            built_in: BuiltInScenario::texts(),
            seeds_to_keep: arguments.seeds_to_keep.clone(),
            fail_on: arguments.fail_on.owners().map(<[_]>::to_vec),
        },
    })
}

/// Checks one folder, and adds its cases to `ci_report`.
fn check_folder(
    arguments: &Arguments,
    mode: CheckMode,
    options: &RegressionCheckOptions,
    ci_report: &mut CiReport,
    out: &Output,
) -> Result<RegressionCheckResults, Failure> {
    let checks = match mode {
        CheckMode::Recorded => check(options, &mut progress::of_check(out)?),
        CheckMode::Retest => rebound_batch::check::retest(options, &mut progress::of_check(out)?),
    };
    let mut checks = checks.map_err(|error| report_broken(error, ci_report))?;

    add_caveats(&mut checks);

    let report = &checks.report;
    checks.report.next = match mode {
        CheckMode::Recorded => {
            print_kept(arguments, &checks, options);
            cases::add(ci_report, &checks.items, &checks.changes, &report.warnings);
            cases::add_skipped(ci_report, &report.skipped);
            if arguments.keep {
                next::for_flagged_seeds(arguments, &checks.items)
            } else {
                Vec::new()
            }
        }
        CheckMode::Retest => {
            cases::add(ci_report, &checks.items, &[], &[]);
            next::for_retest(&report.retested)
        }
    };

    print_warnings(arguments, &checks);
    Ok(checks)
}

/// Gives each item the caveats that `run` or `sweep` would print for it.
fn add_caveats(checks: &mut RegressionCheckResults) {
    for ((task, result), item) in checks.items.iter_mut().zip(&mut checks.report.items) {
        let mut all = match (&task.what, &result.run, &result.sample) {
            (RegressionTaskKind::Seed(seed, _), Some(run), _) => {
                let case = RunSpec::new(Arc::clone(&task.plan), task.version, *seed);
                caveats::of_run(&case, run)
            }
            (_, _, Some(sample)) => caveats::of_sample(&task.plan, task.version, sample),
            (_, _, None) => caveats::of_scenario(&task.plan, task.version),
        };

        // These have their own places in the report.
        let mut printed = programs::warnings(&task.plan.program_reports());
        printed.extend(task.plan.former_defaults(&[task.version]).notice());
        all.retain(|caveat| !printed.contains(caveat) && !item.untested.contains(caveat));

        item.caveats.clone_from(&all);
        result.item.caveats = all;
    }
}

/// Adds the cases of a check that has ended with `error`, and returns the failure to print.
fn report_broken(error: RegressionCheckError, ci_report: &mut CiReport) -> Failure {
    cases::add_broken(ci_report, &error);
    if error.mistakes.len() < 2 {
        return error.error.into();
    }
    report_all(error.mistakes.into_iter().map(|mistake| mistake.message))
}

/// Lists the entries that `--keep` has written.
fn print_kept(
    arguments: &Arguments,
    checks: &RegressionCheckResults,
    options: &RegressionCheckOptions,
) {
    for entry in &checks.kept {
        print_message(&format!(
            "kept {} under {}, seed {}: {} (before: {})",
            entry.scenario, entry.version, entry.seeds, entry.found, entry.expected
        ));
    }

    if !checks.kept.is_empty() && !arguments.seeds_to_keep.is_empty() {
        let with = if options.subject.servers.is_some() || arguments.programs.is_given() {
            " and the same servers and programs"
        } else {
            ""
        };
        print_message(&format!(
            "wrote {}; test it with `rebound check {}`{with}",
            regression_file(&options.folder).display(),
            shell_path(&options.folder.to_string_lossy())
        ));
    }
}

/// Checks each folder with its named scenarios, and returns one report for all, with the advice
/// for each of its items.
fn check_folders(
    arguments: &Arguments,
    mode: CheckMode,
    folders: &BTreeMap<PathBuf, Vec<PathBuf>>,
    ci_report: &mut CiReport,
    out: &Output,
) -> Result<(CheckReport, Vec<Option<KeepAdvice>>), Failure> {
    let mut report = CheckReport::new([]);
    let mut advice = Vec::new();
    for (folder, scenarios) in folders {
        let options = options_for(arguments, folder, scenarios)?;
        let checks = check_folder(arguments, mode, &options, ci_report, out)?;
        report.append(checks.report);
        advice.extend(next::keep_advice(folder, scenarios, checks.changes));
        if report.stopped {
            break;
        }
    }

    let next = report.next.into_iter().unique().take(next::MAX_COMMANDS);
    report.next = next.collect();
    Ok((report, advice))
}

const STOPPED: &str = "the check was stopped: the report lacks what had not run, and its folder's kept seeds stay as they were";

/// Checks the folders, prints the report, and returns the exit code of the worst outcome.
fn check_and_print(
    arguments: &Arguments,
    folders: &BTreeMap<PathBuf, Vec<PathBuf>>,
    ci_report: &mut CiReport,
    out: &mut Output,
) -> Result<Exit, Failure> {
    saved_run::verify(arguments)?;

    let mut mode = arguments.mode();
    let (mut report, mut advice) = check_folders(arguments, mode, folders, ci_report, out)?;

    // Real servers with nothing recorded to check can only be meant for the model's seeds.
    let mut files = folders.keys().map(|folder| regression_file(folder));
    let names_only_servers = arguments.target.servers.is_given() && !arguments.programs.is_given();
    if mode == CheckMode::Recorded
        && report.items.is_empty()
        && !report.stopped
        && names_only_servers
        && !arguments.keep
        && files.any(|file| RegressionFile::has_seeds_of_model(&file))
    {
        mode = CheckMode::Retest;
        ci_report.cases.clear();
        (report, advice) = check_folders(arguments, mode, folders, ci_report, out)?;
    }

    ci_report.heading = text::totals(&report);
    if mode == CheckMode::Retest {
        // Code scanning must not take a retest's findings for those of the recorded results.
        ci_report.series += " --retest";
    }
    ci_report.document = check_page::body(ReportView::SUMMARY, &report, &advice);

    let document = ReportDocument::Check(Box::new(report.clone()), advice.clone());
    ci_report.page = Some(Box::new(move || page(&document, &[])));
    out.report(&report, |out| {
        if mode == CheckMode::Retest && report.retested.is_empty() {
            return String::new();
        }
        text::document(out.view(), &report, &advice, arguments.passed).text(out.view())
    })?;

    if report.stopped {
        let stopped = Failure::new(Exit::Inconclusive, STOPPED);
        print_message(&stopped.message);
        ci_report.record_failure(&stopped);
        let has_failed = report.totals.failed > 0 && !arguments.keep;
        return Ok(if has_failed {
            Exit::Flagged
        } else {
            stopped.exit
        });
    }

    if report.items.is_empty() {
        let nothing = Failure::new(Exit::NothingRan, why_nothing_ran(arguments, mode, &report));
        print_message(&nothing.message);
        ci_report.record_failure(&nothing);
        return Ok(nothing.exit);
    }

    let doubt = CheckDoubt::find(arguments, mode, folders, &report, &advice);
    let objections = [
        (report.totals.failed > 0).then_some(Objection::NewFailure),
        doubt.and(Some(Objection::Doubt)),
    ];
    let verdict = verdict(objections.into_iter().flatten(), Tolerance::None);
    if verdict == Verdict::Inconclusive
        && let Some(doubt) = doubt
    {
        print_message(&doubt.to_string());
    }

    // After an upgrade, the first step is to review the drift and keep the seeds again.
    let mut files = folders.keys().map(|folder| regression_file(folder));
    let awaits_upgrade = report.totals.drifted > 0
        && files.any(|file| RegressionFile::has_seeds_of_other_model(&file));
    if verdict == Verdict::Inconclusive && doubt == Some(CheckDoubt::SkippedFile) && awaits_upgrade
    {
        return Ok(Exit::Drifted);
    }

    // A drifted seed has another trace, and no change that further runs confirm.
    if verdict == Verdict::Clean && report.totals.drifted > 0 {
        return Ok(Exit::Drifted);
    }
    Ok(verdict.into())
}

fn why_nothing_ran(arguments: &Arguments, mode: CheckMode, report: &CheckReport) -> String {
    let place = match &arguments.paths[..] {
        [] => arguments.default_folder().display().to_string(),
        paths => paths.iter().map(|path| path.display()).join(", "),
    };
    if mode == CheckMode::Retest {
        return format!(
            "nothing to check: {place} has no kept seed; keep one with \
             `rebound check SCENARIO --keep --seed N`"
        );
    }

    let which = if report.skipped.is_empty() {
        ""
    } else {
        " that applies"
    };
    format!(
        "nothing to check: no scenario in {place} has an expectation{which}; \
         add one, such as \"expect\": [{{\"verdict\": \"clean\"}}]"
    )
}

/// Warns of the limits that programs have met, and of seeds of `--seed` that were not kept.
fn print_warnings(arguments: &Arguments, checks: &RegressionCheckResults) {
    let tasks = || checks.items.iter().map(|(task, _)| task);
    let warnings = tasks().flat_map(|task| programs::warnings(&task.plan.program_reports()));
    for warning in warnings.unique() {
        print_warning(&warning);
    }
    for wanted in &arguments.seeds_to_keep {
        if !tasks()
            .any(|task| matches!(task.what, RegressionTaskKind::Seed(seed, _) if seed == *wanted))
        {
            print_warning(&format!(
                "seed {wanted} flags no scenario, so it was not kept"
            ));
        }
    }
}
