//! A builder for inline SVG. Colours come from the page's CSS, by class.

use strum::IntoStaticStr;

use super::{Markup, markup};

/// An SVG image under construction. One unit is about one pixel.
pub struct Svg {
    width: f64,
    height: f64,
    marks: Markup,
    /// Further attributes of the element, for scripts.
    pub attributes: Markup,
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
            marks: Markup::default(),
            attributes: Markup::default(),
        }
    }

    pub fn with_height(self, height: f64) -> Svg {
        Svg { height, ..self }
    }

    /// Adds a rectangle, with a tooltip unless that is empty.
    pub fn rect(&mut self, class: &str, at: (f64, f64), size: (f64, f64), tooltip: &str) {
        self.marks.push(markup!(
            "<rect class=\"{}\" x=\"{}\" y=\"{}\" width=\"{}\" height=\"{}\">{}</rect>",
            class,
            coordinate(at.0),
            coordinate(at.1),
            coordinate(size.0),
            coordinate(size.1),
            title(tooltip)
        ));
    }

    /// Adds a line.
    pub fn line(&mut self, class: &str, from: (f64, f64), to: (f64, f64)) {
        self.marks.push(markup!(
            "<line class=\"{}\" x1=\"{}\" y1=\"{}\" x2=\"{}\" y2=\"{}\"/>",
            class,
            coordinate(from.0),
            coordinate(from.1),
            coordinate(to.0),
            coordinate(to.1)
        ));
    }

    /// Adds a circle, with a tooltip unless that is empty.
    pub fn dot(&mut self, class: &str, at: (f64, f64), radius: f64, tooltip: &str) {
        self.marks.push(markup!(
            "<circle class=\"{}\" cx=\"{}\" cy=\"{}\" r=\"{}\">{}</circle>",
            class,
            coordinate(at.0),
            coordinate(at.1),
            coordinate(radius),
            title(tooltip)
        ));
    }

    /// Adds a path from SVG path data.
    pub fn path(&mut self, class: &str, path: &str) {
        self.marks
            .push(markup!("<path class=\"{}\" d=\"{}\"/>", class, path));
    }

    /// Adds a text that starts `at` a point.
    pub fn text(&mut self, class: &str, at: (f64, f64), text: &str) {
        self.anchored(class, at, TextAnchor::Start, text);
    }

    /// Adds a text whose `anchor` lies `at` a point.
    pub fn anchored(&mut self, class: &str, at: (f64, f64), anchor: TextAnchor, text: &str) {
        let anchor: &str = anchor.into();
        self.marks.push(markup!(
            "<text class=\"{}\" x=\"{}\" y=\"{}\" text-anchor=\"{}\">{}</text>",
            class,
            coordinate(at.0),
            coordinate(at.1),
            anchor,
            text
        ));
    }

    /// Renders a file, which needs a style sheet and a background of its own.
    pub fn render_file(mut self, name: &str, style: &'static str) -> String {
        self.marks = markup!(
            "<style>{}</style><rect class=\"paper\" width=\"100%\" height=\"100%\"/>{}",
            Markup::fixed(style),
            self.marks
        );
        let attributes = markup!(
            " xmlns=\"http://www.w3.org/2000/svg\" class=\"chart\" width=\"{}\"",
            coordinate(self.width)
        );
        self.render(name, &attributes).into_text()
    }

    /// Renders the `<svg>` element with `name` as its accessible label and with extra `attributes`.
    pub fn render(&self, name: &str, attributes: &Markup) -> Markup {
        markup!(
            "<svg role=\"img\" aria-label=\"{}\" viewBox=\"0 0 {} {}\"{}{}>{}</svg>\n",
            name,
            coordinate(self.width),
            coordinate(self.height),
            attributes,
            self.attributes,
            self.marks
        )
    }
}

fn title(tooltip: &str) -> Option<Markup> {
    (!tooltip.is_empty()).then(|| markup!("<title>{}</title>", tooltip))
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
