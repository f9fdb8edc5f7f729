//! The error of a run with real processes.

use std::panic::resume_unwind;

/// A reason why a run with real servers or programs has no result.
///
/// `ScenarioRunner::try_run` returns it. The runner's methods that cannot return an error unwind with
/// this value as the payload.
#[derive(Clone, Debug, PartialEq, Eq, derive_more::Display)]
#[display("{message}")]
pub struct ServerError {
    message: String,
    is_of_machine: bool,
}

impl ServerError {
    /// Creates an error with a message for the user.
    pub fn new(message: impl Into<String>) -> ServerError {
        ServerError {
            message: message.into(),
            is_of_machine: false,
        }
    }

    /// Sets whether the cause is trouble of the real machine, such as a full disk.
    pub fn of_machine(self, is_of_machine: bool) -> ServerError {
        ServerError {
            is_of_machine,
            ..self
        }
    }

    /// Returns whether the real machine is in trouble. The error then says nothing about the
    /// software under test, and no job may count it as a finding.
    pub fn is_of_machine(&self) -> bool {
        self.is_of_machine
    }

    /// Unwinds with this error. Unlike a panic, this prints nothing: the error is the user's to
    /// fix, and whoever catches it reports it.
    pub fn unwind<T>(self) -> T {
        resume_unwind(Box::new(self))
    }
}

impl std::error::Error for ServerError {}
