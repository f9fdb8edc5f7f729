//! The error type of line coverage.

use std::fmt;

/// A reason why a diff or a binary cannot be used for line coverage.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CoverageError(pub(super) String);

impl fmt::Display for CoverageError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for CoverageError {}
