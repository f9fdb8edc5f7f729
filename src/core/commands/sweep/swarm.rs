//! `rebound sweep --swarm`: a coverage-guided search that injects faults and operator commands.

use std::iter::once;
use std::path::{Path, PathBuf};

use clap::Args;
use itertools::Itertools;
use rebound_batch::sample::seeds_of_sweep;
use rebound_batch::swarm::{
    CoverageReport, FaultSearchFailure, FaultSearchFinding, FaultSearchReport, MinimalFaultSet,
};
use rebound_batch::{FaultSearchOptions, files};
use rebound_sim::results::{Owner, SweepReport};
use rebound_sim::scenario::scenario_arguments;

use super::Arguments;
use super::finished::FinishedSweep;
use super::text::{figures, list_warnings};
use crate::exit::{Exit, Failure};
use crate::output::{Output, print_message};
use crate::progress;
use crate::render::document::gap;
use crate::render::text::format::{count, grouped, server_options, verdict, wrap, wrapped_row};
use crate::render::text::former_defaults;
use crate::render::text::summary::OneScreenReport;
use crate::render::text::summary::findings::signature_text;
use crate::render::text::table::AlignedTable;
use crate::render::text::table::TextAlign::{Left, Right};
use crate::render::text::{baseline, sweep};
use crate::writer::{self, OutputKind};

/// The options that apply only with `--swarm`.
#[derive(Args)]
pub struct SwarmArguments {
    /// Search for bugs: add faults and operator commands to each seed, guided by coverage
    #[arg(long)]
    pub swarm: bool,
    /// The most faults and commands to add to a run (with --swarm)
    #[arg(long, value_name = "N", default_value_t = FaultSearchOptions::BUDGET, requires = "swarm",
          value_parser = clap::value_parser!(u32).range(1..=20))]
    budget: u32,
    /// Stop after this many seeds in a row without anything new (with --swarm)
    #[arg(long, value_name = "N", requires = "swarm", value_parser = clap::value_parser!(u64).range(1..))]
    until_covered: Option<u64>,
    /// Save a scenario for each way to trigger a finding in this folder (with --swarm)
    #[arg(long, value_name = "DIR", requires = "swarm")]
    keep: Option<PathBuf>,
}

/// Runs the search, saves its findings, and prints them with the figures of a sweep.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    reject_sweep_options(arguments)?;
    let (plan, version) = arguments.version.load(&arguments.scenario)?;
    let plan = arguments.programs.apply(plan)?;
    let earlier = arguments.baseline.load(&plan.name)?;
    let swarm = &arguments.swarm;
    if let Some(folder) = &swarm.keep {
        files::prepare_folder(folder)?;
    }

    let (seeds, _) = arguments.seeds.resolve(|| seeds_of_sweep(&plan, version))?;
    let options = FaultSearchOptions {
        version,
        plan,
        seeds,
        budget: swarm.budget,
        until_covered: swarm.until_covered,
        threads: arguments.jobs.threads(),
        max_time: arguments.max_time,
    };

    let result = progress::swarm(&options, out)?;
    let report = &result.report;
    if let Some(folder) = &swarm.keep {
        save_finds(&report.finds, folder)?;
    }

    let mut seeds = options.seeds.clone();
    if result.complete {
        // A search that `--until-covered` ended is complete with the seeds that it ran.
        seeds.0.end = seeds.0.start + report.sweep.seeds.done;
    }
    let runs = SweepReport {
        owners: report.owners.clone(),
        ..report.sweep.clone()
    };
    let finished = FinishedSweep {
        fail_on: arguments.fail_on.owners(),
        progress: Some(&result.progress),
        ..FinishedSweep::new(Some(&options.plan), version, &seeds, &runs, &earlier)
    };

    // A failure of the search takes precedence, but the seeds before it are still reported.
    let printed = if result.failure.is_some() && report.sweep.seeds.done == 0 {
        Ok(())
    } else {
        out.report(report, |out| text(out, arguments, &finished, report))
            .and_then(|()| out.flush())
    };
    match result.failure {
        Some(failure) => Err(save_failure(failure, swarm.keep.as_deref(), &finished)),
        None => printed.map(|()| finished.exit(&arguments.baseline)),
    }
}

/// Saves the scenario of a failed run in `folder`, prints the command that repeats the run, and
/// returns its error.
fn save_failure(
    run: FaultSearchFailure,
    folder: Option<&Path>,
    finished: &FinishedSweep<'_>,
) -> Failure {
    let seed = run.run_seed;
    let hint = match folder.map(|folder| folder.join("failed-run.json")) {
        None => format!("a run with seed {seed} failed; --keep saves its scenario"),
        Some(path) => match writer::write(&path, OutputKind::Scenario, &run.scenario) {
            Ok(()) => format!(
                "a run failed; repeat it with: rebound run {} --seed {seed}{}",
                finished.arguments_of_variant(&path),
                server_options(finished.version)
            ),
            Err(error) => format!(
                "a run with seed {seed} failed and was not saved: {}",
                error.message
            ),
        },
    };
    print_message(&hint);
    run.error.into()
}

fn save_finds(finds: &[FaultSearchFinding], folder: &Path) -> Result<(), Failure> {
    for find in finds {
        files::prepare_folder(&folder.join(find.folder()))?;
        for way in &find.ways {
            let path = folder.join(find.path(way));
            writer::write(&path, OutputKind::Reproducer, way.text())?;
        }
    }
    Ok(())
}

/// Rejects the sweep options that a search does not support.
fn reject_sweep_options(arguments: &Arguments) -> Result<(), Failure> {
    let given = [
        (
            arguments.seeds.resume.is_some(),
            "--resume: each seed of a search depends on the earlier ones, so a search cannot be \
             resumed or sharded; use another range of --seeds",
        ),
        (
            arguments.detail,
            "--detail: each run of a search has its own scenario; use --detail on a scenario \
             saved with --keep",
        ),
        (
            arguments.verify,
            "--verify: a search verifies only the first run with each kind of finding",
        ),
        (
            arguments.formats.is_given(),
            "--junit, --sarif, --summary and --annotations refer to seeds of one scenario, but \
             each run of a search has its own; use --format json",
        ),
    ];
    match given.into_iter().find(|(given, _)| *given) {
        Some((_, why)) => Err(Failure::usage(format!(
            "--swarm cannot be combined with {why}"
        ))),
        None => Ok(()),
    }
}

/// Returns the verdict, the findings in order of owner and harm, the figures and the coverage.
fn text(
    out: &Output,
    arguments: &Arguments,
    finished: &FinishedSweep<'_>,
    report: &FaultSearchReport,
) -> String {
    let mut text = format!(
        "{} under {}, searched with seeds {}: {}\n",
        report.sweep.scenario,
        report.sweep.version,
        finished.seeds,
        verdict(out, finished.verdict())
    );
    text.push_str(&former_defaults::text(out, &report.sweep.former_defaults));

    let owner_of = |find: &FaultSearchFinding| {
        finished
            .report
            .owners
            .of(find.same.check.name(), Some(&find.same.cause))
            .pop_first()
            .unwrap_or_default()
    };
    let ranked = report
        .finds
        .iter()
        .map(|find| (owner_of(find), find))
        .sorted_by_key(|(_, find)| find.same.check.description().harm)
        .collect_vec();
    text.push_str(&render_findings(&ranked));

    if !out.quiet() {
        let view = out.view();
        let mut totals = OneScreenReport::default();
        totals
            .required(baseline::section(&finished.followed, &[]) + list_warnings(finished) + gap());
        figures(finished).add_totals(&mut totals, view);
        totals.required(sweep::hashes(view, finished.report));
        text.push_str(&totals.whole().text(view));
        text.push_str(&render_coverage(out, &report.coverage));
    }
    if !report.finds.is_empty() {
        text.push_str(&render_commands(&ranked, arguments, finished));
    }
    text
}

fn render_coverage(out: &Output, report: &CoverageReport) -> String {
    let trend = match report.seeds_without_new {
        0 => "still growing".to_owned(),
        seeds => format!("nothing new in the last {}", count(seeds, "seed")),
    };
    let visited = format!(
        "{} of {} visited, {trend}",
        grouped(report.visited),
        count(report.known, "point"),
    );
    let mut text = wrapped_row("coverage", &visited);
    if !out.verbose() {
        return text + &wrapped_row("more", "--verbose lists what the search never reached");
    }
    for never in &report.never {
        let line = format!("never {}: {}", never.phase, never.what.join("; "));
        text.push_str(&wrap(&line, "    "));
    }
    text
}

/// Lists the findings and their triggers.
fn render_findings(finds: &[(Owner, &FaultSearchFinding)]) -> String {
    if finds.is_empty() {
        return String::new();
    }
    let mut table = AlignedTable::new(2, [Right, Right, Left]).min_widths(&[8]);
    table.push(["runs", "first seed", "found"]);
    for (owner, find) in finds {
        table.push([
            grouped(find.runs),
            find.first_seed.clone(),
            format!("{} (owner: {})", signature_text(&find.same), owner.name()),
        ]);
    }
    let triggers = finds
        .iter()
        .map(|(_, find)| wrap(&describe_triggers(&find.ways), &" ".repeat(26)));
    let mut text = "\n".to_owned();
    for (row, below) in table.lines().zip(once(String::new()).chain(triggers)) {
        text += &format!("{row}\n{below}");
    }
    text
}

/// Returns the commands that reproduce the findings, after a blank line.
fn render_commands(
    finds: &[(Owner, &FaultSearchFinding)],
    arguments: &Arguments,
    finished: &FinishedSweep<'_>,
) -> String {
    let mut text = "\n".to_owned();
    match &arguments.swarm.keep {
        Some(folder) => {
            text.push_str("To reproduce each finding:\n");
            // A way is a set of faults that triggers the finding. The first is the smallest.
            for (find, way) in finds
                .iter()
                .filter_map(|(_, find)| Some((find, find.ways.first()?)))
            {
                let path = writer::written_path(&folder.join(find.path(way)));
                let path = finished.arguments_of_variant(&path);
                text.push_str(&format!(
                    "rebound run {path} --seed {}{}\n",
                    way.run_seed,
                    server_options(finished.version)
                ));
            }
        }
        None => {
            text.push_str("To save a scenario for each finding:\n");
            let path = scenario_arguments(&finished.path(), &finished.report.overrides);
            let version = finished.version.options();
            let budget = arguments.swarm.budget;
            text.push_str(&format!(
                "rebound sweep {path} {version} --swarm --budget {budget} --seeds {} \
                 --keep finds\n",
                finished.seeds
            ));
        }
    }
    text
}

/// Lists a finding's triggers: every injection that suffices alone, and a few combinations.
fn describe_triggers(ways: &[MinimalFaultSet]) -> String {
    let single = ways.iter().filter(|way| way.needs.len() <= 1).count();
    let shown = single.max(3).min(ways.len());
    let names = ways[..shown]
        .iter()
        .map(MinimalFaultSet::name)
        .join(", or ");
    match ways.len() - shown {
        0 => format!("trigger: {names}"),
        more => format!("trigger: {names} ({})", count(more as u64, "more way")),
    }
}
