//! Allocation-free text building. A trace has millions of lines, and `format!` takes longer for a
//! line than the model takes for its event.

use rebound_diagnosis::events::ErrorTexts;
use rebound_engine::Duration;
use rebound_sim::scenario::{DisplayNames, QuotedName};

/// An output buffer, with the names needed to describe hosts.
pub(crate) struct DescriptionBuffer<'a> {
    pub names: DisplayNames<'a>,
    pub errors: &'a ErrorTexts,
    pub buffer: &'a mut String,
}

/// A value that has a description in a story.
pub(crate) trait Describe: Sized {
    /// Appends the description to `text`.
    fn append_to(self, text: &mut DescriptionBuffer<'_>);

    /// Returns the description as a new string.
    fn describe(self, names: DisplayNames<'_>) -> String {
        self.quote(names, &ErrorTexts::default())
    }

    /// Like [`describe`](Self::describe), with the servers' own words for an error.
    fn quote(self, names: DisplayNames<'_>, errors: &ErrorTexts) -> String {
        let mut words = String::new();
        let buffer = &mut words;
        self.append_to(&mut DescriptionBuffer {
            names,
            errors,
            buffer,
        });
        words
    }
}

/// Appends [`Describe`] values to a [`DescriptionBuffer`]: `append!(text, "issues ", name, " #", number)`.
macro_rules! append {
    ($text:expr, $($phrase:expr),+ $(,)?) => {{
        $($crate::format::Describe::append_to($phrase, $text);)+
    }};
}

pub(crate) use append;

/// The name of the key with this number.
pub(super) struct KeyName(pub(super) u32);

impl Describe for KeyName {
    fn append_to(self, text: &mut DescriptionBuffer<'_>) {
        text.names.push_key(text.buffer, self.0);
    }
}

impl Describe for &str {
    #[inline]
    fn append_to(self, text: &mut DescriptionBuffer<'_>) {
        text.buffer.push_str(self);
    }
}

impl Describe for String {
    fn append_to(self, text: &mut DescriptionBuffer<'_>) {
        self.as_str().append_to(text);
    }
}

impl Describe for QuotedName<'_> {
    fn append_to(self, text: &mut DescriptionBuffer<'_>) {
        append!(text, "`", self.0, "`");
    }
}

impl Describe for Duration {
    fn append_to(self, text: &mut DescriptionBuffer<'_>) {
        self.append_to(text.buffer);
    }
}

impl Describe for u64 {
    fn append_to(self, text: &mut DescriptionBuffer<'_>) {
        itoa::Buffer::new().format(self).append_to(text);
    }
}

impl Describe for u32 {
    fn append_to(self, text: &mut DescriptionBuffer<'_>) {
        u64::from(self).append_to(text);
    }
}
