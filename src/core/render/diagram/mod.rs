//! Sequence diagram renderers: terminal text, Mermaid and SVG.

mod excerpt;
mod layout;
mod mermaid;
mod svg;
mod text;

use itertools::chain;
use rebound_net::HostId;
use rebound_sim::client::{ClientEvent, ClientId};
use rebound_sim::results::{CheckId, Finding, RunReport};
use rebound_sim::trace::{Event, Record, Sink};
use rebound_sim::valkey::{GateVerdict, ServerEvent};
use rebound_view::diagram::{DiagramBuilder, SequenceDiagram};
use rebound_view::{ClusterFocus, StoryFilter};

use crate::exit::{Failure, check_identical};
use crate::output::Output;
use crate::output::OutputFormat;
use crate::render::text::format::count;
use rebound_batch::verify::RunSpec;
pub use svg::render as render_svg;

/// Options for rendering a diagram.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct DiagramOptions {
    /// The width of a text diagram in columns. Defaults to the terminal's.
    pub width: Option<u16>,
    /// Restricts a text diagram to ASCII.
    pub ascii: bool,
    /// The maximum number of rows.
    pub limit: Option<u64>,
}

/// The default row limit of an SVG diagram, beyond which it is unreadable.
const DEFAULT_SVG_ROWS: usize = 1_000;

/// Runs `case` again and prints the diagram of what `filter` selects. `first` is the report of the
/// first run.
///
/// # Errors
/// Fails if the two runs differ, or if the diagram does not fit its width.
pub fn print(
    case: &RunSpec,
    (filter, focus): (StoryFilter, Option<&ClusterFocus>),
    first: &RunReport,
    options: DiagramOptions,
    out: &mut Output,
) -> Result<(), Failure> {
    let mut focus = focus.cloned();
    // Text has room for only so many lifelines.
    if let Some(focus) = &mut focus
        && matches!(out.format(), OutputFormat::Text)
    {
        focus.narrow(text::max_nodes(&options, case.names().width()));
    }

    let mut builder = DiagramBuilder::new(&case.plan, case.version, filter, focus.as_ref());
    let again = out.with_spinner(&case.title(), || case.run(&mut builder))?;
    check_identical(case.seed, first, &again)?;

    let limit = options
        .limit
        .map(|limit| usize::try_from(limit).unwrap_or(usize::MAX));
    let text = match out.format() {
        OutputFormat::Json => {
            return Err(Failure::usage(
                "--diagram has no JSON: use --format text, mermaid or svg, or leave --diagram out",
            ));
        }
        OutputFormat::Text => {
            let diagram = builder.finish(first, limit);
            let summary_line = summary_line(&diagram, first, out);
            text::render(&diagram, &options, out)? + &summary_line
        }
        OutputFormat::Mermaid => mermaid::render(&builder.finish(first, limit)),
        OutputFormat::Svg => svg::render(&builder.finish(first, limit.or(Some(DEFAULT_SVG_ROWS)))),
    };
    out.text(&text)
}

/// The diagrams of one client's story.
pub struct StoryDiagram {
    /// The client's name, or `None` if no client was affected.
    pub client: Option<String>,
    /// The part that a page shows first.
    pub main: SequenceDiagram,
    /// The start of the run, if `main` opens later.
    pub earlier: Option<SequenceDiagram>,
    /// The rows that lead to the promotion, if `main` ends before it.
    pub failover: Option<SequenceDiagram>,
}

impl StoryDiagram {
    pub fn parts_mut(&mut self) -> impl Iterator<Item = &mut SequenceDiagram> {
        chain!([&mut self.main], &mut self.earlier, &mut self.failover)
    }
}

/// The row limit of each diagram of a story. The timeline shows the rest.
const STORY_ROWS: usize = 60;

/// Executes `case` again to draw the story of `client`.
///
/// # Errors
/// Fails if the model panics.
pub fn story(
    case: &RunSpec,
    client: Option<ClientId>,
    focus: Option<&ClusterFocus>,
    report: &RunReport,
) -> Result<StoryDiagram, Failure> {
    let filter = StoryFilter::story(client.into_iter().collect());
    let mut builder = DiagramBuilder::new(&case.plan, case.version, filter, focus);
    case.run(&mut builder)?;
    let diagram = builder.finish(report, None);

    let start = excerpt::opening_row(&diagram, client, report);
    let part = |range| excerpt::of(&diagram, range, STORY_ROWS);
    Ok(StoryDiagram {
        client: client.map(|client| case.names().client(client)),
        main: part(start..diagram.rows.len()),
        earlier: (start > 0).then(|| part(0..start)),
        failover: excerpt::failover_rows(&diagram, start + STORY_ROWS, STORY_ROWS).map(part),
    })
}

/// Returns the summary line below a text diagram.
fn summary_line(diagram: &SequenceDiagram, report: &RunReport, out: &Output) -> String {
    if out.quiet() {
        return String::new();
    }
    format!(
        "\n{} of {}; {}\n",
        count(diagram.rows.len() as u64, "row"),
        count(report.events, "event"),
        crate::render::text::format::verdict(out, report.verdict),
    )
}

/// Returns the note about omitted rows, if there are any.
fn omitted_rows_note(diagram: &SequenceDiagram) -> Option<String> {
    (diagram.cut > 0).then(|| {
        format!(
            "{} left out: select with --from, --until, --limit",
            count(diagram.cut, "more row")
        )
    })
}

/// Returns the client that a run's report explains: a program that failed, or else the client of the
/// most important finding that has one.
pub fn explained_client(case: &RunSpec, report: &RunReport) -> Option<ClientId> {
    if report.causes.contains_key(CheckId::ProgramFailed.name())
        && let Some(program) = first_real_client(case)
    {
        return Some(program);
    }
    report
        .worst_first()
        .into_iter()
        .find_map(Finding::client_id)
}

/// Returns the first client that stands for a program, or for a client of `rebound serve`.
fn first_real_client(case: &RunSpec) -> Option<ClientId> {
    (0..case.plan.clients())
        .map(ClientId)
        .find(|client| case.plan.is_external(*client))
}

/// A sink that picks a client to show when no client has a finding.
#[derive(Default)]
pub struct DiagramClientPicker {
    redirected: Option<ClientId>,
    held: Option<HostId>,
}

impl DiagramClientPicker {
    /// Returns the first client that was redirected, or else postponed, or else a real one.
    pub fn client(&self, case: &RunSpec) -> Option<ClientId> {
        let held = self.held.and_then(|host| case.plan.client_at(host));
        self.redirected.or(held).or_else(|| first_real_client(case))
    }
}

impl Sink for DiagramClientPicker {
    fn record(&mut self, record: &Record) {
        if let Event::Client(client, ClientEvent::Hop { .. }) = record.event {
            self.redirected.get_or_insert(client);
        }
        if let Event::Node(
            _,
            ServerEvent::Gate {
                peer,
                verdict: GateVerdict::Postponed(_),
                ..
            },
        ) = record.event
        {
            self.held.get_or_insert(peer);
        }
    }
}
