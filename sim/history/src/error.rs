//! Errors in the text of a history.

use std::fmt;

use clojure_reader::error::{Code, Error};

/// An error from parsing a history. It displays as the position and the problem.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParseError {
    /// The line, counted from 1; `None` if the error is in the options.
    pub line: Option<usize>,
    /// The column, counted from 1, if known.
    pub column: Option<usize>,
    /// A description of the problem.
    pub what: String,
}

impl ParseError {
    pub(crate) fn new(line: usize, what: impl Into<String>) -> ParseError {
        ParseError {
            line: Some(line),
            column: None,
            what: what.into(),
        }
    }

    /// Creates the error "expected …, found …".
    pub(crate) fn expected(line: usize, expected: &str, found: &str) -> ParseError {
        ParseError::new(line, format!("expected {expected}, found {found}"))
    }

    /// Creates an error in the options, which has no position.
    pub(crate) fn in_options(what: impl Into<String>) -> ParseError {
        ParseError {
            line: None,
            column: None,
            what: what.into(),
        }
    }

    /// Converts an error in an EDN value that begins at `line` and `column`.
    pub(crate) fn from_edn(error: &Error, line: usize, column: usize) -> ParseError {
        let (down, right) = (error.line.unwrap_or(1), error.column.unwrap_or(1));
        ParseError {
            line: Some(line + down - 1),
            column: Some(if down == 1 { column + right - 1 } else { right }),
            what: describe(&error.code),
        }
    }
}

fn describe(code: &Code) -> String {
    let what = match code {
        Code::HashMapDuplicateKey => "duplicate map key",
        Code::SetDuplicateKey => "duplicate set element",
        Code::InvalidChar => "invalid character",
        Code::InvalidEscape => "invalid escape",
        Code::InvalidKeyword => "invalid keyword",
        Code::InvalidNumber | Code::InvalidRadix(_) => "invalid number",
        Code::InvalidTag => "invalid tag",
        Code::UnexpectedEOF => "unexpected end of input",
        Code::UnmatchedDelimiter(found) => return format!("unmatched `{found}`"),
        Code::NoFloatFeature => "floating-point numbers are not supported",
        _ => "invalid EDN",
    };
    what.to_owned()
}

impl fmt::Display for ParseError {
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

impl std::error::Error for ParseError {}
