//! The recommended changes with their steps, in each format and as `changes.md`.

use std::path::Path;

use itertools::Itertools;
use rebound_batch::advice::server::{Runbook, RunbookAction};
use rebound_batch::files;
use rebound_drill::advice::{
    ChangeInstructions, DrillAdvice, RecommendedChange, distinct_changes, recipe_excerpts,
};
use rebound_drill::settings::DrillCommand;

use crate::exit::Failure;
use crate::output::{Output, print_message};
use crate::render::ci::{self, markdown};
use crate::render::html::Markup;
use crate::render::report;
use crate::render::text::recipe;
use crate::render::text::row::{RowExplanation, RowFact, SharedExplanation, TrialRow};
use crate::writer::{self, FileContent};

pub const IN_ORDER: &str = "Each builds on the earlier ones.";

/// Writes `changes.md`, and returns its path if it has a change. The drills need no writable folder.
pub fn save(command: DrillCommand, advice: &[DrillAdvice]) -> Option<String> {
    let folder = Path::new(command.folder());
    let path = folder.join("changes.md");
    let existing = writer::recognise(&path);
    let has_changes = distinct_changes(advice).next().is_some();

    let body = if has_changes {
        format!(
            "Make the changes in this order. Each was measured on top of the earlier ones, and may do harm without them.\n{}",
            markdown(advice, markdown::readable_paragraph)
        )
    } else if existing == FileContent::Report {
        // The steps of an earlier report must not pass for those of this one.
        "The last report recommends no change.\n".to_owned()
    } else {
        return None;
    };

    let write = || {
        // The user has not named this file, so only an earlier report gives way.
        if !matches!(existing, FileContent::Nothing | FileContent::Report) {
            return Err(Failure::usage(format!(
                "{} is {existing}, and stays as it is",
                path.display()
            )));
        }
        files::prepare_folder(folder)?;
        writer::write_report(&path, format!("## {}: changes\n\n{body}", command.name()))
    };
    if let Err(failure) = write() {
        print_message(&format!("warning: {}", failure.message));
        return None;
    }
    has_changes.then(|| path.display().to_string())
}

/// Returns a section for each change and each recipe. `prose` escapes a sentence.
pub fn markdown(advice: &[DrillAdvice], prose: fn(&str) -> String) -> String {
    let mut text = String::new();
    for change in distinct_changes(advice) {
        text += &format!(
            "\n### Change {}: {}\n\n",
            change.number,
            prose(&change.with)
        );
        if let Some(runbook) = runbook(change) {
            text += &format!("{}\n\n", prose(&runbook.purpose));
        }
        for (label, fact) in change.account(advice) {
            text += &format!("- **{label}:** {}\n", prose(&fact));
        }

        let Some(runbook) = runbook(change) else {
            continue;
        };
        for (number, step) in (1..).zip(&runbook.steps) {
            text += &format!("\n{number}. {}:\n", prose(&step.on.to_string()));
            for action in &step.actions {
                text += &format!("    - {}\n", prose(&action.to_string()));
            }
        }
    }
    text + &ci::trial::recipes(recipe_excerpts(advice))
}

pub fn text(advice: &[DrillAdvice], out: &Output) -> String {
    let mut text = String::new();
    for change in distinct_changes(advice) {
        text += &SharedExplanation::text_of(&[row(change, advice)], out);
    }
    text + &recipe::text(out, recipe_excerpts(advice))
}

pub fn html(advice: &[DrillAdvice]) -> Markup {
    let mut html = Markup::default();
    for change in distinct_changes(advice) {
        html.push(report::trial::explanations(&[row(change, advice)]));
    }
    html
}

/// Returns the changes for one drill and those before them, for a case that stands alone.
pub fn details_for(drill: &str, advice: &[DrillAdvice]) -> Vec<(&'static str, String)> {
    let of_drill = distinct_changes(advice.iter().filter(|advice| advice.drill == drill));
    let last = of_drill.last().map_or(0, |change| change.number);

    let mut details = Vec::new();
    for change in distinct_changes(advice).take(last) {
        let row = row(change, advice);
        details.push(("change", format!("{}: {}", row.name, change.with)));
        details.extend(row.facts().into_iter().map(|fact| (fact.label, fact.text)));
    }
    details
}

fn runbook(change: &RecommendedChange) -> Option<&Runbook> {
    match &change.instructions {
        ChangeInstructions::Runbook(runbook) => Some(runbook),
        ChangeInstructions::ClientRecipe(_) => None,
    }
}

/// Returns a row that the formats render as they do an explanation.
fn row(change: &RecommendedChange, advice: &[DrillAdvice]) -> TrialRow {
    let account = change.account(advice).into_iter();
    let mut evidence = account
        .map(|(label, text)| RowFact::prose(label, &text))
        .collect_vec();
    if let Some(runbook) = runbook(change) {
        evidence.extend(step_facts(runbook));
    }

    TrialRow {
        name: format!("Change {}", change.number),
        explanations: vec![RowExplanation {
            title: change.with.clone(),
            evidence,
            ..RowExplanation::default()
        }],
        ..TrialRow::default()
    }
}

fn step_facts(runbook: &Runbook) -> Vec<RowFact> {
    let mut facts = Vec::new();
    for (number, step) in (1..).zip(&runbook.steps) {
        let mut heading = format!("{number}. {}:", step.on);
        let mut lines = Vec::new();
        for action in &step.actions {
            if let RunbookAction::Run { command } = action {
                lines.push(RowFact::command("run", command));
            } else if lines.is_empty() {
                heading += &format!(" {action}");
            } else {
                lines.push(RowFact::prose("then", &action.to_string()));
            }
        }
        facts.push(RowFact::prose("step", &heading));
        facts.extend(lines);
    }
    facts
}
