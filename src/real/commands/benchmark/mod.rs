//! `rebound compare` without a scenario: the failover benchmark of builds.

mod coverage;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use itertools::Itertools;
use rebound_batch::{Seeds, files};
use rebound_cli::arguments::{check_runnable, load_plan, versions_named};
use rebound_cli::commands::compare::benchmark_options::is_built_in;
use rebound_cli::commands::compare::{Arguments, TableFormat};
use rebound_cli::commands::replay_files;
use rebound_cli::exit::{Exit, Failure};
use rebound_cli::output::{Output, ReportView};
use rebound_cli::writer;
use rebound_host::coverage::WatchedLines;
use rebound_real_jobs::benchmark::{BenchmarkOptions, BenchmarkedBuild};
use rebound_sim::scenario::no_such;
use rebound_sim::valkey::Behaviour;
use rebound_stored::migrations::scenario_format::without_format;
use rebound_trial::benchmark::{BENCHMARK_CASES, BenchmarkCase, PreparedCase, RegressionCheck};
use xxhash_rust::xxh3::xxh3_64;

use self::coverage::watch_patch;
use crate::launch::servers;
use crate::progress;
use crate::render::{report, text};

/// The events for each build, unless the user limits the time or the seeds. Real servers take about
/// four processor minutes for them.
const DEFAULT_WORK: u64 = 100_000_000;
const DEFAULT_SEEDS: Seeds = Seeds(0..200);

/// The folder for the scenarios that replay commands name, without `--keep`.
const DEFAULT_FOLDER: &str = "rebound-benchmark";

pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    let options = options(arguments)?;
    if let Some(folder) = &arguments.benchmark.keep {
        files::prepare_folder(folder)?;
        for case in options.cases.iter().filter(|case| is_built_in(&case.name)) {
            let plan = &case.trials[0].plan;
            writer::write_scenario(Path::new(&plan.path), &plan.written)?;
        }
    }
    let (result, ended) = progress::benchmark(&options, out)?;

    // A notable row has a difference or a doubt. Its explanation has commands that need the file.
    let rows = result
        .comparisons
        .iter()
        .flat_map(|comparison| &comparison.cases);
    let plans = rows
        .filter(|row| is_built_in(&row.case) && text::benchmark::is_notable(row))
        .map(|row| &row.first_runs[0].plan);
    replay_files::save_or_warn(plans.map(|plan| (plan.path.as_str(), &*plan.written)));

    let markdown = || report::benchmark::document(ReportView::SUMMARY, &result).markdown_file();
    out.report(&result, |out| match arguments.table.table {
        TableFormat::Markdown => markdown(),
        TableFormat::Terminal | TableFormat::Csv => {
            report::benchmark::document(out.view(), &result).text(out.view())
        }
    })?;
    out.flush()?;
    arguments.summary.write(markdown)?;
    if let Some(path) = &arguments.html {
        writer::write_report(path, report::benchmark::page(&result))?;
    }
    ended?;
    Ok(match result.check() {
        RegressionCheck::Passed => Exit::Clean,
        RegressionCheck::Undecided => Exit::Inconclusive,
        RegressionCheck::Failed => Exit::Flagged,
    })
}

/// Checks the arguments, and returns the builds, the cases and the limits that they select.
fn options(arguments: &Arguments) -> Result<BenchmarkOptions, Failure> {
    check_options(arguments)?;
    let (watched_lines, patch) = match &arguments.benchmark.diff {
        Some(diff) => {
            let (lines, patch) = watch_patch(diff, &arguments.servers)?;
            (lines, Some(patch))
        }
        None => (Vec::new(), None),
    };
    let builds = builds(arguments, &watched_lines)?;
    let labels = labels(arguments, builds.len())?;

    let cases = select(&builds, arguments)?;
    let seeds = arguments.seeds.given();
    let max_time = arguments.benchmark.max_time;
    let has_own_size = seeds.is_some() || max_time.is_some();
    let max_work = (!has_own_size).then_some(DEFAULT_WORK * builds.len() as u64);

    let builds = labels
        .into_iter()
        .zip(&builds)
        .map(|(label, build)| BenchmarkedBuild {
            label,
            version: build.name,
        });
    Ok(BenchmarkOptions {
        cases,
        builds: builds.collect(),
        stops_when_settled: seeds.is_none(),
        seeds: seeds.unwrap_or(DEFAULT_SEEDS),
        max_time,
        max_work,
        max_regression: arguments.benchmark.max_regression,
        patch,
        threads: arguments.jobs.threads(),
    })
}

/// Rejects the options of `rebound compare` that the benchmark lacks.
fn check_options(arguments: &Arguments) -> Result<(), Failure> {
    let unsupported = [
        (arguments.suggest, "--suggest"),
        (!arguments.vary.is_empty(), "--vary"),
        (arguments.side_by_side, "--side-by-side"),
        (arguments.programs.is_given(), "a program"),
        (arguments.servers.keeps_logs(), "--logs"),
        (arguments.table.table == TableFormat::Csv, "--table csv"),
        (arguments.seeds.resume.is_some(), "--resume"),
    ];
    let Some((_, option)) = unsupported.iter().find(|(is_given, _)| *is_given) else {
        return Ok(());
    };

    // With scenarios, only `--label`, `--max-regression` or `--diff` can have selected the benchmark.
    Err(Failure::usage(if arguments.scenarios.is_empty() {
        format!(
            "{option} needs a scenario: name one, or leave it out to run the benchmark of builds"
        )
    } else {
        format!("--label, --max-regression and --diff cannot be used with {option}: remove either")
    }))
}

/// Returns the modelled versions and then the real servers. There must be at least two in all.
fn builds(
    arguments: &Arguments,
    watched_lines: &[Arc<WatchedLines>],
) -> Result<Vec<&'static Behaviour>, Failure> {
    let mut builds = versions_named(&arguments.versions)?;
    builds.extend(servers::probe(&arguments.servers, 1, watched_lines)?);

    if builds.len() < 2 {
        return Err(Failure::usage(if arguments.scenarios.is_empty() {
            "there is nothing to compare: name a scenario, or benchmark two builds with --server OLD --server NEW"
        } else {
            "--label, --max-regression and --diff need two builds: add --server OLD --server NEW"
        }));
    }

    if let [.., old, new] = &builds[..]
        && arguments.benchmark.diff.is_some()
        && old.name == new.name
    {
        return Err(Failure::usage(format!(
            "both servers are the same build, {}: compile the patch, or leave out --diff",
            new.name
        )));
    }
    Ok(builds)
}

/// Returns a label for each build: that of `--label`, or else its name or path as it was given.
fn labels(arguments: &Arguments, build_count: usize) -> Result<Vec<String>, Failure> {
    let given = &arguments.benchmark.labels;
    if given.is_empty() {
        return Ok([arguments.versions.clone(), arguments.servers.paths()].concat());
    }

    let has_empty_label = given.iter().any(String::is_empty);
    if given.len() != build_count || !given.iter().all_unique() || has_empty_label {
        return Err(Failure::usage(format!(
            "--label: expected {build_count} different names, one for each build"
        )));
    }
    Ok(given.clone())
}

/// Returns the built-in cases that the command names, and then its scenario files.
fn select(
    builds: &[&'static Behaviour],
    arguments: &Arguments,
) -> Result<Vec<PreparedCase>, Failure> {
    let names = &arguments.benchmark.cases;
    let is_named = |case: &BenchmarkCase, name: &str| {
        case.name == name || case.name.split('/').contains(&name)
    };

    let mut files = arguments
        .scenarios
        .iter()
        .map(PathBuf::as_path)
        .collect_vec();
    for name in names {
        if BENCHMARK_CASES.iter().any(|case| is_named(case, name)) {
            continue;
        }

        let path = Path::new(name);
        if path.extension().is_none() && !path.is_file() {
            let known = BENCHMARK_CASES.iter().map(|case| case.name).collect_vec();
            let error = no_such("failover", "failovers", name, &known);
            return Err(Failure::usage(format!("--failover: {error}")));
        }
        files.push(path);
    }

    let wants_all = names.is_empty() && files.is_empty();
    let built_in = BENCHMARK_CASES
        .iter()
        .filter(|case| wants_all || names.iter().any(|name| is_named(case, name)))
        .map(|case| prepare_built_in(case, builds, arguments));
    let own = files
        .into_iter()
        .unique()
        .map(|file| prepare_file(file, builds, arguments));
    built_in.chain(own).collect()
}

fn prepare_file(
    file: &Path,
    builds: &[&'static Behaviour],
    arguments: &Arguments,
) -> Result<PreparedCase, Failure> {
    let name = file.to_string_lossy();
    let plan = load_plan(file, &arguments.overrides)?;
    if plan.clients() == 0 {
        return Err(Failure::usage(format!(
            "{name}: a failover needs a client that measures its outage: add one to \"clients\""
        )));
    }

    for build in builds {
        check_runnable(&plan, build)?;
    }
    Ok(PreparedCase::of_scenario(&name, &plan, builds))
}

fn prepare_built_in(
    case: &BenchmarkCase,
    builds: &[&'static Behaviour],
    arguments: &Arguments,
) -> Result<PreparedCase, Failure> {
    let deployment = arguments.overrides.apply(&case.deployment())?;
    let folder = arguments.benchmark.keep.clone().unwrap_or_default();
    let file = folder.join(format!("{}.json", deployment.name));
    let mut prepared = case
        .prepare(&deployment, builds, &file.to_string_lossy())
        .map_err(Failure::usage)?;
    for trial in &mut prepared.trials {
        // The hash keeps a later benchmark from changing what an earlier command replays.
        if arguments.benchmark.keep.is_none() {
            let hash = xxh3_64(without_format(&trial.plan.written).to_string().as_bytes()) as u32;
            Arc::make_mut(&mut trial.plan).path =
                format!("{DEFAULT_FOLDER}/{}-{hash:08x}.json", deployment.name);
        }
        check_runnable(&trial.plan, trial.version)?;
    }
    Ok(prepared)
}
