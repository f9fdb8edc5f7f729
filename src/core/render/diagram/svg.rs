//! Renderer of diagrams as self-contained SVG, which follows the reader's light or dark theme.

use maud::{Markup, PreEscaped, html};
use rebound_sim::scenario::escape;
use rebound_view::diagram::{
    Arrow, ArrowOutcome, ArrowStyle, DiagramLifeline, DiagramRowContent, FoldedDiagramRows,
    HostStatus, Note, SequenceDiagram,
};

use super::layout::{arrow_label, delay, wrap_label};
use super::omitted_rows_note;
use crate::render::text::format::count;

const STYLE: &str = include_str!("svg.css");

/// The width of a character at 14 px. Monospaced fonts are at least 0.6 em wide.
const CHAR_WIDTH: f64 = 8.5;

/// The width of the time gutter. This and the following lengths are in pixels.
const GUTTER: f64 = 92.0;
/// The minimum distance from the gutter to the first lifeline.
const MARGIN: f64 = 56.0;
/// The room for notes right of the last lifeline.
const RIGHT_MARGIN: f64 = 96.0;
/// The minimum distance between two lifelines.
const GAP: f64 = 178.0;
/// The minimum width of the image, so that notes fit.
const MIN_WIDTH: f64 = 520.0;
/// The height of a line of text.
const LINE_HEIGHT: f64 = 20.0;
/// The height of a row with an arrow.
const ARROW_HEIGHT: f64 = 34.0;
/// The vertical drop of an arrow within one row.
const SLANT: f64 = 7.0;

/// Renders the diagram as an SVG document.
pub fn render(diagram: &SequenceDiagram) -> String {
    let layout = SvgDiagramLayout::new(diagram);
    let mut svg = SvgWriter::default();
    layout.draw_lifelines(diagram, &mut svg);

    // Drawn first, so that the rows that they cross stay legible.
    for place in 0..diagram.rows.len() {
        layout.draw_long_arrow(diagram, place, &mut svg);
    }

    let mut previous_time = None;
    for (place, row) in diagram.rows.iter().enumerate() {
        let top = layout.tops[place];
        if previous_time != Some(row.at) {
            let y = top + LINE_HEIGHT - 5.0;
            svg.text("time", 8.0, y, &row.at.to_string());
        }
        previous_time = Some(row.at);

        match &row.what {
            DiagramRowContent::Arrow(arrow) => {
                layout.draw_arrow(&diagram.arrows[*arrow], top, &mut svg)
            }
            DiagramRowContent::Departs(arrow) => {
                let arrow = &diagram.arrows[*arrow];
                let label = format!("{} …", arrow.label);
                svg.group_with_tooltip(&format!("{} {}", arrow.sent, arrow.detail), |svg| {
                    layout.end_label(arrow, arrow.from, &label, top, svg);
                });
            }
            DiagramRowContent::Arrives(arrow) => {
                let arrow = &diagram.arrows[*arrow];
                let label = format!("… {}{}", arrow.label, delay(arrow, ""));
                svg.group_with_tooltip(&arrow.detail, |svg| {
                    layout.end_label(arrow, arrow.to, &label, top, svg);
                });
            }
            DiagramRowContent::Note(note) => layout.draw_note(note, top, &mut svg),
            DiagramRowContent::Fold(fold) => layout.draw_fold(fold, top, &mut svg),
        }
    }

    layout.draw_column_headers(diagram, &mut svg);
    layout.render_document(diagram, svg.0).into_string()
}

/// SVG elements, one per line.
#[derive(Default)]
struct SvgWriter(Markup);

/// Formats a coordinate with one decimal.
fn pixels(value: f64) -> String {
    format!("{value:.1}")
}

impl SvgWriter {
    fn add(&mut self, element: Markup) {
        self.0.0 += &(element.into_string() + "\n");
    }

    fn text(&mut self, class: &str, x: f64, y: f64, text: &str) {
        self.add(html! { text class=(class) x=(pixels(x)) y=(pixels(y)) { (escape(text)) } });
    }

    /// Adds a rectangle, given its left and top edges, its width and its height.
    fn rect(&mut self, class: &str, bounds: [f64; 4], radius: Option<u8>) {
        let [x, y, width, height] = bounds.map(pixels);
        self.add(
            html! { rect class=(class) x=(x) y=(y) width=(width) height=(height) rx=[radius] {} },
        );
    }

    /// Paints the background behind a text that starts at `x`, `y`.
    fn clear(&mut self, x: f64, y: f64, text: &str) {
        self.rect(
            "page",
            [x - 3.0, y - 13.0, text_width(text) + 6.0, 16.0],
            None,
        );
    }

    fn draw_line(&mut self, class: &str, from: (f64, f64), to: (f64, f64)) {
        let [x1, y1, x2, y2] = [from.0, from.1, to.0, to.1].map(pixels);
        self.add(html! { line class=(class) x1=(x1) y1=(y1) x2=(x2) y2=(y2) {} });
    }

    /// Wraps the elements that `render` adds in a group with a tooltip.
    fn group_with_tooltip(&mut self, text: &str, render: impl FnOnce(&mut SvgWriter)) {
        let mut group = SvgWriter::default();
        render(&mut group);
        self.add(html! { g { title { (escape(&text.replace('`', ""))) } "\n" (group.0) } });
    }
}

/// The positions of columns and rows, in pixels.
struct SvgDiagramLayout {
    width: f64,
    /// The y coordinate at which the lifelines start.
    top: f64,
    bottom: f64,
    at: Vec<f64>,
    /// The y coordinate of each row.
    tops: Vec<f64>,
    title: Vec<String>,
}

impl SvgDiagramLayout {
    fn new(diagram: &SequenceDiagram) -> SvgDiagramLayout {
        let half = |column: &DiagramLifeline| text_width(&column.name) / 2.0 + 10.0;
        let halves: Vec<_> = diagram.columns.iter().map(half).collect();
        let edge = |column: Option<&f64>| column.copied().unwrap_or(0.0).max(MARGIN);
        let mut at = vec![GUTTER + edge(halves.first())];
        for pair in halves.windows(2) {
            at.push(at[at.len() - 1] + (pair[0] + pair[1] + 10.0).max(GAP));
        }
        at.truncate(diagram.columns.len());
        let width = at.last().copied().unwrap_or(GUTTER) + edge(halves.last()).max(RIGHT_MARGIN);
        let width = width.max(MIN_WIDTH);
        let title = wrap_label(&diagram.title, ((width - 16.0) / CHAR_WIDTH) as usize);
        let top = 12.0 + LINE_HEIGHT * title.len() as f64 + 44.0;
        let mut layout = SvgDiagramLayout {
            width,
            top,
            bottom: 0.0,
            at,
            tops: Vec::new(),
            title,
        };
        let mut y = top + 8.0;
        for row in &diagram.rows {
            layout.tops.push(y);
            y += layout.height(&row.what);
        }
        layout.bottom = y + 8.0;
        layout
    }

    fn height(&self, what: &DiagramRowContent) -> f64 {
        match what {
            DiagramRowContent::Arrow(_)
            | DiagramRowContent::Departs(_)
            | DiagramRowContent::Arrives(_) => ARROW_HEIGHT,
            DiagramRowContent::Note(note) => {
                LINE_HEIGHT * self.note_lines(note).0.len() as f64 + 6.0
            }
            DiagramRowContent::Fold(fold) => {
                LINE_HEIGHT * self.fold_lines(fold).len() as f64 + 12.0
            }
        }
    }

    /// Wraps the drawing in an SVG document, with the title above and the footnotes below it.
    fn render_document(&self, diagram: &SequenceDiagram, svg: Markup) -> Markup {
        let mut captions = SvgWriter::default();
        for (place, line) in self.title.iter().enumerate() {
            captions.text("title", 8.0, 24.0 + LINE_HEIGHT * place as f64, line);
        }

        let mut y = self.bottom + 20.0;
        let mut add_footnote = |text: &str, svg: &mut SvgWriter| {
            // Footnotes have a 12 px font, and `CHAR_WIDTH` is for 14 px.
            for line in wrap_label(
                text,
                ((self.width - 16.0) / (CHAR_WIDTH * 12.0 / 14.0)) as usize,
            ) {
                svg.text("small", 8.0, y, &line);
                y += LINE_HEIGHT;
            }
        };
        if diagram.rows.is_empty() {
            add_footnote("nothing to draw", &mut captions);
        }
        if let Some(text) = omitted_rows_note(diagram) {
            add_footnote(&text, &mut captions);
        }
        add_footnote(
            "Time runs downwards, not to scale. Thick line: a node that believes it is the primary.",
            &mut captions,
        );

        let [width, height] = [self.width, y - 4.0].map(|length| format!("{length:.0}"));
        html! {
            svg xmlns="http://www.w3.org/2000/svg" viewBox={ "0 0 " (width) " " (height) }
                width=(width) height=(height) style="max-width:100%;height:auto"
                role="img" aria-labelledby="t d" {
                "\n" title id="t" { (escape(&diagram.title)) }
                "\n" desc id="d" { (escape(&description(diagram))) }
                "\n" style { "\n" (PreEscaped(STYLE)) }
                "\n" rect.page width=(width) height=(height) {}
                "\n" (svg) (captions.0)
            }
            "\n"
        }
    }

    /// Draws the lifelines, thick or dashed according to each node's status.
    fn draw_lifelines(&self, diagram: &SequenceDiagram, svg: &mut SvgWriter) {
        for (column, at) in diagram.columns.iter().zip(&self.at) {
            for (place, (row, life)) in column.lives.iter().enumerate() {
                let from = if place == 0 {
                    self.top
                } else {
                    self.tops[*row]
                };
                let next = column.lives.get(place + 1);
                let to = next.map_or(self.bottom, |(row, _)| self.tops[*row]);
                let class = match life {
                    HostStatus::Client | HostStatus::Sentinel | HostStatus::Replica => "life",
                    HostStatus::Primary => "life primary",
                    HostStatus::Stopped => "life stopped",
                    HostStatus::Down => "life down",
                };
                svg.draw_line(class, (*at, from), (*at, to));
            }
        }
    }

    /// Draws the column names and the nodes' initial roles.
    fn draw_column_headers(&self, diagram: &SequenceDiagram, svg: &mut SvgWriter) {
        for (column, at) in diagram.columns.iter().zip(&self.at) {
            let half = text_width(&column.name) / 2.0 + 8.0;
            let x = at - half;
            let y = self.top - 44.0;
            svg.rect("box", [x, y, half * 2.0, 26.0], Some(4));
            svg.text("mid title", *at, self.top - 26.0, &column.name);
            let first = column.lives.first().and_then(|(_, life)| life.name());
            if let Some(role) = first {
                svg.text("mid small", *at, self.top - 4.0, role);
            }
        }
    }

    /// Draws the line of an arrow that spans several rows, once per arrow.
    fn draw_long_arrow(&self, diagram: &SequenceDiagram, place: usize, svg: &mut SvgWriter) {
        let (index, begins) = match diagram.rows[place].what {
            DiagramRowContent::Departs(arrow) => (arrow, Some(place)),
            DiagramRowContent::Arrives(arrow) => (arrow, None),
            DiagramRowContent::Arrow(_)
            | DiagramRowContent::Note(_)
            | DiagramRowContent::Fold(_) => return,
        };

        let find =
            |wanted: &DiagramRowContent| diagram.rows.iter().position(|row| row.what == *wanted);
        let ends = find(&DiagramRowContent::Arrives(index));
        // An arrow whose departure is shown was drawn at that row.
        if begins.is_none() && find(&DiagramRowContent::Departs(index)).is_some() {
            return;
        }

        let arrow = &diagram.arrows[index];
        let y1 = begins.map_or(self.top, |row| self.tops[row] + LINE_HEIGHT + 2.0);
        let y2 = ends.map_or(self.bottom, |row| {
            self.tops[row] + LINE_HEIGHT + 2.0 + SLANT
        });
        let from = self.at[arrow.from];
        let to = self.at[arrow.to];
        self.draw_shaft(arrow, (from, y1), (to, y2), ends.is_some(), svg);
    }

    /// Draws the line of an arrow between two points and, if `has_head`, a triangle at its end.
    fn draw_shaft(
        &self,
        arrow: &Arrow,
        from: (f64, f64),
        to: (f64, f64),
        has_head: bool,
        svg: &mut SvgWriter,
    ) {
        let class = css_class(arrow.look);
        if !has_head {
            svg.draw_line(&format!("arrow c-{class}"), from, to);
            return;
        }

        // The unit vector in the arrow's direction.
        let length = (to.0 - from.0).hypot(to.1 - from.1).max(1.0);
        let dx = (to.0 - from.0) / length;
        let dy = (to.1 - from.1) / length;

        // The tip touches the lifeline's edge, and the shaft ends inside the head.
        let tip = (to.0 - dx * 3.0, to.1 - dy * 3.0);
        let base = (tip.0 - dx * 11.0, tip.1 - dy * 11.0);
        svg.draw_line(&format!("arrow c-{class}"), from, base);

        let side = 5.0;
        let left = (base.0 - dy * side, base.1 + dx * side);
        let right = (base.0 + dy * side, base.1 - dx * side);
        let corners = [tip, left, right].map(|(x, y)| format!("{x:.1} {y:.1}"));
        svg.add(html! { path class={ "head c-" (class) } d={ "M" (corners.join("L")) "Z" } {} });
    }

    /// Draws an arrow within one row. One that never arrives stops short, with a cross if lost.
    fn draw_arrow(&self, arrow: &Arrow, top: f64, svg: &mut SvgWriter) {
        let from = self.at[arrow.from];
        let to = self.at[arrow.to];
        let y = top + LINE_HEIGHT + 2.0;
        let text = format!("{} {}", arrow.sent, arrow.detail);
        svg.group_with_tooltip(&text, |svg| {
            if let ArrowOutcome::Arrived(_) = arrow.fate {
                self.draw_shaft(arrow, (from, y), (to, y + SLANT), true, svg);
            } else {
                let end = from + (to - from) * 0.7;
                let y2 = y + SLANT * 0.7;
                self.draw_shaft(arrow, (from, y), (end, y2), false, svg);
                if arrow.fate == ArrowOutcome::Lost {
                    svg.draw_line("lost", (end - 5.0, y2 - 5.0), (end + 5.0, y2 + 5.0));
                    svg.draw_line("lost", (end - 5.0, y2 + 5.0), (end + 5.0, y2 - 5.0));
                }
            }
            self.label(arrow, &arrow_label(arrow), y - 3.0, svg);
        });
    }

    /// Draws a label at one end of a multi-row arrow, on the side of its line.
    fn end_label(&self, arrow: &Arrow, end: usize, label: &str, top: f64, svg: &mut SvgWriter) {
        let rightwards = (arrow.to > arrow.from) == (end == arrow.from);
        let at = self.at[end];
        let x = if rightwards {
            at + 14.0
        } else {
            (at - 14.0 - text_width(label)).max(GUTTER)
        };
        let y = top + LINE_HEIGHT - 4.0;
        svg.clear(x, y, label);
        svg.text(&format!("t-{}", css_class(arrow.look)), x, y, label);
    }

    /// Draws a label centred on an arrow, clamped to the image.
    fn label(&self, arrow: &Arrow, label: &str, y: f64, svg: &mut SvgWriter) {
        let middle = f64::midpoint(self.at[arrow.from], self.at[arrow.to]);
        let x = self.clamp_centre(middle, text_width(label));
        svg.clear(x - text_width(label) / 2.0, y, label);
        svg.text(&format!("mid t-{}", css_class(arrow.look)), x, y, label);
    }

    /// Clamps the centre of a text so that the text stays inside the image.
    fn clamp_centre(&self, middle: f64, width: f64) -> f64 {
        let half = width / 2.0;
        middle.min(self.width - 6.0 - half).max(GUTTER + half)
    }

    /// Returns a note's wrapped lines, and `true` if they go right of the lifeline.
    fn note_lines(&self, note: &Note) -> (Vec<String>, bool) {
        let at = note.column.map_or(GUTTER - 12.0, |column| self.at[column]);
        let right = self.width - at - 18.0;
        let left = at - 12.0 - GUTTER;
        let to_the_right = text_width(&note.label) <= right || right >= left;
        let room = if to_the_right { right } else { left };
        (
            wrap_label(&note.label, (room / CHAR_WIDTH) as usize),
            to_the_right,
        )
    }

    fn draw_note(&self, note: &Note, top: f64, svg: &mut SvgWriter) {
        let (lines, to_the_right) = self.note_lines(note);
        let at = note.column.map_or(GUTTER - 12.0, |column| self.at[column]);
        let class: &str = note.look.into();
        svg.group_with_tooltip(&note.detail, |svg| {
            for (place, line) in lines.iter().enumerate() {
                let y = top + LINE_HEIGHT * (place + 1) as f64 - 4.0;
                let x = if to_the_right {
                    at + 12.0
                } else {
                    at - 12.0 - text_width(line)
                };
                svg.clear(x, y, line);
                svg.text(&format!("n-{class}"), x, y, line);
            }
            if note.column.is_some() {
                let y = top + LINE_HEIGHT - 9.0;
                svg.add(html! { circle class={ "dot n-" (class) } cx=(pixels(at)) cy=(pixels(y)) r="6" {} });
            }
        });
    }

    fn fold_lines(&self, fold: &FoldedDiagramRows) -> Vec<String> {
        let text = format!("{} until {}", fold.label, fold.until);
        wrap_label(&text, ((self.width - GUTTER - 24.0) / CHAR_WIDTH) as usize)
    }

    /// Draws the box for folded rows. It spans their lifelines, and is widened to fit its text.
    fn draw_fold(&self, fold: &FoldedDiagramRows, top: f64, svg: &mut SvgWriter) {
        let lines = self.fold_lines(fold);
        let bounces = if fold.bounces { " bounces" } else { "" };

        let first = fold
            .columns
            .first()
            .map_or(GUTTER, |column| self.at[*column]);
        let last = fold
            .columns
            .last()
            .map_or(self.width, |column| self.at[*column]);
        let widest = lines
            .iter()
            .map(|line| text_width(line))
            .fold(0.0, f64::max);
        let middle = self.clamp_centre(f64::midpoint(first, last), widest + 16.0);
        let left = first.min(middle - widest / 2.0 - 8.0);
        let right = last.max(middle + widest / 2.0 + 8.0);
        let width = right - left;
        let height = LINE_HEIGHT * lines.len() as f64 + 4.0;

        svg.rect(
            &format!("fold{bounces}"),
            [left, top + 4.0, width, height],
            Some(4),
        );
        for (place, line) in lines.iter().enumerate() {
            let y = top + LINE_HEIGHT * (place + 1) as f64;
            svg.text(&format!("mid t-fold{bounces}"), middle, y, line);
        }
    }
}

/// Returns the width of `text` in pixels.
fn text_width(text: &str) -> f64 {
    text.chars().count() as f64 * CHAR_WIDTH
}

fn css_class(look: ArrowStyle) -> &'static str {
    look.into()
}

/// Summarizes the diagram in one sentence, for screen readers.
fn description(diagram: &SequenceDiagram) -> String {
    let names = diagram.columns.iter().map(|column| column.name.as_str());
    let is_bounce = |arrow: usize| diagram.arrows[arrow].look == ArrowStyle::Bounce;
    let bounces = diagram
        .rows
        .iter()
        .filter(|row| matches!(row.what, DiagramRowContent::Arrow(arrow) if is_bounce(arrow)));
    format!(
        "Sequence diagram of {}: {}, {} of them bounces.",
        names.collect::<Vec<_>>().join(", "),
        count(diagram.rows.len() as u64, "row"),
        bounces.count()
    )
}
