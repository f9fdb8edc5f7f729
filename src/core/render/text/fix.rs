//! The sentences of a fix, and the instructions that apply a change, independent of the format.

use itertools::Itertools;
use rebound_advice::report::{FindingFix, SuggestedScenarioChange};

use super::recipe;
use crate::output::ReportView;
use crate::render::document::{self, Document, RichText, gap, labelled, lines, paragraph};
use crate::render::steps::numbered_steps;

/// The column of the text that follows the label `fix`.
const COLUMN: usize = 5;

/// Returns the change, its evidence and its price, as one paragraph each.
fn paragraphs(fix: &FindingFix) -> Vec<String> {
    let Some(change) = fix.offered_change() else {
        let lesser = fix.offered_lesser_fix().into_iter().flat_map(paragraphs);
        return lesser.chain(fix.rejected.clone()).collect();
    };

    let description = match &fix.caveat {
        Some(caveat) => format!("{caveat} {}", change.description),
        None => change.description.clone(),
    };

    let mut paragraphs = vec![description, fix.outcome.clone()];
    if !change.cost.is_empty() {
        paragraphs.push(format!("Cost: {}", change.cost));
    }
    paragraphs
}

/// Returns the words that introduce the command of a fix, and that command.
fn command(fix: &FindingFix) -> Option<(&'static str, &str)> {
    let fix = fix.actionable();
    let heading = match &fix.change {
        None => "To search for a fix:",
        Some(_) if fix.offered_change().is_none() => return None,
        Some(change) if change.edits_file() => "To print the fix as edits of the scenario:",
        Some(_) => "To try the fix:",
    };
    Some((heading, fix.command.as_deref()?))
}

/// Returns the entry of a fix in a report's list of next commands, or nothing if it has no command.
pub fn next_command(fix: Option<&FindingFix>) -> Document {
    let entry = fix.and_then(command);
    entry
        .map(|(words, text)| document::next_command(words, text))
        .into()
}

/// Returns the fix after a blank line, or nothing if the reruns have shown none. A terminal prints
/// its instructions only with `--verbose`.
pub fn section(view: ReportView, fix: &FindingFix) -> Document {
    let mut body = document::paragraphs(paragraphs(fix));
    if body.is_empty() {
        return body;
    }

    let mut recipes = Document::default();
    if let Some(change) = fix.actionable().offered_change() {
        let mut instructions = steps(change) + file_edits(change);
        recipes = recipe::sections(&change.recipes);

        if !view.is_verbose {
            let has_steps = !change.recipes.is_empty() || !steps(change).is_empty();
            let hint =
                has_steps.then(|| paragraph("Follow the instructions that --verbose prints."));
            let folded =
                (instructions + std::mem::take(&mut recipes)).folded("Instructions to follow");
            instructions = folded.or_in_terminal(hint.into());
        }
        body += instructions;
    }
    gap() + labelled(RichText::bold("fix"), COLUMN, body) + recipes
}

/// Returns the preconditions and the steps that make a change to running servers.
pub fn steps(change: &SuggestedScenarioChange) -> Document {
    let mut text = Document::default();
    for runbook in &change.runbooks {
        if !runbook.preconditions.is_empty() {
            text += paragraph(format!("Needs: {}", runbook.preconditions.join(" ")));
        }
        text += numbered_steps(&runbook.abridged_steps(&[]), None);
    }
    text
}

/// Returns the edits of a scenario's file: sentences, each with any lines to copy.
pub fn file_edits(change: &SuggestedScenarioChange) -> Document {
    let edit = |sentence: &str, copied: &str| paragraph(sentence) + lines(copied).indented(2);
    let mut edits = Document::default();

    // From the end, so that an edit does not shift the indices of those that remain.
    for step in change.timeline.iter().rev() {
        let index = step.index;
        edits += if step.steps.is_empty() {
            paragraph(format!("Remove timeline[{index}]."))
        } else {
            edit(
                &format!("Replace timeline[{index}] with:"),
                &step.steps.iter().join(",\n"),
            )
        };
    }

    for setting in &change.nodes {
        let node = &setting.node;
        let field = &setting.field;
        edits += match setting.value.as_deref().map(serde_json::Value::from) {
            Some(value) => edit(
                &format!("Set in nodes[{node}]:"),
                &format!("\"{field}\": {value}"),
            ),
            None => paragraph(format!("Remove `{field}` from nodes[{node}].")),
        };
    }

    if let Some(rise) = change.proxy_rise {
        edits += paragraph(format!("Set \"rise\": {rise} in each health_check."));
    }
    if change.closes_sessions {
        edits += edit("Set in each health_check:", r#""closes_connections": true"#);
    }
    edits
}
