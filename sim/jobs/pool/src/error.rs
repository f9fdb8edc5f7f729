//! The error type of batch jobs.

use rebound_sim::real::ServerError;
use rebound_sim::scenario::ScenarioError;

use crate::files::FileError;

/// The reason that a job ended without a result. It displays as one message for the user.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// A scenario is invalid.
    #[error("{0}")]
    Scenario(Box<ScenarioError>),
    /// The options, or a file other than a scenario, are invalid.
    #[error("{0}")]
    Input(String),
    /// A real server, a script or a program could not continue.
    #[error("{0}")]
    Process(String),
    /// The real machine lacks a resource, such as disk space. This is never a finding.
    #[error("{0}")]
    Machine(String),
    /// A file cannot be read or written.
    #[error(transparent)]
    File(#[from] FileError),
    /// A checkpoint is damaged, or belongs to another job or model version.
    #[error("{0}")]
    Resume(String),
    /// The same run gave two different results, which is a bug in the model.
    #[error("{0}")]
    Nondeterminism(String),
    /// The model panicked.
    #[error("internal error {what}: {panic}. This is a bug in Rebound; please report it.")]
    Panicked {
        /// The context, such as "while running seed 5 of a.json under 8.0.1".
        what: String,
        /// The panic.
        panic: Panic,
    },
    /// The observer stopped the job before there was a result.
    #[error("stopped before the end")]
    Stopped,
}

/// A panic that was caught.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Panic {
    /// The panic's message, with its source location if [`crate::panics::install_hook`] was called.
    pub message: String,
}

impl From<ScenarioError> for Error {
    fn from(error: ScenarioError) -> Error {
        Error::Scenario(Box::new(error))
    }
}

impl From<ServerError> for Error {
    fn from(error: ServerError) -> Error {
        if error.is_of_machine() {
            Error::Machine(error.to_string())
        } else {
            Error::Process(error.to_string())
        }
    }
}

impl From<Panic> for Error {
    fn from(panic: Panic) -> Error {
        Error::Panicked {
            what: "outside of any run".to_owned(),
            panic,
        }
    }
}
