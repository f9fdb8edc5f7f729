//! Styled text that is wrapped or truncated to fit. Colour never carries information on its own.

use ratatui::buffer::Buffer;
use ratatui::style::{Color, Style};
use ratatui::text::{Line, Span};
use textwrap::core::display_width;

/// The terminal's default.
pub const PLAIN: Style = Style::new();
/// Names and key facts.
pub const STRONG: Style = Style::new().bold();
/// A healthy state.
pub const GOOD: Style = Style::new().green();
/// An error or a fault.
pub const BAD: Style = Style::new().bold().red();
/// A transitional state.
pub const WARNING: Style = Style::new().yellow();
/// Secondary detail.
pub const FAINT: Style = Style::new().dim();
/// The cursor or the selection.
pub const SELECTED: Style = Style::new().reversed();

/// Leaves only bold, dim and reverse on a drawn screen.
pub fn remove_colours(screen: &mut Buffer) {
    screen.set_style(screen.area, Color::Reset);
}

/// A sequence of text pieces, each with its tone.
#[derive(Clone, Debug, Default)]
pub struct StyledText(Vec<(Style, String)>);

impl StyledText {
    /// Creates a text of one piece.
    pub fn new(tone: Style, piece: impl Into<String>) -> StyledText {
        StyledText(vec![(tone, piece.into())])
    }

    /// Returns the text with a piece appended.
    pub fn with(mut self, tone: Style, piece: impl Into<String>) -> StyledText {
        self.0.push((tone, piece.into()));
        self
    }

    /// Appends a piece.
    pub fn push(&mut self, tone: Style, piece: impl Into<String>) {
        self.0.push((tone, piece.into()));
    }

    /// Renders one line of at most `width` columns, truncated with `…`.
    pub fn truncate(&self, width: usize) -> Line<'static> {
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
            spans.push(Span::styled(start.to_owned(), *tone));
            if !rest.is_empty() {
                spans.push(Span::styled("…", *tone));
                break;
            }
        }
        Line::from(spans)
    }

    /// Wraps the text at spaces, indenting every line but the first.
    pub fn wrap(&self, width: usize, indent: usize) -> Vec<Line<'static>> {
        let indent = indent.min(width / 2);
        let mut lines: Vec<Vec<Span<'static>>> = vec![Vec::new()];
        let mut used = 0;
        for (tone, piece) in &self.0 {
            for word in piece.split_inclusive(' ') {
                let mut word = word;
                loop {
                    let is_first_line = lines.len() == 1;
                    let start = if is_first_line { 0 } else { indent };
                    let fits = used + display_width(word.trim_end()) <= width;
                    if !fits && used > start {
                        lines.push(vec![Span::raw(" ".repeat(indent))]);
                        used = indent;
                        continue;
                    }

                    // A word longer than a line is broken at the edge.
                    let (head, rest) = if fits {
                        (word, "")
                    } else {
                        split(word, width - used)
                    };
                    let head = if display_width(head) > width - used {
                        head.trim_end()
                    } else {
                        head
                    };

                    used += display_width(head);
                    push(&mut lines, head, *tone);
                    if rest.is_empty() || head.is_empty() {
                        break;
                    }
                    word = rest;
                }
            }
        }
        lines.into_iter().map(Line::from).collect()
    }
}

/// Returns the `room` lines around the row `chosen`. Of the lines that this row leaves spare,
/// `lead` says how many come before it.
pub fn scroll_to(
    rows: Vec<Vec<Line<'static>>>,
    chosen: usize,
    room: usize,
    lead: fn(usize) -> usize,
) -> Vec<Line<'static>> {
    let above: usize = rows.iter().take(chosen).map(Vec::len).sum();
    let chosen_height = rows.get(chosen).map_or(0, Vec::len);
    let all: usize = rows.iter().map(Vec::len).sum();
    let skip = above.saturating_sub(lead(room.saturating_sub(chosen_height)));
    let skip = skip.min(all.saturating_sub(room));
    rows.into_iter().flatten().skip(skip).take(room).collect()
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

    fn texts(lines: &[Line<'_>]) -> Vec<String> {
        lines.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn text_is_broken_between_words() {
        let text = StyledText::default()
            .with(STRONG, "old  ")
            .with(PLAIN, "replica of new, ")
            .with(BAD, "link down");
        assert_eq!(
            texts(&text.wrap(16, 5)),
            ["old  replica of ", "     new, link ", "     down"]
        );
        assert_eq!(texts(&text.wrap(80, 5)).len(), 1);
    }

    #[test]
    fn a_long_word_is_broken_anywhere() {
        let text = StyledText::default().with(PLAIN, "abcdefghijkl xy");
        assert_eq!(texts(&text.wrap(5, 1)), ["abcde", " fghi", " jkl ", " xy"]);
        for width in 1..6 {
            for line in texts(&text.wrap(width, 2)) {
                assert!(display_width(&line) <= width, "{width}: {line:?}");
            }
        }
    }

    #[test]
    fn truncated_text_ends_in_an_ellipsis() {
        let text = StyledText::default().with(PLAIN, "ab").with(BAD, "cdef");
        assert_eq!(text.truncate(6).to_string(), "abcdef");
        assert_eq!(text.truncate(5).to_string(), "abcd…");
        assert_eq!(text.truncate(2).to_string(), "a…");
        let wide = StyledText::default().with(PLAIN, "日本語");
        assert_eq!(wide.truncate(5).to_string(), "日本…");
        assert_eq!(wide.truncate(4).to_string(), "日…");
    }

    #[test]
    fn without_colours_there_are_none() {
        for tone in [GOOD, BAD, WARNING] {
            let mut screen = Buffer::with_lines([StyledText::new(tone, "x").truncate(1)]);
            assert_ne!(screen[(0, 0)].fg, Color::Reset);
            remove_colours(&mut screen);
            assert_eq!(screen[(0, 0)].fg, Color::Reset);
        }
    }
}
