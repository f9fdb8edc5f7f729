//! Fits a text report on one screen by leaving out its least important parts.

use textwrap::core::display_width;

use rebound_engine::CompactSort;

use crate::render::text::format::wrap_to;
use crate::render::text::width;

/// The width for which the height of a report is calculated.
const COLUMNS: usize = 80;

/// Wraps prose to 80 columns, or to the terminal if that is narrower.
pub fn paragraph(text: &str, indent: &str) -> String {
    wrap_to(text, indent, width::text().min(COLUMNS))
}

/// The parts of a report, in the order in which they are printed.
#[derive(Default)]
pub struct OneScreenReport {
    /// An optional part has a rank. Parts with a low rank get room first.
    parts: Vec<(Option<u8>, String)>,
}

impl OneScreenReport {
    /// Adds a part that is always printed.
    pub fn required(&mut self, text: impl Into<String>) {
        self.parts.push((None, text.into()));
    }

    /// Adds a part that is printed if it fits.
    pub fn optional(&mut self, rank: u8, text: impl Into<String>) {
        self.parts.push((Some(rank), text.into()));
    }

    /// Returns the required parts, and as many optional ones as fit into `lines` lines.
    pub fn fit(self, lines: usize) -> String {
        let mut by_rank: Vec<usize> = (0..self.parts.len()).collect();
        by_rank.compact_sort_by_key(|index| self.parts[*index].0);
        let mut kept = vec![false; self.parts.len()];
        let mut used = 0;
        for index in by_rank {
            let (rank, text) = &self.parts[index];
            let height = height_in_lines(text);
            if rank.is_none() || used + height <= lines {
                kept[index] = true;
                used += height;
            }
        }
        let parts = self.parts.into_iter().zip(kept);
        parts
            .filter_map(|((_, text), kept)| kept.then_some(text))
            .collect()
    }
}

/// Returns the lines that `text` takes on a terminal of 80 columns.
fn height_in_lines(text: &str) -> usize {
    text.lines()
        .map(|line| display_width(line).div_ceil(COLUMNS).max(1))
        .sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn optional_parts_get_room_by_rank_and_keep_their_order() {
        let mut layout = OneScreenReport::default();
        layout.optional(2, "c\n");
        layout.optional(1, "too\nlong\nto\nfit\n");
        layout.optional(0, "a\n");
        layout.optional(3, "no room left\n");
        layout.required(format!("{}\n", "x".repeat(81)));
        assert_eq!(layout.fit(4), format!("c\na\n{}\n", "x".repeat(81)));
    }
}
