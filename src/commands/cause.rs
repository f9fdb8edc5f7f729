//! `rebound cause`: finds the steps, lost packets, delays and random choices that a finding depends on.

use std::path::Path;
use std::time::Duration;

use clap::Args;
use rebound_batch::cause::{Continuations, RootCauseAnalysis};
use rebound_batch::verify::RunSpec;
use rebound_sim::results::CheckId;

use crate::arguments::{JobsArgument, SeededRunArguments, check_parser, parse_wall_time, session};
use crate::exit::{Exit, Failure};
use crate::output::Output;
use crate::progress;
use crate::render::text::format::{instant, wrap};
use crate::render::text::root_cause::{CauseEffect, CauseStatement, statements};

/// Arguments of `rebound cause`.
#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    run: SeededRunArguments,
    /// The check to investigate [default: that of the most harmful finding]
    #[arg(long, value_name = "CHECK", value_parser = check_parser())]
    check: Option<CheckId>,
    #[command(flatten)]
    jobs: JobsArgument,
    /// Stop the search for the delays of a program without a scenario after this much wall time
    #[arg(long, value_name = "DURATION", value_parser = parse_wall_time)]
    max_time: Option<Duration>,
}

pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    let case = arguments.run.case()?;
    arguments.run.trace().verify(&case)?;

    if case.plan.is_self_contained() {
        return find_delays(arguments, &case, out);
    }
    if arguments.max_time.is_some() {
        return Err(Failure::usage(
            "--max-time applies only to a program without a scenario: leave it out",
        ));
    }

    // Only JSON reports the continuations.
    let continuations = if out.json_wanted() {
        Continuations::Sample
    } else {
        Continuations::Skip
    };
    let threads = arguments.jobs.threads();
    let analysis = analyse(
        &case,
        arguments.run.schedule(),
        arguments.check,
        continuations,
        threads,
        out,
    )?;

    out.report(&analysis, |_| text(&analysis))?;
    Ok(Exit::Clean)
}

fn find_delays(arguments: &Arguments, case: &RunSpec, out: &mut Output) -> Result<Exit, Failure> {
    let schedule = arguments.run.schedule().map(Path::to_string_lossy);
    let analysis = progress::delays(
        case,
        schedule.as_deref(),
        arguments.check,
        arguments.max_time,
        out,
    )?;
    out.report(&analysis, |_| text(&analysis))?;

    if analysis.delays.is_some_and(|delays| delays.is_answer()) {
        Ok(Exit::Clean)
    } else {
        Ok(Exit::Inconclusive)
    }
}

/// Analyses the run's most harmful finding, for the `--cause` option of other commands.
///
/// # Errors
/// If the run has no finding, or the model panics.
pub fn of(case: &RunSpec, out: &Output) -> Result<RootCauseAnalysis, Failure> {
    if case.plan.is_self_contained() {
        return progress::delays(case, None, None, None, out);
    }

    let threads = rebound_batch::available_threads();
    analyse(case, None, None, Continuations::Skip, threads, out)
}

fn analyse(
    case: &RunSpec,
    schedule: Option<&Path>,
    check: Option<CheckId>,
    continuations: Continuations,
    threads: usize,
    out: &Output,
) -> Result<RootCauseAnalysis, Failure> {
    session::reject(case, "root cause analysis")?;
    let schedule = schedule.map(Path::to_string_lossy);
    Ok(out.with_spinner(&case.title(), || {
        rebound_batch::cause::analyse(case, schedule.as_deref(), check, continuations, threads)
    })?)
}

fn text(analysis: &RootCauseAnalysis) -> String {
    if analysis.delays.is_some() {
        let paragraphs: Vec<String> = statements(analysis).iter().map(paragraph).collect();
        return paragraphs.join("\n");
    }

    let report = &analysis.report;
    let title = format!(
        "{} under {}, seed {}: root cause of {}, found at {}",
        report.scenario,
        report.version,
        report.seed,
        report.same,
        instant(report.found_ns)
    );

    let mut text = wrap(&title, "");
    for statement in statements(analysis) {
        text += &format!("\n{}", paragraph(&statement));
    }
    text
}

fn paragraph(statement: &CauseStatement) -> String {
    let mut text = wrap(&statement.opening, "");
    for event in &statement.events {
        // Cutting two spaces from the first line gives a hanging indent.
        text += &wrap(&event.words, "    ")[2..];
        if let Some(command) = &event.command {
            text += &format!("    {command}\n");
        }
    }
    text.extend(statement.effects.iter().map(effect_text));
    text
}

fn effect_text(effect: &CauseEffect) -> String {
    format!("{}    {}\n", wrap(&effect.words, ""), effect.command)
}
