//! What is wrong with a history, and where.

use std::fmt;

use clojure_reader::error::{Code, Error};

/// A mistake in a history. [`fmt::Display`] gives its place and what was found and expected there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mistake {
    /// The line, from 1; none if it is not the text that is wrong.
    pub line: Option<usize>,
    /// The column, from 1, if it is known.
    pub column: Option<usize>,
    /// What was found, and what was expected.
    pub what: String,
}

impl Mistake {
    pub(crate) fn new(line: usize, what: impl Into<String>) -> Mistake {
        Mistake {
            line: Some(line),
            column: None,
            what: what.into(),
        }
    }

    /// What is wrong with what the history is taken for.
    pub(crate) fn of_reading(what: impl Into<String>) -> Mistake {
        Mistake {
            line: None,
            column: None,
            what: what.into(),
        }
    }

    /// What is wrong with EDN that begins at a line and a column.
    pub(crate) fn of_edn(error: &Error, line: usize, column: usize) -> Mistake {
        let (down, right) = (error.line.unwrap_or(1), error.column.unwrap_or(1));
        Mistake {
            line: Some(line + down - 1),
            column: Some(if down == 1 { column + right - 1 } else { right }),
            what: words(&error.code),
        }
    }
}

fn words(code: &Code) -> String {
    let what = match code {
        Code::HashMapDuplicateKey => "a duplicate map key",
        Code::SetDuplicateKey => "a duplicate set element",
        Code::InvalidChar => "an invalid character",
        Code::InvalidEscape => "an invalid escape",
        Code::InvalidKeyword => "an invalid keyword",
        Code::InvalidNumber | Code::InvalidRadix(_) => "a number that cannot be read",
        Code::InvalidTag => "an invalid tag",
        Code::UnexpectedEOF => "the end, with something still open",
        Code::UnmatchedDelimiter(found) => return format!("`{found}`, which closes nothing"),
        Code::NoFloatFeature => "a floating-point number",
        _ => "something that is not EDN",
    };
    what.to_owned()
}

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(line) = self.line {
            write!(f, "line {line}")?;
            if let Some(column) = self.column {
                write!(f, ", column {column}")?;
            }
            f.write_str(": ")?;
        }
        f.write_str(&self.what)
    }
}

impl std::error::Error for Mistake {}
