//! The steps of a runbook. On a page, their commands can be copied and their references are links.

use rebound_advice::steps::{RunbookAction, RunbookStep};

use crate::render::document::html::anchor;
use crate::render::document::{Document, ListMarker, RichText, line, paragraph, wide_paragraph};

/// Returns a list in which each step lists its actions and its rule for a stop. References become
/// links only if the runbook has a `section`, which is its unique name, such as "Change 1".
pub fn numbered_steps(steps: &[RunbookStep], section: Option<&str>) -> Document {
    let mut list = Document::default();
    for (number, step) in (1..).zip(steps) {
        let mut place = RichText::from(format!("{}:", step.on));
        if let Some(section) = section {
            place = place.with_id(step_id(section, &number.to_string()));
        }

        let mut body = paragraph(place);
        for action in &step.actions {
            body += instruction(action, section).item(ListMarker::Dash);
        }
        if let Some(next) = &step.at_stop {
            body += wide_paragraph(RichText::bold("At a stop: ") + next).item(ListMarker::Dash);
        }
        list += body.item(ListMarker::Number(number));
    }
    list
}

fn step_id(section: &str, number: &str) -> String {
    anchor(&format!("{section} step {number}"))
}

fn instruction(action: &RunbookAction, section: Option<&str>) -> Document {
    let sentences = action.to_string();
    let mut text = RichText::default();
    let mut rest = sentences.as_str();
    for command in commands(action) {
        if let Some((before, after)) = rest.split_once(&format!("`{command}`")) {
            text = text + before + RichText::command(command);
            rest = after;
        }
    }
    text = text + with_link(rest, section).unwrap_or_else(|| rest.into());

    // A command stays on one line, so that it can be copied.
    if matches!(action, RunbookAction::Run { .. }) {
        line(text)
    } else {
        wide_paragraph(text)
    }
}

/// Returns the commands that the sentences of `action` quote, in their order.
fn commands(action: &RunbookAction) -> &[String] {
    match action {
        RunbookAction::Run { command }
        | RunbookAction::Await { command, .. }
        | RunbookAction::Confirm { command, .. }
        | RunbookAction::AwaitNewPrimary { command } => std::slice::from_ref(command),
        RunbookAction::Inspect { commands, .. } => commands,
        RunbookAction::SkipIfPrimary { .. }
        | RunbookAction::SkipIfReplica { .. }
        | RunbookAction::AwaitCatchUp
        | RunbookAction::Sleep { .. }
        | RunbookAction::Restart { .. }
        | RunbookAction::Manual { .. } => &[],
    }
}

/// Returns `text` with a link for its reference, such as "step 3" or "step 1 of Change 2".
fn with_link(text: &str, section: Option<&str>) -> Option<RichText> {
    // Other words, as in "its step 4", refer to a procedure of the manual.
    let leads = ["to step ", "at step ", "in step "];
    let end_of_lead = leads
        .iter()
        .find_map(|lead| Some(text.find(lead)? + lead.len()))?;
    let start = end_of_lead - "step ".len();
    let is_in_code = text[..start].matches('`').count() % 2 == 1;
    if is_in_code {
        return None;
    }

    let (number, mut rest) = split_number(&text[end_of_lead..])?;
    let mut section = section?.to_owned();
    if let Some((change, after)) = rest.strip_prefix(" of Change ").and_then(split_number) {
        section = format!("Change {change}");
        rest = after;
    }

    let address = format!("#{}", step_id(&section, number));
    let reference = RichText::from(&text[start..text.len() - rest.len()]).linked_to(&address);
    Some(RichText::from(&text[..start]) + reference + rest)
}

/// Returns the digits with which `text` begins, and the rest.
fn split_number(text: &str) -> Option<(&str, &str)> {
    let rest = text.trim_start_matches(|char: char| char.is_ascii_digit());
    let digits = &text[..text.len() - rest.len()];
    (!digits.is_empty()).then_some((digits, rest))
}
