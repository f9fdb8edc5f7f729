//! The opening of a run's page: the harm, its cause and its fix, the key figures and the pictures.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use maud::html;
use rebound_sim::results::CheckId;
use rebound_sim::scenario::escape;
use rebound_view::diagram::SequenceDiagram;

use super::VIEW;
use super::capture::RunPageData;
use crate::render::diagram::{StoryDiagram, render_svg};
use crate::render::document::{Document, figure};
use crate::render::html::chart::run_figure;
use crate::render::text::format::{RunOrSweepMetrics, grouped, short_span};
use crate::render::text::run::{add_causes, add_remarks};
use crate::render::text::summary::{OneScreenReport, outages};

/// Returns what a terminal prints first, and then the key figures, the chart and the warnings.
pub fn render(run: &RunPageData) -> Document {
    let context = run.context();
    let mut causes = OneScreenReport::default();
    add_causes(&mut causes, VIEW.brief(), &run.report, &context);
    let mut overview = causes.render(VIEW.brief()) + key_figures(run);

    if let Ok(details) = &run.details
        && !details.chart.is_empty()
    {
        let caption = if run.report.traffic.is_empty() {
            ""
        } else {
            "Calls that fail inside a program are not drawn."
        };
        overview += run_figure(&details.chart, "The run over time", caption);
    }

    let mut remarks = OneScreenReport::default();
    add_remarks(&mut remarks, VIEW, &run.report, &context);
    overview + remarks.render(VIEW)
}

/// Renders the tiles with the main figures, unless the run had no commands or was not simulated.
fn key_figures(run: &RunPageData) -> Option<Document> {
    let report = &run.report;
    if report.commands.issued == 0 || report.causes.contains_key(CheckId::NotSimulated.name()) {
        return None;
    }

    // Real clients have `traffic`. The wire does not show what their library told its caller, so
    // the figure is the program's own count of failed calls, if it reports one.
    let failed = if run.report.traffic.is_empty() {
        ("commands failed", Some(grouped(report.commands.failed)))
    } else {
        (
            "calls failed",
            run.report.calls.map(|calls| grouped(calls.failed)),
        )
    };
    let mut figures = vec![
        ("commands served", Some(grouped(report.commands.served))),
        failed,
        (
            "writes lost",
            RunOrSweepMetrics::of_run(report).lost_writes().map(grouped),
        ),
    ];
    let harm = run.report.harm.as_ref();
    for (name, number) in [
        ("writes at risk", harm.map_or(0, |harm| harm.writes_at_risk)),
        ("never finished", report.commands.unfinished),
        ("redirects", report.hops.total),
    ] {
        if number > 0 {
            figures.push((name, Some(grouped(number))));
        }
    }
    if let Some(longest) = outages::longest(harm, &run.explanation) {
        let bound = if longest.is_lower_bound { "≥ " } else { "" };
        let length = short_span(longest.length_ns);
        figures.push(("longest outage", Some(format!("{bound}{length}"))));
    }

    Some(figure(html! {
        dl.key-figures { @for (name, value) in figures {
            div { dt { (name) } dd { (value.as_deref().unwrap_or("unknown")) } }
        } }
    }))
}

/// Renders the sequence diagram as an `<img>`, which isolates its styles from the page's.
pub fn story(story: &StoryDiagram) -> Document {
    let name = escape(story.client.as_deref().unwrap_or("the servers"));
    let name = format!("What happened to {name}");
    let image = |label: &str, diagram: &SequenceDiagram| {
        html! {
            div.scroll tabindex="0" role="group" aria-label=(label) {
                img alt={ (label) ", as a sequence diagram" }
                    src={ "data:image/svg+xml;base64," (STANDARD.encode(render_svg(diagram))) };
            }
        }
    };

    figure(html! {
        figure.story {
            figcaption { (name) }
            (image(&name, &story.main))
            @if let Some(diagram) = &story.failover {
                p { "Later, the failover:" }
                (image("The failover", diagram))
            }
            @if let Some(diagram) = &story.earlier {
                details { summary { "Earlier events" } (image(&format!("{name} earlier"), diagram)) }
            }
        }
    })
}
