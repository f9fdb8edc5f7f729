//! The error types for running a scenario on real servers.

/// A failure to run a scenario on real servers. The message names the server.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct LiveError {
    pub(super) message: String,
    /// True if the timeline had started. An unusable server binary fails before that.
    pub underway: bool,
}

impl LiveError {
    pub(super) fn new(message: impl Into<String>) -> LiveError {
        LiveError {
            message: message.into(),
            underway: false,
        }
    }
}

/// The reason that an attempt at a live run ended early.
pub(crate) enum LiveAttemptError {
    /// Another process listens on a server's port.
    PortTaken(String),
    /// The servers did not respond or sync in time, as happens once in a few hundred runs on a busy
    /// machine.
    Unready(String),
    /// The failure came after the timeline had started.
    Underway(String),
    Other(String),
}

impl From<LiveError> for LiveAttemptError {
    fn from(error: LiveError) -> LiveAttemptError {
        LiveAttemptError::Other(error.message)
    }
}
