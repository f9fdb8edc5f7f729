//! `rebound run`: one run, what it found, and the command that tells its story.

use std::path::{Path, PathBuf};

use clap::Args;
use rebound_batch::verify::Case;
use rebound_engine::Duration;
use rebound_sim::check::RunHistory;
use rebound_sim::results::{Finding, RunReport, Verdict};
use rebound_sim::scenario::{ExpectedVerdict, shell_path};
use rebound_sim::trace::{NoTrace, Sink};

use crate::arguments::{OneRun, session};
use crate::exit::{Exit, Failure};
use crate::figures::{
    about, bounced_clients, chain, commands, counts, from_source, grouped, histogram, instant,
    long_row, redirects, resyncs, row, verdict, wrapped, writes,
};
use crate::output::{Output, Style};
use crate::progress;
use crate::service;
use rebound_batch::files;

/// Arguments of `rebound run`.
#[derive(Args)]
pub struct Arguments {
    /// Determines every random choice of the run [default: 1]
    #[arg(long, allow_negative_numbers = true, value_name = "N")]
    seed: Option<u64>,
    /// The run.
    #[command(flatten)]
    run: OneRun,
    /// Run twice and compare even if nothing was found
    #[arg(long)]
    verify: bool,
    /// Write the run's random choices to a file
    #[arg(long, value_name = "FILE", conflicts_with = "schedule")]
    record: Option<PathBuf>,
    /// Write what clients did and saw to a file, in the EDN of Jepsen's histories
    #[arg(long, value_name = "FILE")]
    history: Option<PathBuf>,
}

/// Runs the scenario once.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    let case = arguments.run.case(arguments.seed)?;
    let report = progress::alone(&case.title(), out, || made(arguments, &case))?;
    if out.json_wanted() {
        out.json(&report)?;
    } else {
        let replay = replay_line(&case, arguments.run.schedule.as_deref());
        let text = text(out, &report, "", &replay, arguments.verify);
        out.text(&text)?;
    }
    Ok(report.verdict.into())
}

/// The run, made twice if it matters, with the files that are asked for.
fn made(arguments: &Arguments, case: &Case) -> Result<RunReport, Failure> {
    let paths = [&arguments.record, &arguments.history];
    for path in paths.into_iter().flatten() {
        files::probe(path)?;
    }
    if let [Some(record), Some(history)] = paths
        && files::are_same(record, history)
    {
        let path = record.display();
        let why = format!("--record and --history both name {path}: expected two files");
        return Err(Failure::usage(why));
    }
    // A second run that nobody needs would slow the first, where cores share a processor.
    let ahead = (arguments.verify || may_be_flagged(case)).then(|| case.reproduce_ahead());
    let report = match &arguments.history {
        Some(path) => {
            let mut history = RunHistory::new(&case.plan);
            let report = recorded(arguments, case, &mut history)?;
            files::write(path, history.edn().as_bytes())?;
            report
        }
        None => recorded(arguments, case, &mut NoTrace)?,
    };
    if arguments.verify || report.verdict == Verdict::Flagged {
        match ahead {
            Some(compare) => compare(&report)?,
            None => case.reproduce(&report)?,
        }
    }
    Ok(report)
}

/// Whether the scenario expects findings under the run's behaviour.
fn may_be_flagged(case: &Case) -> bool {
    case.plan.expect.iter().any(|expectation| {
        expectation.behaviours.contains(&case.behaviour)
            && !matches!(expectation.verdict, ExpectedVerdict::Clean)
    })
}

/// The run, with its random choices in a file if that is asked for.
fn recorded(arguments: &Arguments, case: &Case, sink: &mut dyn Sink) -> Result<RunReport, Failure> {
    let Some(path) = &arguments.record else {
        return Ok(case.run(sink)?);
    };
    session::refuse(case, "--record")?;
    let (report, schedule) = case.record(sink)?;
    files::write_json(path, &schedule)?;
    Ok(report)
}

fn replay_line(case: &Case, schedule: Option<&Path>) -> String {
    let schedule = schedule.map_or(String::new(), |path| {
        format!(" --schedule {}", shell_path(&path.to_string_lossy()))
    });
    format!("{}{schedule}", case.replay())
}

/// A run in words. `more` follows its figures, and `replay` its findings.
pub fn text(out: &Output, report: &RunReport, more: &str, replay: &str, verified: bool) -> String {
    let mut text = format!(
        "{} under {}, seed {}: {}\n",
        report.scenario,
        report.behaviour,
        report.seed,
        verdict(out, report.verdict)
    );
    if !out.quiet() {
        text.push_str(&summary(report, verified));
        text.push_str(&service::table(&report.groups));
        text.push_str(more);
        text.push_str(&findings(out, report));
    }
    if report.verdict == Verdict::Flagged {
        if !out.quiet() {
            text.push('\n');
        }
        text.push_str(replay);
        text.push('\n');
    }
    text
}

fn summary(report: &RunReport, verified: bool) -> String {
    let trace = if verified || report.verdict == Verdict::Flagged {
        format!("{} (reproduced)", report.trace_hash)
    } else {
        report.trace_hash.clone()
    };
    let events = format!(
        "{} in {} of virtual time",
        grouped(report.events),
        Duration(report.virtual_ns)
    );
    [
        row("events", &events),
        row("clients", &bounced_clients(&report.clients)),
        long_row("commands", &commands(&report.commands)),
        row("writes", &writes(&report.writes)),
        long_row("redirects", &redirects(&report.hops, &report.bounces)),
        row("per command", &histogram(&report.hops)),
        long_row("errors", &counts(&report.errors)),
        row(
            "connections",
            &format!("{} opened", grouped(report.connections_opened)),
        ),
        long_row("resyncs", &resyncs(&report.resyncs)),
        from_source(report.not_compared.as_deref()),
        unmet(&report.unmet_choices),
        row("scenario", &report.scenario_hash),
        row("trace", &trace),
    ]
    .concat()
}

/// The choices that the run was given and nothing asked for, if there are any.
fn unmet(choices: &[String]) -> String {
    const NAMED: usize = 10;
    if choices.is_empty() {
        return String::new();
    }
    let more = match choices.len().saturating_sub(NAMED) {
        0 => String::new(),
        more => format!(" and {} more", grouped(more as u64)),
    };
    let named = choices[..choices.len().min(NAMED)].join(", ");
    let what =
        format!("nothing asked for {named}{more}: they come from another scenario or version");
    long_row("choices", &what)
}

/// Findings of one cause that are printed; JSON has more of them.
const PRINTED_PER_CAUSE: usize = 2;

/// The findings by cause, the most important check's first.
fn findings(out: &Output, report: &RunReport) -> String {
    let mut text = String::new();
    for alike in report.by_cause() {
        let printed = alike.findings.len().min(PRINTED_PER_CAUSE);
        for finding in &alike.findings[..printed] {
            text.push_str(&tell(out, finding));
        }
        let Some(count) = alike.count else {
            continue;
        };
        let left = count.findings.saturating_sub(printed as u64);
        let more = (left > 0).then(|| format!("and {} more like it", grouped(left)));
        let clients = (count.clients > printed as u64)
            .then(|| format!("{} clients in all", grouped(count.clients)));
        let more: Vec<String> = more.into_iter().chain(clients).collect();
        if !more.is_empty() {
            text.push_str(&format!("{}\n", more.join("; ")));
        }
    }
    text
}

fn tell(out: &Output, finding: &Finding) -> String {
    let who: String = about(finding).map(|part| format!(", {part}")).collect();
    let mut text = format!(
        "\n{} at {}{who}\n{}",
        out.paint(Style::Bold, finding.check.name()),
        instant(finding.at_ns),
        wrapped(&finding.why, "  ")
    );
    text.push_str(&chain(out, &finding.chain));
    text
}
