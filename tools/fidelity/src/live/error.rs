//! The error types for running a scenario on real servers.

use std::fmt;

/// A failure to run a scenario on real servers. The message names the server.
#[derive(Clone, Debug, PartialEq, Eq)]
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

impl fmt::Display for LiveError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for LiveError {}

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
