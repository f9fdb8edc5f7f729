//! The part of a run's page that says why it shows what it shows.

use rebound_batch::CauseReport;

use super::in_diagram;
use crate::render::html::{Markup, markup};
use crate::render::text::format::{count, instant};

/// The instants at which it was decided, each of which leads to its place in the diagram, and the
/// steps without which the run would not show it.
pub fn section(cause: &CauseReport) -> Markup {
    let mut html = markup!(
        "<section>\n<h2 id=\"cause\">Cause of {}</h2>\n",
        cause.same.to_string()
    );
    let others = cause.curve.first().map_or(0, |point| point.alike);
    if cause.futures > 0 {
        html.push(markup!(
            "<p>Of {}, {} reproduce the finding.</p>\n",
            count(cause.futures, "other seed"),
            others
        ));
    }
    let mut items: Vec<Markup> = cause
        .marks()
        .iter()
        .map(|mark| {
            markup!(
                "<li><a href=\"{}\">{}</a> {}</li>\n",
                in_diagram(mark.at_ns, None),
                instant(mark.at_ns),
                mark.words
            )
        })
        .collect();
    let decisive = cause.steps.iter().filter(|step| !step.survives);
    items.extend(decisive.map(|step| {
        markup!(
            "<li>Without this step the finding disappears: {}.</li>\n",
            step.words
        )
    }));
    if items.is_empty() {
        html.push(markup!("<p>No single instant or step is decisive.</p>\n"));
    } else {
        html.push(markup!(
            "<ul>\n{}</ul>\n",
            items.into_iter().collect::<Markup>()
        ));
    }
    html.push(markup!("</section>\n"));
    html
}
