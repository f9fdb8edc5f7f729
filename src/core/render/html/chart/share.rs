//! Stacked bar of shares, with a legend.

use maud::html;

use super::legend;
use crate::render::document::{Document, figure, line};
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
pub fn share_bar(name: &str, parts: &[BarSegment<'_>]) -> Document {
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

    let bar = html! {
        div.shares role="img" aria-label=(label) {
            @for part in parts.iter().filter(|part| part.count > 0) {
                span class={ "swatch " (part.class) } style={ "flex-grow:" (part.count) } {}
            }
        }
    };
    figure(bar) + legend(parts.iter().map(|part| (part.class, line(words(part)))))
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
        let html = |parts: &[BarSegment<'_>]| share_bar("runs", parts).html().into_string();
        let some = html(&[part("clean", 999_999), part("flagged", 1)]);
        assert!(some.contains("swatch flagged\" style=\"flex-grow:1\""));
        assert!(some.contains("1 flagged (&lt;0.01%)"), "{some}");
        assert!(!html(&[part("clean", 0)]).contains("flex-grow"));
    }
}
