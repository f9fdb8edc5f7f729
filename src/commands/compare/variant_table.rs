//! Renders a comparison of scenario variants for a terminal, in Markdown and as CSV.

use itertools::Itertools;
use rebound_batch::compare::{CompareReport, VariantComparison};

use super::harm_table;
use super::table::{csv_field, markdown_table, text_table};
use crate::output::{Output, Style};
use crate::render::ci;
use crate::render::ci::markdown::{self, code_block, escape};
use crate::render::text::comparison::conclusion::next_command;
use crate::render::text::comparison::harms::too_few_seeds_note;
use crate::render::text::comparison::rows::ComparisonRow;
use crate::render::text::comparison::standings::Standings;
use crate::render::text::comparison::variants::{
    HEADS, best, caption, caveats, conclusion, details, discarded, instructions, recipes, rows,
    title,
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
    let table = text_table(out, "", &HEADS, &rows(variants));
    if out.quiet() {
        return table;
    }

    let mut text = format!("{}\n", out.paint(Style::Bold, &title(report)));
    if let Some(conclusion) = conclusion(variants) {
        text += &paragraph(&conclusion, "");
    }
    let standings = Standings::of(report);
    if let Some(standings) = &standings {
        text += &standings_text(standings);
    }
    if let Some(harms) = harms {
        text += &harm_table::terminal(out, harms);
    }
    if harms.is_none() || out.verbose() {
        text += &format!("\n{table}\n{}", paragraph(&caption(report), ""));
    }

    let is_grid = standings.is_some_and(|standings| standings.cases.len() > 1);
    if is_grid && !out.verbose() {
        if let Some(command) = report.scenarios.iter().find_map(next_command) {
            text += &format!("\nNext:\n  {command}\n");
        }
        text +=
            "\n--verbose prints each row's differences, and the command that repeats its run.\n";
    } else {
        for row in details(report, variants, out.verbose()) {
            text += &format!("\n{}\n", out.paint(Style::Bold, &row.label));
            text.extend(row.notes.iter().map(|note| paragraph(note, "  ")));
            text.extend(row.command.map(|command| format!("  {command}\n")));
        }
        if let Some(note) = harms.and_then(too_few_seeds_note) {
            text += &format!("\n{}", paragraph(note, ""));
        }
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

fn standings_text(standings: &Standings) -> String {
    let mut text = paragraph(&standings.answer, "");
    for case in &standings.cases {
        if !case.name.is_empty() {
            text += &paragraph(&case.name, "");
        }
        for row in &case.unbeaten {
            // Cutting two spaces from the first line gives a hanging indent.
            text += &paragraph(row, "    ")[2..];
        }
    }
    text + "\n"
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
    if let Some(standings) = Standings::of(report) {
        text += &format!("\n{}\n", markdown::paragraph(&standings.answer));
        for case in standings.cases {
            if !case.name.is_empty() {
                text += &format!("\n**{}**\n", escape(&case.name));
            }
            text.push('\n');
            text.extend(
                case.unbeaten
                    .iter()
                    .map(|row| format!("- {}\n", escape(row))),
            );
        }
    }
    if let Some(harms) = harms {
        text += &format!("\n{}", harm_table::markdown(harms));
    }
    text.extend(conclusion(variants).map(sentence));
    text.extend(caveats(report, variants).into_iter().map(sentence));
    text += &format!("\n{}", markdown_figures(variants));
    text += &sentence(caption(report));
    for row in details(report, variants, false) {
        text += &format!("\n### {}\n", escape(&row.label));
        text.extend(row.notes.into_iter().map(sentence));
        if let Some(command) = row.command {
            text += &format!("\n{}", code_block(&[command]));
        }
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
pub fn csv(report: &CompareReport, variants: &VariantComparison) -> String {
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

    for row in report.tables.iter().flat_map(|table| &table.rows) {
        if let Some(standing) = &row.standing {
            let better = standing.beaten_by.len();
            text += &format!("{},beaten-by,count,{better}\n", csv_field(&row.label));
        }
    }
    text
}
