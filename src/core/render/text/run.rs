//! The document of a run: the verdict, the effect on the application, its cause, and the figures.

use itertools::Itertools;
use rebound_batch::explain::RunExplanation;
use rebound_batch::explain::caveats::count_missed_steps;
use rebound_sim::results::{Cause, CheckId, Finding, Owner, RunReport, StepReport, Verdict};
use rebound_sim::scenario::programs::NO_SCENARIO;
use rebound_view::chart::RunChart;

use super::format::{
    RunOrSweepMetrics, abridged, count, events, figure_rows, grouped, not_judged_row, run_title,
    timeline_fragment, unvalidated_row,
};
use super::summary::causes::RunCauses;
use super::summary::{
    Abbreviations, OneScreenReport, PartRank, SummaryOpening, bounces, outages, owners, traffic,
};
use super::{chart, executions, fix, latency, programs, required_steps};
use crate::output::ReportView;
use crate::render::document::{
    Document, RichText, command, fact, fact_with, gap, line, lines, next_command, paragraph, title,
    warning,
};

/// The parts of a run's text that its report does not determine.
#[derive(Default)]
pub struct RunOutputExtras<'a> {
    /// The command that replays the run.
    pub replay: &'a str,
    /// The command to try next, with its heading.
    pub next: Option<Document>,
    /// The command that keeps the run as a regression seed.
    pub keep: Option<String>,
    /// The title of the known hazard that the run looks like.
    pub hazard: Option<&'static str>,
    /// The chart with which the table begins.
    pub chart: Option<&'a RunChart>,
    /// Text that follows the figures.
    pub more: Document,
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

/// Returns the run's name and its verdict.
pub fn verdict_line(report: &RunReport) -> RichText {
    let verdict = RichText::verdict(report.verdict, report.verdict.name());
    RichText::from(run_title(report)) + ": " + verdict
}

pub fn document(view: ReportView, report: &RunReport, context: &RunOutputExtras<'_>) -> Document {
    let mut layout = OneScreenReport::default();
    let deciding = report.verdict_for(context.fail_on.unwrap_or(&Owner::ALL));
    let excuse = owners::excuse(context.fail_on, report.verdict, deciding);
    let verdict = title(verdict_line(report) + excuse);
    layout.required(verdict.clone());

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
    let has_body = !view.is_quiet && (view.is_verbose || !lacks_setting);
    if has_body {
        add_causes(&mut layout, view, report, context);
        add_remarks(&mut layout, view, report, context);
        layout.optional_paragraph(|layout| add_figures(layout, view, report, context));
    } else if report.verdict == Verdict::Inconclusive
        && let Some(caveat) = SummaryOpening::of_run(report, &context.explanation)
            .caveats
            .first()
    {
        layout.required(paragraph(caveat));
    }

    if has_body && let Some(next) = &context.next {
        layout.required(gap() + next_commands(view, report, context) + next.clone());
    } else if report.verdict == Verdict::Flagged {
        if !view.is_quiet {
            layout.required(gap());
        }
        layout.required(command(context.replay));
    }

    // The first line of a long report scrolls away.
    if report.verdict == Verdict::Flagged && !view.is_quiet {
        layout.optional(PartRank::Chart, gap());
        layout.required(verdict.only_in_terminal());
        if !view.is_verbose {
            layout.limit_extras();
        }
    }

    layout.render(view)
}

/// Returns the commands that try the fix, repeat the run without some steps, and keep it. If the
/// sentence about the steps names an option for that, only `--verbose` has the command in full.
pub fn next_commands(
    view: ReportView,
    report: &RunReport,
    context: &RunOutputExtras<'_>,
) -> Document {
    let explanation = &context.explanation;
    let findings: Vec<&Finding> = if view.is_verbose {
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
    let entry =
        |(words, text): (String, &str)| paragraph(context.names.apply(&words)) + command(text);
    let without_steps: Document = commands.unique().map(entry).collect();

    let keep = context
        .keep
        .as_ref()
        .map(|keep| next_command("To keep this seed for CI:", keep));
    fix::next_command(explanation.fix.as_ref()) + without_steps + keep
}

impl<'a> RunOutputExtras<'a> {
    pub fn causes(&'a self, view: ReportView, report: &'a RunReport) -> RunCauses<'a> {
        RunCauses {
            view,
            report,
            worst_harm: report.harm.as_ref().and_then(|harm| harm.worst),
            explanation: &self.explanation,
            names: &self.names,
            fail_on: self.fail_on,
        }
    }
}

/// Adds the harm, its causes and the fix.
pub fn add_causes(
    layout: &mut OneScreenReport,
    view: ReportView,
    report: &RunReport,
    context: &RunOutputExtras<'_>,
) {
    if let Some(text) = &context.first_warning {
        let brief = warning(context.brief_warning.unwrap_or(text));
        layout.shortenable(PartRank::Warning, warning(text), brief);
    }
    // No figure of the clients shows this, whatever else they have suffered.
    if report.causes.contains_key(CheckId::ProgramFailed.name()) {
        layout.required(line("A program failed."));
    }
    let opening = SummaryOpening::of_run(report, &context.explanation);
    let wrap = |text: &String| paragraph(context.names.apply(text));
    let caveats = opening
        .caveats
        .iter()
        .map(wrap)
        .collect::<Document>()
        .classed("caveat");
    match excused_steps(report) {
        Some(sentence) => layout.shortenable(PartRank::MainDetail, caveats, wrap(&sentence)),
        None => layout.required(caveats),
    }
    layout.required(wrap(&opening.impact).classed("answer"));
    if !view.is_verbose {
        layout.required(bounces::first_names(report));
    }
    layout.required(opening.tested.as_ref().map(wrap));
    if report.stopped.is_none() && report.steps.iter().any(StepReport::failed) {
        let advice = "Fix the step that failed, or give it \"may_fail\": true.";
        layout.optional(PartRank::MainDetail, paragraph(advice));
    }

    let causes = context.causes(view, report);
    if view.is_verbose {
        causes.add_outages(layout, true);
        layout.required(list_findings(&causes, false));
        layout.required(bounces::table(report, false));
        causes.add_fix(layout);
    } else {
        let others = causes.add_main(layout);
        causes.add_others(layout, &others);
    }
}

/// Adds the programs' output, any known hazard and the warnings.
pub fn add_remarks(
    layout: &mut OneScreenReport,
    view: ReportView,
    report: &RunReport,
    context: &RunOutputExtras<'_>,
) {
    for message in report.traffic.iter().filter_map(traffic::repeated_message) {
        layout.required(gap() + paragraph(message));
    }
    for (name, execution) in executions::named(&report.programs) {
        // A program without a scenario starts its own servers. A test suite of that kind runs many
        // commands that are meant to fail.
        if view.is_verbose || report.scenario != NO_SCENARIO {
            layout.optional(
                PartRank::Warning,
                executions::failed_children(&name, execution, view.is_verbose),
            );
        }
        layout.optional(
            PartRank::Evidence,
            executions::output_tail(&name, execution, view.is_verbose),
        );
    }

    if let Some(title) = context.hazard {
        let sentence = format!("This looks like the known hazard \"{title}\".");
        layout.required(gap() + paragraph(sentence));
    }

    let others = context.warnings.iter();
    let others = others.filter(|warning| Some(*warning) != context.first_warning.as_ref());
    for (index, text) in others.enumerate() {
        let lead = Document::from((index == 0).then(gap));
        layout.optional(PartRank::Warning, lead + warning(text));
    }
}

/// Counts the steps that did not take effect, if the scenario allows each of them to fail and nothing
/// else limits the verdict.
fn excused_steps(report: &RunReport) -> Option<String> {
    let has_gap = report.stopped.is_some()
        || !report.former_defaults.is_empty()
        || report.steps.iter().any(StepReport::failed)
        || report
            .findings
            .iter()
            .any(|finding| finding.check.is_inconclusive());

    let missed = count_missed_steps(report.steps.iter(), "step")?;
    (!has_gap).then(|| format!("{missed} (see --verbose)."))
}

/// Adds the chart and the figures.
pub fn add_figures(
    layout: &mut OneScreenReport,
    view: ReportView,
    report: &RunReport,
    context: &RunOutputExtras<'_>,
) {
    if let Some(chart) = context.chart {
        let rows = |has_series| lines(chart::rows(chart, MAX_CHART_NODES, has_series));
        layout.first_fitting(
            PartRank::Chart,
            vec![rows(true), rows(false), Document::default()],
        );
    }
    let figures = RunOrSweepMetrics::of_run(report).explained(&context.explanation);
    layout.optional(PartRank::Figures, figure_rows(view.is_verbose, &figures));
    layout.required(unvalidated_row(report.not_compared.as_deref()));
    layout.required(not_judged_row(report.real_servers.as_ref()));
    layout.required(programs::rows(&report.programs));
    layout.required(unused_choices_row(&report.unmet_choices));

    let groups = latency::groups_of_run(report);
    if view.is_verbose {
        layout.required(programs::approximations_row(&report.programs));
        layout.required(programs::processor_row(&report.programs));
        layout.required(verbose_details(report));
        layout.required(latency::table(&groups));
    } else if outages::notable(&context.explanation).is_empty() {
        layout.optional(PartRank::Figures, latency::outages(&groups));
    }
    layout.required(context.more.clone());

    if view.is_verbose {
        layout.required(gap() + fact("scenario", &report.scenario_hash));
    } else {
        let more = if report.scenario == NO_SCENARIO {
            "--keep-files DIR saves the files"
        } else {
            "`rebound report` writes a page"
        };
        layout.optional(
            PartRank::Figures,
            fact("more", format!("--verbose prints details; {more}")),
        );
    }

    // A flagged run is repeated even without `--verify`.
    let reproduced = if context.verified || report.verdict == Verdict::Flagged {
        " (reproduced)"
    } else {
        ""
    };
    let trace = fact_with("trace", line(format!("{}{reproduced}", report.trace_hash)));
    if report.verdict == Verdict::Flagged {
        layout.optional(PartRank::Figures, trace);
    } else {
        layout.required(trace);
    }
}

/// Returns the figures that only `--verbose` prints.
fn verbose_details(report: &RunReport) -> Document {
    let opened = format!("{} opened", grouped(report.connections_opened));
    let mut text = fact("events", events(report)) + fact("connections", opened);
    for step in &report.steps {
        let outcome = step.reason.as_deref().unwrap_or("took effect");
        text += fact(
            &format!("timeline[{}]", step.index),
            format!("{}: {outcome}", step.action),
        );
    }
    text
}

/// Lists the scheduled choices that the run never reached, if there are any.
fn unused_choices_row(choices: &[String]) -> Document {
    const MAX_NAMED: usize = 10;
    if choices.is_empty() {
        return Document::default();
    }
    let named = abridged(
        &choices[..choices.len().min(MAX_NAMED)],
        choices.len() as u64,
    );
    let what = format!("never used: {named}; they come from another scenario or version");
    fact("choices", what)
}

/// The most findings to print for one cause. The JSON output has more.
const PRINTED_PER_CAUSE: usize = 2;

/// Lists the findings by cause, the most important first. A page has all of them, and folds all but
/// the worst of each cause.
pub fn list_findings(causes: &RunCauses<'_>, has_timeline: bool) -> Document {
    let limit = if causes.view.is_page() {
        usize::MAX
    } else {
        PRINTED_PER_CAUSE
    };
    let mut text = Document::default();
    for group in causes.report.by_cause() {
        let findings = group.worst_first().into_iter().take(limit);
        let mut articles = findings.map(|finding| article(causes, finding, has_timeline));
        let listed = articles.len() as u64;
        text += articles.next();
        let summary = format!("{} like this", count(articles.len() as u64, "more finding"));
        text += articles
            .collect::<Document>()
            .folded(summary)
            .classed("alike");

        let Some(all) = group.count else {
            continue;
        };
        let left = all.findings.saturating_sub(listed);
        let more = (left > 0).then(|| format!("and {} more like it", grouped(left)));
        let clients =
            (all.clients > listed).then(|| format!("{} clients in all", grouped(all.clients)));
        let totals = more.into_iter().chain(clients).join("; ");
        text += (!totals.is_empty()).then(|| line(totals));
    }
    text
}

fn article(causes: &RunCauses<'_>, finding: &Finding, has_timeline: bool) -> Document {
    let mut article = causes.with_background(finding) + causes.exchange(finding);
    if has_timeline {
        let place = timeline_fragment(finding.shows_at(), finding.client.as_deref());
        article += paragraph(RichText::from("Show it in the diagram").linked_to(&place));
    }
    (article + command(&finding.replay).not_in_terminal()).classed("finding")
}
