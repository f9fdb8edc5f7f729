//! Markup, and values that cannot become markup.

use std::fmt::{self, Display, Write};

use rebound_sim::scenario::is_unseen;

use crate::output::sanitize;

/// HTML or SVG. [`markup!`](macro@crate::render::html::markup) makes it from fixed words and from values,
/// each of which is escaped unless it is markup already: no text that comes from a file can become
/// part of it, in an element or in an attribute.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Markup(String);

/// Markup from a template as [`format!`] has it and values for its places. Attributes stand in double
/// quotes. Names cannot be captured from outside of the template: they would not be escaped.
macro_rules! markup {
    ($template:literal $(, $value:expr)* $(,)?) => {
        $crate::render::html::Markup::assembled(format_args!(
            concat!($template)
            $(, $crate::render::html::InMarkup(&$value))*
        ))
    };
}
pub(crate) use markup;

impl Markup {
    /// Fixed words.
    pub fn fixed(words: &'static str) -> Markup {
        Markup(words.to_owned())
    }

    /// For `markup!`, which wraps each value.
    pub fn assembled(parts: fmt::Arguments<'_>) -> Markup {
        Markup(parts.to_string())
    }

    /// JSON for use in a `<script>` element, which no text in it can end.
    pub fn data(json: &str) -> Markup {
        // JSON has this character in strings only, where an escape means the same.
        Markup(sanitize::json(json).replace('<', "\\u003c"))
    }

    /// Adds what follows.
    pub fn push(&mut self, more: Markup) {
        self.0.push_str(&more.0);
    }

    /// Parts in a row, with fixed words between them.
    pub fn joined(parts: &[Markup], between: &'static str) -> Markup {
        let parts: Vec<&str> = parts.iter().map(|part| part.0.as_str()).collect();
        Markup(parts.join(between))
    }

    /// A part that was cut out of markup.
    pub(super) fn cut(part: &str) -> Markup {
        Markup(part.to_owned())
    }

    /// As it is written.
    pub(super) fn text(&self) -> &str {
        &self.0
    }

    /// As the text of a file.
    pub fn into_text(self) -> String {
        self.0
    }
}

impl FromIterator<Markup> for Markup {
    fn from_iter<I: IntoIterator<Item = Markup>>(parts: I) -> Markup {
        Markup(parts.into_iter().map(|part| part.0).collect())
    }
}

/// What can stand in markup.
pub trait Value {
    /// Writes the value so that it stays one.
    fn put(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result;
}

/// A value as `markup!` writes it.
pub struct InMarkup<'a, T: ?Sized>(pub &'a T);

impl<T: Value + ?Sized> Display for InMarkup<'_, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.put(f)
    }
}

impl<T: Value + ?Sized> Value for &T {
    fn put(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (**self).put(f)
    }
}

impl Value for Markup {
    fn put(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Value for String {
    fn put(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.as_str().put(f)
    }
}

impl Value for str {
    fn put(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for char in self.chars() {
            match char {
                '&' => f.write_str("&amp;")?,
                '<' => f.write_str("&lt;")?,
                '>' => f.write_str("&gt;")?,
                '"' => f.write_str("&quot;")?,
                char if is_unseen(char) => write!(f, "{}", char.escape_debug())?,
                char => f.write_char(char)?,
            }
        }
        Ok(())
    }
}

/// Numbers, which cannot hold markup.
macro_rules! numbers {
    ($($number:ty),*) => {
        $(impl Value for $number {
            fn put(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.fmt(f)
            }
        })*
    };
}
numbers!(u8, u32, u64, usize, f64);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_stay_values_and_markup_stays_markup() {
        let bold = markup!("<b title=\"{0}\">{0}</b>", "\" onclick=\"x()<&\n\u{1b}");
        let text = "&quot; onclick=&quot;x()&lt;&amp;\\n\\u{1b}";
        let expected = format!("<b title=\"{text}\">{text}</b>");
        assert_eq!(bold.clone().into_text(), expected);
        let both = markup!("<p>{}{:.1}</p>", bold, 2.04);
        assert_eq!(both.into_text(), format!("<p>{expected}2.0</p>"));
    }

    #[test]
    fn no_string_ends_the_script() {
        let json = Markup::data("{\"name\":\"</script><!--\u{2028}\"}").into_text();
        assert_eq!(json, "{\"name\":\"\\u003c/script>\\u003c!--\\u2028\"}");
        let value: serde_json::Value = serde_json::from_str(&json).expect("still JSON");
        assert_eq!(value["name"], "</script><!--\u{2028}");
    }
}
