//! `rebound cause`: finds the time at which a finding became inevitable, and the choices behind it.

use clap::Args;
use rebound_batch::RootCauseReport;
use rebound_batch::cause::{
    PacketLossAblation, RandomChoiceAblation, ReproductionRatePoint, RootCauseAnalysis,
    RootCauseInterval, differ_significantly,
};
use rebound_batch::verify::RunSpec;
use rebound_sim::results::CheckId;

use crate::arguments::{JobsArgument, SeededRunArguments, check_parser, session};
use crate::exit::{Exit, Failure};
use crate::output::Output;
use crate::render::text::format::{count, instant, row, story_lines, wrap};
use crate::render::text::table::AlignedTable;
use crate::render::text::table::TextAlign::{Left, Right};

/// Arguments of `rebound cause`.
#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    run: SeededRunArguments,
    /// The check to investigate [default: that of the first finding]
    #[arg(long, value_name = "CHECK", value_parser = check_parser())]
    check: Option<CheckId>,
    #[command(flatten)]
    jobs: JobsArgument,
}

pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    let case = arguments.run.case()?;
    arguments.run.trace().verify(&case)?;
    let analysis = analyse(&case, arguments.check, arguments.jobs.threads(), out)?;
    out.report(&analysis, |_| text(&analysis))?;
    Ok(Exit::Clean)
}

/// Analyses the run's first finding, for the `--cause` option of other commands.
///
/// # Errors
/// If the run has no finding, or the model panics.
pub fn of(case: &RunSpec, out: &Output) -> Result<RootCauseAnalysis, Failure> {
    analyse(case, None, rebound_batch::available_threads(), out)
}

fn analyse(
    case: &RunSpec,
    check: Option<CheckId>,
    threads: usize,
    out: &Output,
) -> Result<RootCauseAnalysis, Failure> {
    session::reject(case, "root cause analysis")?;
    Ok(out.with_spinner(&case.title(), || {
        rebound_batch::cause::analyse(case, check, threads)
    })?)
}

fn text(analysis: &RootCauseAnalysis) -> String {
    let report = &analysis.report;
    let mut text = format!(
        "{} under {}, seed {}: root cause of {}\n",
        report.scenario, report.behaviour, report.seed, report.same
    );
    text.push_str(&row("found at", &instant(report.found_ns)));
    if report.futures > 0 {
        text.push_str(&row("inevitable", &inevitable_since(report)));
        text.push_str(&plot_curve(report));
    }
    for turn in &report.turns {
        text.push_str(&describe_turn(turn, report.futures));
    }
    if !report.choices.is_empty() {
        let heading = "random choices, each reset to its default";
        text.push_str(&describe_choices(heading, &report.choices));
    }
    if let Some(losses) = &analysis.losses {
        text.push_str(&describe_losses(losses));
    }
    if !report.steps.is_empty() {
        text.push_str("\nsteps, each removed in turn\n");
        for step in &report.steps {
            text.push_str(&format_relevance(&step.words, step.survives));
        }
    }
    text
}

/// Names the decisive losses, and says what remains of the finding without them and without any.
fn describe_losses(losses: &PacketLossAblation) -> String {
    let lost = count(losses.lost_packets, "lost packet");
    let mut text = format!("\n{lost}, removed in groups\n");
    for loss in &losses.decisive {
        let when = loss.at_ns.map(|at| format!("at {}, ", instant(at)));
        let line = format!("{}{}: DECISIVE", when.unwrap_or_default(), loss.words);
        text.push_str(&wrap(&line, "  "));
    }

    let effect = losses.describe_effect().unwrap_or_else(|| {
        let with_all = losses.with_all.describe();
        format!("no small set of these losses decides the {with_all}")
    });
    text.push_str(&wrap(&effect, "  "));
    let without_any = losses.without_any.describe();
    text + &wrap(&format!("without any of them, it has {without_any}"), "  ")
}

/// Describes the time from which every continuation reproduces the finding.
fn inevitable_since(report: &RootCauseReport) -> String {
    let certain = |point: &&ReproductionRatePoint| point.alike == report.futures;
    let last_open = report.curve.iter().rposition(|point| !certain(&point));
    let inevitable = match last_open {
        None => return "from the start: every other seed reproduces it".to_owned(),
        Some(last) => report.curve.get(last + 1),
    };
    match inevitable.and_then(|point| point.from_ns) {
        Some(0) => "from the start, given this seed's initial state".to_owned(),
        Some(from) => format!("from {}: every continuation reproduces it", instant(from)),
        None => "never: some continuations avoid it until the end".to_owned(),
    }
}

/// Plots the number of continuations that reproduce the finding, over virtual time.
fn plot_curve(report: &RootCauseReport) -> String {
    let heading = format!(
        "\nrandom continuations that reproduce it, out of {}\n",
        report.futures
    );
    let mut table = AlignedTable::new(2, [Left, Right, Left]).min_widths(&[14, 3]);
    let mut last: Option<u64> = None;
    for (index, point) in report.curve.iter().enumerate() {
        // The sample is small, so skip points that do not differ significantly from their
        // neighbours.
        let next = report.curve.get(index + 1).map(|next| next.alike);
        let differs = |other: Option<u64>| {
            other.is_none_or(|other| differ_significantly(other, point.alike, report.futures))
        };
        if index > 1 && !differs(last) && !differs(next) {
            continue;
        }
        last = Some(point.alike);
        let from = match point.from_ns {
            None => "other seeds".to_owned(),
            Some(from) => format!("from {}", instant(from)),
        };
        let bar = "█".repeat(point.alike as usize);
        table.push([from, point.alike.to_string(), bar]);
    }
    heading + &table.render()
}

fn describe_turn(turn: &RootCauseInterval, futures: u64) -> String {
    let when = match turn.until_ns {
        0 => "before the run".to_owned(),
        _ => format!("at {}", instant(turn.from_ns)),
    };
    let heading = format!(
        "{when}: {} of {futures} continuations, then {}",
        turn.before, turn.after
    );
    describe_choices(&heading, &turn.choices) + &story_lines(&turn.story, "    ")
}

/// Lists choices that were reset to their defaults: all needed ones, then a few of the others.
fn describe_choices(heading: &str, choices: &[RandomChoiceAblation]) -> String {
    const MAX_UNNEEDED: usize = 3;
    let (others, decisive): (Vec<_>, Vec<_>) = choices.iter().partition(|choice| choice.survives);
    let mut text = format!("\n{heading}\n");
    for choice in decisive.iter().chain(others.iter().take(MAX_UNNEEDED)) {
        text.push_str(&format_relevance(&choice.words, choice.survives));
    }
    if others.len() > MAX_UNNEEDED {
        let more = others.len() - MAX_UNNEEDED;
        text += &format!("  and {more} more that are not needed\n");
    }
    text
}

/// Formats a step or a choice, which is not needed if the finding `survives` without it.
fn format_relevance(words: &str, survives: bool) -> String {
    let relevance = if survives {
        "not needed"
    } else {
        "NEEDED, the finding disappears without it"
    };
    wrap(&format!("{words}: {relevance}"), "  ")
}
