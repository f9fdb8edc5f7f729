//! The sentences of a fix, and the instructions that apply a change, independent of the format.

use rebound_batch::advice::report::{FindingFix, FixStatus, SuggestedScenarioChange};
use rebound_batch::advice::server::Runbook;

use super::recipe;
use super::summary::paragraph;
use crate::output::{Output, Style};

/// The indentation of the lines that follow the label `fix`.
const INDENT: &str = "     ";

/// Returns the change, its evidence and its price, as one paragraph each.
pub fn paragraphs(fix: &FindingFix) -> Vec<String> {
    let Some(change) = &fix.change else {
        return vec![fix.outcome.clone()];
    };

    let evidence = if fix.status == FixStatus::NotRun {
        format!("Not run. {}", fix.outcome)
    } else {
        fix.outcome.clone()
    };
    let mut paragraphs = vec![change.description.clone(), evidence];
    if !change.cost.is_empty() {
        paragraphs.push(format!("Cost: {}", change.cost));
    }
    paragraphs
}

/// Returns the words that introduce the command of a fix.
pub fn command_heading(fix: &FindingFix) -> &'static str {
    match &fix.change {
        None => "To search further:",
        Some(change) if change.edits_file() => "To try it, and to print the edits of the scenario:",
        Some(change) if change.overrides.is_empty() && change.behaviour.is_none() => {
            "To test the changed program:"
        }
        Some(_) => "To try it:",
    }
}

/// Returns the fix for a terminal, after a blank line. Only `--verbose` has its instructions.
pub fn text(out: &Output, fix: &FindingFix) -> String {
    let mut body: String = paragraphs(fix)
        .iter()
        .map(|text| paragraph(text, INDENT))
        .collect();

    if let Some(change) = &fix.change {
        if out.verbose() {
            body += &instructions(change);
        } else if !change.recipes.is_empty() || !steps(change).is_empty() {
            body += &paragraph("Follow the instructions that --verbose prints.", INDENT);
        }
    }
    if let Some(command) = &fix.command {
        body += &format!("{INDENT}{}\n{INDENT}{command}\n", command_heading(fix));
    }
    if let Some(change) = fix.change.as_ref().filter(|_| out.verbose()) {
        body += &recipe::text(out, &change.recipes);
    }

    format!("\n{}  {}", out.paint(Style::Bold, "fix"), body.trim_start())
}

fn instructions(change: &SuggestedScenarioChange) -> String {
    let mut text = String::new();
    for step in steps(change) {
        text += &paragraph(&step, INDENT);
    }
    for (sentence, lines) in file_edits(change) {
        text += &paragraph(&sentence, INDENT);
        text.extend(lines.iter().map(|line| format!("{INDENT}  {line}\n")));
    }
    text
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
    for (number, step) in (1..).zip(&runbook.steps) {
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
