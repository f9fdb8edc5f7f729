//! The error of building a drill.

use crate::options::FailoverKind;

/// The reason why a drill has no scenario.
#[derive(Debug, thiserror::Error)]
pub enum DrillError {
    /// The deployment lacks what this drill needs. The drill is the subject of the text.
    #[error("{name} {1}: choose another --drill", name = .0.name())]
    DoesNotFit(FailoverKind, &'static str),
    /// The files or the options are wrong.
    #[error("{0}")]
    Input(String),
}

impl From<String> for DrillError {
    fn from(message: String) -> Self {
        DrillError::Input(message)
    }
}
