//! Fits a text report on one screen by leaving out its least important parts.

use itertools::Itertools;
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
    /// The index of the part that names the findings which are not printed.
    index_of_omitted: Option<usize>,
    /// The name of each further finding, and the index of its part if it has one.
    findings: Vec<(String, Option<usize>)>,
    /// A rank, and the further lines that the parts with a lower rank may use.
    allowance: (u8, usize),
}

impl OneScreenReport {
    /// Adds a part that is always printed.
    pub fn required(&mut self, text: impl Into<String>) {
        self.parts.push((None, text.into()));
    }

    /// Adds a part that is always printed, and that displaces only parts of `rank` or higher.
    pub fn required_in_place_of(&mut self, rank: u8, text: String) {
        self.allowance = (rank, height_in_lines(&text));
        self.required(text);
    }

    /// Adds a part that is printed if it fits.
    pub fn optional(&mut self, rank: u8, text: impl Into<String>) {
        self.parts.push((Some(rank), text.into()));
    }

    /// Adds findings, each with a name and perhaps a text. Each appears once: as its text if that
    /// fits, or else by name in a closing sentence.
    pub fn further_findings(
        &mut self,
        rank: u8,
        findings: impl Iterator<Item = (String, Option<String>)>,
    ) {
        for (name, text) in findings {
            self.findings
                .push((name, text.is_some().then_some(self.parts.len())));
            self.parts.extend(text.map(|text| (Some(rank), text)));
        }
        self.index_of_omitted = Some(self.parts.len());
        // This reserves room for all names.
        self.optional(0, self.name_omitted(|_| false));
    }

    fn name_omitted(&self, is_printed: impl Fn(usize) -> bool) -> String {
        let omitted = self
            .findings
            .iter()
            .filter(|(_, part)| !part.is_some_and(&is_printed));
        let names = omitted.map(|(name, _)| name).join(", ");
        if names.is_empty() {
            return names;
        }
        format!("\n{}", paragraph(&format!("Also found: {names}."), ""))
    }

    /// Returns the required parts, and as many optional ones as fit into `lines` lines.
    pub fn fit(mut self, lines: usize) -> String {
        let mut by_rank: Vec<usize> = (0..self.parts.len()).collect();
        by_rank.compact_sort_by_key(|index| self.parts[*index].0);
        let mut kept = vec![false; self.parts.len()];
        let mut used = 0;
        for index in by_rank {
            let (rank, text) = &self.parts[index];
            let height = height_in_lines(text);
            let (displaced_rank, further_lines) = self.allowance;
            let limit = if *rank < Some(displaced_rank) {
                lines.saturating_add(further_lines)
            } else {
                lines
            };

            if rank.is_none() || used + height <= limit {
                kept[index] = true;
                used += height;
            }
        }
        if let Some(index) = self.index_of_omitted {
            self.parts[index].1 = self.name_omitted(|part| kept[part]);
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
    fn a_further_finding_is_either_printed_or_named() {
        for (lines, expected) in [(4, "A\nB\n"), (3, "A\n\nAlso found: b.\n")] {
            let mut layout = OneScreenReport::default();
            let findings =
                ["a", "b"].map(|name| (name.to_owned(), Some(name.to_uppercase() + "\n")));
            layout.further_findings(1, findings.into_iter());
            assert_eq!(layout.fit(lines), expected);
        }
    }

    #[test]
    fn a_part_in_place_of_a_rank_leaves_the_room_of_lower_ranks() {
        let mut layout = OneScreenReport::default();
        layout.required_in_place_of(2, "fix\nfix\n".to_owned());
        layout.optional(1, "warning\n");
        layout.optional(2, "figures\n");
        assert_eq!(layout.fit(2), "fix\nfix\nwarning\n");
    }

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
