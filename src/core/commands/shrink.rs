//! `rebound shrink`: minimises a run while preserving its finding.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use rebound_batch::shrink::ShrinkSizeMetrics;
use rebound_batch::verify::RunSpec;
use rebound_batch::{ShrinkOptions, ShrinkReport};
use rebound_sim::results::CheckId;

use crate::arguments::{JobsArgument, SeededRunArguments, check_parser, parse_wall_time, session};
use crate::exit::{Exit, Failure};
use crate::output::Output;
use crate::progress;
use crate::render::text::format::{count, grouped, row, wrap};
use crate::render::text::format::{server_options, story_lines};
use crate::render::text::former_defaults;
use crate::writer::{self, OutputKind};

/// Arguments of `rebound shrink`.
#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    run: SeededRunArguments,
    /// The check whose finding to preserve [default: that of the most harmful finding]
    #[arg(long, value_name = "CHECK", value_parser = check_parser())]
    check: Option<CheckId>,
    /// Write the smallest run to this file, as a scenario [default: print it]
    #[arg(long, short, value_name = "FILE")]
    out: Option<PathBuf>,
    #[command(flatten)]
    jobs: JobsArgument,
    /// Stop after this much wall time, such as 30s, with the smallest run so far
    #[arg(long, value_name = "DURATION", value_parser = parse_wall_time)]
    max_time: Option<Duration>,
}

pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    let case = arguments.run.case()?;
    arguments.run.trace().verify(&case)?;
    session::reject(&case, "shrinking")?;
    let options = ShrinkOptions {
        case,
        check: arguments.check,
        threads: arguments.jobs.threads(),
        max_time: arguments.max_time,
    };
    let report = progress::shrink(&options, out)?;
    if let Some(path) = &arguments.out {
        writer::write(path, OutputKind::Reproducer, report.text())?;
    }

    let saved = arguments.out.as_deref().map(writer::written_path);
    out.report(&report, |out| {
        former_defaults::text(out, &report.former_defaults)
            + &text(saved.as_deref(), &options.case, &report, out.quiet())
    })?;
    Ok(if report.complete {
        Exit::Clean
    } else {
        Exit::Inconclusive
    })
}

/// Returns the summary and the story of the smallest run. They end with the command that replays
/// the saved scenario, or with the scenario itself if there is no `--out`.
fn text(saved: Option<&Path>, case: &RunSpec, report: &ShrinkReport, quiet: bool) -> String {
    let mut text = String::new();
    if !quiet && case.plan.is_self_contained() {
        // Its nodes and clients are placeholders, and its description has the answer.
        let answer = report.shrunk["description"].as_str().unwrap_or_default();
        text = format!("{}\n", wrap(answer, ""));
    } else if !quiet {
        text = format!(
            "{} under {}, seed {}: {}\n",
            report.scenario,
            report.version,
            report.seed,
            if report.complete {
                "minimised"
            } else {
                "stopped, with the smallest run so far"
            }
        );
        text.push_str(&row("finding", &report.same.to_string()));
        text.push_str(&row("before", &size(&report.before)));
        text.push_str(&row("after", &size(&report.after)));
        text.push_str(&row("tried", &count(report.trials, "run")));
        text.push('\n');
        text.push_str(&story_lines(&report.story, "  "));
        text.push('\n');
    }

    match saved {
        Some(path) => {
            let path = case.plan.arguments_of_variant(path);
            // The minimised scenario does not depend on a seed, so any seed would do.
            text.push_str(&format!(
                "rebound replay {path} --seed 1{}\n",
                server_options(case.version)
            ));
        }
        None => text.push_str(&report.text()),
    }
    text
}

fn size(size: &ShrinkSizeMetrics) -> String {
    format!(
        "{}, {}, {}, {}, {}, {}",
        count(size.clients, "client"),
        count(size.nodes, "node"),
        count(size.steps, "step"),
        count(size.choices, "choice"),
        count(size.commands, "command"),
        format_args!("{} events", grouped(size.events)),
    )
}
