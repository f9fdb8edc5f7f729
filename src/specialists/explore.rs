//! `rebound explore`: model-checks every interleaving of a scenario's events, within bounds.

use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;
use clap::builder::{PossibleValue, TypedValueParser};
use rebound_batch::verify::RunSpec;
use rebound_batch::{Error, ShrinkOptions, files, shrink};
use rebound_cli::arguments::{JobsArgument, VersionAndSetArguments, load, one_of};
use rebound_cli::exit::{Exit, Failure};
use rebound_cli::output::{Output, Style};
use rebound_cli::render::document;
use rebound_cli::render::text::format::{count, grouped, join_with_or, wrap};
use rebound_cli::render::text::former_defaults;
use rebound_cli::render::text::summary::warnings;
use rebound_cli::writer;
use rebound_cli::writer::OutputKind;
use rebound_explore::{
    CheckVerdict, EarlyStopDetails, ExplorationBounds, ExploreOptions, ExploreReport,
    ExploreStopReason, RequestedSearchBounds, browse,
};
use rebound_sim::results::CheckId;
use rebound_sim::scenario::{portable_file_name, shell_path, validate_document};

use crate::progress;

/// Arguments of `rebound explore`.
#[derive(Args)]
pub struct Arguments {
    /// A scenario file, or the name of a built-in scenario
    scenario: PathBuf,
    #[command(flatten)]
    version: VersionAndSetArguments,
    /// Number of clients [default: as many as --states allows]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(0..=8))]
    clients: Option<u8>,
    /// Commands per client [default: as many as --states allows]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=8))]
    commands: Option<u8>,
    /// Number of connections that may break
    #[arg(long, value_name = "N", default_value_t = 0)]
    losses: u8,
    /// Number of processes that may crash and restart
    #[arg(long, value_name = "N", default_value_t = 0)]
    crashes: u8,
    /// Number of timers that may fire while a message is in flight; a rule's timed holds raise it
    #[arg(long, value_name = "N", default_value_t = 0)]
    waits: u8,
    /// Only this check
    #[arg(long, value_name = "CHECK", value_parser = supported_check_parser())]
    check: Option<CheckId>,
    /// Stop after this many states
    #[arg(long, value_name = "N", default_value_t = 200_000)]
    states: u64,
    /// Stop when the search takes this many megabytes
    #[arg(long, value_name = "MB", default_value_t = 4_000, value_parser = clap::value_parser!(u32).range(1..))]
    memory: u32,
    /// Save each counterexample in this folder, as a scenario
    #[arg(long, short, value_name = "FOLDER")]
    out: Option<PathBuf>,
    /// Serve an interactive state explorer on this local port
    #[arg(long, value_name = "PORT", conflicts_with_all = ["out", "check"])]
    browse: Option<u16>,
    #[command(flatten)]
    jobs: JobsArgument,
}

/// Returns a parser that lists only the supported checks. It accepts the others too, so that the
/// search can explain why it refuses them.
fn supported_check_parser() -> impl TypedValueParser<Value = CheckId> {
    one_of(CheckId::ALL, |check| {
        PossibleValue::new(check.name()).hide(!ExploreOptions::SUPPORTED_CHECKS.contains(&check))
    })
}

/// Explores the scenario and saves the counterexamples. With `--browse`, serves its states instead.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    let target = &arguments.version;
    let (plan, version) = load(&arguments.scenario, target.find()?, &target.overrides)?;
    let options = ExploreOptions {
        plan,
        version,
        asked: RequestedSearchBounds {
            clients: arguments.clients,
            commands: arguments.commands,
            losses: arguments.losses,
            crashes: arguments.crashes,
            waits: arguments.waits,
        },
        check: arguments.check,
        most_states: arguments.states,
        most_bytes: u64::from(arguments.memory) * 1_000_000,
    };

    if let Some(port) = arguments.browse {
        let ready = || -> Result<(), Failure> {
            out.text(&format!("http://127.0.0.1:{port}/ until Ctrl-C\n"))?;
            out.flush()
        };
        // `browse` returns only with an error.
        match browse(&options, port, ready)? {}
    }

    if let Some(folder) = &arguments.out {
        files::prepare_folder(folder)?;
    }
    let mut report = progress::explore(&options, out)?;
    out.with_spinner("counterexamples", || {
        minimise_runs(&mut report, arguments.jobs.threads())
    })?;

    if let Some(folder) = &arguments.out {
        for explored in &report.checks {
            // A counterexample has a `run` if a scenario was found that reproduces it with timing.
            if let Some(broken) = &explored.broken
                && let Some(scenario) = &broken.run
            {
                let path = folder.join(file_name(&report, explored.check));
                let text = shrink::text(scenario);
                writer::write(&path, OutputKind::of_generated(scenario, &path), &text)?;
            }
        }
    }

    out.report(&report, |out| {
        let warning = warnings::proposal(&options.plan).map(|warning| document::warning(&warning));
        former_defaults::text(out, &report.former_defaults)
            + &warning.unwrap_or_default().text(out.view())
            + &text(arguments, out, &report)
    })?;
    let is_violated = report.checks.iter().any(|check| check.broken.is_some());
    let is_conclusive = report.complete && !report.untested_rule;
    Ok(match (is_violated, is_conclusive) {
        (true, _) => Exit::Flagged,
        (false, true) => Exit::Clean,
        (false, false) => Exit::Inconclusive,
    })
}

/// Minimises the timed run of each counterexample.
fn minimise_runs(report: &mut ExploreReport, threads: usize) -> Result<(), Error> {
    for explored in &mut report.checks {
        if let Some(broken) = &mut explored.broken
            && let Some(scenario) = &mut broken.run
        {
            let plan = validate_document(scenario, "explored.json")?;
            let version = plan.version;
            let options = ShrinkOptions {
                case: RunSpec::new(Arc::new(plan), version, 1),
                check: Some(explored.check),
                threads,
                max_time: None,
            };
            *scenario = shrink(&options, &mut ())?.shrunk;
        }
    }
    Ok(())
}

/// Returns the file name for a counterexample to `check`.
fn file_name(report: &ExploreReport, check: CheckId) -> String {
    format!(
        "{}-{}.json",
        portable_file_name(&report.scenario),
        check.name()
    )
}

/// Returns the bounds, the checks that hold, the counterexamples and what the search ignored.
fn text(arguments: &Arguments, out: &Output, report: &ExploreReport) -> String {
    let mut text = format!(
        "{} under {}: {}\n",
        report.scenario,
        report.version,
        describe_bounds(&report.bounds)
    );

    let holding = report.checks.iter().filter(|check| check.broken.is_none());
    let holding: Vec<&str> = holding.map(|verdict| verdict.check.name()).collect();
    let size = format!(
        "{} states, depth {}",
        grouped(report.states),
        grouped(report.depth)
    );
    if !holding.is_empty() {
        let result = if report.complete {
            "no interleaving within these bounds violates"
        } else {
            "stopped early, without a counterexample for"
        };
        let checks = join_with_or(&holding);
        text.push_str(&wrap(&format!("{result} {checks}: {size}"), "  "));
    }
    if let Some(sentence) = &report.untested {
        text.push_str(&wrap(sentence, "  "));
    }
    if let Some(stopped) = report.stopped {
        text.push_str(&wrap(&describe_stop(arguments, stopped), "  "));
    }

    for verdict in &report.checks {
        if let Some(counterexample) = describe_counterexample(arguments, out, report, verdict) {
            text.push_str(&counterexample);
        }
    }

    if !out.quiet() && !report.left_out.is_empty() {
        text.push_str(&format!("\n{}\n", out.paint(Style::Bold, "Ignored")));
        for item in &report.left_out {
            text.push_str(&wrap(item, "  "));
        }
    }
    text
}

/// Explains why the search stopped, and estimates the cost of going deeper.
fn describe_stop(arguments: &Arguments, stopped: EarlyStopDetails) -> String {
    let why = match stopped.by {
        ExploreStopReason::States => format!("It reached --states {}.", arguments.states),
        ExploreStopReason::Memory => format!("It reached --memory {}.", arguments.memory),
        ExploreStopReason::Interrupt => "It was interrupted.".to_owned(),
    };
    let states = match stopped.estimate {
        None => return why,
        Some(1_000_000_000..) => "more than a billion states: lower the bounds".to_owned(),
        Some(states) => {
            let round = 10_u64.pow(states.max(10).ilog10() - 1);
            format!("about {} states", grouped(states.next_multiple_of(round)))
        }
    };
    format!("{why} At the current growth rate, five more steps would reach {states}.")
}

fn describe_bounds(bounds: &ExplorationBounds) -> String {
    let mut parts = vec![
        count(bounds.clients.into(), "client"),
        count(bounds.commands.into(), "command") + " each",
    ];
    for (most, what) in [
        (bounds.losses, "broken connection"),
        (bounds.crashes, "crashed server"),
        (bounds.waits, "late timer"),
    ] {
        if most > 0 {
            parts.push(count(most.into(), what));
        }
    }
    parts.join(", ")
}

fn describe_counterexample(
    arguments: &Arguments,
    out: &Output,
    report: &ExploreReport,
    verdict: &CheckVerdict,
) -> Option<String> {
    let check = verdict.check;
    let counterexample = verdict.broken.as_ref()?;
    let heading = format!(
        "{} is violated after {}",
        check.name(),
        count(counterexample.steps.len() as u64, "step")
    );
    let mut text = format!("\n{}\n", out.paint(Style::Bold, &heading));
    if !out.quiet() {
        for (number, step) in counterexample.steps.iter().enumerate() {
            text.push_str(&wrap(&format!("{}. {step}", number + 1), "  "));
        }
    }

    text.push_str(&match (&counterexample.run, &arguments.out) {
        (None, _) => "  no timed run was found that reproduces it\n".to_owned(),
        (Some(_), None) => "  a run reproduces it: save that with --out FOLDER\n".to_owned(),
        (Some(_), Some(folder)) => {
            let path = folder.join(file_name(report, check));
            format!("  rebound run {}\n", shell_path(&path.to_string_lossy()))
        }
    });
    Some(text)
}
