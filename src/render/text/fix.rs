//! The sentences of a fix, and the instructions that apply a change, independent of the format.

use std::iter::once;

use rebound_advice::report::{FindingFix, FixStatus, SuggestedScenarioChange};
use rebound_advice::steps::Runbook;

use super::recipe;
use crate::output::ReportView;
use crate::render::document::{self, Document, RichText, gap, labelled, lines, paragraph};

/// The column of the text that follows the label `fix`.
const COLUMN: usize = 5;

/// Returns the change, its evidence and its price, as one paragraph each.
fn paragraphs(fix: &FindingFix) -> Vec<String> {
    let Some(change) = fix.offered_change() else {
        // The outcome of a trade-off would describe a change that the report does not name.
        let absence = fix.caveat.as_ref().unwrap_or(&fix.outcome);
        let lesser = fix.offered_lesser_fix().into_iter().flat_map(paragraphs);
        return once(absence.clone()).chain(lesser).collect();
    };

    let description = match &fix.caveat {
        Some(caveat) => format!("{caveat} {}", change.description),
        None => change.description.clone(),
    };
    let evidence = if fix.status == FixStatus::NotRun {
        format!("Not run, so it may not help. {}", fix.outcome)
    } else {
        fix.outcome.clone()
    };

    let mut paragraphs = vec![description, evidence];
    if !change.cost.is_empty() {
        paragraphs.push(format!("Cost: {}", change.cost));
    }
    paragraphs
}

/// Returns the words that introduce the command of a fix, and that command.
fn command(fix: &FindingFix) -> Option<(&'static str, &str)> {
    let fix = fix.actionable();
    let heading = match &fix.change {
        None => "To search further for a fix:",
        Some(change) if change.is_trade_off => return None,
        Some(change) if change.edits_file() => "To print the fix as edits of the scenario:",
        Some(change) if change.overrides.is_empty() && change.version.is_none() => {
            "To test the changed program:"
        }
        Some(_) => "To try the fix:",
    };
    Some((heading, fix.command.as_deref()?))
}

/// Returns the entry of a fix in a report's list of next commands, or nothing if it has no command.
pub fn next_command(fix: Option<&FindingFix>) -> Document {
    let entry = fix.and_then(command);
    entry
        .map(|(words, line)| document::next_command(words, line))
        .into()
}

/// Returns the fix after a blank line. A terminal prints its instructions only with `--verbose`.
pub fn section(view: ReportView, fix: &FindingFix) -> Document {
    let mut body = document::paragraphs(paragraphs(fix));
    let mut recipes = Document::default();

    if let Some(change) = fix.actionable().offered_change() {
        let mut instructions = document::paragraphs(steps(change));
        instructions += file_edits(change)
            .into_iter()
            .map(instruction)
            .collect::<Document>();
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

/// Returns a sentence, and below it the lines to copy.
pub fn instruction((sentence, copied): (String, Vec<String>)) -> Document {
    let copied = match &copied[..] {
        [only] => document::command(only),
        several => lines(several.join("\n")),
    };
    paragraph(sentence) + copied.indented(2)
}

/// Returns the preconditions and the steps that make a change to running servers, as sentences.
pub fn steps(change: &SuggestedScenarioChange) -> Vec<String> {
    change.runbooks.iter().flat_map(describe_runbook).collect()
}

fn describe_runbook(runbook: &Runbook) -> Vec<String> {
    let mut sentences = Vec::new();
    if !runbook.preconditions.is_empty() {
        sentences.push(format!("Needs: {}", runbook.preconditions.join(" ")));
    }
    for (number, step) in (1..).zip(runbook.abridged_steps(&[])) {
        sentences.push(format!("Step {number}. {step}"));
    }
    sentences
}

/// Returns the edits of a scenario's file: sentences, each with any lines to copy.
pub fn file_edits(change: &SuggestedScenarioChange) -> Vec<(String, Vec<String>)> {
    let mut edits = Vec::new();

    // From the end, so that an edit does not shift the indices of those that remain.
    for edit in change.timeline.iter().rev() {
        let mut lines: Vec<String> = edit.steps.iter().map(|step| format!("{step},")).collect();
        let sentence = match lines.last_mut() {
            Some(last) => {
                // The last step has no comma after it.
                last.pop();
                format!("Replace timeline[{}] with:", edit.index)
            }
            None => format!("Remove timeline[{}].", edit.index),
        };
        edits.push((sentence, lines));
    }

    for edit in &change.nodes {
        edits.push(match &edit.value {
            Some(value) => {
                let field = format!("\"{}\": {}", edit.field, serde_json::Value::from(&**value));
                (format!("Set in nodes[{}]:", edit.node), vec![field])
            }
            None => {
                let sentence = format!("Remove `{}` from nodes[{}].", edit.field, edit.node);
                (sentence, Vec::new())
            }
        });
    }

    if let Some(rise) = change.proxy_rise {
        edits.push((
            format!("Set \"rise\": {rise} in each health_check."),
            Vec::new(),
        ));
    }
    if change.closes_sessions {
        let field = r#""closes_connections": true"#.to_owned();
        edits.push(("Set in each health_check:".to_owned(), vec![field]));
    }
    edits
}
