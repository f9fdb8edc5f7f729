//! `rebound run`: runs a scenario once and explains its findings.

use std::path::{Path, PathBuf};

use clap::Args;
use rebound_advice::report::FindingFix;
use rebound_batch::explain::{ExplainedRunReport, RunExplanation};
use rebound_batch::fix::EVENT_BUDGET;
use rebound_batch::verify::RunSpec;
use rebound_sim::check::OperationHistorySink;
use rebound_sim::results::{RunReport, Verdict};
use rebound_sim::scenario::shell_path;
use rebound_sim::trace::Sink;
use rebound_view::TimeWindow;
use rebound_view::chart::RunChart;

use crate::arguments::{AdviceArgument, FailOnArgument, RunArguments, session};
use crate::exit::{Exit, Failure};
use crate::output::Output;
use crate::render::chart::ChartCollector;
use crate::render::focus;
use crate::render::hazard::recognize_hazard;
use crate::render::report::run::RunPageCollector;
use crate::render::report::{ReportDocument, command_line, page};
use crate::render::text::run::{self, RunOutputExtras};
use crate::render::text::summary::outages::MIN_EXPLAINED_NS;
use crate::render::text::summary::{Abbreviations, model_limits, warnings};
use crate::writer::{self, OutputKind};

/// Arguments of `rebound run`.
#[derive(Args)]
pub struct Arguments {
    /// Determines every random choice of the run [default: 1]
    #[arg(long, allow_negative_numbers = true, value_name = "N")]
    seed: Option<u64>,
    #[command(flatten)]
    run: RunArguments,
    /// Run twice and compare even if nothing was found
    #[arg(long)]
    verify: bool,
    /// Write the run's random choices to a file
    #[arg(long, value_name = "FILE", conflicts_with = "schedule")]
    record: Option<PathBuf>,
    /// Write the clients' operations to a file, as a Jepsen history in EDN
    #[arg(long, value_name = "FILE")]
    history: Option<PathBuf>,
    /// Write the run as an HTML report
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
    #[command(flatten)]
    fail_on: FailOnArgument,
    #[command(flatten)]
    advice: AdviceArgument,
}

/// Runs the scenario and prints the result. With `--fail-on`, only the findings of those owners
/// decide the exit code.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    let mut case = arguments.run.case(arguments.seed)?;
    if arguments.html.is_some() {
        case = case.with_journal();
    }
    // Any programs are executed here. The runs below replay their recorded traffic.
    let case = out.with_spinner(&case.title(), || case.recorded())?;
    arguments.run.trace.verify(&case)?;
    let has_body = !out.json_wanted() && !out.quiet();
    let mut page_collector = None;
    if arguments.html.is_some() {
        let focus = out.with_spinner(&case.title(), || focus::of(&case))?;
        page_collector = Some(RunPageCollector::new(&case, TimeWindow::WHOLE, focus));
    }
    let (mut explained, chart) = out.with_spinner(&case.title(), || {
        let is_json = out.json_wanted();
        execute(arguments, &case, has_body, is_json, page_collector.as_mut())
    })?;
    if arguments.advice.is_wanted(out, arguments.html.is_some()) {
        explained.explanation.fix =
            find_fix(&case, &explained.report, &explained.explanation, out)?;
    }
    let mut page_written = Ok(());
    if let (Some(path), Some(collector)) = (&arguments.html, page_collector) {
        let finish = || collector.finish(explained.clone(), chart.clone());
        let run = out.with_spinner(&case.title(), finish)?;
        page_written = writer::write_report(path, page(&ReportDocument::Run(Box::new(run)), &[]));
    }

    // The search for a fix needs the idle time around an outage, which is no part of it.
    for outage in &mut explained.explanation.outages {
        *outage = outage.measured_part();
    }

    let report = &explained.report;
    if out.json_wanted() {
        out.json(&explained)?;
    } else {
        let replay = replay_line(&case, arguments.run.schedule.as_deref());
        let requested = arguments.run.version.version.as_ref();
        // A hazard is a known harmful behaviour of released servers.
        let hazard = if has_body {
            out.with_spinner(&case.title(), || recognize_hazard(&case, report))?
        } else {
            None
        };
        let context = RunOutputExtras {
            replay: &replay,
            next: command_line::after_run(&case, report, &replay),
            keep: command_line::to_keep(&case, report),
            hazard,
            chart: has_body.then_some(&chart),
            warnings: &warnings::of_run(&case, requested, report),
            first_warning: model_limits::warning(&case.plan, &[case.version]),
            brief_warning: model_limits::brief_warning(&case.plan),
            explanation: explained.explanation.clone(),
            names: Abbreviations::of(&case.plan),
            verified: arguments.verify,
            fail_on: arguments.fail_on.owners(),
            ..RunOutputExtras::default()
        };
        out.text(&run::document(out.view(), report, &context).text(out.view()))?;
    }

    // A full disk must not cost the printed result too.
    page_written?;
    Ok(match (Exit::of_run(report), arguments.fail_on.owners()) {
        (Exit::Flagged, Some(owners)) => report.verdict_for(owners).into(),
        (exit, _) => exit,
    })
}

/// Searches for the change that reduces the worst harm of a run, if it has a finding.
pub fn find_fix(
    case: &RunSpec,
    report: &RunReport,
    explanation: &RunExplanation,
    out: &Output,
) -> Result<Option<FindingFix>, Failure> {
    let Some(harm) = &report.harm else {
        return Ok(None);
    };
    let find = || rebound_batch::fix::find(case, report, harm, &explanation.outages, EVENT_BUDGET);
    Ok(out.with_spinner("trying changes", find)?)
}

/// Executes and explains the run, and writes its recordings. The run is repeated if it has an
/// outage to show, is flagged, or `--verify` is given.
fn execute(
    arguments: &Arguments,
    case: &RunSpec,
    wants_chart: bool,
    is_json: bool,
    page: Option<&mut RunPageCollector<'_>>,
) -> Result<(ExplainedRunReport, RunChart), Failure> {
    let mut history = arguments
        .history
        .as_ref()
        .map(|_| OperationHistorySink::new(&case.plan));
    let mut collector =
        ChartCollector::new(case, history.as_mut().map(|sink| sink as &mut dyn Sink));
    collector.page = page.map(|page| page as &mut dyn Sink);
    // The chart needs the trace, without which a run is faster.
    let sink: &mut dyn Sink = if wants_chart || collector.page.is_some() {
        &mut collector
    } else {
        &mut collector.outages
    };
    let report = run_and_record(arguments, case, sink)?;

    if !is_json && arguments.html.is_none() {
        collector.outages.ignore_if_brief(&report, MIN_EXPLAINED_NS);
    }

    // The explanation of an outage repeats the run, and compares the two. It only replays
    // the traffic of programs.
    let is_repeated = collector.outages.needs_second_run(&report) && case.plan.programs().is_none();
    if !is_repeated && (arguments.verify || report.verdict == Verdict::Flagged) {
        case.reproduce(&report)?;
    }
    let (explanation, chart) = collector.finish(case, &report)?;

    if let Some(path) = &arguments.history
        && let Some(history) = history
    {
        writer::write_report(path, history.edn())?;
    }
    let explained = ExplainedRunReport {
        report,
        explanation,
    };
    Ok((explained, chart))
}

/// Executes the run, and saves its schedule for `--record`.
fn run_and_record(
    arguments: &Arguments,
    case: &RunSpec,
    sink: &mut dyn Sink,
) -> Result<RunReport, Failure> {
    let Some(path) = &arguments.record else {
        return Ok(case.run(sink)?);
    };
    session::reject(case, "--record")?;
    let (report, schedule) = case.record(sink)?;
    writer::write_json(path, OutputKind::Report, &schedule)?;
    Ok(report)
}

fn replay_line(case: &RunSpec, schedule: Option<&Path>) -> String {
    let schedule = schedule.map_or(String::new(), |path| {
        format!(" --schedule {}", shell_path(&path.to_string_lossy()))
    });
    format!("{}{schedule}", case.replay())
}
