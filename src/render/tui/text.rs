//! Styled text that is wrapped or truncated to fit. Colour never carries information on its own.

use ratatui::style::{Color, Modifier, Style};
use ratatui::text::{Line, Span};
use textwrap::core::display_width;

/// The semantic style of a piece of text.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum SemanticTextStyle {
    /// The terminal's default.
    Plain,
    /// Names and key facts.
    Strong,
    /// A healthy state.
    Good,
    /// An error or a fault.
    Bad,
    /// A transitional state.
    Warning,
    /// Secondary detail.
    Faint,
    /// The cursor or the selection.
    Selected,
}

/// The mapping from tones to terminal styles.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Palette {
    /// `false` to use only bold, dim and reverse.
    pub coloured: bool,
}

impl Palette {
    pub fn style(self, tone: SemanticTextStyle) -> Style {
        let plain = Style::default();
        let colour = |style: Style, colour| {
            if self.coloured {
                style.fg(colour)
            } else {
                style
            }
        };
        match tone {
            SemanticTextStyle::Plain => plain,
            SemanticTextStyle::Strong => plain.add_modifier(Modifier::BOLD),
            SemanticTextStyle::Good => colour(plain, Color::Green),
            SemanticTextStyle::Bad => colour(plain.add_modifier(Modifier::BOLD), Color::Red),
            SemanticTextStyle::Warning => colour(plain, Color::Yellow),
            SemanticTextStyle::Faint => plain.add_modifier(Modifier::DIM),
            SemanticTextStyle::Selected => plain.add_modifier(Modifier::REVERSED),
        }
    }
}

/// A sequence of text pieces, each with its tone.
#[derive(Clone, Debug, Default)]
pub struct StyledText(Vec<(SemanticTextStyle, String)>);

impl StyledText {
    /// Creates a text of one piece.
    pub fn new(tone: SemanticTextStyle, piece: impl Into<String>) -> StyledText {
        StyledText(vec![(tone, piece.into())])
    }

    /// Returns the text with a piece appended.
    pub fn with(mut self, tone: SemanticTextStyle, piece: impl Into<String>) -> StyledText {
        self.0.push((tone, piece.into()));
        self
    }

    /// Appends a piece.
    pub fn push(&mut self, tone: SemanticTextStyle, piece: impl Into<String>) {
        self.0.push((tone, piece.into()));
    }

    /// Renders one line of at most `width` columns, truncated with `…`.
    pub fn truncate(&self, width: usize, palette: Palette) -> Line<'static> {
        let whole: usize = self.0.iter().map(|(_, piece)| display_width(piece)).sum();
        let mut left = if whole > width {
            width.saturating_sub(1)
        } else {
            width
        };
        let mut spans = Vec::new();
        for (tone, piece) in &self.0 {
            let (start, rest) = split(piece, left);
            left -= display_width(start);
            spans.push(Span::styled(start.to_owned(), palette.style(*tone)));
            if !rest.is_empty() {
                spans.push(Span::styled("…", palette.style(*tone)));
                break;
            }
        }
        Line::from(spans)
    }

    /// Wraps the text at spaces, indenting every line but the first.
    pub fn wrap(&self, width: usize, indent: usize, palette: Palette) -> Vec<Line<'static>> {
        let indent = indent.min(width / 2);
        let mut lines: Vec<Vec<Span<'static>>> = vec![Vec::new()];
        let mut used = 0;
        for (tone, piece) in &self.0 {
            for word in piece.split_inclusive(' ') {
                let mut word = word;
                loop {
                    let first = lines.len() == 1;
                    let start = if first { 0 } else { indent };
                    let fits = used + display_width(word.trim_end()) <= width;
                    if !fits && used > start {
                        lines.push(vec![Span::raw(" ".repeat(indent))]);
                        used = indent;
                        continue;
                    }
                    // A word longer than a line is broken at the edge.
                    let (now, rest) = if fits {
                        (word, "")
                    } else {
                        split(word, width - used)
                    };
                    let now = if display_width(now) > width - used {
                        now.trim_end()
                    } else {
                        now
                    };
                    used += display_width(now);
                    push(&mut lines, now, palette.style(*tone));
                    if rest.is_empty() || now.is_empty() {
                        break;
                    }
                    word = rest;
                }
            }
        }
        lines.into_iter().map(Line::from).collect()
    }
}

fn push(lines: &mut [Vec<Span<'static>>], word: &str, style: Style) {
    let Some(line) = lines.last_mut() else {
        return;
    };
    match line.last_mut() {
        Some(last) if last.style == style => last.content.to_mut().push_str(word),
        Some(_) | None => line.push(Span::styled(word.to_owned(), style)),
    }
}

/// Splits `text` after its longest prefix of at most `room` columns.
fn split(text: &str, room: usize) -> (&str, &str) {
    let mut used = 0;
    for (at, c) in text.char_indices() {
        used += display_width(&text[at..at + c.len_utf8()]);
        if used > room {
            return text.split_at(at);
        }
    }
    (text, "")
}

#[cfg(test)]
mod tests {
    use super::*;

    const BARE: Palette = Palette { coloured: false };

    fn texts(lines: &[Line<'_>]) -> Vec<String> {
        lines.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn text_is_broken_between_words() {
        let text = StyledText::default()
            .with(SemanticTextStyle::Strong, "old  ")
            .with(SemanticTextStyle::Plain, "replica of new, ")
            .with(SemanticTextStyle::Bad, "link down");
        assert_eq!(
            texts(&text.wrap(16, 5, BARE)),
            ["old  replica of ", "     new, link ", "     down"]
        );
        assert_eq!(texts(&text.wrap(80, 5, BARE)).len(), 1);
    }

    #[test]
    fn a_long_word_is_broken_anywhere() {
        let text = StyledText::default().with(SemanticTextStyle::Plain, "abcdefghijkl xy");
        assert_eq!(
            texts(&text.wrap(5, 1, BARE)),
            ["abcde", " fghi", " jkl ", " xy"]
        );
        for width in 1..6 {
            for line in texts(&text.wrap(width, 2, BARE)) {
                assert!(display_width(&line) <= width, "{width}: {line:?}");
            }
        }
    }

    #[test]
    fn truncated_text_ends_in_an_ellipsis() {
        let text = StyledText::default()
            .with(SemanticTextStyle::Plain, "ab")
            .with(SemanticTextStyle::Bad, "cdef");
        assert_eq!(text.truncate(6, BARE).to_string(), "abcdef");
        assert_eq!(text.truncate(5, BARE).to_string(), "abcd…");
        assert_eq!(text.truncate(2, BARE).to_string(), "a…");
        let wide = StyledText::default().with(SemanticTextStyle::Plain, "日本語");
        assert_eq!(wide.truncate(5, BARE).to_string(), "日本…");
        assert_eq!(wide.truncate(4, BARE).to_string(), "日…");
    }

    #[test]
    fn without_colours_there_are_none() {
        for tone in [
            SemanticTextStyle::Good,
            SemanticTextStyle::Bad,
            SemanticTextStyle::Warning,
        ] {
            assert_eq!(BARE.style(tone).fg, None);
            assert!(Palette { coloured: true }.style(tone).fg.is_some());
        }
    }
}
