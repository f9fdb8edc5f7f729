//! The root cause section of a run's page.

use rebound_batch::cause::RootCauseReport;

use super::timeline_fragment;
use crate::render::html::{self, Markup, command, markup};
use crate::render::text::root_cause::{CauseEvent, statements};

/// Renders the decisive steps, losses and random choices, linked to the timeline.
pub fn section(report: &RootCauseReport) -> Markup {
    let mut html = markup!(
        "<section>\n<h2 id=\"cause\">Cause of {}</h2>\n",
        report.same.to_string()
    );
    for statement in statements(report) {
        html.push(markup!("<p>{}</p>\n", statement.opening));
        if !statement.events.is_empty() {
            let items: Markup = statement.events.iter().map(list_item).collect();
            html.push(markup!("<ul>\n{}</ul>\n", items));
        }
        for effect in &statement.effects {
            let line = command(&effect.command);
            html.push(markup!("<p>{}<br>{}</p>\n", effect.words, line));
        }
    }
    html.push(markup!("</section>\n"));
    html
}

fn list_item(event: &CauseEvent) -> Markup {
    let words = html::prose(&event.words);
    let line = (event.command.as_deref()).map(|line| markup!("<br>{}", command(line)));
    match event.at_ns {
        Some(at_ns) => {
            let link = timeline_fragment(at_ns, None);
            markup!("<li><a href=\"{}\">{}</a>{}</li>\n", link, words, line)
        }
        None => markup!("<li>{}{}</li>\n", words, line),
    }
}
