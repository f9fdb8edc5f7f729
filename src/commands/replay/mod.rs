//! `rebound replay`: prints a run event by event, as a diagram, or as its state at an instant.

mod lines;
mod state;

pub use lines::story_line;

use std::iter::Peekable;

use clap::{ArgGroup, Args, ValueEnum};
use rebound_batch::verify::{Case, mismatch};

use rebound_sim::results::RunReport;
use rebound_sim::trace::Record;
use rebound_view::{Filter, LineSink, StoryKind, StoryLine, StorySink};

use crate::arguments::{SeededRunArguments, WindowArguments};
use crate::commands::cause;
use crate::exit::{Exit, Failure};
use crate::output::{Format, Output};
use crate::render::diagram::{self, AffectedClient, DiagramOptions};
use crate::render::text::format::{count, wrap};

/// Arguments of `rebound replay`.
#[derive(Args)]
#[command(group = ArgGroup::new("extent").args(["story", "all"]))]
pub struct Arguments {
    #[command(flatten)]
    run: SeededRunArguments,
    /// Follow this client, such as app/3; can be repeated [default: the first flagged client]
    #[arg(long, value_name = "CLIENT")]
    client: Vec<String>,
    /// Print only events of this node; can be repeated
    #[arg(long, value_name = "NAME")]
    node: Vec<String>,
    #[command(flatten)]
    window: WindowArguments,
    /// Print only this kind of event; can be repeated
    #[arg(long, value_name = "KIND", value_delimiter = ',')]
    kind: Vec<Kind>,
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
    /// Width of a text diagram in columns [default: the terminal's, or 80]
    #[arg(long, value_name = "COLUMNS", value_parser = clap::value_parser!(u16).range(20..=2000),
          requires = "diagram")]
    width: Option<u16>,
    /// Mark the turning points that `rebound cause` finds
    #[arg(long, conflicts_with_all = ["state", "diagram"])]
    cause: bool,
    /// Draw with ASCII only
    #[arg(long, requires = "diagram")]
    ascii: bool,
}

/// The values of `--kind`.
#[derive(Copy, Clone, Debug, PartialEq, Eq, ValueEnum)]
enum Kind {
    /// Roles, links, failover states
    Node,
    /// Messages of replication handshakes and hand-overs
    Handshake,
    /// The operator's commands
    Operator,
    /// Faults
    Fault,
    /// Commands of applications, redirects, and outcomes
    Command,
    /// Whether a server passed, redirected, postponed or rejected a command
    Gate,
    /// Connections
    Connection,
    /// All other messages
    Message,
    /// The turning points, with --cause
    Cause,
    /// The logs of real servers
    Log,
}

impl From<Kind> for StoryKind {
    fn from(kind: Kind) -> StoryKind {
        match kind {
            Kind::Node => StoryKind::Node,
            Kind::Handshake => StoryKind::Handshake,
            Kind::Operator => StoryKind::Operator,
            Kind::Fault => StoryKind::Fault,
            Kind::Command => StoryKind::Command,
            Kind::Gate => StoryKind::Gate,
            Kind::Connection => StoryKind::Connection,
            Kind::Message => StoryKind::Message,
            Kind::Cause => StoryKind::Cause,
            Kind::Log => StoryKind::Log,
        }
    }
}

/// Prints the run's story.
///
/// Lines are printed as the run proceeds, so no trace is kept in memory. A second run verifies
/// determinism. It comes first if its result selects the client to follow, and otherwise runs in
/// parallel.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    let case = arguments.run.case()?;
    let mut filter = filter(arguments, &case)?;
    let drawn = match out.format() {
        Format::Text | Format::Json => arguments.diagram,
        Format::Mermaid | Format::Svg => true,
    };
    let is_chosen = arguments.all || !arguments.client.is_empty();
    if is_chosen && !drawn && !arguments.state {
        let compare = case.reproduce_ahead();
        return tell(arguments, &case, &filter, out, |told| Ok(compare(told)?));
    }
    let mut troubled = AffectedClient::default();
    let report = out.with_spinner(&case.title(), || case.run(&mut troubled))?;
    if arguments.state {
        if drawn {
            return Err(Failure::usage(
                "--state has text and JSON output: leave out --format, or --state",
            ));
        }
        state::show(&case, &report, &filter, out)?;
        return Ok(report.verdict.into());
    }
    if !is_chosen {
        let mut chosen = rebound_view::first_flagged(case.names(), &report);
        if drawn {
            chosen = chosen.or_else(|| troubled.client(&case));
        }
        filter.clients = Some(chosen.into_iter().collect());
    }
    if drawn {
        let drawing = DiagramOptions {
            width: arguments.width,
            ascii: arguments.ascii,
            limit: arguments.limit,
        };
        diagram::print(&case, filter, &report, drawing, out)?;
        return Ok(report.verdict.into());
    }
    tell(arguments, &case, &filter, out, |told| {
        if *told == report {
            return Ok(());
        }
        let (first, again) = (&report.trace_hash, &told.trace_hash);
        Err(Failure::nondeterminism(mismatch(case.seed, first, again)))
    })
}

/// Executes the run and prints its story. `verify` compares the result with the other run's.
fn tell(
    arguments: &Arguments,
    case: &Case,
    filter: &Filter,
    out: &mut Output,
    verify: impl FnOnce(&RunReport) -> Result<(), Failure>,
) -> Result<Exit, Failure> {
    let marks = if arguments.cause {
        cause::of(case, out)?.marks()
    } else {
        Vec::new()
    };
    let printer = Printer {
        marks: marks.into_iter().peekable(),
        width: case.names().width(),
        left: arguments.limit.unwrap_or(u64::MAX),
        cut: 0,
        told: 0,
        gathered: String::new(),
        failure: None,
        out,
    };
    let mut sink = StorySink::new(&case.plan, case.behaviour, filter.clone(), printer);
    let report = case.run(&mut sink);
    let mut printer = if report.is_ok() {
        let mut printer = sink.finish();
        printer.print_marks(u64::MAX);
        printer
    } else {
        sink.output
    };
    printer.hand_over();
    let (report, told, cut) = (report?, printer.told, printer.cut);
    if let Some(failure) = printer.failure {
        return Err(failure);
    }
    verify(&report)?;
    if !out.json_wanted() && !out.quiet() {
        let text = closing_words(out, &report, told, cut);
        out.text(&text)?;
    }
    Ok(report.verdict.into())
}

fn filter(arguments: &Arguments, case: &Case) -> Result<Filter, Failure> {
    let names = case.names();
    let clients: Result<Vec<_>, _> = arguments
        .client
        .iter()
        .map(|client| names.client_named(client))
        .collect();
    let clients = clients.map_err(Failure::usage)?;
    let nodes: Result<Vec<_>, _> = arguments
        .node
        .iter()
        .map(|node| names.node_named(node))
        .collect();
    let nodes = nodes.map_err(Failure::usage)?;
    let mut filter = if arguments.all {
        Filter {
            clients: (!clients.is_empty()).then_some(clients),
            ..Filter::all()
        }
    } else {
        Filter::story(clients)
    };
    filter.nodes = (!nodes.is_empty()).then_some(nodes);
    if !arguments.kind.is_empty() {
        filter.kinds = arguments.kind.iter().map(|kind| (*kind).into()).collect();
    }
    (filter.from, filter.until) = arguments.window.times()?;
    Ok(filter)
}

fn closing_words(out: &Output, report: &RunReport, told: u64, cut: u64) -> String {
    let mut text = format!(
        "{} of {}; {}",
        count(told, "line"),
        count(report.events, "event"),
        crate::render::text::format::verdict(out, report.verdict)
    );
    if cut > 0 {
        text.push_str(&format!("; {cut} more lines were cut off by --limit"));
    }
    format!("\n{}", wrap(&text, ""))
}

type Marks = std::vec::IntoIter<StoryLine>;

/// The size in bytes at which buffered lines are sanitised and written.
const GATHERED: usize = 1 << 15;

/// Prints lines up to a limit, with the marks between them.
struct Printer<'a> {
    /// The turning points that are not printed yet.
    marks: Peekable<Marks>,
    width: usize,
    left: u64,
    cut: u64,
    told: u64,
    /// Lines that are not written yet.
    gathered: String,
    failure: Option<Failure>,
    out: &'a mut Output,
}

impl LineSink for Printer<'_> {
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

impl Printer<'_> {
    /// Prints what belongs before something at `until`.
    fn print_marks(&mut self, until: u64) {
        while let Some(mark) = self.marks.next_if(|mark| mark.at_ns <= until) {
            self.print_one(&mark);
        }
    }

    fn print_one(&mut self, line: &StoryLine) {
        if self.left == 0 {
            self.cut += 1;
            return;
        }
        self.left -= 1;
        self.told += 1;
        if self.out.json_wanted() {
            lines::append_json(line, &mut self.gathered)
        } else {
            lines::append_text(self.out, line, self.width, &mut self.gathered)
        }
        if self.gathered.len() >= GATHERED {
            self.hand_over();
        }
    }

    fn hand_over(&mut self) {
        if let Err(failure) = self.out.text(&self.gathered) {
            self.failure = Some(failure);
        }
        self.gathered.clear();
    }
}
