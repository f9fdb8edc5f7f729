//! `rebound cause`: finds the steps, lost packets, delays and random choices that a finding depends on.

use std::time::Duration;

use clap::Args;
use rebound_batch::cause::{RootCauseOptions, RootCauseReport, cause};
use rebound_batch::verify::RunSpec;
use rebound_sim::results::CheckId;

use crate::arguments::{JobsArgument, SeededRunArguments, check_parser, parse_wall_time, session};
use crate::exit::{Exit, Failure};
use crate::output::Output;
use crate::render::document::{Document, gap, wide_paragraph};
use crate::render::text::format::instant;
use crate::render::text::former_defaults;
use crate::render::text::root_cause::statements;
use crate::{interrupts, progress};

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

    if arguments.max_time.is_some() && !case.plan.is_self_contained() {
        return Err(Failure::usage(
            "--max-time applies only to a program without a scenario: leave it out",
        ));
    }

    let schedule = arguments.run.schedule();
    let options = RootCauseOptions {
        case,
        schedule_file: schedule.map(|path| path.to_string_lossy().into_owned()),
        check: arguments.check,
        // Only JSON reports the continuations.
        samples_continuations: out.json_wanted(),
        threads: arguments.jobs.threads(),
        max_time: arguments.max_time,
        interruption: interrupts::graceful_interruption()?,
    };
    let report = analyse(&options, out)?;
    out.report(&report, |out| {
        former_defaults::text(out, &report.former_defaults) + &document(&report).text(out.view())
    })?;

    if report.stopped || report.delays.is_some_and(|delays| !delays.is_answer()) {
        Ok(Exit::Inconclusive)
    } else {
        Ok(Exit::Clean)
    }
}

/// Analyses the run's most harmful finding, for the `--cause` option of other commands.
///
/// # Errors
/// If the run has no finding, or the model panics.
pub fn of(case: &RunSpec, out: &Output) -> Result<RootCauseReport, Failure> {
    analyse(&RootCauseOptions::new(case.clone()), out)
}

fn analyse(options: &RootCauseOptions, out: &Output) -> Result<RootCauseReport, Failure> {
    let case = &options.case;
    if case.plan.is_self_contained() {
        return progress::delays(options, out);
    }

    session::reject(case, "root cause analysis")?;
    Ok(out.with_spinner(&case.title(), || cause(options, &mut ()))?)
}

fn document(report: &RootCauseReport) -> Document {
    if report.delays.is_some() {
        return statements(report);
    }

    let title = format!(
        "{} under {}, seed {}: root cause of {}, found at {}",
        report.scenario,
        report.version,
        report.seed,
        report.same,
        instant(report.found_ns)
    );

    wide_paragraph(title) + gap() + statements(report)
}
