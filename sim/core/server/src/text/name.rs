//! Names in sentences.

use std::fmt;

/// A name in a sentence. It displays in backticks, so that `a` and `new` do not read as words.
#[derive(Copy, Clone, Debug)]
pub struct QuotedName<'a>(pub &'a str);

impl fmt::Display for QuotedName<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}`", self.0)
    }
}
