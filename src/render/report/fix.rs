//! The section of a run's or a sweep's page that says what helps against the worst harm.

use rebound_advice::report::{FindingFix, SuggestedScenarioChange};

use super::trial;
use crate::render::html::{self, Markup, markup};
use crate::render::text::fix::{command, file_edits, paragraphs, steps};

/// Renders the fix, with its instructions folded below it.
pub fn section(fix: &FindingFix) -> Markup {
    let mut body: Markup = paragraphs(fix).iter().map(|text| paragraph(text)).collect();
    if let Some((heading, command)) = command(fix) {
        body.push(markup!("<p>{} {}</p>\n", heading, html::command(command)));
    }

    if let Some(change) = fix.actionable().offered_change() {
        let mut instructions: Markup = steps(change).iter().map(|text| paragraph(text)).collect();
        instructions.push(edits(change));
        instructions.push(trial::recipes(&change.recipes));
        if instructions != Markup::default() {
            body.push(markup!(
                "<details>\n<summary>Instructions to follow</summary>\n{}</details>\n",
                instructions
            ));
        }
    }
    html::section("Fix", &body)
}

fn paragraph(text: &str) -> Markup {
    markup!("<p>{}</p>\n", html::prose(text))
}

/// Renders an instruction: a sentence, and any lines to copy.
pub fn instruction((sentence, lines): (String, Vec<String>)) -> Markup {
    let mut html = paragraph(&sentence);
    if !lines.is_empty() {
        let copied = html::command(&lines.join(" "));
        html.push(markup!("<p class=\"instruction\">{}</p>\n", copied));
    }
    html
}

fn edits(change: &SuggestedScenarioChange) -> Markup {
    file_edits(change).into_iter().map(instruction).collect()
}
