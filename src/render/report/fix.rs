//! The section of a run's or a sweep's page that says what helps against the worst harm.

use rebound_advice::report::FindingFix;

use super::trial;
use crate::render::html::{self, Markup, markup};
use crate::render::text::fix::{command, file_edits, paragraphs, steps};

/// Renders the fix, with its instructions folded below it.
pub fn section(fix: &FindingFix) -> Markup {
    let mut body = html::paragraphs(&paragraphs(fix));
    if let Some((heading, command)) = command(fix) {
        body.push(markup!("<p>{} {}</p>\n", heading, html::command(command)));
    }

    if let Some(change) = fix.actionable().offered_change() {
        let mut instructions = html::paragraphs(&steps(change));
        instructions.push(file_edits(change).into_iter().map(instruction).collect());
        instructions.push(trial::recipes(&change.recipes));
        if instructions != Markup::default() {
            body.push(html::details("Instructions to follow", &instructions));
        }
    }
    html::section("Fix", &body)
}

/// Renders an instruction: a sentence, and any lines to copy.
pub fn instruction((sentence, lines): (String, Vec<String>)) -> Markup {
    let mut html = html::paragraph(&sentence);
    if !lines.is_empty() {
        let copied = html::command(&lines.join(" "));
        html.push(markup!("<p class=\"instruction\">{}</p>\n", copied));
    }
    html
}
