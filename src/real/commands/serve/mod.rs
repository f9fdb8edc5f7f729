//! `rebound serve`: exposes a scenario's servers to real clients on loopback, and runs the checks
//! on their traffic.

mod cases;
mod program;
mod text;

use std::cell::RefCell;
use std::ffi::OsString;
use std::os::unix::process::parent_id;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use clap::{Args, value_parser};
use rebound_cli::arguments::ci::CiArguments;
use rebound_cli::arguments::{ModelOrServerArguments, RunArguments};
use rebound_cli::commands::replay;
use rebound_cli::exit::{Exit, Failure};
use rebound_cli::output::{Output, ReportView};
use rebound_cli::render::ci::CiReport;
use rebound_cli::render::document::heading;
use rebound_cli::render::report;
use rebound_cli::render::text::format::counts;
use rebound_cli::render::text::run;
use rebound_cli::render::text::summary::OneScreenReport;
use rebound_cli::writer::OutputKind;
use rebound_cli::{interrupts, writer};
use rebound_serve::{
    ServeEndReason, ServeOptions, ServeOutcome, SessionConfig, SimServersOnLoopback,
    WireTrafficReport,
};
use rebound_sim::results::{BouncedClient, CheckId, ClientTraffic, RunHarm, RunReport};
use rebound_sim::trace::NoTrace;
use schemars::JsonSchema;
use serde::Serialize;
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use signal_hook::flag;

use self::program::ChildProgram;
use crate::launch::variables::register_secrets_of_child;
use crate::session;

/// Arguments of `rebound serve`.
#[derive(Args)]
#[command(
    after_help = "PROGRAM finds the servers in its environment: REBOUND_HOST, REBOUND_PORT, \
    REBOUND_MODE, REBOUND_NODES, REBOUND_SENTINELS, REBOUND_SERVICE, REBOUND_PASSWORD and \
    REBOUND_SECONDS."
)]
pub struct Arguments {
    /// A scenario file, or the name of a built-in scenario
    scenario: PathBuf,
    /// A client program to run, with its arguments
    #[arg(last = true)]
    program: Vec<OsString>,
    #[command(flatten)]
    version: ModelOrServerArguments,
    /// Determines the scenario's delays, losses and faults
    #[arg(long, allow_negative_numbers = true, value_name = "N", default_value_t = RunArguments::DEFAULT_SEED)]
    seed: u64,
    /// The first port to listen on [default: any free ports]
    #[arg(long, value_parser = value_parser!(u16).range(1..))]
    port: Option<u16>,
    /// Scenario seconds per real second; 0.1 is ten times slower
    #[arg(long, allow_negative_numbers = true, value_name = "FACTOR", default_value_t = 1.0, value_parser = parse_pace)]
    pace: f64,
    /// The client group whose start node, paths and faults real clients get [default: the first]
    #[arg(long, value_name = "NAME")]
    group: Option<String>,
    /// Refuse connections beyond this number
    #[arg(long, value_name = "N", default_value_t = 1_000, value_parser = value_parser!(u16).range(1..))]
    max_connections: u16,
    /// Save the session, for run, replay, report and tui
    #[arg(long, value_name = "FILE")]
    record: Option<PathBuf>,
    #[command(flatten)]
    formats: CiArguments,
}

fn parse_pace(text: &str) -> Result<f64, &'static str> {
    let pace = text
        .parse()
        .ok()
        .filter(|pace| (0.001..=10.0).contains(pace));
    pace.ok_or("expected a number from 0.001 to 10, such as 0.5 for half the speed")
}

/// The last line of `rebound serve --format json`.
#[derive(Serialize, JsonSchema)]
pub struct ServeReport {
    /// Always `rebound.serve/1`.
    schema: &'static str,
    /// The session as a run, with a group for each client.
    run: RunReport,
    #[serde(flatten)]
    wire: WireTrafficReport,
    /// The failures on the connections of the clients.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    traffic: Vec<ClientTraffic>,
    /// Every client that the `bounce` check flagged. If it is missing, they are unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    bounced_clients: Option<Vec<BouncedClient>>,
    /// The harm to the clients. Missing if the session was not judged.
    #[serde(skip_serializing_if = "Option::is_none")]
    harm: Option<RunHarm>,
    /// The number of connections refused because of `--max-connections`.
    turned_away: u64,
    /// The servers' largest lag behind the wall clock, in nanoseconds of virtual time.
    late_ns: u64,
}

/// The placeholder for the session file in replay commands, without `--record`.
const NO_FILE: &str = "FILE_OF_RECORD";

/// Serves the scenario. The CI formats are written even if that fails.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    let mut ci_report = CiReport::new("rebound serve", &arguments.scenario);
    let outcome = serve(arguments, out).and_then(|(served, mut program_failure)| {
        let judged = report_session(
            arguments,
            served,
            program_failure.as_mut(),
            &mut ci_report,
            out,
        );
        let Some(Failure { exit, message, .. }) = program_failure else {
            return judged;
        };
        Err(match judged {
            Ok(Exit::Flagged) => Failure::new(Exit::Flagged, message),
            Ok(_) => Failure::new(exit, message),
            Err(first) => Failure::new(first.exit, format!("{}; {message}", first.message)),
        })
    });
    arguments.formats.finish(ci_report, outcome, out)
}

/// Returns a test for whether a signal has arrived or the parent process has exited. A second
/// signal exits immediately.
fn stop_requests() -> Result<impl Fn() -> bool, Failure> {
    let requested = Arc::new(AtomicBool::new(false));
    let parent = parent_id();
    for signal in [SIGINT, SIGTERM, SIGHUP] {
        flag::register(signal, Arc::clone(&requested))
            .map_err(|error| Failure::usage(format!("cannot listen for signals: {error}")))?;
    }
    interrupts::delegate_first_signal();
    interrupts::install_handler()?;
    Ok(move || requested.load(Ordering::Relaxed) || parent_id() != parent)
}

/// Returns the finished session, and the client program's failure if it had one.
fn serve(
    arguments: &Arguments,
    out: &mut Output,
) -> Result<(ServeOutcome, Option<Failure>), Failure> {
    let is_stopped = stop_requests()?;
    let (plan, version) = arguments.version.load(&arguments.scenario)?;
    let group = arguments.group.as_deref();
    let setting = SessionConfig::new(plan, version, arguments.seed, group);
    let options = ServeOptions {
        port: arguments.port,
        pace: arguments.pace,
        max_connections: arguments.max_connections.into(),
        // A program may outlast the scenario's load, so serving then continues after it.
        stays: !arguments.program.is_empty(),
    };
    let setting = setting.map_err(Failure::usage)?;
    let plan = Arc::clone(&setting.plan);
    register_secrets_of_child(&arguments.program);
    let server = SimServersOnLoopback::bind(setting, options).map_err(Failure::usage)?;

    let addresses = server.addresses();
    let is_narrating = !out.quiet() && !out.json_wanted();
    if arguments.program.is_empty() && out.json_wanted() {
        out.json_line(&addresses)?;
    } else if arguments.program.is_empty() || is_narrating {
        let title = format!("{} under {}", plan.name, version.name);
        out.text(&text::addresses(&title, &addresses))?;
    }
    out.flush()?;

    // The session also ends when the program exits.
    let mut program = ChildProgram::start(&arguments.program, &plan, &addresses, out)?;
    let mut status = None;
    let mut poll_end = || {
        if is_stopped() {
            return Some(ServeEndReason::Stopped);
        }
        status = program.as_mut()?.status();
        status.map(|_| ServeEndReason::Left)
    };

    // `print_line` cannot return an error, so it keeps the first one and then prints no more.
    let width = plan.names().width().max(10);
    let printing = RefCell::new((out, Ok(())));
    let print_line = |line| {
        let (out, printed) = &mut *printing.borrow_mut();
        if is_narrating && printed.is_ok() {
            let text = replay::story_line(out, &line, width);
            *printed = out.text(&text).and_then(|()| out.flush());
        }
    };

    let served = server
        .serve(&mut poll_end, &print_line)
        .map_err(Failure::usage)?;
    let (_, printed) = printing.into_inner();
    printed?;

    // Without a program, a signal is the ordinary end of a session.
    if program.is_some() && is_stopped() {
        writer::mark_unfinished();
    }

    let program_failure = match status {
        Some(status) if !status.success() => Some(Failure::new(
            Exit::Flagged,
            format!("the program failed ({status})"),
        )),
        None if program.is_some() && !is_stopped() => {
            let message = "the program was still running when the session ended, and was killed";
            Some(Failure::new(Exit::Inconclusive, message))
        }
        Some(_) | None => None,
    };
    Ok((served, program_failure))
}

/// Saves the session, replays it as an ordinary run and prints the result.
fn report_session(
    arguments: &Arguments,
    served: ServeOutcome,
    program_failure: Option<&mut Failure>,
    ci_report: &mut CiReport,
    out: &mut Output,
) -> Result<Exit, Failure> {
    // A failure to save is returned only after the result is printed.
    let record = arguments.record.as_deref();
    let saved = record.map_or(Ok(()), |path| {
        writer::write(path, OutputKind::Recording, served.session.json())
    });

    let file = record.map_or(NO_FILE.into(), |path| path.to_string_lossy());
    let (case, wire) = session::to_case(served.session, &file).ok_or_else(|| {
        let message = "the servers gave different replies when the session was run again. This is a bug in Rebound.";
Failure::new(Exit::Nondeterminism, message)
    })?;
    let run = case.run(&mut NoTrace)?;

    if run
        .findings_total
        .contains_key(CheckId::NotSimulated.name())
    {
        // The program may have failed only because the model lacks its commands.
        if let Some(failure) = program_failure {
            failure.exit = Exit::Inconclusive;
        }
    } else if run.commands.issued == 0 {
        let unknown = counts(&wire.unknown_commands);
        let message = format!(
            "nothing to judge: no client read, wrote or subscribed (unknown commands: {unknown})"
        );
        return Err(Failure::new(Exit::NothingRan, message));
    }
    case.reproduce(&run)?;

    cases::add(ci_report, &case, &run);

    let report = ServeReport {
        schema: "rebound.serve/1",
        traffic: run.traffic.clone(),
        bounced_clients: run.bounced_clients.clone(),
        harm: run.harm.clone(),
        run,
        wire,
        turned_away: served.turned_away,
        late_ns: served.late.as_nanos(),
    };
    let replay = match record {
        Some(_) => case.replay(),
        None => "With --record FILE, `rebound replay FILE` prints the events.".to_owned(),
    };
    let context = run::RunOutputExtras {
        replay: &replay,
        more: text::wire(&report),
        verified: true,
        ..Default::default()
    };

    let mut summary = OneScreenReport::default();
    run::add_causes(
        &mut summary,
        ReportView::SUMMARY.brief(),
        &report.run,
        &context,
    );
    run::add_figures(&mut summary, ReportView::SUMMARY, &report.run, &context);
    ci_report.document = summary.whole();
    if arguments.formats.has_page() {
        let document = report::of_run(&case)?;
        let mut page = report::unfinished_page(&document, &[]);
        page.body += heading("Real clients") + context.more.clone();
        let page = report::finish(&document, page);
        ci_report.page = Some(Box::new(move || page.clone()));
    }

    if out.json_wanted() {
        out.json_line(&report)?;
    } else {
        let gap = if out.quiet() { "" } else { "\n" };
        let text = run::document(out.view(), &report.run, &context).text(out.view());
        out.text(&format!("{gap}{text}"))?;
    }
    saved?;
    Ok(report.run.verdict.into())
}
