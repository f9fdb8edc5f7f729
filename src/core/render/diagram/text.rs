//! Renderer of diagrams as terminal text.

use rebound_view::diagram::{
    Arrow, ArrowOutcome, ArrowStyle, DiagramLifeline, DiagramRow, DiagramRowContent,
    FoldedDiagramRows, HostStatus, Note, NoteStyle, SequenceDiagram,
};

use super::layout::{arrow_label, centre, delay, wrap_label};
use super::{DiagramOptions, omitted_rows_note};
use crate::exit::Failure;
use crate::output::{Output, Style};
use crate::render::text::width;

/// The width used when the output is not a terminal.
const DEFAULT_WIDTH: usize = 80;

/// The minimum and maximum distance between two lifelines, in characters.
const GAP: (usize, usize) = (8, 34);

/// A diagram with this many rows repeats the column names at the bottom.
const REPEAT_HEADER_ROWS: usize = 20;

/// The characters for lifelines and arrows.
struct DiagramGlyphs {
    primary: char,
    lifeline: char,
    stopped: char,
    shaft: char,
    reply: char,
    bounce: char,
    fold: char,
    right: char,
    left: char,
    lost: char,
    dot: char,
}

const UNICODE: DiagramGlyphs = DiagramGlyphs {
    primary: '┃',
    lifeline: '│',
    stopped: '╎',
    shaft: '─',
    reply: '╌',
    bounce: '═',
    fold: '┈',
    right: '▶',
    left: '◀',
    lost: '✕',
    dot: '●',
};

const ASCII: DiagramGlyphs = DiagramGlyphs {
    primary: '#',
    lifeline: '|',
    stopped: '!',
    shaft: '-',
    reply: '-',
    bounce: '=',
    fold: '.',
    right: '>',
    left: '<',
    lost: 'x',
    dot: '*',
};

/// Renders the diagram within the width of `options`, or else of the terminal.
///
/// # Errors
/// Fails if the columns do not fit. The message names the width needed.
pub fn render(
    diagram: &SequenceDiagram,
    options: &DiagramOptions,
    out: &Output,
) -> Result<String, Failure> {
    let width = available_width(options);
    if diagram.rows.is_empty() {
        return Ok(format!("{}\n\nnothing to draw\n", diagram.title));
    }

    let ascii = options.ascii;
    let layout = TextDiagramLayout::new(diagram, width, ascii)?;
    let mut text = String::new();
    for line in wrap_label(&to_charset(&diagram.title, ascii), width) {
        text.push_str(&out.paint(Style::Bold, &line));
        text.push('\n');
    }
    text.push('\n');
    text.push_str(&layout.render_heading(diagram, 0, out));

    for (place, row) in diagram.rows.iter().enumerate() {
        let mut lines = layout.render_row(diagram, place, row);
        let is_new_time = place == 0 || diagram.rows[place - 1].at != row.at;
        if is_new_time && let Some(first) = lines.first_mut() {
            let time = row.at;
            first.write(
                0,
                &format!("{time:>width$}", width = layout.gutter - 2),
                Some(Style::Faint),
            );
        }
        for line in lines {
            text.push_str(&line.print(out));
        }
    }

    if diagram.rows.len() >= REPEAT_HEADER_ROWS {
        text.push_str(&layout.render_heading(diagram, diagram.rows.len() - 1, out));
    }
    if let Some(words) = omitted_rows_note(diagram) {
        for line in wrap_label(&format!("({words})"), width) {
            text.push_str(&line);
            text.push('\n');
        }
    }
    text.push_str(&render_legend(diagram, &layout, out));
    Ok(text)
}

/// Replaces non-ASCII characters if `ascii` is set.
fn to_charset(text: &str, ascii: bool) -> String {
    if !ascii {
        return text.to_owned();
    }
    let convert = |c: char| match c {
        '…' => "...".to_owned(),
        c if c.is_ascii() => c.to_string(),
        _ => "?".to_owned(),
    };
    text.chars().map(convert).collect()
}

/// One line of styled character cells.
struct StyledCellLine {
    cells: Vec<(char, Option<Style>)>,
}

impl StyledCellLine {
    /// Writes `text` from cell `at` on, truncating it at the end of the line.
    fn write(&mut self, at: usize, text: &str, style: Option<Style>) {
        for (cell, c) in self.cells.iter_mut().skip(at).zip(text.chars()) {
            *cell = (c, style);
        }
    }

    fn print(&self, out: &Output) -> String {
        let used = self.cells.iter().rposition(|(c, _)| *c != ' ');
        let used = used.map_or(0, |last| last + 1);
        let mut text = String::new();
        for run in self.cells[..used].chunk_by(|a, b| a.1 == b.1) {
            let piece: String = run.iter().map(|(c, _)| c).collect();
            match run[0].1 {
                Some(style) if !piece.trim().is_empty() => text.push_str(&out.paint(style, &piece)),
                Some(_) | None => text.push_str(&piece),
            }
        }
        text + "\n"
    }
}

fn available_width(options: &DiagramOptions) -> usize {
    let given = options.width.map(usize::from);
    given.or_else(width::terminal).unwrap_or(DEFAULT_WIDTH)
}

/// Returns the number of nodes that fit beside the times, a client and the column of other nodes,
/// if names have `name_width` characters.
pub fn max_nodes(options: &DiagramOptions, name_width: usize) -> usize {
    const TIMES: usize = 13;
    let columns = available_width(options).saturating_sub(TIMES) / (name_width + 3).max(GAP.0);
    columns.saturating_sub(2).max(2)
}

/// The horizontal positions of the columns.
struct TextDiagramLayout {
    width: usize,
    /// The width of the time gutter.
    gutter: usize,
    /// The position of each lifeline.
    at: Vec<usize>,
    glyphs: DiagramGlyphs,
    ascii: bool,
}

impl TextDiagramLayout {
    /// Places the lifelines as closely as their headings allow, and then spreads them over `width`.
    fn new(
        diagram: &SequenceDiagram,
        width: usize,
        ascii: bool,
    ) -> Result<TextDiagramLayout, Failure> {
        let times = diagram.rows.iter().map(|row| row.at.to_string().len());
        let gutter = times.max().unwrap_or(0) + 2;

        // A heading is centred on its lifeline, so half of it extends to each side.
        let half_width = |column: &DiagramLifeline| {
            let roles = column.lives.iter().filter_map(|(_, life)| life.name());
            let roles = roles.map(|role| role.chars().count()).max().unwrap_or(0);
            column.name.chars().count().max(roles).div_ceil(2)
        };
        let halves: Vec<_> = diagram.columns.iter().map(half_width).collect();
        let least_gap = |pair: &[usize]| (pair[0] + pair[1] + 2).max(GAP.0);
        let mut gaps: Vec<_> = halves.windows(2).map(least_gap).collect();

        let first = halves.first().copied().unwrap_or(0);
        let last = halves.last().copied().unwrap_or(0);
        let need = gutter + first + gaps.iter().sum::<usize>() + last + 1;
        // Notes need room next to their lifeline.
        let need = need.max(gutter + 24);
        if need > width {
            let columns = diagram.columns.iter().map(|column| column.name.as_str());
            return Err(Failure::usage(format!(
                "the diagram needs {need} columns and has {width}: it shows {}; select fewer \
                 with --client, --node and --kind, or allow more with --width {need}",
                columns.collect::<Vec<_>>().join(", ")
            )));
        }

        let mut spare = width - need;
        // Widen the narrowest gap first, so that every arrow has room for its label.
        while spare > 0 {
            let Some(gap) = gaps.iter_mut().filter(|gap| **gap < GAP.1).min() else {
                break;
            };
            *gap += 1;
            spare -= 1;
        }

        let mut at = vec![gutter + first];
        for gap in gaps {
            at.push(at[at.len() - 1] + gap);
        }
        Ok(TextDiagramLayout {
            width,
            gutter,
            at,
            glyphs: if ascii { ASCII } else { UNICODE },
            ascii,
        })
    }

    /// Renders the column names and each node's status at `row`.
    fn render_heading(&self, diagram: &SequenceDiagram, row: usize, out: &Output) -> String {
        let mut names = self.empty_line();
        let mut roles = self.empty_line();
        for (column, at) in diagram.columns.iter().zip(&self.at) {
            let put = |line: &mut StyledCellLine, text: &str, style| {
                let text = to_charset(text, self.ascii);
                let begin = centre(*at, text.chars().count(), self.gutter - 1, self.width);
                line.write(begin, &text, Some(style));
            };
            put(&mut names, &column.name, Style::Bold);
            if let Some(role) = status_at(column, row).name() {
                put(&mut roles, role, Style::Faint);
            }
        }
        let names = names.print(out);
        let roles = roles.print(out);
        if roles.trim().is_empty() {
            names
        } else {
            names + &roles
        }
    }

    fn empty_line(&self) -> StyledCellLine {
        StyledCellLine {
            cells: vec![(' ', None); self.width],
        }
    }

    /// Returns a line with only the lifelines.
    fn lifelines_only(&self, diagram: &SequenceDiagram, row: usize) -> StyledCellLine {
        let mut line = self.empty_line();
        for (column, at) in diagram.columns.iter().zip(&self.at) {
            let (glyph, style) = match status_at(column, row) {
                HostStatus::Primary => (self.glyphs.primary, None),
                HostStatus::Client | HostStatus::Sentinel | HostStatus::Replica => {
                    (self.glyphs.lifeline, Some(Style::Faint))
                }
                HostStatus::Stopped => (self.glyphs.stopped, Some(Style::Warning)),
                HostStatus::Down => (' ', None),
            };
            line.cells[*at] = (glyph, style);
        }
        line
    }

    fn render_row(
        &self,
        diagram: &SequenceDiagram,
        place: usize,
        row: &DiagramRow,
    ) -> Vec<StyledCellLine> {
        let blank = || self.lifelines_only(diagram, place);
        match &row.what {
            DiagramRowContent::Note(note) => self.render_note(note, &blank),
            DiagramRowContent::Fold(fold) => self.render_fold(fold, &blank),
            DiagramRowContent::Arrow(arrow) => {
                let arrow = &diagram.arrows[*arrow];
                let part = match arrow.fate {
                    ArrowOutcome::Arrived(_) => ArrowPart::Whole,
                    ArrowOutcome::Lost => ArrowPart::Broken,
                    ArrowOutcome::UnderWay => ArrowPart::Beginning,
                };
                self.render_arrow(arrow, &arrow_label(arrow), part, &blank)
            }
            DiagramRowContent::Departs(arrow) => {
                let arrow = &diagram.arrows[*arrow];
                self.render_arrow(
                    arrow,
                    &format!("{} …", arrow.label),
                    ArrowPart::Beginning,
                    &blank,
                )
            }
            DiagramRowContent::Arrives(arrow) => {
                let arrow = &diagram.arrows[*arrow];
                let took = format!("… {}{}", arrow.label, delay(arrow, ""));
                self.render_arrow(arrow, &took, ArrowPart::End, &blank)
            }
        }
    }

    /// Renders a note beside its lifeline: to the right, unless it does not fit there and the left
    /// has more room. A note without a lifeline takes the whole width.
    fn render_note(&self, note: &Note, blank: &dyn Fn() -> StyledCellLine) -> Vec<StyledCellLine> {
        let style = Some(note_style(note.look));
        let label = to_charset(&note.label, self.ascii);
        let Some(column) = note.column else {
            let room = self.width - self.gutter;
            let each = wrap_label(&label, room).into_iter().map(|text| {
                let mut line = blank();
                line.write(self.gutter, &text, style);
                line
            });
            return each.collect();
        };

        let at = self.at[column];
        // Keep two characters from the lifeline, and one from the gutter.
        let right = self.width.saturating_sub(at + 2);
        let left = at.saturating_sub(self.gutter + 1);
        let length = label.chars().count();
        let to_the_right = length <= right || right >= left;
        let room = if to_the_right { right } else { left };

        let mut lines = Vec::new();
        for text in wrap_label(&label, room) {
            let mut line = blank();
            let length = text.chars().count();
            if to_the_right {
                line.write(at + 1, &format!(" {text} "), style);
            } else {
                line.write(at - 2 - length, &format!(" {text} "), style);
            }
            lines.push(line);
        }
        lines[0].write(at, &self.glyphs.dot.to_string(), style);
        lines
    }

    fn render_fold(
        &self,
        fold: &FoldedDiagramRows,
        blank: &dyn Fn() -> StyledCellLine,
    ) -> Vec<StyledCellLine> {
        let style = Some(if fold.bounces {
            Style::Bad
        } else {
            Style::Faint
        });
        let label = to_charset(&format!("{} until {}", fold.label, fold.until), self.ascii);
        let from = fold.columns.first().map_or(self.gutter, |c| self.at[*c]);
        let to = fold.columns.last().map_or(self.width, |c| self.at[*c]);
        let mut lines = Vec::new();
        for text in wrap_label(&label, self.width - self.gutter - 2) {
            let mut line = blank();
            for at in from + 1..to {
                line.cells[at] = (self.glyphs.fold, style);
            }
            let text = format!(" {text} ");
            let length = text.chars().count();
            let begin = centre(usize::midpoint(from, to), length, self.gutter, self.width);
            line.write(begin, &text, style);
            lines.push(line);
        }
        lines
    }

    /// Renders `part` of an arrow, with its label on the shaft or else on the lines above.
    fn render_arrow(
        &self,
        arrow: &Arrow,
        label: &str,
        part: ArrowPart,
        blank: &dyn Fn() -> StyledCellLine,
    ) -> Vec<StyledCellLine> {
        let style = arrow_style(arrow.look);
        let label = to_charset(label, self.ascii);

        let from = self.at[arrow.from];
        let to = self.at[arrow.to];
        let left = from.min(to);
        let right = from.max(to);
        let mut line = blank();
        let shaft = if arrow.look == ArrowStyle::Bounce {
            self.glyphs.bounce
        } else if arrow.look.answers() {
            self.glyphs.reply
        } else {
            self.glyphs.shaft
        };
        let span = right - left - 1;
        let third = span.div_ceil(3);
        // The drawn part of the shaft, in cells from the sender.
        let (begin, end) = match part {
            ArrowPart::Whole => (0, span),
            ArrowPart::Broken | ArrowPart::Beginning => (0, span - third),
            ArrowPart::End => (third, span),
        };

        let place = |step: usize| {
            if from < to {
                left + 1 + step
            } else {
                right - 1 - step
            }
        };
        for step in begin..end {
            line.cells[place(step)] = (shaft, style);
        }

        let head = if from < to {
            self.glyphs.right
        } else {
            self.glyphs.left
        };
        match part {
            ArrowPart::Whole | ArrowPart::End => line.cells[place(span - 1)] = (head, style),
            ArrowPart::Broken => line.cells[place(end - 1)] = (self.glyphs.lost, Some(Style::Bad)),
            ArrowPart::Beginning => {}
        }

        // The label is centred on the cells `low..high` of the drawn part.
        let first_cell = place(begin);
        let last_cell = place(end - 1);
        let low = first_cell.min(last_cell);
        let high = first_cell.max(last_cell) + 1;
        let text = format!(" {label} ");
        let length = text.chars().count();
        let middle = usize::midpoint(low, high);
        if length + 3 <= high - low {
            line.write(centre(middle, length, low, high), &text, style);
            return vec![line];
        }

        // The label does not fit on the shaft, so it goes above.
        let mut lines = Vec::new();
        for text in wrap_label(&label, self.width - self.gutter) {
            let mut above = blank();
            let length = text.chars().count();
            let begin = centre(middle, length, self.gutter, self.width);
            above.write(begin, &text, style);
            lines.push(above);
        }
        lines.push(line);
        lines
    }
}

/// The part of an arrow that a row shows.
#[derive(Copy, Clone, PartialEq, Eq)]
enum ArrowPart {
    Whole,
    Broken,
    Beginning,
    End,
}

/// Returns a column's status at `row`.
fn status_at(column: &DiagramLifeline, row: usize) -> HostStatus {
    let until = column.lives.iter().rev().find(|(from, _)| *from <= row);
    until
        .or(column.lives.first())
        .map_or(HostStatus::Client, |(_, life)| *life)
}

fn arrow_style(look: ArrowStyle) -> Option<Style> {
    match look {
        ArrowStyle::Request | ArrowStyle::Reply | ArrowStyle::Handshake => None,
        ArrowStyle::Error | ArrowStyle::Bounce => Some(Style::Bad),
        ArrowStyle::Redirect => Some(Style::Warning),
        ArrowStyle::Connect => Some(Style::Faint),
    }
}

fn note_style(look: NoteStyle) -> Style {
    match look {
        NoteStyle::State | NoteStyle::Operator => Style::Bold,
        NoteStyle::Fault | NoteStyle::Bad | NoteStyle::Finding => Style::Bad,
        NoteStyle::Healed | NoteStyle::Good => Style::Good,
        NoteStyle::Held => Style::Warning,
    }
}

/// Renders a legend of the glyphs that the diagram uses.
fn render_legend(diagram: &SequenceDiagram, layout: &TextDiagramLayout, out: &Output) -> String {
    let glyphs = &layout.glyphs;
    let mut entries = Vec::new();
    for (status, glyph) in [
        (HostStatus::Primary, glyphs.primary),
        (HostStatus::Replica, glyphs.lifeline),
        (HostStatus::Stopped, glyphs.stopped),
    ] {
        let mut lives = diagram.columns.iter().flat_map(|column| &column.lives);
        if lives.any(|(_, life)| *life == status) {
            entries.extend(status.name().map(|name| format!("{glyph} {name}")));
        }
    }
    let arrows = || diagram.arrows.iter();
    if arrows().any(|arrow| arrow.look == ArrowStyle::Bounce) {
        entries.push(format!("{0}{0} bounce", glyphs.bounce));
    }
    if arrows().any(|arrow| arrow.fate == ArrowOutcome::Lost) {
        entries.push(format!("{} lost", glyphs.lost));
    }
    let mut text = String::new();
    for line in wrap_label(&entries.join("   "), layout.width) {
        text.push('\n');
        text.push_str(&out.paint(Style::Faint, &line));
    }
    text + "\n"
}
