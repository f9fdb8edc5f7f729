//! `rebound run`: runs a scenario once and explains its findings.

use std::path::{Path, PathBuf};

use clap::Args;
use itertools::Itertools;
use rebound_advice::report::FindingFix;
use rebound_batch::audit::recognize_hazard;
use rebound_batch::explain::caveats::count_missed_steps;
use rebound_batch::explain::{ExplainedRunReport, RunExplanation};
use rebound_batch::fix::EVENT_BUDGET;
use rebound_batch::verify::RunSpec;
use rebound_sim::check::OperationHistorySink;
use rebound_sim::results::{Cause, CheckId, Finding, Owner, RunReport, StepReport, Verdict};
use rebound_sim::scenario::programs::NO_SCENARIO;
use rebound_sim::scenario::shell_path;
use rebound_sim::trace::Sink;
use rebound_view::chart::RunChart;

use crate::arguments::{
    AdviceArgument, FailOnArgument, RunArguments, TimeWindowArguments, session,
};
use crate::exit::{Exit, Failure};
use crate::output::Output;
use crate::render::chart::ChartCollector;
use crate::render::report::run::capture;
use crate::render::report::{ReportDocument, command_line, page};
use crate::writer::{self, OutputKind};

use crate::render::text::format::{
    RunOrSweepMetrics, abridged, chain, events, figure_rows, grouped, not_judged_row, row,
    run_title, unvalidated_row, verdict, wrapped_row,
};
use crate::render::text::summary::causes::RunCauses;
use crate::render::text::summary::{
    Abbreviations, OneScreenReport, PartRank, SummaryOpening, bounces, model_limits, outages,
    owners, paragraph, traffic, warnings,
};
use crate::render::text::{audit, chart, executions, fix, latency, programs, required_steps};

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
    let (mut explained, chart) =
        out.with_spinner(&case.title(), || execute(arguments, &case, has_body))?;
    if arguments.advice.is_wanted(out, arguments.html.is_some()) {
        explained.explanation.fix =
            find_fix(&case, &explained.report, &explained.explanation, out)?;
    }
    if let Some(path) = &arguments.html {
        let window = TimeWindowArguments::default().window()?;
        let mut run = out.with_spinner(&case.title(), || capture(&case, window))?;
        run.explanation.fix.clone_from(&explained.explanation.fix);
        writer::write_report(path, page(&ReportDocument::Run(Box::new(run)), &[]))?;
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
            next: next_command(&case, report, &replay),
            keep: command_line::to_keep(&case, report),
            hazard,
            chart: chart.as_ref(),
            warnings: &warnings::of_run(&case, requested, report),
            first_warning: model_limits::warning(&case.plan, &[case.version]),
            brief_warning: model_limits::brief_warning(&case.plan),
            explanation: explained.explanation.clone(),
            names: Abbreviations::of(&case.plan),
            verified: arguments.verify,
            fail_on: arguments.fail_on.owners(),
            ..RunOutputExtras::default()
        };
        let text = text(out, report, &context);
        out.text(&text)?;
    }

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
/// outage, is flagged, or `--verify` is given.
fn execute(
    arguments: &Arguments,
    case: &RunSpec,
    wants_chart: bool,
) -> Result<(ExplainedRunReport, Option<RunChart>), Failure> {
    let mut history = arguments
        .history
        .as_ref()
        .map(|_| OperationHistorySink::new(&case.plan));
    let mut collector =
        ChartCollector::new(case, history.as_mut().map(|sink| sink as &mut dyn Sink));
    // The chart needs the trace, without which a run is faster.
    let sink: &mut dyn Sink = if wants_chart {
        &mut collector
    } else {
        &mut collector.outages
    };
    let report = run_and_record(arguments, case, sink)?;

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
    Ok((explained, wants_chart.then_some(chart)))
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

/// Suggests the command to run after this one.
fn next_command(case: &RunSpec, report: &RunReport, replay: &str) -> Option<String> {
    match report.verdict {
        // A schedule or a session fixes the run, and only `replay` can follow it.
        Verdict::Clean if case.schedule.is_some() || case.plan.session().is_some() => None,
        Verdict::Clean => Some(format!(
            "To try other timings:\nrebound sweep {} --seeds 0..100 {}\n",
            case.plan.arguments(),
            case.version.options()
        )),
        Verdict::Inconclusive if report.stopped.is_some() => None,
        Verdict::Flagged if case.schedule.is_none() => {
            let cause = command_line::to_find_delays(&case.plan, case.seed, case.version);
            Some(format!("{cause}To see the events:\n{replay}\n"))
        }
        Verdict::Flagged | Verdict::Inconclusive => Some(format!("To see the events:\n{replay}\n")),
    }
}

/// The parts of a run's text that its report does not determine.
#[derive(Default)]
pub struct RunOutputExtras<'a> {
    /// The command that replays the run. It is the last line of a flagged run.
    pub replay: &'a str,
    /// The command to try next, with its heading.
    pub next: Option<String>,
    /// The command that keeps the run as a regression seed.
    pub keep: Option<String>,
    /// The title of the known hazard that the run looks like.
    pub hazard: Option<&'static str>,
    /// The chart with which the table begins.
    pub chart: Option<&'a RunChart>,
    /// Text that follows the figures.
    pub more: &'a str,
    pub warnings: &'a [String],
    /// One of `warnings`, which belongs in the first lines because it limits the verdict.
    pub first_warning: Option<String>,
    /// The form of `first_warning` for a report that has no room for it.
    pub brief_warning: Option<&'static str>,
    pub explanation: RunExplanation,
    pub names: Abbreviations,
    /// True if the run was repeated with the same result.
    pub verified: bool,
    pub fail_on: Option<&'a [Owner]>,
}

/// `replay --chart` has a row for every node.
const MAX_CHART_NODES: usize = 3;

/// Returns a run's text: the verdict, the effect on the application, its cause, and the figures.
pub fn text(out: &Output, report: &RunReport, context: &RunOutputExtras<'_>) -> String {
    let mut layout = OneScreenReport::default();
    let verdict = verdict(out, report.verdict);
    let deciding = report.verdict_for(context.fail_on.unwrap_or(&Owner::ALL));
    let excuse = owners::excuse(context.fail_on, report.verdict, deciding);
    layout.required(format!("{}: {verdict}{excuse}\n", run_title(report)));

    // Such a run lacks a setting, a known mistake or a hook of the deployment, so its figures
    // describe another one.
    let lacks_setting = report.findings.iter().any(|finding| {
        [
            Cause::UnsimulatedSetting,
            Cause::KnownProblem,
            Cause::SkippedHook,
        ]
        .iter()
        .any(|cause| finding.cause == cause.name())
    });
    let has_body = !out.quiet() && (out.verbose() || !lacks_setting);
    if has_body {
        add_body(&mut layout, out, report, context);
    } else if report.verdict == Verdict::Inconclusive
        && let Some(caveat) = SummaryOpening::of_run(report, &context.explanation)
            .caveats
            .first()
    {
        layout.required(paragraph(caveat, ""));
    }

    if has_body && let Some(next) = &context.next {
        let to_try = fix::next_command(context.explanation.fix.as_ref());
        layout.required(format!("\n{to_try}"));
        layout.required(commands_without_steps(out, report, context));
        if let Some(keep) = &context.keep {
            layout.required(format!("To keep this seed for CI:\n{keep}\n"));
        }
        layout.required(next);
    } else if report.verdict == Verdict::Flagged {
        let gap = if out.quiet() { "" } else { "\n" };
        layout.required(format!("{gap}{}\n", context.replay));
    }

    layout.render(out.verbose())
}

/// Returns the commands that repeat the run without some steps. If the sentence about the steps
/// names an option for that, only `--verbose` has the command in full.
fn commands_without_steps(
    out: &Output,
    report: &RunReport,
    context: &RunOutputExtras<'_>,
) -> String {
    let explanation = &context.explanation;
    let findings: Vec<&Finding> = if out.verbose() {
        let causes = report.by_cause();
        causes.iter().map(|cause| cause.findings[0]).collect()
    } else {
        let lacks_option = |main: &&Finding| !required_steps::names_option(main, explanation);
        report
            .main_finding()
            .filter(lacks_option)
            .into_iter()
            .collect()
    };

    let commands = findings
        .into_iter()
        .flat_map(|finding| required_steps::commands(finding, report, explanation));
    let entry = |(heading, line): (String, &str)| {
        format!("{}{line}\n", paragraph(&context.names.apply(&heading), ""))
    };
    commands.unique().map(entry).collect()
}

/// Adds all that stands between the verdict and the next command: the opening, the findings, the
/// programs' output, the warnings and the figures.
fn add_body(
    layout: &mut OneScreenReport,
    out: &Output,
    report: &RunReport,
    context: &RunOutputExtras<'_>,
) {
    if let Some(warning) = &context.first_warning {
        let brief = warnings::text(out, context.brief_warning.unwrap_or(warning));
        layout.shortenable(PartRank::Warning, warnings::text(out, warning), brief);
    }
    // Otherwise the first sentence could be that all commands were served.
    if report.commands.issued > 0 && report.causes.contains_key(CheckId::ProgramFailed.name()) {
        layout.required("A program failed.\n");
    }
    let opening = SummaryOpening::of_run(report, &context.explanation);
    let wrap = |text: &String| paragraph(&context.names.apply(text), "");
    let caveats: String = opening.caveats.iter().map(wrap).collect();
    match excused_steps(report) {
        Some(sentence) => layout.shortenable(PartRank::MainDetail, caveats, wrap(&sentence)),
        None => layout.required(caveats),
    }
    layout.required(wrap(&opening.impact));
    if report.stopped.is_none() && report.steps.iter().any(StepReport::failed) {
        let advice = "Fix the step that failed, or give it \"may_fail\": true.";
        layout.optional(PartRank::MainDetail, paragraph(advice, ""));
    }

    let causes = RunCauses {
        out,
        report,
        worst_harm: report.harm.as_ref().and_then(|harm| harm.worst),
        explanation: &context.explanation,
        names: &context.names,
        fail_on: context.fail_on,
    };
    if out.verbose() {
        causes.add_outages(layout, true);
        layout.required(render_findings(&causes));
        layout.required(bounces::table(out, report));
        causes.add_fix(layout);
    } else {
        let others = causes.add_main(layout);
        causes.add_others(layout, &others);
    }

    for message in report.traffic.iter().filter_map(traffic::repeated_message) {
        layout.required(format!("\n{}", paragraph(&message, "")));
    }
    for (name, execution) in executions::named(&report.programs) {
        // A program without a scenario starts its own servers. A test suite of that kind runs many
        // commands that are meant to fail.
        if out.verbose() || report.scenario != NO_SCENARIO {
            layout.optional(
                PartRank::Warning,
                executions::failed_children(&name, execution, out.verbose()),
            );
        }
        layout.optional(
            PartRank::Evidence,
            executions::output_tail(&name, execution, out.verbose()),
        );
    }

    if let Some(title) = context.hazard {
        layout.required(format!(
            "\n{}",
            paragraph(&audit::hazard_sentence(title), "")
        ));
    }

    let others = context.warnings.iter();
    let others = others.filter(|warning| Some(*warning) != context.first_warning.as_ref());
    for (index, warning) in others.enumerate() {
        let gap = if index == 0 { "\n" } else { "" };
        layout.optional(
            PartRank::Warning,
            format!("{gap}{}", warnings::text(out, warning)),
        );
    }

    add_table(layout, out, report, context);
}

/// Counts the steps that did not take effect, if the scenario allows each of them to fail and nothing
/// else limits the verdict.
fn excused_steps(report: &RunReport) -> Option<String> {
    let has_gap = report.stopped.is_some()
        || report.steps.iter().any(StepReport::failed)
        || report
            .findings
            .iter()
            .any(|finding| finding.check.is_inconclusive());

    let missed = count_missed_steps(report.steps.iter(), "step")?;
    (!has_gap).then(|| format!("{missed} (see --verbose)."))
}

/// Adds the chart and the figures.
fn add_table(
    layout: &mut OneScreenReport,
    out: &Output,
    report: &RunReport,
    context: &RunOutputExtras<'_>,
) {
    layout.required("\n");
    if let Some(chart) = context.chart {
        let rows = |has_series| chart::rows(chart, MAX_CHART_NODES, has_series);
        layout.first_fitting(
            PartRank::Chart,
            vec![rows(true), rows(false), String::new()],
        );
    }
    let figures = RunOrSweepMetrics::of_run(report).explained(&context.explanation);
    layout.optional(PartRank::Figures, figure_rows(out.verbose(), &figures));
    layout.required(unvalidated_row(report.not_compared.as_deref()));
    layout.required(not_judged_row(report.real_servers.as_ref()));
    layout.required(programs::rows(&report.programs));
    layout.required(unused_choices_row(&report.unmet_choices));

    let groups = latency::groups_of_run(report);
    if out.verbose() {
        layout.required(programs::approximations_row(&report.programs));
        layout.required(programs::processor_row(&report.programs));
        layout.required(verbose_details(report));
        layout.required(latency::table(&groups));
    } else if outages::notable(&context.explanation).is_empty() {
        layout.optional(PartRank::Figures, latency::outages(&groups));
    }
    layout.required(context.more);

    if out.verbose() {
        layout.required(format!("\n{}", row("scenario", &report.scenario_hash)));
    } else {
        let more = if report.scenario == NO_SCENARIO {
            "--keep-files DIR saves the files"
        } else {
            "`rebound report` writes a page"
        };
        layout.optional(
            PartRank::Evidence,
            wrapped_row("more", &format!("--verbose prints details; {more}")),
        );
    }

    // A flagged run is repeated even without `--verify`.
    let reproduced = if context.verified || report.verdict == Verdict::Flagged {
        " (reproduced)"
    } else {
        ""
    };
    layout.required(row("trace", &format!("{}{reproduced}", report.trace_hash)));
}

/// Returns the figures that only `--verbose` prints.
fn verbose_details(report: &RunReport) -> String {
    let opened = format!("{} opened", grouped(report.connections_opened));
    let mut text = row("events", &events(report)) + &row("connections", &opened);
    for step in &report.steps {
        let outcome = step.reason.as_deref().unwrap_or("took effect");
        text += &wrapped_row(
            &format!("timeline[{}]", step.index),
            &format!("{}: {outcome}", step.action),
        );
    }
    text
}

/// Lists the scheduled choices that the run never reached, if there are any.
fn unused_choices_row(choices: &[String]) -> String {
    const MAX_NAMED: usize = 10;
    if choices.is_empty() {
        return String::new();
    }
    let named = abridged(
        &choices[..choices.len().min(MAX_NAMED)],
        choices.len() as u64,
    );
    let what = format!("never used: {named}; they come from another scenario or version");
    wrapped_row("choices", &what)
}

/// The most findings to print for one cause. The JSON output has more.
const PRINTED_PER_CAUSE: usize = 2;

/// Lists the findings by cause, starting with the most important check.
fn render_findings(causes: &RunCauses<'_>) -> String {
    let mut text = String::new();
    for group in causes.report.by_cause() {
        let printed = group.findings.len().min(PRINTED_PER_CAUSE);
        for finding in &group.worst_first()[..printed] {
            text.push_str(&causes.with_background(finding));
            text.push_str(&causes.exchange(finding));
            text.push_str(&chain(causes.out, &finding.chain));
        }
        let Some(count) = group.count else {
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
