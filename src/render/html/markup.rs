//! An HTML string type that escapes interpolated values.

use std::fmt::{self, Display, Write};

use itertools::Itertools;
use rebound_sim::scenario::is_unprintable;

use crate::output::sanitize;

/// Trusted HTML or SVG.
///
/// [`markup!`](macro@crate::render::html::markup) builds it from a literal template and escapes
/// every value that is not already `Markup`, so text from a file cannot inject elements or
/// attributes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Markup(String);

/// Like [`format!`], but escapes its arguments and returns [`Markup`]. Attributes must use double
/// quotes.
///
/// The `concat!` disables implicit captures such as `{name}`, which would bypass escaping.
macro_rules! markup {
    ($template:literal $(, $value:expr)* $(,)?) => {
        $crate::render::html::Markup::from_escaped(format_args!(
            concat!($template)
            $(, $crate::render::html::HtmlEscaped(&$value))*
        ))
    };
}
pub(crate) use markup;

impl Markup {
    /// Wraps a trusted literal.
    pub fn fixed(words: &'static str) -> Markup {
        Markup(words.to_owned())
    }

    /// Formats arguments that are already escaped. Only `markup!` should call this.
    pub fn from_escaped(parts: fmt::Arguments<'_>) -> Markup {
        Markup(parts.to_string())
    }

    /// Escapes JSON for a `<script>` element, so that no string in it can close the element.
    pub fn data(json: &str) -> Markup {
        // `<` occurs only inside JSON strings, where the escape is equivalent.
        Markup(sanitize::json(json).replace('<', "\\u003c"))
    }

    /// Appends `more`.
    pub fn push(&mut self, more: Markup) {
        self.0.push_str(&more.0);
    }

    /// Escapes `parts`, and joins them with a trusted separator.
    pub fn joined(parts: impl IntoIterator<Item: ToMarkup>, between: &'static str) -> Markup {
        let mut parts = parts.into_iter().map(|part| markup!("{}", part).0);
        Markup(parts.join(between))
    }

    /// Wraps a slice of existing markup, without escaping it.
    pub(super) fn from_slice(part: &str) -> Markup {
        Markup(part.to_owned())
    }

    pub(super) fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the HTML source.
    pub fn into_text(self) -> String {
        self.0
    }
}

impl FromIterator<Markup> for Markup {
    fn from_iter<I: IntoIterator<Item = Markup>>(parts: I) -> Markup {
        Markup(parts.into_iter().map(|part| part.0).collect())
    }
}

/// A value that can be interpolated into markup.
pub trait ToMarkup {
    /// Writes the value, escaped for both text and attributes.
    fn write_escaped(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result;
}

/// A `Display` adapter with which `markup!` escapes its arguments.
pub struct HtmlEscaped<'a, T: ?Sized>(pub &'a T);

impl<T: ToMarkup + ?Sized> Display for HtmlEscaped<'_, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.write_escaped(f)
    }
}

impl<T: ToMarkup + ?Sized> ToMarkup for &T {
    fn write_escaped(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (**self).write_escaped(f)
    }
}

/// `None` is written as nothing.
impl<T: ToMarkup> ToMarkup for Option<T> {
    fn write_escaped(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.as_ref().map_or(Ok(()), |part| part.write_escaped(f))
    }
}

impl ToMarkup for Markup {
    fn write_escaped(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl ToMarkup for String {
    fn write_escaped(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.as_str().write_escaped(f)
    }
}

impl ToMarkup for str {
    fn write_escaped(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for char in self.chars() {
            match char {
                '&' => f.write_str("&amp;")?,
                '<' => f.write_str("&lt;")?,
                '>' => f.write_str("&gt;")?,
                '"' => f.write_str("&quot;")?,
                char if is_unprintable(char) => write!(f, "{}", char.escape_debug())?,
                char => f.write_char(char)?,
            }
        }
        Ok(())
    }
}

/// Implements [`ToMarkup`] for numbers, which need no escaping.
macro_rules! impl_for_numbers {
    ($($number:ty),*) => {
        $(impl ToMarkup for $number {
            fn write_escaped(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.fmt(f)
            }
        })*
    };
}
impl_for_numbers!(u8, u32, u64, usize, f64);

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
