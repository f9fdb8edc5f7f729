//! Words that are put together where they will stay. A trace has millions of lines, and `format!`
//! takes longer for one than the model takes for what it tells.

use rebound_engine::Duration;
use rebound_sim::scenario::Names;

/// A text that grows at its end.
pub(crate) struct Text<'a> {
    /// What the things in it are called.
    pub names: Names<'a>,
    pub so_far: &'a mut String,
}

/// What can be put into words.
pub(crate) trait Phrase: Sized {
    /// Appends its words.
    fn say(self, text: &mut Text<'_>);

    /// Its words alone.
    fn in_words(self, names: Names<'_>) -> String {
        let mut words = String::new();
        let so_far = &mut words;
        self.say(&mut Text { names, so_far });
        words
    }
}

/// Appends [`Phrase`]s to a [`Text`]: `say!(text, "issues ", name, " #", number)`.
macro_rules! say {
    ($text:expr, $($phrase:expr),+ $(,)?) => {{
        $($crate::words::Phrase::say($phrase, $text);)+
    }};
}

pub(crate) use say;

impl Phrase for &str {
    #[inline(always)]
    fn say(self, text: &mut Text<'_>) {
        text.so_far.push_str(self);
    }
}

impl Phrase for String {
    fn say(self, text: &mut Text<'_>) {
        self.as_str().say(text);
    }
}

impl Phrase for Duration {
    fn say(self, text: &mut Text<'_>) {
        self.append_to(text.so_far);
    }
}

impl Phrase for u64 {
    fn say(self, text: &mut Text<'_>) {
        itoa::Buffer::new().format(self).say(text);
    }
}

impl Phrase for u32 {
    fn say(self, text: &mut Text<'_>) {
        u64::from(self).say(text);
    }
}
