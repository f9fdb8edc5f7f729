//! The HTML page that shows one scenario and seed under several server versions, with their
//! findings, the point of divergence, and timelines on a shared axis.

use itertools::Itertools;
use rebound_batch::verify::RunSpec;
use rebound_view::{RunDivergence, TimeWindow, Timeline, TimelineEventText};

use super::capture::{RunPageData, capture_with_focus, verify_reproduces};
use super::{
    bounced_clients, labelled_metrics, overview, scenario_section, summary, timeline,
    timeline_fragment,
};
use crate::exit::Failure;
use crate::render::diagram::story;
use crate::render::focus;
use crate::render::html::{self, Cell, Markup, Table, command, markup};
use crate::render::text::format::instant;

/// Runs of one scenario and seed, in the order of their behaviours.
pub struct SideBySideRuns {
    /// The data of each run.
    pub runs: Vec<RunPageData>,
    /// The `rebound replay` command for each run.
    replays: Vec<String>,
}

impl SideBySideRuns {
    /// Executes each case. All sequence diagrams follow the same client.
    ///
    /// # Errors
    /// Fails if the model panics or a flagged run does not reproduce.
    pub fn new(cases: &[RunSpec], window: TimeWindow) -> Result<SideBySideRuns, Failure> {
        // The timelines are read together, so they need the same lanes.
        let focus = cases.first().map(focus::of).transpose()?.flatten();
        let capture =
            |case| verify_reproduces(case, capture_with_focus(case, window, focus.clone())?);
        let mut runs = cases.iter().map(capture).collect::<Result<Vec<_>, _>>()?;

        // Follow the client of the first run with a finding, and redraw runs that chose another.
        let followed_client = |run: &RunPageData| run.details.as_ref().ok()?.story.client.clone();
        let flagged = runs.iter().find(|run| !run.report.findings.is_empty());
        if let Some(name) = flagged.or(runs.first()).and_then(followed_client) {
            for (case, run) in cases.iter().zip(&mut runs) {
                if followed_client(run).as_ref() != Some(&name)
                    && let Ok(details) = &mut run.details
                    && let Ok(client) = case.names().client_named(&name)
                {
                    details.story = story(case, Some(client), focus.as_ref(), &run.report)?;
                }
            }
        }

        let replays = cases.iter().map(RunSpec::replay).collect();
        Ok(SideBySideRuns { runs, replays })
    }
}

/// Renders the page.
pub fn page(side_by_side: &SideBySideRuns) -> String {
    let runs = &side_by_side.runs;
    let names = runs.iter().map(|run| run.report.version.as_str());
    let of = &runs[0].report;
    let all = names.clone().join(" and ");
    let title = format!("{}, seed {}, under {all}", of.scenario, of.seed);
    let details = || runs.iter().filter_map(|run| run.details.as_ref().ok());
    let timelines = names.zip(details().map(|details| &details.timeline));
    let sections = runs.iter().map(version_section).collect::<Markup>();
    let warnings = details()
        .flat_map(|details| details.warnings.clone())
        .unique()
        .collect_vec();
    let body = [
        Markup::fixed("<a class=\"skip\" href=\"#detail\">To the diagrams</a>\n"),
        html::heading(
            &title,
            &markup!("The same scenario and seed under each version."),
        ),
        html::caveats(&warnings),
        details().next().map(scenario_section).unwrap_or_default(),
        markup!("<div class=\"runs\">\n{}</div>\n", sections),
        render_divergences(runs),
        timeline::section(runs[0].details.as_ref().map(|details| &details.timeline)),
        metrics_section(side_by_side),
    ];
    timeline::page(&title, body, timelines)
}

/// Renders the findings and the sequence diagram of one behaviour.
fn version_section(run: &RunPageData) -> Markup {
    let report = &run.report;
    let story = run
        .details
        .as_ref()
        .map(|details| summary::story(&details.story));
    markup!(
        "<section>\n<h2>Under {0}: <span class=\"verdict {1}\">{1}</span></h2>\n{2}{3}{4}{5}</section>\n",
        report.version,
        report.verdict.name(),
        overview::render(run),
        summary::causes(run),
        story.unwrap_or_default(),
        bounced_clients::table(run)
    )
}

/// Renders the point at which each run diverges from the first.
fn render_divergences(runs: &[RunPageData]) -> Markup {
    let (first, others) = runs.split_first().expect("there are several");
    let diverged = others.iter().map(|other| {
        let divergence = RunDivergence::find(timeline_of(first)?, timeline_of(other)?);
        Some(match divergence {
            None => markup!(
                "<p>The runs under {} and {} are identical.</p>\n",
                other.report.version,
                first.report.version
            ),
            Some(divergence) => {
                let item = |run: &RunPageData, event| {
                    let next = describe_next(event, divergence.at);
                    markup!("<li>under {}, {}</li>\n", run.report.version, next)
                };
                markup!(
                    "<p>Until <a href=\"{}\">{}</a> the runs are identical under {} and {}. \
                     Then:</p>\n\
                     <ul>\n{}{}</ul>\n",
                    timeline_fragment(divergence.at, None),
                    instant(divergence.at),
                    first.report.version,
                    other.report.version,
                    item(first, divergence.one.as_ref()),
                    item(other, divergence.other.as_ref())
                )
            }
        })
    });

    markup!(
        "<section>\n<h2 id=\"parting\">Where the runs diverge</h2>\n{}</section>\n",
        diverged.flatten().collect::<Markup>()
    )
}

fn timeline_of(run: &RunPageData) -> Option<&Timeline> {
    run.details.as_ref().ok().map(|details| &details.timeline)
}

/// Describes a run's first event after it diverges at `at`.
fn describe_next(event: Option<&TimelineEventText>, at: u64) -> Markup {
    match event {
        None => markup!("nothing more happens."),
        Some(event) if event.at == at => markup!(
            "<strong>{}</strong> {}.",
            event.who,
            html::prose(&event.what)
        ),
        Some(TimelineEventText { at, who, what }) => {
            markup!(
                "<strong>{}</strong> {}, at {}.",
                who,
                html::prose(what),
                instant(*at)
            )
        }
    }
}

/// Renders the metrics of all runs in columns, and their replay commands.
fn metrics_section(SideBySideRuns { runs, replays }: &SideBySideRuns) -> Markup {
    let names = runs.iter().map(|run| &*run.report.version);
    let mut table = names.fold(Table::new("Figures").text("Figure"), Table::text);
    let mut columns: Vec<_> = runs
        .iter()
        .map(|run| labelled_metrics(run).into_iter())
        .collect();
    while let Some(cells) = columns
        .iter_mut()
        .map(Iterator::next)
        .collect::<Option<Vec<_>>>()
    {
        let mut row = vec![Cell::text(cells[0].0)];
        row.extend(cells.into_iter().map(|(_, value)| Cell::html(value)));
        table.row(row);
    }
    let replays = replays.iter();
    let replays = replays.map(|replay| markup!("<p>{}</p>\n", command(replay)));
    markup!(
        "<section>\n<h2 id=\"figures\">Figures</h2>\n{}{}</section>\n",
        table.render(),
        replays.collect::<Markup>()
    )
}
