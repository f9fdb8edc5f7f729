//! Names in sentences.

use derive_more::Display;

/// A name in a sentence. It displays in backticks, so that `a` and `new` do not read as words.
#[derive(Copy, Clone, Debug, Display)]
#[display("`{_0}`")]
pub struct QuotedName<'a>(pub &'a str);
