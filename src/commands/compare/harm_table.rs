//! Renders a comparison's table of harms for a terminal and in Markdown.

use std::iter::once;
use std::ops::Range;

use itertools::Itertools;
use rebound_batch::compare::HarmTable;
use textwrap::core::display_width;

use crate::output::{Output, Style};
use crate::render::ci::markdown;
use crate::render::text::comparison::harms::{HarmGrid, HarmLine, HarmTone, stale_read_note};
use crate::render::text::own_versions;
use crate::render::text::summary::paragraph;
use crate::render::text::table::TextAlign;
use crate::render::text::width;

/// The spaces before each column.
const GAP: usize = 2;

/// Returns the table with its caption and its note.
pub fn terminal(out: &Output, table: &HarmTable) -> String {
    let grid = HarmGrid::new(table);
    let layout = HarmTableLayout::new(&grid, width::text());
    let blocks = layout.blocks.iter();
    let mut text = blocks
        .map(|columns| render_block(out, &grid, &layout, columns))
        .join("\n");

    text += &format!("\n{}", paragraph(&grid.caption, ""));
    if let Some(note) = stale_read_note(table) {
        text += &paragraph(&note, "");
    }
    if let Some(own) = &table.own_versions {
        text += &format!("\n{}", own_versions::text(own));
    }
    text
}

/// The arrangement of a table within the terminal's width.
struct HarmTableLayout {
    /// The width of the labels' column, or `None` if each label has a line of its own.
    label_width: Option<usize>,
    widths: Vec<usize>,
    /// The columns of each block. A table that is too wide continues in a block below.
    blocks: Vec<Range<usize>>,
}

impl HarmTableLayout {
    fn new(grid: &HarmGrid, max_width: usize) -> HarmTableLayout {
        let column_width = |index: usize| {
            let cells = grid.rows.iter().flat_map(|row| &row.cells[index]);
            let lines = cells
                .map(|line| &line.text)
                .chain(&grid.columns[index].head);
            lines.map(|line| display_width(line)).max().unwrap_or(0)
        };
        let widths: Vec<usize> = (0..grid.columns.len()).map(column_width).collect();
        let labels = grid.rows.iter().map(|row| display_width(&row.choice));
        let label_width = labels.max().unwrap_or(0);

        // The labels give up their column only if the table then stays in one piece.
        let beside = split(&widths, max_width.saturating_sub(GAP + label_width));
        let below = split(&widths, max_width.saturating_sub(GAP));
        let saves_split = beside.len() > 1 && below.len() == 1;
        let keeps_column = !saves_split && label_width <= max_width / 2;
        HarmTableLayout {
            label_width: keeps_column.then_some(label_width),
            widths,
            blocks: if keeps_column { beside } else { below },
        }
    }
}

/// Divides columns into blocks of at most `room`. A block has at least one column.
fn split(widths: &[usize], room: usize) -> Vec<Range<usize>> {
    let mut blocks = Vec::new();
    let mut start = 0;
    let mut used = 0;
    for (index, width) in widths.iter().enumerate() {
        if index > start && used + GAP + width > room {
            blocks.push(start..index);
            start = index;
            used = 0;
        }
        used += GAP + width;
    }
    blocks.push(start..widths.len());
    blocks
}

fn render_block(
    out: &Output,
    grid: &HarmGrid,
    layout: &HarmTableLayout,
    columns: &Range<usize>,
) -> String {
    let gap = " ".repeat(GAP);
    let render_line = |label: &str, cell: &dyn Fn(usize) -> String| {
        let mut line = gap.clone();
        if let Some(width) = layout.label_width {
            line += &TextAlign::Left.pad(label, width);
        }
        for index in columns.clone() {
            let align = grid.columns[index].align;
            line += &gap;
            line += &align.pad(&cell(index), layout.widths[index]);
        }
        line.trim_end().to_owned()
    };

    // A head of one line stands on the lowest line, next to its cells.
    let mut lines = Vec::new();
    let heads = grid.columns[columns.clone()].iter();
    let height = heads.map(|column| column.head.len()).max().unwrap_or(0);
    for from_bottom in (0..height).rev() {
        let head = |index: usize| {
            let line = grid.columns[index].head.iter().nth_back(from_bottom);
            line.cloned().unwrap_or_default()
        };
        lines.push(out.paint(Style::Bold, &render_line("", &head)));
    }

    let mut case = "";
    for row in &grid.rows {
        if row.case != case {
            case = &row.case;
            lines.push(out.paint(Style::Bold, case));
        }
        if layout.label_width.is_none() {
            lines.push(format!("{gap}{}", row.choice));
        }
        let cells = row.cells[columns.clone()].iter();
        let height = cells.map(Vec::len).max().unwrap_or(0);
        for number in 0..height.max(1) {
            let label = if number == 0 { &*row.choice } else { "" };
            let cell = |index: usize| {
                let line = row.cells[index].get(number);
                line.map_or_else(String::new, |line| paint(out, line))
            };
            lines.push(render_line(label, &cell));
        }
    }
    lines.join("\n") + "\n"
}

fn paint(out: &Output, line: &HarmLine) -> String {
    match line.tone {
        HarmTone::Harm => out.paint(Style::Bad, &line.text),
        HarmTone::Wait => line.text.clone(),
        HarmTone::Absent => out.paint(Style::Faint, &line.text),
    }
}

/// Returns the table with its caption and its note, in Markdown.
pub fn markdown(table: &HarmTable) -> String {
    let grid = HarmGrid::new(table);
    let heads = grid.columns.iter();
    let heads: Vec<String> = heads
        .map(|column| markdown::escape(&column.head.join(" ")))
        .collect();
    let heads: Vec<&str> = once("").chain(heads.iter().map(String::as_str)).collect();

    let cell = |lines: &Vec<HarmLine>| {
        let mut lines = lines.iter().map(|line| markdown::escape(&line.text));
        lines.join("<br>")
    };
    let rows = grid.rows.iter().map(|row| {
        let label = markdown::escape(&row.label);
        once(label).chain(row.cells.iter().map(cell)).collect()
    });
    let rows: Vec<Vec<String>> = rows.collect();

    let mut text = markdown::table(&heads, &rows);
    for sentence in once(grid.caption).chain(stale_read_note(table)) {
        text += &format!("\n{}\n", markdown::prose(&sentence));
    }

    if let Some(own) = &table.own_versions {
        text += &format!("\n{}\n", markdown::prose(&own.describe()));
        for (heading, command) in own.commands() {
            let block = markdown::code_block(&[command.to_owned()]);
            text += &format!("\n{heading}\n\n{block}");
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_column_is_in_one_block_even_if_it_is_too_wide() {
        assert_eq!(split(&[8, 8, 30, 8], 20), [0..2, 2..3, 3..4]);
        assert_eq!(split(&[30, 8], 20), [0..1, 1..2]);
    }
}
