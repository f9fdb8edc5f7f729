//! Fits a text report on one screen by leaving out its least important parts.

use std::ops::Range;

use textwrap::core::display_width;

use rebound_engine::CompactSort;

use crate::output::ReportView;
use crate::render::document::{self, Document, gap};

/// The width for which the height of a report is calculated.
const COLUMNS: usize = 80;

/// The most lines of a report without `--verbose`.
const MAX_LINES: usize = 40;

/// The lines up to which a flagged run gets the parts that explain none of its harm.
const FLAGGED_RUN_LINES: usize = 30;

/// The most entries of the sentence that names further findings.
const MAX_NAMED: usize = 4;

/// The kinds of optional part, in the order in which they get room.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PartRank {
    /// A warning, or a harm that the reader must not miss.
    Warning,
    NextCommand,
    /// The background of the main finding, and the table of a sweep's findings.
    MainDetail,
    Outage,
    /// A program's output, and the worst seeds of a sweep.
    Evidence,
    Chart,
    /// An outage that is too short to be a harm.
    BriefOutage,
    Figures,
    FurtherFinding,
    Remark,
}

struct ReportPart {
    /// `None` if the part is required.
    rank: Option<PartRank>,
    /// Its forms, the longest first. The last is printed if no other fits.
    forms: Vec<Document>,
}

/// The parts of a report, in the order in which they are printed.
#[derive(Default)]
pub struct OneScreenReport {
    parts: Vec<ReportPart>,
    /// The index of the part that names the findings which are not printed.
    index_of_omitted: Option<usize>,
    /// The name of each further finding, and the index of its part if it has one.
    findings: Vec<(String, Option<usize>)>,
    /// The indices of the parts that take no room from the others.
    uncounted: Vec<usize>,
    /// The parts of a paragraph that may be left out as a whole. The first is its blank line.
    paragraph: Option<Range<usize>>,
    /// A lower limit of lines for the parts from [`PartRank::Chart`] on.
    lines_with_extras: Option<usize>,
}

impl OneScreenReport {
    /// Adds a part that is always printed.
    pub fn required(&mut self, text: impl Into<Document>) {
        self.parts.push(ReportPart {
            rank: None,
            forms: vec![text.into()],
        });
    }

    /// Adds a part that is always printed, and by which the report may exceed its limit.
    pub fn beyond_screen(&mut self, text: Document) {
        self.uncounted.push(self.parts.len());
        self.required(text);
    }

    /// Lets `add` add parts after a blank line, which is left out if they all are.
    pub fn optional_paragraph(&mut self, add: impl FnOnce(&mut Self)) {
        let start = self.parts.len();
        self.required(gap());
        add(self);
        self.paragraph = Some(start..self.parts.len());
    }

    /// Gives less room to the chart, the figures and the remarks, so that they bury no finding.
    pub fn limit_extras(&mut self) {
        self.lines_with_extras = Some(FLAGGED_RUN_LINES);
    }

    /// Adds a part that is printed if it fits.
    pub fn optional(&mut self, rank: PartRank, text: impl Into<Document>) {
        self.shortenable(rank, text.into(), Document::default());
    }

    /// Adds a part that is printed in `full` if that fits, and otherwise in `brief`.
    pub fn shortenable(&mut self, rank: PartRank, full: Document, brief: Document) {
        self.first_fitting(rank, vec![full, brief]);
    }

    /// Adds a part that is printed in the first of its `forms` that fits, or else in the last.
    pub fn first_fitting(&mut self, rank: PartRank, forms: Vec<Document>) {
        self.parts.push(ReportPart {
            rank: Some(rank),
            forms,
        });
    }

    /// Adds findings, each with a name and perhaps a text. Each appears once: as its text if that
    /// fits, or else by name in a closing sentence.
    pub fn further_findings(
        &mut self,
        findings: impl Iterator<Item = (String, Option<(PartRank, Document)>)>,
    ) {
        for (name, explanation) in findings {
            let index = explanation.is_some().then_some(self.parts.len());
            self.findings.push((name, index));
            if let Some((rank, text)) = explanation {
                self.optional(rank, text);
            }
        }

        // This reserves room for all names.
        self.index_of_omitted = Some(self.parts.len());
        self.required(self.name_omitted(|_| false));
    }

    fn name_omitted(&self, is_printed: impl Fn(usize) -> bool) -> Document {
        let omitted = self
            .findings
            .iter()
            .filter(|(_, part)| !part.is_some_and(&is_printed));
        let mut names: Vec<String> = omitted.map(|(name, _)| name.clone()).collect();
        if names.is_empty() {
            return Document::default();
        }
        if names.len() > MAX_NAMED {
            let more = names.split_off(MAX_NAMED - 1).len();
            names.push(format!("and {more} more"));
        }

        let names = names.join(", ");
        gap() + document::paragraph(format!("Also found: {names}."))
    }

    /// Returns all parts if `view` is verbose, and otherwise those that fit on one screen.
    pub fn render(self, view: ReportView) -> Document {
        if view.is_verbose {
            self.whole()
        } else {
            self.fit(MAX_LINES, COLUMNS)
        }
    }

    /// Returns the longest form of every part.
    pub fn whole(self) -> Document {
        self.fit(usize::MAX, COLUMNS)
    }

    /// Returns the required parts, and as many optional ones as fit into a terminal of this size.
    pub fn fit(mut self, lines: usize, columns: usize) -> Document {
        let mut by_rank: Vec<usize> = (0..self.parts.len()).collect();
        by_rank.compact_sort_by_key(|index| self.parts[*index].rank);

        let mut chosen: Vec<usize> = self.parts.iter().map(|part| part.forms.len() - 1).collect();
        let height =
            |index: usize, form: usize| height_in_lines(&self.parts[index].forms[form], columns);
        let mut used: usize = (0..chosen.len())
            .filter(|index| !self.uncounted.contains(index))
            .map(|index| height(index, chosen[index]))
            .sum();

        for index in by_rank {
            let Some(rank) = self.parts[index].rank else {
                continue;
            };
            let limit = match self.lines_with_extras {
                Some(lower) if rank >= PartRank::Chart => lower,
                Some(_) | None => lines,
            };

            let others = used - height(index, chosen[index]);
            let fits = |form: &usize| others + height(index, *form) <= limit.max(used);
            if let Some(form) = (0..chosen[index]).find(fits) {
                chosen[index] = form;
                used = others + height(index, form);
            }
        }

        if let Some(index) = self.index_of_omitted {
            self.parts[index].forms[0] = self.name_omitted(|part| chosen[part] == 0);
        }
        if let Some(paragraph) = self.paragraph {
            let mut content = paragraph.clone().skip(1);
            if content.all(|index| self.parts[index].forms[chosen[index]].is_empty()) {
                self.parts[paragraph.start].forms[0] = Document::default();
            }
        }
        let parts = self.parts.iter().zip(chosen);
        parts.map(|(part, form)| part.forms[form].clone()).collect()
    }
}

/// Returns the lines that `part` takes on a terminal.
fn height_in_lines(part: &Document, columns: usize) -> usize {
    part.text(ReportView::SUMMARY)
        .lines()
        .map(|line| display_width(line).div_ceil(columns).max(1))
        .sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_further_finding_is_either_printed_or_named() {
        for (lines, expected) in [(4, "A\nB\n"), (3, "A\n\nAlso found: b.\n")] {
            let mut layout = OneScreenReport::default();
            let findings = ["a", "b"].map(|name| {
                let text = document::line(name.to_uppercase());
                (name.to_owned(), Some((PartRank::FurtherFinding, text)))
            });
            layout.further_findings(findings.into_iter());
            assert_eq!(
                layout.fit(lines, COLUMNS).text(ReportView::SUMMARY),
                expected
            );
        }
    }

    #[test]
    fn a_part_is_shortened_to_leave_room_for_a_warning() {
        for (lines, expected) in [(3, "long\ntext\nwarning\n"), (2, "brief\nwarning\n")] {
            let mut layout = OneScreenReport::default();
            layout.shortenable(
                PartRank::Outage,
                document::lines("long\ntext\n"),
                document::lines("brief\n"),
            );
            layout.optional(PartRank::Warning, document::lines("warning\n"));
            assert_eq!(
                layout.fit(lines, COLUMNS).text(ReportView::SUMMARY),
                expected
            );
        }
    }

    #[test]
    fn a_part_beyond_the_screen_takes_no_room_from_others() {
        let mut layout = OneScreenReport::default();
        layout.beyond_screen(document::lines("a\nb\n"));
        layout.optional(PartRank::Remark, document::line("c"));
        assert_eq!(
            layout.fit(1, COLUMNS).text(ReportView::SUMMARY),
            "a\nb\nc\n"
        );
    }

    #[test]
    fn optional_parts_get_room_by_rank_and_keep_their_order() {
        let mut layout = OneScreenReport::default();
        layout.optional(PartRank::Figures, document::lines("c\n"));
        layout.optional(PartRank::Outage, document::lines("too\nlong\nto\nfit\n"));
        layout.optional(PartRank::Warning, document::lines("a\n"));
        layout.optional(PartRank::Remark, document::lines("no room left\n"));
        layout.required(document::line("x".repeat(81)));
        assert_eq!(
            layout.fit(4, COLUMNS).text(ReportView::SUMMARY),
            format!("c\na\n{}\n", "x".repeat(81))
        );
    }
}
