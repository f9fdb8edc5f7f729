//! The error for an invalid recording.

use std::fmt;

/// An error in a recording, as a found and an expected value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordingError {
    /// The one-based line number, or `None` if the error concerns the whole recording.
    pub line: Option<u64>,
    /// A description of the content that was found.
    pub found: String,
    /// A description of the content that was expected.
    pub expected: String,
}

impl RecordingError {
    /// Creates an error for the line with this zero-based index.
    pub fn at(index: usize, found: impl Into<String>, expected: impl Into<String>) -> Self {
        RecordingError {
            line: Some(index as u64 + 1),
            found: found.into(),
            expected: expected.into(),
        }
    }

    /// Creates an error for the whole recording.
    pub fn whole(found: impl Into<String>, expected: impl Into<String>) -> Self {
        RecordingError {
            line: None,
            found: found.into(),
            expected: expected.into(),
        }
    }
}

impl fmt::Display for RecordingError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(line) = self.line {
            write!(f, "line {line}: ")?;
        }
        write!(f, "found {}, expected {}", self.found, self.expected)
    }
}

impl std::error::Error for RecordingError {}
