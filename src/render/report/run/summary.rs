//! The summary below the chart of a run's page: one sentence per cause, and the sequence diagram of the
//! worst-affected client.

use std::iter::once;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use itertools::Itertools;
use rebound_sim::results::{CheckId, Finding, FindingsOfCause, Verdict};

use super::capture::RunPageData;
use super::finding_fragment;
use crate::render::diagram::StoryDiagram;
use crate::render::html::{self, Markup, command, markup};
use crate::render::text::format::{affected_suffix, count, finding_background, short_span};
use crate::render::text::summary::outages::{self, SharedOutage};
use crate::render::text::summary::{findings, traffic};
use crate::render::text::{exchange, required_steps};

/// The maximum number of timeline links per cause.
const MAX_LINKS: usize = 4;

/// Renders the phases of each client group's worst outage.
pub fn outages(run: &RunPageData) -> Markup {
    const MAX_PHASES: usize = 12;
    let phase = |(nanos, why): (u64, String)| {
        markup!(
            "<li><strong>{}</strong>: {}</li>\n",
            short_span(nanos),
            html::prose(&run.shorten(&why))
        )
    };
    let outage = |outage: &SharedOutage<'_>| {
        let parts = outage.parts().into_iter();
        let parts = parts.map(|part| html::paragraph(&run.shorten(&part)));
        let phases = outages::rows(outage.longest, Some(MAX_PHASES))
            .into_iter()
            .map(phase);
        markup!(
            "<p>{}</p>\n<ol class=\"phases\">\n{}</ol>\n{}",
            html::prose(&run.shorten(&outage.headline())),
            phases.collect::<Markup>(),
            parts.collect::<Markup>()
        )
    };
    match &outages::distinct(&outages::notable(&run.explanation))[..] {
        [] => Markup::default(),
        all => html::section("Outages", &all.iter().map(outage).collect()),
    }
}

/// Renders the list of causes beside the sequence diagram.
pub fn section(run: &RunPageData) -> Markup {
    let (title, more) = if run.report.findings.is_empty() {
        ("Result", "")
    } else {
        (
            "What went wrong",
            "<p><a href=\"#findings\">All findings in detail</a></p>\n",
        )
    };
    let story = run.details.as_ref().map(|details| story(&details.story));
    markup!(
        "<section id=\"lead\" aria-labelledby=\"lead-title\">\n<div>\n\
         <h2 id=\"lead-title\">{}</h2>\n{}{}</div>\n{}</section>\n",
        title,
        causes(run),
        Markup::fixed(more),
        story.unwrap_or_default()
    )
}

/// Renders the list of causes, most important first.
pub fn causes(run: &RunPageData) -> Markup {
    let causes = run.report.by_cause();
    let mut html = match (run.report.findings.is_empty(), run.report.verdict) {
        (false, _) => {
            let causes = causes.iter().map(|alike| render_cause(alike, run));
            markup!(
                "<ol class=\"causes\">\n{}</ol>\n",
                causes.collect::<Markup>()
            )
        }
        (true, Verdict::Inconclusive) => {
            markup!("<p>No check found anything, but the scenario did not run as written.</p>\n")
        }
        (true, Verdict::Clean | Verdict::Flagged) => markup!("<p>No check found anything.</p>\n"),
    };

    for note in run
        .report
        .traffic
        .iter()
        .filter_map(traffic::repeated_message)
    {
        html.push(markup!("<p>{}</p>\n", note));
    }
    if let Ok(details) = &run.details
        && let Some(keep) = &details.keep
    {
        html.push(markup!(
            "<p>To keep this seed for CI: {}</p>\n",
            command(keep)
        ));
    }
    html
}

/// Renders a cause by its worst finding, with the replay command.
fn render_cause(alike: &FindingsOfCause<'_>, run: &RunPageData) -> Markup {
    let findings = alike.worst_first();
    let worst = findings[0];
    let background = finding_background(worst, &run.report, &run.explanation);
    let background = background.iter().map(|text| run.shorten(text));
    let why = once(run.abbreviations().explanation(worst))
        .chain(background)
        .join(" ");
    let traffic = run.explanation.exchange_of(worst, &run.report);
    let traffic = traffic.map(|found| html::quotation(&exchange::lines(found, 80).join("\n")));
    let mut html = markup!(
        "<li>\n<p class=\"why\"><strong>{}</strong>{}: {}</p>\n{}<p class=\"faint\">Owner: {}. ",
        worst.check.name(),
        affected_suffix(worst),
        html::prose(&why),
        traffic,
        worst.owner().name()
    );

    if let Some(all) = alike.count.filter(|all| all.findings > 1) {
        let findings = count(all.findings, "finding");
        html.push(match all.clients {
            0 => markup!("{} like this. ", findings),
            clients => markup!("{} like this, {}. ", findings, count(clients, "client")),
        });
    }

    if run.details.is_ok() {
        // One link for each client or, if a finding has none, for each instant.
        let links = findings
            .iter()
            .unique_by(|finding| {
                finding
                    .client
                    .clone()
                    .unwrap_or_else(|| findings::when(finding))
            })
            .take(MAX_LINKS)
            .map(|finding| finding_link(finding));
        html.push(markup!("In the diagram: {}.", Markup::joined(links, ", ")));
    }
    html.push(markup!("</p>\n<p>{}</p>\n", command(&worst.replay)));

    for (heading, line) in required_steps::commands(worst, &run.report, &run.explanation) {
        let heading = html::prose(&heading);
        html.push(markup!(
            "<p class=\"faint\">{}<br>{}</p>\n",
            heading,
            command(line)
        ));
    }
    html.push(markup!("</li>\n"));
    html
}

fn finding_link(finding: &Finding) -> Markup {
    let others = if finding.check == CheckId::ProgramFailed {
        "the program"
    } else {
        "the servers"
    };
    let affected = finding.client.as_deref().unwrap_or(others);
    markup!(
        "<a href=\"{}\">{} {}</a>",
        finding_fragment(finding),
        affected,
        findings::when(finding)
    )
}

/// Renders the sequence diagram as an `<img>`, which isolates its styles from the page's.
pub fn story(story: &StoryDiagram) -> Markup {
    let of = match &story.client {
        Some(client) => format!("What happened to {client}"),
        None => "What happened to the servers".to_owned(),
    };
    let earlier = story.earlier.as_ref().map(|svg| {
        let image = scrolling_image(&format!("{of} earlier"), svg);
        html::details("Earlier events", &image)
    });
    let fits_beside_text = story.columns <= 3;

    markup!(
        "<figure class=\"story{}\">\n<figcaption>{}</figcaption>\n{}{}</figure>\n",
        if fits_beside_text { "" } else { " wide" },
        of,
        scrolling_image(&of, &story.main),
        earlier
    )
}

fn scrolling_image(label: &str, svg: &str) -> Markup {
    markup!(
        "<div class=\"scroll\" tabindex=\"0\" role=\"group\" aria-label=\"{0}\">\
         <img alt=\"{0}, as a sequence diagram. The event list below has it as text.\" \
         src=\"data:image/svg+xml;base64,{1}\"></div>\n",
        label,
        STANDARD.encode(svg)
    )
}
