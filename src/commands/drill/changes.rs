//! The recommended changes with their steps, in each format and as a Markdown file.

use std::path::Path;

use itertools::{Itertools, chain};
use rebound_advice::steps::{Runbook, RunbookAction, RunbookStep};
use rebound_batch::files;
use rebound_drill::fixes::{
    ChangeInstructions, RecommendedChange, distinct_changes, recipe_excerpts,
};
use rebound_drill::risk::DrillRisk;
use rebound_drill::settings::OUTPUT_FOLDER;
use xxhash_rust::xxh3::xxh3_64;

use super::{InitReport, fixed_drills};
use crate::exit::Failure;
use crate::output::print_warning;
use crate::render::document::markdown::{fenced, readable_paragraph as prose};
use crate::render::document::{Document, RichText, gap, heading, lines, paragraph};
use crate::render::text::recipe;
use crate::render::text::row::RowFact;
use crate::writer;

pub const IN_ORDER: &str = "Each builds on the earlier ones.";

const ORDER: &str = "Follow the sections in this order. Each change was measured on top of the earlier \
    ones, and may do harm without them. Run the commands for files in the folder in which Rebound ran.";

const OPTIONAL: &str = "This is a trade-off, so weigh its costs. No plain fix needs it. If you skip it, \
    also skip the later changes, and go on with any last section.";

const DEFECTS: &str = "The files show these defects, and no drill has tested their fixes. Back up the \
    data before any change that restarts a server. A running server takes a new password or other \
    setting only with `CONFIG SET`, and a Sentinel with `SENTINEL SET`. Then run the drills again.";

/// A change, or the rollout that follows all changes.
struct StepsSection<'a> {
    name: String,
    title: String,
    facts: Vec<(&'static str, String)>,
    runbook: Option<&'a Runbook>,
    /// The runbook's steps, in which each check of the report is stated only once.
    steps: Vec<RunbookStep>,
}

impl<'a> StepsSection<'a> {
    fn all(report: &'a InitReport) -> Vec<Self> {
        let Some(procedure) = &report.procedure else {
            return Vec::new();
        };

        let changes = procedure.changes.iter();
        let mut sections = changes
            .map(|change| Self::of_change(change, report))
            .collect_vec();
        if let Some(rollout) = &procedure.rollout {
            sections.push(Self::of_rollout(rollout));
        }

        let mut earlier = Vec::new();
        for section in &mut sections {
            if let Some(runbook) = section.runbook {
                section.steps = runbook.abridged_steps(&earlier);
                earlier.push((section.name.as_str(), runbook));
            }
        }
        sections
    }

    fn of_change(change: &'a RecommendedChange, report: &InitReport) -> Self {
        let mut title = change.with.clone();
        let mut facts = change.account(&report.advice);
        if change.is_optional {
            title += " (optional)";
            facts.insert(0, ("optional", OPTIONAL.to_owned()));
        }

        let drills = report.procedure.iter().flat_map(|own| &own.drills);
        let helped = drills
            .filter(|fixed| fixed.helped_by.contains(&change.number))
            .map(|fixed| &fixed.drill)
            .join(", ");
        if !helped.is_empty() {
            facts.insert(0, ("helps", helped));
        }

        StepsSection {
            name: format!("Change {}", change.number),
            title,
            facts,
            runbook: match &change.instructions {
                ChangeInstructions::Runbook(runbook) => Some(runbook),
                ChangeInstructions::ClientRecipe(_) => None,
            },
            steps: Vec::new(),
        }
    }

    fn of_rollout(rollout: &'a Runbook) -> Self {
        let mut facts = vec![("price", rollout.price.clone())];
        for precondition in &rollout.preconditions {
            facts.push(("needs", precondition.clone()));
        }

        StepsSection {
            name: "Last".to_owned(),
            title: "finish and check".to_owned(),
            facts,
            runbook: Some(rollout),
            steps: Vec::new(),
        }
    }

    /// Returns the commands that edit the owner's files, without their last line break.
    fn diff_command(&self) -> Option<&'a str> {
        let command = self.runbook?.diff_command.as_deref()?;
        Some(command.trim_end_matches('\n'))
    }

    fn heading(&self) -> String {
        format!("{}: {}", self.name, self.title)
    }

    /// Returns its facts, and then its steps.
    fn row_facts(&self) -> Vec<RowFact> {
        let facts = self
            .facts
            .iter()
            .map(|(label, text)| RowFact::prose(label, text));
        facts.chain(step_facts(&self.steps)).collect()
    }
}

/// Returns the section about the defects that no measured change removes, if there are any.
fn defects_section(report: &InitReport) -> String {
    let has_change = |risk: &DrillRisk| {
        let advice = report.advice.iter();
        let own = advice.filter(|advice| risk.drills.first() == Some(&advice.drill));
        distinct_changes(own).next().is_some()
    };
    let risks = report.risks.iter();
    let items = risks
        .filter(|risk| risk.defect.is_some() && !has_change(risk))
        .map(|risk| chain!([&risk.why], &risk.fix).join(" "))
        .map(|text| format!("- {}\n", prose(&text)))
        .join("");

    if items.is_empty() {
        return items;
    }
    format!("\n### First: the defects in the files\n\n{DEFECTS}\n\n{items}")
}

/// Saves the steps of any changes, and returns their file. The drills need no writable folder.
pub fn save(report: &InitReport) -> Option<String> {
    let defects = defects_section(report);
    if report.procedure.is_none() && defects.is_empty() {
        return None;
    }
    let steps = runbook_file(report);
    let text = format!("## rebound drill: changes\n\n{ORDER}\n{defects}{steps}");

    // With this name, the steps of one deployment never replace or pass for those of another.
    let hash = xxh3_64(format!("{}{text}", report.scenario).as_bytes()) as u32;
    let folder = Path::new(OUTPUT_FOLDER);
    let path = folder.join(format!("changes-{hash:08x}.md"));

    let written = files::prepare_folder(folder)
        .map_err(Failure::from)
        .and_then(|()| writer::write_report(&path, text));
    if let Err(failure) = written {
        print_warning(&failure.message);
        return None;
    }
    Some(path.display().to_string())
}

/// Returns the [`document`] as a file that is also read as plain text, with numbered steps.
fn runbook_file(report: &InitReport) -> String {
    let mut text = Document::from(fixed_drills::table(report)).markdown();
    for section in StepsSection::all(report) {
        text += &format!("\n### {}: {}\n\n", section.name, prose(&section.title));
        if let Some(runbook) = section.runbook {
            text += &format!("{}\n\n", prose(&runbook.purpose));
        }
        for (label, fact) in &section.facts {
            text += &format!("- **{label}:** {}\n", prose(fact));
        }

        for (number, step) in (1..).zip(&section.steps) {
            text += &format!("\n{number}. {}:\n", prose(&step.on.to_string()));
            for action in &step.actions {
                text += &format!("    - {}\n", prose(&action.to_string()));
            }
            if let Some(next) = &step.at_stop {
                text += &format!("    - **At a stop:** {}\n", prose(next));
            }
        }
        if let Some(command) = section.diff_command() {
            text += &format!("\n{}", fenced("sh", command));
        }
    }
    text + &recipe::sections(recipe_excerpts(&report.advice)).markdown()
}

/// Returns the table of fixes, and a section for each change and each recipe.
pub fn document(report: &InitReport) -> Document {
    let mut changes = Document::from(fixed_drills::table(report));
    for section in StepsSection::all(report) {
        changes += heading(RichText::bold(section.heading()));
        changes += section
            .runbook
            .map(|runbook| paragraph(&runbook.purpose).not_in_terminal());
        for fact in section.row_facts() {
            changes += fact.document();
        }
        changes += section.diff_command().map(|command| gap() + lines(command));
    }
    changes + recipe::sections(recipe_excerpts(&report.advice))
}

/// Returns the whole procedure if a change is for `drill`, for a case that stands alone.
pub fn details_for(drill: &str, report: &InitReport) -> Vec<(&'static str, String)> {
    let of_drill = report.advice.iter().filter(|advice| advice.drill == drill);
    if distinct_changes(of_drill).next().is_none() {
        return Vec::new();
    }

    let mut details = Vec::new();
    for section in StepsSection::all(report) {
        details.push(("change", section.heading()));
        for fact in section.row_facts() {
            details.push((fact.label, fact.text));
        }
        if let Some(command) = section.diff_command() {
            details.extend(command.lines().map(|line| ("diff", line.to_owned())));
        }
    }
    details
}

fn step_facts(steps: &[RunbookStep]) -> Vec<RowFact> {
    let mut facts = Vec::new();
    for (number, step) in (1..).zip(steps) {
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
        if let Some(next) = &step.at_stop {
            facts.push(RowFact::prose("at stop", next));
        }
    }
    facts
}
