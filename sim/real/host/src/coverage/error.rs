//! The error type of line coverage.

/// A reason why a diff or a binary cannot be used for line coverage.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct CoverageError(pub(super) String);
