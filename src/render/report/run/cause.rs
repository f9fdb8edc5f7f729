//! The root cause section of a run's page.

use rebound_batch::cause::RootCauseAnalysis;

use super::timeline_fragment;
use crate::render::html::{self, Markup, markup};
use crate::render::text::format::{count, instant};

/// Renders the turning points, linked to the timeline, and the steps without which the finding
/// disappears.
pub fn section(analysis: &RootCauseAnalysis) -> Markup {
    let cause = &analysis.report;
    let mut html = markup!(
        "<section>\n<h2 id=\"cause\">Cause of {}</h2>\n",
        cause.same.to_string()
    );
    // The curve counts the random continuations (`futures`) that reproduce the finding from each
    // instant. Its first point is for other seeds.
    let others = cause.curve.first().map_or(0, |point| point.alike);
    if cause.futures > 0 {
        html.push(markup!(
            "<p>Of {}, {} reproduce the finding.</p>\n",
            count(cause.futures, "other seed"),
            others
        ));
    }

    let turns = analysis.marks().into_iter().map(|mark| {
        let link = timeline_fragment(mark.at_ns, None);
        let at = instant(mark.at_ns);
        markup!(
            "<li><a href=\"{}\">{}</a> {}</li>\n",
            link,
            at,
            html::prose(&mark.words)
        )
    });
    let decisive = cause.steps.iter().filter(|step| !step.survives);
    let steps = decisive.map(|step| {
        markup!(
            "<li>Without this step the finding disappears: {}.</li>\n",
            html::prose(&step.words)
        )
    });

    let items: Markup = turns.chain(steps).collect();
    if items == Markup::default() {
        html.push(markup!("<p>No single instant or step is decisive.</p>\n"));
    } else {
        html.push(markup!("<ul>\n{}</ul>\n", items));
    }
    html.push(markup!("</section>\n"));
    html
}
