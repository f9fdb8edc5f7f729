//! `rebound sweep --swarm`: each seed adds a few things to the scenario, where they may matter.

use std::path::{Path, PathBuf};
use std::time;

use clap::Args;
use rebound_batch::swarm::{CoverageReport, Find, Guide, SwarmReport, Way};
use rebound_batch::{Seeds, SwarmOptions, SweepOptions, files};
use rebound_sim::scenario::shell_path;

use super::Arguments;
use super::over::Over;
use super::text::summary;
use crate::arguments::load;
use crate::exit::{Exit, Failure};
use crate::output::Output;
use crate::progress;
use crate::render::text::format::server_options;
use crate::render::text::format::{count, grouped, long_row, verdict, wrapped};

/// The options of a search.
#[derive(Args)]
pub struct SwarmArguments {
    /// Search for bugs: add faults and operator commands to each seed, guided by coverage
    #[arg(long)]
    pub swarm: bool,
    /// The most faults and commands to add to a run (with --swarm)
    #[arg(long, value_name = "N", default_value_t = SwarmOptions::BUDGET, requires = "swarm",
          value_parser = clap::value_parser!(u32).range(1..=20))]
    budget: u32,
    /// Stop after this many seeds in a row without anything new (with --swarm)
    #[arg(long, value_name = "N", requires = "swarm", value_parser = clap::value_parser!(u64).range(1..))]
    until_covered: Option<u64>,
    /// Save a scenario for each way to trigger a finding in this folder (with --swarm)
    #[arg(long, value_name = "DIR", requires = "swarm")]
    keep: Option<PathBuf>,
}

/// Searches, and prints what was found.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    refuse(arguments)?;
    let behaviour = arguments.behaviour.name()?;
    let (plan, behaviour) = load(&arguments.scenario, behaviour)?;
    let earlier = arguments.since.earlier(&plan.name)?;
    let own = &arguments.swarm;
    if let Some(folder) = &own.keep {
        files::prepare_folder(folder)?;
    }
    let (seeds, _) = arguments.seeds.share()?;
    let options = SwarmOptions {
        behaviour,
        plan,
        seeds,
        budget: own.budget,
        guide: Guide::Coverage,
        until_covered: own.until_covered,
        threads: arguments.jobs.threads(),
        max_time: arguments
            .max_time
            .map(|span| time::Duration::from_nanos(span.as_nanos())),
    };
    let swarmed = progress::swarm(&options, out)?;
    let report = &swarmed.report;
    if let Some(folder) = &own.keep {
        keep(&report.finds, folder)?;
    }
    let mut swept = SweepOptions::new(options.plan.clone(), options.seeds.clone());
    swept.behaviour = options.behaviour;
    if swarmed.complete {
        // All that were wanted, if it ended since nothing was new.
        let first = options.seeds.0.start;
        swept.seeds = Seeds(first..first + report.sweep.seeds.done);
    }
    let over = Over::new(&swept, &report.sweep, Some(&swarmed.progress), &earlier);
    if out.json_wanted() {
        out.json(report)?;
    } else {
        let text = text(out, arguments, &over, report);
        out.text(&text)?;
    }
    out.flush()?;
    Ok(over.exit(&arguments.since))
}

fn keep(finds: &[Find], folder: &Path) -> Result<(), Failure> {
    for find in finds {
        files::prepare_folder(&folder.join(find.folder()))?;
        for way in &find.ways {
            files::write(&folder.join(find.path(way)), way.text().as_bytes())?;
        }
    }
    Ok(())
}

/// Options of a sweep that a search does not have.
fn refuse(arguments: &Arguments) -> Result<(), Failure> {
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
            arguments.formats.given(),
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

fn text(out: &Output, arguments: &Arguments, over: &Over<'_>, report: &SwarmReport) -> String {
    let mut text = format!(
        "{} under {}, searched with seeds {}: {}\n",
        report.sweep.scenario,
        report.sweep.behaviour,
        over.seeds,
        verdict(out, over.judged())
    );
    if !out.quiet() {
        text.push_str(&summary(out, over));
        text.push_str(&coverage(&report.coverage));
        text.push_str(&crate::render::text::baseline::text(&over.followed));
    }
    text.push_str(&finds(&report.finds, arguments, over));
    text
}

fn coverage(report: &CoverageReport) -> String {
    let visited = format!(
        "{} of {} visited, nothing new in the last {}",
        grouped(report.visited),
        count(report.known, "point"),
        count(report.seeds_without_new, "seed")
    );
    let mut text = format!("\n{}", long_row("coverage", &visited));
    for never in &report.never {
        let told = format!("never {}: {}", never.phase, never.what.join("; "));
        text.push_str(&wrapped(&told, "    "));
    }
    text
}

/// What was found, and how to see it again.
fn finds(finds: &[Find], arguments: &Arguments, over: &Over<'_>) -> String {
    if finds.is_empty() {
        return String::new();
    }
    let mut text = format!("\n  {:>8}{:>12}  found\n", "runs", "first seed");
    for find in finds {
        let (runs, seed) = (grouped(find.runs), &find.first_seed);
        text.push_str(&format!("  {runs:>8}{seed:>12}  {}\n", find.same));
        text.push_str(&wrapped(&ways(&find.ways), &" ".repeat(26)));
    }
    text.push('\n');
    match &arguments.swarm.keep {
        Some(folder) => {
            for (find, way) in finds
                .iter()
                .filter_map(|find| Some((find, find.ways.first()?)))
            {
                let path = folder.join(find.path(way));
                let path = shell_path(&path.to_string_lossy());
                text.push_str(&format!(
                    "rebound run {path} --seed {}{}\n",
                    way.run_seed,
                    server_options(over.behaviour)
                ));
            }
        }
        None => {
            let path = shell_path(&over.path());
            let (behaviour, budget) = (over.behaviour.options(), arguments.swarm.budget);
            text.push_str(&format!(
                "rebound sweep {path} {behaviour} --swarm --budget {budget} --seeds {} \
                 --keep finds\n",
                over.seeds
            ));
        }
    }
    text
}

/// What has to be added for a finding: every kind of thing that is enough alone, and a few
/// combinations.
fn ways(ways: &[Way]) -> String {
    let alone = ways.iter().filter(|way| way.needs.len() <= 1).count();
    let shown: Vec<String> = ways.iter().take(alone.max(3)).map(Way::name).collect();
    let more = match ways.len() - shown.len() {
        0 => String::new(),
        more => format!(" ({})", count(more as u64, "more way")),
    };
    format!("needs {}{more}", shown.join(" or "))
}
