//! The rows of failovers as test cases and as Markdown.

use itertools::Itertools;
use rebound_recipes::RecipeExcerpt;

use super::markdown::{code_block, escape, paragraph};
use super::report::{CiCase, CiCaseStatus, CiReport};
use crate::render::text::format::count;
use crate::render::text::recipe;
use crate::render::text::row::{RowFactForm, SharedExplanation, TrialRow};

impl CiCase {
    /// Gives a case that has its status the result and the facts of `row`.
    pub fn with_row(mut self, row: &TrialRow) -> CiCase {
        self.found.clone_from(&row.result);

        // Only a failure has a message, and harm must not pass in silence.
        if self.status == CiCaseStatus::Passed {
            self.details.push(("result", row.result.clone()));
        }
        for fact in row.facts() {
            let lines = fact.text.lines();
            self.details
                .extend(lines.map(|line| (fact.label, line.to_owned())));
        }
        self
    }
}

/// Returns a Markdown section for each cause.
pub fn explanations(rows: &[TrialRow]) -> String {
    let groups = SharedExplanation::group(rows, |_| true);
    let mut text: String = groups
        .iter()
        .take(CiReport::MAX_EXPLAINED)
        .map(section)
        .collect();

    let omitted = groups.len().saturating_sub(CiReport::MAX_EXPLAINED);
    if omitted > 0 {
        text += &format!("\n… and {}.\n", count(omitted as u64, "more explanation"));
    }
    text
}

fn section(explanation: &SharedExplanation<'_>) -> String {
    let mut text = format!("\n### {}\n\n", escape(&explanation.heading()));
    for fact in explanation.facts() {
        text += &format!("- **{}:**", fact.label);
        if fact.form == RowFactForm::Prose {
            text += &format!(" {}\n", paragraph(&fact.text));
        } else {
            let lines = fact.text.lines().map(str::to_owned).collect_vec();
            text += &format!("\n  {}\n", code_block(&lines).lines().join("\n  "));
        }
    }
    text
}

/// Returns a Markdown section with the messages that each failover has added to a program's output.
pub fn new_output(rows: &[TrialRow]) -> String {
    let lines = rows
        .iter()
        .flat_map(|row| row.quotes().map(|quote| format!("{}: {quote}", row.name)))
        .collect_vec();
    if lines.is_empty() {
        return String::new();
    }
    format!("\n### New output\n\n{}", code_block(&lines))
}

/// Returns a Markdown section of sentences, unless there are none.
pub fn list(heading: &str, items: impl IntoIterator<Item = String>) -> String {
    let items = items
        .into_iter()
        .map(|item| format!("- {}\n", paragraph(&item)))
        .join("");
    if items.is_empty() {
        return items;
    }
    format!("\n### {heading}\n\n{items}")
}

/// Returns a Markdown section for each recipe.
pub fn recipes<'a>(excerpts: impl IntoIterator<Item = &'a RecipeExcerpt>) -> String {
    let mut text = String::new();
    for excerpt in excerpts {
        text += &format!("\n### {}\n\n", escape(&recipe::heading(excerpt)));
        for note in recipe::notes(excerpt) {
            text += &format!("{}\n\n", paragraph(&note));
        }
        text += &code_block(&recipe::lines(excerpt));
    }
    text
}
