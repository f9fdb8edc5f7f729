//! Executes a run and collects the data for its HTML report.

use rebound_batch::audit::recognize_hazard;
use rebound_batch::cause::RootCauseReport;
use rebound_batch::explain::RunExplanation;
use rebound_engine::Time;
use rebound_net::HostId;
use rebound_sim::results::{RunReport, Verdict};
use rebound_sim::scenario::DisplayNames;
use rebound_sim::trace::{
    Annotation, ClientOutage, LostWritesByTime, OutgoingMessage, Record, Sink, TraceLevel,
};
use rebound_view::chart::RunChart;
use rebound_view::{ClusterFocus, TimeWindow, Timeline, TimelineBuilder};

use super::logs::RunLogs;
use crate::exit::Failure;
use crate::render::chart::ChartCollector;
use crate::render::diagram::{self, DiagramClientPicker, StoryDiagram};
use crate::render::document::Document;
use crate::render::focus;
use crate::render::report::command_line;
use crate::render::text::run::RunOutputExtras;
use crate::render::text::summary::{Abbreviations, model_limits, warnings};
use rebound_batch::verify::RunSpec;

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
    let mut sink = RunPageCollector {
        names: case.names(),
        builder: TimelineBuilder::new(&case.plan, case.version, window, focus.as_ref()),
        affected: DiagramClientPicker::default(),
        logs: RunLogs::of(&case.plan),
        chart: ChartCollector::new(case, None),
    };
    let report = case.run(&mut sink)?;
    let (explanation, chart) = sink.chart.finish(case, &report)?;

    let client = diagram::explained_client(case, &report).or_else(|| sink.affected.client(case));
    let details = RunPageDetails {
        description: case.plan.document.description.clone(),
        source: case.plan.document.source.clone(),
        warnings: warnings::of_run(case, None, &report),
        model_warning: model_limits::warning(&case.plan, &[case.version]),
        story: diagram::story(case, client, focus.as_ref(), &report)?,
        timeline: with_main_finding(case, sink.builder.finish(&report), &report, focus.as_ref())?,
        focus,
        logs: sink.logs,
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
        explanation,
        details: Ok(details),
        cause: None,
    })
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

/// Returns `timeline`, or a later part of the run if `timeline` fills up before the main finding.
fn with_main_finding(
    case: &RunSpec,
    timeline: Timeline,
    report: &RunReport,
    focus: Option<&ClusterFocus>,
) -> Result<Timeline, Failure> {
    let TimeWindow { from, until } = timeline.window;
    let Some(finding_at) = report
        .worst_first()
        .first()
        .map(|finding| finding.shows_at())
    else {
        return Ok(timeline);
    };

    // Times are delta-encoded, so their sum is the time of the last event.
    let last_event = |timeline: &Timeline| timeline.events.since_last.iter().sum::<u64>();
    let last = last_event(&timeline);
    let is_whole_run = from == 0 && until.is_none();
    if !is_whole_run || timeline.left_out == 0 || finding_at <= last {
        return Ok(timeline);
    }

    // The first timeline shows how much time fits. A third of that leads up to the finding. If the
    // events are denser there, the timeline starts at the finding.
    let mut timeline = timeline;
    for lead in [last / 3, 0] {
        let from = finding_at - lead;
        let mut builder =
            TimelineBuilder::new(&case.plan, case.version, TimeWindow { from, until }, focus);
        let report = case.run(&mut builder)?;
        timeline = builder.finish(&report);
        if timeline.left_out == 0 || last_event(&timeline) >= finding_at {
            break;
        }
    }
    Ok(timeline)
}

/// A sink that feeds the timeline, the choice of client, the server logs and the chart.
struct RunPageCollector<'a> {
    names: DisplayNames<'a>,
    builder: TimelineBuilder,
    affected: DiagramClientPicker,
    logs: RunLogs,
    chart: ChartCollector<'a>,
}

impl Sink for RunPageCollector<'_> {
    fn wants(&self) -> TraceLevel {
        self.builder.wants()
    }

    fn record(&mut self, record: &Record) {
        self.builder.record(record);
        self.affected.record(record);
        self.chart.record(record);
    }

    fn step(&mut self, at: Time, index: usize) {
        self.chart.step(at, index);
    }

    fn outages(&mut self, outages: &mut dyn Iterator<Item = ClientOutage>) {
        self.chart.outages(outages);
    }

    fn lost_writes(&mut self, lost: &LostWritesByTime) {
        self.chart.lost_writes(lost);
    }

    fn sent(&mut self, sending: &OutgoingMessage) {
        self.builder.sent(sending);
    }

    fn annotate(&mut self, at: Time, host: HostId, annotation: &Annotation) {
        self.builder.annotate(at, host, annotation);
    }

    fn log(&mut self, at: Time, host: HostId, line: &str) {
        self.logs.push(self.names, at, host, line);
    }
}
