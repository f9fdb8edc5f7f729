//! Wrapping and centring of labels, shared by the text and SVG renderers.

use rebound_engine::Duration;
use rebound_view::diagram::{Arrow, ArrowOutcome};

/// Wraps `text` to `width` columns, breaking longer words. Returns at least one line.
pub fn wrap_label(text: &str, width: usize) -> Vec<String> {
    let options =
        textwrap::Options::new(width.max(1)).word_splitter(textwrap::WordSplitter::NoHyphenation);
    let words: Vec<&str> = text.split_whitespace().collect();
    let text = words.join(" ");
    textwrap::wrap(&text, options)
        .into_iter()
        .map(String::from)
        .collect()
}

/// Returns the start of a text of `length` that is centred on `middle` and clamped to `from..to`.
pub fn centre(middle: usize, length: usize, from: usize, to: usize) -> usize {
    let begin = middle.saturating_sub(length / 2);
    begin.min(to.saturating_sub(length)).max(from)
}

/// Returns `separator` and the time that the message took, or nothing if it did not arrive.
pub fn delay(arrow: &Arrow, separator: &str) -> String {
    match arrow.fate {
        ArrowOutcome::Arrived(at) => format!("{separator} after {}", at.since(arrow.sent)),
        ArrowOutcome::Lost | ArrowOutcome::UnderWay => String::new(),
    }
}

/// Returns the label of an arrow that takes one row. It says if the message was slow, is lost or
/// is still in flight.
pub fn arrow_label(arrow: &Arrow) -> String {
    const SLOW: Duration = Duration::millis(100);
    let label = &arrow.label;
    match arrow.fate {
        ArrowOutcome::Arrived(at) if at.since(arrow.sent) < SLOW => label.clone(),
        ArrowOutcome::Arrived(at) => format!("{label} after {}", at.since(arrow.sent)),
        ArrowOutcome::Lost => format!("{label} lost"),
        ArrowOutcome::UnderWay => format!("{label} …"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_never_longer_than_they_may_be() {
        assert_eq!(
            wrap_label("a redirect to new", 10),
            ["a redirect", "to new"]
        );
        assert_eq!(wrap_label("unbelievable", 5), ["unbel", "ievab", "le"]);
        assert_eq!(
            wrap_label("a unbelievable", 5),
            ["a", "unbel", "ievab", "le"]
        );
        assert_eq!(wrap_label("", 5), [""]);
    }

    #[test]
    fn centred_text_is_clamped() {
        assert_eq!(centre(10, 4, 0, 20), 8);
        assert_eq!(centre(1, 6, 0, 20), 0);
        assert_eq!(centre(19, 6, 0, 20), 14);
        assert_eq!(centre(5, 30, 3, 20), 3);
    }
}
