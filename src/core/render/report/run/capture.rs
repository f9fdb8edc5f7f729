//! Executes a run and collects the data for its HTML report.

use rebound_batch::cause::RootCauseReport;
use rebound_batch::explain::{ExplainedRunReport, RunExplanation};
use rebound_batch::verify::RunSpec;
use rebound_engine::Time;
use rebound_net::HostId;
use rebound_sim::results::{RunReport, Verdict};
use rebound_sim::trace::{Annotation, OutgoingMessage, Record, Sink, TraceLevel};
use rebound_view::chart::RunChart;
use rebound_view::{ClusterFocus, TimeWindow, Timeline, TimelineBuilder};

use super::logs::RunLogs;
use crate::exit::Failure;
use crate::render::chart::ChartCollector;
use crate::render::diagram::{self, DiagramClientPicker, StoryDiagram};
use crate::render::document::Document;
use crate::render::focus;
use crate::render::hazard::recognize_hazard;
use crate::render::report::command_line;
use crate::render::text::run::RunOutputExtras;
use crate::render::text::summary::{Abbreviations, model_limits, warnings};

/// Everything that a run's page shows.
pub struct RunPageData {
    pub report: RunReport,
    pub explanation: RunExplanation,
    /// The parts that need the scenario, or the reason that they are missing.
    pub details: Result<RunPageDetails, String>,
    /// The root cause analysis, if it was requested.
    pub cause: Option<RootCauseReport>,
}

impl RunPageData {
    /// Returns the parts of the run's document that its report does not determine.
    pub fn context(&self) -> RunOutputExtras<'_> {
        let mut context = RunOutputExtras {
            explanation: self.explanation.clone(),
            ..RunOutputExtras::default()
        };
        if let Ok(details) = &self.details {
            context.keep.clone_from(&details.keep);
            context.hazard = details.hazard;
            context.warnings = &details.warnings;
            context.first_warning.clone_from(&details.model_warning);
            context.names = details.names.clone();
        }
        context
    }
}

/// The parts of a run's page that come from executing its scenario.
pub struct RunPageDetails {
    /// The scenario's `description` field.
    pub description: Option<String>,
    /// The scenario's `source` field.
    pub source: Option<String>,
    /// Warnings about the scenario and its presets.
    pub warnings: Vec<String>,
    /// The one of `warnings` that limits the verdict.
    pub model_warning: Option<String>,
    /// The sequence diagram of the worst-affected client.
    pub story: StoryDiagram,
    /// The timeline of the whole run.
    pub timeline: Timeline,
    /// The nodes that the diagrams show individually, or `None` if they show all.
    pub focus: Option<ClusterFocus>,
    /// The logs of real servers.
    pub logs: RunLogs,
    pub chart: RunChart,
    /// The title of the known hazard that the run looks like.
    pub hazard: Option<&'static str>,
    /// The command that keeps the run as a regression seed.
    pub keep: Option<String>,
    /// The command to try next, with its heading.
    pub next: Option<Document>,
    pub names: Abbreviations,
}

/// Executes `case` and captures the data of its page.
///
/// # Errors
/// Fails if the model panics.
pub fn capture(case: &RunSpec, window: TimeWindow) -> Result<RunPageData, Failure> {
    capture_with_focus(case, window, focus::of(case)?)
}

/// Like [`capture`], with the shards to show if the scenario has a large cluster.
///
/// # Errors
/// Fails if the model panics.
pub fn capture_with_focus(
    case: &RunSpec,
    window: TimeWindow,
    focus: Option<ClusterFocus>,
) -> Result<RunPageData, Failure> {
    let mut page = RunPageCollector::new(case, window, focus);
    let mut collector = ChartCollector::new(case, None);
    collector.page = Some(&mut page);
    let report = case.run(&mut collector)?;
    let (explanation, chart) = collector.finish(case, &report)?;

    let explained = ExplainedRunReport {
        report,
        explanation,
    };
    page.finish(explained, chart)
}

/// Like [`capture`], but also fails if a flagged run does not reproduce.
pub fn capture_verified(case: &RunSpec, window: TimeWindow) -> Result<RunPageData, Failure> {
    verify_reproduces(case, capture(case, window)?)
}

/// Returns `data`, or fails if its run is flagged and does not reproduce.
pub(super) fn verify_reproduces(case: &RunSpec, data: RunPageData) -> Result<RunPageData, Failure> {
    // The explanation of an outage has repeated the run already, but not its programs.
    let is_repeated = !data.explanation.outages.is_empty() && case.plan.programs().is_none();
    if data.report.verdict == Verdict::Flagged && !is_repeated {
        case.reproduce(&data.report)?;
    }
    Ok(data)
}

/// A sink that feeds the timeline, the choice of client and the server logs of a run's page.
pub struct RunPageCollector<'a> {
    case: &'a RunSpec,
    window: TimeWindow,
    focus: Option<ClusterFocus>,
    builder: TimelineBuilder,
    affected: DiagramClientPicker,
    logs: RunLogs,
}

impl<'a> RunPageCollector<'a> {
    pub fn new(case: &'a RunSpec, window: TimeWindow, focus: Option<ClusterFocus>) -> Self {
        RunPageCollector {
            case,
            window,
            builder: TimelineBuilder::new(&case.plan, case.version, window, focus.as_ref()),
            focus,
            affected: DiagramClientPicker::default(),
            logs: RunLogs::of(&case.plan),
        }
    }

    /// Returns the data of the observed run's page, for which it repeats the run.
    ///
    /// # Errors
    /// Fails if the model panics.
    pub fn finish(self, run: ExplainedRunReport, chart: RunChart) -> Result<RunPageData, Failure> {
        let RunPageCollector { case, focus, .. } = self;
        let report = run.report;
        let mut timeline = self.builder.finish(&report);
        if self.window == TimeWindow::WHOLE {
            timeline = with_main_finding(case, timeline, &report, focus.as_ref())?;
        }

        let client =
            diagram::explained_client(case, &report).or_else(|| self.affected.client(case));
        let details = RunPageDetails {
            description: case.plan.document.description.clone(),
            source: case.plan.document.source.clone(),
            warnings: warnings::of_run(case, None, &report),
            model_warning: model_limits::warning(&case.plan, &[case.version]),
            story: diagram::story(case, client, focus.as_ref(), &report)?,
            timeline,
            focus,
            logs: self.logs,
            chart,
            hazard: recognize_hazard(case, &report)?,
            keep: command_line::to_keep(case, &report),
            next: match case.schedule {
                Some(_) => None,
                None => command_line::after_run(case, &report, &case.replay()),
            },
            names: Abbreviations::of(&case.plan),
        };
        Ok(RunPageData {
            report,
            explanation: run.explanation,
            details: Ok(details),
            cause: None,
        })
    }
}

/// Returns `timeline`, or a later part of the run if `timeline` fills up before the main finding.
fn with_main_finding(
    case: &RunSpec,
    mut timeline: Timeline,
    report: &RunReport,
    focus: Option<&ClusterFocus>,
) -> Result<Timeline, Failure> {
    let findings = report.worst_first();
    let (Some(finding), Some(full_at)) = (findings.first(), timeline.window.until) else {
        return Ok(timeline);
    };

    // The first timeline shows how much time fits. A third of that leads up to the finding. If the
    // events are denser there, the timeline starts at the finding.
    for lead in [full_at / 3, 0] {
        if !timeline.window.is_over(Time(finding.shows_at())) {
            break;
        }
        let from = finding.shows_at() - lead;
        let window = TimeWindow { from, until: None };
        let mut builder = TimelineBuilder::new(&case.plan, case.version, window, focus);
        case.run(&mut builder)?;
        timeline = builder.finish(report);
    }
    Ok(timeline)
}

impl Sink for RunPageCollector<'_> {
    fn wants(&self) -> TraceLevel {
        self.builder.wants()
    }

    fn record(&mut self, record: &Record) {
        self.builder.record(record);
        self.affected.record(record);
    }

    fn sent(&mut self, sending: &OutgoingMessage) {
        self.builder.sent(sending);
    }

    fn annotate(&mut self, at: Time, host: HostId, annotation: &Annotation) {
        self.builder.annotate(at, host, annotation);
    }

    fn log(&mut self, at: Time, host: HostId, line: &str) {
        self.logs.push(self.case.names(), at, host, line);
    }
}
