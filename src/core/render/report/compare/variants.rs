//! The document of a comparison of scenarios: of several files, `--vary` or `--suggest`.

use itertools::Itertools;
use rebound_batch::compare::{CompareReport, VariantComparison};

use super::over_time::{self, ChartedRow};
use crate::output::ReportView;
use crate::render::document::{
    Document, RichText, command, gap, heading, line, paragraph, paragraphs, title, warning,
};
use crate::render::text::comparison::conclusion::next_command;
use crate::render::text::comparison::harms::{harm_table, too_few_seeds_note};
use crate::render::text::comparison::standings;
use crate::render::text::comparison::variants as words;
use crate::render::text::recipe;

pub fn document(
    view: ReportView,
    report: &CompareReport,
    variants: &VariantComparison,
    warnings: &[Vec<String>],
) -> Document {
    let harms = report.tables.first();
    if view.is_quiet {
        return words::means(variants);
    }

    let mut document = title(RichText::bold(words::title(report)));
    document += paragraphs(words::conclusion(variants)).classed("answer");
    document += standings::document(report);
    document += harms.map(harm_table);
    if harms.is_none() || view.is_verbose {
        document += gap()
            + words::means(variants)
            + gap()
            + paragraph(words::caption(report)).classed("note");
    }

    if harms.is_some_and(standings::is_grid) && !view.is_verbose {
        if let Some(text) = report.scenarios.iter().find_map(next_command) {
            document += gap() + line("Next:") + command(text).indented(2);
        }
        document += gap()
            + line(
                "--verbose prints each row's differences, and the command that repeats its run.",
            );
    } else {
        document += words::details(report, variants, view.is_verbose && view.is_terminal());
        document += harms
            .and_then(too_few_seeds_note)
            .map(|note| gap() + paragraph(note));
    }
    for sentence in words::discarded(variants) {
        document += gap() + paragraph(sentence);
    }

    if let Some((label, change)) = words::best(variants) {
        document += heading(RichText::bold(format!("To apply \"{label}\"")));
        document += words::instructions(report, change).indented(2);
    }
    document += recipe::sections(words::recipes(variants));

    let caveats = words::caveats(report, variants);
    for text in caveats.iter().chain(warnings.iter().flatten()).unique() {
        document += gap() + warning(text);
    }
    document + view.is_page().then(|| charts(report, variants))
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
