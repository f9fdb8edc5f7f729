//! `rebound compare` without a scenario: the failover benchmark of builds.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use itertools::Itertools;
use rebound_batch::benchmark::{BenchmarkOptions, BenchmarkedBuild};
use rebound_batch::{Seeds, files};
use rebound_sim::scenario::no_such;
use rebound_sim::valkey::Behaviour;
use rebound_trial::benchmark::{BENCHMARK_CASES, BenchmarkCase};
use rebound_trial::measure::Trial;
use xxhash_rust::xxh3::xxh3_64;

use super::{Arguments, TableFormat};
use crate::arguments::{behaviour_named, check_runnable, parse_wall_time};
use crate::commands::replay_files;
use crate::exit::{Exit, Failure};
use crate::output::Output;
use crate::progress;
use crate::render::{report, text};
use crate::writer;

/// The time of all threads together for each build, unless the user limits the time or the seeds.
const DEFAULT_TIME: Duration = Duration::from_secs(240);
const DEFAULT_SEEDS: Seeds = Seeds(0..200);

/// The folder for the scenarios that replay commands name, without `--keep`.
const DEFAULT_FOLDER: &str = "rebound-benchmark";

const HEADING: &str = "The benchmark, which runs without a scenario";

/// The options that only the benchmark has.
#[derive(Args)]
#[group(conflicts_with = "scenarios")]
pub struct BenchmarkArguments {
    /// Name the builds, in the order of --behaviours and then --server [default: their paths]
    #[arg(long = "label", alias = "labels", value_name = "NAMES", value_delimiter = ',', help_heading = HEADING)]
    labels: Vec<String>,
    /// Run only these cases, such as cluster/crash, or all of a mode or a failover, such as sentinel
    #[arg(long = "case", value_name = "NAMES", value_delimiter = ',', help_heading = HEADING)]
    cases: Vec<String>,
    /// Start no further seed after this much wall time; each case runs at least once [default: 4m for
    /// each build, divided by --jobs, or no limit with --seeds]
    #[arg(long, value_name = "DURATION", value_parser = parse_wall_time, help_heading = HEADING)]
    max_time: Option<Duration>,
    /// Save the scenario of each case in this folder, for `run`, `replay` and `shrink`
    #[arg(long, value_name = "DIR", help_heading = HEADING)]
    keep: Option<PathBuf>,
}

pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    let options = options(arguments)?;
    if let Some(folder) = &arguments.benchmark.keep {
        files::prepare_folder(folder)?;
        for (_, trials) in &options.cases {
            let plan = &trials[0].plan;
            writer::write_scenario(Path::new(&plan.path), &plan.written)?;
        }
    }
    let (result, ended) = progress::benchmark(&options, out)?;

    let rows = result
        .comparisons
        .iter()
        .flat_map(|comparison| &comparison.cases);
    let plans = rows
        .filter(|row| text::benchmark::is_notable(row))
        .map(|row| &row.first_runs[0].plan);
    replay_files::save_or_warn(plans.map(|plan| (plan.path.as_str(), &*plan.written)));

    let markdown = || report::benchmark::markdown(&result);
    out.report(&result, |out| match arguments.table.table {
        TableFormat::Markdown => markdown(),
        TableFormat::Terminal | TableFormat::Csv => text::benchmark::text(out, &result),
    })?;
    out.flush()?;
    arguments.summary.write(markdown)?;
    if let Some(path) = &arguments.html {
        writer::write_report(path, report::benchmark::page(&result))?;
    }
    ended?;
    Ok(if result.is_conclusive() {
        Exit::Clean
    } else {
        Exit::Inconclusive
    })
}

fn options(arguments: &Arguments) -> Result<BenchmarkOptions, Failure> {
    let seeds = arguments.seeds.as_ref();
    let others = [
        (arguments.suggest, "--suggest"),
        (arguments.vary.is_some(), "--vary"),
        (arguments.side_by_side, "--side-by-side"),
        (arguments.programs.is_given(), "a program"),
        (arguments.servers.keeps_logs(), "--logs"),
        (arguments.table.table == TableFormat::Csv, "--table csv"),
        (seeds.is_some_and(|it| it.resume.is_some()), "--resume"),
    ];
    if let Some((_, option)) = others.iter().find(|(is_given, _)| *is_given) {
        return Err(Failure::usage(format!(
            "{option} needs a scenario: name one, or leave it out to run the benchmark of builds"
        )));
    }
    let modelled = arguments
        .behaviours
        .iter()
        .map(|it| behaviour_named(it.trim()));
    let builds = [modelled.try_collect()?, arguments.servers.each()?].concat();
    if builds.len() < 2 {
        return Err(Failure::usage(
            "there is nothing to compare: name a scenario, or benchmark two builds with --server OLD --server NEW",
        ));
    }
    let labels = match &arguments.benchmark.labels[..] {
        [] => [arguments.behaviours.clone(), arguments.servers.paths()].concat(),
        given
            if given.len() == builds.len()
                && given.iter().all_unique()
                && !given.contains(&String::new()) =>
        {
            given.to_vec()
        }
        _ => {
            return Err(Failure::usage(format!(
                "--label: expected {} different names, one for each build",
                builds.len()
            )));
        }
    };
    let threads = arguments.jobs.threads();
    let default_time = DEFAULT_TIME
        .mul_f64(builds.len() as f64 / threads.min(rebound_batch::available_threads()) as f64);
    let cases = select(&arguments.benchmark.cases)?.into_iter();
    Ok(BenchmarkOptions {
        cases: cases
            .map(|case| trials(case, &builds, arguments).map(|it| (case, it)))
            .try_collect()?,
        builds: Vec::from_iter(labels.into_iter().zip(&builds).map(|(label, it)| {
            BenchmarkedBuild {
                label,
                behaviour: it.name,
            }
        })),
        seeds: seeds
            .map_or(Ok((DEFAULT_SEEDS, None)), |it| it.resolve())?
            .0,
        max_time: arguments
            .benchmark
            .max_time
            .or(seeds.is_none().then_some(default_time)),
        threads,
    })
}

fn select(names: &[String]) -> Result<Vec<&'static BenchmarkCase>, Failure> {
    let is_named = |case: &BenchmarkCase, name: &str| {
        case.name == name || case.name.split('/').contains(&name)
    };
    let all = || BENCHMARK_CASES.iter();
    if let Some(name) = names
        .iter()
        .find(|name| !all().any(|case| is_named(case, name)))
    {
        let error = no_such(
            "case",
            "cases",
            name,
            &all().map(|it| it.name).collect_vec(),
        );
        return Err(Failure::usage(format!("--case: {error}")));
    }
    Ok(all()
        .filter(|case| names.is_empty() || names.iter().any(|name| is_named(case, name)))
        .collect())
}

fn trials(
    case: &BenchmarkCase,
    builds: &[&'static Behaviour],
    arguments: &Arguments,
) -> Result<Vec<Trial>, Failure> {
    let deployment = arguments.overrides.apply(&case.deployment())?;
    let folder = arguments.benchmark.keep.clone().unwrap_or_default();
    let file = folder.join(format!("{}.json", deployment.name));
    let mut trials = case
        .trials(&deployment, builds, &file.to_string_lossy())
        .map_err(Failure::usage)?;
    for trial in &mut trials {
        // The hash keeps a later benchmark from changing what an earlier command replays.
        if arguments.benchmark.keep.is_none() {
            let hash = xxh3_64(trial.plan.written.to_string().as_bytes()) as u32;
            Arc::make_mut(&mut trial.plan).path =
                format!("{DEFAULT_FOLDER}/{}-{hash:08x}.json", deployment.name);
        }
        check_runnable(&trial.plan, trial.behaviour)?;
    }
    Ok(trials)
}
