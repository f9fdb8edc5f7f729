//! The recommended changes with their steps, in each format and as a Markdown file.

use std::path::Path;

use itertools::{Itertools, chain};
use rebound_advice::steps::Runbook;
use rebound_batch::files;
use rebound_cli::exit::Failure;
use rebound_cli::output::print_warning;
use rebound_cli::render::document::html::anchor;
use rebound_cli::render::document::{
    Document, RichText, fact, gap, heading, list, paragraph, script, title, warning,
};
use rebound_cli::render::steps::numbered_steps;
use rebound_cli::render::text::recipe;
use rebound_cli::writer;
use rebound_drill::fixes::{
    ChangeInstructions, RecommendedChange, distinct_changes, recipe_excerpts,
};
use rebound_drill::risk::DrillRisk;
use rebound_drill::settings::OUTPUT_FOLDER;
use rebound_stored::migrations::scenario_format::without_format;
use xxhash_rust::xxh3::xxh3_64;

use super::{InitReport, fixed_drills};

const ORDER: &str = "Follow the sections in this order. Each change was measured on top of the earlier \
    ones, and may do harm without them. Run the commands for files in the folder in which Rebound ran.";

const OPTIONAL: &str = "This is a trade-off, so weigh its costs. No plain fix needs it. If you skip it, \
    also skip the later changes, and go on with any last section.";

const DEFECTS: &str = "The files show these defects, and no drill has tested their fixes. Back up the \
    data before any change that restarts a server. A running server takes a new password or other \
    setting only with `CONFIG SET`, and a Sentinel with `SENTINEL SET`. Then run the drills again.";

fn title_of(change: &RecommendedChange) -> String {
    let mark = if change.is_optional {
        " (optional)"
    } else {
        ""
    };
    format!("Change {}: {}{mark}", change.number, change.with)
}

/// Returns the fix of `risk`, in which "(change 1)" and the like lead to the first change that they name.
pub fn linked_fix(risk: &DrillRisk, report: &InitReport) -> Option<RichText> {
    let fix = risk.fix.as_ref()?;
    let procedure = report.procedure.as_ref();
    let changes = procedure.map_or(&[][..], |procedure| &procedure.changes);

    let mut text = RichText::default();
    let mut end = 0;
    for reference in &risk.fix_references {
        let is_named = |change: &&RecommendedChange| change.number == reference.first_change;
        if let Some(change) = changes.iter().find(is_named) {
            let address = format!("#{}", anchor(&title_of(change)));
            let link = RichText::from(&fix[reference.place.clone()]).linked_to(&address);
            text = text + &fix[end..reference.place.start] + link;
            end = reference.place.end;
        }
    }
    Some(text + &fix[end..])
}

/// Returns the section about the defects that no measured change removes, if there are any.
fn defects_section(report: &InitReport) -> Document {
    let has_change = |risk: &DrillRisk| {
        let advice = report.advice.iter();
        let own = advice.filter(|advice| risk.drills.first() == Some(&advice.drill));
        distinct_changes(own).next().is_some()
    };
    let risks = report.risks.iter();
    let texts = risks
        .filter(|risk| risk.defect.is_some() && !has_change(risk))
        .map(|risk| chain!([&risk.why], &risk.fix).join(" "));
    list(texts).below(heading("First: the defects in the files") + paragraph(DEFECTS))
}

/// Saves the steps of any changes, and returns their file. The drills need no writable folder.
pub fn save(report: &InitReport) -> Option<String> {
    let defects = defects_section(report);
    if report.procedure.is_none() && defects.is_empty() {
        return None;
    }
    let opening = title("rebound drill: changes") + paragraph(ORDER);
    let text = (opening + defects + document(report)).markdown_file();

    // With this name, the steps of one deployment never replace or pass for those of another.
    let hash = xxh3_64(format!("{}{text}", without_format(&report.scenario)).as_bytes()) as u32;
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

/// Returns the table of fixes, and a section for each change, the rollout and each recipe.
pub fn document(report: &InitReport) -> Document {
    Document::from(fixed_drills::table(report))
        + sections(report)
        + recipe::sections(recipe_excerpts(&report.advice))
}

fn sections(report: &InitReport) -> Document {
    let mut text = Document::default();
    let Some(procedure) = &report.procedure else {
        return text;
    };

    // Each check is stated only once, and later steps refer to it by the name of its section.
    let numbers = procedure.changes.iter().map(|change| change.number);
    let names = numbers
        .map(|number| format!("Change {number}"))
        .collect_vec();
    let mut earlier = Vec::new();
    for (change, name) in procedure.changes.iter().zip(&names) {
        let drills = procedure.drills.iter();
        let helped = drills.filter(|fixed| fixed.helped_by.contains(&change.number));
        let helped = helped.map(|fixed| &fixed.drill).join(", ");
        let facts = chain!(
            (!helped.is_empty()).then_some(("helps", helped)),
            change
                .is_optional
                .then(|| ("optional", OPTIONAL.to_owned())),
            change.account(&report.advice)
        );

        text += heading(RichText::bold(title_of(change))) + facts_and_warnings(facts);
        if let ChangeInstructions::Runbook(runbook) = &change.instructions {
            text += instructions(runbook, name, &earlier);
            earlier.push((name.as_str(), runbook));
        }
    }

    if let Some(rollout) = &procedure.rollout {
        let needs = rollout.preconditions.iter();
        let facts = chain!(
            [("price", rollout.price.clone())],
            needs.map(|words| ("needs", words.clone()))
        );
        text += heading(RichText::bold("Last: finish and check")) + facts_and_warnings(facts);
        text += instructions(rollout, "Last", &earlier);
    }
    text
}

/// Lists labelled sentences. Those that forbid something become warnings, right above the steps.
fn facts_and_warnings(facts: impl Iterator<Item = (&'static str, String)>) -> Document {
    let mut plain = Document::default();
    let mut warnings = Document::default();
    for (label, words) in facts {
        if words.starts_with("Do not ") {
            warnings += gap() + warning(&words);
        } else {
            plain += fact(label, words);
        }
    }
    plain + warnings
}

/// Returns the steps of a runbook, and the commands that edit the owner's files.
fn instructions(runbook: &Runbook, section: &str, earlier: &[(&str, &Runbook)]) -> Document {
    let edits = runbook.diff_command.as_deref();
    gap()
        + paragraph(&runbook.purpose).not_in_terminal()
        + numbered_steps(&runbook.abridged_steps(earlier), Some(section))
        + edits.map(|command| gap() + script(command))
}

/// Returns the whole procedure if a change is for `drill`, for a case that stands alone.
pub fn details_for(drill: &str, report: &InitReport) -> Vec<(&'static str, String)> {
    let of_drill = report.advice.iter().filter(|advice| advice.drill == drill);
    if distinct_changes(of_drill).next().is_none() {
        return Vec::new();
    }
    let text = sections(report).markdown();
    let lines = text.lines().filter(|line| !line.is_empty());
    lines.map(|line| ("change", line.to_owned())).collect()
}
