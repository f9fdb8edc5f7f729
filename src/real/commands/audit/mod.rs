//! `rebound audit`: searches a real build for regressions, without a scenario.

mod builds;
mod cases;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use rebound_batch::{Seeds, Shard, files};
use rebound_cli::arguments::ci::CiArguments;
use rebound_cli::arguments::{
    JobsArgument, OverrideArguments, ProgramArguments, SeedRange, check_runnable, load_plan,
    parse_seed_range, parse_shard, parse_wall_time,
};
use rebound_cli::exit::{Exit, Failure};
use rebound_cli::library::BuiltInScenario;
use rebound_cli::output::{Output, print_warning};
use rebound_cli::render::ci::CiReport;
use rebound_real_jobs::audit::{AuditOptions, AuditReport, AuditVerdict};

use crate::progress;
use crate::render::text::audit_document;
use builds::BuildArguments;

/// The seeds without `--seeds` and `--max-time`. Each has a bounded number of small runs.
const DEFAULT_SEEDS: Seeds = Seeds(0..200);

/// The folder for the scenarios of findings, unless `--keep` names another.
pub const DEFAULT_FOLDER: &str = "rebound-audit";

/// Arguments of `rebound audit`.
#[derive(Args)]
pub struct Arguments {
    /// Search only these scenario files or built-in scenarios
    #[arg(value_name = "SCENARIO")]
    scenarios: Vec<PathBuf>,
    /// Run this test suite on both builds first, such as ./runtest --single unit/expire, and
    /// replay its commands in the search
    #[arg(id = ProgramArguments::TRAILING, last = true, value_name = "SUITE")]
    suite: Vec<String>,
    #[command(flatten)]
    builds: BuildArguments,
    /// Run only the test suite, with the first of --seeds, and skip the search
    #[arg(long, requires = ProgramArguments::TRAILING,
          conflicts_with_all = ["scenarios", "max_time", "resume", "shard"])]
    suite_only: bool,
    /// Stop the search after this much wall time, of which up to a fifth is reserved for shrinking
    #[arg(long, value_name = "DURATION", value_parser = parse_wall_time)]
    max_time: Option<Duration>,
    /// Search these seeds; each is a few runs of one setup. N means 0..N, and random:N picks N
    /// fresh seeds [default: 0..200, or no limit with --max-time]
    #[arg(long, value_name = "A..B", value_parser = parse_seed_range)]
    seeds: Option<SeedRange>,
    /// Stop at the first regression
    #[arg(long, conflicts_with = "shard")]
    fail_fast: bool,
    /// Save the scenarios of findings in this folder [default: rebound-audit]
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
    /// Keep learned commands and runs that reach something new in this folder, and start from
    /// those that it has
    #[arg(long, value_name = "DIR")]
    corpus: Option<PathBuf>,
    /// Keep a checkpoint in this file, and continue from it if it exists
    #[arg(long, value_name = "FILE")]
    resume: Option<PathBuf>,
    /// Run only the Kth of N parts of the seeds; auto/N takes K from a job array of Slurm,
    /// Kubernetes or AWS Batch
    #[arg(long, value_name = "K/N", requires_all = ["resume", "seeds"], value_parser = parse_shard)]
    shard: Option<Shard>,
    /// Exit with 0 even if the build is worse
    #[arg(long)]
    exit_zero_on_findings: bool,
    #[command(flatten)]
    jobs: JobsArgument,
    #[command(flatten)]
    formats: CiArguments,
}

/// Runs the audit. The CI formats are written even if that fails.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    let mut ci_report = CiReport::new("rebound audit", &arguments.builds.server);
    let outcome = audit_and_print(arguments, &mut ci_report, out);
    arguments.formats.finish(ci_report, outcome, out)
}

/// Runs the audit and prints its report, also if an error cut the audit short.
fn audit_and_print(
    arguments: &Arguments,
    ci_report: &mut CiReport,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let options = audit_options(arguments)?;
    let result = progress::audit(&options, out)?;
    let mut report = result.report;

    let coverage = &report.coverage;
    if let Some(why) = &coverage.first_error
        && coverage.errors == coverage.runs
        && report.verdict != AuditVerdict::Worse
    {
        return Err(Failure::usage(format!("no run had a result: {why}")));
    }

    // A shard's scenarios are in its checkpoint, and `merge` saves them.
    let folder = match (&arguments.keep, arguments.shard) {
        (Some(folder), _) => Some(folder.as_path()),
        (None, None) => Some(Path::new(DEFAULT_FOLDER)),
        (None, Some(_)) => None,
    };
    let exit = print(&mut report, folder, ci_report, out)?;

    match result.error {
        Some(error) => Err(error.into()),
        None if exit == Exit::Flagged && arguments.exit_zero_on_findings => {
            // A scheduler repeats a shard that was stopped only if its exit code says so.
            let asked = options.seeds.as_ref().map_or(0, Seeds::count);
            let is_unfinished = arguments.shard.is_some() && report.seeds.done < asked;
            Ok(if is_unfinished {
                Exit::Inconclusive
            } else {
                Exit::Clean
            })
        }
        None => Ok(exit),
    }
}

/// Converts the arguments to options, and checks the scenarios and the output folder.
fn audit_options(arguments: &Arguments) -> Result<AuditOptions, Failure> {
    let resume = arguments.resume.as_deref();
    let seeds = arguments.seeds.as_ref();
    let seeds = seeds.map(|seeds| seeds.resolve(arguments.shard, resume));
    // With `--shard`, `part_of` is the whole range, of which `seeds` is one part.
    let (seeds, part_of) = seeds.transpose()?.unzip();

    let scenarios = arguments
        .scenarios
        .iter()
        .map(|path| load_plan(path, &OverrideArguments::default()))
        .collect::<Result<Vec<_>, _>>()?;

    if let Some(folder) = &arguments.keep {
        files::prepare_folder(folder)?;
    }

    let mut options = arguments.builds.options()?;
    for plan in &scenarios {
        check_runnable(plan, options.server)?;
    }

    // The audit searches the built-in scenarios in addition to the setups that it generates.
    if scenarios.is_empty() {
        let library = BuiltInScenario::all().filter_map(|scenario| scenario.load().ok());
        options.library = library.map(Arc::new).collect();
    }
    options.scenarios = scenarios;

    options.max_time = arguments.max_time;
    options.seeds = seeds;
    if options.max_time.is_none() {
        options.seeds.get_or_insert(DEFAULT_SEEDS);
    }
    options.part_of = part_of.flatten();
    if arguments.suite_only {
        // An empty range leaves only the suite to run.
        let first = options.seeds.as_ref().map_or(0, |seeds| seeds.0.start);
        options.seeds = Some(Seeds(first..first));
    }

    options.suite.clone_from(&arguments.suite);
    options.corpus.clone_from(&arguments.corpus);
    options.fail_fast = arguments.fail_fast;
    options.threads = arguments.jobs.threads();
    options.resume.clone_from(&arguments.resume);
    Ok(options)
}

/// Saves the scenarios of a report in `folder`, prints it, and adds its cases to `ci_report`.
pub fn print(
    report: &mut AuditReport,
    folder: Option<&Path>,
    ci_report: &mut CiReport,
    out: &mut Output,
) -> Result<Exit, Failure> {
    if let Some(Err(error)) = folder.map(|folder| report.save_scenarios(folder)) {
        print_warning(&format!(
            "{error}; the report has the scenarios, and --keep DIR saves them elsewhere"
        ));
    }
    cases::add(ci_report, report);
    out.report(report, |out| {
        audit_document::document(out.view(), report).text(out.view())
    })?;
    Ok(crate::render::text::audit::verdict(report).0.into())
}
