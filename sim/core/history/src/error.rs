//! The error type for parsing a Jepsen history, with line and column.

use std::fmt;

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
