//! `rebound replay`: prints a run event by event, as a diagram or a chart, or as its state at an instant.

mod lines;
mod state;

pub use lines::story_line;

use std::iter::Peekable;

use clap::builder::{PossibleValue, TypedValueParser};
use clap::{ArgGroup, Args};
use rebound_batch::explain::exchange_of;
use rebound_batch::verify::RunSpec;
use rebound_engine::Time;
use rebound_sim::results::{CheckId, Finding, RunReport};
use rebound_sim::scenario::escape;
use rebound_sim::trace::{Record, Sink};
use rebound_view::{
    ClusterFocus, NarratingSink, StoryFilter, StoryKind, StoryLine, StoryLineOutput,
};

use crate::arguments::{SeededRunArguments, TimeWindowArguments, one_of, warn_of_former_defaults};
use crate::commands::cause;
use crate::commands::real::REAL_JOBS;
use crate::exit::{Exit, Failure, check_identical};
use crate::output::{Output, OutputFormat};
use crate::render::chart::ChartCollector;
use crate::render::diagram::{self, DiagramClientPicker, DiagramOptions};
use crate::render::text::format::{count, grouped, run_title, wrap};
use crate::render::{html, text};

/// Arguments of `rebound replay`.
#[derive(Args)]
#[command(group = ArgGroup::new("extent").args(["story", "all"]))]
pub struct Arguments {
    #[command(flatten)]
    run: SeededRunArguments,
    /// Follow this client, such as app/3; can be repeated [default: the one that `run` explains]
    #[arg(long, value_name = "CLIENT")]
    client: Vec<String>,
    /// Print only events of this node; can be repeated
    #[arg(long, value_name = "NAME")]
    node: Vec<String>,
    #[command(flatten)]
    window: TimeWindowArguments,
    /// Print only this kind of event; can be repeated
    #[arg(long, value_name = "KIND", value_delimiter = ',', value_parser = kind_parser())]
    kind: Vec<StoryKind>,
    /// Print at most N lines, or rows of a diagram
    #[arg(long, value_name = "N")]
    limit: Option<u64>,
    /// Print nodes, operator, faults and one client's commands (the default)
    #[arg(long)]
    story: bool,
    /// Print every event
    #[arg(long)]
    all: bool,
    /// Print the state of every node and client at --until, or at the end
    #[arg(long, conflicts_with_all = ["extent", "kind", "limit", "from", "diagram"])]
    state: bool,
    /// Draw a sequence diagram in the terminal
    #[arg(long)]
    diagram: bool,
    /// Draw commands, latency, faults and roles over time, as text or with --format svg
    #[arg(long, conflicts_with_all = ["extent", "client", "node", "kind", "limit", "from", "until", "state", "diagram", "cause"])]
    chart: bool,
    /// Width of a text diagram in columns [default: the terminal's, or 80]
    #[arg(long, value_name = "COLUMNS", value_parser = clap::value_parser!(u16).range(20..=2000),
          requires = "diagram")]
    width: Option<u16>,
    /// Mark the steps, losses and choices that `rebound cause` finds decisive
    #[arg(long, conflicts_with_all = ["state", "diagram"])]
    cause: bool,
    /// Draw with ASCII only
    #[arg(long, requires = "diagram")]
    ascii: bool,
}

impl Arguments {
    /// Returns whether the options select the whole story of the finding's client.
    fn tells_story_of(&self, finding: &Finding) -> bool {
        let follows_client = match &finding.client {
            Some(client) => self.client.is_empty() || self.client.contains(client),
            None => self.client.is_empty(),
        };
        let has_filter = !self.node.is_empty() || !self.kind.is_empty();
        follows_client && !has_filter && !self.all && self.limit.is_none()
    }
}

/// Returns a parser for the values of `--kind`, with the help for each.
fn kind_parser() -> impl TypedValueParser<Value = StoryKind> {
    let help = |kind| match kind {
        StoryKind::Node => "Roles, links, failover states",
        StoryKind::Handshake => "Messages of replication handshakes and hand-overs",
        StoryKind::Operator => "The operator's commands",
        StoryKind::Fault => "Faults and lost packets",
        StoryKind::Command => "Commands of applications, redirects, and outcomes",
        StoryKind::Gate => "A server's decision to pass, redirect, postpone or reject a command",
        StoryKind::Connection => "Connections",
        StoryKind::Message => "All other messages",
        StoryKind::Cause => "The decisive steps, losses and choices, with --cause",
        StoryKind::Log => "The logs of real servers",
    };
    one_of(StoryKind::ALL, move |kind| {
        PossibleValue::new(kind.name()).help(help(kind))
    })
}

/// Replays a run. If `test` has saved it, the output ends with the result of their comparison.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    let case = arguments.run.case()?.with_journal();
    // Any programs are executed here. The runs below replay their recorded traffic.
    let case = out.with_spinner(&case.title(), || case.recorded())?;
    let comparison = arguments.run.trace().compare(&case)?;
    let saved_test = match REAL_JOBS.get() {
        Some(real) => real.judge_saved_test(&case)?,
        None => None,
    };

    let exit = show(arguments, case, out)?;

    if matches!(out.format(), OutputFormat::Text) && !out.quiet() {
        if let Some(test) = &saved_test {
            out.text(&test.text)?;
        }
        if let Some(comparison) = comparison {
            out.text(&format!("{comparison}\n"))?;
        }
    }

    // The test's rules can fail a run in which no check has a finding.
    match saved_test.map(|test| Exit::from(test.verdict)) {
        Some(of_test) if exit == Exit::Clean || of_test == Exit::Flagged => Ok(of_test),
        Some(_) | None => Ok(exit),
    }
}

/// Prints a recorded run in the selected view.
///
/// Lines are printed as the run proceeds, so no trace is kept in memory. A second run verifies
/// determinism. It comes first if its result selects the client to follow, and otherwise runs in
/// parallel.
fn show(arguments: &Arguments, case: RunSpec, out: &mut Output) -> Result<Exit, Failure> {
    if arguments.chart {
        warn_of_former_defaults(&case.plan, case.version);
        return print_chart(&case, out);
    }

    let mut filter = story_filter(arguments, &case)?;
    let is_drawn = match out.format() {
        OutputFormat::Text | OutputFormat::Json => arguments.diagram,
        OutputFormat::Mermaid | OutputFormat::Svg => true,
    };
    let has_chosen_clients = arguments.all || !arguments.client.is_empty();

    // Nothing depends on the result of a first run, so both runs can proceed in parallel.
    if has_chosen_clients && !is_drawn && !arguments.state {
        let compare = case.reproduce_ahead();
        return print_story(arguments, &case, (&filter, None), out, |printed| {
            Ok(compare(printed)?)
        });
    }

    // A first run selects the client and the nodes to show.
    let mut first = ReplayFocusSelector {
        troubled: DiagramClientPicker::default(),
        // A large cluster has a focus: the nodes that are shown individually.
        focus: ClusterFocus::new(&case.plan),
    };
    let report = out.with_spinner(&case.title(), || case.run(&mut first))?;
    let mut focus = first.focus;
    if let Some(focus) = &mut focus {
        focus.rank(&report);
    }

    if arguments.state {
        if is_drawn {
            return Err(Failure::usage(
                "--state has text and JSON output: leave out --format, or --state",
            ));
        }
        state::show(&case, &report, (&filter, focus.as_ref()), out)?;
        return Ok(Exit::of_run(&report));
    }

    if !has_chosen_clients {
        let mut chosen = diagram::explained_client(&case, &report);
        if is_drawn {
            chosen = chosen.or_else(|| first.troubled.client(&case));
        }
        filter.clients = Some(chosen.into_iter().collect());
    }

    if is_drawn {
        warn_of_former_defaults(&case.plan, case.version);
        let drawing = DiagramOptions {
            width: arguments.width,
            ascii: arguments.ascii,
            limit: arguments.limit,
        };
        diagram::print(&case, (filter, focus.as_ref()), &report, drawing, out)?;
        return Ok(Exit::of_run(&report));
    }

    print_story(
        arguments,
        &case,
        (&filter, focus.as_ref()),
        out,
        |printed| check_identical(case.seed, &report, printed),
    )
}

fn print_chart(case: &RunSpec, out: &mut Output) -> Result<Exit, Failure> {
    if matches!(out.format(), OutputFormat::Json | OutputFormat::Mermaid) {
        return Err(Failure::usage(
            "--chart has text and SVG output: use --format text or svg",
        ));
    }
    let mut collector = ChartCollector::new(case, None);
    let report = out.with_spinner(&case.title(), || case.run(&mut collector))?;
    if !collector.outages.needs_second_run(&report) {
        case.reproduce(&report)?;
    }
    let (_, chart) = out.with_spinner(&case.title(), || collector.finish(case, &report))?;
    let title = format!("{}: {}", run_title(&report), report.verdict.name());
    let drawn = if out.format() == OutputFormat::Svg {
        html::chart::run_image(&chart, &title)
    } else {
        format!("{title}\n{}", text::chart::rows(&chart, usize::MAX, true))
    };
    out.text(&drawn)?;
    Ok(Exit::of_run(&report))
}

/// A sink that chooses the client and the shards to show.
struct ReplayFocusSelector {
    troubled: DiagramClientPicker,
    focus: Option<ClusterFocus>,
}

impl Sink for ReplayFocusSelector {
    fn record(&mut self, record: &Record) {
        self.troubled.record(record);
        if let Some(focus) = &mut self.focus {
            focus.record(record);
        }
    }
}

/// Executes the run and prints its story. `verify` compares the result with the other run's.
fn print_story(
    arguments: &Arguments,
    case: &RunSpec,
    (filter, focus): (&StoryFilter, Option<&ClusterFocus>),
    out: &mut Output,
    verify: impl FnOnce(&RunReport) -> Result<(), Failure>,
) -> Result<Exit, Failure> {
    // A mark is an extra story line at a step or a random choice that decided the finding.
    let mut marks = if arguments.cause {
        cause::of(case, out)?.marks()
    } else {
        Vec::new()
    };

    if let Some(notice) = case.plan.former_defaults(&[case.version]).notice() {
        marks.insert(
            0,
            StoryLine::new(Time::ZERO, StoryKind::Operator, "file", notice),
        );
    }

    // The events within a program's machine are no part of the trace, so they are merged in too.
    let mut width = name_width(case, filter);
    if let Some(journal) = case.plan.machine_journal() {
        marks.extend(rebound_view::journal::story(&journal, filter));
        marks.sort_by_key(|mark| mark.at_ns);

        let widths = marks.iter().map(|mark| mark.who.chars().count());
        width = widths.fold(width, usize::max);
    }

    let printer = StoryPrinter {
        marks: marks.into_iter().peekable(),
        width,
        remaining: arguments.limit.unwrap_or(u64::MAX),
        omitted: 0,
        printed: 0,
        buffer: String::new(),
        failure: None,
        out,
    };

    let mut sink = NarratingSink::new(&case.plan, case.version, filter.clone(), focus, printer);
    let report = case.run(&mut sink);
    let summarized = match sink.focus() {
        Some(focus) if filter.nodes.is_none() => Some(focus.name_others()),
        _ => None,
    };

    // The lines so far are printed even if the run failed.
    let mut printer = if report.is_ok() {
        let mut printer = sink.finish();
        printer.print_marks(u64::MAX);
        printer
    } else {
        sink.output
    };
    printer.flush();
    let report = report?;
    let printed = printer.printed;
    let omitted = printer.omitted;
    if let Some(failure) = printer.failure {
        return Err(failure);
    }
    verify(&report)?;

    if !out.json_wanted() && !out.quiet() {
        let mut text = String::new();
        if let Some(finding) = rebound_view::main_finding(&report)
            && arguments.tells_story_of(finding)
            && let Some(exchange) = exchange_of(case, finding)?
        {
            let check = finding.check.name();
            text = format!(
                "\nThe traffic behind {check}:\n{}",
                text::exchange::quotation(&exchange).text(out.view())
            );
        }
        text += &render_footer(out, &report, printed, omitted);
        if let Some(others) = summarized {
            text += &wrap(
                &format!("{others} are summarized: --node NAME shows one."),
                "",
            );
        }
        out.text(&text)?;
    }
    Ok(Exit::of_run(&report))
}

/// Returns the width of the name column, in which the summaries of a large cluster must fit.
fn name_width(case: &RunSpec, filter: &StoryFilter) -> usize {
    let names = case.names().width();
    let nodes = case.plan.nodes.len() as u64;
    if filter.condensed && ClusterFocus::new(&case.plan).is_some() {
        names.max(count(nodes, "other node").len())
    } else {
        names
    }
}

fn story_filter(arguments: &Arguments, case: &RunSpec) -> Result<StoryFilter, Failure> {
    let names = case.names();
    let clients = arguments.client.iter().map(|name| names.client_named(name));
    let clients: Vec<_> = clients.collect::<Result<_, _>>().map_err(Failure::usage)?;
    let nodes = arguments.node.iter().map(|name| names.node_named(name));
    let nodes: Vec<_> = nodes.collect::<Result<_, _>>().map_err(Failure::usage)?;
    let mut filter = if arguments.all {
        StoryFilter {
            clients: (!clients.is_empty()).then_some(clients),
            ..StoryFilter::all()
        }
    } else {
        StoryFilter::story(clients)
    };
    filter.nodes = (!nodes.is_empty()).then_some(nodes);
    if !arguments.kind.is_empty() {
        filter.kinds.clone_from(&arguments.kind);
    }
    (filter.from, filter.until) = arguments.window.times()?;
    Ok(filter)
}

fn render_footer(out: &Output, report: &RunReport, printed: u64, omitted: u64) -> String {
    let mut text = format!(
        "{} of {}; {}",
        count(printed, "line"),
        count(report.events, "event"),
        crate::render::text::format::verdict(out, report.verdict)
    );
    if omitted > 0 {
        text.push_str(&format!(
            "; {} more lines were cut off by --limit",
            grouped(omitted)
        ));
    }
    // A crash is easy to miss among thousands of lines, and some leave no line at all.
    let mut findings = report.findings.iter();
    let crash = findings.find(|finding| finding.check == CheckId::ServerCrash);
    let crash = crash.map(|crash| wrap(&format!("server-crash: {}", escape(&crash.why)), ""));
    format!("\n{}{}", crash.unwrap_or_default(), wrap(&text, ""))
}

/// The size in bytes at which buffered lines are sanitised and written.
const BUFFER_BYTES: usize = 1 << 15;

/// Prints lines up to a limit, with the marks between them.
struct StoryPrinter<'a> {
    /// The turning points that are not printed yet.
    marks: Peekable<std::vec::IntoIter<StoryLine>>,
    width: usize,
    remaining: u64,
    omitted: u64,
    printed: u64,
    /// Lines that are not written yet.
    buffer: String,
    failure: Option<Failure>,
    out: &'a mut Output,
}

impl StoryLineOutput for StoryPrinter<'_> {
    fn line(&mut self, line: &StoryLine, _: Option<&Record>) {
        if self.marks.peek().is_some() {
            self.print_marks(line.at_ns);
        }
        self.print_one(line);
    }

    fn is_closed(&self) -> bool {
        self.out.closed()
    }
}

impl StoryPrinter<'_> {
    /// Prints the marks up to and including the time `until`, in nanoseconds.
    fn print_marks(&mut self, until: u64) {
        while let Some(mark) = self.marks.next_if(|mark| mark.at_ns <= until) {
            self.print_one(&mark);
        }
    }

    fn print_one(&mut self, line: &StoryLine) {
        if self.remaining == 0 {
            self.omitted += 1;
            return;
        }
        self.remaining -= 1;
        self.printed += 1;
        if self.out.json_wanted() {
            lines::append_json(line, &mut self.buffer)
        } else {
            lines::append_text(self.out, line, self.width, &mut self.buffer)
        }
        if self.buffer.len() >= BUFFER_BYTES {
            self.flush();
        }
    }

    fn flush(&mut self) {
        if let Err(failure) = self.out.text(&self.buffer) {
            self.failure = Some(failure);
        }
        self.buffer.clear();
    }
}
