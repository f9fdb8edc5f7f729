//! Renders a comparison of scenario variants for a terminal, in Markdown and as CSV.

use itertools::Itertools;
use rebound_batch::compare::{CompareReport, VariantComparison};

use super::harm_table;
use super::table::{csv_field, markdown_table, text_table};
use crate::output::{Output, Style};
use crate::render::ci;
use crate::render::ci::markdown::{code_block, escape};
use crate::render::text::comparison::harms::too_few_seeds_note;
use crate::render::text::comparison::rows::ComparisonRow;
use crate::render::text::comparison::variants::{
    HEADS, best, caption, caveats, conclusion, discarded, instructions, notes, recipes, rows, title,
};
use crate::render::text::recipe;
use crate::render::text::summary::{paragraph, warnings};

/// Returns the text for a terminal. `warnings` has a list for each scenario.
pub fn terminal(
    out: &Output,
    report: &CompareReport,
    variants: &VariantComparison,
    warnings: &[Vec<String>],
) -> String {
    let harms = report.tables.first();
    let rows = rows(variants);
    let table = text_table(out, "", &HEADS, &rows);
    if out.quiet() {
        return table;
    }

    let mut text = format!("{}\n", out.paint(Style::Bold, &title(report)));
    if let Some(conclusion) = conclusion(variants) {
        text += &paragraph(&conclusion, "");
    }
    if let Some(harms) = harms {
        text += &harm_table::terminal(out, harms);
    }
    if harms.is_none() || out.verbose() {
        text += &format!("\n{table}\n{}", paragraph(&caption(report), ""));
    }

    // The first row is the baseline, with which the notes compare each other row.
    for (index, row) in rows.iter().enumerate().skip(1) {
        text += &format!("\n{}\n", out.paint(Style::Bold, &row.label));
        for note in notes(variants, harms, index, out.verbose()) {
            text += &paragraph(&note, "  ");
        }
    }
    if let Some(note) = harms.and_then(too_few_seeds_note) {
        text += &format!("\n{}", paragraph(note, ""));
    }
    for sentence in discarded(variants) {
        text += &format!("\n{}", paragraph(&sentence, ""));
    }

    if let Some((label, change)) = best(variants) {
        text += &format!(
            "\n{}\n",
            out.paint(Style::Bold, &format!("To apply \"{label}\""))
        );
        for (sentence, lines) in instructions(report, change) {
            text += &format!("  {sentence}\n");
            text.extend(lines.iter().map(|line| format!("    {line}\n")));
        }
    }
    text += &recipe::text(out, recipes(variants));

    let caveats = caveats(report, variants);
    let warnings = warnings.iter().flatten().unique();
    let all = caveats
        .iter()
        .chain(warnings.filter(|warning| !caveats.contains(warning)));
    text.extend(all.map(|warning| format!("\n{}", warnings::text(out, warning))));
    text
}

/// Returns the table of figures in Markdown.
pub fn markdown_figures(variants: &VariantComparison) -> String {
    let escaped = |row: ComparisonRow| ComparisonRow {
        label: escape(&row.label),
        ..row
    };
    let rows: Vec<ComparisonRow> = rows(variants).into_iter().map(escaped).collect();
    markdown_table("", &HEADS, &rows)
}

pub fn markdown(report: &CompareReport, variants: &VariantComparison) -> String {
    let harms = report.tables.first();
    let sentence = |text: String| format!("\n{}\n", escape(&text));
    let mut text = format!("## {}\n", escape(&title(report)));
    if let Some(harms) = harms {
        text += &format!("\n{}", harm_table::markdown(harms));
    }
    text.extend(conclusion(variants).map(sentence));
    text.extend(caveats(report, variants).into_iter().map(sentence));
    text += &format!("\n{}", markdown_figures(variants));
    text += &sentence(caption(report));
    for (index, row) in rows(variants).iter().enumerate().skip(1) {
        text += &format!("\n### {}\n", escape(&row.label));
        text.extend(
            notes(variants, harms, index, false)
                .into_iter()
                .map(sentence),
        );
    }
    text.extend(discarded(variants).into_iter().map(sentence));
    if let Some((label, change)) = best(variants) {
        text += &format!("\n### To apply \"{}\"\n", escape(label));
        for (words, lines) in instructions(report, change) {
            text += &sentence(words);
            if !lines.is_empty() {
                text += &format!("\n{}", code_block(&lines));
            }
        }
    }
    text + &ci::trial::recipes(recipes(variants))
}

/// Returns one CSV line for each statistic. Times are in nanoseconds.
pub fn csv(variants: &VariantComparison) -> String {
    let mut text = "variant,figure,statistic,value\n".to_owned();
    for row in &variants.rows {
        for (name, figure) in &row.figures {
            let mut values = vec![
                ("mean", figure.mean),
                ("mean low", figure.low),
                ("mean high", figure.high),
            ];
            if let Some(difference) = figure.against_first {
                values.extend([
                    ("difference", difference.mean),
                    ("difference low", difference.low),
                    ("difference high", difference.high),
                ]);
            }
            for (statistic, value) in values {
                text += &format!("{},{name},{statistic},{value}\n", csv_field(&row.label));
            }
        }
    }
    text
}
