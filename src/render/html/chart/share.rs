//! Stacked bar of shares, with a legend.

use super::{ChartWidth, at_both_widths};
use crate::render::html::svg::Svg;
use crate::render::html::{Markup, markup};
use crate::render::text::format::{grouped, share};

/// One segment of the bar.
pub struct BarSegment<'a> {
    /// The label in the legend.
    pub name: &'a str,
    /// The CSS class that sets the colour.
    pub class: &'a str,
    pub count: u64,
}

/// Renders the bar and its legend. `name` labels the total.
pub fn share_bar(name: &str, parts: &[BarSegment<'_>]) -> Markup {
    let whole: u64 = parts
        .iter()
        .fold(0, |sum, part| sum.saturating_add(part.count));
    let words = |part: &BarSegment<'_>| {
        format!(
            "{} {} ({})",
            grouped(part.count),
            part.name,
            share(part.count, whole)
        )
    };
    let labels: Vec<String> = parts.iter().map(words).collect();
    let label = format!("{name}: {}", labels.join(", "));

    let mut html = markup!("<div class=\"shares\">\n");
    html.push(at_both_widths(&label, |width| {
        render_bar(width, parts, whole)
    }));

    html.push(markup!("<ul class=\"legend\">"));
    for (part, words) in parts.iter().zip(&labels) {
        html.push(markup!(
            "<li><span class=\"swatch {}\" aria-hidden=\"true\"></span>{}</li>",
            part.class,
            words
        ));
    }
    html.push(markup!("</ul>\n</div>\n"));
    html
}

/// The minimum width of a non-empty segment, which keeps it visible.
const MIN_SEGMENT_WIDTH: f64 = 3.0;
/// The gap between segments.
const GAP: f64 = 2.0;

fn render_bar(width: ChartWidth, parts: &[BarSegment<'_>], whole: u64) -> Svg {
    const HEIGHT: f64 = 28.0;
    let mut svg = Svg::new(width.units(), HEIGHT);
    let non_empty: Vec<&BarSegment<'_>> = parts.iter().filter(|part| part.count > 0).collect();
    if non_empty.is_empty() {
        svg.rect("empty", (0.0, 0.0), (width.units(), HEIGHT), "nothing ran");
        return svg;
    }
    let min = MIN_SEGMENT_WIDTH * non_empty.len() as f64;
    let room = width.units() - GAP * (non_empty.len() - 1) as f64 - min;
    let mut x = 0.0;
    for part in non_empty {
        let wide = MIN_SEGMENT_WIDTH + room * (part.count as f64 / whole as f64);
        let tooltip = format!("{} {}", grouped(part.count), part.name);
        svg.rect(part.class, (x, 0.0), (wide, HEIGHT), &tooltip);
        x += wide + GAP;
    }
    svg
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_in_a_million_is_seen() {
        let part = |class, count| BarSegment {
            name: class,
            class,
            count,
        };
        let html = |parts: &[BarSegment<'_>]| share_bar("runs", parts).into_text();
        let some = html(&[part("clean", 999_999), part("flagged", 1)]);
        assert!(
            some.contains("class=\"flagged\" x=\"717\" y=\"0\" width=\"3\""),
            "{some}"
        );
        assert!(some.contains("1 flagged (&lt;0.01%)"), "{some}");
        assert!(html(&[part("clean", 0)]).contains("nothing ran"));
    }
}
