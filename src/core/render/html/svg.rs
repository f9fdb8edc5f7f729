//! A builder for inline SVG. Colours come from the page's CSS, by class.

use maud::{Markup, PreEscaped, html};
use rebound_sim::scenario::escape;
use strum::IntoStaticStr;

/// An SVG image under construction. One unit is about one pixel.
pub struct Svg {
    width: f64,
    height: f64,
    marks: Vec<Markup>,
    /// The `data-grid` attribute, by which a script locates cells.
    pub grid: Option<String>,
}

/// The SVG `text-anchor`: the part of a text that lies at its position.
#[derive(Copy, Clone, Debug, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum TextAnchor {
    Start,
    Middle,
    End,
}

/// The font size of chart labels.
const FONT_SIZE: f64 = 12.0;

/// The width of a character in em, in the widest font that pages use.
const CHAR_WIDTH_EM: f64 = 0.66;

/// Returns an upper estimate of the width of `text`.
pub fn text_width(text: &str) -> f64 {
    text.chars().count() as f64 * FONT_SIZE * CHAR_WIDTH_EM
}

/// Truncates `text` with an ellipsis to fit `width`.
pub fn truncate_to(text: &str, width: f64) -> String {
    if text_width(text) <= width {
        return text.to_owned();
    }
    let keep = (width / (FONT_SIZE * CHAR_WIDTH_EM)).floor().max(2.0) as usize - 1;
    text.chars().take(keep).chain(['…']).collect()
}

impl Svg {
    pub fn new(width: f64, height: f64) -> Svg {
        Svg {
            width,
            height,
            marks: Vec::new(),
            grid: None,
        }
    }

    pub fn with_height(self, height: f64) -> Svg {
        Svg { height, ..self }
    }

    /// Adds a rectangle, with a tooltip unless that is empty.
    pub fn rect(&mut self, class: &str, at: (f64, f64), size: (f64, f64), tooltip: &str) {
        let [x, y, width, height] = [at.0, at.1, size.0, size.1].map(coordinate);
        self.marks.push(html! {
            rect class=(class) x=(x) y=(y) width=(width) height=(height) { (title(tooltip)) }
        });
    }

    /// Adds a line.
    pub fn line(&mut self, class: &str, from: (f64, f64), to: (f64, f64)) {
        let [x1, y1, x2, y2] = [from.0, from.1, to.0, to.1].map(coordinate);
        self.marks
            .push(html! { line class=(class) x1=(x1) y1=(y1) x2=(x2) y2=(y2) {} });
    }

    /// Adds a circle, with a tooltip unless that is empty.
    pub fn dot(&mut self, class: &str, at: (f64, f64), radius: f64, tooltip: &str) {
        let [x, y, radius] = [at.0, at.1, radius].map(coordinate);
        self.marks
            .push(html! { circle class=(class) cx=(x) cy=(y) r=(radius) { (title(tooltip)) } });
    }

    /// Adds a path from SVG path data.
    pub fn path(&mut self, class: &str, path: &str) {
        self.marks.push(html! { path class=(class) d=(path) {} });
    }

    /// Adds a text that starts `at` a point.
    pub fn text(&mut self, class: &str, at: (f64, f64), text: &str) {
        self.anchored(class, at, TextAnchor::Start, text);
    }

    /// Adds a text whose `anchor` lies `at` a point.
    pub fn anchored(&mut self, class: &str, at: (f64, f64), anchor: TextAnchor, text: &str) {
        let anchor: &str = anchor.into();
        let [x, y] = [at.0, at.1].map(coordinate);
        self.marks.push(html! {
            text class=(class) x=(x) y=(y) text-anchor=(anchor) { (escape(text)) }
        });
    }

    /// Renders a file, which needs a style sheet and a background of its own.
    pub fn render_file(&self, name: &str, style: &'static str) -> String {
        let file = html! {
            svg role="img" aria-label=(escape(name)) viewBox=(self.view_box())
                xmlns="http://www.w3.org/2000/svg" class="chart" width=(coordinate(self.width)) {
                style { (PreEscaped(style)) }
                rect.paper width="100%" height="100%" {}
                @for mark in &self.marks { (mark) }
            }
        };
        file.into_string() + "\n"
    }

    /// Renders the `<svg>` element with `name` as its accessible label.
    pub fn render(&self, name: &str, class: &str) -> Markup {
        html! {
            svg role="img" aria-label=(escape(name)) viewBox=(self.view_box()) class=(class) data-grid=[&self.grid] {
                @for mark in &self.marks { (mark) }
            }
        }
    }

    fn view_box(&self) -> String {
        format!("0 0 {} {}", coordinate(self.width), coordinate(self.height))
    }
}

fn title(tooltip: &str) -> Markup {
    html! { @if !tooltip.is_empty() { title { (escape(tooltip)) } } }
}

/// Formats a coordinate with at most one decimal.
pub fn coordinate(value: f64) -> String {
    let text = format!("{value:.1}");
    text.strip_suffix(".0").map_or(text.clone(), str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn coordinates_are_short() {
        assert_eq!(
            (&*coordinate(3.0), &*coordinate(3.04), &*coordinate(2.96)),
            ("3", "3", "3")
        );
        assert_eq!(coordinate(-0.25), "-0.2");
    }

    #[test]
    fn long_names_end_in_dots() {
        assert_eq!(truncate_to("8.0.1", 100.0), "8.0.1");
        let cut = truncate_to("8.0.1+target-holds+idempotent-promotion", 100.0);
        assert!(cut.ends_with('…') && text_width(&cut) <= 100.0, "{cut}");
    }
}
