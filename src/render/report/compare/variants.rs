//! The document of a comparison of scenarios: of several files, `--vary` or `--suggest`.

use itertools::Itertools;
use rebound_batch::compare::{CompareReport, VariantComparison};

use super::over_time::{self, ChartedRow};
use crate::output::ReportView;
use crate::render::document::{
    Document, RichText, command, gap, heading, line, list, paragraph, paragraphs, title, warning,
};
use crate::render::text::comparison::conclusion::next_command;
use crate::render::text::comparison::harm_table;
use crate::render::text::comparison::harms::too_few_seeds_note;
use crate::render::text::comparison::standings::Standings;
use crate::render::text::comparison::variants as words;
use crate::render::text::{fix, recipe};

pub fn document(
    view: ReportView,
    report: &CompareReport,
    variants: &VariantComparison,
    warnings: &[Vec<String>],
) -> Document {
    let harms = report.tables.first();
    if view.is_quiet {
        return words::means(variants).into();
    }

    let mut document = title(RichText::bold(words::title(report)));
    document += paragraphs(words::conclusion(variants)).classed("answer");
    let standings = Standings::of(report);
    document += standings.as_ref().map(list_standings);
    document += harms.map(|harms| harm_table::document(view, harms));
    if harms.is_none() || view.is_verbose {
        document += gap()
            + words::means(variants)
            + gap()
            + paragraph(words::caption(report)).classed("note");
    }

    let is_grid = standings.is_some_and(|standings| standings.is_grid);
    if is_grid && !view.is_verbose {
        if let Some(text) = report.scenarios.iter().find_map(next_command) {
            document += gap() + line("Next:") + command(text).indented(2);
        }
        document += gap()
            + line(
                "--verbose prints each row's differences, and the command that repeats its run.",
            );
    } else {
        for row in words::details(report, variants, view.is_verbose && view.is_terminal()) {
            document += heading(RichText::bold(row.label));
            document += (paragraphs(row.notes) + row.command.map(command)).indented(2);
        }
        document += harms
            .and_then(too_few_seeds_note)
            .map(|note| gap() + paragraph(note));
    }
    for sentence in words::discarded(variants) {
        document += gap() + paragraph(sentence);
    }

    if let Some((label, change)) = words::best(variants) {
        let instructions = words::instructions(report, change).into_iter();
        document += heading(RichText::bold(format!("To apply \"{label}\"")));
        document += instructions
            .map(fix::instruction)
            .collect::<Document>()
            .indented(2);
    }
    document += recipe::sections(words::recipes(variants));

    let caveats = words::caveats(report, variants);
    for text in caveats.iter().chain(warnings.iter().flatten()).unique() {
        document += gap() + warning(text);
    }
    document + view.is_page().then(|| charts(report, variants))
}

fn list_standings(standings: &Standings) -> Document {
    let mut text = paragraph(&standings.answer).classed("answer");
    for case in &standings.cases {
        if !case.name.is_empty() {
            text += paragraph(&case.name);
        }
        text += list(&case.unbeaten);
    }
    text + gap()
}

fn charts(report: &CompareReport, variants: &VariantComparison) -> Document {
    let labels = words::labels(variants);
    let all = report.scenarios.iter().zip(&variants.rows).zip(&labels);
    let inputs = all.filter_map(|((scenario, variant), label)| {
        Some(ChartedRow {
            name: label,
            activity: scenario.versions.first()?.course.as_ref()?,
            steps: &variant.steps,
        })
    });
    heading("Over time") + over_time::panels("Variants", &inputs.collect_vec())
}
