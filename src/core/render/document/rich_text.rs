//! The words of a heading, a paragraph or a cell, with their emphasis and their links.

use std::ops::Add;

use rebound_sim::results::Verdict;

use crate::output::Style;

/// A sequence of spans. `+` joins texts.
#[derive(Clone, Default)]
pub struct RichText(pub(super) Vec<TextSpan>);

#[derive(Clone, Default)]
pub(super) struct TextSpan {
    pub words: String,
    pub style: Option<Style>,
    /// The address to which a page links the words.
    pub link: Option<String>,
    /// The ID by which other links of a page lead here.
    pub id: Option<String>,
    /// True if the words are a command in backticks, which a page offers to copy.
    pub is_command: bool,
}

impl RichText {
    pub fn styled(style: impl Into<Option<Style>>, words: impl Into<String>) -> RichText {
        RichText(vec![TextSpan {
            words: words.into(),
            style: style.into(),
            ..TextSpan::default()
        }])
    }

    pub fn bold(words: impl Into<String>) -> RichText {
        RichText::styled(Style::Bold, words)
    }

    /// Returns `words` in the colour of `verdict`, if there is one.
    pub fn verdict(verdict: impl Into<Option<Verdict>>, words: impl Into<String>) -> RichText {
        RichText::styled(verdict.into().map(Style::of_verdict), words)
    }

    /// Returns a command within a sentence.
    pub fn command(command: &str) -> RichText {
        RichText(vec![TextSpan {
            words: format!("`{command}`"),
            is_command: true,
            ..TextSpan::default()
        }])
    }

    pub fn linked_to(mut self, address: &str) -> RichText {
        for span in &mut self.0 {
            span.link = Some(address.to_owned());
        }
        self
    }

    pub fn with_id(mut self, id: String) -> RichText {
        if let Some(first) = self.0.first_mut() {
            first.id = Some(id);
        }
        self
    }

    pub fn plain(&self) -> String {
        self.0.iter().map(|span| &*span.words).collect()
    }
}

impl<T: AsRef<str>> From<T> for RichText {
    fn from(words: T) -> RichText {
        RichText::styled(None, words.as_ref())
    }
}

impl<T: Into<RichText>> Add<T> for RichText {
    type Output = RichText;

    fn add(mut self, more: T) -> RichText {
        self.0.extend(more.into().0);
        self
    }
}

/// Returns the text before, in and after the first pair of backticks. A backtick after a space
/// closes nothing, so a stray one in a program's output does not pair with that of a name.
pub(super) fn split_at_code(text: &str) -> Option<[&str; 3]> {
    text.match_indices('`').find_map(|(start, _)| {
        let (code, rest) = text[start + 1..].split_once('`')?;
        (!code.is_empty() && !code.ends_with(' ')).then_some([&text[..start], code, rest])
    })
}
